# SPDX-License-Identifier: Apache-2.0
"""The rows across regions: latency from each of three regions beside etcd's, and repair over a long link."""

import asyncio
import contextlib
import functools
import json
import os
import threading
import time
import urllib.request
from typing import Any

import servers
import slices

REGIONS = 'abc'
TRIPS_MS = [[0, 20, 70], [20, 0, 90], [70, 90, 0]]
REPAIR_TRIP_MS, KEYS, VALUE_SIZE = 80, 1000, 100


class KvdRegions(servers.Kvd):
    """Its clients are in the region of n1."""

    def __init__(self, tools: Any, folder: str, rtt: str, **variables: str):
        self.options = ['--rtt', rtt]
        super().__init__(tools, folder, **variables)

    def preload(self, keys: int, size: int) -> None:
        self.run(self.bench('get@strong=1', '--preload', '--ops', 1, '--clients', 8, '--inflight', 256,
                            '--keys', keys, '--size', size))


async def carry(source: asyncio.StreamReader, sink: asyncio.StreamWriter, delay_seconds: float) -> None:
    """Passes bytes on after the delay, and then the end of the stream."""
    line: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

    async def take() -> None:
        with contextlib.suppress(OSError):
            while data := await source.read(1 << 16):
                line.put_nowait((time.monotonic() + delay_seconds, data))
        line.put_nowait((0, b''))

    async def give() -> None:
        while (item := await line.get())[1]:
            await asyncio.sleep(item[0] - time.monotonic())
            if not sink.is_closing():
                sink.write(item[1])
        sink.close()
    await asyncio.gather(take(), give())


def caller(writer: asyncio.StreamWriter, pids: list[int]) -> int:
    """The position in PIDS of the process at the other end of a loopback connection."""
    ports = [f'{writer.get_extra_info(end)[1]:04X}' for end in ('peername', 'sockname')]
    with open('/proc/net/tcp', encoding='ascii') as table:
        links = {f'socket:[{row[9]}]' for row in map(str.split, table) if [end[-4:] for end in row[1:3]] == ports}
    for position, pid in enumerate(pids):
        for entry in os.scandir(f'/proc/{pid}/fd'):
            with contextlib.suppress(OSError):
                if os.readlink(entry.path) in links:
                    return position
    raise OSError('the caller has gone')


class EtcdRegions(servers.Etcd):
    """One member in each region, behind a relay. A client asks the member of its own region."""

    def __init__(self, tools: Any, folder: str):
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever, daemon=True)
        self.thread.start()
        self.relays: list[asyncio.Server] = []
        super().__init__(tools, folder)

    def advertised(self, member: int, port: int) -> int:
        start = asyncio.start_server(functools.partial(self.relay, member, port), '127.0.0.1', 0)
        self.relays.append(asyncio.run_coroutine_threadsafe(start, self.loop).result())
        return int(self.relays[-1].sockets[0].getsockname()[1])

    async def relay(self, to: int, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            delay_seconds = TRIPS_MS[caller(writer, self.pids())][to] / 2000
            far_reader, far_writer = await asyncio.open_connection('127.0.0.1', port)
            await asyncio.gather(carry(reader, far_writer, delay_seconds), carry(far_reader, writer, delay_seconds))

    def address(self, member: int) -> str:
        return f'127.0.0.1:{self.client_ports[member]}'

    def lead_from(self, member: int) -> None:
        def ask(address: str, what: str, body: dict[str, str]) -> Any:
            url = f'http://{address}/v3/maintenance/{what}'
            with urllib.request.urlopen(url, json.dumps(body).encode(), timeout=10) as reply:
                return json.load(reply)
        identity = ask(self.address(member), 'status', {})['header']['member_id']
        ask(servers.wait_for('a leader', self.find_leader), 'transfer-leadership', {'targetID': identity})
        servers.wait_for('the new leader', lambda: self.find_leader() == self.address(member))

    def stop(self) -> None:
        async def end() -> None:
            for relay in self.relays:
                relay.close()
            await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()}, return_exceptions=True)
        super().stop()
        asyncio.run_coroutine_threadsafe(end(), self.loop).result()
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()


def one_client(bench: Any, server: Any, operation: str, address: str = '') -> Any:
    load = server.load(operation, 1, 1, KEYS, VALUE_SIZE, bench.plan.seconds, 1000)
    return slices.summary(slices.take(server, [*load[:-1], address] if address else load)[0])


def latency(bench: Any, row: Any, target: Any) -> None:
    for here in (index for index, name in enumerate(REGIONS) if bench.wants(f'regions_put_{name}')):
        second, third = (index for index in range(len(REGIONS)) if index != here)
        trips = TRIPS_MS[here][second], TRIPS_MS[here][third], TRIPS_MS[second][third]
        kvd = bench.start(KvdRegions, keys=KEYS, rtt=','.join(map(str, trips)))
        etcd = bench.start(EtcdRegions, keys=KEYS)
        ours, theirs = one_client(bench, kvd, 'put_strong'), []
        for leader in here, TRIPS_MS[here].index(max(TRIPS_MS[here])):
            etcd.lead_from(leader)
            theirs.append(one_client(bench, etcd, 'put_strong', etcd.address(here)))
        goal = target('round trips to the nearest quorum', ours['p50_us'] / 1000 / min(trips[:2]), 1.25)
        bench.emit(row(f'regions_put_{REGIONS[here]}', 'etcd, leader near', ours, theirs[0], [goal],
                       ratio=ours['p50_us'] / theirs[0]['p50_us'], ratio_of='p50',
                       far_leader_p50_us=theirs[1]['p50_us'], keys=KEYS, short=True))
        bench.stop()


def catch_up_rate(bench: Any, keys: int, **variables: str) -> float:
    """Keys a second, from the moment that a node which missed all of them is back."""
    kvd = bench.start(KvdRegions, keys=1, rtt=str(REPAIR_TRIP_MS), **variables)
    kvctl = [kvd.tools.path('cli/kvctl'), 'dev']
    kvd.run([*kvctl, 'kill', 'n3', '--dir', kvd.dir])
    kvd.preload(keys, VALUE_SIZE)
    kvd.run([*kvctl, 'start', 'n3', '--dir', kvd.dir])
    began = time.monotonic()
    counters = [kvd.tools.path('bench/compare/counters'), kvd.addresses.split(',')[2]]
    servers.wait_for('all keys on n3', lambda: json.loads(kvd.run(counters))['keys'] >= keys, 1200)
    rate = keys / (time.monotonic() - began)
    bench.stop()
    return rate


def repair(bench: Any, row: Any, target: Any) -> None:
    if not bench.wants('regions_repair'):
        return
    keys = bench.plan.keys
    ours, hints = catch_up_rate(bench, keys, KVD_LIMITS_HINTS='1'), catch_up_rate(bench, keys)
    bench.emit(row('regions_repair', 'hints', {'ops': ours}, {'ops': hints},
                   [target('times the rate of hints', ours / hints, 0.5, at_least=True)],
                   ratio=ours / hints, ratio_of='throughput', keys=keys, short=True))


def run(bench: Any, row: Any, target: Any) -> None:
    latency(bench, row, target)
    repair(bench, row, target)
