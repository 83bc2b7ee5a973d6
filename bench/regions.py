#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures local requests in east, with three replicas each in east and west, and compares them with east alone.

`latency` and `faults` take a minute each. `absence` and `thin` run at full load for --minutes, while west is gone
or behind a slow link, and then wait until it has caught up. It needs root, and runs in namespaces of its own.
"""

import argparse
import contextlib
import itertools
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from disruption_clusters import fetch
from disruption_network import Machine, on_router

ROUND_TRIP_SECONDS = 0.08
RATE, LOAD_SECONDS, PAIRS = 300, 6, 4
FAULT_SECONDS = 4
KEYS, VALUE_SIZE = 1_000_000, 200
THIN_LINK = 'tbf rate 1mbit burst 32k latency 200ms'
CATCH_UP_SECONDS_MAX = 1800
LOCAL = ['-c', 'eventual', '--acks', 'local', '--replies', 'local', '--region', 'east']
PORTS = {'client': 7001, 'peer': 7101, 'http': 7201}


def wait_until(what: str, happened: Callable[[], object], seconds: float = 60) -> None:
    end = time.monotonic() + seconds
    while not happened():
        if time.monotonic() > end:
            raise RuntimeError(f'waited in vain for {what}')
        time.sleep(0.2)


class Region:
    """Three nodes on one machine. Clusters differ by FIRST, which is added to each port."""

    def __init__(self, build: Path, name: str, machine: Machine, first: int) -> None:
        self.build, self.name, self.machine, self.numbers = build, name, machine, range(first, first + 3)
        self.home = Path(tempfile.mkdtemp(dir='.'))
        self.start()

    def start(self) -> None:
        self.nodes = [self.start_node(number) for number in self.numbers]
        wait_until('the nodes', lambda: all(self.get(number, '/healthz') for number in self.numbers))

    def start_node(self, number: int) -> subprocess.Popen[bytes]:
        name = f'{self.name}{number}'
        config = self.home / f'{name}.yaml'
        config.write_text(json.dumps({
            'insecure': True, 'shards': 1,
            'node': {'name': name, 'region': self.name, 'data_dir': str((self.home / name).resolve())},
            'listen': {kind: f'{self.machine.address}:{port + number}' for kind, port in PORTS.items()},
            'storage': {'memory': '256MiB'},
        }))
        with open(self.home / f'{name}.log', 'ab') as log:
            return subprocess.Popen([*self.machine.enter, str(self.build / 'server/kvd'), '--config', str(config)],
                                    stdout=log, stderr=log)

    def addresses(self, kind: str) -> list[str]:
        return [f'{self.machine.address}:{PORTS[kind] + number}' for number in self.numbers]

    def get(self, number: int, path: str) -> bytes | None:
        return fetch(self.machine, PORTS['http'] + number, path)

    def send(self, how: signal.Signals) -> None:
        for node in self.nodes:
            node.send_signal(how)

    def kill(self) -> None:
        self.send(signal.SIGKILL)
        for node in self.nodes:
            node.wait()

    def total(self, metric: str) -> float:
        text = b''.join(self.get(number, '/metrics') or b'' for number in self.numbers).decode()
        return sum(map(float, re.findall(rf'^{metric}(?:{{.*}})? (\S+)$', text, re.MULTILINE)))

    def peak_mib(self) -> int:
        statuses = ''.join(Path(f'/proc/{node.pid}/status').read_text() for node in self.nodes)
        return max(map(int, re.findall(r'VmHWM:\s+(\d+)', statuses))) >> 10


class Cluster:
    def __init__(self, *regions: Region) -> None:
        self.regions, self.east = regions, regions[0]
        peers = [address for region in regions for address in region.addresses('peer')]
        subprocess.run(self.kvctl('cluster', 'init', '--partitions', 64, '--timeout', '20s', *peers), check=True,
                       stdout=subprocess.DEVNULL)
        self.await_health()

    def kvctl(self, *words: object) -> list[str]:
        return [str(self.east.build / 'cli/kvctl'), '--endpoints', ','.join(self.east.addresses('client')),
                *map(str, words)]

    def await_health(self) -> None:
        wait_until('health', lambda: all(region.get(number, '/ok-to-stop')
                                         for region in self.regions for number in region.numbers))

    def start_load(self, seconds: float, *words: object) -> subprocess.Popen[bytes]:
        return subprocess.Popen(self.kvctl('bench', *LOCAL, '-o', 'json', '--duration', f'{seconds}s', *words),
                                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)


def result_of(load: subprocess.Popen[bytes]) -> dict[str, Any]:
    result: dict[str, Any] = json.loads(load.communicate()[0])
    result['failed'] = sum(count for name, count in result['statuses'].items() if name not in ('OK', 'NOT_FOUND'))
    return result


def slowest_ms(result: dict[str, Any]) -> float:
    return float(max(operation['max_us'] for operation in result['operations'])) / 1000


def compare_latency(alone: Cluster, both: Cluster) -> None:
    pairs = [[result_of(cluster.start_load(LOAD_SECONDS, '--rate', RATE))['operations']
              for cluster in (alone, both)] for _ in range(PAIRS)]
    for i, figure in itertools.product(range(2), ('p50_us', 'p99_us')):
        one, two = (statistics.median(pair[side][i][figure] for pair in pairs) for side in range(2))
        print(f'{pairs[0][0][i]["operation"]} {figure}: {one:.0f} in one region, {two:.0f} in two: {two / one:.2f}')


@contextlib.contextmanager
def frozen(region: Region) -> Iterator[None]:
    region.send(signal.SIGSTOP)
    yield
    region.send(signal.SIGCONT)


@contextlib.contextmanager
def killed(region: Region) -> Iterator[None]:
    region.kill()
    yield
    region.start()


@contextlib.contextmanager
def thinned() -> Iterator[None]:
    on_router(f'tc qdisc add dev near root {THIN_LINK}')
    yield
    on_router('tc qdisc delete dev near root')


@contextlib.contextmanager
def cut() -> Iterator[None]:
    rules = 'type filter hook forward priority 0; iifname near drop; oifname near drop'
    on_router(f'nft "table ip cut {{ chain crossing {{ {rules}; }}; }}"')
    yield
    on_router('nft delete table ip cut')


def run_faults(both: Cluster) -> None:
    west = both.regions[1]
    for name, fault in ('cut', cut()), ('freeze', frozen(west)), ('kill', killed(west)):
        both.await_health()
        load = both.start_load(3 * FAULT_SECONDS, '--rate', RATE)
        time.sleep(FAULT_SECONDS / 2)
        with fault:
            time.sleep(FAULT_SECONDS)

        result = result_of(load)
        print(f'{name} and return: {result["failed"]} failed, the slowest took {slowest_ms(result):.0f} ms')


def run_long(alone: Cluster, both: Cluster, fault: contextlib.AbstractContextManager[None], minutes: float) -> None:
    full = '--keys', KEYS, '--size', VALUE_SIZE, '--inflight', 64
    usual = result_of(alone.start_load(20, *full))['per_second']
    print(f'in one region: {usual:.0f} a second, at most {alone.east.peak_mib()} MiB a node')

    east, west = both.regions
    print(f'in two regions: {result_of(both.start_load(20, *full))["per_second"]:.0f} a second')
    with fault:
        for minute in range(round(minutes)):
            result = result_of(both.start_load(60, *full))
            print(f'minute {minute + 1}: {result["per_second"]:.0f} a second, {result["failed"]} failed, '
                  f'the slowest {slowest_ms(result):.0f} ms, '
                  f'at most {east.peak_mib()} MiB a node, {east.total("kvd_hints_pending"):.0f} hints')

    began = time.monotonic()
    wait_until('west to catch up', lambda: east.total('kvd_hints_pending') == 0 and
               east.total('kvd_keys') == west.total('kvd_keys'), CATCH_UP_SECONDS_MAX)
    print(f'west has all {west.total("kvd_keys") / 3:.0f} keys after {time.monotonic() - began:.0f} s')


def measure(arguments: argparse.Namespace) -> None:
    os.chdir(arguments.inside)
    near, far = Machine(1), Machine(2)
    with far.delayed(ROUND_TRIP_SECONDS):
        alone = Cluster(Region(arguments.build, 'east', near, 0))
        both = Cluster(Region(arguments.build, 'east', near, 10), Region(arguments.build, 'west', far, 10))
        parts = {'latency': lambda: compare_latency(alone, both),
                 'faults': lambda: run_faults(both),
                 'absence': lambda: run_long(alone, both, killed(both.regions[1]), arguments.minutes),
                 'thin': lambda: run_long(alone, both, thinned(), arguments.minutes)}
        for part in arguments.parts:
            parts[part]()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=lambda text: Path(text).resolve())
    parser.add_argument('parts', nargs='+', choices=['latency', 'faults', 'absence', 'thin'])
    parser.add_argument('--minutes', type=float, default=10)
    parser.add_argument('--inside', help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    if os.geteuid() != 0:
        parser.error('it makes network namespaces; run it as root, with iproute2 and nftables installed')
    if arguments.inside and os.getpid() != 1:
        parser.error('--inside changes routes and the firewall, so it is only for the namespaces of this program')
    if arguments.inside:
        measure(arguments)
        return

    with tempfile.TemporaryDirectory(prefix='kvd-regions-') as home:
        sys.exit(subprocess.call(['setpriv', '--pdeathsig', 'KILL', 'unshare', '--net', '--pid', '--mount-proc',
                                  '--kill-child', sys.executable, '-Bu', *sys.argv, '--inside', home],
                                 env={'PATH': os.environ['PATH'], 'HOME': home}))


if __name__ == '__main__':
    main()
