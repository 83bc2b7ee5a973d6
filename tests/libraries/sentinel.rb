# SPDX-License-Identifier: Apache-2.0
# A Sentinel client of redis-rb; see failover.py.
require 'json'
require 'redis'

$stdout.sync = true
settings = JSON.parse(ARGV[0], symbolize_names: true)
login = settings.slice(:username, :password)
tls = { ssl: true, ssl_params: { ca_file: settings[:ca] } }
options = if Redis::VERSION < '5'
            { host: 'kvd', sentinels: settings[:sentinels].map { |node| node.merge(login) } }
          else
            { name: 'kvd', sentinels: settings[:sentinels],
              sentinel_username: login[:username], sentinel_password: login[:password] }
          end
client = Redis.new(role: :master, timeout: 5, **options, **login, **tls)
$stdin.each_line(chomp: true) do |key|
  client.set(key, key)
  abort 'wrong value' unless client.get(key) == key
  puts client.info('server')['tcp_port']
rescue StandardError => e
  puts "error #{e.inspect}"
end
