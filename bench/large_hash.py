# SPDX-License-Identifier: Apache-2.0
"""Reads and writes of random fields of one large hash, on three nodes and on a single Redis."""

import contextlib
from typing import Any

import servers
from harness import Bench, Load, Result
from redis_link import Link, encode
from sample_value import sample_value
from sides import let_rest

FIELDS = 1000000
FILL_FIELDS = 1000  # in one command
FIELD_SIZE = 84  # as peerload's {field}; with its name, 100 bytes

# As peerload's --command takes them. The reads come first, so that no compaction of the writes counts for them.
COMMANDS = {'HGET': 'HGET hash {key}', 'HSET': 'HSET hash {key} {field}'}


def fill(those: list[Any], fields: int) -> None:
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(contextlib.closing(Link(server.address))) for server in those]
        for first in range(0, fields, FILL_FIELDS):
            numbers = range(first, min(fields, first + FILL_FIELDS))
            words = [word for number in numbers for word in (f'bench/{number:010}', sample_value(FIELD_SIZE))]
            command = encode('HSET', 'hash', *words)

            for link in links:
                if (reply := link.ask(command)).startswith(b'-'):
                    raise RuntimeError(f'HSET failed: {reply.decode()}')


def measure(bench: Bench) -> Result:
    fields = bench.plan.scaled(FIELDS)
    sides = {'kvd': bench.start(servers.KvdRedisPort), **bench.start_baselines(servers.Redis, replicas=0)}
    fill(list(sides.values()), fields)
    let_rest(bench.plan.reclaim_seconds, sides['kvd'])

    def sending(server: Any, command: str) -> Load:
        return Load(server, lambda: servers.with_options(bench.load(server, 'put', fields).argv(),
                                                         '--command', command))

    rows = {row: bench.compare(**{name: sending(server, command) for name, server in sides.items()})
            for row, command in COMMANDS.items()}
    return Result(rows, f'{fields:,} fields')
