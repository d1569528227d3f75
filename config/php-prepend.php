<?php
// While its sidecar is away, PHP takes every session id for unknown and sends a new cookie, which
// logs the user out. As auto_prepend_file, this script answers 503 instead and leaves the cookie.
// See "PHP in containers" in manual/redis-clients.md.

(static function (): void {
    if (PHP_SAPI === "cli" || ini_get("session.save_handler") !== "redis") {
        return;
    }
    [$address, $query] = explode("?", ini_get("session.save_path"), 2) + ["", ""];
    parse_str($query, $options);

    $isReady = static function () use ($address, $options): bool {
        // The app's error handler must not see the warnings of a connection that fails.
        set_error_handler(static fn (): bool => true);
        try {
            $redis = new Redis();
            $host = preg_replace('#^unix://|:\d+$#', "", $address);
            $redis->connect($host, parse_url($address, PHP_URL_PORT) ?: -1, 5);
            $redis->setOption(Redis::OPT_READ_TIMEOUT, 5);
            if (isset($options["auth"])) {
                $redis->auth($options["auth"]);
            }
            if (($redis->info("persistence")["loading"] ?? 1) === 0) {
                return true;
            }
            $reason = "it is still loading sessions";
        } catch (RedisException $error) {
            $reason = $error->getMessage();
        } finally {
            restore_error_handler();
        }
        error_log("sessioncast: answering 503, because the sidecar at $address is not ready: $reason");
        return false;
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

    // The sidecar may also go away after this check. A session_start() that has failed leaves
    // $_SESSION without an id. So does a logout, but that succeeds and the sidecar still answers.
    header_register_callback(static function () use ($isReady, $refuse): void {
        if (isset($_SESSION) && session_id() === "" && (http_response_code() >= 500 || !$isReady())) {
            $refuse();
        }
    });
})();
