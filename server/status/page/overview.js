/* What /cluster.json says: the load of each node, the buckets and the busiest clients. */
'use strict';

const BUCKETS_SHOWN = 10, NEARLY_FULL = 0.9;

function orDash(value, format) {
	return value === null ? '–' : format(value);
}

function fullness(share) {
	return share >= 1 ? ' is-bad' : share > NEARLY_FULL ? ' is-warn' : '';
}

function noteRow(columns, text) {
	return element('tr', {}, element('td', {colSpan: columns, className: 'dim full'}, text));
}

function loadRow(node, c) {
	const name = element('th', {scope: 'row'}, node.name), r = c.nodes.find(report => report.index === node.index);
	if (!r)
		return element('tr', {}, name, element('td', {colSpan: 7, className: 'dim full'}, 'No response.'));
	return element('tr', {}, name, cell('Version', r.version), cell('CPU', Math.round(r.cpu_milli / 10) + ' %', 'n'),
		cell('Memory', size(r.memory_bytes), 'n'), cell('Requests/s', count(r.requests_per_sec), 'n'),
		cell('Connections', `${count(r.connections)} of ${count(r.connections_max)}`, 'n full' + fullness(r.connections / r.connections_max)),
		cell('Keys', orDash(r.keys, count), 'n'), cell('Data', orDash(r.data_bytes, size), 'n'));
}

function quotaShare(bucket) {
	return bucket.quota_bytes ? bucket.bytes / bucket.quota_bytes : 0;
}

function bucketRow(b) {
	const used = b.quota_bytes && b.bytes !== null ? Math.floor(100 * quotaShare(b)) + ' %' : '–';
	return element('tr', {}, element('th', {scope: 'row', className: 'full'}, b.name), cell('Keys', orDash(b.keys, count), 'n'),
		cell('Size', orDash(b.bytes, size), 'n'), cell('Quota', orDash(b.quota_bytes, size), 'n'),
		cell('Used', used, 'n' + fullness(quotaShare(b))));
}

/** Those that are nearly full come first, and then the largest. */
function showBuckets(buckets) {
	buckets.sort((a, b) => (quotaShare(b) > NEARLY_FULL) - (quotaShare(a) > NEARLY_FULL) || b.bytes - a.bytes);
	const rows = buckets.slice(0, BUCKETS_SHOWN).map(bucketRow);
	if (buckets.length > rows.length)
		rows.push(noteRow(5, `${buckets.length - rows.length} more; see kvctl bucket ls.`));
	$('buckets-panel').hidden = rows.length === 0;
	$('repair-panel').classList.toggle('wide', rows.length === 0);
	fill($('buckets').tBodies[0], ...rows);
}

function clientRow(c) {
	return element('tr', {}, element('th', {scope: 'row', className: 'full'}, c.name || '–'),
		cell('Address', element('span', {className: 'address'}, c.address), 'full'), cell('User', c.user || '–', 'full'),
		cell('Node', c.node), cell('Port', c.port), cell('Last request', c.command.toLowerCase(), 'full'),
		cell('Requests/s', count(c.requests_per_sec), 'n'), cell('Total', count(c.requests), 'n dim'));
}

/** C is null if only status.json could be fetched. */
function showOverview(s, c) {
	const clients = c?.clients || [];
	$('load-panel').hidden = !c || s.nodes.length === 0;
	fill($('load').tBodies[0], ...(c ? s.nodes.filter(isMember).map(node => loadRow(node, c)) : []));
	showBuckets(c?.buckets || []);
	$('clients-panel').hidden = clients.length === 0;
	fill($('clients').tBodies[0], ...clients.map(clientRow));
}

/** Requests and connections are sums, so they say when a node that is up is missing from them. */
function totalFigures(s, c) {
	const total = (name, format) => c?.nodes.length ? orDash(c.totals[name], format) : '–';
	const scope = c && c.nodes.length < s.verdict.members_up ? ` on ${plural(c.nodes.length, 'node')}` : '';
	return [figure('keys', total('keys', count)), figure('data', total('data_bytes', size)),
		figure('connections' + scope, total('connections', count)), figure('requests/s' + scope, total('requests_per_sec', count))];
}
