# SPDX-License-Identifier: Apache-2.0
"""The load of compare/open_load.c, with the same output, for the Redis port and for etcd's JSON gateway.

usage: disruption_load.py redis|etcd ADDRESSES CLIENTS RATE HOT_KEYS KEYS END_US

Each client starts at one of the first ADDRESSES. After an error or RETRY_SECONDS without a reply, it moves to the
next address, stays there, and sends the request again. It still takes a late reply to an earlier try: a client that
gave up on those would starve on a cluster that is merely slow.

A try takes an idle connection or opens one, so that none waits behind another.
"""

import asyncio
import base64
import contextlib
import functools
import json
import random
import re
import sys
import time
from collections.abc import Awaitable, Callable

from redis_link import encode

RETRY_SECONDS = 0.5  # half of etcd's election timeout
PAUSE_SECONDS = 0.025  # after an error
GIVE_UP_SECONDS = 10
POLICY = f'a retry follows {RETRY_SECONDS * 1000:.0f} ms without a reply, for up to {GIVE_UP_SECONDS} s'
VALUE_SIZE = 100

Link = tuple[asyncio.StreamReader, asyncio.StreamWriter]
Ask = Callable[[Link], Awaitable[bool]]  # sends one request, the same each time; True if it succeeds
Draw = Callable[[list[int]], Ask]  # chooses some request on one or both keys


def value() -> str:
    return random.randbytes(VALUE_SIZE // 2).hex()


async def redis_succeeded(reader: asyncio.StreamReader) -> bool:
    line = await reader.readuntil(b'\r\n')
    if line.startswith(b'*'):
        return int(line[1:]) >= 0 and all([await redis_succeeded(reader) for _ in range(int(line[1:]))])
    if line.startswith(b'$') and int(line[1:]) >= 0:
        await reader.readexactly(int(line[1:]) + 2)
    return not line.startswith(b'-')


def draw_redis(keys: list[int]) -> Ask:
    commands = random.choice([[f'GET string/{keys[0]}'],
                              [f'SET string/{keys[0]} {value()}'],
                              [f'INCR count/{keys[0]}'],
                              ['MULTI', f'DECR account/{keys[0]}', f'INCR account/{keys[1]}', 'EXEC']])

    async def ask(link: Link) -> bool:
        reader, writer = link
        writer.write(b''.join(encode(*command.split()) for command in commands))
        return all([await redis_succeeded(reader) for _ in commands])
    return ask


def etcd_request(keys: list[int]) -> tuple[str, object]:
    """Puts stand in for the increments and eventual puts that etcd lacks."""
    def encoded(**fields: object) -> dict[str, object]:
        return {name: base64.b64encode(str(field).encode()).decode() for name, field in fields.items()}

    kind = random.choice(['range', 'range', 'put', 'put', 'put', 'txn'])
    if kind == 'range':
        return kind, encoded(key=keys[0]) | {'serializable': random.choice([False, True])}
    if kind == 'put':
        return kind, encoded(key=keys[0], value=value())
    return kind, {'success': [{'requestPut': encoded(key=f'account/{key}', value=value())} for key in keys]}


def draw_etcd(keys: list[int]) -> Ask:
    return functools.partial(ask_etcd, *etcd_request(keys))


async def ask_etcd(kind: str, request: object, link: Link) -> bool:
    reader, writer = link
    body = json.dumps(request)
    writer.write(f'POST /v3/kv/{kind} HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())

    head = await reader.readuntil(b'\r\n\r\n')
    if size := re.search(rb'Content-Length: (\d+)', head):
        await reader.readexactly(int(size[1]))
    else:
        await reader.readuntil(b'\r\n\r\n')  # the end of the chunks
    return head.split()[1] == b'200'


class Client:
    def __init__(self, addresses: list[str], first: int) -> None:
        self.addresses, self.current = addresses, first
        self.idle: list[list[Link]] = [[] for _ in addresses]

    async def try_at(self, index: int, ask: Ask) -> bool:
        """A try that breaks or is cancelled closes its connection."""
        idle = self.idle[index]
        with contextlib.suppress(OSError, EOFError), contextlib.ExitStack() as cleanup:
            host, port = self.addresses[index].split(':')
            link = idle.pop() if idle else await asyncio.open_connection(host, port)
            cleanup.callback(link[1].close)
            succeeded = await ask(link)

            cleanup.pop_all()
            idle.append(link)
            return succeeded
        return False

    async def send(self, ask: Ask, due: float) -> bool:
        tries: set[asyncio.Task[bool]] = set()
        try:
            while time.monotonic() < due + GIVE_UP_SECONDS:
                index = self.current
                tries.add(asyncio.create_task(self.try_at(index, ask)))
                ended, tries = await asyncio.wait(tries, timeout=RETRY_SECONDS, return_when=asyncio.FIRST_COMPLETED)
                if any(one.result() for one in ended):
                    return True

                # Requests that fail at one address together move the client only once.
                if self.current == index:
                    self.current = (index + 1) % len(self.addresses)
                if ended:
                    await asyncio.sleep(PAUSE_SECONDS)
            return False
        finally:
            for one in tries:
                one.cancel()

    async def request(self, ask: Ask, due: float) -> None:
        succeeded = await self.send(ask, due)
        print(round(due * 1e6), round((time.monotonic() - due) * 1e6), int(not succeeded))


async def run(draw: Draw, addresses: list[str], client_count: int, rate: int, hot_keys: int, all_keys: int,
              end_us: int) -> None:
    clients = [Client(addresses, first) for first in range(client_count)]
    due = time.monotonic()
    async with asyncio.TaskGroup() as requests:
        while due < end_us / 1e6:
            await asyncio.sleep(due - time.monotonic())
            keys = random.sample(range(random.choice([hot_keys, all_keys])), 2)
            requests.create_task(random.choice(clients).request(draw(keys), due))
            due += random.expovariate(rate)


if __name__ == '__main__':
    asyncio.run(run({'redis': draw_redis, 'etcd': draw_etcd}[sys.argv[1]], sys.argv[2].split(','),
                    *map(int, sys.argv[3:])))
