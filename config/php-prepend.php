<?php
// As auto_prepend_file, this script answers 503 while the sidecar is away, so that the balancer tries
// another server. It also keeps the cookie, which PHP's strict mode would replace.
// See manual/stacks/php.md.

(static function (): void {
    if (PHP_SAPI === "cli" || ini_get("session.save_handler") !== "redis") {
        return;
    }
    $path = ini_get("session.save_path");
    [$address, $query] = explode("?", $path, 2) + ["", ""];
    // A directory, another host or a list of servers is no sidecar.
    $local = '#^(unix://.+|/.+\.sock(et)?|((tcp|redis)://)?(127[.\d]+|localhost|\[::1\])(:\d+)?/?)$#';
    if (!preg_match($local, $address) || strpos($path, ",") || !function_exists("stream_socket_client")) {
        return;
    }
    parse_str($query, $options);
    $hasPageRun = false;

    // Returns why the sidecar cannot serve this request, or "". phpredis would hide the reason, and
    // wait anew each time that it reconnects.
    $probe = static function (callable $waits) use ($address, $options, &$hasPageRun): string {
        $url = preg_replace(['#^/#', '#^redis://#'], ["unix:///", "tcp://"], $address);
        $port = preg_match('#^unix:|:\d+/?$#', $url) ? "" : ":6379";
        $socket = stream_socket_client($url . $port, $code, $reason, 1);
        if ($socket === false) {
            // A pool that may not use the socket (EACCES) still serves its pages without a session.
            return $code === 13 && !$hasPageRun ? "" : ($reason ?: "no connection");
        }
        stream_set_timeout($socket, 0, 500000);
        $ask = static function (string ...$words) use ($socket, $waits): string {
            $parts = array_map(static fn ($word) => "$" . strlen($word) . "\r\n$word\r\n", $words);
            fwrite($socket, "*" . count($words) . "\r\n" . implode($parts));
            do {
                $line = fgets($socket) ?: (stream_get_meta_data($socket)["timed_out"] ? "-no answer" : "-closed");
            } while ($line === "-no answer" && $waits());
            if ($line[0] === "-") {
                throw new RuntimeException(trim(substr($line, 1)));
            }
            return $line[0] === "$" ? stream_get_contents($socket, (int) substr($line, 1) + 2) : $line;
        };
        try {
            if (isset($options["auth"])) {
                $auth = (array) $options["auth"];
                $ask("AUTH", ...(isset($auth["user"], $auth["pass"]) ? [$auth["user"], $auth["pass"]] : array_values($auth)));
            }
            // A sidecar that is loading serves the sessions that a peer can give it.
            if ($hasPageRun || strpos($ask("INFO", "persistence"), "\nloading:0") === false) {
                $id = $_COOKIE[session_name()] ?? "";
                $id = is_string($id) && preg_match('/^[\w,-]{1,128}$/D', $id) ? $id : "";
                $ask("SELECT", $options["database"] ?? "0");
                $ask("EXISTS", ($options["prefix"] ?? "PHPREDIS_SESSION:") . $id);
            }
            return "";
        } catch (RuntimeException $error) {
            return $error->getMessage();
        }
    };

    // If each request waited for a frozen sidecar, all others would queue for a worker. So a timeout
    // leaves a mark, and until the sidecar answers, only one request per second tries it, briefly.
    $check = static function () use ($address, $options, $probe): string {
        $user = function_exists("posix_geteuid") ? posix_geteuid() : "";
        $mark = sys_get_temp_dir() . "/sessioncast-silent-$user-" . md5($address);
        // Only a private directory counts, since other users can put anything there.
        $hasMark = static function () use ($mark): bool {
            clearstatcache();
            return is_writable($mark) && ((lstat($mark)["mode"] ?? 0) & 0170777) === 0040700;
        };
        $isMarked = $hasMark();
        if ($isMarked && filemtime($mark) === time()) {
            return "no answer";
        }
        if ($isMarked) {
            // With the dot, touch() cannot make a file where the mark has just been removed.
            touch("$mark/.", time());
        }
        $end = microtime(true) + (($options["read_timeout"] ?? 0) > 0 ? (float) $options["read_timeout"] : 7);
        $waits = static fn (): bool => microtime(true) < $end && !$hasMark();
        $reason = $probe($waits);
        // systemd closes the connections that wait when a sidecar dies. A later one waits for the next.
        if ($reason === "closed" && $waits()) {
            usleep(100000);
            $reason = $probe($waits);
        }
        if ($reason === "no answer" || $reason === "closed") {
            if (!mkdir($mark, 0700) && !$hasMark()) {
                $reason .= "; each request waits for it, since $mark cannot be made: set sys_temp_dir";
            }
        } elseif ($isMarked) {
            rmdir($mark);
        }
        return $reason;
    };

    $isReady = static function () use ($address, $check): bool {
        // The app's error handler must not see the warnings of a connection that fails.
        set_error_handler(static fn (): bool => true);
        try {
            $reason = $check();
        } finally {
            restore_error_handler();
        }
        if ($reason !== "") {
            error_log("sessioncast: answering 503, because the sidecar at $address is not ready: $reason");
        }
        return $reason === "";
    };

    $refuse = static function (): void {
        header_remove("Set-Cookie");
        header_remove("Location");
        header("Cache-Control: no-store");
        header("Retry-After: 1");
        // Only a status line replaces the one that PHP sets after an uncaught exception.
        header("HTTP/1.1 503 Service Unavailable", true, 503);
    };

    if (!$isReady()) {
        $refuse();
        exit("Service Unavailable\n");
    }

    // The sidecar may also fail after this check. A session_start() that has failed leaves $_SESSION
    // without an id, but so does a logout.
    header_register_callback(static function () use ($path, $isReady, $refuse, &$hasPageRun): void {
        if (!isset($_SESSION) || session_id() !== "" || ini_get("session.save_path") !== $path) {
            return;
        }
        $hasPageRun = true;
        $failure = '/^Uncaught RedisException.*\nStack trace:\n#0 .*: session_start\(|^session_start\(\): Failed to read session data: redis/';
        if (preg_match($failure, error_get_last()["message"] ?? "") || !$isReady()) {
            $refuse();
        } elseif (http_response_code() >= 500) {
            // The app may have caught a brief failure, and a cookie with a new id would log its user out.
            $cookies = preg_grep('/^Set-Cookie:/i', headers_list());
            $newId = '/^Set-Cookie: ' . preg_quote(session_name(), "/") . '=(?!deleted;)/';
            header_remove("Set-Cookie");
            foreach (preg_grep($newId, $cookies, PREG_GREP_INVERT) as $cookie) {
                header($cookie, false);
            }
        }
    });
})();
