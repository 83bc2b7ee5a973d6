#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Compares two builds on data beyond the caches: store reads, CPU, rates and latency, also on slow disks.

usage: uncached.py OLD NEW [ROW]... [--seconds N] [--rounds N] [--keys N] [--size BYTES]

OLD and NEW are build directories with server/kvd. NEW also has cli/kvctl, and in bench/compare/ counters,
slow_reads.so and, for the Redis rows, peerload. A cluster of each serves the same load in turns.
CPU leaves out flushes and compactions.
"""

import argparse
import contextlib
import json
import os
import statistics
import struct
import tempfile
from typing import Any, NamedTuple

import machine
import servers
import slices

ROUND = 0, 1, 1, 0
HOT_KEYS = 1000
INTERVAL_MS = 250
WARM_UPS_MAX = 30


class Row(NamedTuple):
    operation: str
    clients: int = 64
    read_us: tuple[int, int, int] = (0, 0, 0)  # of each node's disk
    redis: bool = False
    hot: bool = False


ROWS = {
    'get': Row('get_strong'),
    'get_eventual': Row('get_eventual'),
    'get_hot': Row('get_strong', hot=True),
    'get_alone': Row('get_strong', clients=1),
    'get_slow_disks': Row('get_strong', read_us=(1000, 1000, 1000)),
    'get_one_slow_disk': Row('get_strong', clients=1, read_us=(5000, 0, 0)),
    'redis_get': Row('get', redis=True),
    'put_one_slow_disk': Row('put_strong', clients=1, read_us=(1000, 0, 0)),
    'put_alone': Row('put_strong', clients=1),
    'put': Row('put_strong'),
    'redis_set': Row('put', redis=True),
}


def start(build: str, folder: str, options: argparse.Namespace) -> Any:
    tools = servers.Tools(options.new)
    return servers.KvdRedisPort(tools, folder, KVD=servers.Tools(build).path('server/kvd'), KV_SLOW_READS=folder,
                                LD_PRELOAD=tools.path('bench/compare/slow_reads.so'),
                                KVD_STORAGE_CACHE_SIZE='8MiB', KVD_STORAGE_RECORD_CACHE_SIZE='2MiB')


def fill(cluster: Any, rows: list[Row], options: argparse.Namespace) -> None:
    """Writes the keys, and reads them until no more partitions get digests."""
    if not all(row.redis for row in rows):
        servers.Kvd.preload(cluster, options.keys, options.size)
    if any(row.redis for row in rows):
        cluster.preload(options.keys, options.size)

    ready = None
    for _ in range(WARM_UPS_MAX):
        cluster.run(cluster.bench('get@strong=1', '--ops', options.keys // 4, '--inflight', 16,
                                  '--keys', options.keys))
        before, ready = ready, cluster.counters().get('digests_ready', 0)
        if ready == before:
            return


def set_disks(cluster: Any, read_us: tuple[int, int, int]) -> None:
    for pid, us in zip(cluster.pids(), read_us):
        with open(os.path.join(cluster.variables['KV_SLOW_READS'], str(pid)), 'r+b') as file:
            file.write(struct.pack('I', us))


def turn(cluster: Any, row: Row, options: argparse.Namespace) -> dict[str, float]:
    load: Any = servers.KvdRedisPort.load if row.redis else servers.Kvd.load
    argv = load(cluster, row.operation, row.clients, 1, HOT_KEYS if row.hot else options.keys, options.size,
                options.seconds, INTERVAL_MS)
    pids, reads = cluster.pids(), cluster.counters()['disk_reads']
    everything, background = machine.CpuMeter(pids), machine.CpuMeter(pids, named=slices.BACKGROUND_THREADS)
    began_us = everything.read_us() - background.read_us()

    set_disks(cluster, row.read_us)
    output = cluster.run(argv)
    set_disks(cluster, (0, 0, 0))

    cpu_us, count = everything.read_us() - background.read_us() - began_us, servers.answered(output)
    latencies = [pair for line in output.splitlines() for one in json.loads(line)['operations']
                 for pair in one.get('histogram', [])]
    return {'reads': (cluster.counters()['disk_reads'] - reads) / count, 'CPU us': cpu_us / count,
            'a second': count / options.seconds,
            'p50 us': slices.quantile(latencies, 0.5), 'p99 us': slices.quantile(latencies, 0.99)}


def compare(clusters: list[Any], row: Row, options: argparse.Namespace) -> str:
    turns: list[list[dict[str, float]]] = [[], []]
    for index in ROUND * options.rounds:
        turns[index].append(turn(clusters[index], row, options))

    cells = []
    for unit in turns[0][0]:
        old, new = (statistics.mean(one[unit] for one in side) for side in turns)
        cells.append(f'{unit} {old:.2f} to {new:.2f}' if unit == 'reads' else
                     f'{unit} {old:.0f} to {new:.0f} ({new / max(old, 1):.2f})')

    ratios = [after['CPU us'] / before['CPU us'] for before, after in zip(*turns)]
    error = statistics.stdev(ratios) / len(ratios) ** 0.5

    # A read asks each file of level 0, so stores that have compacted at different times do not compare well.
    files = ' to '.join(str(sum(map(len, cluster.tables()))) for cluster in clusters)
    return '; '.join([*cells, f'standard error of the CPU ratio {error:.2f}', f'table files {files}'])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split('\n', 1)[0])
    parser.add_argument('old')
    parser.add_argument('new')
    parser.add_argument('rows', nargs='*', metavar='ROW', default=list(ROWS), help=', '.join(ROWS))
    parser.add_argument('--seconds', type=int, default=1, help='of each turn')
    parser.add_argument('--rounds', type=int, default=5, help='of four turns')
    parser.add_argument('--keys', type=int, default=200000)
    parser.add_argument('--size', type=int, default=1000)
    options = parser.parse_args()
    if not set(options.rows) <= set(ROWS):
        parser.error(f'the rows are {", ".join(ROWS)}')

    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix='bench-', dir=os.path.abspath(options.new)))
        clusters = []
        for build in options.old, options.new:
            clusters.append(start(build, folder, options))
            stack.callback(clusters[-1].stop)
            fill(clusters[-1], [ROWS[name] for name in options.rows], options)
        for name in options.rows:
            print(f'{name}: {compare(clusters, ROWS[name], options)}', flush=True)


if __name__ == '__main__':
    main()
