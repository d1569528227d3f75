<?php
// A Laravel project that reads .env and config/ as a new one does, and so can cache its configuration.
namespace Illuminate;

require_once "/usr/share/php/Illuminate/autoload.php";

$app = new Foundation\Application(dirname(__DIR__));
$app->singleton(Contracts\Http\Kernel::class, Foundation\Http\Kernel::class);
$app->singleton(Contracts\Console\Kernel::class, Foundation\Console\Kernel::class);
$app->singleton(Contracts\Debug\ExceptionHandler::class, Foundation\Exceptions\Handler::class);
return $app;
