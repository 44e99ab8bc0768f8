# A client for the workload counter that uses redis-rb. With the argument "once", the library's retries are off.
require "json"
require "redis"
require "uri"

OPTIONS = ARGV.include?("once") ? { reconnect_attempts: 0 } : {}
CONNECTIONS = {}

def answer(request)
  return { result: "ok" } if request["op"] == "hello"

  url = URI(request["url"])
  redis = CONNECTIONS[url] ||= Redis.new(host: url.host, port: url.port, **OPTIONS)
  return { result: "ok", value: redis.get(request["key"]).to_i } if request["op"] == "read"

  redis.incrby(request["key"], request["value"])
  { result: "ok" }
rescue Redis::BaseError => e
  { result: "info", error: "#{e.class.name.split('::').last}: #{e.message}" }
end

$stdout.sync = true
$stdin.each_line { |line| puts JSON.generate(answer(JSON.parse(line))) }
