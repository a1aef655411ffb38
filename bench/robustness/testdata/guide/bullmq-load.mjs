// Enqueues and processes jobs without a pause. For the input "count", it prints the number of processed jobs. For
// "stop", it stops enqueueing, and prints the jobs that have not been processed yet.
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const CLIENTS = 12, MAX_PENDING = 500;
const pending = new Set();
let enqueued = 0, stopped = false;

async function produce(queue) {
  while (!stopped) {
    const id = enqueued++;
    pending.add(id);
    // As the guide recommends, a failed attempt is repeated. An acknowledged one never is.
    while (!await queue.add('count', { id }, { removeOnComplete: true }).catch(console.error)) await sleep(20);
    while (pending.size > MAX_PENDING) await sleep(1);
  }
}

for (let i = 0; i < CLIENTS; i++) {
  connection.sentinels = [...connection.sentinels.slice(1), connection.sentinels[0]]; // All nodes get clients.
  startWorker(async (job) => pending.delete(job.data.id)).on('error', console.error);
  produce(openQueue().on('error', console.error));
}
for await (const input of createInterface({ input: process.stdin })) {
  stopped ||= input === 'stop';
  console.log(`outcome: ${input === 'stop' ? [...pending] : enqueued - pending.size}`);
}
