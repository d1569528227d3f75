<?php
$parts = ["Cache", "Cookie", "Filesystem", "Redis", "Session"];
return ["providers" => array_map(fn ($part) => "Illuminate\\$part\\{$part}ServiceProvider", $parts)];
