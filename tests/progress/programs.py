# SPDX-License-Identifier: Apache-2.0
"""What the comparison of releases runs: a seed draws a program and its cluster. program.c carries it out.

Nothing here aims at a known fault. Each field is drawn by itself, and then the job is cut to a size that runs in
about a second.
"""

import math
import random
from typing import NamedTuple

from scenarios import FOR_EVER_MS, Fault, arguments_of, describe, regions_of

TIMEOUT_MS_MIN, TIMEOUT_MS_MAX = 50, 60_000
SHIFT_MS_MAX = 100

SIZE_MIN, SIZE_USUAL_MAX, SIZE_MAX = 10, 10_000, 4_000_000
BATCH_KEYS_MAX, BATCH_BYTES_MAX = 1000, 16_000_000
TXN_KEYS_MAX, TXN_BYTES_MAX = 100, 4_000_000
BURST_MAX = 20_000

# Of one job.
BYTES_MAX = 48_000_000
REQUESTS_MAX = 3000  # or one round
TIME_MS_MAX = 8000
REQUEST_OVERHEAD = 100  # bytes


class Job(NamedTuple):
    """Threads that each make `rounds` calls, with a pause after each."""

    mix: str = 'get'  # each round draws one of these operations
    form: str = 'blocking'  # or batch, or async: a burst, whose end the thread awaits
    width: int = 1  # keys of a batch, a burst, a transaction or a scan
    threads: int = 1
    rounds: int = 1
    start_ms: int = 0
    pause_ms: int = 0

    keys: int = 1
    filled: int = 0  # of them exist at the start
    in_order: int = 0  # a thread cycles through the keys; otherwise each round begins at a random one
    size: int = SIZE_MIN
    ttl_ms: int = 0

    strong_writes: int = 0  # of its bucket
    level: str = 'default'
    acks: str = 'default'
    replies: str = 'default'
    staleness_ms: int = 0
    session: str = 'none'  # or kept by the thread, fresh for each round, or a token that passes between rounds

    # People set a timeout that has worked for them: so many times their slowest call. 0: the default timeout.
    headroom: float = 0
    timeout_ms: int = 0


class Program(NamedTuple):
    seed: int = 1  # of the random numbers of the nodes, the library and the network

    # These are as in a Scenario.
    nodes: int = 3
    layout: str = ''
    rtt_ms: int = 0
    work_ns: int = 2
    client_mbit: int = 0
    far_mbit: int = 0
    zoned: int = 0
    warm: int = 1

    shards: tuple = (1, 1, 1)  # of each node
    events: tuple = ()  # of Fault
    jobs: tuple = ()

    def command(self):
        words = arguments_of(self._replace(jobs=len(self.jobs)))
        for number, job in enumerate(self.jobs):
            words += arguments_of(job, f'{number}.')
        return ['progress_program', *words]

    def shards_of(self, node):
        return self.shards[node]

    def regions(self):
        return regions_of(self.layout)

    def faults(self):
        return self.events

    def lines(self):
        yield describe(self._replace(events=(), jobs=()))
        for event in self.events:
            until = '' if event.end_ms == FOR_EVER_MS else f' until {event.end_ms} ms'
            yield f'{event.kind} n{event.node} at {event.start_ms} ms{until}'
        for number, job in enumerate(self.jobs):
            if job.threads:
                yield f'job {number}: {describe(job)}'

    def without_job(self, number):
        """The others keep their numbers."""
        return self._replace(jobs=(*self.jobs[:number], Job(threads=0), *self.jobs[number + 1:]))

    def without_event(self, event):
        return self._replace(events=tuple(each for each in self.events if each != event))

    def with_timeouts(self, slowest_ms):
        """SLOWEST_MS has a time for each job."""
        def timed(job, took_ms):
            timeout_ms = min(max(math.ceil(job.headroom * took_ms), TIMEOUT_MS_MIN), TIMEOUT_MS_MAX)
            return job._replace(timeout_ms=timeout_ms if job.headroom else 0)

        return self._replace(jobs=tuple(map(timed, self.jobs, slowest_ms)))

    def varied(self, number):
        """The same program on another day: with other random numbers, and calls that meet at other moments."""
        draw = random.Random(f'variation {number} of {self.seed}')

        def shifted(job):
            return job._replace(start_ms=job.start_ms + magnitude(draw, 1, SHIFT_MS_MAX))

        return self._replace(seed=draw.randrange(1 << 30), jobs=tuple(map(shifted, self.jobs)))


def magnitude(draw, low, high):
    """Each order of magnitude is as likely as any other."""
    return round(math.exp(draw.uniform(math.log(low), math.log(max(low, high)))))


# ---- The cluster ----

def draw_shards(draw, nodes):
    counts = [1, 1, 1, 2, 2, 3, 4, 8]
    if draw.random() < 0.3:
        return tuple(draw.choice(counts + [16]) for _ in range(nodes))
    return (draw.choice(counts),) * nodes


def draw_events(draw, nodes):
    """A minority of the nodes stays down, and any of the others may restart."""
    order = draw.sample(range(nodes), nodes)
    down_count = draw.choice([0, draw.randint(0, (nodes - 1) // 2)])
    events = [Fault(draw.choice(['kill', 'stop']), order.pop(), draw.randrange(1000), FOR_EVER_MS)
              for _ in range(down_count)]

    for _ in range(draw.choice([0, 0, 1, 1, 2])):
        start_ms = draw.randrange(3000)
        events.append(Fault(draw.choice(['kill', 'stop']), order.pop(), start_ms,
                            start_ms + magnitude(draw, 100, 3000)))
    return tuple(events)


def draw_cluster(draw, seed):
    layout = draw.choice([''] * 14 + ['3+3', '3+2', '2+2+1'])
    nodes = sum(map(len, regions_of(layout))) or draw.choice([1, 3, 3, 3, 3, 5, 5, 5])
    return Program(seed=seed, nodes=nodes, layout=layout, rtt_ms=draw.choice([0, 0, 2, 8, 30, 80, 150]),
                   work_ns=draw.choice([2, 2, 10]), shards=draw_shards(draw, nodes),
                   client_mbit=draw.choice([0, magnitude(draw, 4, 1000)]),
                   far_mbit=draw.choice([0, 0, 0, magnitude(draw, 20, 1000)]),
                   zoned=draw.randrange(2), warm=draw.choice([0, 1, 1]),
                   events=draw_events(draw, nodes) if nodes > 1 else ())


# ---- The jobs ----

MIXES = {
    'batch': ['get', 'get', 'put', 'get,get,get,put', 'put,del'],
    'async': ['get', 'put', 'put', 'get,get,get,put', 'put,del', 'add'],
    'blocking': ['get', 'get', 'put', 'put', 'get,get,get,put', 'put,del', 'add', 'scan', 'txn'],
}


def draw_consistency(draw, program, job):
    if job.mix in ('add', 'txn'):
        return dict(level='strong', strong_writes=int(job.mix == 'txn' or draw.random() < 0.2))

    level = draw.choice(['strong'] * 3 + ['eventual'] * 3 + ['session'] * 3 + ['bounded', 'available'])
    if level == 'strong':
        return dict(level=level, strong_writes=int(draw.random() < 0.2))
    if level == 'available':
        return dict(level='eventual' if job.mix == 'scan' else level)

    acks = draw.choice(['default', 'default', 'majority', *['local', 'each'] * bool(program.layout)])
    if level == 'session':
        return dict(level=level, acks=acks, session=draw.choice(['kept', 'fresh', 'token']))
    if level == 'bounded':
        return dict(level=level, acks=acks, staleness_ms=magnitude(draw, 100, 10_000))
    return dict(level=level, acks=acks, replies='local' if acks == 'local' else 'default')


def rate_of(program):
    """Bytes in a millisecond, on the slowest link. A write goes to the other zones twice."""
    return 125 * min(program.client_mbit or math.inf, program.far_mbit / 2 or math.inf, 8000)


def draw_amounts(draw, program, job):
    """The sizes of JOB, such that its bytes cross the slowest link in TIME_MS_MAX."""
    bytes_max = min(BYTES_MAX, rate_of(program) * TIME_MS_MAX)
    size = min(magnitude(draw, SIZE_MIN, draw.choice([SIZE_USUAL_MAX, SIZE_MAX])), int(bytes_max))
    values_max = int(bytes_max // (size + REQUEST_OVERHEAD)) or 1
    threads = min(draw.choice([1, 1, magnitude(draw, 2, 32)]), values_max)

    widths = {'batch': min(BATCH_KEYS_MAX, BATCH_BYTES_MAX // (size + REQUEST_OVERHEAD)),
              'async': BURST_MAX // threads, 'scan': BATCH_KEYS_MAX,
              'txn': min(TXN_KEYS_MAX, TXN_BYTES_MAX // size)}
    width = magnitude(draw, 1, min(widths.get(job.form) or widths.get(job.mix, 1), values_max // threads))

    pause_ms = draw.choice([0, magnitude(draw, 1, 300)])
    rounds_max = min(min(values_max, REQUESTS_MAX) // (threads * width), TIME_MS_MAX // (pause_ms + 1))
    rounds = max(magnitude(draw, 1, rounds_max) for _ in range(2))

    # The keys of a batch differ, whereas a burst may have one hot key.
    keys = magnitude(draw, 1 if job.form == 'async' else width, min(values_max, max(width, REQUESTS_MAX)))
    return dict(size=size, threads=threads, width=width, pause_ms=pause_ms, rounds=rounds, keys=keys)


def draw_job(draw, program, start_ms):
    form = draw.choice(list(MIXES))
    job = Job(form=form, mix=draw.choice(MIXES[form]), in_order=draw.randrange(2),
              start_ms=start_ms + draw.choice([0, magnitude(draw, 1, 1000)]),
              ttl_ms=draw.choice([0] * 7 + [magnitude(draw, 200, 60_000)]),
              headroom=draw.choice([0, 0, 0, 1.5, 1.5, 3, 10]))
    job = job._replace(**draw_consistency(draw, program, job), **draw_amounts(draw, program, job))

    reads = 'get' in job.mix or job.mix in ('scan', 'txn')
    return job._replace(filled=job.keys if reads else 0)


def of_seed(seed):
    draw = random.Random(f'program {seed}')
    program = draw_cluster(draw, seed)

    # The calls go on through the events, or begin when the cluster has had time to settle.
    start_ms = draw.choice([0, 12_000]) if program.events else 0
    count = draw.choice([1, 2, 2, 3, 3, 4])
    return program._replace(jobs=tuple(draw_job(draw, program, start_ms) for _ in range(count)))
