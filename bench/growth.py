# SPDX-License-Identifier: Apache-2.0
"""
The table of growth: the CPU time of one small operation while something else is small, medium and large.

A subject is what grows, and gets new servers. Its operations leave it as large as it was. Redis gets the same
commands, and a row's ratio is how much faster than Redis's the cost of kvd grows.
"""

import contextlib
import functools
import itertools
import random
import resource
import socket
import struct
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import machine
import port_cluster
import servers
from applications import processes
from redis_link import Link, encode
from sample_value import sample_value

SIZES = 10, 1000, 100000
CONNECTIONS = 10, 1000, 9000  # of both servers together, they fit into a limit of 20,000 files
TURN_SECONDS, SETTLE_SECONDS_MAX = 0.2, 8
QUIET_US = 60000.0  # of CPU in two turns without requests
BATCH = 500  # commands in a pipeline, or items in a command
RATIO_MAX = 3
value = functools.partial(sample_value, 100)


class Site:
    """One server with its connections."""

    def __init__(self, server: Any) -> None:
        self.server, self.links = server, contextlib.ExitStack()
        self.link = self.connect()

    def connect(self) -> Link:
        link = self.links.enter_context(contextlib.closing(Link(self.server.address)))
        link.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))  # no TIME_WAIT
        return link

    def send(self, lines: list[str], link: Link | None = None) -> None:
        """Sends LINES as pipelines. In a line, ~ stands for a blank within an argument."""
        link = link or self.link
        for at in range(0, len(lines), BATCH):
            part = lines[at:at + BATCH]
            link.socket.sendall(b''.join(encode(*(w.replace('~', ' ') for w in line.split())) for line in part))
            for line in part:
                reply = link.read()
                if isinstance(reply, bytes) and reply.startswith(b'-'):
                    raise RuntimeError(f'{line[:60]} failed on {self.server.name}: {reply.decode()}')


Grow = Callable[[Site, range], None]


def each(*lines: str) -> Grow:
    return lambda site, items: site.send([line.format(i=i, v=value()) for line in lines for i in items])


def packed(*commands: tuple[str, str]) -> Grow:
    """Each command is its first words, and the words of one item."""
    return lambda site, items: site.send(
        [' '.join([head, *(item.format(i=i, v=value()) for i in items[at:at + BATCH])])
         for head, item in commands for at in range(0, len(items), BATCH)])


def clients(line: str, replies: bool = True) -> Grow:
    def grow(site: Site, items: range) -> None:
        for i in items:
            if replies:
                site.send([line.format(i=i)], site.connect())
            else:
                site.connect().socket.sendall(encode(*line.format(i=i).split()))
    return grow


def subscriptions(line: str) -> Grow:
    def grow(site: Site, items: range) -> None:
        for at in range(0, len(items), 100):
            site.send([line.format(i=i) for i in items[at:at + 100]], site.connect())
    return grow


def pending(site: Site, items: range) -> None:
    each('XADD k {i}-1 f {v}')(site, items)
    site.send(['XGROUP CREATE k g 0'] * (items[0] == 0) + [f'XREADGROUP GROUP g c COUNT {BATCH} STREAMS k >']
              * (len(items) // BATCH + 1))


def keyspace_subscribers(site: Site, items: range) -> None:
    site.send(['CONFIG SET notify-keyspace-events KA'])
    clients('PSUBSCRIBE __keyspace@0__:*:{i}')(site, items)


def buckets(site: Site, items: range) -> None:
    for i in items[:-1] if isinstance(site.server, servers.Kvd) else ():  # database 0 has a name too
        site.server.run([site.server.tools.path('cli/kvctl'), 'bucket', 'create', f'b{i}', '--no-index', '-e',
                         site.server.addresses])


class Subject(NamedTuple):
    """In an operation, {i} is a random item, {z} the last, {n} a new number and {v} a value."""

    title: str
    grow: Grow
    operations: list[str]
    sizes: tuple[int, ...] = SIZES


OTHER_KEY = 'SET other {v};GET other'
SUBJECTS = {
    'string': Subject('Bytes of a string', lambda site, items: site.send([f'SETRANGE k {items[-1]} x']),
                      ['GETRANGE k {i} {i};GETBIT k {i};STRLEN k', 'SETRANGE k 0 {n}', 'EXPIRE k {n};TTL k'],
                      (10, 100000, 5000000)),
    'hash': Subject('Fields of a hash', packed(('HSET k', '{i} {v}')),
                    ['HGET k {i};HLEN k', 'HSET k {i} {n}{v}', 'HRANDFIELD k;HSCAN k 0 COUNT 10',
                     'EXPIRE k {n};TYPE k', 'RENAME k j;RENAME j k',
                     "EVAL return~redis.call('HINCRBY',KEYS[1],'n',1) 1 k", 'WATCH k;MULTI;HSET k {i} {n};EXEC']),
    'set': Subject('Members of a set', packed(('SADD k', '{i}')),
                   ['SISMEMBER k {i};SRANDMEMBER k', 'SREM k {i};SADD k {i}', 'SADD j {i};SINTER k j;DEL j',
                    'SMOVE k j {i};SMOVE j k {i}', 'SPOP k;SADD k {n}']),
    'zset': Subject('Members of a sorted set', packed(('ZADD k', '{i} {i}')),
                    ['ZRANK k {i};ZCOUNT k {i} +inf', 'ZRANGEBYSCORE k {i} +inf LIMIT 0 5', 'ZINCRBY k 0.001 {i}',
                     'ZADD j 1 {i};ZINTER 2 k j;DEL j', 'ZPOPMIN k;ZADD k {n} {n}',
                     'ZREMRANGEBYRANK k 0 0;ZADD k {n} {n}']),
    'list': Subject('Items of a list', packed(('RPUSH k', '{v}')),
                    ['LINDEX k {i};LRANGE k -5 -1', 'LSET k {i} {n}{v}', 'RPUSH k {v};BLPOP k 1',
                     'LPUSH k {v};LTRIM k 0 -2', 'LPUSH k x;LREM k 1 x', 'LMOVE k k LEFT RIGHT']),
    'stream': Subject('Entries of a stream, all pending', pending,
                      ['XRANGE k {i} + COUNT 5;XLEN k', 'XINFO STREAM k;XINFO GROUPS k',
                       'XPENDING k g;XPENDING k g {i} + 5', 'XAUTOCLAIM k g c 0 {i} COUNT 1',
                       'XADD k {z}-{n} f {v};XREADGROUP GROUP g c STREAMS k >;XACK k g {z}-{n};XDEL k {z}-{n}']),
    'groups': Subject('Groups of a stream', each('XGROUP CREATE k g{i} $ MKSTREAM'),
                      ['XADD k MAXLEN 5 * f {v};XREADGROUP GROUP g{i} c COUNT 1 NOACK STREAMS k >'], CONNECTIONS),
    'consumers': Subject('Consumers of a group', lambda site, items: site.send(
        ['XGROUP CREATE k g $ MKSTREAM'] * (items[0] == 0) + [f'XGROUP CREATECONSUMER k g c{i}' for i in items]),
        ['XADD k MAXLEN 5 {n}-1 f {v};XREADGROUP GROUP g c{i} STREAMS k >;XACK k g {n}-1'], CONNECTIONS),
    'keys': Subject('Keys with a TTL', each('SET k:{i}: {v} EX 3600'),
                    ['SET k:{i}: {v} EX 3600;GET k:{i}:', 'SCAN 0 COUNT 20', 'KEYS k:{i}:*', 'DBSIZE', 'INFO']),
    'deleted': Subject('Deleted keys', packed(('MSET', 'k{i} x'), ('DEL', 'k{i}')),
                       [OTHER_KEY, 'SCAN 0 COUNT 20;DBSIZE']),
    'idle': Subject('Idle connections', clients('PING'), [OTHER_KEY, 'INFO clients'], CONNECTIONS),
    'blocked': Subject('Clients blocked on other keys', clients('BLPOP k{i} 0', replies=False),
                       ['RPUSH other {v};BLPOP other 1'], CONNECTIONS),
    'watchers': Subject('Clients that WATCH other keys', clients('WATCH k{i}'), [OTHER_KEY], CONNECTIONS),
    'channels': Subject('Other channels', subscriptions('SUBSCRIBE c{i}'), ['PUBLISH other {v}']),
    'patterns': Subject('Patterns of other channels', subscriptions('PSUBSCRIBE c{i}:*'), ['PUBLISH other {v}'],
                        (10, 1000, 8000)),
    'keyspace': Subject('Keyspace subscribers', keyspace_subscribers, [OTHER_KEY], CONNECTIONS),
    'scripts': Subject('Cached scripts', each('SCRIPT LOAD return~{i}'), ['EVAL return~{i} 0'], (10, 1000, 9000)),
    'buckets': Subject('Named buckets', buckets, [OTHER_KEY], (10, 100, 1000)),
}

numbers = itertools.count(10 * SIZES[-1])


def turn(site: Site, operation: str, size: int) -> tuple[float, int]:
    """The CPU time and the number of operations. One command is in flight."""
    meter, count = machine.CpuMeter(processes(site.server)), 0
    before_us, end = meter.read_us(), time.monotonic() + TURN_SECONDS
    while time.monotonic() < end:
        for line in operation.format(i=random.randrange(size), z=size - 1, n=next(numbers), v=value()).split(';'):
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


def measure(sites: list[Site], subject: Subject) -> list[dict[str, Any]]:
    lines: list[Any] = [{'operation': label(one), 'kvd_us': [], 'peer_us': []} for one in subject.operations]
    for before, size in itertools.pairwise((0, *subject.sizes)):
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
    for line in lines:
        ours, theirs = (line[field][-1] / line[field][0] for field in ('kvd_us', 'peer_us'))
        line['ratio'] = round(ours / theirs, 2)
    return lines


def run(bench: Any, row: Any, target: Any) -> None:
    """ROW and TARGET are the functions of rows.py."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for name, subject in SUBJECTS.items():
        if not bench.wants(f'growth_{name}'):
            continue
        bench.up.append(servers.KvdRedisPort(bench.tools, bench.folder))
        bench.up.append(port_cluster.Redis(bench.tools, bench.folder))
        sites = [Site(server) for server in bench.up[-2:]]
        with sites[0].links, sites[1].links:
            sites[1].send([f'CONFIG SET maxclients {CONNECTIONS[-1] + 100}'])
            lines = measure(sites, subject)
        worst = max(line['ratio'] for line in lines)
        goal = target("times Redis's growth", worst, RATIO_MAX)
        bench.emit(row(f'growth_{name}', 'redis 1+2', None, None, [goal], ratio=worst, ratio_of='growth',
                       title=subject.title, sizes=subject.sizes, lines=lines, keys=None, short=False))
        bench.stop(*bench.up[-2:])
