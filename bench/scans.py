# SPDX-License-Identifier: Apache-2.0
"""The rows of ordered scans: what a page costs as the store grows, and what the key index costs a put."""

import copy
from typing import Any

import servers

PAGE_KEYS = 100
KEYS_DIVISOR = 50  # the smaller store has this share of the plan's keys, so that a row takes about a minute
WARM_UP_SECONDS = 20  # of reading pages, in which the nodes merge the level 0 that the load has left
NEW_KEYS = 4 * 10**9  # a random one of so many is new

# The row, the number of keys that it draws from (None: those that exist), and its limit.
INDEX_ROWS = ('index_new_key', NEW_KEYS, 1.10), ('index_overwrite', None, 1.02)


class KvdPages(servers.Kvd):
    """Its load is one client that reads pages."""

    def load(self, operation: str, clients: int, depth: int, keys: int, size: int, seconds: int,
             interval_ms: int) -> list[str]:
        return [self.tools.path('bench/compare/pages'), self.addresses,
                *map(str, (keys, PAGE_KEYS, seconds, interval_ms))]


class EtcdPages(servers.Etcd):
    """The same with linearizable ranges at the leader."""

    def load(self, operation: str, clients: int, depth: int, keys: int, size: int, seconds: int,
             interval_ms: int) -> list[str]:
        *command, address = super().load('get', 1, 1, keys - PAGE_KEYS + 1, size, seconds, interval_ms)
        return [*command, '--page', str(PAGE_KEYS), address]


class KvdBucket(servers.Kvd):
    """Its load goes to a bucket that was created with FLAGS."""

    def __init__(self, tools: Any, folder: str, flags: tuple[str, ...]):
        super().__init__(tools, folder)
        self.run([tools.path('cli/kvctl'), 'bucket', 'create', 'measured', *flags, '-e', self.addresses])

    def bench(self, mix: str, *options: Any) -> list[str]:
        return list(super().bench(mix, '--bucket', 'measured', *options))


def pages(bench: Any, pair: Any, row: Any, target: Any) -> None:
    if not bench.wants('scan_page', 'scan_page_etcd'):
        return
    few = max(bench.plan.keys // KEYS_DIVISOR, PAGE_KEYS)
    many = 10 * few
    kvd = bench.start(KvdPages, keys=many)
    kvd.run(kvd.load('page', 1, 1, many, 0, WARM_UP_SECONDS, 1000))
    if bench.wants('scan_page'):
        smaller = bench.start(KvdPages, keys=few)
        more, less = pair(bench.plan, kvd, smaller, 'page', keys=many, peer_keys=few)
        ratio = more['cpu_us'] / less['cpu_us']
        targets = [target('times the CPU of the smaller', ratio, 1.3)]
        bench.emit(row('scan_page', f'{few:,} keys', more, less, targets, ratio=ratio, ratio_of='cost', keys=many))
        bench.stop(smaller)
    if bench.wants('scan_page_etcd'):
        etcd = bench.start(EtcdPages, keys=many)
        bench.emit(row('scan_page_etcd', 'etcd', *pair(bench.plan, kvd, etcd, 'page', keys=many), keys=many))
    bench.stop()


def index(bench: Any, pair: Any, row: Any, target: Any) -> None:
    stored = max(bench.plan.keys // KEYS_DIVISOR, 1)
    for name, drawn, limit in INDEX_ROWS:
        if not bench.wants(name):
            continue
        sides = [bench.start(KvdBucket, keys=stored, flags=flags) for flags in ((), ('--no-index',))]
        ours, without = pair(bench.plan, *sides, 'put_strong', keys=drawn or stored)
        ratio = ours['cpu_us'] / without['cpu_us']
        bench.emit(row(name, 'no index', ours, without, [target('times the CPU without an index', ratio, limit)],
                       ratio=ratio, ratio_of='cost', keys=stored, short=True))
        bench.stop()


def run(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """All rows of this file. PAIR, ROW and TARGET are the functions of rows.py."""
    plan = bench.plan
    short = bench.plan = copy.copy(plan)
    short.turn_seconds, short.puts, short.rest_seconds = min(plan.turn_seconds, 2), 0, 1
    try:
        short.turns = min(plan.turns, 2)
        pages(bench, pair, row, target)
        short.turns = min(plan.turns, 3)
        index(bench, pair, row, target)
    finally:
        bench.plan = plan
