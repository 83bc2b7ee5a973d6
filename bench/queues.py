# SPDX-License-Identifier: Apache-2.0
"""The rows of job queues on three nodes."""

import contextlib
import copy
import itertools
import json
import os
import re
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import commands
import machine
import servers
from large_collections import SMALL, filled, must
from redis_link import Link, encode, latencies
from sample_value import sample_value

HERE = os.path.dirname(os.path.abspath(__file__))
MODULES = os.environ.get('NODE_PATH', os.path.join(HERE, '../build-test/npm/node_modules'))
ROUNDS, WAITERS, IDLE_SECONDS, JOBS = 300, 1000, 10, 2000
CALM_SECONDS, PAUSE_SECONDS, RETURN_SECONDS = 3, 3, 1
JOB = '.' * 200
SHARED = {'string': ['SET shared:string x'], 'hash': [f'HSET shared:hash {n} {JOB}' for n in range(JOBS)],
          'list': [f'RPUSH shared:list {JOB}', 'LPOP shared:list'],
          'stream': [f'XADD shared:stream MAXLEN {JOBS} * job {JOB}']}


def await_blocked(link: Link, count: int) -> None:
    while int(re.findall(rb'blocked_clients:(\d+)', must(link, 'INFO', 'clients'))[0]) != count:
        continue


def successes(link: Link, lines: list[str], until: float) -> list[float]:
    """Sends LINES round and round, and returns when they succeeded."""
    times, requests = [], itertools.cycle(lines)
    while time.monotonic() < until:
        if not link.ask(encode(*next(requests).split())).startswith(b'-'):
            times.append(time.monotonic())
    return times


def longest_gap_ms(times: list[float], begin: float, end: float) -> float:
    marks = [begin, *(at for at in times if begin < at < end), end]
    return round(1000 * max(b - a for a, b in itertools.pairwise(marks)))


class Queues:
    """PAIR, ROW and TARGET are the functions of rows.py."""

    def __init__(self, bench: Any, pair: Any, row: Any, target: Any) -> None:
        self.bench, self.pair, self.row, self.target = bench, pair, row, target
        self.links = contextlib.ExitStack()
        self.server: Any = None
        self.addresses: list[str] = []

    def link(self, node: int) -> Link:
        return self.links.enter_context(contextlib.closing(Link(self.addresses[node % len(self.addresses)])))

    def wake(self, name: str) -> None:
        pusher, waiter, observer = self.link(0), self.link(1), self.link(1)
        wakes, sets = [], []
        for _ in range(ROUNDS):
            waiter.socket.sendall(encode('BLPOP', 'wake', 0))
            await_blocked(observer, 1)
            value = sample_value(100).encode()
            began = time.monotonic()
            must(pusher, 'SET', 'plain', value)
            pushed = time.monotonic()
            must(pusher, 'RPUSH', 'wake', value)
            if waiter.read() != [b'wake', value]:
                raise RuntimeError('the waiter did not get the item')
            wakes.append(1e6 * (time.monotonic() - pushed))
            sets.append(1e6 * (pushed - began))
        ours, theirs = latencies(wakes), latencies(sets)
        ratio = ours['p50_us'] / theirs['p50_us']
        self.bench.emit(self.row(name, 'SET', ours, theirs, [self.target('times the p50', ratio, 3)], ratio=ratio,
                                 ratio_of='cost'))

    def share_of_core(self) -> float:
        meter = machine.CpuMeter(self.server.pids())
        before_us = meter.read_us()
        time.sleep(IDLE_SECONDS)
        return float(meter.read_us() - before_us) / 1e6 / IDLE_SECONDS

    def idle(self, name: str) -> None:
        without = self.share_of_core()
        for number in range(WAITERS):
            self.link(number).socket.sendall(encode('BLPOP', f'idle:{number * name.endswith("keys")}', 0))
        await_blocked(self.link(2), WAITERS // 3)
        added = 100 * (self.share_of_core() - without)
        self.bench.emit(self.row(name, None, None, None, [self.target('% of a core', added, 2)]))

    def drain(self, name: str) -> None:
        """Jobs arrive as fast as they leave, so that each backlog keeps its length."""
        plan = copy.copy(self.bench.plan)
        plan.puts = 0
        lists = [filled(self.bench, self.server, 'RPUSH', count) for count in (plan.keys, SMALL)]
        sides = (commands.sending(self.server, f'RPUSH {one} {{value}};BLPOP {one} 1') for one in lists)
        ours, theirs = self.pair(plan, *sides, 'put')
        self.emit_rates(name, f'{SMALL} jobs', ours, theirs, 0.5)

    def bullmq(self, name: str) -> None:
        rates = {16: 0.0, 1: 0.0}
        for workers in 16, 1, 1, 16:
            words = ['env', f'NODE_PATH={MODULES}', 'node', os.path.join(HERE, 'bullmq.js')]
            words += [str(workers), str(JOBS)]
            rates[workers] += float(self.server.run(words + self.addresses, seconds=300)) / 2
        self.emit_rates(name, 'one worker', {'ops': rates[16]}, {'ops': rates[1]}, 1)

    def stall(self, name: str) -> None:
        """Each node is paused in turn, while a client on every node writes to each shared key."""
        must(self.link(0), 'RPUSH', 'shared:list', *[JOB] * JOBS)
        links = {(kind, node): self.link(node) for kind in SHARED for node in range(len(self.addresses))}
        calm, paused = dict.fromkeys(SHARED, 0.0), dict.fromkeys(SHARED, 0.0)
        for victim, pid in enumerate(self.server.pids()):
            began = time.monotonic()
            until = began + CALM_SECONDS + PAUSE_SECONDS + RETURN_SECONDS
            with ThreadPoolExecutor(len(links)) as pool:
                runs = {key: pool.submit(successes, link, SHARED[key[0]], until) for key, link in links.items()}
                time.sleep(CALM_SECONDS)
                stopped = time.monotonic()
                try:
                    os.kill(pid, signal.SIGSTOP)
                    time.sleep(PAUSE_SECONDS)
                finally:
                    os.kill(pid, signal.SIGCONT)
            for (kind, node), run in runs.items():
                calm[kind] = max(calm[kind], longest_gap_ms(run.result(), began, stopped))
                if node != victim:
                    paused[kind] = max(paused[kind], longest_gap_ms(run.result(), stopped, until))
        goals = [self.target('ms without a fault', max(calm.values()), 250),
                 self.target('ms with a paused node', max(paused.values()), 1000)]
        self.bench.emit(self.row(name, None, None, None, goals, calm_ms=calm, paused_ms=paused))

    def emit_rates(self, name: str, peer: str, ours: Any, theirs: Any, least: float) -> None:
        ratio = ours['ops'] / theirs['ops']
        self.bench.emit(self.row(name, peer, ours, theirs, [self.target('times the rate', ratio, least, True)],
                                 ratio=ratio, ratio_of='rate'))

    def failover(self, name: str) -> None:
        words = ['unshare', '--net', sys.executable, '-B', os.path.join(HERE, 'failover.py')]
        outcomes = json.loads(self.server.run(words + [self.bench.tools.build, self.bench.folder]))
        self.bench.emit(self.row(name, 'Redis with Sentinel', None, None,
                                 [self.target('jobs lost', outcomes['kvd']['lost'], 0)], outcomes=outcomes))

    def run(self) -> None:
        rows = {'queue_wake': self.wake, 'queue_idle': self.idle, 'queue_idle_keys': self.idle,
                'queue_bullmq': self.bullmq, 'queue_drain': self.drain, 'queue_failover': self.failover,
                'queue_stall': self.stall}
        if not self.bench.wants(*rows):
            return
        self.server = self.bench.start(servers.KvdRedisPort, keys=SMALL)
        with open(os.path.join(self.server.dir, 'redis'), encoding='utf-8') as file:
            self.addresses = file.read().split()
        for name, measure in rows.items():
            with self.links:
                if self.bench.wants(name):
                    measure(name)
        self.bench.stop(self.server)
