# SPDX-License-Identifier: Apache-2.0
# Rails' cache; see outage.py.
require 'json'
require 'logger'
require 'active_support/all'

TTL = 600 # seconds; longer than the whole test
TIMEOUT = 60

class Cache
  # By default Rails reports a miss for any error.
  def initialize(url)
    @cache = ActiveSupport::Cache::RedisCacheStore.new(
      url: url, namespace: 'app', connect_timeout: TIMEOUT, read_timeout: TIMEOUT, write_timeout: TIMEOUT,
      error_handler: ->(exception:, **) { raise exception }
    )
  end

  def set(value, *keys) = @cache.write_multi(keys.index_with(value)) && nil
  def get(*keys) = @cache.read_multi(*keys).values_at(*keys)
  def add(value, key) = @cache.write(key, value, unless_exist: true, expires_in: TTL)
  def increment(key, times) = Array.new(times.to_i) { @cache.increment(key, 1, expires_in: TTL) }
  def delete(*keys) = @cache.delete_multi(keys)
  def delete_prefix(prefix) = @cache.delete_matched("#{prefix}*") && nil
  def clear = @cache.clear && nil
end

$stdout.sync = true
caches = Hash.new { |all, url| all[url] = Cache.new(url.split('#').first) }
$stdin.each_line do |line|
  url, *words = line.split
  puts "ok #{JSON.generate(caches[url].public_send(*words))}"
rescue StandardError => e
  puts "error #{e.message[0, 500].inspect}"
end
