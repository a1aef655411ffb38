// As a worker, prints each job. Otherwise enqueues each job that it reads, and prints the outcome.
import { createInterface } from 'node:readline';

if (process.argv[2] === 'worker') {
  startWorker(async (job) => console.log('processed:', job.data.id)).on('error', (error) => console.error(error));
} else {
  const queue = openQueue().on('error', (error) => console.error(error));
  for await (const id of createInterface({ input: process.stdin })) {
    try {
      await queue.add('print', { id });
      console.log('outcome: done');
    } catch (error) {
      console.error(error);
      console.log('outcome: unknown');
    }
  }
}
