#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Shows whether sustained writes stay steady: ten writers with default timeouts overwrite the keys of one node.

usage: steady.py OLD NEW [--size BYTES] [--megabytes N] [--seconds N]

OLD and NEW are build directories with server/kvd, and NEW has cli/kvctl. They run one after the other, because the
compactions of one would go on in the other's turns. Each gets full speed, and then 70 % of OLD's mean rate.
"""

import argparse
import json
import os
import statistics
import subprocess
import tempfile
from typing import Any

import servers

WRITERS = 10
MODERATE_SHARE = 0.7
MODERATE_PART = 5  # of the seconds


def overwrite(node: Any, title: str, seconds: int, *flags: object) -> float:
    """Prints a line, and returns the successful puts a second."""
    argv = [node.tools.path('cli/kvctl'), 'bench', '-e', node.addresses, '--mix', 'put@eventual=1', '--threads', 1,
            '--key-size', servers.KEY_SIZE, '--duration', f'{seconds}s', '--interval', '1s', '-o', 'jsonl', *flags]
    done = subprocess.run(list(map(str, argv)), capture_output=True, text=True, env=node.environment())
    if not done.stdout:
        raise RuntimeError(f'the load ended with {done.returncode}: {done.stderr}')

    *lines, total = map(json.loads, done.stdout.splitlines())
    rates = [line['statuses'].get('OK', 0) / line['seconds'] for line in lines if line['interval'] < seconds]
    mean: float = statistics.mean(rates)
    failed = sum(count for status, count in total['statuses'].items() if status != 'OK')
    times = ', '.join(f'{name} {total["operations"][0][name + "_us"] / 1000:.1f}' for name in ('p50', 'p99', 'max'))
    print(f'{title}: {mean:.0f}/s, worst second {min(rates) / mean:.2f} of that; {times} ms; {failed} failed',
          flush=True)
    return mean


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split('\n', 1)[0])
    parser.add_argument('old', metavar='OLD')
    parser.add_argument('new', metavar='NEW')
    parser.add_argument('--size', type=int, default=100_000)
    parser.add_argument('--megabytes', type=int, default=2000, help='of live data')
    parser.add_argument('--seconds', type=int, default=600)
    options = parser.parse_args()

    keys = options.megabytes * 1_000_000 // options.size
    data = '--keys', keys, '--size', options.size
    means = []
    for name, build in ('old', options.old), ('new', options.new):
        with tempfile.TemporaryDirectory(prefix='bench-', dir=options.new) as folder:
            node = servers.Kvd(servers.Tools(options.new), folder, nodes=1,
                               KVD=os.path.abspath(f'{build}/server/kvd'))
            try:
                node.preload(keys, options.size)
                means.append(overwrite(node, f'{name}, full speed', options.seconds, *data, '--inflight', WRITERS))
                overwrite(node, f'{name}, moderate', max(options.seconds // MODERATE_PART, 1), *data,
                          '--rate', round(MODERATE_SHARE * means[0]))
            finally:
                node.stop()


if __name__ == '__main__':
    main()
