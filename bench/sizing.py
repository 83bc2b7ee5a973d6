# SPDX-License-Identifier: Apache-2.0
"""The rows by which users size a cluster: reads, writes and mixes of 1 KB values, within and beyond the caches.

All sides of all workloads take turns, so that the machine's changing speed affects every figure alike.

Compactions come too seldom for short turns. So each kvd takes as many writes as it has keys, and rests. What its
flushes and compactions took for each of those is charged to each write of every workload.
"""

import contextlib
import copy
from collections.abc import Callable
from typing import Any, NamedTuple

import cold
import port_cluster
import servers
from sides import Side, let_rest

VALUE_SIZE = 1000
KEYS_SHARE = 0.25  # of the plan's
TURN_SECONDS_MAX = 2
CLIENTS = 64
SMALL_CACHES = cold.caches('16MiB')
LARGE_CACHE = {'KVD_STORAGE_RECORD_CACHE_SIZE': '1GiB'}

STRONG = 'cached', 'uncached', 'etcd', 'port', 'valkey'


class Workload(NamedTuple):
    sides: tuple[str, ...]
    writes: int  # percent
    level: str = 'strong'
    clients: int = CLIENTS
    depth: int = 1


WORKLOADS = {
    'sizing_get': Workload((*STRONG, 'disk', 'shared'), 0),
    'sizing_get_eventual': Workload(('cached', 'uncached', 'etcd'), 0, level='eventual'),
    'sizing_put': Workload((*STRONG, 'waitaof', 'shared'), 100),
    'sizing_put_alone': Workload(('cached', 'etcd'), 100, clients=1),
    'sizing_mix_5': Workload((*STRONG, 'waitaof'), 5),
    'sizing_mix_50': Workload((*STRONG, 'waitaof'), 50),
    'sizing_put_16': Workload(('port', 'valkey'), 100, depth=16),
}


def native(server: Any, workload: Workload, keys: int, plan: Any) -> list[str]:
    weights = {'get': 100 - workload.writes, 'put': workload.writes}
    mix = ','.join(f'{verb}@{workload.level}={weight}' for verb, weight in weights.items() if weight)
    return list(server.mixed_load(mix, workload.clients, workload.depth, keys, VALUE_SIZE, plan.turn_seconds,
                                  plan.interval_ms))


def shared(server: Any, workload: Workload, keys: int, plan: Any) -> list[str]:
    return native(server, workload._replace(clients=1, depth=workload.clients), keys, plan)


Load = Callable[[Any, Workload, int, Any], list[str]]


def peerload(*options: str) -> Load:
    def load(server: Any, workload: Workload, keys: int, plan: Any) -> list[str]:
        program, protocol, verb, *rest = server.load(f'get_{workload.level}', workload.clients, workload.depth,
                                                     keys, VALUE_SIZE, plan.turn_seconds, plan.interval_ms)
        return [program, protocol, verb, '--writes', str(workload.writes), *options, *rest]
    return load


# Each side's server and load.
SIDES: dict[str, tuple[str, Load]] = {
    'cached': ('cached', native),
    'shared': ('cached', shared),
    'uncached': ('uncached', native),
    'disk': ('uncached', native),
    'port': ('port', peerload()),
    'etcd': ('etcd', peerload()),
    'valkey': ('valkey', peerload()),
    'waitaof': ('valkey', peerload('--wait', '1', '--wait-aof', '1')),
}


class Sizing:
    def __init__(self, bench: Any) -> None:
        self.bench, self.plan = bench, copy.copy(bench.plan)
        self.plan.turn_seconds = min(self.plan.turn_seconds, TURN_SECONDS_MAX)
        self.keys = int(KEYS_SHARE * bench.plan.keys)
        self.nodes = {'cached': self.start(servers.Kvd, **LARGE_CACHE),
                      'uncached': self.start(servers.Kvd, **SMALL_CACHES),
                      'port': self.start(servers.KvdRedisPort, **LARGE_CACHE)}
        self.servers = {**self.nodes, 'etcd': self.start(servers.Etcd), 'valkey': self.start(port_cluster.Valkey)}
        let_rest(self.plan, *self.nodes.values())

        self.compaction_us = self.overwrite()
        cold.warm_up(bench, self.nodes['uncached'], self.keys)

    def start(self, kind: Any, **settings: str) -> Any:
        server = kind(self.bench.tools, self.bench.folder, **settings)
        self.bench.up.append(server)
        server.preload(self.keys, VALUE_SIZE)
        return server

    def load(self, side: str, workload: Workload) -> list[str]:
        server, load = SIDES[side]
        return load(self.servers[server], workload, self.keys, self.plan)

    def overwrite(self) -> dict[str, float]:
        """The CPU time of flushes and compactions for each write, by server."""
        sides = {name: Side(server) for name, server in self.nodes.items()}
        for name, side in sides.items():
            while side.count < self.keys:
                side.run(self.load(name, Workload((), 100, depth=4)), ())

        let_rest(self.plan, *self.nodes.values())
        return {name: side.summary()['background_us'] for name, side in sides.items()}

    def turn(self, name: str, side: Side, workload: Workload) -> None:
        bystanders = [pid for server in self.servers.values() if server is not side.server for pid in server.pids()]
        with contextlib.ExitStack() as stack:
            if name == 'disk':
                stack.callback(cold.read_into_the_page_cache, side.server.dir)
                stack.enter_context(cold.kept_out_of_the_page_cache(side.server.dir))
            side.run(self.load(name, workload), bystanders)

    def figures(self, name: str, side: Side, workload: Workload) -> dict[str, float]:
        found = side.summary()
        if found['errors']:
            raise RuntimeError(f'requests failed on the side "{name}"')

        compaction_us = self.compaction_us.get(SIDES[name][0], 0) * workload.writes / 100
        return {'cpu_us': round(found['cpu_us'] - found['background_us'] + compaction_us, 2),
                'compaction_us': round(compaction_us, 2), 'ops': round(found['ops']),
                **{field: found[field] for field in ('p50_us', 'p99_us', 'disturbed')}}

    def measure(self, rows: list[str]) -> dict[str, dict[str, dict[str, float]]]:
        """The figures by row and side."""
        sides = {(row, name): Side(self.servers[SIDES[name][0]]) for row in rows for name in WORKLOADS[row].sides}
        for row, name in (*sides, *reversed(sides)) * self.plan.turns:
            self.turn(name, sides[row, name], WORKLOADS[row])

        return {row: {name: self.figures(name, sides[row, name], WORKLOADS[row]) for name in WORKLOADS[row].sides}
                for row in rows}


def run(bench: Any, row: Any) -> None:
    """ROW is the function of rows.py."""
    if not bench.wants(*WORKLOADS):
        return

    sizing = Sizing(bench)
    for name, sides in sizing.measure([name for name in WORKLOADS if bench.wants(name)]).items():
        peer = 'etcd' if 'etcd' in sides else 'valkey'
        bench.emit(row(name, peer, sides[WORKLOADS[name].sides[0]], sides[peer], sides=sides, keys=sizing.keys))
    bench.stop()
