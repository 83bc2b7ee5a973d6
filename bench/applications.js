// SPDX-License-Identifier: Apache-2.0
// usage: applications.js ADDRESS KIND WIDTH COUNT [ORDER]
// Prepares a workload and prints "ready". After a line of input it runs COUNT operations, WIDTH at a time, and prints the seconds.
const assert = require('node:assert/strict');
const {once} = require('node:events');
const {Queue, Worker} = require('bullmq');
const Redis = require('ioredis');
const {RateLimiterRedis} = require('rate-limiter-flexible');

const [address, kind] = process.argv.slice(2);
const [width, count] = process.argv.slice(4).map(Number);
const order = process.argv[6];
const [host, port] = address.split(':');
const connection = {host, port: Number(port)};
const name = `${kind}${process.pid}`;
const BODY_SIZE = 200, USERS = 1000, SESSIONS = 5000, TTL_SECONDS = 3600, BULK = 100;

const range = (length) => [...Array(length).keys()];
const NAMES = ['customer_id', 'session_key', 'item_number', 'description'];

// A value as base/sample_value.h describes it.
function body() {
	const digits = require('crypto').randomBytes(BODY_SIZE).toString('base64');
	let text = '';
	for (let i = 0; text.length < BODY_SIZE; i++)
		text += `${digits.slice(10 * i, 10 * i + 10)}","${NAMES[i % NAMES.length]}":"`;
	return text.slice(0, BODY_SIZE);
}

const job = (n) => ({name: 'job', data: {n, body: body()}, opts: {removeOnComplete: true}});

// The lanes share one iterator, so each number is used once.
function repeat(operation) {
	const numbers = range(count).values();
	return Promise.all(range(width).map(async () => {
		for (const n of numbers)
			await operation(n);
	}));
}

async function connect() {
	const link = new Redis(connection);
	await link.ping();
	if (order)
		await link.call('KV.ORDER', order);
	return link;
}

// Each prepares its workload, and returns the part that is measured.
const KINDS = {
	async add() {
		const queue = new Queue(name, {connection});
		await queue.waitUntilReady();
		return async () => {
			await repeat((n) => queue.add(...Object.values(job(n))));
			assert.equal(await queue.count(), count);
		};
	},
	async work() {
		const queue = new Queue(name, {connection});
		for (const backlog = range(count).map(job); backlog.length > 0;)
			await queue.addBulk(backlog.splice(0, BULK));
		const left = new Set(range(count));
		const worker = new Worker(name, async () => {}, {connection, concurrency: width, autorun: false});
		await worker.waitUntilReady();
		return () => new Promise((resolve, reject) => worker.on('error', reject).on('completed', ({data}) => {
			assert(left.delete(data.n), 'a job was completed twice');
			if (left.size === 0)
				resolve();
		}).run());
	},
	async limiter() {
		const limiter = new RateLimiterRedis({storeClient: await connect(), keyPrefix: name, points: count, duration: TTL_SECONDS});
		return () => repeat((n) => limiter.consume(n % USERS));
	},
	async sessions() {
		const link = await connect();
		return () => repeat(async (n) => {
			const key = `session:${n % SESSIONS}`;
			await link.get(key);
			await link.set(key, body(), 'EX', TTL_SECONDS);
		});
	},
};

async function main() {
	const run = await KINDS[kind]();
	console.log('ready');
	await once(process.stdin, 'data');
	const began = performance.now();
	await run();
	console.log((performance.now() - began) / 1000);
	process.exit(0);
}

main();
