# SPDX-License-Identifier: Apache-2.0
"""The load of compare/open_load.c, with the same output, for the Redis port and for etcd's JSON gateway.

usage: disruption_load.py redis|etcd ADDRESSES RATE HOT_KEYS KEYS END_US

A request takes an idle connection or opens one, so that none waits behind another. Nothing is retried.
"""

import asyncio
import base64
import json
import random
import re
import sys
import time
from collections.abc import Awaitable, Callable

from redis_link import encode

TIMEOUT_SECONDS = 10  # above etcd's own
VALUE_SIZE = 100

Link = tuple[asyncio.StreamReader, asyncio.StreamWriter]
Ask = Callable[[Link, list[int]], Awaitable[bool]]  # makes some request on one or both keys; True if that succeeds


def value() -> str:
    return random.randbytes(VALUE_SIZE // 2).hex()


async def redis_succeeded(reader: asyncio.StreamReader) -> bool:
    line = await reader.readuntil(b'\r\n')
    if line.startswith(b'*'):
        return int(line[1:]) >= 0 and all([await redis_succeeded(reader) for _ in range(int(line[1:]))])
    if line.startswith(b'$') and int(line[1:]) >= 0:
        await reader.readexactly(int(line[1:]) + 2)
    return not line.startswith(b'-')


async def ask_redis(link: Link, keys: list[int]) -> bool:
    reader, writer = link
    commands = random.choice([[f'GET string/{keys[0]}'],
                              [f'SET string/{keys[0]} {value()}'],
                              [f'INCR count/{keys[0]}'],
                              ['MULTI', f'DECR account/{keys[0]}', f'INCR account/{keys[1]}', 'EXEC']])
    writer.write(b''.join(encode(*command.split()) for command in commands))
    return all([await redis_succeeded(reader) for _ in commands])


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


async def ask_etcd(link: Link, keys: list[int]) -> bool:
    reader, writer = link
    kind, request = etcd_request(keys)
    body = json.dumps(request)
    writer.write(f'POST /v3/kv/{kind} HTTP/1.1\r\nHost: etcd\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())

    head = await reader.readuntil(b'\r\n\r\n')
    if size := re.search(rb'Content-Length: (\d+)', head):
        await reader.readexactly(int(size[1]))
    else:
        await reader.readuntil(b'\r\n\r\n')  # the end of the chunks
    return head.split()[1] == b'200'


async def request(ask: Ask, address: str, idle: list[Link], keys: list[int], due: float) -> None:
    link, succeeded = None, False
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            host, port = address.split(':')
            link = idle.pop() if idle else await asyncio.open_connection(host, port)
            succeeded = await ask(link, keys)
            idle.append(link)
    except (OSError, EOFError):
        if link:
            link[1].close()
    print(round(due * 1e6), round((time.monotonic() - due) * 1e6), int(not succeeded))


async def run(ask: Ask, addresses: list[str], rate: int, hot_keys: int, all_keys: int, end_us: int) -> None:
    idle: dict[str, list[Link]] = {address: [] for address in addresses}
    due = time.monotonic()
    async with asyncio.TaskGroup() as requests:
        while due < end_us / 1e6:
            await asyncio.sleep(due - time.monotonic())
            address = random.choice(addresses)
            keys = random.sample(range(random.choice([hot_keys, all_keys])), 2)
            requests.create_task(request(ask, address, idle[address], keys, due))
            due += random.expovariate(rate)


if __name__ == '__main__':
    asyncio.run(run({'redis': ask_redis, 'etcd': ask_etcd}[sys.argv[1]], sys.argv[2].split(','),
                    *map(int, sys.argv[3:])))
