# SPDX-License-Identifier: Apache-2.0
"""The parts by which users size a cluster: reads, writes and mixes of 1 KB values, compared with etcd and Valkey.

All sides of all workloads of a part take turns, so that the machine's changing speed affects every figure alike.

Compactions come too seldom for short turns. So each kvd takes as many writes as it has keys, and rests. What its
flushes and compactions took for each of those is charged to each write of every workload.
"""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import page_cache
import servers
from harness import CLIENTS, Bench, Figures, Result, shown
from sides import Side, let_rest

VALUE_SIZE = 1000
KEYS = 250000  # more than fills level 0, so that the overwrites are compacted
SMALL_CACHES = servers.caches('16MiB')
LARGE_CACHE = {'KVD_STORAGE_RECORD_CACHE_SIZE': '1GiB'}


class Workload(NamedTuple):
    sides: tuple[str, ...]
    writes: int  # percent
    level: str = 'strong'
    clients: int = CLIENTS
    depth: int = 1


BESIDE_ETCD = {
    'get': Workload(('cached', 'uncached', 'etcd', 'disk'), 0),
    'get_eventual': Workload(('cached', 'uncached', 'etcd'), 0, level='eventual'),
    'put': Workload(('cached', 'uncached', 'etcd'), 100),
    'put_alone': Workload(('cached', 'etcd'), 100, clients=1),
    'mix_5': Workload(('cached', 'uncached', 'etcd'), 5),
    'mix_50': Workload(('cached', 'uncached', 'etcd'), 50),
}
BESIDE_VALKEY = {
    'get': Workload(('kvd', 'fsync', 'default'), 0),
    'mix_50': Workload(('kvd', 'waitaof', 'fsync', 'default'), 50),
    'put': Workload(('kvd', 'waitaof', 'fsync', 'default'), 100),
    'put_16': Workload(('kvd', 'fsync', 'default'), 100, depth=16),
}

# A side has the server of its own name, except for these.
SERVER_OF = {'disk': 'uncached', 'waitaof': 'fsync'}


class Sizing:
    """NODES are the clusters of kvd, and PEERS the others, all still empty."""

    def __init__(self, bench: Bench, nodes: dict[str, Any], peers: dict[str, Any]) -> None:
        self.bench, self.plan = bench, bench.plan
        self.keys = self.plan.scaled(KEYS)
        self.nodes, self.servers = nodes, nodes | peers

        self.preload(nodes)
        with ThreadPoolExecutor() as pool:
            rest = pool.submit(let_rest, self.plan.reclaim_seconds, *nodes.values())
            self.preload(peers)
            rest.result()

        self.compaction_us = self.overwrite()

    def preload(self, those: dict[str, Any]) -> None:
        for server in those.values():
            server.preload(self.keys, VALUE_SIZE)

    def load(self, side: str, workload: Workload) -> list[str]:
        server = self.servers[SERVER_OF.get(side, side)]
        shape = (workload.clients, workload.depth, self.keys, VALUE_SIZE, self.plan.turn_seconds,
                 self.plan.interval_ms)

        if type(server) is servers.Kvd:
            weights = {'get': 100 - workload.writes, 'put': workload.writes}
            mix = ','.join(f'{verb}@{workload.level}={weight}' for verb, weight in weights.items() if weight)
            return server.mixed_load(mix, *shape)

        return servers.with_options(server.load(f'get_{workload.level}', *shape), '--writes', workload.writes,
                                    '--wait-aof', int(side == 'waitaof'))

    def overwrite(self) -> dict[str, float]:
        """The CPU time of flushes and compactions for each write, by server."""
        sides = {name: Side(server) for name, server in self.nodes.items()}
        for name, side in sides.items():
            while side.count < self.keys:
                side.run(self.load(name, Workload((), 100, depth=4)), [])

        let_rest(self.plan.reclaim_seconds, *self.nodes.values())
        return {name: side.summary()['background_us'] for name, side in sides.items()}

    def warm_up(self, name: str) -> None:
        """Reads as many keys as there are, and waits for the compaction that such reads bring."""
        kvd = self.nodes[name]
        kvd.run(kvd.bench('get@strong=1', '--ops', self.keys, '--clients', 4, '--inflight', 64,
                          '--keys', self.keys))
        let_rest(self.plan.quiet_seconds, kvd)

    def turn(self, name: str, side: Side, workload: Workload) -> None:
        with contextlib.ExitStack() as stack:
            if name == 'disk':
                stack.callback(page_cache.fill, side.server.dir)
                stack.enter_context(page_cache.evicted(side.server.dir))
            side.run(self.load(name, workload), self.bench.bystanders(side.server))

    def figures(self, name: str, side: Side, workload: Workload) -> Figures:
        found = side.summary()
        compaction_us = self.compaction_us.get(SERVER_OF.get(name, name), 0) * workload.writes / 100
        found['cpu_us'] += compaction_us - found['background_us']
        return shown(found) | {'compaction_us': round(compaction_us, 2)}

    def measure(self, workloads: dict[str, Workload]) -> Result:
        sides = {(row, name): Side(self.servers[SERVER_OF.get(name, name)])
                 for row, workload in workloads.items() for name in workload.sides}
        for row, name in self.plan.turns(sides):
            self.turn(name, sides[row, name], workloads[row])

        rows = {row: {name: self.figures(name, sides[row, name], workload) for name in workload.sides}
                for row, workload in workloads.items()}
        return Result(rows, f'{self.keys:,} keys')


def beside_etcd(bench: Bench) -> Result:
    nodes = {'cached': bench.start(servers.Kvd, 0, VALUE_SIZE, **LARGE_CACHE),
             'uncached': bench.start(servers.Kvd, 0, VALUE_SIZE, **SMALL_CACHES)}
    sizing = Sizing(bench, nodes, {'etcd': bench.start(servers.Etcd)})
    sizing.warm_up('uncached')
    return sizing.measure(BESIDE_ETCD)


def beside_valkey(bench: Bench) -> Result:
    nodes = {'kvd': bench.start(servers.KvdRedisPort, 0, VALUE_SIZE, **LARGE_CACHE)}
    return Sizing(bench, nodes, bench.start_baselines(servers.Valkey)).measure(BESIDE_VALKEY)
