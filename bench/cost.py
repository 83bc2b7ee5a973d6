#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The cost gate: counts what whole requests cost on three nodes, and fails if a build has made them dearer.

Prints a table for each build, and TAP for the last two. docs/internals/performance.md has the method.
"""

import argparse
import concurrent.futures
import contextlib
import json
import os
import sys
import tempfile
from collections.abc import Iterator
from itertools import cycle
from pathlib import Path

from cost_cluster import CODE, NODES, Cluster, Figures
from cost_requests import KINDS, LIVES, SHARDED
from lockstep import Conductor

# By how much a figure may exceed its limit: a part of it, and an amount. The amounts cover a heartbeat or a row of
# bookkeeping that falls into one build's count only. The shape of RocksDB's skip lists depends on addresses.
GROWTH_MAX = 0.05
TOLERANCES = {
    'kvd': (GROWTH_MAX, 0),
    'rocksdb': (GROWTH_MAX, 100),
    'skiplist': (0.25, 200),
    'library': (GROWTH_MAX, 0),
    'syscalls': (GROWTH_MAX, 0.03),
    'rows': (GROWTH_MAX, 0.03),
    'bytes': (GROWTH_MAX, 0.7),
    'reads': (GROWTH_MAX, 0.03),
    'messages': (GROWTH_MAX, 0.03),
    'handovers': (GROWTH_MAX, 0.03),
}
HEARTBEAT_ROUND = 2 * NODES * (NODES - 1)  # messages, which are more than that amount if few requests are counted
COUNTS = {kind.name: kind.count for kind in KINDS + SHARDED + LIVES}
FUNCTIONS_SHOWN = 8
LIFE_PARTITIONS = 16  # so that one purge covers many keys, as it does in a real store

Table = dict[str, Figures]  # by kind of request
Result = dict[str, Table]  # 'figures', 'functions' and 'system_calls'
Limits = dict[tuple[str, str], float]


@contextlib.contextmanager
def new_cluster(build: Path, arguments: argparse.Namespace, profiled: bool, *init_flags: str,
                shards: int = 1) -> Iterator[Cluster]:
    tools = arguments.tools.resolve()
    conductor = Conductor(tools / 'bench/cost/lockstep.so', arguments.seed)
    with tempfile.TemporaryDirectory(prefix='kvd-cost-') as home, contextlib.closing(conductor):
        yield Cluster(conductor, Path(home), build.resolve(), tools, profiled, init_flags, shards)


def measure(build: Path, cpu: int, arguments: argparse.Namespace) -> Result:
    if build.is_file():
        saved: Result = json.loads(build.read_text())
        return saved

    # Nodes size themselves by their cores, and loopback delivers in order on one.
    os.sched_setaffinity(0, {cpu})

    # Under callgrind, a minute of heartbeats would take longer than the keys' own work.
    with new_cluster(build, arguments, False, '--partitions', str(LIFE_PARTITIONS)) as cluster:
        lives = {kind.name: cluster.measure_life(kind) for kind in LIVES}

    with new_cluster(build, arguments, False, shards=8) as cluster:
        sharded = {kind.name: cluster.measure(kind) for kind in SHARDED}

    with new_cluster(build, arguments, not arguments.no_instructions) as cluster:
        cluster.load()
        requests = {kind.name: cluster.measure(kind) for kind in KINDS}
        return {'figures': requests | sharded | lives, 'functions': cluster.functions,
                'system_calls': cluster.system_calls}


def read_limits(path: Path) -> Limits:
    limits = {}
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if not line or line.startswith('#'):
            continue

        try:
            kind, figure, ratio, _reason = line.split(maxsplit=3)
            limits[kind, figure] = float(ratio)
        except ValueError:
            sys.exit(f'{path}:{number}: a line needs a request, a figure, a ratio and a reason')
        if figure not in TOLERANCES or kind not in COUNTS:
            sys.exit(f'{path}:{number}: the gate does not count "{kind} {figure}"; use the names in its table')
    return limits


def shown(number: float) -> str:
    return f'{number:,.0f}' if number >= 1000 else f'{number:.2f}'


def print_table(name: Path, table: Table) -> None:
    heads = next(iter(table.values()))
    print(f'# {name}\n# {"":24}', *(f'{head:>10}' for head in heads))
    for kind, figures in table.items():
        print(f'# {kind:24}', *(f'{shown(figures[head]) if head in figures else "-":>10}' for head in heads))


def excesses(kind: str, old: Figures, new: Figures, limits: Limits) -> list[str]:
    found = []
    for figure, now in new.items():
        part, amount = TOLERANCES[figure]
        if figure == 'messages':
            amount = max(amount, (HEARTBEAT_ROUND + 0.5) / COUNTS[kind])

        limit = old[figure] * limits.get((kind, figure), 1)
        if now > limit * (1 + part) + amount:
            ratio = f', a ratio of {now / old[figure]:.3f}' if old[figure] else ''
            found.append(f'{figure}: {shown(now)} after {shown(old[figure])}{ratio}; the limit is {shown(limit)}')
    return found


def dearer_functions(old: Figures, new: Figures) -> list[str]:
    growth = sorted(((count - old.get(name, 0), name) for name, count in new.items()
                     if not CODE['skiplist'].search(name)), reverse=True)
    return [f'{more:+8.0f} {name[:100]}' for more, name in growth[:FUNCTIONS_SHOWN]]


def added_system_calls(old: Figures, new: Figures) -> list[str]:
    growth = {name: count - old.get(name, 0) for name, count in new.items()}
    return [f'{more:+8.2f} calls of {name}' for name, more in growth.items() if round(more, 2) > 0]


def judge(old: Result, new: Result, limits: Limits) -> bool:
    passed = True
    print(f'1..{len(new["figures"])}')
    for number, (kind, figures) in enumerate(new['figures'].items(), 1):
        problems = excesses(kind, old['figures'][kind], figures, limits)
        if not problems:
            print(f'ok {number} - {kind}')
            continue

        passed = False
        functions = dearer_functions(old['functions'].get(kind, {}), new['functions'].get(kind, {}))
        calls = added_system_calls(old['system_calls'].get(kind, {}), new['system_calls'].get(kind, {}))
        print(f'not ok {number} - {kind}', *problems, *calls, *functions, sep='\n# ')

    if not passed:
        print('# make these requests cheaper, or give the reason in bench/cost/limits.txt')
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('tools', type=Path, help='a build directory with kvctl and the programs of bench/cost')
    parser.add_argument('builds', type=Path, nargs='+', help='build directories or saved results, the oldest first')
    parser.add_argument('--limits', type=Path, help='a file like bench/cost/limits.txt')
    parser.add_argument('--no-instructions', action='store_true', help='without callgrind, which is much faster')
    parser.add_argument('--save', type=Path, metavar='FILE', help='keep the result of the last build')
    parser.add_argument('--seed', type=int, default=1, help="of the programs' entropy")
    arguments = parser.parse_args()
    for build in arguments.builds:
        is_built = (build / 'server/kvd').exists() and (build / 'client/libkvclient.so.1').exists()
        if not is_built and not build.is_file():
            parser.error(f'{build} lacks server/kvd or client/libkvclient.so.1; build both first')
    limits = read_limits(arguments.limits) if arguments.limits else {}

    cpus = sorted(os.sched_getaffinity(0))
    with concurrent.futures.ProcessPoolExecutor(len(cpus), max_tasks_per_child=1) as pool:
        runs = [pool.submit(measure, build, cpu, arguments) for build, cpu in zip(arguments.builds, cycle(cpus))]
        results = [run.result() for run in runs]

    for build, result in zip(arguments.builds, results):
        print_table(build, result['figures'])
    if arguments.save:
        arguments.save.write_text(json.dumps(results[-1]))
    return 0 if len(results) == 1 or judge(results[-2], results[-1], limits) else 1


if __name__ == '__main__':
    sys.exit(main())
