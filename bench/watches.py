# SPDX-License-Identifier: Apache-2.0
"""The rows of watches: how soon an event arrives, what watches cost in memory, and what they cost other buckets."""

import contextlib
import copy
import subprocess
from collections.abc import Iterator
from typing import Any

import machine
import servers

PROGRAM = 'bench/compare/events'
VALUE_SIZE = 100
KEYS = 20000
WATCHES = 10000
OTHER_BUCKET, OTHER_WATCHES = 1, 100


def percentiles(values: list[int]) -> dict[str, int]:
    ordered = sorted(values)
    shares = {'p50_us': 0.5, 'p99_us': 0.99, 'p999_us': 0.999}
    return {'count': len(ordered), **{name: ordered[int(share * len(ordered))] for name, share in shares.items()}}


@contextlib.contextmanager
def held(kvd: Any, bucket: int, count: int) -> Iterator[None]:
    """Keeps COUNT watches parked at the first node. Each has its own prefix and has had one event."""
    argv = [kvd.tools.path(PROGRAM), 'hold', kvd.addresses.split(',')[0], str(bucket), str(count)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        if not process.stdout or process.stdout.readline() != b'ready\n':
            raise RuntimeError('the watches could not be set up')
        yield


def latency(bench: Any, row: Any, target: Any) -> None:
    """Both times count from the start of the put. etcd is watched and written at its leader, its best case."""
    kvd, etcd = bench.start(servers.Kvd, keys=1), bench.start(servers.Etcd, keys=1)
    times: dict[str, list[list[int]]] = {'kvd': [], 'etcd': []}
    for server in (kvd, etcd, etcd, kvd) * bench.plan.turns:
        address = kvd.addresses if server is kvd else etcd.find_leader() or etcd.leader
        lines = server.run([bench.tools.path(PROGRAM), server.name, address, str(1000 * bench.plan.turn_seconds),
                            str(VALUE_SIZE)]).splitlines()
        times[server.name] += [[int(word) for word in line.split()] for line in lines]
    puts, events = ({name: percentiles([one[i] for one in got]) for name, got in times.items()} for i in (0, 1))
    bench.emit(row('watch_event', 'etcd', events['kvd'], events['etcd'], [
        target('times the p50 of the put', events['kvd']['p50_us'] / puts['kvd']['p50_us'], 2)],
        ratio=events['kvd']['p50_us'] / events['etcd']['p50_us'], ratio_of='p50',
        kvd_put_p50_us=puts['kvd']['p50_us'], peer_put_p50_us=puts['etcd']['p50_us']))


def memory(bench: Any, row: Any, target: Any) -> None:
    """The figure includes the keys that the watches saw being written."""
    kvd = bench.start(servers.Kvd, keys=1)
    before = machine.resident_bytes(kvd.pids()[0])
    with held(kvd, 0, WATCHES):
        more = (machine.resident_bytes(kvd.pids()[0]) - before) / (1 << 20)
    bench.emit(row('memory_watches', None, None, None, [target(f'MiB more at {WATCHES} watches', more, 64)]))


def put_cost(bench: Any, pair: Any, row: Any, target: Any, name: str) -> None:
    """Puts to bucket 0 while other keys are watched: of another bucket, or of the same one."""
    unwatched = name == 'watch_other_bucket'
    sides = [bench.start(servers.Kvd, keys=KEYS) for _ in range(2)]
    with held(sides[0], OTHER_BUCKET if unwatched else 0, OTHER_WATCHES):
        ours, without = pair(bench.plan, *sides, 'put_strong', keys=KEYS)
    ratio = ours['cpu_us'] / without['cpu_us']
    targets = [target('times the CPU without watches', ratio, 1.02)] if unwatched else []
    bench.emit(row(name, 'no watches', ours, without, targets, ratio=ratio, ratio_of='cost', keys=KEYS, short=True))


def run(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """All rows of this file. PAIR, ROW and TARGET are the functions of rows.py."""
    plan = bench.plan
    short = bench.plan = copy.copy(plan)
    short.turn_seconds, short.turns = min(plan.turn_seconds, 2), min(plan.turns, 3)
    short.puts, short.rest_seconds = 0, 1
    try:
        for name in ('watch_event', 'memory_watches', 'watch_other_bucket', 'watch_same_bucket'):
            if not bench.wants(name):
                continue
            if name == 'watch_event':
                latency(bench, row, target)
            elif name == 'memory_watches':
                memory(bench, row, target)
            else:
                put_cost(bench, pair, row, target, name)
            bench.stop()
    finally:
        bench.plan = plan
