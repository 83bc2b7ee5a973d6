#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tells whether a change makes kvd faster: clusters of two builds serve the same load in short turns.

usage: builds.py OLD NEW [put_strong|get_strong|get_eventual|put_eventual|put|get] [--seconds N] [--keys N] [--size BYTES]

The last two are for one node alone. OLD and NEW are build directories with server/kvd and cli/kvctl.

The two take turns of a tenth of a second: one's load generator is stopped while the other's runs. So whatever slows the machine down meets both
alike, and each has the processors to itself. Compactions go on through the other's turns and count for whom they are.

The cluster that comes first is a few percent faster, even with the same build. So the comparison runs twice, each time for half
of the seconds and on new clusters, and each build is first once.
"""

import argparse
import math
import shutil
import signal
import statistics
import subprocess
import tempfile
import time

import machine
import servers
from harness import CLIENTS, VALUE_SIZE
from sides import RECLAIM_SECONDS

TURN_SECONDS = 0.1
COMPARISONS = 6  # half of them in each order


def compare(clusters, options):
    """Of each cluster: CPU us an operation, and operations a second."""
    meters = [machine.CpuMeter(cluster.pids()) for cluster in clusters]
    began_us, loads, seconds = [meter.read_us() for meter in meters], [], [0, 0]
    try:
        for cluster in clusters:
            argv = cluster.load(options.operation, CLIENTS, 1, options.keys, options.size, options.seconds, 1000 * options.seconds)
            loads.append(subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=cluster.environment()))
            loads[-1].send_signal(signal.SIGSTOP)
        for index in (0, 1, 1, 0) * math.ceil(options.seconds / COMPARISONS / TURN_SECONDS / 4):
            began = time.monotonic()
            loads[index].send_signal(signal.SIGCONT)
            time.sleep(TURN_SECONDS)
            loads[index].send_signal(signal.SIGSTOP)
            seconds[index] += time.monotonic() - began
    finally:
        for load in loads:
            load.send_signal(signal.SIGINT)
            load.send_signal(signal.SIGCONT)
    counts = [servers.answered(load.communicate()[0]) for load in loads]
    return [((meters[i].read_us() - began_us[i]) / counts[i], counts[i] / seconds[i]) for i in (0, 1)]


def compare_new_clusters(builds: list[str], options: argparse.Namespace) -> list[list[tuple[float, float]]]:
    """Half of the comparisons, on clusters that are started, filled and loaded in the order of BUILDS."""
    folder, clusters = tempfile.mkdtemp(prefix='bench-', dir=options.builds[1]), []
    try:
        for build in builds:
            clusters.append(servers.Kvd(servers.Tools(build), folder, nodes=1 if options.operation in ('put', 'get') else 3))
            clusters[-1].preload(options.keys, options.size)
        time.sleep(RECLAIM_SECONDS)
        return [compare(clusters, options) for _ in range(COMPARISONS // 2)]
    finally:
        for cluster in clusters:
            cluster.stop()
        shutil.rmtree(folder, ignore_errors=True)


def difference(pairs, unit):
    ratios = [math.log(new / old) for old, new in pairs]
    old, new = map(statistics.mean, zip(*pairs))
    error = statistics.stdev(ratios) / math.sqrt(len(ratios))
    return f'{old:.1f} and {new:.1f} {unit}: {100 * math.expm1(statistics.mean(ratios)):+.1f} % (standard error {100 * error:.1f})'


def main():
    parser = argparse.ArgumentParser(description=__doc__.split('\n', 1)[0])
    parser.add_argument('builds', nargs=2, metavar='BUILD')
    parser.add_argument('operation', nargs='?', default='put_strong', choices=sorted(servers.Kvd.MIXES))
    parser.add_argument('--seconds', type=int, default=60)
    parser.add_argument('--keys', type=int, default=1000000)
    parser.add_argument('--size', type=int, default=VALUE_SIZE)
    options = parser.parse_args()
    found = compare_new_clusters(options.builds, options)
    found += [pair[::-1] for pair in compare_new_clusters(options.builds[::-1], options)]
    for at, unit in enumerate(('us of CPU', 'a second')):
        print(f'{options.operation}: {difference([(old[at], new[at]) for old, new in found], unit)}')


if __name__ == '__main__':
    main()
