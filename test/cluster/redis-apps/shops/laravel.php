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

$env = parse_ini_file(__DIR__ . "/.env");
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
        "driver" => $env["SESSION_DRIVER"] ?? "file", "connection" => $env["SESSION_CONNECTION"] ?? null,
        "files" => __DIR__ . "/sessions", "lifetime" => (getenv("IDLE_SECONDS") ?: 7200) / 60,
        "expire_on_close" => false, "lottery" => [2, 100],
        "cookie" => "laravel-session", "path" => "/", "domain" => null,
        "secure" => isset($env["SESSION_SECURE_COOKIE"]) ? (bool) $env["SESSION_SECURE_COOKIE"] : null,
    ],
    "database" => ["redis" => [
        "options" => ["prefix" => "laravel_database_"],
        "default" => ["host" => "127.0.0.1", "port" => $env["REDIS_PORT"], "database" => 0],
        "cache" => ["host" => "127.0.0.1", "port" => $env["REDIS_PORT"], "database" => 1],
        // The test puts the manual's code here.
    ]],
]));
foreach (["Auth", "Cache", "Cookie", "Encryption", "Filesystem", "Redis", "Session"] as $part) {
    $app->register("Illuminate\\$part\\{$part}ServiceProvider");
}
$app->boot();
Login::provider("names", fn () => new Users());

Route::get("/", fn () => "welcome");
Route::get("/cache", function () use ($app) {
    $app["cache"]->store("redis")->put("feed", str_repeat("x", 2_000_000), 60);
    return strlen($app["cache"]->store("redis")->get("feed"));
});
Route::any("/{page}", function (string $page) use ($request) {
    if ($request->has("wait")) {
        fgets(fsockopen("127.0.0.1", (int) getenv("GATE_PORT")));
    }
    if ($page === "login") {
        Login::loginUsingId($request->query("user"));
    } elseif ($page === "logout") {
        Login::logout();
        $request->session()->invalidate();
    } elseif ($page === "put") {
        $request->session()->put($request->query("key"), "saved");
    }
    return match ($page) {
        "get" => $request->session()->get($request->query("key"), "missing"),
        "scheme" => $request->getScheme(),
        "upload" => strlen($request->getContent()),
        "throw" => throw new \Exception("a bug"),
        default => Login::id() ?? "nobody",
    };
})->middleware([Cookie\Middleware\EncryptCookies::class, Session\Middleware\StartSession::class]);

// Without this, an exception is a page with the status 200.
ini_set("display_errors", "0");
Route::dispatch($request)->send();
