# SPDX-License-Identifier: Apache-2.0
"""Judges the report of a scenario by guarantee 6 (docs/reference/guarantees.md#progress)."""

import collections

TIMER_SLACK_MS = 100  # the caller's machine may be busy when a timeout ends
TRUE_RESULTS = 'OK', 'NOT_FOUND', 'CONDITION_FAILED'
TIMEOUTS = 'DEADLINE', 'IN_DOUBT', 'CONFLICT', 'OVERLOADED', 'UNAVAILABLE'
SETTLED = 'certain', 'committed', 'not_applied', 'weak'
SUDDEN_FAULTS = 'kill', 'freeze', 'cut'
NOTICE_MS = 100  # until the other nodes know of one
ONE_ROUND_WRITES = 'put', 'del'
REGISTER_WRITES = *ONE_ROUND_WRITES, 'create'

Request = collections.namedtuple('Request', 'kind client key start_ms took_ms status outcome message')


def requests_in(lines):
    rows = (line.split('\t')[1:] for line in lines if line.startswith('request'))
    return [Request(*row[:3], int(row[3]) / 1000, int(row[4]) / 1000, *row[5:]) for row in rows]


def has_true_result(scenario, request):
    if request.outcome == 'not_accepted':
        return request.status == 'OVERLOADED'

    if request.outcome != 'certain':
        return False
    if request.status == 'NO_SPACE':
        return scenario.quota > 0
    if request.status == 'THROTTLED':
        return scenario.rate_limit > 0
    return request.status in TRUE_RESULTS


def may_fail(scenario, request):
    """The guarantee is for a working quorum and default timeouts."""
    if scenario.victims > 1:
        return True
    return scenario.timeout_ms > 0 and not scenario.bound_ms and request.status in TIMEOUTS and (
        request.outcome in SETTLED)


def lost_replies(scenario, requests):
    """The exception "lost reply": a node that fails takes one pop of each list and client with it."""
    if scenario.fault == 'none':
        return []
    return {(r.client, r.key): r for r in requests if r.kind == 'pop' and r.outcome == 'reply_lost'}.values()


def lone_writes(requests):
    """Yields the writes that may have gone out alone, and when. Those in a pipeline take ballots."""
    lines = collections.defaultdict(list)

    # The writes that wait behind one in doubt time out at the same instant.
    for request in sorted(requests, key=lambda r: (r.start_ms, r.took_ms, r.outcome == 'certain')):
        if request.kind in REGISTER_WRITES:
            lines[request.client, request.key].append(request)

    for line in lines.values():
        for before, write, after in zip([None, *line], line, [*line[1:], None]):
            free_ms = before.start_ms + before.took_ms if before else 0
            if free_ms <= write.start_ms or not after or free_ms <= after.start_ms:
                yield write, max(free_ms, write.start_ms)


def collisions(scenario, requests):
    """The exception "collision": one-round writes of several clients meet on a key as a replica falls silent."""
    if scenario.fault not in SUDDEN_FAULTS or scenario.bound_ms:
        return []

    noticed_ms = scenario.fault_at_ms + NOTICE_MS + 2 * scenario.rtt_ms
    caught = [r for r, sent_ms in lone_writes(requests) if r.kind in ONE_ROUND_WRITES
              and sent_ms < noticed_ms and r.start_ms + r.took_ms > scenario.fault_at_ms]
    writers = collections.Counter(key for _, key in {(r.client, r.key) for r in caught})
    lines = {(r.client, r.key) for r in caught if writers[r.key] > 1 and r.outcome != 'certain'}

    # A client's later writes of the key wait behind the one in doubt.
    return [r for r in requests
            if (r.client, r.key) in lines and r.kind in REGISTER_WRITES and r.status in TIMEOUTS]


def failures(scenario, requests):
    excepted = {id(request) for request in (*lost_replies(scenario, requests), *collisions(scenario, requests))}
    groups = collections.defaultdict(list)
    for request in requests:
        is_excused = may_fail(scenario, request) or id(request) in excepted
        if not has_true_result(scenario, request) and not is_excused:
            groups[request.status, request.outcome].append(request)

    for (status, outcome), group in groups.items():
        first = group[0]
        yield (f'{len(group)} {status} ({outcome}), first a {first.kind} from {first.start_ms:.0f} ms '
               f'for {first.took_ms:.0f} ms: {first.message}')


def delays(scenario, requests):
    bound_ms = scenario.bound_ms or scenario.timeout_ms and scenario.timeout_ms + TIMER_SLACK_MS
    if scenario.victims > 1:
        requests = [request for request in requests if not has_true_result(scenario, request)]
    slow = [request for request in requests if bound_ms and request.took_ms > bound_ms]
    if len(slow) * 100 > len(requests) * scenario.slow_pct:
        worst = max(slow, key=lambda request: request.took_ms)
        yield (f'{len(slow)} took over {bound_ms} ms, at worst a {worst.kind} from {worst.start_ms:.0f} ms '
               f'for {worst.took_ms:.0f} ms')


def violations(scenario, lines):
    requests = requests_in(lines)
    found = [line.replace('\t', ' of ') for line in lines if line.startswith('violation')]
    if len(requests) != scenario.requests:
        found.append(f'{len(requests)} of {scenario.requests} requests have ended')
    return [*found, *failures(scenario, requests), *delays(scenario, requests)]


def summary(lines):
    requests = requests_in(lines)
    times = sorted(request.took_ms for request in requests)
    end_ms = max(request.start_ms + request.took_ms for request in requests)
    return f'{len(times)} in {end_ms:.0f} ms, median {times[len(times) // 2]:.1f}, slowest {times[-1]:.0f}'
