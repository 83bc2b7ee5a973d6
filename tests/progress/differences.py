# SPDX-License-Identifier: Apache-2.0
"""Judges two runs of one program: what does the later release do worse?"""

import collections
import statistics
from typing import NamedTuple

FACTOR = 3
TIME_FLOOR_MS = 2  # by which a call must also be slower
BYTES_FLOOR = 20_000
IDLE_BYTES_PER_MS = 10  # that a node may send when nothing happens

# The slowest calls are left to the timeouts. Many calls must have become slower, or most of the time.
SHARE, SLOWER_COUNT_MIN, MEAN_FACTOR_MIN = 0.1, 3, 1.25

TRUE_RESULTS = 'OK', 'NOT_FOUND'

Call = collections.namedtuple('Call', 'job operation start_ms took_ms status message')


class Run(NamedTuple):
    calls: list
    bytes_of_jobs: dict
    bytes_between_nodes: int

    def slowest_ms(self, job):
        return max((call.took_ms for call in self.calls if call.job == job), default=0)

    def duration_ms(self):
        return max(call.start_ms + call.took_ms for call in self.calls)

    def bytes_in_all(self):
        return self.bytes_between_nodes + sum(self.bytes_of_jobs.values())

    def by_kind(self):
        kinds = collections.defaultdict(list)
        for call in self.calls:
            kinds[call.job, call.operation].append(call)
        return kinds


class Difference(NamedTuple):
    job: int  # None: the whole program
    operation: str  # empty: the whole job
    figure: str  # failures, time or bytes
    text: str

    def subject(self):
        return self.job, self.operation, self.figure

    def __str__(self):
        return self.text if self.job is None else f'job {self.job}: {self.text}'


def calls_in(lines):
    rows = (line.split('\t') for line in lines)
    return [Call(int(row[0]), row[1], int(row[2]) / 1000, int(row[3]) / 1000, *row[4:]) for row in rows]


def is_worse(earlier, later, floor):
    return later > FACTOR * earlier and later > earlier + floor


def new_failures(earlier, later):
    before, after = ([call for call in calls if call.status not in TRUE_RESULTS] for calls in (earlier, later))
    if not is_worse(len(before), len(after), floor=0):
        return None

    first = after[0]
    return (f'{len(after)} of {len(later)} fail, where {len(before)} did. The first, from {first.start_ms:.0f} ms '
            f'for {first.took_ms:.0f} ms: {first.status}: {first.message}')


def lost_time(earlier, later):
    """A call that failed quickly, and now succeeds, is no worse. So only those count that succeeded both times."""
    before, after = (sorted(call.took_ms for call in calls if call.status in TRUE_RESULTS)
                     for calls in (earlier, later))
    after = after[:len(before)]
    if not after:
        return None

    if is_worse(statistics.mean(before), statistics.mean(after), TIME_FLOOR_MS):
        return f'the mean time is {statistics.mean(after):.1f} ms, and was {statistics.mean(before):.1f} ms'

    # One call may have waited for a whole burst before, which the others then did not meet.
    if statistics.mean(after) < MEAN_FACTOR_MIN * statistics.mean(before):
        return None

    slower = [pair for pair in zip(before, after) if is_worse(*pair, TIME_FLOOR_MS)]
    if len(slower) >= max(SHARE * len(after), SLOWER_COUNT_MIN):
        was_ms, is_ms = slower[len(slower) // 2]
        return f'{len(slower)} of {len(after)} take about {is_ms:.1f} ms, and took {was_ms:.1f} ms'
    return None


def is_never_behind(job, earlier, later):
    """If one call no longer waits out a burst, the next ones meet it. Yet all results come sooner."""
    before, after = (sorted(call.start_ms + call.took_ms for call in run.calls if call.job == job)
                     for run in (earlier, later))
    return len(after) == len(before) and all(is_ms <= was_ms for was_ms, is_ms in zip(before, after))


def has_failures(run, job=None):
    return any(call.status not in TRUE_RESULTS for call in run.calls if job in (None, call.job))


def added_bytes(program, earlier, later):
    """A run with failures may have sent less only because it did less."""
    for job, size in later.bytes_of_jobs.items():
        before = earlier.bytes_of_jobs.get(job, 0)
        if is_worse(before, size, BYTES_FLOOR) and not has_failures(earlier, job):
            yield Difference(job, '', 'bytes', f'{size} bytes cross its connections, where {before} did')

    before, size = earlier.bytes_in_all(), later.bytes_in_all()
    floor = BYTES_FLOOR + IDLE_BYTES_PER_MS * program.nodes * later.duration_ms()
    if is_worse(before, size, floor) and not has_failures(earlier):
        yield Difference(None, '', 'bytes', f'{size} bytes cross the network, where {before} did')


def between(program, earlier, later):
    before = earlier.by_kind()
    for (job, operation), calls in sorted(later.by_kind().items()):
        if text := new_failures(before[job, operation], calls):
            yield Difference(job, operation, 'failures', f'{operation}: {text}')

        if (text := lost_time(before[job, operation], calls)) and not is_never_behind(job, earlier, later):
            yield Difference(job, operation, 'time', f'{operation}: {text}')

    yield from added_bytes(program, earlier, later)
