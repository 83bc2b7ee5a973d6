# SPDX-License-Identifier: Apache-2.0
"""The progress check: requests end with their true results while a quorum works. Prints TAP.

A CASE is a pattern for the names in scenarios.py, a seed, or a range of seeds such as 100-199.
"""

import argparse
import fnmatch
import itertools
import multiprocessing
import os
import random
import sys
import tempfile
import time
from pathlib import Path

import judge
import scenarios
from world import World, keep_logs, stay_on_this_processor

DEFAULT_CASES = '*', '1-18'


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=Path, help="this tree's build directory")
    parser.add_argument('cases', metavar='CASE', nargs='*', default=DEFAULT_CASES)
    parser.add_argument('--server', type=Path, help='the build of another release, for kvd')
    parser.add_argument('--library', type=Path, help='the same for libkvclient')
    parser.add_argument('--minutes', type=float, help='run fresh seeds for so long')
    parser.add_argument('--set', action='append', default=[], metavar='FIELD=VALUE', help='change each scenario')
    parser.add_argument('--mutant', help='a seeded bug of the library, which each case must notice')
    parser.add_argument('--keep', type=Path, help='copy the logs and reports into this directory')
    parser.add_argument('--jobs', type=int, default=len(os.sched_getaffinity(0)))
    return parser.parse_intermixed_args()


def expand(case):
    if case[0].isdigit():
        first, _, last = case.partition('-')
        return range(int(first), int(last or first) + 1)
    return fnmatch.filter(scenarios.NAMED, case) or sys.exit(f'no scenario matches {case}; see scenarios.py')


def scenario_of(case, changes):
    scenario = scenarios.NAMED.get(case) or scenarios.of_seed(case)
    for name, value in (change.split('=') for change in changes):
        scenario = scenario._replace(**{name: type(getattr(scenario, name))(value)})
    return scenario


def run(job):
    """Returns the title of the case, and what is wrong."""
    options, case = job
    scenario = scenario_of(case, options.set)._replace(mutant=options.mutant or 'none')
    builds = [(build or options.build).resolve() for build in (None, options.server, options.library)]

    stay_on_this_processor()
    with tempfile.TemporaryDirectory() as home:
        try:
            lines = World(scenario, Path(home), *builds).run()
            requests = judge.requests_in(lines)
            title, found = f'{case}: {judge.summary(requests)}', judge.violations(scenario, lines, requests)
            if options.mutant:
                title, found = (f'{case}: {found[0]}', []) if found else (title, ['the bug was not noticed'])
        except RuntimeError as error:
            title, found = str(case), str(error).splitlines()

        if options.keep:
            keep_logs(home, options.keep / str(case))
    return title, found and [scenarios.describe(scenario), *found]


def batches(options):
    if not options.minutes:
        yield [each for case in options.cases for each in expand(case)]
        return

    end = time.monotonic() + 60 * options.minutes
    seeds = itertools.count(random.randrange(1 << 20, 1 << 30))
    while time.monotonic() < end:
        yield itertools.islice(seeds, 8 * options.jobs)


def main():
    options = parse_arguments()
    count = failed = 0
    with multiprocessing.Pool(options.jobs, maxtasksperchild=1) as pool:
        for cases in batches(options):
            for title, found in pool.imap(run, [(options, case) for case in cases]):
                count += 1
                failed += bool(found)
                print(f'{"not ok" if found else "ok"} {count} - {title}', *found, sep='\n# ', flush=True)

    print(f'1..{count}')
    return int(failed > 0)


if __name__ == '__main__':
    sys.exit(main())
