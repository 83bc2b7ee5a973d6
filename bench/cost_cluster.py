# SPDX-License-Identifier: Apache-2.0
"""Three nodes and a client of one build in lockstep, and what their requests cost."""

import json
import math
import re
import socket
from collections.abc import Sequence
from pathlib import Path

from cost_profile import Profile
from cost_requests import STORED_KEYS, TXN_BUCKET, Kind, Request, put_stored
from lockstep import SECOND, START_TIME, Conductor, Order, Process
from redis_link import encode

NODES = 3
WAVE = 32  # requests that are sent together
WAVE_TIME = 10_000  # from one to the next
TAIL_TIME = SECOND // 4  # in which the work after the last reply is counted too
REST_TIME = SECOND
# From one count to the next. A Merkle tree is saved 10 s after its last write, which then falls between two.
COUNT_PERIOD = 3 * SECOND
SETUP_TIME = 30 * SECOND
LOAD_FLUSHES = 4  # enough for a compaction
KEEP_SECONDS = 20  # deletes.keep for whole lives, in half of which all expired keys get their tombstones
LIFE_TIME = 66 * SECOND  # also covers the 30 s between two purges

CONFIG = {
    'listen': dict.fromkeys(('client', 'peer', 'http', 'redis'), '127.0.0.1:0'),
    'limits': {'memory': '256MiB', 'disk_reserve': '1MiB'},
    # The write buffer never fills, because a flush would be charged to whichever kind of request it meets.
    'storage': {'cache_size': '8MiB', 'record_cache_size': '2MiB', 'write_buffer_size': '128MiB'},
    'test': {'compare_interval': '60m'},
}

# For each figure, its metric and what the sum of all nodes is divided by.
COUNTERS = {
    'rows': ('kvd_commit_total{what="rows"}', NODES),
    'bytes': ('kvd_commit_total{what="bytes"}', NODES),
    'reads': ('kvd_engine_total{what="reads"}', 1),
    'messages': ('kvd_peer_messages_total{result="sent"}', 1),
    'handovers': ('kvd_requests_crossed_total', 1),
}
PURGED = {'purged': ('kvd_gc_purged_total', NODES)}
# A node's function belongs to the first figure that matches it. Most calls of memcmp come from the skip lists.
CODE = {
    'skiplist': re.compile('SkipList|MemTable::KeyComparator|BytewiseComparatorImpl::Compare|memcmp'),
    'rocksdb': re.compile(r'rocksdb|liblz4|libzstd|libisal|libstdc\+\+|std::'),
    'kvd': re.compile(''),
}

Figures = dict[str, float]


def connect(address: str) -> socket.socket:
    host, port = address.rsplit(':', 1)
    link = socket.create_connection((host, int(port)))
    link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return link


class Cluster:
    """BUILD supplies kvd and libkvclient, and TOOLS the rest. Methods raise RuntimeError if a request fails."""

    def __init__(self, conductor: Conductor, home: Path, build: Path, tools: Path, profiled: bool,
                 init_flags: Sequence[str], shards: int) -> None:
        self.conductor, self.home, self.tools, self.profiled = conductor, home, tools, profiled
        self.config = dict(CONFIG, shards=shards)
        self.functions: dict[str, Figures] = {}  # the instructions of each, by kind of request
        self.system_calls: dict[str, Figures] = {}  # how many of each, likewise

        self.nodes = [self.start_node(build, f'n{i + 1}') for i in range(NODES)]
        conductor.run_until('nodes', lambda: all((node.home / 'data/addresses').exists() for node in self.nodes))
        self.kvctl('cluster', 'init', *self.addresses('peer'), *init_flags)
        self.rest()
        self.kvctl('bucket', 'create', 'txns', '--strong-writes', '--number', str(TXN_BUCKET))

        command = [str(tools / 'bench/cost/cost_caller'), ','.join(self.addresses('client'))]
        self.caller = conductor.start(home / 'caller', command, profiled, LD_LIBRARY_PATH=str(build / 'client'))
        self.redis_links: list[socket.socket] = []
        self.database = 0

    def start_node(self, build: Path, name: str) -> Process:
        config = self.home / f'{name}.yaml'
        node = {'name': name, 'data_dir': f'{self.home}/{name}/data'}
        config.write_text(json.dumps(dict(self.config, node=node)))
        command = [str(build / 'server/kvd'), '--config', str(config)]
        return self.conductor.start(self.home / name, command, self.profiled)

    def addresses(self, port: str) -> list[str]:
        texts = [(node.home / 'data/addresses').read_text() for node in self.nodes]
        return [dict(line.split('=') for line in text.split())[port] for text in texts]

    def kvctl(self, *words: str) -> None:
        command = [str(self.tools / 'cli/kvctl'), '--endpoints', self.addresses('client')[0], *words]
        self.conductor.run_until(f'kvctl {words[0]}', self.conductor.start(self.home / 'kvctl', command).has_ended)

    def rest(self) -> None:
        """Ends on a multiple of COUNT_PERIOD, so that periodic work falls alike in all builds."""
        self.conductor.run_to(math.ceil((self.conductor.now + REST_TIME) / COUNT_PERIOD) * COUNT_PERIOD)

    def load(self) -> None:
        part = STORED_KEYS // LOAD_FLUSHES
        for i in range(LOAD_FLUSHES):
            self.send(put_stored('strong', i * part), part, reply_lines=0)
            self.kvctl('backup', 'create', f'flush{i}')
        self.conductor.run_to(START_TIME + SETUP_TIME)

    def call_library(self, requests: list[bytes]) -> None:
        self.caller.io.sendall(b''.join(requests))
        self.conductor.receive(self.caller.io, lambda dots: len(dots) == len(requests))

    def call_redis(self, requests: list[bytes], reply_lines: int) -> None:
        if not self.redis_links:
            self.redis_links = [connect(self.addresses('redis')[0]) for _ in range(WAVE)]

        def is_complete(reply: bytes) -> bool:
            if re.search(b'^-', reply, re.MULTILINE):
                raise RuntimeError(f'the Redis port replied {reply!r}')
            return reply.count(b'\n') == reply_lines

        for link, request in zip(self.redis_links, requests):
            self.conductor.send(link, request)
        for link in self.redis_links[:len(requests)]:
            self.conductor.receive(link, is_complete)

    def set_order(self, order: str) -> None:
        self.conductor.send(self.redis_links[0], encode('KV.ORDER', order))
        self.conductor.receive(self.redis_links[0], lambda reply: reply.endswith(b'\n'))

    def select(self, database: int) -> None:
        if database != self.database:
            self.call_redis([encode('SELECT', database)] * WAVE, reply_lines=1)
            self.database = database

    def send(self, request: Request, count: int, reply_lines: int, pipelined: bool = False) -> None:
        assert count % WAVE == 0
        for first in range(0, count, WAVE):
            began = self.conductor.now
            requests = [request(first + i) for i in range(WAVE)]
            if pipelined:
                self.call_redis([b''.join(requests)], WAVE * reply_lines)
            elif reply_lines:
                self.call_redis(requests, reply_lines)
            else:
                self.call_library(requests)
            self.conductor.run_to(began + WAVE_TIME)

    def counters(self, wanted: dict[str, tuple[str, int]] = COUNTERS) -> Figures:
        sums = dict.fromkeys(wanted, 0.0)
        for address in self.addresses('http'):
            with connect(address) as link:
                link.sendall(f'GET /metrics HTTP/1.0\r\nHost: {address}\r\n\r\n'.encode())
                page = self.conductor.receive_all(link).decode()

            metrics = dict(line.rsplit(' ', 1) for line in page.splitlines() if line.startswith('kvd_'))
            for figure, (metric, divisor) in wanted.items():
                sums[figure] += float(metrics[metric]) / divisor
        return sums

    def profile(self, kind: Kind) -> Figures:
        nodes = Profile(node.last_profile() for node in self.nodes)
        caller = Profile([self.caller.last_profile()])
        spent = nodes.instructions + caller.instructions
        self.functions[kind.name] = {name: count / kind.count for name, count in spent.items()}
        calls = nodes.system_calls + caller.system_calls
        self.system_calls[kind.name] = {name: count / kind.count for name, count in calls.items()}

        totals = dict.fromkeys(reversed(CODE), 0.0)
        for name, count in nodes.instructions.items():
            totals[next(figure for figure, pattern in CODE.items() if pattern.search(name))] += count
        assert totals['kvd'] > 0

        totals['library'] = 0 if kind.reply_lines else caller.instructions.total()
        totals['syscalls'] = calls.total()
        return totals

    def measure(self, kind: Kind) -> Figures:
        """The figures for one request."""
        self.select(kind.database)
        if kind.preparation:
            self.send(kind.preparation, kind.key_count, kind.reply_lines)
        if kind.pipelined:
            self.set_order(kind.order)
        for _ in range(kind.rests):
            self.rest()
        before = self.counters()

        self.conductor.order(Order.COUNT)
        self.send(kind.request, kind.count, kind.reply_lines, kind.pipelined)
        self.conductor.run_to(self.conductor.now + TAIL_TIME)
        self.conductor.order(Order.DUMP)

        totals = self.profile(kind) if self.profiled else {}
        totals |= {figure: after - before[figure] for figure, after in self.counters().items()}
        return {figure: total / kind.count for figure, total in totals.items()}

    def measure_life(self, kind: Kind) -> Figures:
        """The figures for one key, from its request to its purge. The cluster has nothing else to purge."""
        self.kvctl('config', 'set', 'deletes.keep', f'{KEEP_SECONDS}s')
        self.rest()
        began, before = self.conductor.now, self.counters(COUNTERS | PURGED)

        self.send(kind.request, kind.count, kind.reply_lines)
        self.conductor.run_to(began + LIFE_TIME)

        totals = {figure: after - before[figure] for figure, after in self.counters(COUNTERS | PURGED).items()}
        purged = round(totals.pop('purged'))
        if purged != kind.count:
            raise RuntimeError(f'{kind.name}: {purged} of {kind.count} keys were purged in {LIFE_TIME // SECOND} s')
        return {figure: total / kind.count for figure, total in totals.items()}
