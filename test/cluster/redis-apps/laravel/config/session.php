<?php
return [
    "driver" => env("SESSION_DRIVER", "file"), "connection" => env("SESSION_CONNECTION"),
    "files" => base_path(), "lifetime" => 120, "expire_on_close" => false, "lottery" => [2, 100],
    "cookie" => "laravel-session", "path" => "/", "domain" => null,
];
