# SPDX-License-Identifier: Apache-2.0
"""Whether kvctl archive keeps up with a load, and what it takes for that."""

import datetime
import itertools
import json
import os
import subprocess
import time

import machine
import servers
from harness import VALUE_SIZE, Bench, Result

KEYS = 1000000
LOAD_SECONDS = 20
INTERVAL_SECONDS = 1


def time_of(line: bytes) -> float:
    return datetime.datetime.fromisoformat(json.loads(line)['time']).timestamp()


def keeping_up(bench: Bench, operation: str, clients: int, depth: int) -> Result:
    """A mark ends only when the archiver has all changes before it, so the time between marks shows any lag."""
    kvd, seconds = bench.start(servers.Kvd, 1), bench.plan.scaled(LOAD_SECONDS)
    key_file = os.path.join(kvd.dir, 'key')
    servers.write_key(key_file)

    argv = [bench.tools.path('cli/kvctl'), 'archive', 'run', f'file://{kvd.dir}/archive', '-e', kvd.addresses,
            '--interval', f'{INTERVAL_SECONDS}s', '--encryption-key-file', key_file, '-o', 'jsonl']
    with subprocess.Popen(argv, stdout=subprocess.PIPE, env=kvd.environment()) as archiver:
        try:
            assert archiver.stdout
            marks = [archiver.stdout.readline()]
            meters = machine.CpuMeter([archiver.pid]), machine.CpuMeter(kvd.pids())
            before_us = [meter.read_us() for meter in meters]

            load = kvd.load(operation, clients, depth, KEYS, VALUE_SIZE, seconds, bench.plan.interval_ms)
            puts, ended = servers.answered(kvd.run(load)), time.time()
            while marks[-1] and time_of(marks[-1]) < ended:
                marks.append(archiver.stdout.readline())
            if not marks[-1]:
                raise RuntimeError('the archiver has ended')

            archiver_us, nodes_us = ((meter.read_us() - start) / puts for meter, start in zip(meters, before_us))
            memory = machine.peak_resident_mib(archiver.pid)
        finally:
            archiver.terminate()

    longest = max(later - earlier for earlier, later in itertools.pairwise(map(time_of, marks)))
    rows = {'puts_per_second': puts / seconds, 'longest_seconds_between_marks': longest,
            'archiver_cpu_us': archiver_us, 'nodes_cpu_us': nodes_us, 'archiver_mib': memory}
    return Result({name: round(value, 1) for name, value in rows.items()})


def strong_puts(bench: Bench) -> Result:
    return keeping_up(bench, 'put_strong', clients=64, depth=1)


def bulk_load(bench: Bench) -> Result:
    return keeping_up(bench, 'put_eventual', clients=16, depth=64)
