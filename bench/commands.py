# SPDX-License-Identifier: Apache-2.0
"""The latency of single commands on 10, 1,000 and 1,000,000 items, on three nodes and on Valkey with two replicas.

A command's cost should follow what it touches, so a row that touches the same at each size should stay level.
Each row of kvd also has its ratio to an HSET in a hash of that size, which a small write should keep below 1.5.
"""

import contextlib
import itertools
import statistics
import time
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

import servers
from harness import Bench, Result
from redis_link import Link, encode
from sides import let_rest

SIZES = 10, 1000, 1000000
FILL_ITEMS = 1000  # in one command
TURN_CALLS, TURN_SECONDS = 50, 0.25  # a turn ends at the first of these
ROW_PLACES = 1000  # they lie about a kilometre apart, so a search finds as many in a large set as in a small one
NEAR = 'FROMLONLAT 0.05 0 BYRADIUS 3 km'


class Command(NamedTuple):
    text: str  # {item} is one that exists, and {new} differs in each call
    size_max: int = SIZES[-1]  # beyond it, the command passes a limit of kvd


COMMANDS = {
    'HSET': Command('HSET hash {item} {new}'),
    'HEXPIRE': Command('HEXPIRE timed 9{new} FIELDS 1 {item}'),
    'HTTL': Command('HTTL timed FIELDS 1 {item}'),
    'HSETEX': Command('HSETEX timed EX 3600 FIELDS 1 {item} {new}'),
    'HGETEX': Command('HGETEX timed EX 9{new} FIELDS 1 {item}'),
    'HLEN, with expiry': Command('HLEN timed'),
    'PFADD': Command('PFADD counter {new}'),
    'PFCOUNT': Command('PFCOUNT counter'),
    'PFMERGE': Command('PFMERGE union counter'),
    'GEOADD': Command('GEOADD places 1 1.{new} moving'),
    'GEOPOS': Command('GEOPOS places {item}'),
    'GEODIST': Command('GEODIST places {item} 0'),
    'GEOSEARCH': Command(f'GEOSEARCH places {NEAR} ASC WITHDIST'),
    'GEOSEARCH ANY': Command('GEOSEARCH places FROMLONLAT 0 0 BYRADIUS 2000 km COUNT 5 ANY'),
    'GEOSEARCHSTORE': Command(f'GEOSEARCHSTORE near places {NEAR}'),
    'ZRANK WITHSCORE': Command('ZRANK places {item} WITHSCORE'),
    'HSCAN NOVALUES': Command('HSCAN hash 0 NOVALUES'),
    'OBJECT ENCODING': Command('OBJECT ENCODING hash'),
    'MSETEX, two keys': Command('MSETEX 2 a {new} b {new} EX 3600'),
    'SORT, five unsorted': Command('SORT list BY nosort LIMIT 3 5 GET weight:*'),
    'SORT, all items': Command('SORT list DESC LIMIT 0 5'),
    'SORT BY, all items': Command('SORT list BY weight:* LIMIT 0 5', size_max=1000),
    'COPY, all items': Command('COPY list twin REPLACE'),
    'RANDOMKEY': Command('RANDOMKEY'),
}

FILLS: dict[str, Callable[[int], Iterable[Any]]] = {
    'HSET hash': lambda n: (n, n),
    'HSET timed': lambda n: (n, n),
    'PFADD counter': lambda n: (n,),
    'GEOADD places': lambda n: (n % ROW_PLACES / 100, n // ROW_PLACES / 100, n),
    'RPUSH list': lambda n: (n,),
    'MSET': lambda n: (f'weight:{n}', -n),
}


def ask(link: Link, command: bytes) -> None:
    reply = link.ask(command)
    if isinstance(reply, bytes) and reply.startswith(b'-'):
        raise RuntimeError(f'{command[:60]!r} failed: {reply.decode()}')


def grow(links: Iterable[Link], old_size: int, size: int) -> None:
    for first, (start, words_of) in itertools.product(range(old_size, size, FILL_ITEMS), FILLS.items()):
        items = range(first, min(size, first + FILL_ITEMS))
        command = encode(*start.split(), *(word for n in items for word in words_of(n)))
        for link in links:
            ask(link, command)


def take_turn(link: Link, command: Command, size: int, numbers: Iterable[int]) -> list[float]:
    """The latencies, in microseconds."""
    times, until = [], time.monotonic() + TURN_SECONDS
    for number in itertools.islice(numbers, TURN_CALLS):
        request = encode(*command.text.format(item=number * 7919 % size, new=f'{number:08}'[::-1]).split())
        began = time.monotonic()
        ask(link, request)
        times.append((time.monotonic() - began) * 1e6)
        if time.monotonic() > until:
            break
    return times


def compare(bench: Bench, links: dict[str, Link], size: int, numbers: Iterable[int]) -> dict[str, Any]:
    commands = {row: command for row, command in COMMANDS.items() if size <= command.size_max}
    times: dict[tuple[str, str], list[float]] = {each: [] for each in itertools.product(commands, links)}
    for row, side in bench.plan.turns(times):
        times[row, side] += take_turn(links[side], commands[row], size, numbers)

    p50_us = {each: statistics.median(taken) for each, taken in times.items()}
    rows = {row: {side: {'p50_us': round(p50_us[row, side])} for side in links} for row in commands}
    return {row: {**sides, 'kvd': {**sides['kvd'], 'hsets': round(p50_us[row, 'kvd'] / p50_us['HSET', 'kvd'], 2)}}
            for row, sides in rows.items()}


def measure(bench: Bench) -> Result:
    sides = {'kvd': bench.start(servers.KvdRedisPort), **bench.start_baselines(servers.Valkey)}
    sizes = [*SIZES[:-1], bench.plan.scaled(SIZES[-1])]
    figures, numbers = {}, itertools.count()
    with contextlib.ExitStack() as stack:
        links = {name: stack.enter_context(contextlib.closing(Link(side.address))) for name, side in sides.items()}
        for old_size, size in itertools.pairwise([0, *sizes]):
            grow(links.values(), old_size, size)
            let_rest(bench.plan.quiet_seconds, sides['kvd'])
            figures[size] = compare(bench, links, size, numbers)

    return Result({f'{row} of {size:,}': figures[size][row]
                   for row, size in itertools.product(COMMANDS, sizes) if row in figures[size]}, 'one client')
