# As a worker, prints each job. Otherwise enqueues each job that it reads, and prints the outcome.
$stdout.sync = true

class PrintJob
  include Sidekiq::Job

  def perform(id)
    puts "processed: #{id}"
  end
end

unless Sidekiq.server?
  $stdin.each_line(chomp: true) do |id|
    PrintJob.perform_async(id)
    puts "outcome: done"
  rescue => error
    warn error.inspect
    puts "outcome: unknown"
  end
end
