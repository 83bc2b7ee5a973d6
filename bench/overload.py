# SPDX-License-Identifier: Apache-2.0
"""
Measures the goodput of a cluster under far more load than it can serve.

Two clusters run at the same time on the same cores, because the machine's speed changes within seconds. One gets
the flood, and the other a load that saturates it without overload. They swap in each round. The peak is whichever
of two such loads makes the flood look worse. The load generators have the other half of the cores: during a flood,
one spends most of its time on requests that it never sends, and must not take that time from the nodes.
The clients have the library's default timeout, so the excess waits in their queues until after the flood.
"""

import contextlib
import json
import os
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import servers
from harness import VALUE_SIZE, Bench
from sides import let_rest

KEYS = 100000
CONNECT_SECONDS = 2
GENERATORS = 8
CORES = sorted(os.sched_getaffinity(0))
NODE_CORES, LOAD_CORES = CORES[len(CORES) // 2:], CORES[:len(CORES) // 2] or CORES


class Puts(NamedTuple):
    clients: int
    depth: int  # requests that each keeps in flight


FLOOD = Puts(256, 256)
MODERATE = Puts(16, 64), Puts(32, 128)


def generate(kvd: Any, load: Puts, seconds: int, number: int) -> float:
    """One generator's successful requests a second, without CONNECT_SECONDS and the last second.

    The generators start one after the other within a timeout. In a single one, all requests would expire at the
    same moment of each second, and it would read no reply for longer than a strong put keeps its fast round.
    """
    time.sleep(number / GENERATORS)
    end = CONNECT_SECONDS + seconds
    argv = ['taskset', '--cpu-list', ','.join(map(str, LOAD_CORES)), kvd.tools.path('cli/kvctl'), 'bench',
            '-e', kvd.addresses, '--mix', 'put@strong=1', '--clients', load.clients // GENERATORS,
            '--inflight', load.depth, '--keys', KEYS, '--size', VALUE_SIZE, '--duration', f'{end + 1}s',
            '--interval', '1s', '-o', 'jsonl']
    done = subprocess.run(list(map(str, argv)), capture_output=True, env=kvd.environment(),
                          timeout=end + 120, check=False)  # refused requests make the exit code

    lines = [json.loads(text) for text in done.stdout.splitlines()]
    used = [line for line in lines[:-1] if CONNECT_SECONDS <= line['interval'] < end]
    if not used:
        raise RuntimeError(f'the load ended with {done.returncode}: {done.stderr.decode()[-1000:]}')
    return float(sum(line['statuses'].get('OK', 0) for line in used) / sum(line['seconds'] for line in used))


def goodputs(clusters: list[Any], loads: list[Puts], seconds: int) -> list[float]:
    """Of each cluster under its load, all at the same time."""
    with ThreadPoolExecutor(len(clusters) * GENERATORS) as pool:
        runs = [[pool.submit(generate, kvd, load, seconds, number) for number in range(GENERATORS)]
                for kvd, load in zip(clusters, loads)]
    return [sum(run.result() for run in generators) for generators in runs]


def confine(pids: list[int]) -> None:
    for pid in pids:
        for thread in os.listdir(f'/proc/{pid}/task'):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), NODE_CORES)


def share_of_peak(bench: Bench) -> float:
    clusters = [bench.start(servers.Kvd, 1) for _ in range(2)]
    confine([pid for kvd in clusters for pid in kvd.pids()])

    shares: dict[Puts, list[float]] = {load: [] for load in MODERATE}
    for load in MODERATE * bench.plan.rounds:
        for _ in clusters:
            let_rest(min(bench.plan.quiet_seconds, 1), *clusters)  # the last flood's backlog would lower the peak
            flooded, peak = goodputs(clusters, [FLOOD, load], 3 * bench.plan.turn_seconds)
            if peak == 0:
                raise RuntimeError('a moderate load had no success; use a machine that is less busy')

            shares[load].append(flooded / peak)
            clusters = clusters[::-1]
    return min(statistics.fmean(found) for found in shares.values())
