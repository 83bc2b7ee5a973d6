# SPDX-License-Identifier: Apache-2.0
"""The rows of contention at a distance: Redis clients increment the same two keys on nodes 30 ms apart."""

import asyncio
import concurrent.futures
import contextlib
import functools
import json
import os
import threading
import time
from typing import Any

import redis_link
import servers

DELAY_SECONDS = 0.03  # each way
NODES = 3
CLIENTS = 4, 16, 64


async def carry(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
    """Passes bytes on after the delay, and then the end of the stream."""
    line: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def take() -> None:
        with contextlib.suppress(OSError):
            while data := await source.read(1 << 16):
                line.put_nowait((time.monotonic() + DELAY_SECONDS, data))
        line.put_nowait((0, b''))

    async def give() -> None:
        while (item := await line.get())[1]:
            await asyncio.sleep(item[0] - time.monotonic())
            if not sink.is_closing():
                sink.write(item[1])
        sink.close()
    await asyncio.gather(take(), give())


class DistantKvd(servers.Server):
    """Three nodes, each of which advertises a proxy that delays both directions as its peer address."""

    name = 'kvd-distant'

    def __init__(self, tools: Any, folder: str):
        super().__init__(tools, folder)
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()
        self.proxies = [asyncio.run_coroutine_threadsafe(asyncio.start_server(
            functools.partial(self.relay, node), '127.0.0.1', 0), self.loop).result() for node in range(NODES)]

    async def relay(self, node: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            far_reader, far_writer = await asyncio.open_connection(*self.address(node, 'peer').split(':'))
            await asyncio.gather(carry(reader, far_writer), carry(far_reader, writer))

    def address(self, node: int, kind: str) -> str:
        with open(os.path.join(self.dir, f'n{node}', 'addresses'), encoding='utf-8') as file:
            return dict(line.strip().split('=') for line in file)[kind]

    def preload(self, keys: int, size: int) -> None:
        """Forms the cluster, and waits until each node commits."""
        peers = [f'127.0.0.1:{proxy.sockets[0].getsockname()[1]}' for proxy in self.proxies]
        for node, peer in enumerate(peers):
            path = os.path.join(self.dir, f'n{node}.yaml')
            listen = {'client': '127.0.0.1:0', 'peer': '127.0.0.1:0', 'redis': '127.0.0.1:0', 'http': 'off'}
            with open(path, 'w', encoding='utf-8') as file:
                json.dump({'node': {'name': f'n{node}', 'data_dir': f'n{node}'}, 'advertise': {'peer': peer},
                           'listen': listen}, file)
            self.spawn([self.tools.path('server/kvd'), '--config', os.path.abspath(path)], env=self.environment())
        servers.wait_for('the nodes', lambda: all(self.address(node, 'redis') for node in range(NODES)))
        for words in ['cluster', 'init', *peers], ['bucket', 'create', 'redis', '--strong-writes', '-c', 'strong']:
            self.run([self.tools.path('cli/kvctl'), '-e', self.address(0, 'client'), '--timeout', '30s', *words])
        for node in range(NODES):
            with contextlib.closing(redis_link.Link(self.address(node, 'redis'))) as link:
                servers.wait_for('a commit', lambda: link.ask(redis_link.encode('MSET', 'a', 0, 'b', 0)) == b'+OK')

    def stop(self) -> None:
        async def end() -> None:
            for proxy in self.proxies:
                proxy.close()
            await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()}, return_exceptions=True)
        super().stop()
        asyncio.run_coroutine_threadsafe(end(), self.loop).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()


class Turns:
    """What a number of clients achieved over all their turns."""

    def __init__(self, kvd: DistantKvd, clients: int):
        self.kvd, self.commits, self.errors, self.seconds = kvd, [0] * clients, [0] * clients, 0.0
        self.took_us: list[float] = []

    def increment(self, client: int, keys: list[str], end: float) -> None:
        commands = [['MULTI'], *(['INCR', key] for key in keys), ['EXEC']]
        request = b''.join(redis_link.encode(*command) for command in commands)
        with contextlib.closing(redis_link.Link(self.kvd.address(client % NODES, 'redis'))) as link:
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
        with contextlib.closing(redis_link.Link(self.kvd.address(0, 'redis'))) as link:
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
