#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Grows one node's store, and measures its upkeep at each size while clients use sessions. Prints a Markdown table.

usage: size.py BUILD [--keys N,N] [--dir DIRECTORY]

Run it under a memory limit, for example with systemd-run --scope -p MemoryMax=1G, so that the data exceeds the page
cache. Bytes read are those of system calls, without compactions.  They include what the sessions read.
"""

import argparse
import base64
import collections
import contextlib
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import machine
import servers
from redis_link import Link, encode
from sample_value import sample_value

VALUE_SIZE, BATCH, FEW = 100, 10000, 1000
SESSIONS, SESSION_PAUSE_SECONDS = 5000, 0.02
PATIENCE_SECONDS = 1800
QUIET_SECONDS, QUIET_BYTES = 3, 3e6
AFTER_START_SECONDS = 20  # for what a start leaves to the background
MB = 1e6


class Node:
    """A cluster of one, and the table's cells so far."""

    def __init__(self, build: str, folder: str) -> None:
        self.kvd = servers.Kvd(servers.Tools(build), folder, nodes=1)
        self.data = Path(self.kvd.dir, 'n1', 'data')
        self.kvctl = self.kvd.tools.path('cli/kvctl')
        self.rows: dict[str, list[str]] = collections.defaultdict(list)

    def note(self, row: str, cell: str) -> None:
        print(f'{row}: {cell}', file=sys.stderr, flush=True)
        self.rows[row].append(cell)

    def pid(self) -> int:
        return int(self.kvd.pids()[0])

    def io(self, name: str = 'rchar') -> int:
        return int(re.findall(rf'^{name}: (\d+)', Path(f'/proc/{self.pid()}/io').read_text(), re.M)[0])

    def read(self) -> int:
        """Bytes read, except by compactions, which come when earlier writes have filled a level."""
        total = self.io()
        for task in Path(f'/proc/{self.pid()}/task').iterdir():
            with contextlib.suppress(OSError):  # the thread has ended
                if (task / 'comm').read_text().startswith('rocksdb:'):
                    total -= int((task / 'io').read_text().split()[1])
        return total

    def port(self, kind: str) -> int:
        return int(re.findall(rf'{kind}=.*:(\d+)', (self.data / 'addresses').read_text())[0])

    def metric(self, name: str) -> float:
        with urllib.request.urlopen(f'http://127.0.0.1:{self.port("http")}/metrics', timeout=60) as reply:
            return float(re.findall(rf'^kvd_{name} (\S+)', reply.read().decode(), re.M)[0])

    def wait_for(self, metric: str, low: float, high: float) -> None:
        servers.wait_for(metric, lambda: low <= self.metric(metric) <= high, PATIENCE_SECONDS)

    def ask(self, *words: str) -> None:
        self.kvd.run([self.kvctl, *words, '-e', self.kvd.addresses])

    def load(self, prefix: bytes, numbers: range, ttl: str) -> None:
        words = [self.kvctl, 'load', '-', '--format', 'tsv', '--ttl', ttl, '--no-sync', '--inflight', '1024',
                 '--timeout', '60s', '-e', self.kvd.addresses]
        # With nothing left open, the rows are not kept in a temporary file first.
        words += '--header no --quotes no --escapes no --ttl-column no --encoding binary'.split()
        with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=sys.stderr) as load:
            assert load.stdin
            for at in range(0, len(numbers), BATCH):
                text = base64.b64encode(random.randbytes(BATCH * VALUE_SIZE * 3 // 4))
                load.stdin.write(b''.join(b'%s%010d\t%s\n' % (prefix, n, text[i * VALUE_SIZE:(i + 1) * VALUE_SIZE])
                                          for i, n in enumerate(numbers[at:at + BATCH])))
        if load.returncode != 0:
            raise RuntimeError(f'kvctl load ended with {load.returncode}')

    def settle(self) -> None:
        def is_quiet() -> bool:
            before = self.io()
            time.sleep(QUIET_SECONDS)
            return self.io() - before < QUIET_BYTES
        servers.wait_for('the end of compactions', is_quiet, PATIENCE_SECONDS)

    @contextlib.contextmanager
    def reading(self, row: str) -> Iterator[None]:
        before, began = self.read(), time.monotonic()
        yield
        self.note(row, f'{(self.read() - before) / MB:,.0f} MB in {time.monotonic() - began:.0f} s')


@contextlib.contextmanager
def sessions(node: Node) -> Iterator[list[object]]:
    """Logs in, reads and touches at the Redis port. Yields the errors that the node has replied with."""
    done = threading.Event()
    errors: list[object] = []

    def visit() -> None:
        while not done.wait(SESSION_PAUSE_SECONDS):
            key = f'login:{random.randrange(SESSIONS)}'
            with (contextlib.suppress(OSError, RuntimeError, IndexError),  # while the node is down
                  contextlib.closing(Link(f'127.0.0.1:{node.port("redis")}')) as link):
                value = sample_value(VALUE_SIZE)
                for words in ('SET', key, value, 'EX', '86400'), ('GET', key), ('EXPIRE', key, '86400'):
                    link.socket.sendall(encode(*words))
                    reply = link.read()
                    if isinstance(reply, bytes) and reply.startswith(b'-'):
                        errors.append(reply)
    thread = threading.Thread(target=visit)
    thread.start()
    try:
        yield errors
    finally:
        done.set()
        thread.join()


def grow(node: Node, numbers: range) -> None:
    meter = machine.CpuMeter([node.pid()])
    began_us, written = meter.read_us(), node.io('write_bytes')
    node.load(b'session/', numbers, '720h')
    node.settle()
    node.note('Loading a key', f'{(meter.read_us() - began_us) / len(numbers):.0f} µs of CPU, '
                               f'{(node.io("write_bytes") - written) / len(numbers):,.0f} bytes written')
    sizes = [path.stat().st_size for path in node.data.glob('store/*.sst')]
    node.note('Table files', f'{len(sizes):,} with {sum(sizes) / MB:,.0f} MB')
    node.note('Peak memory', f'{machine.peak_resident_mib(node.pid()):.0f} MiB')
    node.note('Pinned indexes and filters', f'{node.metric("block_cache_pinned_bytes") / 2**20:.0f} MiB')
    node.note('Descriptors', f'{len(os.listdir(f"/proc/{node.pid()}/fd")):,}')


def restart(node: Node, how: signal.Signals) -> None:
    pid, keys = node.pid(), node.metric('keys')
    os.kill(pid, how)
    servers.wait_for('the end of the node', lambda: not os.path.exists(f'/proc/{pid}/fd/2'), PATIENCE_SECONDS)
    time.sleep(1)
    logs, began = sum(path.stat().st_size for path in node.data.rglob('[0-9]*.log')), time.monotonic()
    node.kvd.run([node.kvctl, 'dev', 'start', 'n1', '--dir', node.kvd.dir])
    node.wait_for('keys', keys - 1, keys + SESSIONS)
    seconds = time.monotonic() - began
    time.sleep(AFTER_START_SECONDS)
    node.note(f'A start after {how.name}',
              f'{seconds:.0f} s; reads {node.read() / MB:,.0f} MB, with {logs / MB:.0f} MB of logs')


def upkeep(node: Node, name: str) -> None:
    with sessions(node) as errors:
        node.settle()
        with node.reading('Read with only the sessions running'):
            time.sleep(AFTER_START_SECONDS)
        purged = node.metric('gc_purged_total')
        node.load(name.encode(), range(FEW), '10s')
        with node.reading(f'Read while {FEW:,} keys expire and are purged'):
            node.ask('config', 'set', 'deletes.keep', '2s')
            node.wait_for('gc_purged_total', purged + FEW, float('inf'))
        node.ask('config', 'set', 'deletes.keep', '4h')
        with node.reading('Read by a backup'):
            node.ask('backup', 'create', name)
        node.note('Commands that failed in those steps', str(len(errors)))
        restart(node, signal.SIGKILL)
        restart(node, signal.SIGTERM)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split('\n', 1)[0])
    parser.add_argument('build', help='a build directory with server/kvd and cli/kvctl')
    parser.add_argument('--keys', default='5000000,50000000', help='the sizes, in rising order')
    parser.add_argument('--dir', help='where the store is made (default: the build directory)')
    options = parser.parse_args()
    sizes = [int(size) for size in options.keys.split(',')]
    with tempfile.TemporaryDirectory(prefix='bench-', dir=os.path.abspath(options.dir or options.build)) as folder:
        node = Node(options.build, folder)
        try:
            for before, size in zip([0, *sizes], sizes):
                grow(node, range(before, size))
                upkeep(node, f'size{size}')
        finally:
            node.kvd.stop()
    print('| Keys |', *(f'{size:,} |' for size in sizes))
    print('|' + ' --- |' * (1 + len(sizes)))
    for row, cells in node.rows.items():
        print(f'| {row} |', *(f'{cell} |' for cell in cells))


if __name__ == '__main__':
    main()
