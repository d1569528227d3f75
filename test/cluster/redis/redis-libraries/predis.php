<?php
// Sessions of PHP in Predis. Argument: the socket.
require "Predis/Autoloader.php";
Predis\Autoloader::register();
ini_set("session.use_cookies", "0");
ini_set("session.cache_limiter", "");
ob_start();
$client = new Predis\Client(["scheme" => "unix", "path" => $argv[1]], ["prefix" => "PHPREDIS_SESSION:"]);
(new Predis\Session\Handler($client, ["gc_maxlifetime" => 3600]))->register();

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
    fwrite(STDOUT, ($verb === "create" ? session_id() : $found) . "\n");
}
