# SPDX-License-Identifier: Apache-2.0
"""The rows of contention at a distance: Redis clients increment the same two keys on nodes 30 ms apart."""

import concurrent.futures
import contextlib
import os
import time
from typing import Any

import redis_link
import regions
import servers

ROUND_TRIP_MS = 60
NODES = 3
CLIENTS = 4, 16, 64


class DistantKvd(regions.KvdRegions):
    """Its clients use the Redis ports, which are not delayed."""

    def __init__(self, tools: Any, folder: str):
        super().__init__(tools, folder, str(ROUND_TRIP_MS))
        with open(os.path.join(self.dir, 'redis'), encoding='utf-8') as file:
            self.ports = file.read().split()

    def preload(self, keys: int, size: int) -> None:
        """Waits until each node commits."""
        for port in self.ports:
            with contextlib.closing(redis_link.Link(port)) as link:
                servers.wait_for('a commit', lambda: link.ask(redis_link.encode('MULTI') + redis_link.encode(
                    'SET', 'a', 0) + redis_link.encode('EXEC'), 3) == [b'+OK'])


class Turns:
    """What a number of clients achieved over all their turns."""

    def __init__(self, kvd: DistantKvd, clients: int):
        self.kvd, self.commits, self.errors, self.seconds = kvd, [0] * clients, [0] * clients, 0.0
        self.took_us: list[float] = []

    def increment(self, client: int, keys: list[str], end: float) -> None:
        commands = [['MULTI'], *(['INCR', key] for key in keys), ['EXEC']]
        request = b''.join(redis_link.encode(*command) for command in commands)
        with contextlib.closing(redis_link.Link(self.kvd.ports[client % NODES])) as link:
            while (began := time.monotonic()) < end:
                if isinstance(link.ask(request, len(commands)), list):
                    self.commits[client] += 1
                    self.took_us.append((time.monotonic() - began) * 1e6)
                else:
                    self.errors[client] += 1

    def run(self, seconds: int) -> None:
        """A turn lasts until its last reply, and has keys of its own."""
        keys = [os.urandom(8).hex() for _ in range(2)]
        before, began, clients = sum(self.commits), time.monotonic(), len(self.commits)
        with concurrent.futures.ThreadPoolExecutor(clients) as pool:
            list(pool.map(lambda client: self.increment(client, keys, began + seconds), range(clients)))
        self.seconds += time.monotonic() - began
        with contextlib.closing(redis_link.Link(self.kvd.ports[0])) as link:
            counters = link.ask(redis_link.encode('MGET', *keys))
        if not any(self.errors) and counters != [b'%d' % (sum(self.commits) - before)] * 2:
            raise RuntimeError(f'the counters are {counters} after {sum(self.commits) - before} commits')

    def summary(self) -> dict[str, float]:
        return {**redis_link.latencies(self.took_us), 'ops': sum(self.commits) / self.seconds,
                'errors': sum(self.errors)}


def run(bench: Any, row: Any, target: Any) -> None:
    wanted = [clients for clients in CLIENTS if bench.wants(f'txn_distant_{clients}')]
    if not wanted:
        return
    kvd = bench.start(DistantKvd, keys=2)
    turns = {clients: Turns(kvd, clients) for clients in (1, *wanted)}
    for clients in (*turns, *reversed(turns)):
        turns[clients].run(bench.plan.seconds)
    one = turns[1].summary()
    for clients in wanted:
        many, commits = turns[clients].summary(), turns[clients].commits
        ratio = many['ops'] / one['ops']
        bench.emit(row(f'txn_distant_{clients}', 'one client', many, one, [
            target("times one client's rate", ratio, 0.5, at_least=True),
            target("the slowest client's share", min(commits) * clients / sum(commits), 0.25, at_least=True),
            target('failed transactions', many['errors'], 0)],
            ratio=ratio, ratio_of='throughput', keys=2, short=True))
    bench.stop()
