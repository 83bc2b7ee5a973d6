# SPDX-License-Identifier: Apache-2.0
"""Generates the tables of docs/reference/benchmarks.md and of the README from docs/reference/benchmarks.json.

That file has one run of scripts/bench --page: every row of PAGE_ROWS, from one commit on one machine.
The benchmarks of a node in trouble and of Kvrocks run alone, so their results are in disruption.json and kvrocks.json beside it.
"""

import json
import os
from typing import Any

import disruption_report

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
RESULTS = os.path.join(ROOT, 'docs', 'reference', 'benchmarks.json')
KVROCKS = os.path.join(ROOT, 'docs', 'reference', 'kvrocks.json')
DOCUMENT = os.path.join(ROOT, 'docs', 'reference', 'benchmarks.md')
README = os.path.join(ROOT, 'README.md')

Rows = dict[str, Any]  # by name

# Of sizing.py: the title, the row and the side.
UNCACHED = [
    ('50% puts', 'sizing_mix_50', 'uncached'),
    ('5% puts', 'sizing_mix_5', 'uncached'),
    ('Put', 'sizing_put', 'uncached'),
    ('Get', 'sizing_get', 'uncached'),
    ('Get from the disk', 'sizing_get', 'disk'),
    ('Eventual get', 'sizing_get_eventual', 'uncached'),
]
CACHED = [
    ('50% puts', 'sizing_mix_50', 'cached'),
    ('5% puts', 'sizing_mix_5', 'cached'),
    ('Put', 'sizing_put', 'cached'),
    ('Put, shared client', 'sizing_put', 'shared'),
    ('Put, one at a time', 'sizing_put_alone', 'cached'),
    ('Get', 'sizing_get', 'cached'),
    ('Get, shared client', 'sizing_get', 'shared'),
    ('Eventual get', 'sizing_get_eventual', 'cached'),
]
PORT = [
    ('50% `SET`', 'sizing_mix_50', 'port'),
    ('5% `SET`', 'sizing_mix_5', 'port'),
    ('`SET`', 'sizing_put', 'port'),
    ('`SET`, 16 pipelined', 'sizing_put_16', 'port'),
    ('`GET`', 'sizing_get', 'port'),
]
BASELINES = {'etcd': 'etcd', 'valkey': 'Valkey', 'waitaof': 'Valkey with `WAITAOF`'}

# By row, the title and the baseline.
OTHERS = {
    'txn_etcd': ('Transaction of two puts', 'etcd'),
    'scan_page_etcd': ('Scan of 100 keys, one at a time', 'etcd'),
    'nine_nodes_mixed': ('50% puts on nine nodes', 'three nodes'),
    'items_hget_redis': ('`HGET` in a large hash', 'one Redis'),
    'items_hset_redis': ('`HSET` in a large hash', 'one Redis'),
}
APPLICATIONS = {
    'app_add_32': 'BullMQ: add a job',
    'app_work_32': 'BullMQ: work off a job',
    'app_work_1': 'BullMQ: work off a job, one at a time',
    'app_limiter': 'Rate limiter',
    'app_limiter_by_key': 'Rate limiter, ordered by key',
    'app_sessions': 'Session',
    'app_sessions_by_key': 'Session, ordered by key',
}
GROWTH = ['growth_string', 'growth_hash', 'growth_zset', 'growth_keys']

# By row, the title, the field or the name of its figure, and the divisor that gives the unit.
CAPACITY = {
    'memory_idle': ('Memory of an idle node, MiB', 'MiB resident', 1),
    'catch_up': ('Catch-up after an outage, keys/s', 'kvd_ops', 1),
    'join': ('Copying to a new node, keys/s', 'kvd_ops', 1),
    'overload_fresh': ('Goodput under overload, % of the peak', 'share of peak goodput', 0.01),
}
FAILOVER = {'kvd': 'kvd', 'redis': 'Redis with Sentinel',
            'redis with min-replicas': 'The same with `min-replicas-to-write 1`'}

PAGE_ROWS = [*dict.fromkeys(name for _, name, _ in UNCACHED + CACHED + PORT), *OTHERS, *APPLICATIONS, *GROWTH, *CAPACITY,
             'queue_failover']

COST_HEADS = ['CPU µs', 'Requests/s', 'p50 ms', 'p99 ms']


def number(value: float) -> str:
    """With three digits."""
    if value >= 100:
        return f'{float(f"{value:.3g}"):,.0f}'
    return f'{value:.1f}' if value >= 10 else f'{value:.2f}'


def times(ours: float, theirs: float) -> str:
    return f'{ours / theirs:.0f}' if ours / theirs >= 9.95 else f'{ours / theirs:#.2g}'


def table(heads: list[str], lines: list[list[str]], text_columns: int = 1) -> str:
    rule = ['---'] * text_columns + ['---:'] * (len(heads) - text_columns)
    return ''.join('| ' + ' | '.join(cells) + ' |\n' for cells in (heads, rule, *lines))


def cost(figures: dict[str, float], prefix: str = '') -> list[str]:
    return [*(number(figures[prefix + field]) for field in ('cpu_us', 'ops')),
            *(f'{figures[prefix + field] / 1000:.1f}' for field in ('p50_us', 'p99_us'))]


def side_ratio(row: dict[str, Any], side: str, baseline: str) -> str:
    sides = row['sides']
    if baseline not in sides or side == 'shared':  # no baseline shares a connection
        return '-'
    return times(sides[side]['cpu_us'], sides[baseline]['cpu_us'])


def ratio(*rows: dict[str, Any]) -> str:
    return times(sum(row['kvd_cpu_us'] for row in rows), sum(row['peer_cpu_us'] for row in rows))


def origin(about: dict[str, Any], rows: Rows) -> str:
    return (f'Unless noted, all figures are from commit {about["build"]}, on {about["cores"]} cores of {about["cpu"]} with {about["memory_mib"]:,} MiB '
            f'of memory and Linux {about["kernel"]}.\nThe baselines are {", ".join(about["peers"])}. '
            f'The first three tables have {rows["sizing_get"]["keys"]:,} keys.\n')


def sizing(rows: Rows, lines: list[tuple[str, str, str]], *baselines: str) -> str:
    return table(['Workload', *COST_HEADS, *(f'Ratio to {BASELINES[one]}' for one in baselines)],
                 [[title, *cost(rows[name]['sides'][side]), *(side_ratio(rows[name], side, one) for one in baselines)]
                  for title, name, side in lines])


def kvrocks(results: dict[str, Any]) -> str:
    about = results['about']
    lines = [[title, number(row['kvd_cpu_us']), number(row['peer_cpu_us']), ratio(row)] for title, row in results['rows'].items()]
    build = " in a test build, which is slower than the package" if about['asserts'] else ''
    return (table(['Command', 'kvd, CPU µs', 'Kvrocks, CPU µs', 'Ratio'], lines) +
            f'\nEach figure is the median of {about["turns"]} turns on {about["keys"]:,} keys. They are from commit {about["build"]}{build}, '
            f'and Kvrocks {about["kvrocks"]}, on {about["cores"]} cores of {about["cpu"]}.\n')


def others(rows: Rows) -> str:
    return table(['Workload', 'Baseline', 'Keys or fields', *COST_HEADS, 'Ratio'],
                 [[title, baseline, f'{rows[name]["keys"]:,}', *cost(rows[name], 'kvd_'), ratio(rows[name])]
                  for name, (title, baseline) in OTHERS.items()], text_columns=2)


def applications(rows: Rows) -> str:
    fields = 'kvd_cpu_us', 'kvd_ops', 'node_rows', 'node_bytes'
    return table(['Operation', 'CPU µs', 'Operations/s', 'Rows', 'Bytes', 'Ratio to Redis'],
                 [[title, *(number(rows[name][field]) for field in fields), ratio(rows[name])] for name, title in APPLICATIONS.items()])


def growth(rows: Rows) -> str:
    def series(values: list[float]) -> str:
        return ' / '.join(f'{value:,.0f}' for value in values)

    lines = []
    for row in (rows[name] for name in GROWTH):
        subject = f'{row["title"]}: {series(row["sizes"])}'
        for line in row['lines']:
            lines.append([subject, line['operation'], series(line['kvd_us']), series(line['peer_us'])])
            subject = ''
    return table(['What grows', 'Commands', 'kvd', 'Redis'], lines, text_columns=2)


def capacity(rows: Rows) -> str:
    lines = []
    for name, (title, field, divisor) in CAPACITY.items():
        values = {**rows[name], **{target['what']: target['value'] for target in rows[name]['targets']}}
        lines.append([title, number(values[field] / divisor)])
    return table(['Figure', 'Value'], lines)


def failover(rows: Rows) -> str:
    return table(['Three servers', 'Jobs acknowledged', 'Of these, lost', 'Longest time without service'],
                 [[FAILOVER[name], f'{one["accepted"]:,}', f'{one["lost"]:,}', f'{one["seconds"]:#.2g} s']
                  for name, one in rows['queue_failover']['outcomes'].items()])


def headlines(about: dict[str, Any], rows: Rows) -> str:
    versions = {peer.split()[0]: peer for peer in about['peers']}
    etcd, valkey, redis, same = versions['etcd'], versions['Valkey'], versions['Redis'], 'The same'

    def beyond_and_within(name: str) -> str:
        return f'{side_ratio(rows[name], "uncached", "etcd")} ({side_ratio(rows[name], "cached", "etcd")})'

    return table(['Request', 'Peer', 'Ratio'], [
        ['Strong gets with 50% puts, 1 KB, beyond the caches (within them)', f'{etcd}, three members', beyond_and_within('sizing_mix_50')],
        ['With 5% puts', same, beyond_and_within('sizing_mix_5')],
        ['Strong scan of 100 keys', same, ratio(rows['scan_page_etcd'])],
        ['Transaction of two puts', same, ratio(rows['txn_etcd'])],
        ['`SET` of 1 KB, durable on two of three', f'{valkey}, two replicas and `WAITAOF 1 1`', side_ratio(rows['sizing_put'], 'port', 'waitaof')],
        ['`GET` of 1 KB', f'{valkey}, two asynchronous replicas', side_ratio(rows['sizing_get'], 'port', 'valkey')],
        ['`SET` of 1 KB, 16 pipelined', same, side_ratio(rows['sizing_put_16'], 'port', 'valkey')],
        ['A BullMQ job, added and completed, 32 at a time', f'{redis}, two asynchronous replicas', ratio(rows['app_add_32'], rows['app_work_32'])],
        ['`HSET` among a million fields', f'One {redis}', ratio(rows['items_hset_redis'])],
    ], text_columns=2)


def filled(path: str, **parts: str) -> str:
    """The file at PATH, with each of PARTS between the marks that have its name."""
    with open(path, encoding='utf-8') as file:
        text = file.read()
    for name, part in parts.items():
        begin, end = f'<!-- generated by scripts/bench: {name} -->\n', '<!-- generated by scripts/bench: end -->\n'
        head, rest = text.split(begin)
        text = f'{head}{begin}\n{part}\n{end}{rest.split(end, 1)[1]}'
    return text


def made() -> dict[str, str]:
    """What the documents are with the present results."""
    with open(RESULTS, encoding='utf-8') as file:
        results = json.load(file)
    about, rows = results['about'], results['rows']
    with open(KVROCKS, encoding='utf-8') as file:
        beside_kvrocks = json.load(file)
    disruption = disruption_report.saved()
    page = filled(DOCUMENT, origin=origin(about, rows), uncached=sizing(rows, UNCACHED, 'etcd'), cached=sizing(rows, CACHED, 'etcd'),
                  port=sizing(rows, PORT, 'valkey', 'waitaof'), kvrocks=kvrocks(beside_kvrocks), others=others(rows),
                  applications=applications(rows), growth=growth(rows), capacity=capacity(rows), failover=failover(rows),
                  disruption=disruption_report.section(disruption))
    readme = filled(README, headlines=headlines(about, rows), failover=failover(rows) + disruption_report.headline(disruption))
    plots = {str(disruption_report.PLOT): disruption_report.plot(disruption['outcomes'])} if disruption else {}
    return {DOCUMENT: page, README: readme, **plots}


def write() -> None:
    for path, text in made().items():
        with open(path, 'w', encoding='utf-8') as file:
            file.write(text)
