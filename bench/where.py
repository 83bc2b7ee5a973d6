#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tells which part of the servers' CPU time each thread and each library takes while a cluster answers requests.

usage: where.py BUILD [put_strong|get_strong|get_eventual|put_eventual|put|get [NODES]]

NODES is 3, or 1 for the last two. TCP segments and context switches are those of the whole machine, the clients' included.

BUILD is what scripts/bench made (build-bench). Needs perf (Debian: linux-perf) and the right to look at all processors. Samples by time, so that no
processor counters are needed.
"""

import collections
import os
import re
import shutil
import subprocess
import sys
import tempfile

import servers
import slices
from sides import RECLAIM_SECONDS, let_rest

KEYS, CLIENTS, VALUE, SECONDS = 1_000_000, 64, 100, 20
THREADS = {'kvd-commit': 'commit', 'kvd-shard-0': 'shard', 'rocksdb:low': 'background', 'rocksdb:high': 'background'}


def part(library, function):
    """What a reader knows code as. RocksDB may lie inside kvd, where it is all that is C++."""
    if library.startswith('[kernel'):
        return 'kernel'
    if 'rocksdb' in (library + function).lower() or (library == 'kvd' and '::' in function):
        return 'RocksDB'
    return 'kvd' if library == 'kvd' else 'other libraries'


def shares(samples, pids):
    """(thread, part) -> per cent of all that PIDS took."""
    text = subprocess.run(['perf', 'script', '-i', samples, '--pid', ','.join(map(str, pids)), '-F', 'comm,ip,sym,dso'], check=True,
                          capture_output=True, text=True).stdout
    lines = re.findall(r'^\s*(\S+)\s+[0-9a-f]+ (.*) \((\S+)\)$', text, re.MULTILINE)
    found = collections.Counter()
    for thread, function, library in lines:
        found[THREADS.get(thread, 'others'), part(os.path.basename(library), function)] += 100 / len(lines)
    return found


def segments_and_switches():
    """TCP segments sent and context switches since the machine started."""
    with open('/proc/net/snmp', encoding='ascii') as network, open('/proc/stat', encoding='ascii') as scheduler:
        tcp = dict(zip(*(line.split() for line in network if line.startswith('Tcp:'))))
        return int(tcp['OutSegs']), next(int(line.split()[1]) for line in scheduler if line.startswith('ctxt'))


def main():
    if len(sys.argv) not in (2, 3, 4) or not shutil.which('perf'):
        sys.exit(__doc__)
    operation = sys.argv[2] if len(sys.argv) > 2 else 'put_strong'
    nodes = int(sys.argv[3]) if len(sys.argv) > 3 else 1 if operation in ('put', 'get') else 3
    with tempfile.TemporaryDirectory() as folder:
        cluster = servers.Kvd(servers.Tools(sys.argv[1]), folder, nodes=nodes)
        try:
            cluster.preload(KEYS, VALUE)
            let_rest(RECLAIM_SECONDS, cluster)
            samples, before = os.path.join(folder, 'samples'), segments_and_switches()
            # Of all processors: a timer for each thread would be set at each switch of threads, and make that thrice as dear.
            with subprocess.Popen(['perf', 'record', '-q', '-e', 'cpu-clock', '-F', '997', '-o', samples, '-a', '--', 'sleep',
                                   str(SECONDS)]) as recorder:
                taken, count = slices.take(cluster, cluster.load(operation, CLIENTS, 1, KEYS, VALUE, SECONDS, 1000))
                recorder.wait()
            cpu_us = sum(one.cpu_us for one in taken) / sum(one.count for one in taken)
            segments, switches = ((new - old) / count for old, new in zip(before, segments_and_switches()))
            print(f'{operation}: {cpu_us:.1f} us of CPU an operation on all servers, {segments:.2f} TCP segments, {switches:.2f} context switches')
            print('| thread | part | share | us |\n| --- | --- | ---: | ---: |')
            for (thread, name), share in shares(samples, cluster.pids()).most_common():
                if share < 0.5:
                    break
                print(f'| {thread} | {name} | {share:.0f} % | {share * cpu_us / 100:.1f} |')
        finally:
            cluster.stop()


if __name__ == '__main__':
    main()
