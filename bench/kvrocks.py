#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares the CPU time for a Redis command on three kvd nodes with that on a Kvrocks primary with two replicas.

Needs kvrocks and redis-benchmark in PATH. docs/reference/benchmarks.md has the method.
"""

import argparse
import contextlib
import json
import re
import shutil
import statistics
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple

import machine
import report
import run
import servers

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
    Workload('`GET`, 16 pipelined', ['GET', KEY], 40000, depth=16),
    Workload('`MGET` of 10 keys', ['MGET', *[KEY] * 10], 5000),
    Workload('`MGET` of 10 absent keys', ['MGET', *(f'absent{i}:__rand_int__' for i in range(10))], 5000),
    Workload('`SET`', ['SET', KEY, VALUE], 5000),
    Workload('`SET`, 16 pipelined', ['SET', KEY, VALUE], 10000, depth=16),
    Workload('`INCR`', ['INCR', 'count:__rand_int__'], 5000),
    Workload('`HSET`', ['HSET', 'hash:__rand_int__', 'field', VALUE], 5000),
    Workload('`ZADD` to one set', ['ZADD', 'ranking', '__rand_int__', 'member:__rand_int__'], 5000),
    Workload('`MSET` of 10 keys', ['MSET', *[KEY, VALUE] * 10], 1000),
]


def fill(server: Any) -> None:
    host, port = server.address.split(':')
    commands = ''.join(f'SET key:{n:012} {VALUE}\r\n' for n in range(KEYS))
    subprocess.run(['redis-cli', '-h', host, '-p', port, '--pipe'], input=commands.encode(), check=True,
                   capture_output=True)


def cpu_us(server: Any, workload: Workload) -> float:
    """For one command. redis-benchmark fails on an error reply."""
    host, port = server.address.split(':')
    used = machine.CpuMeter(server.pids())
    before_us = used.read_us()

    server.run(['redis-benchmark', '-h', host, '-p', port, '-q', '-c', str(CLIENTS), '-r', str(KEYS),
                '-n', str(workload.commands_a_turn), '-P', str(workload.depth), *workload.command])
    time.sleep(TAIL_SECONDS)
    return float(used.read_us() - before_us) / workload.commands_a_turn


def compare(kvd: Any, kvrocks: Any, workload: Workload, turns: int) -> dict[str, float]:
    sides = {'kvd_cpu_us': kvd, 'peer_cpu_us': kvrocks}
    found: dict[str, list[float]] = {name: [] for name in sides}
    for turn in range(turns):
        for name in sorted(sides, reverse=turn % 2 == 1):
            found[name].append(cpu_us(sides[name], workload))
    return {name: round(statistics.median(figures), 1) for name, figures in found.items()}


def describe(build: Path) -> dict[str, Any]:
    options = json.loads((build / 'meson-info/intro-buildoptions.json').read_text())
    version = subprocess.check_output(['kvrocks', '--version'], text=True)
    return {'build': run.build_name(), **machine.settings(), 'keys': KEYS,
            'kvrocks': re.findall(r'\d+\.\d+\.\d+', version)[0],
            'asserts': any(option['name'] == 'verify_asserts' and option['value'] for option in options)}


def measure(build: Path, turns: int) -> dict[str, dict[str, float]]:
    tools = run.Tools(build)
    with tempfile.TemporaryDirectory(prefix='bench-', dir=build) as folder, contextlib.ExitStack() as stack:
        kvd = servers.KvdRedisPort(tools, folder)
        stack.callback(kvd.stop)
        kvrocks = servers.Kvrocks(tools, folder, replicas=2)
        stack.callback(kvrocks.stop)

        fill(kvd)
        fill(kvrocks)
        rows = {workload.title: compare(kvd, kvrocks, workload, turns) for workload in WORKLOADS}
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(prog='scripts/bench --kvrocks', description=__doc__)
    parser.add_argument('build', type=Path, help=argparse.SUPPRESS)
    parser.add_argument('--turns', type=int, default=5, metavar='N', help='of each side, for each command')
    parser.add_argument('--save', action='store_true', help='rewrite that part of docs/reference/benchmarks.md')
    arguments = parser.parse_args()
    if not shutil.which('kvrocks'):
        parser.error('put kvrocks into PATH, or install micromamba, which then fetches it')

    build = arguments.build.resolve()
    results = {'about': describe(build) | {'turns': arguments.turns}, 'rows': measure(build, arguments.turns)}
    print(report.kvrocks(results), end='')
    if arguments.save:
        Path(report.KVROCKS).write_text(json.dumps(results, indent=1) + '\n')
        report.write()


if __name__ == '__main__':
    main()
