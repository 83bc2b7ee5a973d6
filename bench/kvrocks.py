# SPDX-License-Identifier: Apache-2.0
"""Compares the CPU time for a Redis command on three kvd nodes with that on a Kvrocks primary with two replicas."""

import statistics
import subprocess
import time
from typing import Any, NamedTuple

import machine
import servers
from harness import Bench, Figures, Plan, Result

KEYS = 50000
CLIENTS = 32
VALUE = 'v' * 100
KEY = 'key:__rand_int__'  # redis-benchmark puts a number of twelve digits there
TAIL_SECONDS = 0.5  # in which replicas catch up


class Workload(NamedTuple):
    title: str
    command: list[str]
    commands_a_turn: int
    depth: int = 1


WORKLOADS = [
    Workload('`GET`', ['GET', KEY], 10000),
    Workload('`MGET` of 10 keys', ['MGET', *[KEY] * 10], 5000),
    Workload('`MGET` of 10 absent keys', ['MGET', *(f'absent{i}:__rand_int__' for i in range(10))], 5000),
    Workload('`SET`', ['SET', KEY, VALUE], 5000),
    Workload('`SET`, 16 pipelined', ['SET', KEY, VALUE], 10000, depth=16),
    Workload('`HSET`', ['HSET', 'hash:__rand_int__', 'field', VALUE], 5000),
    Workload('`ZADD` to one set', ['ZADD', 'ranking', '__rand_int__', 'member:__rand_int__'], 5000),
    Workload('`MSET` of 10 keys', ['MSET', *[KEY, VALUE] * 10], 1000),
]


def fill(server: Any, keys: int) -> None:
    host, port = server.address.split(':')
    commands = ''.join(f'SET key:{n:012} {VALUE}\r\n' for n in range(keys))
    subprocess.run(['redis-cli', '-h', host, '-p', port, '--pipe'], input=commands.encode(), check=True,
                   capture_output=True)


def cpu_us(plan: Plan, server: Any, workload: Workload) -> float:
    """For one command. redis-benchmark fails on an error reply."""
    host, port = server.address.split(':')
    count = plan.scaled(workload.commands_a_turn)
    used = machine.CpuMeter(server.pids())
    before_us = used.read_us()

    server.run(['redis-benchmark', '-h', host, '-p', port, '-q', '-c', str(CLIENTS), '-r', str(plan.scaled(KEYS)),
                '-n', str(count), '-P', str(workload.depth), *workload.command])
    time.sleep(TAIL_SECONDS)
    return float(used.read_us() - before_us) / count


def compare(plan: Plan, sides: dict[str, Any], workload: Workload) -> dict[str, Figures]:
    found: dict[str, list[float]] = {name: [] for name in sides}
    for name in plan.turns(sides):
        found[name].append(cpu_us(plan, sides[name], workload))
    return {name: {'cpu_us': round(statistics.median(figures), 1)} for name, figures in found.items()}


def measure(bench: Bench) -> Result:
    keys = bench.plan.scaled(KEYS)
    sides = {'kvd': bench.start(servers.KvdRedisPort), **bench.start_baselines(servers.Kvrocks)}
    for server in sides.values():
        fill(server, keys)

    rows = {workload.title: compare(bench.plan, sides, workload) for workload in WORKLOADS}
    return Result(rows, f'{keys:,} keys')
