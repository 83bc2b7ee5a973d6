# SPDX-License-Identifier: Apache-2.0
"""Judges the report of a scenario by guarantee 6 (docs/reference/guarantees.md#progress)."""

import collections
import itertools
import math
import statistics

TIMER_SLACK_MS = 100  # the caller's machine may be busy when a timeout ends
TRUE_RESULTS = 'OK', 'NOT_FOUND', 'CONDITION_FAILED'
TIMEOUTS = 'DEADLINE', 'IN_DOUBT', 'CONFLICT', 'OVERLOADED', 'UNAVAILABLE'
SETTLED = 'certain', 'committed', 'not_applied', 'weak'
SUDDEN_FAULTS = 'kill', 'freeze', 'cut', 'disk', 'shard'
LASTING_FAULTS = *SUDDEN_FAULTS, 'stop'
NOTICE_MS = 100  # until the other nodes know of one
ONE_ROUND_WRITES = 'put', 'del'
REGISTER_WRITES = *ONE_ROUND_WRITES, 'create'
READS = 'audit', 'census', 'scan', 'WIDE_MGET'  # of several keys
LOCAL_KINDS = 'local_get', 'local_put'
JUST_MOVING_PCT = 10
RECIPE_WAITS_MS = {'lock': 1000, 'once': 2000}  # as in caller/recipes.c
PORT_TIMEOUT_MS = 10_000  # of a command, whose kind is in capitals

BYSTANDERS = 'timed', 'before', 'after'
NO_QUORUM_TIMEOUTS = 3  # the stated bound for a call without a quorum
RETURN_MS = 3000  # until the others count on a node again
EVENT_MS_MAX = 3000  # from a write to its event, without faults
SLOWER_MEAN, SLOWER_SLOWEST, SLOWER_MS = 1.4, 2.5, 2  # factors and a margin, for the requests after the calm

Request = collections.namedtuple(
    'Request', 'kind client key start_ms took_ms settled_ms timeout_ms status outcome keys message')
Note = collections.namedtuple('Note', 'what at_ms text')


def requests_in(lines):
    rows = (line.split('\t')[1:] for line in lines if line.startswith('request'))
    return [Request(*row[:3], *(int(us) / 1000 for us in row[3:6]), int(row[6]), *row[7:]) for row in rows]


def notes_in(lines):
    rows = (line.split('\t')[1:] for line in lines if line.startswith('note'))
    return [Note(what, int(at_us) / 1000, text) for what, at_us, text in rows]


def end_of(request):
    return request.start_ms + request.took_ms


def default_timeout_ms(scenario):
    """See docs/reference/distance.md and limits.md."""
    return 1000 + 8 * scenario.rtt_ms + scenario.size // (2 << 20) * 1000


def keys_of(request):
    """The keys that it names, and for each a bit for each replica."""
    return {key: int(bits) for key, _, bits in (word.rpartition('=') for word in request.keys.split())}


def quorum_groups(scenario, request):
    """Yields sets of nodes that REQUEST depends on, and how many of each take its quorum. None stands for any."""
    if not scenario.layout and not request:
        yield range(scenario.nodes), 2
        return

    if not scenario.layout:
        for bits in set(keys_of(request).values()):
            yield [node for node in range(scenario.nodes) if bits >> node & 1], (bits.bit_count() + 1) // 2
        return

    # The replicas may change, so any key may be affected.
    regions = scenario.regions()
    sizes = [min(len(members), 3) for members in regions]
    if scenario.replicas_before != scenario.replicas_after:
        sizes[scenario.resized] = min(scenario.replicas_before, scenario.replicas_after)

    kind = request and request.kind
    if kind in LOCAL_KINDS:
        yield regions[0], (sizes[0] + 1) // 2
        return

    yield range(scenario.nodes), (sum(sizes) + 1) // 2
    if kind == 'each_put':
        yield from ((members, (max(size, 1) + 1) // 2) for members, size in zip(regions, sizes))


def outage(scenario, kinds=None, request=None):
    """From when until when so many nodes have faults that a key of REQUEST lacks a quorum. None: never."""
    for members, count in quorum_groups(scenario, request):
        faults = [f for f in scenario.faults() if f.node in members and (not kinds or f.kind in kinds)]
        for together in itertools.combinations(faults, count):
            if len({fault.node for fault in together}) == count:
                return max(fault.start_ms for fault in together), min(fault.end_ms for fault in together)
    return None


def meets_outage(scenario, start_ms, end_ms, request=None):
    span = outage(scenario, request=request)
    return bool(span) and end_ms >= span[0] and start_ms <= span[1] + RETURN_MS


def lacks_quorum(scenario, request):
    return meets_outage(scenario, request.start_ms, end_of(request), request)


def meets_fault(scenario, start_ms, end_ms):
    return any(end_ms >= fault.start_ms and start_ms <= fault.end_ms + RETURN_MS for fault in scenario.faults())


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
    if lacks_quorum(scenario, request):
        return True

    # A bystander's timeout is enough for anything but a fault, so it must not fail behind the load.
    if request.kind == 'timed' and not meets_fault(scenario, request.start_ms, end_of(request)):
        return False

    if request.timeout_ms == 0 or scenario.bound_ms or request.status not in TIMEOUTS:
        return False

    # kv_outcome needs a quorum, like any other call.
    if request.outcome == 'unknown':
        return meets_outage(scenario, end_of(request), request.settled_ms, None if scenario.layout else request)
    return request.outcome in SETTLED


def refused_retries(scenario, requests):
    """The exception "refused retry": an eventual write leaves no trace that could prove its first try undone."""
    if not scenario.faults() or not (scenario.quota or scenario.rate_limit):
        return []
    return [r for r in requests if r.outcome == 'weak' and ('its quota' in r.message or 'rate limit' in r.message)]


def behind_each(scenario, requests):
    """A client's writes of a key keep their order, so a local one waits for its own write that lacks a region."""
    stuck = [r for r in requests if r.kind == 'each_put' and lacks_quorum(scenario, r)]
    timed_out = [r for r in requests if r.kind == 'local_put' and r.outcome != 'unknown' and r.status in TIMEOUTS]
    return [r for r in timed_out
            if any((s.client, s.key) == (r.client, r.key) and s.start_ms <= r.start_ms < end_of(s) for s in stuck)]


def behind_new_replica(scenario, requests):
    """Guarantee 9: a new replica serves no local request until a majority of all replicas has answered it."""
    own_region_grows = scenario.resized == 0 and scenario.replicas_after > scenario.replicas_before
    if not own_region_grows:
        return []

    local = [r for r in requests if r.kind in LOCAL_KINDS]
    stuck = [r for r in local if r.status in TIMEOUTS and meets_outage(scenario, r.start_ms, end_of(r))]

    # Only the partitions whose move had just begun are affected.
    return stuck if len(stuck) * 100 <= len(local) * JUST_MOVING_PCT else []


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
    caught = [r for fault in scenario.faults() if fault.kind in SUDDEN_FAULTS and not scenario.bound_ms
              for r, sent_ms in lone_writes(requests) if r.kind in ONE_ROUND_WRITES
              and sent_ms < fault.start_ms + NOTICE_MS + 2 * scenario.rtt_ms and end_of(r) > fault.start_ms]
    writers = collections.Counter(key for _, key in {(r.client, r.key) for r in caught})
    lines = {(r.client, r.key) for r in caught if writers[r.key] > 1 and r.outcome != 'certain'}

    # A client's later writes of the key wait behind the one in doubt.
    return [r for r in requests
            if (r.client, r.key) in lines and r.kind in REGISTER_WRITES and r.status in TIMEOUTS]


def overlap(one, other):
    return one.start_ms <= end_of(other) and other.start_ms <= end_of(one)


def behind_locks(scenario, requests):
    """The exception "locked key": a transaction that lacks a quorum for one key holds its other keys meanwhile."""
    span = None if scenario.layout else outage(scenario)
    if not span:
        return []

    # Its own keys may have lost their quorum while it was being decided. Then it holds them to the end.
    def as_holder(request):
        is_stranded = request.start_ms <= span[0] and request.outcome not in ('committed', 'not_applied')
        return request._replace(took_ms=span[1] + RETURN_MS - request.start_ms) if is_stranded else request

    users = collections.defaultdict(dict)  # of each key, by id
    for request in requests:
        for key in keys_of(request):
            users[key][id(request)] = request

    holders = [as_holder(r) for r in requests if len(keys_of(r)) > 1 and r.kind not in READS
               and not has_true_result(scenario, r) and lacks_quorum(scenario, r)]
    waiters = {}
    while holders:
        holder = holders.pop()
        found = {number: r for key in keys_of(holder) for number, r in users[key].items()
                 if number not in waiters and overlap(r, holder)}
        waiters.update(found)

        # A transaction that waits holds keys too.
        holders += [r for r in found.values() if len(keys_of(r)) > 1 and r.kind not in READS]

    return [r for r in waiters.values() if r.status in TIMEOUTS and not lacks_quorum(scenario, r)]


def failures(scenario, requests):
    exceptions = refused_retries, behind_each, behind_new_replica, collisions, behind_locks
    excepted = {id(request) for exception in exceptions for request in exception(scenario, requests)}
    if 0 <= scenario.excepted_max < len(excepted):
        yield f'{len(excepted)} requests needed an exception'

    groups = collections.defaultdict(list)
    for request in requests:
        if not (has_true_result(scenario, request) or id(request) in excepted or may_fail(scenario, request)):
            groups[request.status, request.outcome].append(request)

    for (status, outcome), group in groups.items():
        first = group[0]
        yield (f'{len(group)} {status} ({outcome}), first a {first.kind} from {first.start_ms:.0f} ms '
               f'for {first.took_ms:.0f} ms: {first.message}')


def worst_of(slow, what):
    worst = max(slow, key=lambda request: request.took_ms)
    return f'{len(slow)} {what}, at worst a {worst.kind} from {worst.start_ms:.0f} ms for {worst.took_ms:.0f} ms'


def delays(scenario, requests):
    late = [r for r in requests if r.timeout_ms and r.took_ms > r.timeout_ms + TIMER_SLACK_MS]
    if late:
        yield worst_of(late, 'outlasted their timeouts')

    held_up = [r for r in requests if 0 < scenario.quorum_bound_ms < r.took_ms and not lacks_quorum(scenario, r)]
    if held_up:
        yield worst_of(held_up, f'took over {scenario.quorum_bound_ms} ms with a quorum')

    if scenario.victims > 1 and not scenario.layout:
        requests = [request for request in requests if not has_true_result(scenario, request)]
    slow = [request for request in requests if scenario.bound_ms and request.took_ms > scenario.bound_ms]
    if len(slow) * 100 > len(requests) * scenario.slow_pct:
        yield worst_of(slow, f'took over {scenario.bound_ms} ms')


def bound_without_quorum_ms(scenario, request):
    timeout_ms = PORT_TIMEOUT_MS if request.kind.isupper() else default_timeout_ms(scenario)
    return NO_QUORUM_TIMEOUTS * timeout_ms + RECIPE_WAITS_MS.get(request.kind, 0)


def waits_without_quorum(scenario, requests):
    """The bound counts from the call, the loss, or the last result of an earlier call of the same client."""
    span = outage(scenario, LASTING_FAULTS)
    if not span:
        return

    served_ms, slow = collections.defaultdict(float), []
    for request in sorted(requests, key=lambda r: (r.start_ms, r.took_ms)):
        waited_ms = min(end_of(request), span[1]) - max(request.start_ms, span[0], served_ms[request.client])
        if waited_ms > bound_without_quorum_ms(scenario, request) and not request.timeout_ms:
            slow.append(request)
        if has_true_result(scenario, request) and end_of(request) < span[1]:
            served_ms[request.client] = max(served_ms[request.client], end_of(request))

    if slow:
        yield worst_of(slow, f'waited for over {NO_QUORUM_TIMEOUTS} timeouts without a quorum')


def lasting_slowness(scenario, requests):
    """A few requests may still go around a node that has returned, or bring it up to date."""
    before, after = ([r.took_ms for r in requests if r.kind == kind] for kind in ('before', 'after'))
    for name, figure, factor in ('mean', statistics.mean, SLOWER_MEAN), ('slowest', max, SLOWER_SLOWEST):
        if before and figure(after) > figure(before) * factor + SLOWER_MS:
            yield f'the {name} request took {figure(before):.1f} ms before, and {figure(after):.1f} ms afterwards'


def lost_leases(scenario, notes):
    lease_ms = 3 * scenario.beside_timeout_ms
    for note in notes:
        if note.what == 'lost' and not meets_outage(scenario, note.at_ms - lease_ms, note.at_ms):
            yield f'the {note.text} was lost at {note.at_ms:.0f} ms'
        if note.what == 'acquired' and note.at_ms > lease_ms and not meets_fault(scenario, 0, note.at_ms):
            yield f'the {note.text} took until {note.at_ms:.0f} ms'


def late_events(scenario, requests, notes):
    yield from (f'the watch ended: {note.text}' for note in notes if note.what == 'watch_ended')

    seen_ms = {note.text: note.at_ms for note in reversed(notes) if note.what == 'event'}
    written = [r for r in requests if r.kind == 'timed' and r.status == 'OK' and 'watch' in scenario.beside]
    late = [r for r in written if seen_ms.get(r.key, math.inf) > end_of(r) + EVENT_MS_MAX
            and not meets_fault(scenario, r.start_ms, end_of(r) + EVENT_MS_MAX)]
    if late:
        yield f'{len(late)} writes were not watched within {EVENT_MS_MAX} ms, first from {late[0].start_ms:.0f} ms'


def violations(scenario, lines, requests):
    notes = notes_in(lines)
    load = [request for request in requests if request.kind not in BYSTANDERS]
    found = [line.replace('\t', ' of ') for line in lines if line.startswith('violation')]
    if len(load) != scenario.requests:
        found.append(f'{len(load)} of {scenario.requests} requests have ended')

    return [*found, *failures(scenario, requests), *delays(scenario, requests),
            *waits_without_quorum(scenario, load), *lasting_slowness(scenario, requests),
            *lost_leases(scenario, notes), *late_events(scenario, requests, notes)]


def summary(requests):
    requests = [request for request in requests if request.kind not in BYSTANDERS]
    times = sorted(request.took_ms for request in requests)
    end_ms = max(request.start_ms + request.took_ms for request in requests)
    return f'{len(times)} in {end_ms:.0f} ms, median {times[len(times) // 2]:.1f}, slowest {times[-1]:.0f}'
