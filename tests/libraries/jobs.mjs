// SPDX-License-Identifier: Apache-2.0
// An application of BullMQ; see queues.py.
import { deepStrictEqual as expect } from 'node:assert';
import { existsSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { bySentinel } from './ioredis_options.mjs';

const { Queue, QueueEvents, Worker } = createRequire(`${process.env.KV_NODE_MODULES}/`)('bullmq');
const [role, url, home] = process.argv.slice(2);
const connection = url.startsWith('{') ? bySentinel(JSON.parse(url), 12000)
  : { host: new URL(url).hostname, port: Number(new URL(url).port) };
const ignore = () => {};

async function perform({ name }) {
  const first = !existsSync(`${home}/${name}.began`);
  const gate = await open(first && /^(hold|stall)/.test(name) ? `${home}/gate` : '/dev/null');
  writeFileSync(`${home}/${name}.began`, '');
  await gate.readFile();
  await gate.close();
  if (first && name.startsWith('retry')) throw new Error('the first attempt');
  writeFileSync(`${home}/${name}.done`, '');
  return name.toUpperCase();
}

async function answer() {
  const queue = new Queue('jobs', { connection }).on('error', ignore);
  const announced = new Map();
  new QueueEvents('jobs', { connection, lastEventId: '0-0' }).on('error', ignore)
    .on('completed', ({ jobId, returnvalue }) => announced.set(jobId, returnvalue));
  let scheduler;
  const verbs = {
    add: (job) => queue.add(job, {},
      { jobId: job, attempts: 3, backoff: 500, delay: job.startsWith('delayed') ? 1000 : 0 }),
    async result(job) {
      expect([announced.get(job), (await queue.getJob(job)).returnvalue], Array(2).fill(job.toUpperCase()));
    },
    async stats(count) {
      scheduler ??= await queue.upsertJobScheduler('tick', { every: 500, limit: 3 });
      const { completed, waiting, failed } = await queue.getJobCounts();
      const ticks = [...announced.values()].filter((result) => result === 'TICK').length;
      const { meta } = await queue.getMetrics('completed');
      expect([completed >= count, meta.count >= count, waiting, failed, ticks > 1], [true, true, 0, 0, true]);
    },
  };
  for await (const line of createInterface({ input: process.stdin })) {
    const [verb, word] = line.split(' ');
    console.log(await verbs[verb](word).then(() => 'ok', (why) => `error ${JSON.stringify(String(why))}`));
  }
  process.exit();
}

if (role === 'work') {
  new Worker('jobs', perform, { connection, lockDuration: 8000, stalledInterval: 2000, maxStalledCount: 100,
    runRetryDelay: 500, metrics: { maxDataPoints: 10 } }).on('error', console.error);
} else {
  await answer();
}
