<?php
return ["stores" => ["redis" => ["driver" => "redis"]]];
