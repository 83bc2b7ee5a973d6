// SPDX-License-Identifier: Apache-2.0
// The Sentinel clients of ioredis and node-redis; see failover.py.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { bySentinel } from './ioredis_options.mjs';

const require = createRequire(`${process.env.KV_NODE_MODULES}/`);
const settings = JSON.parse(process.argv[2]);
const ignore = () => {};
const say = console.log;
console.log = console.error; // node-redis logs there

function nodeRedis({ sentinels, ca, username, password }) {
  const options = { username, password, pingInterval: 1000,
    socket: { tls: true, ca: readFileSync(ca), socketTimeout: 5000 } };
  return require('redis').createSentinel({ name: 'kvd', sentinelRootNodes: sentinels, nodeClientOptions: options,
    sentinelClientOptions: options }).on('error', ignore).connect();
}

const client = process.argv[3] === 'ioredis'
  ? new (require('ioredis'))(bySentinel(settings, 5000)).on('error', ignore) : await nodeRedis(settings);
for await (const key of createInterface({ input: process.stdin })) {
  try {
    await client.set(key, key);
    if (await client.get(key) !== key) process.exit(1);
    say((await client.info('server')).match(/tcp_port:(\d+)/)[1]);
  } catch (why) {
    say(`error ${JSON.stringify(String(why))}`);
  }
}
process.exit();
