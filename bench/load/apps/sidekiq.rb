#!/usr/bin/env ruby
# Runs Sidekiq 6 for `troupe bench --app`. App in bench/load/hotkey describes the protocol.
require "sidekiq/cli"
require "sidekiq/api"

address, prefix, concurrency = ARGV[0], ARGV[1], Integer(ARGV[2])
# Sidekiq cannot prefix its keys. It enqueues in a transaction that also writes the key "queues", so only this hash tag
# puts both keys in one slot.
QUEUE = prefix.start_with?("{") ? "{queues}" : prefix

class PrintJob
  include Sidekiq::Worker
  sidekiq_options queue: QUEUE

  def perform(line) = $stdout.write(line)
end

$stdout.sync = true
Thread.abort_on_exception = true
Redis.silence_deprecations = true
Sidekiq.logger = Sidekiq::Logger.new($stderr, level: :warn)
Sidekiq.error_handlers << ->(*) { exit!(1) } # The default handler has logged the error.
Sidekiq.options.merge!(queues: [QUEUE], concurrency: concurrency)
# The heartbeat and the scheduler also need a connection each.
Sidekiq.redis = {url: "redis://#{address}", size: 2 * concurrency + 2}
Sidekiq.redis(&:ping)
launcher = Sidekiq::Launcher.new(Sidekiq.options)
launcher.run
puts "ready"

lines = SizedQueue.new(concurrency)
producers = Array.new(concurrency) do
  Thread.new do
    while (line = lines.pop)
      PrintJob.perform_async(line)
    end
  end
end
$stdin.each_line { |line| lines << line }
lines.close
producers.each(&:join)

launcher.stop
left = [Sidekiq::Queue.new(QUEUE), Sidekiq::RetrySet.new, Sidekiq::DeadSet.new].sum(&:size)
abort "#{left} jobs are left" unless left.zero?
