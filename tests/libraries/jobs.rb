# SPDX-License-Identifier: Apache-2.0
# An application of Sidekiq; see queues.py.
ROLE, URL, HOME = ARGV
ENV['REDIS_URL'] = URL
require 'fileutils'
require 'logger'
require 'sidekiq/cli' if ROLE == 'work'
require 'sidekiq'
require 'sidekiq/api'

Redis.silence_deprecations = true if defined?(Redis) && Redis.respond_to?(:silence_deprecations=)
Sidekiq.configure_client do |config|
  config.logger.level = Logger::FATAL
  config.redis = { url: URL, network_timeout: 60 }
end
Sidekiq.configure_server do |config|
  config.redis = { url: URL, network_timeout: 60 }
  (config.respond_to?(:[]=) ? config : config.options)[:poll_interval_average] = 0.5
end

class Job
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(job)
    first = !File.exist?("#{HOME}/#{job}.began")
    File.open(first && job.start_with?('hold', 'stall') ? "#{HOME}/gate" : File::NULL) do |gate|
      FileUtils.touch("#{HOME}/#{job}.began")
      gate.read
    end
    raise 'the first attempt' if first && job.start_with?('retry')

    FileUtils.touch("#{HOME}/#{job}.done")
  end
end

$stdout.sync = true
if ROLE == 'work'
  FileUtils.touch("#{HOME}/empty.rb") # it insists on loading a file
  Sidekiq::CLI.instance.parse(%W[-c 1 -t 1 -e production -q urgent -q default -r #{HOME}/empty.rb])
  Sidekiq::CLI.instance.run
end
$stdin.each_line do |line|
  verb, word = line.split
  case verb
  when 'add' then word.start_with?('delayed') ? Job.perform_in(1, word) : Job.perform_async(word)
  when 'stats'
    stats = Sidekiq::Stats.new
    raise stats.inspect unless stats.processed >= word.to_i && stats.failed.positive? && stats.enqueued.zero?
    raise 'no worker' unless Sidekiq::ProcessSet.new.any? { |process| process['queues'].include?('urgent') }
  end
  puts 'ok'
rescue StandardError => e
  puts "error #{e.message[0, 500].inspect}"
end
