<?php
// Sessions of PHP in phpredis. Arguments: the socket, and 1 for locking.
[, $socket, $locking] = $argv;
ini_set("session.save_handler", "redis");
ini_set("session.save_path", "unix://$socket");
ini_set("redis.session.locking_enabled", $locking);
ini_set("session.use_cookies", "0");
ini_set("session.cache_limiter", "");
ob_start();

function answer(string $line): void {
    fwrite(STDOUT, "$line\n");
}

while (($line = fgets(STDIN)) !== false) {
    [$verb, $id, $user] = array_pad(explode(" ", trim($line)), 3, "");
    if ($verb !== "save") {
        session_id($verb === "create" ? session_create_id() : $id);
        session_start();
    }
    if ($verb === "create" || $verb === "set" || $verb === "save") $_SESSION["user"] = $user;
    $found = $_SESSION["user"] ?? "none";
    if ($verb === "destroy") session_destroy();
    elseif ($verb !== "open") session_write_close();
    answer($verb === "create" ? session_id() : $found);
}
