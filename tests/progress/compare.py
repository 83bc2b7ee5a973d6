# SPDX-License-Identifier: Apache-2.0
"""The comparison of releases: runs the program of each seed on two of them, and reports what got worse. Prints TAP.

A seed fails if a call newly fails. A call that only takes more time or bytes is reported.

Two runs of a program differ by chance too, as in which node a request meets. So a difference counts only if it
comes back in further pairs of runs, each with other random numbers and moments.
"""

import argparse
import functools
import gc
import itertools
import multiprocessing
import os
import random
import sys
import tempfile
import time
from pathlib import Path

import differences
import programs
from traffic import Traffic
from world import EndlessError, World, keep_logs, stay_on_this_processor

CONFIRMATIONS = 4
FEW_ROUNDS = 8  # of the longest timeout fit into a run


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=Path, help="this tree's build directory")
    parser.add_argument('earlier', type=Path, help='the build of the earlier release')
    parser.add_argument('seeds', metavar='SEEDS', nargs='*', help='a seed, or a range such as 100-199')
    parser.add_argument('--later', type=Path, help='the build of a release, to judge in place of this tree')
    parser.add_argument('--minutes', type=float, help='run fresh seeds for so long')
    parser.add_argument('--keep', type=Path, help='copy the logs and reports of the last runs into this directory')
    parser.add_argument('--jobs', type=int, default=len(os.sched_getaffinity(0)), help='seeds at a time')
    return parser.parse_intermixed_args()


def run_on(options, side, program):
    """SIDE is 'earlier' or 'later'. Raises RuntimeError if a node or the program fails."""
    build = (getattr(options, side) or options.build).resolve()
    gc.collect()  # closes the sockets of the run before
    with tempfile.TemporaryDirectory() as home:
        world = World(program, Path(home), options.build.resolve(), build, build)
        traffic = Traffic(world.caller)
        try:
            calls = differences.calls_in(world.run(traffic))
        except RuntimeError as error:
            raise type(error)(f'on the {side} release, {error}') from None
        finally:
            if options.keep:
                keep_logs(home, options.keep / side)

    return differences.Run(calls, traffic.of_jobs, traffic.between_nodes)


def come_back(options, program, found):
    """Those differences that are like one of FOUND, in a new pair of runs."""
    subjects = {each.subject() for each in found}
    again = differences.between(program, run_on(options, 'earlier', program), run_on(options, 'later', program))
    return [each for each in again if each.subject() in subjects]


def find_differences(options, drawn):
    """Returns the program with its timeouts, and what the later release does worse."""
    try:
        trial = run_on(options, 'earlier', drawn.with_timeouts(itertools.repeat(programs.TIMEOUT_MS_MAX)))
    except EndlessError:
        # Each of its rounds may wait out the longest timeout, for a key that has lost its quorum.
        if all(job.rounds <= FEW_ROUNDS for job in drawn.jobs):
            raise
        jobs = tuple(job._replace(rounds=min(job.rounds, FEW_ROUNDS)) for job in drawn.jobs)
        return find_differences(options, drawn._replace(jobs=jobs))

    program = drawn.with_timeouts(trial.slowest_ms(job) for job in range(len(drawn.jobs)))

    found = list(differences.between(program, trial, run_on(options, 'later', program)))

    for number in range(CONFIRMATIONS):
        found = found and come_back(options, program.varied(number), found)
    return program, found


def shrink(options, program, found):
    """Leaves out the jobs and events that the differences do not need."""
    steps = [functools.partial(programs.Program.without_job, number=n) for n in range(len(program.jobs))]
    steps += [functools.partial(programs.Program.without_event, event=event) for event in program.events]
    for step in steps:
        smaller = step(program)
        if any(job.threads for job in smaller.jobs) and (left := come_back(options, smaller, found)):
            program, found = smaller, left

    if options.keep:
        come_back(options, program, found)
    return program, found


def compare(task):
    """Returns the seed, whether it fails, and the lines that describe what got worse."""
    options, seed = task
    program = programs.of_seed(seed)
    stay_on_this_processor()
    try:
        program, found = find_differences(options, program)
        failures = [each for each in found if each.figure == 'failures']
        if failures:
            program, found = shrink(options, program, failures)
    except RuntimeError as error:
        failures = found = str(error).splitlines()
    return seed, bool(failures), found and [*program.lines(), *map(str, found)]


def seeds_of(options):
    if not options.minutes:
        for text in options.seeds:
            first, _, last = text.partition('-')
            yield from range(int(first), int(last or first) + 1)
        return

    first = random.randrange(1 << 20, 1 << 30)
    yield from range(first, first + int(1000 * options.minutes))  # more than there is time for


def main():
    options = parse_arguments()
    tasks = [(options, seed) for seed in seeds_of(options)]

    began = time.monotonic()
    count = failed = 0
    with multiprocessing.Pool(options.jobs, maxtasksperchild=1) as pool:
        for seed, fails, found in pool.imap_unordered(compare, tasks):
            count += 1
            failed += fails
            seconds = time.monotonic() - began
            if found:
                found.append(f'found after {seconds:.0f} s')
            print(f'{"not ok" if fails else "ok"} {count} - seed {seed}', *found, sep='\n# ', flush=True)
            if options.minutes and seconds > 60 * options.minutes:
                break

    print(f'1..{count}')
    return int(failed > 0)


if __name__ == '__main__':
    sys.exit(main())
