// SPDX-License-Identifier: Apache-2.0
// A job queue on ioredis's automatic pipelining; see libraries.py. Each line of input is a round, answered with "ok".
// usage: order.mjs PRODUCER_URL WORKER_URL
import { deepStrictEqual as expect } from 'node:assert';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const Redis = createRequire(`${process.env.KV_NODE_MODULES}/`)('ioredis');
const [producer, worker] = process.argv.slice(2).map((url) => new Redis(url, { enableAutoPipelining: true }));
const QUEUES = 24;

// TRYAGAIN says that nothing was changed. Any other error ends the program.
const orNull = (reply) => reply.catch((why) => (why.message.startsWith('TRYAGAIN') ? null : Promise.reject(why)));

async function passJob(queue, job) {
  const fields = ['a', 'b', 'c'];
  const stored = Promise.all(fields.map((field) => orNull(producer.hset(job, field, job))));
  let length; // undefined until the reply
  const pushed = orNull(producer.rpush(queue, job)).then((reply) => (length = reply));
  for (;;) {
    const before = length;
    const popped = await orNull(worker.lpop(queue).then((item) => [item]));
    if (!popped || (popped[0] === null && before === undefined)) continue;
    expect(popped, [before === null ? null : job]);
    break;
  }
  const data = await orNull(worker.hmget(job, fields));
  const expected = (await stored).map((reply) => reply && job);
  if ((await pushed) && data) expect(data, expected);
  return length;
}

for await (const round of createInterface({ input: process.stdin })) {
  const jobs = Array.from({ length: QUEUES }, (_, i) => passJob(`queue:${i}`, `the-job-of-round:${round}:${i}`));
  console.log((await Promise.all(jobs)).includes(1) ? 'ok' : 'no job was passed');
}
process.exit();
