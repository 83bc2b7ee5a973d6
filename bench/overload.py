# SPDX-License-Identifier: Apache-2.0
"""
Measures a cluster under far more load than it can serve: goodput, writes in doubt, recovery and resident memory.

One cluster gets rising loads and then the flood, several times over, because the machine's speed drifts. The peak
is the best mean goodput of one load. The nodes have half of the cores and the load generator the others: during a
flood it spends most of its time on requests that it never sends, and must not take that time from the nodes.
Native clients have the library's default timeout of one second, because a long one would hide requests that wait.
"""

import contextlib
import json
import os
import statistics
import subprocess
from collections import Counter
from dataclasses import dataclass
from typing import Any

import machine
import servers

STORAGE_MIB, BUFFERS_MIB, PROCESS_MIB = 256, 256, 64
SETTINGS = {'KVD_STORAGE_MEMORY': f'{STORAGE_MIB}MiB', 'KVD_STORAGE_CACHE_SIZE': '64MiB',
            'KVD_LIMITS_MEMORY': f'{BUFFERS_MIB}MiB'}
RECOVERY_SECONDS = 5
CONNECT_SECONDS = 2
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


class Phase:
    """One load, by seconds. Rates leave out CONNECT_SECONDS, in which the clients connect; counts do not."""

    def __init__(self, kvd: Any, case: Case, load: tuple[int, int], seconds: int) -> None:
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
        if len(lines) < 3:
            raise RuntimeError(f'the load ended with {done.returncode}: {done.stderr.decode()[-1000:]}')
        self.seconds = [line for line in lines[:-1] if line['interval'] < seconds]
        self.statuses: dict[str, int] = lines[-1]['statuses']
        self.in_doubt: int = lines[-1].get('in_doubt', 0)

    def goodput(self, first: int = CONNECT_SECONDS) -> float:
        """Successful requests per second, from second FIRST on."""
        lines = self.seconds[first:]
        return float(sum(line['statuses'].get('OK', 0) for line in lines) / sum(line['seconds'] for line in lines))


def confine(pids: list[int]) -> None:
    for pid in pids:
        for thread in os.listdir(f'/proc/{pid}/task'):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), NODE_CORES)


def measure(bench: Any, row: Any, target: Any, name: str) -> float:
    """Emits the row NAME if it is wanted. Returns the highest resident size of a node with SETTINGS, in MiB."""
    case, seconds = CASES[name], CONNECT_SECONDS + bench.plan.turn_seconds
    kind = servers.KvdRedisPort if case.redis else servers.Kvd
    kvd = bench.start(kind, keys=1) if case.fresh else bench.start(kind, keys=case.keys, size=case.size, **SETTINGS)
    confine(kvd.pids())
    clients, depth = case.moderate
    loads = (clients, max(depth // 16, 1)), case.moderate, (4 * clients, 2 * depth), case.flood
    Phase(kvd, case, case.moderate, seconds)  # empty memtables would favour the first load
    rounds = [[Phase(kvd, case, load, seconds) for load in loads] for _ in range(2 * bench.plan.turns)]
    after = Phase(kvd, case, case.moderate, RECOVERY_SECONDS + 1).goodput(RECOVERY_SECONDS - 2)
    resident = max(map(machine.peak_resident_mib, kvd.pids()))
    bench.stop(kvd)
    means = [statistics.mean(phase.goodput() for phase in phases) for phases in zip(*rounds)]
    peak, floods = max(means), [phases[-1] for phases in rounds]
    shares = [phases[-1].goodput() / phases[means.index(peak)].goodput() for phases in rounds]
    statuses = sum((Counter(flood.statuses) for flood in floods), Counter[str]())
    ratio, served = means[-1] / peak, statuses['OK']
    targets = [target('share of peak goodput', ratio, 0.9, at_least=True),
               target('share of the earlier goodput 5 s later', after / means[1], 0.9, at_least=True)]
    if case.redis:
        targets.append(target('errors', statuses.total() - served, 0))
    else:
        in_doubt = sum(flood.in_doubt for flood in floods)
        targets += [target('in doubt, per write that was served', in_doubt / max(served, 1), 0.01),
                    target('CLOCK responses', statuses['CLOCK'], 0)]
    if bench.wants(name):
        bench.emit(row(name, 'peak', {'ops': means[-1]}, {'ops': peak}, targets, ratio=ratio, ratio_of='goodput',
                       statuses=dict(statuses), goodputs=[round(mean) for mean in means],
                       standard_error=statistics.stdev(shares) / len(shares) ** 0.5))
    return 0 if case.fresh else resident


def run(bench: Any, row: Any, target: Any) -> None:
    """All rows of this file. ROW and TARGET are the functions of rows.py."""
    memory = bench.wants('overload_memory')
    sizes = [measure(bench, row, target, name) for name, case in CASES.items()
             if bench.wants(name) or (memory and not case.redis and not case.fresh)]
    if memory and sizes:
        budget = STORAGE_MIB + BUFFERS_MIB + PROCESS_MIB
        bench.emit(row('overload_memory', None, None, None, [target('MiB resident', max(sizes), budget)]))
