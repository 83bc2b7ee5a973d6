# SPDX-License-Identifier: Apache-2.0
"""The longest time without a write to a shared key of each type, without a fault and while a node is paused."""

import contextlib
import itertools
import os
import signal
import time
from concurrent.futures import ThreadPoolExecutor

import servers
from harness import Bench, Result
from redis_link import Link, encode

JOBS = 2000
CALM_SECONDS, PAUSE_SECONDS, RETURN_SECONDS = 3, 3, 1
JOB = '.' * 200
SHARED = {'string': ['SET shared:string x'], 'hash': [f'HSET shared:hash {n} {JOB}' for n in range(JOBS)],
          'list': [f'RPUSH shared:list {JOB}', 'LPOP shared:list'],
          'stream': [f'XADD shared:stream MAXLEN {JOBS} * job {JOB}']}


def successes(address: str, lines: list[str], until: float) -> list[float]:
    """Sends LINES round and round, and returns when they succeeded."""
    times, requests = [], itertools.cycle(lines)
    with contextlib.closing(Link(address)) as link:
        while time.monotonic() < until:
            if not link.ask(encode(*next(requests).split())).startswith(b'-'):
                times.append(time.monotonic())
    return times


def longest_gap_ms(times: list[float], begin: float, end: float) -> int:
    marks = [begin, *(at for at in times if begin < at < end), end]
    return round(1000 * max(b - a for a, b in itertools.pairwise(marks)))


def pause(pid: int) -> None:
    try:
        os.kill(pid, signal.SIGSTOP)
        time.sleep(PAUSE_SECONDS)
    finally:
        os.kill(pid, signal.SIGCONT)


def measure(bench: Bench) -> Result:
    """Each node is paused in turn, while a client on every node writes to each shared key."""
    kvd = bench.start(servers.KvdRedisPort, 1)
    with contextlib.closing(Link(kvd.address)) as link:
        if link.ask(encode('RPUSH', 'shared:list', *[JOB] * JOBS)) != b':%d' % JOBS:
            raise RuntimeError('the list was not filled')

    calm, paused = dict.fromkeys(SHARED, 0), dict.fromkeys(SHARED, 0)
    for victim, pid in zip(kvd.ports, kvd.pids()):
        began = time.monotonic()
        until = began + CALM_SECONDS + PAUSE_SECONDS + RETURN_SECONDS
        with ThreadPoolExecutor(len(SHARED) * len(kvd.ports)) as pool:
            runs = {(kind, address): pool.submit(successes, address, lines, until)
                    for kind, lines in SHARED.items() for address in kvd.ports}
            time.sleep(CALM_SECONDS)
            stopped = time.monotonic()
            pause(pid)

        for (kind, address), run in runs.items():
            calm[kind] = max(calm[kind], longest_gap_ms(run.result(), began, stopped))
            if address != victim:
                paused[kind] = max(paused[kind], longest_gap_ms(run.result(), stopped, until))
    return Result({'calm_ms': calm, 'paused_ms': paused})
