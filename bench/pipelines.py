# SPDX-License-Identifier: Apache-2.0
"""The rows that compare the Redis port of three nodes with that of 0.3.0, which ran a pipeline in any order."""

import copy
from typing import Any, NamedTuple

import commands
import servers

KEYS = 100000
SET = 'SET {key} {value}'


class Row(NamedTuple):
    command: str  # as peerload's --command takes it
    depth: int
    limit: float  # of the earlier build's CPU
    clients: int = 64
    keys: int = KEYS
    ordered: bool = True


ROWS = {'old_get': Row('GET {key}', 1, 1),
        'old_get_16': Row('GET {key}', 16, 1.7),
        'old_set': Row(SET, 1, 0.93),
        'old_set_16': Row(SET, 16, 2.2),
        'old_set_16_alone': Row(SET, 16, 2.2, clients=1),
        'old_set_16_unordered': Row(SET, 16, 1, ordered=False),
        'old_hset_100': Row('HSET hash {key} {random}', 100, 0.1, clients=1, keys=100)}


def run(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """All rows of this file. PAIR, ROW and TARGET are the functions of rows.py."""
    plan = copy.copy(bench.plan)
    plan.puts = 0
    keys = min(plan.keys, KEYS)
    for ordered in True, False:
        wanted = {name: one for name, one in ROWS.items() if one.ordered == ordered and bench.wants(name)}
        if not wanted or not bench.tools.old_kvd:
            continue
        new = bench.start(servers.KvdRedisPort, keys=keys, KVD_REDIS_ORDERED=str(ordered).lower())
        old = bench.start(servers.KvdRedisPort, keys=keys, KVD=bench.tools.old_kvd)
        for name, one in wanted.items():
            sides = (commands.sending(server, one.command) for server in (new, old))
            ours, theirs = pair(plan, *sides, 'put', depth=one.depth, clients=one.clients, keys=min(keys, one.keys))
            ratio = ours['cpu_us'] / theirs['cpu_us']
            bench.emit(row(name, 'the earlier kvd', ours, theirs, [target('times the CPU', ratio, one.limit)],
                           ratio=ratio, ratio_of='cost', keys=keys))
        bench.stop(new, old)
