<?php
// This is the page of app.ts for PHP. A save takes 150 ms, so that a server dies with pages in flight.
session_id(str_pad($_GET["user"], 26, "a", STR_PAD_LEFT));
session_start(["use_cookies" => false]);
$_SESSION["content"] ??= bin2hex(random_bytes(1024));
if (isset($_GET["save"])) {
    usleep(150000);
    $_SESSION["saves"][] = $_GET["save"];
}
echo "saves:", implode(" ", $_SESSION["saves"] ?? []);
