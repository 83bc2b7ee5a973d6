#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tells which share of a put's instructions a function of kvd takes, what it calls included.

usage: share.py BUILD [FUNCTION...]

Runs a cluster of one node under callgrind and overwrites values of 100 bytes, many requests at a time. Without a FUNCTION it tells of
tree_put, which keeps the hash trees up to date. Caches are simulated, 32 KiB each for instructions and data and 512 KiB behind them: what a
put misses there is told as well. No clock is read, so the machine does not matter.
"""

import os
import re
import subprocess
import sys
import tempfile

PUTS = 5000
LOAD = ('--keys', '50000', '--size', '100', '--ratio', '1:0', '--inflight', '64', '-c', 'eventual')
CACHES = ('--cache-sim=yes', '--I1=32768,8,64', '--D1=32768,8,64', '--LL=524288,8,64')
EVENTS = ('Ir', 'I1mr', 'D1mr', 'D1mw', 'ILmr', 'DLmr', 'DLmw')


def control(*args):
    subprocess.run(['callgrind_control', *args], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def put(build, endpoint, *args):
    subprocess.run([os.path.join(build, 'cli/kvctl'), '--endpoints', endpoint, '--timeout', '30s', 'bench', *LOAD, *args], check=True,
                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def measure(build, profile):
    """Leaves the profile of PUTS puts there."""
    node = subprocess.Popen(
        ['valgrind', '--tool=callgrind', '--instr-atstart=no', *CACHES, '--callgrind-out-file=' + profile,
         os.path.join(build, 'server/kvd'), '--dev'], stderr=subprocess.PIPE, text=True)
    try:
        endpoint = next(found[1] for line in node.stderr if (found := re.search(r'event=server.started.*client=(\S+)', line)))
        put(build, endpoint, '--ops', '1000', '--preload')
        control('--instr=on', str(node.pid))
        put(build, endpoint, '--ops', str(PUTS))
        control('--instr=off', str(node.pid))
    finally:
        node.terminate()
        node.communicate()


def inclusive(profile):
    """EVENTS of all, and of each function with what it calls."""
    text = subprocess.run(['callgrind_annotate', '--inclusive=yes', '--threshold=100', '--show=' + ','.join(EVENTS), profile],
                          check=True, capture_output=True, text=True).stdout
    counts = {}
    for line in text.splitlines():
        cells = re.sub(r'\([ \d.]+%\)', ' ', line).split(None, len(EVENTS))
        if len(cells) == len(EVENTS) + 1 and all(re.fullmatch(r'[\d,]+|\.', cell) for cell in cells[:-1]):
            name = re.sub(r'^\S*:', '', cells[-1].split(' ')[0])
            counts.setdefault(name, [int(cell.replace(',', '').replace('.', '0')) for cell in cells[:-1]])
    return counts


def main():
    build, *functions = sys.argv[1:]
    with tempfile.TemporaryDirectory() as directory:
        profile = os.path.join(directory, 'profile')
        measure(build, profile)
        counts = inclusive(profile)
    total, code, data_read, data_written, *behind = (count // PUTS for count in counts['PROGRAM'])
    print(f'a put: {total} instructions; {code} times the next ones, and {data_read + data_written} times data, were not in the '
          f'first cache, {sum(behind)} times not in the second')
    for name in functions or ['tree_put']:
        print(f'{name}: {counts[name][0] // PUTS}, {counts[name][0] / counts["PROGRAM"][0] * 100:.1f} %')


if __name__ == '__main__':
    sys.exit(main())
