// Increments each key that it reads, and prints the outcome.
import { createInterface } from 'node:readline';

for await (const key of createInterface({ input: process.stdin })) console.log('outcome:', await increment(key));
