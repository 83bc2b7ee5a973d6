// SPDX-License-Identifier: Apache-2.0
// The trials of Node.js libraries; see libraries.py.
import { AssertionError, deepStrictEqual as expect } from 'node:assert';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const require = createRequire(`${process.env.KV_NODE_MODULES}/`);
const TTL_MS = 600_000; // longer than the whole test
const ignore = () => {};

const atOnce = (count, action) => Promise.all(Array.from({ length: count }, (_, i) => action(i)));
const nodeRedis = (url) => require('redis').createClient({ url }).on('error', ignore).connect();
const ioredis = (url) => new (require('ioredis'))(url).on('error', ignore);

// Keyv reports a miss instead of an error.
const reconnected = async (keyv) => (await keyv.store.getClient()).ping();

async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

// Express answers an exception with 500.
async function get(address, headers = {}) {
  const response = await fetch(address, { headers });
  const text = await response.text();
  if (response.status === 500) throw new Error(text);
  return { status: response.status, text, cookie: response.headers.get('set-cookie') };
}

function serve(...handlers) {
  return listen(require('node:http').createServer(require('express')().set('env', 'test').use(...handlers)));
}

const trials = {
  async bull(url, key) {
    const queue = new (require('bull'))(key, url).on('error', ignore);
    const waiting = async () => (await queue.getWaiting()).map((job) => job.id).sort();
    await queue.addBulk(['kept', ...Array.from({ length: 25 }, (_, i) => `old${i}`)].map((jobId) => ({ opts: { jobId } })));
    await queue.removeJobs('old*'); // its script calls SCAN, and returns the cursor for the next one
    expect(await waiting(), ['kept']);
    await queue.add({ number: 21 }, { jobId: 'urgent', lifo: true });
    const job = await queue.getNextJob();
    await job.moveToCompleted(2 * job.data.number, true, true);
    return async () => expect([await waiting(), (await queue.getJob('urgent')).returnvalue], [['kept'], 42]);
  },

  async 'node-redis-cache'(url, key) {
    const reader = await require('redis').createClient({ url, RESP: 3, clientSideCache: {} }).on('error', ignore).connect();
    const writer = await nodeRedis(url);
    let number = 0;
    const replace = async () => {
      await reader.get(key);
      await writer.set(key, String(++number));
      const until = Date.now() + 60_000;
      while ((await reader.get(key)) !== String(number) && Date.now() < until) await new Promise(setImmediate);
      expect(await reader.get(key), String(number));
    };
    await replace();
    await replace();
    expect(reader.clientSideCache.stats().hitCount > 0, true);
    return replace;
  },

  async keyv(url, key) {
    const keyv = new (require('keyv').default)(new (require('@keyv/redis').default)(url)).on('error', ignore);
    const keys = Array.from({ length: 150 }, (_, i) => `${key}:${i}`);
    const large = 'x'.repeat(1_100_000);
    await keyv.setMany(keys.map((name) => ({ key: name, value: name, ttl: TTL_MS })));
    await keyv.deleteMany(keys.slice(1));
    expect(await keyv.getMany(keys), keys.map((name, i) => (i === 0 ? name : undefined)));
    await keyv.set(key, large, TTL_MS);
    return async () => {
      await reconnected(keyv);
      expect((await keyv.get(key)) === large, true);
    };
  },

  async 'cache-manager'(url, key) {
    const store = new (require('keyv').default)(new (require('@keyv/redis').default)(url)).on('error', ignore);
    const cache = require('cache-manager').createCache({ stores: [store] });
    const keys = Array.from({ length: 150 }, (_, i) => `${key}:${i}`);
    await cache.mset(keys.map((name) => ({ key: name, value: name, ttl: TTL_MS })));
    expect([await cache.wrap(key, () => 1, TTL_MS), await cache.wrap(key, () => 2, TTL_MS)], [1, 1]);
    return async () => {
      await reconnected(store);
      expect(await cache.mget(keys), keys);
    };
  },

  async 'connect-redis'(url, key) {
    // Version 11 cannot be required.
    const { RedisStore } = await import(`${process.env.KV_NODE_MODULES}/node_modules/connect-redis/dist/connect-redis.js`);
    const store = new RedisStore({ client: await nodeRedis(url) });
    const session = require('express-session')({ store, secret: 'test', resave: false, saveUninitialized: false });
    const address = await serve(session, (request, response) => {
      if (request.path === '/login') request.session.user = key;
      response.send(request.session.user ?? 'nobody');
    });
    const { cookie } = await get(`${address}/login`);
    expect((await get(address)).text, 'nobody');
    return async () => expect((await get(address, { cookie })).text, key);
  },

  async 'rate-limit-redis'(url, key) {
    const client = await nodeRedis(url);
    const { RedisStore } = require('rate-limit-redis');
    const store = new RedisStore({ prefix: key, sendCommand: (...words) => client.sendCommand(words) });
    const limit = require('express-rate-limit').rateLimit({ store, windowMs: TTL_MS, limit: 5, validate: false });
    const address = await serve(limit, (_, response) => response.send(''));
    const codes = await atOnce(10, async () => (await get(address)).status);
    expect(codes.sort(), [...Array(5).fill(200), ...Array(5).fill(429)]);
    return async () => expect((await get(address)).status, 429);
  },

  async 'rate-limiter-flexible'(url, key) {
    const { RateLimiterRedis } = require('rate-limiter-flexible');
    const options = { points: 5, duration: TTL_MS / 1000 };
    const limiters = [0, 1].map(() => new RateLimiterRedis({ storeClient: ioredis(url), ...options }));
    const passes = (limiter) =>
      limiter.consume(key).then(() => true, (why) => (why instanceof Error ? Promise.reject(why) : false));
    expect((await atOnce(12, (i) => passes(limiters[i % 2]))).filter(Boolean).length, 5);
    return async () => expect(await passes(limiters[0]), false);
  },

  async redlock(url, key) {
    const Redlock = require('redlock');
    const lockers = [0, 1, 2].map(() => new Redlock([ioredis(url)], { retryCount: 0 }));
    const take = (locker) => locker.lock(key, TTL_MS).catch(ignore);
    const held = (await atOnce(3, (i) => take(lockers[i]))).filter(Boolean);
    expect(held.length, 1);
    await held[0].extend(TTL_MS);
    return async () => {
      expect(await take(lockers[0]), undefined);
      await held[0].unlock();
      expect(Boolean(await take(lockers[0])), true);
    };
  },

  async 'redis-semaphore'(url, key) {
    const { Mutex, Semaphore } = require('redis-semaphore');
    const clients = [0, 1].map(() => ioredis(url));
    const options = { lockTimeout: TTL_MS, acquireAttemptsLimit: 1 };
    const mutexes = [0, 1, 2].map((i) => new Mutex(clients[i % 2], key, options));
    const permits = [0, 1, 2, 3, 4].map((i) => new Semaphore(clients[i % 2], key, 3, options));
    const takeAll = async (all) => (await Promise.all(all.map((one) => one.tryAcquire()))).filter(Boolean).length;
    expect([await takeAll(mutexes), await takeAll(permits)], [1, 3]);
    await permits.find((permit) => permit.isAcquired).release();
    expect(await takeAll(permits.filter((permit) => !permit.isAcquired)), 1);
    return async () => expect(await takeAll([...mutexes, ...permits].filter((one) => !one.isAcquired)), 0);
  },

  async 'socket.io'(url, key) {
    const { createAdapter } = require('@socket.io/redis-adapter');
    const [near, far] = await atOnce(2, async () => {
      const http = require('node:http').createServer();
      const [publisher, subscriber] = [await nodeRedis(url), await nodeRedis(url)];
      const adapter = createAdapter(publisher, subscriber, { key });
      const io = new (require('socket.io').Server)(http, { adapter });
      await subscriber.ping(); // its subscriptions are confirmed
      return { io, address: await listen(http), clients: [publisher, subscriber] };
    });
    const client = require('socket.io-client').io(far.address, { transports: ['websocket'], forceNew: true });
    await once(client, 'connect');
    const broadcast = async () => {
      await Promise.all([...near.clients, ...far.clients].map((redis) => redis.ping()));
      const news = once(client, 'news', { signal: AbortSignal.timeout(10_000) });
      near.io.emit('news', key);
      expect(await news, [key]);
      expect((await near.io.fetchSockets()).map((socket) => socket.id), [client.id]); // it uses PUBSUB NUMSUB
    };
    await broadcast();
    return broadcast;
  },
};

// The adapter of socket.io does not handle the errors of its own commands.
process.on('unhandledRejection', ignore);

const name = process.argv[2];
const checks = new Map();
if (!name) console.log(...Object.keys(trials));
for await (const line of name ? createInterface({ input: process.stdin }) : []) {
  const [verb, ...words] = line.split(' ');
  try {
    if (verb === 'run') checks.set(words[1], await trials[name](...words));
    else await checks.get(words[0])();
    console.log('ok');
  } catch (why) {
    console.log(why instanceof AssertionError ? 'wrong' : 'error', JSON.stringify(String(why).slice(0, 500)));
  }
}
process.exit();
