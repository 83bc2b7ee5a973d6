# SPDX-License-Identifier: Apache-2.0
"""Generates the tables of docs/reference/benchmarks.md and of the README from docs/reference/benchmarks.json.

That file has the last run of each part of the page: its rows, and the commit and the machine that they are from.
Most rows have figures for each side, such as kvd, a peer that fsyncs every write, and the same with its default.
A ratio is always between sides of one part, which took turns. A side that was not measured shows as a dash,
and a row that was not is left out.
"""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import disruption_report

ROOT = Path(__file__).resolve().parent.parent
RESULTS = ROOT / 'docs/reference/benchmarks.json'
DOCUMENT = ROOT / 'docs/reference/benchmarks.md'
README = ROOT / 'README.md'

Rows = dict[str, Any]  # by name
Part = dict[str, Any]  # "about" and "rows"

# The title, the row and kvd's side.
ETCD = [
    ('50% puts', 'mix_50', 'cached'),
    ('5% puts', 'mix_5', 'cached'),
    ('Put', 'put', 'cached'),
    ('Put, one at a time', 'put_alone', 'cached'),
    ('Get', 'get', 'cached'),
    ('Eventual get', 'get_eventual', 'cached'),
    ('Uncached, 50% puts', 'mix_50', 'uncached'),
    ('Uncached, 5% puts', 'mix_5', 'uncached'),
    ('Uncached put', 'put', 'uncached'),
    ('Uncached get', 'get', 'uncached'),
    ('Uncached eventual get', 'get_eventual', 'uncached'),
    ('Get from the disk', 'get', 'disk'),
]

# Titles, by row.
PORT = {'mix_50': '50% `SET`', 'put': '`SET`', 'put_16': '`SET`, 16 pipelined', 'get': '`GET`'}
APPLICATIONS = {'add': 'BullMQ: add a job', 'work': 'BullMQ: work off a job', 'limiter': 'Rate limiter', 'sessions': 'Session',
                'sessions_by_key': 'Session, ordered by key'}
OTHERS = {'transactions': ('Transaction of two puts', 'etcd'), 'scans': ('Scan of 100 keys, one at a time', 'etcd'),
          'nine_nodes': ('50% puts on nine nodes', 'Three nodes')}
CAPACITY = {'idle_mib': 'Memory of an idle node, MiB', 'catch_up': 'Catch-up after an outage, keys/s', 'join': 'Copying to a new node, keys/s',
            'goodput_percent': 'Goodput under overload, % of the peak'}
FAILOVER = {'kvd': 'kvd', 'redis': 'Redis with Sentinel', 'min_replicas': 'With `min-replicas-to-write 1`', 'wait': 'With `WAIT 1` after each job'}

COST_HEADS = ['CPU µs', 'Requests/s', 'p50 ms', 'p99 ms']
RATIO_HEADS = {'fsync': 'Ratio, peer fsyncs each write', 'default': "Ratio, peer's default"}


def number(value: float) -> str:
    """With three digits."""
    if value >= 100:
        return f'{float(f"{value:.3g}"):,.0f}'
    return f'{value:.1f}' if value >= 10 else f'{value:.2f}'


def table(heads: list[str], lines: list[list[str]], text_columns: int = 1) -> str:
    rule = ['---'] * text_columns + ['---:'] * (len(heads) - text_columns)
    return ''.join('| ' + ' | '.join(cells) + ' |\n' for cells in (heads, rule, *lines))


def cost(figures: dict[str, float]) -> list[str]:
    return [number(figures['cpu_us']), number(figures['ops']), *(f'{figures[field] / 1000:.1f}' for field in ('p50_us', 'p99_us'))]


def ratio(peer: str, *rows: dict[str, Any], side: str = 'kvd') -> str:
    """Of the CPU time for one request of each of ROWS."""
    if not all(peer in row for row in rows):
        return '-'

    times = sum(row[side]['cpu_us'] for row in rows) / sum(row[peer]['cpu_us'] for row in rows)
    return f'{times:.0f}' if times >= 9.95 else f'{times:#.2g}'


def ratios(*rows: dict[str, Any]) -> list[str]:
    return [ratio(peer, *rows) for peer in RATIO_HEADS]


def etcd(rows: Rows) -> str:
    return table(['Workload', *COST_HEADS, 'Ratio'],
                 [[title, *cost(rows[name][side]), ratio('etcd', rows[name], side=side)] for title, name, side in ETCD])


def port(rows: Rows) -> str:
    return table(['Workload', *COST_HEADS, 'Ratio, `WAITAOF`', *RATIO_HEADS.values()],
                 [[title, *cost(rows[name]['kvd']), ratio('waitaof', rows[name]), *ratios(rows[name])]
                  for name, title in PORT.items() if name in rows])


def large_hash(rows: Rows) -> str:
    return table(['Command', *COST_HEADS, *RATIO_HEADS.values()], [[f'`{name}`', *cost(row['kvd']), *ratios(row)] for name, row in rows.items()])


def kvrocks(rows: Rows) -> str:
    return table(['Command', 'CPU µs', *RATIO_HEADS.values()], [[title, number(row['kvd']['cpu_us']), *ratios(row)] for title, row in rows.items()])


def others(rows: Rows) -> str:
    return table(['Workload', 'Baseline', 'Keys', *COST_HEADS, 'Ratio'],
                 [[*titles, f'{rows[name]["keys"]:,}', *cost(rows[name]['kvd']), ratio('peer', rows[name])]
                  for name, titles in OTHERS.items() if name in rows],
                 text_columns=2)


def applications(rows: Rows) -> str:
    return table(['Operation', 'CPU µs', 'Operations/s', 'Bytes', *RATIO_HEADS.values()],
                 [[title, *(number(rows[name]['kvd'][field]) for field in ('cpu_us', 'ops', 'bytes')), *ratios(rows[name])]
                  for name, title in APPLICATIONS.items() if name in rows])


def growth(rows: Rows) -> str:
    def series(values: list[float]) -> str:
        return ' / '.join(f'{value:,.0f}' for value in values)

    lines = []
    for title, row in rows.items():
        subject = f'{title}: {series(row["sizes"])}'
        for line in row['lines']:
            lines.append([subject, line['operation'], series(line['kvd_us']), series(line['peer_us'])])
            subject = ''
    return table(['What grows', 'Commands', 'kvd', 'Redis, fsyncs each write'], lines, text_columns=2)


def capacity(rows: Rows) -> str:
    return table(['Figure', 'Value'], [[title, number(rows[name])] for name, title in CAPACITY.items()])


def failover(rows: Rows) -> str:
    return table(['Three servers', 'Jobs acknowledged', 'Of these, lost', 'Longest time without service'],
                 [[FAILOVER[name], f'{one["accepted"]:,}', f'{one["lost"]:,}', f'{one["seconds"]:#.2g} s'] for name, one in rows.items()])


PARTS: dict[str, Callable[[Rows], str]] = {
    'etcd': etcd, 'others': others, 'port': port, 'hash': large_hash, 'applications': applications, 'kvrocks': kvrocks, 'growth': growth,
    'capacity': capacity, 'failover': failover, 'disruption': disruption_report.section,
}


def origin(about: dict[str, Any]) -> str:
    build = f'Commit {about["commit"]}' + (f' ({about["handicap"]})' if about['handicap'] else '')
    return '; '.join(filter(None, [build, *about['peers'], about['note'], f'{about["cores"]} cores of {about["cpu"]}'])) + '.\n'


def section(name: str, part: Part | None) -> str:
    if not part:
        return f'No run is recorded. `scripts/bench --only {name} --save` adds it here.\n'
    return f'{PARTS[name](part["rows"])}\n{origin(part["about"])}'


def headlines(parts: dict[str, Part]) -> str:
    mix, at_port, jobs = parts['etcd']['rows']['mix_50'], parts['port']['rows'], parts['failover']['rows']
    etcd_name, port_name, jobs_name = (parts[name]['about']['peers'][0] for name in ('etcd', 'port', 'failover'))
    cached, uncached = (ratio('etcd', mix, side=side) for side in ('cached', 'uncached'))
    get, put = (ratio('default', at_port[name]) for name in ('get', 'put'))
    ours, theirs = (f'{jobs[name]["lost"]:,} of {jobs[name]["accepted"]:,}' for name in ('kvd', 'redis'))

    return (f'- Gets with 50% puts of 1 KB take **{cached} times the CPU of {etcd_name}**, '
            f"or {uncached} times beyond kvd's caches. Both fsync each write on a quorum.\n"
            f'- A `GET` of 1 KB takes {get} times and a `SET` **{put} times the CPU of {port_name}**, '
            'which has two asynchronous replicas and by default fsyncs nothing.\n'
            f"- When a queue's server was cut off for 10 s and then killed, **kvd lost {ours} acknowledged jobs**. "
            f'{jobs_name} with Sentinel, whose worst case this is, lost {theirs}.\n')


def filled(path: Path, texts: dict[str, str]) -> str:
    """The file at PATH, with each of TEXTS between the marks that have its name."""
    text = path.read_text()
    for name, new in texts.items():
        begin, end = f'<!-- generated by scripts/bench: {name} -->\n', '<!-- generated by scripts/bench: end -->\n'
        head, rest = text.split(begin)
        text = f'{head}{begin}\n{new}\n{end}{rest.split(end, 1)[1]}'
    return text


def made() -> dict[Path, str]:
    """What the documents are with the saved results."""
    parts = json.loads(RESULTS.read_text())
    plots = {}
    if 'disruption' in parts:
        plots[disruption_report.PLOT] = disruption_report.plot(parts['disruption']['rows'])

    return {DOCUMENT: filled(DOCUMENT, {name: section(name, parts.get(name)) for name in PARTS}),
            README: filled(README, {'headlines': headlines(parts)}), **plots}


def write() -> None:
    for path, text in made().items():
        path.write_text(text)


def as_json(parts: dict[str, Part]) -> str:
    """With a line for each row."""
    def one(name: str, part: Part) -> str:
        rows = ',\n'.join(f'  {json.dumps(row)}: {json.dumps(figures)}' for row, figures in part['rows'].items())
        return f' "{name}": {{"about": {json.dumps(part["about"])}, "rows": {{\n{rows}\n }}}}'
    return '{\n' + ',\n'.join(one(name, parts[name]) for name in PARTS if name in parts) + '\n}\n'


def save(name: str, part: Part) -> None:
    """Replaces one part, and leaves the others as they are."""
    RESULTS.write_text(as_json(json.loads(RESULTS.read_text()) | {name: part}))
    write()
