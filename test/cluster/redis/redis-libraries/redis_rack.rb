# Sessions of Rack and Rails in redis-rack. Argument: the socket.
require "rack"
require "rack/session/redis"

answers = Queue.new
orders = Queue.new

# One request: what it is told to do, it does with its session.
app = lambda do |env|
  session = env["rack.session"]
  answers << (session["user"] || "none")
  verb, user = orders.pop
  session["user"] = user if %w[create set save].include?(verb)
  session.destroy if verb == "destroy"
  [200, {}, []]
end
server = { path: ARGV[0], namespace: "rack:session" }
site = Rack::MockRequest.new(
  Rack::Session::Redis.new(app, redis_server: server, expire_after: 3600)
)

opened = nil
$stdout.sync = true
$stdin.each_line do |line|
  verb, id, user = line.split
  cookie = verb == "create" ? {} : { "HTTP_COOKIE" => "rack.session=#{id}" }
  request = verb == "save" ? opened : Thread.new { site.get("/", cookie) }
  found = verb == "save" ? "saved" : answers.pop
  if verb == "open"
    opened = request
  else
    orders << [verb, user]
    response = request.value
  end
  puts verb == "create" ? response["Set-Cookie"][/rack\.session=([^;]+)/, 1] : found
end
