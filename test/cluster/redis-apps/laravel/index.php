<?php
$app = require __DIR__ . "/bootstrap/app.php";
$app["router"]->get("/", fn () => "visit " . $app["session"]->increment("visits"))
    ->middleware(Illuminate\Session\Middleware\StartSession::class);
$app->make(Illuminate\Contracts\Http\Kernel::class)->handle(Illuminate\Http\Request::capture())->send();
