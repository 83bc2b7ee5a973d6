// SPDX-License-Identifier: Apache-2.0
// Sessions and a cache on Node.js libraries; see outage.py.
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';

const require = createRequire(`${process.env.KV_NODE_MODULES}/`);
const TTL_MS = 600_000; // longer than the whole test
const ignore = () => {};

const apps = {
  async 'connect-redis'(url) {
    const client = await require('redis').createClient({ url }).on('error', ignore).connect();
    const store = new (require('connect-redis').RedisStore)({ client });
    const options = { store, secret: 'test', resave: false, saveUninitialized: false };
    let failure; // of a save or a touch, which come after the response has begun
    const server = require('express')()
      .use(require('express-session')(options))
      .get('/view', (request, response) => response.json(request.session.user ?? null))
      .get('/login/:user', (request, response, next) => request.session.regenerate((why) => {
        if (why) return next(why);
        request.session.user = request.params.user;
        response.json(null);
      }))
      .get('/change/:user', (request, response) => {
        if (request.session.user) request.session.user = request.params.user;
        response.json(null);
      })
      .get('/logout', (request, response, next) => request.session.destroy((why) => (why ? next(why) : response.json(null))))
      .use((why, _request, response, _next) => {
        failure = why;
        if (!response.headersSent) response.json(null);
      })
      .listen(0, '127.0.0.1');
    await once(server, 'listening');
    const get = async (path, cookie = '') => {
      const response = await fetch(`http://127.0.0.1:${server.address().port}${path}`, { headers: { cookie } });
      const body = await response.json();
      if (failure) throw failure;
      return { body, cookie: response.headers.get('set-cookie')?.split(';')[0] };
    };
    return {
      login: async (user) => (await get(`/login/${user}`)).cookie,
      async view(cookie) { // a page and its three images
        const users = await Promise.all([0, 1, 2, 3].map(async () => (await get('/view', cookie)).body));
        return new Set(users).size === 1 ? users[0] : users;
      },
      change: (cookie, user) => get(`/change/${user}`, cookie),
      logout: (cookie) => get('/logout', cookie),
      clear: promisify(store.clear.bind(store)),
    };
  },

  async keyv(url) {
    const store = new (require('@keyv/redis').default)(url, { throwOnErrors: true });
    const keyv = new (require('keyv').default)(store, { namespace: 'app', throwOnErrors: true }).on('error', ignore);
    return {
      set: (value, ...keys) => keyv.setMany(keys.map((key) => ({ key, value, ttl: TTL_MS }))),
      get: (...keys) => keyv.getMany(keys),
      delete: (...keys) => keyv.deleteMany(keys),
      clear: () => keyv.clear(),
    };
  },
};

const started = new Map();
for await (const line of createInterface({ input: process.stdin })) {
  const [url, verb, ...words] = line.split(' ');
  try {
    if (!started.has(url)) started.set(url, await apps[process.argv[2]](url.split('#')[0]));
    console.log('ok', JSON.stringify((await started.get(url)[verb](...words)) ?? null));
  } catch (why) {
    console.log('error', JSON.stringify(String(why).slice(0, 500)));
  }
}
process.exit();
