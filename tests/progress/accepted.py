# SPDX-License-Identifier: Apache-2.0
"""The differences from earlier releases that are accepted. The only reason for one is a corrected wrong result."""

from collections.abc import Callable
from typing import NamedTuple


class Accepted(NamedTuple):
    since: tuple  # the release that brought it
    wrong_result: str
    applies: Callable  # to a program, one of its jobs, and a difference of that job


def reads_within_a_short_bound(program, job, difference):
    is_bounded_get = job.level == 'bounded' and difference.operation == 'get'
    return is_bounded_get and job.staleness_ms < 600 + 3 * program.rtt_ms


ACCEPTED = [
    Accepted((0, 10, 0), 'A bounded read that asked a quorum missed a write with acks=1 on a third replica',
             reads_within_a_short_bound),
]


def excuses(earlier_version, program, difference):
    if difference.job is None:
        return False

    job = program.jobs[difference.job]
    return any(earlier_version < each.since and each.applies(program, job, difference) for each in ACCEPTED)
