#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the share of the nodes' CPU time for writes that only one thread at a time can spend.

usage: serial.py BUILD [SHARDS [SECONDS [DEPTH]]]

Three nodes take DEPTH pipelined SETs from each of 64 clients, without order. It needs perf, and root.

Serial is all of the commit thread, and of the writer threads their time in the kernel and for the log. Their other
time is serial in the proportion in which they insert into the memtable alone, for which RocksDB has its own
function.
"""

import collections
import os
import re
import sys
import tempfile
from typing import Any

import servers

KEYS, CLIENTS, SIZE = 100_000, 64, 100
LOG = re.compile('crc|log::Writer|WritableFile|WAL|MergeBatch|PreprocessWrite|SwitchMemtable')


def report(samples: list[tuple[str, str, str]]) -> None:
    threads = collections.Counter(re.sub(r'-?\d+$', '', thread) for thread, _, _ in samples)
    for thread, count in threads.most_common(6):
        print(f'{thread:16}{count / len(samples):7.1%}')
    rest = [function for thread, function, library in samples
            if thread == 'kvd-writer' and not re.search('kernel|isal', library) and not LOG.search(function)]
    alone, together = (sum(f'::Insert<{concurrent}>' in function for function in rest)
                       for concurrent in ('false', 'true'))
    print(f'{"inserts together":16}{together / max(alone + together, 1):7.1%}')
    parallel = len(rest) * together / max(alone + together, 1)
    print(f'{"serial":16}{(threads["kvd-commit"] + threads["kvd-writer"] - parallel) / len(samples):7.1%}')


def main(build: str, shards: str = '4', seconds: str = '20', depth: str = '16') -> None:
    with tempfile.TemporaryDirectory(dir=build) as folder:
        cluster: Any = servers.KvdRedisPort(servers.Tools(build), folder, KVD_SHARDS=shards,
                                            KVD_REDIS_ORDERED='false')
        path = os.path.join(folder, 'samples')
        try:
            cluster.preload(KEYS, SIZE)
            told = cluster.run(['perf', 'record', '-q', '-e', 'cpu-clock', '-F', '1000', '-o', path, '-a', '--',
                                *cluster.load('put', CLIENTS, depth, KEYS, SIZE, seconds, 1000)])
            text = cluster.run(['perf', 'script', '-i', path, '--pid', ','.join(map(str, cluster.pids())),
                                '-F', 'comm,ip,sym,dso'])
        finally:
            cluster.stop()
    samples = re.findall(r'^\s*(\S+)\s+[0-9a-f]+ (.*) \((\S+)\)$', text, re.MULTILINE)
    print(f'{1000 * len(samples) / servers.answered(told):.1f} us of CPU for a SET')
    report(samples)


if __name__ == '__main__':
    if not 2 <= len(sys.argv) <= 5:
        sys.exit(__doc__)
    main(*sys.argv[1:])
