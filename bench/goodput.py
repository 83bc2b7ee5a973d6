#!/usr/bin/python3 -B
# SPDX-License-Identifier: Apache-2.0
"""
Prints the goodput under floods of small, wide and large writes, as a share of the peak. Exits with 1 below 80 %.

As in overload.py, two clusters share half of the cores. One gets the flood while the other gets a load that just
saturates it, and then they swap. The flood keeps FACTOR times as many requests in flight as a cluster serves within
their timeout, so it is the same overload on every machine. Clients give up after that timeout; those of the Redis
port then close the connection and open another. Only a success that its client still waits for counts.
Small puts have the same clients in both loads: 256 batch less than 16, and reach a lower peak without any overload.

If the flooded nodes have used much less CPU than the others, the load generator was the limit.
"""

import argparse
import collections
import itertools
import json
import os
import resource
import selectors
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from typing import NamedTuple

import machine
import servers
from overload import LOAD_CORES, confine
from redis_link import encode

TARGET = 0.8
WARM_UP_SECONDS = 2
SIZING_SECONDS = 2
REST_SECONDS = 2
GENERATORS = 4  # of a native load, which start one after the other within a timeout

Outcomes = collections.Counter[str]


class Crowd(NamedTuple):
    clients: int
    depth: int = 1  # requests that each keeps in flight


class Load(NamedTuple):
    is_native: bool
    keys: int  # of a request
    size: int  # of a value
    timeout_seconds: int
    peak: Crowd
    clients_max: int  # of the flood


LOADS = {
    'small': Load(True, 1, 100, 1, Crowd(16, 32), 16),
    'small-many': Load(True, 1, 100, 1, Crowd(256, 2), 256),
    'large': Load(True, 1, 500_000, 1, Crowd(4, 2), 64),
    'redis-wide': Load(False, 1000, 1, 60, Crowd(4), 400),
    'redis-wide-timeout': Load(False, 100, 1, 1, Crowd(8), 4000),
    'redis-large-timeout': Load(False, 1, 500_000, 1, Crowd(8), 2000),
}


class Target(NamedTuple):
    kvctl: str
    endpoints: str
    redis: str
    pids: list[int]
    environment: dict[str, str]


def run_native(target: Target, load: Load, crowd: Crowd, seconds: int) -> Outcomes:
    end = WARM_UP_SECONDS + seconds
    argv = [target.kvctl, 'bench', '-e', target.endpoints, '--mix', 'put@strong=1', '--threads', 1,
            '--clients', crowd.clients // GENERATORS, '--inflight', crowd.depth, '--size', load.size,
            '--keys', min(100_000, 100_000_000 // load.size), '--timeout', f'{load.timeout_seconds}s',
            '--duration', f'{end}s', '--interval', '1s', '-o', 'jsonl']
    outcomes: Outcomes = collections.Counter()
    with tempfile.TemporaryFile('a+') as output:
        generators = []
        for _ in range(GENERATORS):
            generators.append(subprocess.Popen(list(map(str, argv)), stdout=output, stderr=subprocess.DEVNULL,
                                               env=target.environment))
            time.sleep(1 / GENERATORS)
        for generator in generators:
            generator.wait()  # refused requests make the exit code

        output.seek(0)
        for line in map(json.loads, output):
            if WARM_UP_SECONDS <= line.get('interval', end) < end:
                outcomes.update(line['statuses'])
    return outcomes


class RedisClient:
    """Sends one request at a time. All clients take them from one cycle, so any crowd writes the same keys."""

    def __init__(self, address: str, selector: selectors.BaseSelector, requests: Iterator[list[bytes]],
                 start: float) -> None:
        host, port = address.split(':')
        self.address, self.selector, self.requests, self.began = (host, int(port)), selector, requests, start
        self.link: socket.socket | None = None
        self.unsent: list[memoryview] = []

    def close(self) -> None:
        if self.link:
            self.selector.unregister(self.link)
            self.link.close()
        self.link = None

    def begin(self) -> None:
        self.began, self.unsent = time.monotonic(), list(map(memoryview, next(self.requests)))
        if self.link:
            self.selector.modify(self.link, selectors.EVENT_WRITE, self)
            return

        self.link = socket.socket()
        self.link.setblocking(False)
        self.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.link.connect_ex(self.address)
        self.selector.register(self.link, selectors.EVENT_WRITE, self)

    def advance(self) -> str | None:
        """The outcome, once there is one."""
        assert self.link
        try:
            if not self.unsent:
                return self.link.recv(4096).decode().split()[0][1:]
            self.unsent[0] = self.unsent[0][self.link.send(self.unsent[0]):]
        except (OSError, IndexError):
            self.close()
            return 'closed'

        self.unsent = [part for part in self.unsent if part]
        if not self.unsent:
            self.selector.modify(self.link, selectors.EVENT_READ, self)
        return None


def request_parts(load: Load, number: int, value: bytes) -> list[bytes]:
    if load.keys > 1:
        return [encode('MSET', *(word for key in range(load.keys) for word in (f'{number}.{key}', value)))]
    key = str(number).encode()
    return [b'*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n' % (len(key), key, len(value)), value, b'\r\n']


def run_redis(target: Target, load: Load, crowd: Crowd, seconds: int) -> Outcomes:
    value, selector = os.urandom(load.size), selectors.DefaultSelector()
    requests = itertools.cycle([request_parts(load, number, value) for number in range(load.clients_max)])
    start = time.monotonic()
    clients = [RedisClient(target.redis, selector, requests, start + number / crowd.clients)
               for number in range(crowd.clients)]

    ends: list[tuple[float, str]] = []
    checked = 0.0
    while (now := time.monotonic()) < start + WARM_UP_SECONDS + seconds:
        for key, _ in selector.select(0.02):
            if outcome := key.data.advance():
                ends.append((now, outcome))
                key.data.begin()
        if now < checked + 0.02:
            continue

        checked = now
        for client in clients:
            if client.link and now > client.began + load.timeout_seconds:
                ends.append((now, 'timeout'))
                client.close()
            if not client.link and now >= client.began:
                client.begin()

    for client in clients:
        client.close()
    return collections.Counter(outcome for at, outcome in ends if at >= start + WARM_UP_SECONDS)


def run(target: Target, load: Load, crowd: Crowd, seconds: int) -> Outcomes:
    os.sched_setaffinity(0, LOAD_CORES)
    meter = machine.CpuMeter(target.pids)
    before_us = meter.read_us()
    outcomes = (run_native if load.is_native else run_redis)(target, load, crowd, seconds)
    outcomes['node_cpu_ms'] = int(meter.read_us() - before_us) // 1000
    return outcomes


def size_flood(load: Load, targets: list[Target], factor: int) -> Crowd:
    with ProcessPoolExecutor(len(targets)) as pool:
        runs = [pool.submit(run, target, load, load.peak, SIZING_SECONDS) for target in targets]
    rate = statistics.fmean(one.result()['OK'] for one in runs) / SIZING_SECONDS

    count = max(round(factor * rate * load.timeout_seconds), factor * load.peak.clients * load.peak.depth)
    clients = min(count, load.clients_max) // GENERATORS * GENERATORS
    return Crowd(clients, round(count / clients) if load.is_native else 1)


def measure(name: str, targets: list[Target], seconds: int, factor: int) -> float:
    load, shares = LOADS[name], []
    crowd = size_flood(load, targets, factor)
    floods: Outcomes = collections.Counter()
    peaks: Outcomes = collections.Counter()
    for flooded, calm in targets, targets[::-1]:
        with ProcessPoolExecutor(2) as pool:
            flood = pool.submit(run, flooded, load, crowd, seconds)
            peak = pool.submit(run, calm, load, load.peak, seconds)
        if peak.result()['OK'] == 0:
            raise RuntimeError(f'the moderate load of {name} had no success; use a machine that is less busy')

        shares.append(flood.result()['OK'] / peak.result()['OK'])
        floods += flood.result()
        peaks += peak.result()
        time.sleep(REST_SECONDS)

    share = statistics.fmean(shares)
    turns = ' and '.join(f'{100 * one:.0f}' for one in shares)
    print(f'{name}: {100 * share:.0f} % ({turns})\n  flood of {crowd.clients} x {crowd.depth}: {dict(floods)}\n'
          f'  peak: {dict(peaks)}', flush=True)
    return share


def target_of(kvd: servers.KvdRedisPort) -> Target:
    return Target(kvd.tools.path('cli/kvctl'), kvd.addresses, kvd.address, kvd.pids(), kvd.environment())


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('build', help='a build directory with server/kvd and cli/kvctl')
    parser.add_argument('loads', nargs='*', metavar='LOAD', help=f'of {", ".join(LOADS)}; by default all')
    parser.add_argument('--seconds', type=int, default=6, help='of each turn (default 6)')
    parser.add_argument('--factor', type=int, default=4, help='of the overload (default 4)')
    parser.add_argument('--nodes', type=int, default=3, help='of each cluster (default 3)')
    args = parser.parse_intermixed_args()
    if unknown := set(args.loads) - set(LOADS):
        parser.error(f'no such load: {", ".join(sorted(unknown))}')

    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    clusters = []
    with tempfile.TemporaryDirectory(prefix='kvd-goodput-') as folder:
        try:
            for _ in range(2):
                clusters.append(servers.KvdRedisPort(servers.Tools(args.build), folder, nodes=args.nodes))
            confine([pid for kvd in clusters for pid in kvd.pids()])
            targets = list(map(target_of, clusters))
            shares = [measure(name, targets, args.seconds, args.factor) for name in args.loads or LOADS]
        finally:
            for kvd in clusters:
                kvd.stop()
    return int(min(shares) < TARGET)


if __name__ == '__main__':
    sys.exit(main())
