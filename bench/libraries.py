#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Shows whether released programs keep their speed: one program runs on old libraries and on the new one.

usage: libraries.py OLD... NEW [--kinds A,B] [--keys N,N] [--buckets N,N] [--rtt MS,MS] [--nodes BUILD]

OLD and NEW are build directories with the same optimization, oldest first, each inside its source tree.
compare/libraries.c is compiled for the oldest. The libraries take two turns each on three nodes of NEW.

A line has each library's calls a second, its own CPU time for a call, and its failures. The exit code is 1 if NEW
has less than half of the last OLD's rate, or fails where any old library does not.
"""

import argparse
import contextlib
import dataclasses
import itertools
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator

KINDS = ('get,put,put_ballot,put_ttl,put_eventual,put_session,put_any,put_absent,del,add,append,rpush,hset,sadd,'
         'xadd,txn,outcome,open')
ONE_AT_A_TIME = ('outcome', 'open')
RATE_SHARE_MIN = 0.5


@dataclasses.dataclass
class Tally:
    succeeded: int = 0
    failed: int = 0
    seconds: float = 0
    cpu_seconds: float = 0
    reason: str = ''

    def take_turn(self, argv: list[str], build: str) -> None:
        done = subprocess.run(argv, env={'LD_LIBRARY_PATH': f'{build}/client'}, capture_output=True, text=True)
        if done.returncode != 0:
            sys.exit(f'the program ended with {done.returncode} on the library of {build}: {done.stderr}')

        turn = json.loads(done.stdout)
        self.succeeded += turn['succeeded']
        self.failed += turn['failed'] + turn['gets_failed']
        self.seconds += turn['seconds']
        self.cpu_seconds += turn['cpu_seconds']
        self.reason = self.reason or done.stderr

    def rate(self) -> float:
        return self.succeeded / self.seconds

    def __str__(self) -> str:
        cpu_us = 1e6 * self.cpu_seconds / max(self.succeeded, 1)
        return f'{self.rate():7.0f}/s {cpu_us:6.1f} us {self.failed:5} failed'


def compile_program(build: str, folder: str) -> str:
    program = os.path.join(folder, 'libraries')
    source = os.path.join(os.path.dirname(__file__), 'compare', 'libraries.c')
    subprocess.run(['cc', '-O2', source, f'-I{build}/../client/include', f'-I{build}/client/include',
                    f'{build}/client/libkvclient.so.1', '-pthread', '-o', program], check=True)
    return program


@contextlib.contextmanager
def cluster(build: str, rtt_ms: int, buckets: int) -> Iterator[str]:
    """Yields the endpoints of three nodes with so many buckets of each sort."""
    with tempfile.TemporaryDirectory(prefix='bench-') as folder:
        environment = {'KVD': f'{build}/server/kvd', 'KVCTL_DIR': f'{folder}/cluster', 'KVCTL_TIMEOUT': '30s',
                       'XDG_CONFIG_HOME': folder, 'XDG_STATE_HOME': folder}

        def kvctl(*words: str) -> None:
            done = subprocess.run([f'{build}/cli/kvctl', *words], env=environment, capture_output=True, text=True)
            if done.returncode != 0:
                sys.exit(done.stderr)

        try:
            kvctl('dev', 'up', '3', '--partitions', '16', *(['--rtt', str(rtt_ms)] if rtt_ms else []))
            with open(f'{folder}/cluster/endpoints', encoding='ascii') as file:
                environment['KVCTL_ENDPOINTS'] = file.read().strip()
            for number in range(buckets):
                kvctl('bucket', 'create', f'plain{number}')
                kvctl('bucket', 'create', f'strong{number}', '--strong-writes')
            yield environment['KVCTL_ENDPOINTS']
        finally:
            kvctl('dev', 'down')


def compare(title: str, argv: list[str], builds: list[str]) -> bool:
    """Prints a line, and returns whether the last build keeps up."""
    tallies = [Tally() for _ in builds]
    turns = list(zip(tallies, builds))
    for tally, build in turns + turns[::-1]:
        tally.take_turn(argv, build)

    *olds, new = tallies
    share = new.rate() / max(1, olds[-1].rate())
    keeps_up = share >= RATE_SHARE_MIN and (new.failed == 0 or all(old.failed > 0 for old in olds))
    verdict = f'{share:5.0%} {"" if keeps_up else "WORSE"} {new.reason}'
    print(title, *tallies, verdict.rstrip(), sep=' | ', flush=True)
    return keeps_up


def absolute(path: str) -> str:
    return os.path.abspath(path)


def numbers(text: str) -> list[int]:
    return [int(word) for word in text.split(',')]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.split('\n', 1)[0])
    parser.add_argument('olds', nargs='+', metavar='OLD', type=absolute)
    parser.add_argument('new', metavar='NEW', type=absolute)
    parser.add_argument('--nodes', type=absolute, help='the build of the nodes, in place of NEW')
    parser.add_argument('--kinds', default=KINDS, help='%(default)s')
    parser.add_argument('--keys', type=numbers, default='1,10000', help='in each bucket')
    parser.add_argument('--buckets', type=numbers, default='1,100')
    parser.add_argument('--rtt', type=numbers, default='0,2,20', help='milliseconds between the nodes')
    parser.add_argument('--depth', type=int, default=256, help='calls in flight')
    parser.add_argument('--turn-ms', type=int, default=500)
    options = parser.parse_args()

    builds = [*options.olds, options.new]
    print('kind           keys buckets rtt', *builds, 'share of the last old rate', sep=' | ')
    keeps_up = True
    with tempfile.TemporaryDirectory(prefix='bench-', dir=options.new) as folder:
        program = compile_program(builds[0], folder)
        for rtt_ms, buckets in itertools.product(options.rtt, options.buckets):
            with cluster(options.nodes or options.new, rtt_ms, buckets) as endpoints:
                for keys, kind in itertools.product(options.keys, options.kinds.split(',')):
                    depth = 1 if kind in ONE_AT_A_TIME else options.depth
                    argv = [program, endpoints, kind, *map(str, (keys, buckets, depth, options.turn_ms))]
                    keeps_up &= compare(f'{kind:12} {keys:6} {buckets:7} {rtt_ms:3}', argv, builds)
    return 0 if keeps_up else 1


if __name__ == '__main__':
    sys.exit(main())
