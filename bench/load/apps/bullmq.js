#!/usr/bin/env node
// Runs BullMQ for `troupe bench --app`. App in bench/load/hotkey describes the protocol.
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { Queue, Worker } = require('bullmq');

const [address, prefix, length] = process.argv.slice(2);
const [host, port] = address.split(':');
const options = { connection: { host, port: Number(port) }, prefix };

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function main() {
  const queues = Array.from({ length }, () => new Queue('jobs', options));
  const workers = Array.from({ length }, () => new Worker('jobs', async (job) => console.log(job.data.id), options));
  const clients = [...queues, ...workers];
  await Promise.all(clients.map((client) => client.on('error', fail).waitUntilReady()));
  console.log('ready');

  // Each producer has its own connection, and takes the next line once its last job has been added.
  const lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  await Promise.all(queues.map(async (queue) => {
    for await (const id of lines) await queue.add('job', { id }, { removeOnComplete: true });
  }));

  while (await queues[0].getActiveCount()) await sleep(20);
  const counts = await queues[0].getJobCounts();
  if (Object.values(counts).some(Boolean)) fail(`jobs are left: ${JSON.stringify(counts)}`);
  await Promise.all(clients.map((client) => client.close()));
}

main().catch(fail);
