# SPDX-License-Identifier: Apache-2.0
"""The rows of the Redis port of three nodes, and the price of the ballot that each of its writes takes."""

import shutil
from typing import Any, NamedTuple

import commands
import servers
import txns
from sides import let_rest

KEYS = 100000


class Row(NamedTuple):
    operation: str
    command: str  # as peerload's --command takes it
    depth: int
    limit: float  # of the baseline's CPU


# Each exists with the endings _redis and _valkey.
ROWS = {'cluster_get': Row('get', 'GET {key}', 1, 1.2),
        'cluster_set': Row('put', 'SET {key} {value}', 1, 2),
        'cluster_incr': Row('put', 'INCR count:{key}', 1, 2),
        'cluster_set_16': Row('put', 'SET {key} {value}', 16, 3)}


class Redis(servers.Redis):
    """A primary with two replicas, for which no client waits."""

    promise = 'a put is synced by the primary; a failover may lose it'

    def __init__(self, tools: Any, folder: str) -> None:
        super().__init__(tools, folder, replicas=2)
        self.waits = False


class Valkey(Redis):
    """The same with valkey-server from PATH."""

    name = 'valkey'

    def program(self) -> str:
        return 'valkey-server'


class KvdStrongWrites(txns.KvdTxns):
    """Its load is plain requests in a bucket with strong writes."""

    load = servers.Kvd.load


def against(bench: Any, pair: Any, row: Any, target: Any, kvd: Any, kind: Any, keys: int) -> None:
    peer = bench.start(kind, keys=keys)
    for name, one in ROWS.items():
        if not bench.wants(f'{name}_{kind.name}'):
            continue
        let_rest(bench.plan, kvd)
        sides = (commands.sending(server, one.command) for server in (kvd, peer))
        ours, theirs = pair(bench.plan, *sides, one.operation, depth=one.depth, keys=keys)
        goal = target(f"times {kind.name}'s CPU", ours['cpu_us'] / theirs['cpu_us'], one.limit)
        bench.emit(row(f'{name}_{kind.name}', f'{kind.name} 1+2', ours, theirs, [goal], keys=keys))
    bench.stop(peer)


def strong_writes(bench: Any, pair: Any, row: Any, target: Any, keys: int) -> None:
    ballots, plain = bench.start(KvdStrongWrites, keys=keys), bench.start(servers.Kvd, keys=keys)
    ours, theirs = pair(bench.plan, ballots, plain, 'put_strong', keys=keys)
    cpu, written = (ours[field] / theirs[field] for field in ('cpu_us', 'bytes_per_op'))
    goals = [target('times the CPU', cpu, 1.15), target('times the disk bytes', written, 1.15)]
    bench.emit(row('put_strong_writes', 'ordinary bucket', ours, theirs, goals, ratio=cpu, ratio_of='cost',
                   keys=keys))
    bench.stop(ballots, plain)


def run(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """All rows of this file. PAIR, ROW and TARGET are the functions of rows.py."""
    keys = min(bench.plan.keys, KEYS)
    installed = [Redis, Valkey] if shutil.which('valkey-server') else [Redis]
    kinds = [kind for kind in installed if bench.wants(*(f'{name}_{kind.name}' for name in ROWS))]
    if kinds:
        kvd = bench.start(servers.KvdRedisPort, keys=keys)
        for kind in kinds:
            against(bench, pair, row, target, kvd, kind, keys)
        bench.stop(kvd)
    if bench.wants('put_strong_writes'):
        strong_writes(bench, pair, row, target, keys)
