/* A slow operation as a small timeline: one lane for its phases, and one for each node that it waited for. */
'use strict';

/** The waits that have a colour of their own. The legend in page.html names them. */
const WAITS = {queue: 'queue', turn: 'queue', backoff: 'queue', commit: 'queue', disk: 'disk', scan: 'disk', sync: 'sync'};

/**
 * Reads the text of server/meter/slow_ops.h, like "direct@3+900(1=ack@3+880[sync@12+800])", into phases with calls, and
 * calls with parts. Times are in µs since the request arrived. A span that is cut off at the end is left out.
 */
function parseTimeline(text) {
	const phases = [];
	let call = null;
	for (const [, node, name, start, took, after] of text.matchAll(/(?:(\d+)=)?(\w+)@(\d+)\+(\d+)(?![\d.])([[\]]?)/g)) {
		const span = {name: name.toLowerCase().replace(/_/g, ' '), start: Number(start), took: Number(took)};
		if (node !== undefined)
			phases.at(-1).calls.push(Object.assign(span, {node: Number(node), parts: []}));
		else if (call)
			call.parts.push(span);
		else
			phases.push(Object.assign(span, {calls: []}));
		call = after === '[' ? span : after === ']' ? null : call;
	}
	return phases;
}

function timelineBar(span, total, kind) {
	const left = Math.min(span.start / total, 1), width = Math.min(span.took / total, 1 - left);
	return element('i', {className: kind, title: `${span.name}: ${duration(span.took)}`,
		style: `left: ${(100 * left).toFixed(2)}%; width: ${(100 * width).toFixed(2)}%`});
}

function longestSpan(spans) {
	return spans.reduce((longest, span) => span.took > longest.took ? span : longest);
}

function timelineLane(name, bars, words) {
	return element('div', {className: 'lane'}, element('span', {className: 'who', title: name}, name),
		element('span', {className: 'track', 'aria-hidden': 'true'}, ...bars), element('span', {className: 'dim'}, words));
}

/** The words of a lane name its slowest call, and the longest wait within it. */
function replicaLane(name, calls, total) {
	const slowest = longestSpan(calls), wait = slowest.parts.length ? longestSpan(slowest.parts) : null;
	const bars = calls.flatMap(call => [timelineBar(call, total, call.name === 'unanswered' ? 'open' : 'call'),
		...call.parts.map(part => timelineBar(part, total, WAITS[part.name] || 'call'))]);
	return timelineLane(name, bars, slowest.name === 'unanswered' ? 'no response yet' :
		`${slowest.name} after ${duration(slowest.took)}` + (wait ? `, ${wait.name} ${duration(wait.took)}` : ''));
}

/** OP is an entry of "slow" in /status.json, and S the whole status. */
function timelineOf(op, s) {
	const phases = parseTimeline(op.phases), total = Math.max(op.took_us, 1);
	if (phases.length === 0)
		return element('span', {className: 'dim'}, '–');
	const calls = phases.flatMap(phase => phase.calls), longest = longestSpan(phases);
	const nodes = [...new Set(calls.map(call => call.node))].sort((a, b) => a - b);
	const nameAt = index => s.nodes.find(node => node.index === index)?.name || `node ${index}`;
	return element('div', {className: 'timeline'},
		timelineLane(op.role === 'replica' ? s.node.name : 'request',
			phases.map(phase => timelineBar(phase, total, WAITS[phase.name] || 'round')),
			`${longest.name} ${duration(longest.took)}` + (op.phases.endsWith('...') ? '; later phases not shown' : '')),
		...nodes.map(index => replicaLane(nameAt(index), calls.filter(call => call.node === index), total)));
}
