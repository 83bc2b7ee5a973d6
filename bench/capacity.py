# SPDX-License-Identifier: Apache-2.0
"""The table of capacity: an idle node's memory, catch-up after an outage, a node that joins, and overload."""

import json
import os
import random
import time
import urllib.request
from collections.abc import Callable
from typing import Any

import machine
import overload
import servers
from harness import VALUE_SIZE, Bench, Result
from sample_value import sample_value
from sides import let_rest

KEYS = 500000
SMALL_CACHES = servers.caches('8MiB')  # stand in for a data set that is much larger than memory
POLL_SECONDS = 0.25
PATIENCE_SECONDS = 180


def write_rows(path: str, keys: int) -> None:
    """For kvctl load."""
    draw = random.Random(1)
    with open(path, 'w', encoding='ascii') as file:
        file.writelines(f'bench/{i:010}\t{sample_value(VALUE_SIZE, draw)}\n' for i in range(keys))


def meter(kvd: Any, name: str, *nodes: str) -> Callable[[], float]:
    """Returns a function that adds up all series of a metric on NODES."""
    addresses = [one['http_address'] for one in json.loads(kvd.dev('ls', '-o', 'json')) if one['name'] in nodes]

    def read(address: str) -> float:
        with urllib.request.urlopen(f'http://{address}/metrics', timeout=10) as response:
            lines = response.read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith((name + ' ', name + '{')))
    return lambda: sum(map(read, addresses))


def idle_mib(bench: Bench) -> float:
    kvd = bench.start(servers.Kvd, 1, nodes=1)
    let_rest(bench.plan.quiet_seconds, kvd)

    resident = machine.resident_bytes(kvd.pids()[0])
    bench.stop(kvd)
    return float(resident) / (1 << 20)


def catch_up(kvd: Any, keys: int) -> float:
    """A node misses one write of every key and returns. Keys a second, from the first delivered hint on."""
    rows = os.path.join(kvd.dir, 'rows.tsv')
    write_rows(rows, keys)
    kvd.kvctl('load', rows, '-c', 'eventual')

    kvd.dev('kill', 'n3')
    kvd.kvctl('load', rows, '-c', 'eventual')
    pending = meter(kvd, 'kvd_hints_pending', 'n1', 'n2')
    servers.wait_for('a hint for every key', lambda: pending() >= keys, 20)  # each follows a timeout

    missed = pending()
    kvd.dev('start', 'n3')
    started = began = time.monotonic()
    while (left := pending()) > 0:
        if left >= missed:
            began = time.monotonic()
        if time.monotonic() > started + PATIENCE_SECONDS:
            raise RuntimeError(f'hints are still pending after {PATIENCE_SECONDS} s')
        time.sleep(POLL_SECONDS)
    return keys / (time.monotonic() - began)


def join(kvd: Any) -> float:
    """The keys that a fourth node receives, for each second of kvctl dev add."""
    began = time.monotonic()
    kvd.dev('add')
    seconds = time.monotonic() - began
    return meter(kvd, 'kvd_keys', 'n4')() / seconds


def measure(bench: Bench) -> Result:
    keys = bench.plan.scaled(KEYS)
    rows = {'idle_mib': idle_mib(bench)}

    kvd = bench.start(servers.Kvd, 0, VALUE_SIZE, **SMALL_CACHES)
    rows['catch_up'] = catch_up(kvd, keys)
    let_rest(bench.plan.quiet_seconds, kvd)
    rows['join'] = join(kvd)
    bench.stop(kvd)

    rows['goodput_percent'] = 100 * overload.share_of_peak(bench)
    return Result({name: round(value, 1) for name, value in rows.items()}, f'{keys:,} keys')
