<?php
$page = strtok($_SERVER["REQUEST_URI"], "?");
if ($page === "/") {
    exit("welcome");
}
// Exports do this, and phpredis then takes a lock that does not expire.
set_time_limit(0);
session_start();
if (isset($_GET["wait"])) {
    $gate = fsockopen("127.0.0.1", (int) getenv("GATE_PORT"));
    stream_set_timeout($gate, 3600);
    fgets($gate);
}
if ($page === "/login") {
    session_regenerate_id(true);
    $_SESSION["user"] = $_GET["user"];
} elseif ($page === "/put") {
    // Without a lock, parallel requests would overwrite each other in this time.
    usleep(5000);
    $_SESSION[$_GET["key"]] = "saved";
}
echo match ($page) {
    "/get" => $_SESSION[$_GET["key"]] ?? "missing",
    "/scheme" => empty($_SERVER["HTTPS"]) ? "http" : "https",
    "/upload" => strlen(file_get_contents("php://input")),
    "/throw" => throw new Exception("a bug"),
    default => $_SESSION["user"] ?? "nobody",
};
