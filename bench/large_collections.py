# SPDX-License-Identifier: Apache-2.0
"""The rows of one large collection on three nodes, beside smaller ones, Redis and Kvrocks. Items have 100 bytes."""

import contextlib
import copy
import random
import shutil
import statistics
import subprocess
import time
from typing import Any, NamedTuple

import commands
import servers
from redis_link import Link, encode, latencies
from sides import RECLAIM_SECONDS, Side, let_rest
from sample_value import sample_value

SMALL = 20
FILL_ITEMS = 1000  # in one command
PADDING = 'm' * 84
BESIDE_P99_US = 20000
COMPACTING_SECONDS = 60  # of writes, in which each node compacts several times


class Row(NamedTuple):
    fill: str  # the command that makes the collection
    command: str  # as peerload's --command takes it; @ is the collection
    limit: float  # of the CPU with SMALL items


MEMBER = PADDING + '{key}'
ROWS = {'hget': Row('HSET', 'HGET @ {key}', 5),
        'hset': Row('HSET', 'HSET @ {key} {field}', 4),
        'sismember': Row('SADD', f'SISMEMBER @ {MEMBER}', 5),
        'sadd': Row('SADD', f'SADD @ {MEMBER};SREM @ {MEMBER}', 4),
        'zscore': Row('ZADD', f'ZSCORE @ {MEMBER}', 5),
        'zrank': Row('ZADD', f'ZRANK @ {MEMBER}', 5),
        'zrange': Row('ZADD', 'ZRANGEBYSCORE @ {random} +inf LIMIT 0 10', 5),
        'zadd': Row('ZADD', f'ZADD @ {{random}} {MEMBER}', 8),
        'queue': Row('RPUSH', 'RPUSH @ {value};LPOP @', 2)}
# These go through the whole collection, so one client sends them.
LONG_ROWS = {'sintercard': Row('SADD', 'SINTERCARD 2 @ @', 0), 'lrem': Row('RPUSH', 'LREM @ 0 absent', 0)}
COUNTS = {'HSET': 'HLEN', 'SADD': 'SCARD', 'ZADD': 'ZCARD', 'RPUSH': 'LLEN'}


def must(link: Link, *words: Any) -> Any:
    reply = link.ask(encode(*words))
    if isinstance(reply, bytes) and reply.startswith(b'-'):
        raise RuntimeError(f'{words[0]} failed: {reply.decode()}')
    return reply


def item(fill: str, number: int) -> list[Any]:
    key = f'bench/{number:010}'
    if fill == 'HSET':
        return [key, sample_value(len(PADDING))]
    return [random.randrange(10 ** 10), PADDING + key] if fill == 'ZADD' else [PADDING + key]


def filled(plan: Any, server: Any, fill: str, count: int) -> str:
    """The name of a collection of COUNT items, which is made if it is missing."""
    name = f'{fill}:{count}'
    with contextlib.closing(Link(server.address)) as link:
        if must(link, 'EXISTS', name) == b':0':
            for first in range(0, count, FILL_ITEMS):
                numbers = range(first, min(count, first + FILL_ITEMS))
                must(link, fill, name, *(word for number in numbers for word in item(fill, number)))
            if count > SMALL:
                let_rest(plan, server)
    return name


class Collections:
    """PAIR, ROW and TARGET are the functions of rows.py."""

    def __init__(self, bench: Any, pair: Any, row: Any, target: Any) -> None:
        self.bench, self.pair, self.row, self.target = bench, pair, row, target
        self.plan = copy.copy(bench.plan)
        self.plan.puts, self.plan.rest_seconds = 0, RECLAIM_SECONDS
        self.large = bench.plan.keys
        self.has_written = False  # in the last row, whose compactions must not count for the next
        self.servers: dict[str, Any] = {}

    def server(self, name: str) -> Any:
        """Each side has a cluster of its own, so that compactions count for the one that caused them."""
        if name not in self.servers:
            kind = {'redis': servers.Redis, 'kvrocks': servers.Kvrocks}.get(name, servers.KvdRedisPort)
            options = {'KVD': self.bench.tools.old_kvd} if name == 'old' else {}
            self.servers[name] = self.bench.start(kind, keys=SMALL, **options)
        return self.servers[name]

    def loaded(self, one: Row, name: str, count: int) -> Any:
        server = self.server(name)
        return commands.sending(server, one.command.replace('@', filled(self.plan, server, one.fill, count)))

    def compare(self, name: str, one: Row, peer: str, peer_count: int, limit: float | None) -> None:
        if not self.bench.wants(name):
            return
        own, count = ('smaller', SMALL) if peer == 'old' else ('large', self.large)
        sides = self.loaded(one, own, count), self.loaded(one, peer, peer_count)
        plan = copy.copy(self.plan)
        counts_bytes = name.endswith('_tenth') and one.command.startswith(one.fill)
        if counts_bytes:
            plan.turns = max(plan.turns, COMPACTING_SECONDS // (2 * plan.turn_seconds))
        if self.has_written:
            let_rest(plan, *sides)
        self.has_written = one.command.startswith(one.fill)
        ours, theirs = self.pair(plan, *sides, 'put', keys=count, peer_keys=peer_count)
        ratio = ours['cpu_us'] / theirs['cpu_us']
        goals = [self.target('times the CPU', ratio, limit)] if limit else []
        if counts_bytes and theirs['bytes_per_op']:
            goals.append(self.target('times the disk bytes', ours['bytes_per_op'] / theirs['bytes_per_op'], limit))
        self.bench.emit(self.row(name, f'{peer}, {peer_count} items', ours, theirs, goals, ratio=ratio,
                                 ratio_of='cost', keys=count))

    def get_beside(self, name: str, one: Row, clients: int = 64) -> None:
        if not self.bench.wants(name):
            return
        argv = self.loaded(one, 'large', self.large).load('put', clients, 1, self.large, 100, 3600, 1000)
        side = Side(self.server('large'))
        gets = side.server.load('get', 1, 1, SMALL, 100, self.plan.seconds, self.plan.interval_ms)
        with subprocess.Popen(argv, stdout=subprocess.DEVNULL) as load:
            try:
                side.run(gets, [load.pid])
                if load.poll() is not None:
                    raise RuntimeError(f'the load of {name} ended early')
            finally:
                load.kill()
        ours = {**side.summary(), 'cpu_us': None}
        self.bench.emit(self.row(name, None, ours, None, [self.target('p99 in us', ours['p99_us'], BESIDE_P99_US)]))

    def times_of_whole(self, server: Any, count: int) -> dict[str, list[float]]:
        """Microseconds of the commands on a whole collection, once for each type. They delete it."""
        took: dict[str, list[float]] = {}
        with contextlib.closing(Link(server.address)) as link:
            for fill, length in COUNTS.items():
                name = filled(self.plan, server, fill, count)
                for words in [length, name], ['EXPIRE', name, '3600'], ['RENAME', name, 'moved'], ['DEL', 'moved']:
                    began = time.monotonic()
                    must(link, *words)
                    label = 'count' if words[0] == length else words[0]
                    took.setdefault(label, []).append(1e6 * (time.monotonic() - began))
        return took

    def whole(self) -> None:
        small = self.times_of_whole(self.server('smaller'), SMALL)
        large = self.times_of_whole(self.server('large'), self.large)
        ratios = {word: statistics.median(large[word]) / statistics.median(small[word]) for word in large}
        ours, theirs = (latencies(sum(took.values(), [])) for took in (large, small))
        self.bench.emit(self.row('items_whole', f'{SMALL} items', ours, theirs, ratio=max(ratios.values()),
                                 ratio_of='cost', ratios=ratios))

    def run(self) -> None:
        for word, one in ROWS.items():
            name = f'items_{word}'
            if self.bench.tools.old_kvd:
                self.compare(f'{name}_old', one, 'old', SMALL, 1)
            self.compare(name, one, 'smaller', SMALL, one.limit)
            self.compare(f'{name}_tenth', one, 'smaller', self.large // 10, 1.5)
            self.compare(f'{name}_redis', one, 'redis', self.large, None)
            if shutil.which('kvrocks'):
                self.compare(f'{name}_kvrocks', one, 'kvrocks', self.large, None)
            self.get_beside(f'{name}_beside', one)
        for word, one in LONG_ROWS.items():
            self.get_beside(f'items_{word}_beside', one, clients=1)
        if self.bench.wants('items_whole'):
            self.whole()
        self.bench.stop(*self.servers.values())
