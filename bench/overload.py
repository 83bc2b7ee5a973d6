# SPDX-License-Identifier: Apache-2.0
"""
Measures a cluster under far more load than it can serve: goodput, writes in doubt, recovery and resident memory.

Two clusters run at the same time on the same cores, because the machine's speed changes within seconds. One gets
the flood, and the other a load that saturates it without overload. They swap in each round. The peak is whichever
of two such loads makes the flood look worse. The load generators have the other half of the cores: during a flood,
one spends most of its time on requests that it never sends, and must not take that time from the nodes.
Native clients have the library's default timeout, so the excess waits in their queues until after the flood.
"""

import contextlib
import copy
import json
import os
import statistics
import subprocess
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

import machine
import servers
from sides import let_rest

STORAGE_MIB, BUFFERS_MIB, PROCESS_MIB = 256, 256, 64
SETTINGS = {'KVD_STORAGE_MEMORY': f'{STORAGE_MIB}MiB', 'KVD_STORAGE_CACHE_SIZE': '64MiB',
            'KVD_LIMITS_MEMORY': f'{BUFFERS_MIB}MiB'}
RECOVERY_SECONDS = 5
CONNECT_SECONDS = 2
GENERATORS = 8
CORES = sorted(os.sched_getaffinity(0))
NODE_CORES, LOAD_CORES = CORES[len(CORES) // 2:], CORES[:len(CORES) // 2] or CORES


@dataclass(frozen=True)
class Case:
    """MODERATE and FLOOD are the number of clients and the requests that each keeps in flight."""

    size: int
    keys: int
    moderate: tuple[int, int]
    flood: tuple[int, int]
    redis: bool = False
    fresh: bool = False  # an empty cluster with the default settings


CASES = {'overload': Case(100, 100000, (16, 64), (256, 256)),
         'overload_fresh': Case(100, 100000, (16, 64), (256, 256), fresh=True),
         'overload_large': Case(64 << 10, 2000, (16, 4), (64, 64)),
         'overload_redis': Case(100, 100000, (16, 64), (256, 256), redis=True)}


def generate(kvd: Any, case: Case, load: tuple[int, int], seconds: int, delay: float) -> list[dict[str, Any]]:
    """Runs one load generator after DELAY seconds. Returns a line for each second, and then the total."""
    time.sleep(delay)
    if case.redis:
        argv = kvd.load('put', *load, case.keys, case.size, seconds, 1000)
    else:
        argv = [kvd.tools.path('cli/kvctl'), 'bench', '-e', kvd.addresses, '--mix', 'put@strong=1', '--clients',
                load[0], '--inflight', load[1], '--keys', case.keys, '--size', case.size, '--duration',
                f'{seconds}s', '--interval', '1s', '-o', 'jsonl']
    argv = ['taskset', '--cpu-list', ','.join(map(str, LOAD_CORES)), *argv]
    done = subprocess.run(list(map(str, argv)), capture_output=True, env=kvd.environment(),
                          timeout=seconds + 120, check=False)  # refused requests make the exit code
    lines = [json.loads(text) for text in done.stdout.splitlines()]
    if len(lines) < seconds:
        raise RuntimeError(f'the load ended with {done.returncode}: {done.stderr.decode()[-1000:]}')
    return lines


class Phase:
    """
    One load. Rates leave out CONNECT_SECONDS, in which the clients connect, and a last second; counts do not.

    Native generators start one after the other within a timeout. In a single one, all requests would expire at the
    same moment of each second, and it would read no reply for longer than a strong put keeps its fast round.
    """

    def __init__(self, kvd: Any, case: Case, load: tuple[int, int], seconds: int) -> None:
        count = 1 if case.redis else GENERATORS
        with ThreadPoolExecutor(count) as pool:
            runs = list(pool.map(lambda i: generate(kvd, case, (load[0] // count, load[1]), seconds + 1, i / count),
                                 range(count)))
        self.runs = [[line for line in lines[:-1] if line['interval'] < seconds] for lines in runs]
        self.statuses = sum((Counter(lines[-1]['statuses']) for lines in runs), Counter[str]())
        self.in_doubt: int = sum(lines[-1].get('in_doubt', 0) for lines in runs)

    def goodput(self, first: int = CONNECT_SECONDS) -> float:
        """Successful requests per second, from second FIRST on."""
        return float(sum(sum(line['statuses'].get('OK', 0) for line in lines[first:]) /
                         sum(line['seconds'] for line in lines[first:]) for lines in self.runs))


def confine(pids: list[int]) -> None:
    for pid in pids:
        for thread in os.listdir(f'/proc/{pid}/task'):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), NODE_CORES)


def together(clusters: list[Any], case: Case, loads: list[tuple[int, int]], seconds: int) -> list[Phase]:
    with ThreadPoolExecutor() as pool:
        return list(pool.map(lambda kvd, load: Phase(kvd, case, load, seconds), clusters, loads))


def measure(bench: Any, row: Any, target: Any, name: str) -> float:
    """Emits the row NAME if it is wanted. Returns the highest resident size of a node with SETTINGS, in MiB."""
    case, seconds = CASES[name], CONNECT_SECONDS + 2 * bench.plan.turn_seconds
    kind = servers.KvdRedisPort if case.redis else servers.Kvd
    options: dict[str, Any] = {'keys': 1} if case.fresh else {'keys': case.keys, 'size': case.size, **SETTINGS}
    clusters = [bench.start(kind, **options) for _ in range(2)]
    pids = [pid for kvd in clusters for pid in kvd.pids()]
    confine(pids)
    clients, depth = case.moderate
    rounds: dict[tuple[int, int], list[list[Phase]]] = {(clients, depth): [], (2 * clients, 2 * depth): []}
    briefly = copy.copy(bench.plan)
    briefly.rest_seconds = 1
    for load in list(rounds) * 2 * bench.plan.turns:
        for _ in range(2):
            let_rest(briefly, *clusters)  # the backlog of the last flood would lower the peak
            clusters.reverse()
            rounds[load].append(together(clusters, case, [case.flood, load], seconds))
    after, spared = (phase.goodput(RECOVERY_SECONDS - 2)
                     for phase in together(clusters, case, [case.moderate] * 2, RECOVERY_SECONDS + 1))
    resident = max(map(machine.peak_resident_mib, pids))
    bench.stop(*clusters)
    shares = {load: [flood.goodput() / other.goodput() for flood, other in pairs] for load, pairs in rounds.items()}
    best = min(shares, key=lambda load: statistics.mean(shares[load]))
    flooded, peak = (statistics.mean(phase.goodput() for phase in phases) for phases in zip(*rounds[best]))
    floods = [flood for pairs in rounds.values() for flood, _ in pairs]
    statuses = sum((flood.statuses for flood in floods), Counter[str]())
    ratio, served = statistics.mean(shares[best]), statuses['OK']
    targets = [target('share of peak goodput', ratio, 0.9, at_least=True),
               target("share of the other cluster's goodput 5 s later", after / spared, 0.9, at_least=True)]
    if case.redis:
        targets.append(target('errors', statuses.total() - served, 0))
    else:
        in_doubt = sum(flood.in_doubt for flood in floods)
        targets += [target('in doubt, per write that was served', in_doubt / max(served, 1), 0.01),
                    target('CLOCK responses', statuses['CLOCK'], 0)]
    if bench.wants(name):
        bench.emit(row(name, 'peak', {'ops': flooded}, {'ops': peak}, targets, ratio=ratio, ratio_of='goodput',
                       statuses=dict(statuses), shares=[round(share, 2) for share in shares[best]],
                       standard_error=statistics.stdev(shares[best]) / len(shares[best]) ** 0.5))
    return 0 if case.fresh else resident


def run(bench: Any, row: Any, target: Any) -> None:
    """All rows of this file. ROW and TARGET are the functions of rows.py."""
    memory = bench.wants('overload_memory')
    sizes = [measure(bench, row, target, name) for name, case in CASES.items()
             if bench.wants(name) or (memory and not case.redis and not case.fresh)]
    if memory and sizes:
        budget = STORAGE_MIB + BUFFERS_MIB + PROCESS_MIB
        bench.emit(row('overload_memory', None, None, None, [target('MiB resident', max(sizes), budget)]))
