#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tells what a change saves a node: in one cluster of three, one node runs the new build and two the old one.

usage: nodes.py OLD NEW [OPERATION...] [--seconds N] [--keys N]

OLD and NEW are build directories with server/kvd and cli/kvctl. All three nodes do the same work at the same moment, so this tells a per cent
where builds.py tells two or three; how far the two old nodes differ is the error. It does not see what a change does to the other nodes or to the
clients, and is no good for strong gets, which prefer the faster node. Settings of kvd in the environment count for all three.
"""

import argparse
import os
import shutil
import tempfile

import machine
import servers
from harness import CLIENTS, VALUE_SIZE
from sides import RECLAIM_SECONDS, let_rest

OPERATIONS = ('put_strong', 'put_eventual', 'get_eventual')
THREADS = (('all threads', ''), ('shards', 'kvd-shard'), ('commit', 'kvd-commit'))


def compare(cluster, operation, options):
    meters = [[machine.CpuMeter([pid], named=prefix) for pid in cluster.pids()] for _, prefix in THREADS]
    began = [[meter.read_us() for meter in nodes] for nodes in meters]
    told = cluster.run(cluster.load(operation, CLIENTS, 1, options.keys, VALUE_SIZE, options.seconds, 1000))
    count = servers.answered(told)
    for (name, _), nodes, began_us in zip(THREADS, meters, began):
        old, new, other = ((meter.read_us() - us) / count for meter, us in zip(nodes, began_us))
        print(f'{operation}, {name}: old {old:.2f} and {other:.2f} us, new {new:.2f}: {100 * (2 * new / (old + other) - 1):+.1f} %', flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__.split('\n', 1)[0])
    parser.add_argument('builds', nargs=2, metavar='BUILD')
    parser.add_argument('operations', nargs='*', default=OPERATIONS, metavar='OPERATION', help=', '.join(OPERATIONS))
    parser.add_argument('--seconds', type=int, default=15)
    parser.add_argument('--keys', type=int, default=1000000)
    options = parser.parse_args()
    if not set(options.operations) <= set(OPERATIONS):
        parser.error(f'operations are {", ".join(OPERATIONS)}')
    old, new = map(servers.Tools, options.builds)
    folder, cluster = tempfile.mkdtemp(prefix='bench-', dir=new.build), None
    try:
        cluster = servers.Kvd(old, folder, **{name: value for name, value in os.environ.items() if name.startswith('KVD_')})
        cluster.restart('n2', new)
        cluster.preload(options.keys, VALUE_SIZE)
        for operation in options.operations:
            let_rest(RECLAIM_SECONDS, cluster)
            compare(cluster, operation, options)
    finally:
        if cluster:
            cluster.stop()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == '__main__':
    main()
