<?php
// A shop with the sessions of PHP. Only php.ini says where they are.
function await_test(string $step): void
{
    if (isset($_GET[$step])) {
        fgets(fsockopen("127.0.0.1", (int) $_GET[$step]));
    }
}

if (isset($_GET["seconds"])) {
    ini_set("redis.session.lock_expire", $_GET["seconds"]);
}
await_test("early");
if (!session_start()) {
    http_response_code(500);
    exit;
}
await_test("late");
if (isset($_GET["login"])) {
    session_regenerate_id(true);
    $_SESSION = ["user" => $_GET["login"], "cart" => []];
} elseif (isset($_GET["add"])) {
    // Without a lock, parallel requests would overwrite each other in this time.
    usleep(5000);
    $_SESSION["cart"][] = str_repeat("x", 500);
} elseif (isset($_GET["logout"])) {
    $_SESSION = [];
    session_destroy();
}
echo $_SESSION["user"] ?? "nobody", " ", count($_SESSION["cart"] ?? []);
