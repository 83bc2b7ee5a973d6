# SPDX-License-Identifier: Apache-2.0
"""The differences from earlier releases that are accepted. The only reason for one is a corrected wrong result."""

from collections.abc import Callable
from typing import NamedTuple

from programs import FOR_EVER_MS

CATCH_UP_MS = 5000


class Accepted(NamedTuple):
    since: tuple  # the release that brought it
    wrong_result: str
    applies: Callable  # to a program, one of its jobs, and a difference of that job


def reads_within_a_short_bound(program, job, difference):
    is_bounded_get = job.level == 'bounded' and difference.operation == 'get'
    return is_bounded_get and job.staleness_ms < 600 + 3 * program.rtt_ms


def reads_just_after_a_restart(program, job, difference):
    is_weak_read = difference.operation in ('get', 'scan') and job.level not in ('strong', 'bounded')
    return is_weak_read and any(job.start_ms < event.end_ms + CATCH_UP_MS < FOR_EVER_MS for event in program.events)


def exports_more_than_a_token_lists(program, job, difference):
    return job.session != 'none' and job.form == 'batch' and job.width > 128 and program.rtt_ms < 10


ACCEPTED = [
    Accepted((0, 10, 0), 'A bounded read that asked a quorum missed a write with acks=1 on a third replica',
             reads_within_a_short_bound),
    Accepted((0, 10, 0), 'A restarted node served the values that it had before the writes that it had missed',
             reads_just_after_a_restart),
    Accepted((0, 10, 0), 'A token that had forgotten keys of its batch could not read while any replica was down',
             exports_more_than_a_token_lists),
]


def excuses(earlier_version, program, difference):
    if difference.job is None:
        return False

    job = program.jobs[difference.job]
    return any(earlier_version < each.since and each.applies(program, job, difference) for each in ACCEPTED)
