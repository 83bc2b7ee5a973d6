// SPDX-License-Identifier: Apache-2.0
// usage: bullmq.js WORKERS JOBS ADDRESS...    prints the empty jobs a second that the workers take from a backlog
const {Queue, Worker} = require('bullmq');

async function main(count, jobs, ...addresses) {
	const options = (n) => {
		const [host, port] = addresses[n % addresses.length].split(':');
		return {connection: {host, port: Number(port)}, autorun: false};
	};
	const queue = new Queue(`bench${process.pid}`, options(0));
	await queue.addBulk(Array.from({length: jobs}, (_, n) => ({name: 'job', data: n, opts: {removeOnComplete: true}})));
	const workers = Array.from({length: count}, (_, n) => new Worker(queue.name, async () => {}, options(n)));
	await Promise.all(workers.map((worker) => worker.waitUntilReady()));
	const began = performance.now();
	let left = Number(jobs);
	await new Promise((resolve, reject) => {
		for (const worker of workers)
			worker.on('completed', () => --left === 0 && resolve()).on('error', reject).run();
	});
	console.log(1000 * jobs / (performance.now() - began));
	process.exit(0);
}

main(...process.argv.slice(2));
