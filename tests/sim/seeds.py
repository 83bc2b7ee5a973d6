# SPDX-License-Identifier: Apache-2.0
"""Runs the simulator's workloads (run/workloads.c) from fresh seeds, on all processors.

Each workload gets an equal share of the time, or COUNT seeds. Prints TAP, with the command that replays each failing seed.
Any other flags go to kvsim, and make the only workload: scripts/seeds 1000 --txn --nodes 5.
"""

import argparse
import collections
import concurrent.futures
import os
import re
import subprocess
import sys
import time

BATCH_SECONDS = 3
HUNG_SECONDS = 900
SEEDS_PER_SECOND = 1000  # more than a workload runs, so a later hunt begins beyond this one


class Workload:
    """One line of kvsim --list-workloads, and what its seeds have shown."""

    def __init__(self, build, name, program, *words):
        self.name, self.target, self.words = name, program, words
        self.program = os.path.join(build, program)
        self.title = ' '.join(words) if program == 'kvsim' else name
        self.started = self.runs = self.failed = 0
        self.seconds = 0.0
        self.cover, self.missed = collections.Counter(), []

    def batch_size(self):
        """A test program gets one seed at a time, since it does not say which one failed."""
        if self.target != 'kvsim' or not self.runs:
            return 1
        return max(1, min(4 * self.runs, int(BATCH_SECONDS * self.runs / self.seconds)))

    def seconds_given(self):
        return self.started * (self.seconds / self.runs if self.runs else BATCH_SECONDS)

    def command(self, first, count=1):
        if self.target == 'kvsim':
            return [self.program, '--seed', str(first), '--count', str(count), *self.words]
        return ['env', f'KV_SIM_FIRST={first}', f'KV_SIM_COUNT={count}', f'KV_TEST_FILTER={self.words[0]}', self.program]

    def run(self, first, count):
        """For any thread. Returns the arguments of take."""
        began = time.monotonic()
        more = ['--keep-going', '--shrink', '0'] if self.target == 'kvsim' else []
        done = subprocess.run(['timeout', str(HUNG_SECONDS), *self.command(first, count), *more],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors='replace')
        return first, count, time.monotonic() - began, done.returncode, done.stdout

    def take(self, first, count, seconds, status, text):
        self.runs += count
        self.seconds += seconds
        for counters in re.findall(r'^COVER (.*)$', text, re.MULTILINE):
            self.cover.update({name: int(value) for name, value in (pair.split('=') for pair in counters.split())})
        for marks in re.findall(r'^MARKS \d+, never hit \d+:(.*)$', text, re.MULTILINE):
            self.missed = [set(marks.split()).intersection(*self.missed)]

        seeds = re.findall(r'^seed (\d+): VIOLATION', text, re.MULTILINE)
        has_run = re.search(rf'^(ok \d|0 of {count} runs)', text, re.MULTILINE)
        if seeds:
            self.fail([self.command(seed) for seed in seeds], re.findall(r'^violated: .*$', text, re.MULTILINE))
        elif status != 0 or not has_run:
            self.fail([self.command(first, count)], [f'exit status {status}', *text.splitlines()[-10:]])

    def fail(self, commands, lines):
        self.failed += len(commands)
        print(*(f'# failed: {" ".join(command)}' for command in commands), *(f'#   {line}' for line in lines),
              sep='\n', flush=True)


def arguments():
    parser = argparse.ArgumentParser(prog='scripts/seeds', description=__doc__, allow_abbrev=False)
    parser.add_argument('build', help=argparse.SUPPRESS)
    parser.add_argument('count', type=int, nargs='?', metavar='COUNT')
    parser.add_argument('--minutes', type=float, help='each workload runs at least one seed')
    parser.add_argument('--only', metavar='NAME,...', help='these workloads of kvsim --help')
    parser.add_argument('--first', type=int, default=int(time.time()) * SEEDS_PER_SECOND, help='instead of a fresh seed')
    parser.add_argument('--jobs', type=int, default=os.cpu_count())
    parser.add_argument('--marks', action='store_true', help='fails if no run of kvsim has hit some COVER mark')
    parser.add_argument('--targets', action='store_true', help='runs nothing, and prints what has to be built')
    args, flags = parser.parse_known_args()
    limits = [limit for limit in (args.count, args.minutes) if limit is not None]
    if not args.targets and min(limits, default=0) <= 0:
        parser.error('give a positive number of seeds, or --minutes')

    kvsim = os.path.join(args.build, 'kvsim')
    listed = subprocess.run([kvsim, '--list-workloads', *flags], stdout=subprocess.PIPE, text=True)
    if listed.returncode != 0 or (flags and args.only):
        parser.error(f'cannot use {" ".join(flags)}; give either flags of kvsim or --only')
    if flags:
        return args, [Workload(args.build, 'kvsim', 'kvsim', *flags)]

    workloads = [Workload(args.build, *line.split()) for line in listed.stdout.splitlines()]
    names = {workload.name for workload in workloads}
    wanted = set(args.only.split(',')) if args.only else names
    if wanted - names:
        parser.error(f'there is no workload {", ".join(wanted - names)}; choose from {", ".join(sorted(names))}')
    return args, [workload for workload in workloads if workload.name in wanted]


def hunt(workloads, args):
    end = time.monotonic() + 60 * (args.minutes or float('inf'))
    most = args.count or sys.maxsize
    running = {}
    with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
        while True:
            wanting = [one for one in workloads if one.started < (most if time.monotonic() < end else 1)]
            if wanting and len(running) < args.jobs:
                workload = min(wanting, key=Workload.seconds_given)
                count = min(workload.batch_size(), most - workload.started)
                running[pool.submit(workload.run, args.first + workload.started, count)] = workload
                workload.started += count
            elif running:
                done = next(concurrent.futures.as_completed(running))
                running.pop(done).take(*done.result())
            else:
                return


def main():
    args, workloads = arguments()
    if args.targets:
        print(*sorted({workload.target for workload in workloads}))
        return 0

    print(f'1..{len(workloads)}\n# from seed {args.first}', flush=True)
    hunt(workloads, args)
    for number, one in enumerate(workloads, 1):
        print(f'{"not ok" if one.failed else "ok"} {number} - {one.title}: {one.runs} seeds, {one.failed} failed')

    cover = sum((one.cover for one in workloads), collections.Counter())
    missed = set.intersection(*[marks for one in workloads for marks in one.missed] or [set()])
    if cover:
        print('# COVER', *(f'{name}={value}' for name, value in cover.items()))
        print('# marks never hit:', *sorted(missed) or ['none'])

    failed = sum(one.failed for one in workloads)
    print(f'# {sum(one.runs for one in workloads)} runs, {failed} failed')
    return 1 if failed or (args.marks and missed) else 0


if __name__ == '__main__':
    sys.exit(main())
