# SPDX-License-Identifier: Apache-2.0
"""Measures bulk transfers between nodes: catch-up after an outage, and a node that joins."""

import json
import os
import random
import subprocess
import time
import urllib.request
from collections.abc import Callable, Generator
from contextlib import closing
from itertools import chain, islice
from typing import Any

import servers
import slices
from sample_value import sample_value

# Small caches stand in for a data set that is much larger than memory.
SMALL_CACHES = {'KVD_STORAGE_CACHE_SIZE': '8MiB', 'KVD_STORAGE_RECORD_CACHE_SIZE': '8MiB'}
FOREGROUND_RATE = 4000  # requests/s
BASELINE_SECONDS = 5
IDLE_SECONDS = 2  # without clients, until the nodes count as idle
INTERVAL_MS = 250
PATIENCE_SECONDS = 180

Histogram = list[list[int]]  # pairs of latency in microseconds and count


class Cluster:
    """Three nodes, and a file of KEYS rows with the keys of kvctl bench and random values of SIZE bytes."""

    def __init__(self, kvd: Any, keys: int, size: int) -> None:
        self.kvd, self.keys, self.size = kvd, keys, size
        self.kvctl = kvd.tools.path('cli/kvctl')
        self.file = os.path.join(kvd.dir, 'rows.tsv')
        draw = random.Random(1)
        with open(self.file, 'wb') as file:
            for i in range(keys):
                file.write(b'bench/%010d\t%s\n' % (i, sample_value(size, draw).encode()))

    def dev(self, *words: str) -> str:
        return str(self.kvd.run([self.kvctl, 'dev', *words, '--dir', self.kvd.dir]))

    def load(self) -> float:
        """Writes all rows with kvctl load. Returns keys/s."""
        began = time.monotonic()
        self.kvd.run([self.kvctl, 'load', '-e', self.kvd.addresses, self.file])
        return self.keys / (time.monotonic() - began)

    def meter(self, name: str, *nodes: str) -> Callable[[], float]:
        """Returns a function that adds up all series of a metric on NODES."""
        addresses = [one['http_address'] for one in json.loads(self.dev('ls', '-o', 'json'))
                     if one['name'] in nodes]

        def read(address: str) -> float:
            with urllib.request.urlopen(f'http://{address}/metrics', timeout=10) as response:
                lines = response.read().decode().splitlines()
            return sum(float(line.split()[-1]) for line in lines if line.startswith((name + ' ', name + '{')))
        return lambda: sum(map(read, addresses))

    def foreground(self) -> Generator[Histogram, None, None]:
        """Runs an open loop of strong gets and puts until it is closed. Yields the latencies of each interval."""
        argv = self.kvd.bench('get@strong=7,put@strong=3', '--clients', 8, '--threads', 1, '--keys', self.keys,
                              '--size', self.size, '--duration', f'{PATIENCE_SECONDS}s', '--rate', FOREGROUND_RATE,
                              '--interval', f'{INTERVAL_MS}ms', '-o', 'jsonl')
        with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
                              env=self.kvd.environment()) as process:
            assert process.stdout
            try:
                for line in map(json.loads, process.stdout):
                    if line.get('interval', 0) > 0:  # the first interval connects
                        yield [pair for one in line['operations'] for pair in one['histogram']]
            finally:
                process.kill()


def no_clients() -> Generator[Histogram, None, None]:
    for _ in range(PATIENCE_SECONDS * 1000 // INTERVAL_MS):
        time.sleep(INTERVAL_MS / 1000)
        yield []


def catch_up(cluster: Cluster, loaded: bool) -> dict[str, float]:
    """
    A node misses one write of every key and returns. `keys_per_second` and `p99_us` cover the intervals in which
    hints are delivered, and `seconds` counts from the node's start. With LOADED, clients run meanwhile.
    """
    result = {'load_per_second': cluster.load()}
    if loaded:
        with closing(cluster.foreground()) as intervals:
            before = chain.from_iterable(islice(intervals, BASELINE_SECONDS * 1000 // INTERVAL_MS))
            result['p99_before_us'] = slices.quantile(list(before), 0.99)
    cluster.dev('kill', 'n3')
    cluster.load()
    pending = cluster.meter('kvd_hints_pending', 'n1', 'n2')
    servers.wait_for('a hint for every key', lambda: pending() >= cluster.keys, 20)  # each follows a time-out
    missed, started = pending(), time.monotonic()
    cluster.dev('start', 'n3')
    began = time.monotonic()
    during: Histogram = []
    with closing(cluster.foreground() if loaded else no_clients()) as intervals:
        for latencies in intervals:
            left, now = pending(), time.monotonic()
            if left >= missed:
                began, during = now, []
                continue
            during += latencies
            if left == 0:
                return {**result, 'keys_per_second': cluster.keys / (now - began), 'seconds': now - started,
                        'p99_us': slices.quantile(during, 0.99)}
    raise RuntimeError(f'hints are still pending after {PATIENCE_SECONDS} s')


def join(cluster: Cluster) -> dict[str, float]:
    """A fourth node joins. `keys_per_second` counts the keys that it receives, over the whole of kvctl dev add."""
    load_per_second = cluster.load()
    time.sleep(IDLE_SECONDS)
    began = time.monotonic()
    cluster.dev('add')
    seconds = time.monotonic() - began
    keys = cluster.meter('kvd_keys', 'n4')()
    return {'load_per_second': load_per_second, 'keys_per_second': keys / seconds, 'seconds': seconds}
