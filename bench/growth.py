# SPDX-License-Identifier: Apache-2.0
"""
The table of growth: the CPU time of one small operation while something else is small, medium and large.

A subject is what grows, and gets new servers. Its operations leave it as large as it was. Redis gets the same
commands.
"""

import contextlib
import functools
import itertools
import random
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import machine
import servers
from applications import processes
from harness import Bench, Plan, Result
from redis_link import Link, encode
from sample_value import sample_value

SIZES = 10, 1000, 100000
TURN_SECONDS, SETTLE_SECONDS_MAX = 0.2, 8
QUIET_US = 60000.0  # of CPU in two turns without requests
BATCH = 500  # commands in a pipeline, or items in a command
value = functools.partial(sample_value, 100)


class Site:
    """One server with a connection."""

    def __init__(self, server: Any) -> None:
        self.server, self.link = server, Link(server.address)

    def send(self, lines: list[str]) -> None:
        """Sends LINES as pipelines."""
        for at in range(0, len(lines), BATCH):
            part = lines[at:at + BATCH]
            self.link.socket.sendall(b''.join(encode(*line.split()) for line in part))
            for line in part:
                reply = self.link.read()
                if isinstance(reply, bytes) and reply.startswith(b'-'):
                    raise RuntimeError(f'{line[:60]} failed on {self.server.name}: {reply.decode()}')


Grow = Callable[[Site, range], None]


def each(line: str) -> Grow:
    return lambda site, items: site.send([line.format(i=i, v=value()) for i in items])


def packed(head: str, item: str) -> Grow:
    """A command has the words of HEAD, and those of ITEM for many items."""
    return lambda site, items: site.send(
        [' '.join([head, *(item.format(i=i, v=value()) for i in items[at:at + BATCH])])
         for at in range(0, len(items), BATCH)])


class Subject(NamedTuple):
    """In an operation, {i} is a random item, {n} a new number and {v} a value."""

    title: str
    grow: Grow
    operations: list[str]
    sizes: tuple[int, ...] = SIZES


SUBJECTS = [
    Subject('Bytes of a string', lambda site, items: site.send([f'SETRANGE k {items[-1]} x']),
            ['GETRANGE k {i} {i};GETBIT k {i};STRLEN k', 'SETRANGE k 0 {n}', 'EXPIRE k {n};TTL k'],
            (10, 100000, 5000000)),
    Subject('Fields of a hash', packed('HSET k', '{i} {v}'),
            ['HGET k {i};HLEN k', 'HSET k {i} {n}{v}', 'RENAME k j;RENAME j k']),
    Subject('Members of a sorted set', packed('ZADD k', '{i} {i}'),
            ['ZRANK k {i};ZCOUNT k {i} +inf', 'ZINCRBY k 0.001 {i}']),
    Subject('Keys with a TTL', each('SET k:{i}: {v} EX 3600'),
            ['SET k:{i}: {v} EX 3600;GET k:{i}:', 'SCAN 0 COUNT 20', 'DBSIZE']),
]

numbers = itertools.count(10 * SIZES[-1])


def turn(site: Site, operation: str, size: int) -> tuple[float, int]:
    """The CPU time and the number of operations. One command is in flight."""
    meter, count = machine.CpuMeter(processes(site.server)), 0
    before_us, end = meter.read_us(), time.monotonic() + TURN_SECONDS
    while time.monotonic() < end:
        for line in operation.format(i=random.randrange(size), n=next(numbers), v=value()).split(';'):
            site.send([line])
        count += 1
    return meter.read_us() - before_us, count


def settle(site: Site) -> None:
    """Waits for the flushes and other work that growing has left."""
    meter, end = machine.CpuMeter(site.server.pids()), time.monotonic() + SETTLE_SECONDS_MAX
    last_us = -QUIET_US
    while meter.read_us() - last_us >= QUIET_US and time.monotonic() < end:
        last_us = meter.read_us()
        time.sleep(2 * TURN_SECONDS)


def costs_us(sites: list[Site], operation: str, size: int) -> list[float]:
    """Of each site, from turns in the order A B B A, after one that loads the caches."""
    turn(sites[0], operation, size)
    turns = [turn(sites[at], operation, size) for at in (0, 1, 1, 0)]
    return [(turns[at][0] + turns[3 - at][0]) / (turns[at][1] + turns[3 - at][1]) for at in (0, 1)]


def label(operation: str) -> str:
    return ', '.join(dict.fromkeys(line.split()[0] for line in operation.split(';')))


def grow(plan: Plan, sites: list[Site], subject: Subject) -> dict[str, Any]:
    sizes = [size for size in subject.sizes if size <= plan.scaled(subject.sizes[-1])]
    lines: list[Any] = [{'operation': label(one), 'kvd_us': [], 'peer_us': []} for one in subject.operations]
    for before, size in itertools.pairwise((0, *sizes)):
        for site in sites:
            subject.grow(site, range(before, size))
        settle(sites[0])
        for line, operation in zip(lines, subject.operations):
            costs = costs_us(sites, operation, size)
            if line['kvd_us'] and costs[0] > 2 * line['kvd_us'][-1]:  # a flush may have fallen into it
                settle(sites[0])
                costs = min(costs, costs_us(sites, operation, size))
            for field, cost in zip(('kvd_us', 'peer_us'), costs):
                line[field].append(round(cost, 1))
    return {'sizes': sizes, 'lines': lines}


def measure(bench: Bench) -> Result:
    rows = {}
    for subject in SUBJECTS:
        sites = [Site(bench.start(servers.KvdRedisPort)), Site(bench.start(servers.Redis, replicas=2, fsync=True))]
        with contextlib.closing(sites[0].link), contextlib.closing(sites[1].link):
            rows[subject.title] = grow(bench.plan, sites, subject)
        bench.stop()
    return Result(rows)
