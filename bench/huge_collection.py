# SPDX-License-Identifier: Apache-2.0
"""
The life of one hash that is far larger than a node's caches: it is filled, read, scanned and deleted.

The node is killed halfway through the fill and again after it. Every value that is read is checked, so the row
fails unless the hash is whole. Its figure is the node's peak of resident memory.
"""

import contextlib
import glob
import hashlib
import os
import random
import sys
import time
from collections.abc import Iterator
from typing import Any

import cold
import machine
import servers
from large_collections import FILL_ITEMS, PADDING, must
from redis_link import Link

ROW = 'items_memory'
ITEMS_FACTOR = 10  # of --keys
CACHE_MIB, BUFFERS_MIB = 32, 64
BUDGET_MIB = BUFFERS_MIB + 2 * CACHE_MIB + 8 * 4 + 500  # the sum in docs/guide/deploying.md
READS = 20000
LEFT_SHARE, LEFT_BYTES = 0.05, 1 << 20  # of table files, when the space counts as returned
RETURN_SECONDS_MAX = 900
KEY, PREFIX = 'huge', b'bench/'


def field(number: int) -> bytes:
    return b'%s%010d' % (PREFIX, number)


def value(name: bytes) -> bytes:
    """Does not compress, and can be checked without being kept. The first byte tells it from an error."""
    return b'=' + hashlib.shake_128(name).digest(len(PADDING) - 1)


def expect(what: str, got: Any, wanted: Any) -> None:
    if got != wanted:
        raise RuntimeError(f'{what} is {got!r}, not {wanted!r}')


class Life:
    def __init__(self, kvd: Any, count: int) -> None:
        self.kvd, self.count = kvd, count
        self.link = Link(kvd.address)
        self.steps: dict[str, dict[str, float]] = {}

    @contextlib.contextmanager
    def step(self, name: str) -> Iterator[None]:
        began = time.monotonic()
        yield
        self.steps[name] = {'seconds': round(time.monotonic() - began, 4),
                            'peak_mib': round(machine.peak_resident_mib(self.kvd.pids()[0]))}
        print(f'bench: {ROW}: {name}: {self.steps[name]}', file=sys.stderr, flush=True)

    def restart(self, items: int) -> None:
        self.link.close()
        self.kvd.restart('n1', self.kvd.tools)
        self.link = servers.wait_for('the Redis port', lambda: Link(self.kvd.address))
        expect('HLEN after a restart', must(self.link, 'HLEN', KEY), b':%d' % items)

    def fill(self, numbers: range) -> None:
        for at in range(0, len(numbers), FILL_ITEMS):
            names = [field(number) for number in numbers[at:at + FILL_ITEMS]]
            added = must(self.link, 'HSET', KEY, *(word for name in names for word in (name, value(name))))
            expect('the reply to HSET', added, b':%d' % len(names))

    def read(self) -> None:
        with cold.kept_out_of_the_page_cache(self.kvd.dir):
            for name in map(field, random.choices(range(self.count), k=READS)):
                expect(name.decode(), must(self.link, 'HGET', KEY, name), value(name))

    def scan(self) -> None:
        seen, cursor = bytearray(self.count), None
        while cursor != b'0':
            cursor, words = must(self.link, 'HSCAN', KEY, cursor or 0, 'COUNT', FILL_ITEMS)
            for name, got in zip(words[::2], words[1::2], strict=True):
                expect(name.decode(), got, value(name))
                seen[int(name.removeprefix(PREFIX))] = 1
        expect('the number of fields scanned', sum(seen), self.count)

    def table_bytes(self) -> int:
        return sum(map(os.path.getsize, glob.glob(f'{self.kvd.dir}/*/data/store/*.sst')))

    def run(self) -> None:
        half = self.count // 2
        for name, numbers in ('first half', range(half)), ('second half', range(half, self.count)):
            with self.step(name):
                self.fill(numbers)
            self.restart(numbers.stop)
        with self.step('HGET'):
            self.read()
        with self.step('HSCAN'):
            self.scan()
        left = LEFT_BYTES + LEFT_SHARE * servers.wait_for('the size of the files', lambda: 1 + self.table_bytes())
        with self.step('DEL'):
            expect('the reply to DEL', must(self.link, 'DEL', KEY), b':1')
        with self.step('space returns'):
            servers.wait_for('the space returns', lambda: self.table_bytes() < left, RETURN_SECONDS_MAX)
        self.link.close()


def run(bench: Any, row: Any, target: Any) -> None:
    """ROW and TARGET are the functions of rows.py."""
    if not bench.wants(ROW):
        return
    kvd = bench.start(servers.KvdRedisPort, keys=1, nodes=1, KVD_LIMITS_MEMORY=f'{BUFFERS_MIB}MiB',
                      **cold.caches(f'{CACHE_MIB}MiB'))
    life = Life(kvd, ITEMS_FACTOR * bench.plan.keys)
    life.run()
    bench.stop(kvd)
    peak = max(step['peak_mib'] for step in life.steps.values())
    bench.emit(row(ROW, None, None, None, [target('MiB resident', peak, BUDGET_MIB)], keys=life.count,
                   steps=life.steps))
