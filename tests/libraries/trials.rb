# SPDX-License-Identifier: Apache-2.0
# The trials of Ruby libraries; see libraries.py.

TTL = 600 # seconds; longer than the whole test
TIMEOUT = 60

class Wrong < StandardError; end
class TooOld < StandardError; end

def expect(got, expected)
  raise Wrong, "got #{got.inspect}, expected #{expected.inspect}" unless got == expected
end

# Rails reports a miss for any error, and by default does not reconnect within a command.
def rails_cache(url, key)
  require 'logger'
  require 'active_support/all'
  ActiveSupport::Cache::RedisCacheStore.new(url: url, namespace: key, expires_in: TTL, connect_timeout: TIMEOUT,
                                            read_timeout: TIMEOUT, write_timeout: TIMEOUT,
                                            reconnect_attempts: 1)
end

TRIALS = {
  'rails-cache' => lambda do |url, key|
    cache = rails_cache(url, key)
    many = (1..150).to_h { |i| ["item#{i}", i] }
    cache.write_multi(many)
    expect([cache.fetch('page') { 1 }, cache.fetch('page') { 2 }], [1, 1])
    expect(Array.new(3) { cache.increment('count', 1, expires_in: TTL) }, [1, 2, 3])
    cache.delete_matched('pa*')
    -> { expect([cache.read_multi(*many.keys), cache.read('page')], [many, nil]) }
  end,

  'redis-rack' => lambda do |url, key|
    require 'rack'
    require 'rack/session/redis'
    app = lambda do |env|
      env['rack.session']['user'] = key if env['PATH_INFO'] == '/login'
      [200, {}, [env['rack.session']['user'] || 'nobody']]
    end
    sessions = Rack::Session::Redis.new(app, redis_server: { url: url, timeout: TIMEOUT }, expire_after: TTL)
    client = Rack::MockRequest.new(sessions)
    cookie = client.get('/login')['Set-Cookie']
    expect(client.get('/').body, 'nobody')
    -> { expect(client.get('/', 'HTTP_COOKIE' => cookie).body, key) }
  end,

  'sidekiq-metrics' => lambda do |url, key|
    require 'logger'
    require 'sidekiq'
    raise TooOld, "Sidekiq #{Sidekiq::VERSION} has no metrics" if Sidekiq::VERSION.to_i < 7

    %w[component metrics/tracking metrics/query].each { |part| require "sidekiq/#{part}" }
    config = Sidekiq::Config.new
    config.logger.level = Logger::FATAL
    config.redis = { url: url, network_timeout: TIMEOUT }
    tracker = Sidekiq::Metrics::ExecutionTracker.new(config)
    now = Time.now
    2.times do
      5.times { tracker.track('default', key) { nil } }
      tracker.flush(now)
    end
    lambda do
      job = Sidekiq::Metrics::Query.new(pool: config.redis_pool, now: now).for_job(key, minutes: 2).job_results[key]
      expect([job.totals['p'], job.hist.values.flatten.sum], [10, 10])
    end
  end,

  # Its windows are aligned with the clock, and this one lasts for decades.
  'rack-attack' => lambda do |url, key|
    store = rails_cache(url, 'attack')
    require 'rack/attack'
    Rack::Attack.cache.store = store
    Rack::Attack.throttle('login', limit: 5, period: 2_000_000_000) { |request| request.path }
    client = Rack::MockRequest.new(Rack::Attack.new(->(_) { [200, {}, []] }))
    expect(Array.new(7) { client.get("/#{key}").status }, [200] * 5 + [429] * 2)
    -> { expect(client.get("/#{key}").status, 429) }
  end
}.freeze

if ARGV.empty?
  puts TRIALS.keys
  exit
end
$stdout.sync = true
checks = {}
$stdin.each_line do |line|
  verb, *words = line.split
  verb == 'run' ? checks[words[1]] = TRIALS[ARGV[0]].call(*words) : checks[words[0]].call
  puts 'ok'
rescue LoadError => e
  puts "#{ARGV[0] == 'redis-rack' ? 'skip' : 'error'} #{e.message}" # Debian 13 lacks it
rescue TooOld => e
  puts "skip #{e.message}"
rescue StandardError => e
  puts "#{e.is_a?(Wrong) ? 'wrong' : 'error'} #{e.message[0, 500].inspect}"
end
