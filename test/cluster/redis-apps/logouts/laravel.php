<?php
// Laravel in one file, with the session settings of a new project. Its users need no database.
namespace Illuminate;

use Illuminate\Support\Facades\{Auth as Login, Facade, Route};

require "/usr/share/php/Illuminate/autoload.php";

class Users extends Auth\DatabaseUserProvider
{
    public function __construct() {}

    public function retrieveById($name)
    {
        return new Auth\GenericUser(["id" => $name, "remember_token" => null]);
    }
}

$app = new Foundation\Application(__DIR__);
Facade::setFacadeApplication($app);
$app->instance("request", $request = Http\Request::capture());
$app->instance("config", new Config\Repository([
    "app" => ["key" => getenv("REDIS_PASSWORD"), "cipher" => "AES-256-CBC"],
    "auth" => [
        "defaults" => ["guard" => "web"],
        "guards" => ["web" => ["driver" => "session", "provider" => "users"]],
        "providers" => ["users" => ["driver" => "names"]],
    ],
    "cache" => ["prefix" => "laravel_cache", "stores" => ["redis" => ["driver" => "redis", "connection" => "cache"]]],
    "session" => [
        "driver" => "redis", "lifetime" => 120, "expire_on_close" => false, "lottery" => [2, 100],
        "cookie" => "laravel_session", "path" => "/", "domain" => null,
    ],
    "database" => ["redis" => [
        "options" => ["prefix" => "laravel_database_"],
        // The test puts the manual's code here.
    ]],
]));
foreach (["Auth", "Cache", "Cookie", "Encryption", "Redis", "Session"] as $part) {
    $app->register("Illuminate\\$part\\{$part}ServiceProvider");
}
$app->boot();
Login::provider("names", fn () => new Users());

Route::get("/{page}", function (string $page) use ($request) {
    if ($page === "login") {
        Login::loginUsingId($request->query("user"));
    } elseif ($page === "logout") {
        Login::logout();
        $request->session()->invalidate();
    } elseif ($page === "slow") {
        fgets(fsockopen("127.0.0.1", (int) getenv("GATE_PORT")));
        $request->session()->put("cart", "book");
    }
    return Login::id() ?? "nobody";
})->middleware([Cookie\Middleware\EncryptCookies::class, Session\Middleware\StartSession::class]);

// Without this, an exception is a page with the status 200.
ini_set("display_errors", "0");
Route::dispatch($request)->send();
