# SPDX-License-Identifier: Apache-2.0
"""The rows of large transactions: the CPU time of a key, and the latency of small transactions beside them."""

import concurrent.futures
import contextlib
import time
from typing import Any, Callable

import machine
import redis_link
import servers
from sample_value import sample_value

LARGE, SMALL = 10000, 1000  # keys
VALUE_SIZE = 1600  # so that the large one has nearly 16 MiB


def mset(prefix: str, first: int, count: int, size: int) -> bytes:
    keys = (f'{prefix}/{number:010}' for number in range(first, first + count))
    return redis_link.encode('MSET', *(word for key in keys for word in (key, sample_value(size))))


def commit(link: redis_link.Link, request: bytes) -> float:
    """How many microseconds it took."""
    began = time.monotonic()
    reply = link.ask(request)
    if reply != b'+OK':
        raise RuntimeError(f'MSET failed: {reply!r}')
    return (time.monotonic() - began) * 1e6


def write_all(kvd: Any, requests: list[bytes]) -> list[float]:
    with contextlib.closing(redis_link.Link(kvd.address)) as link:
        return [commit(link, request) for request in requests]


def await_clean_up(kvd: Any) -> None:
    servers.wait_for('the end of all locks', lambda: kvd.counters()['txn_holds'] == 0, 120)


def size(bench: Any, kvd: Any, row: Any, target: Any) -> None:
    """Each turn writes the same keys once, in one transaction or in ten."""
    counts, meter = (LARGE, SMALL), machine.CpuMeter(kvd.pids())
    requests = [[mset('bench', first, count, VALUE_SIZE) for first in range(0, LARGE, count)] for count in counts]
    cpu_us = [0.0, 0.0]
    took_us: list[list[float]] = [[], []]
    for index in (0, 1, 1, 0) * bench.plan.turns:
        before_us = meter.read_us()
        took_us[index] += write_all(kvd, requests[index])
        await_clean_up(kvd)
        cpu_us[index] += meter.read_us() - before_us
    large, small = ({**redis_link.latencies(took), 'cpu_us': cpu / (len(took) * count),
                     'ops': len(took) * count / sum(took) * 1e6}
                    for took, cpu, count in zip(took_us, cpu_us, counts))
    ratio = large['cpu_us'] / small['cpu_us']
    bench.emit(row('txn_size', f'{SMALL:,} keys', large, small, [target('times the CPU of a key', ratio, 1.25)],
                   ratio=ratio, ratio_of='cost', keys=LARGE, short=True))


def beside(bench: Any, kvd: Any, row: Any, target: Any) -> None:
    large, small = mset('bench', 0, LARGE, VALUE_SIZE), mset('small', 0, 2, 100)
    others: list[Callable[[], Any]] = [lambda: write_all(kvd, [large]), lambda: time.sleep(1)]
    took_us: list[list[float]] = [[], []]
    with contextlib.closing(redis_link.Link(kvd.address)) as link, concurrent.futures.ThreadPoolExecutor() as pool:
        for index in (0, 1, 1, 0) * bench.plan.turns:
            other = pool.submit(others[index])
            while not other.done():
                took_us[index].append(commit(link, small))
            other.result()
            await_clean_up(kvd)
    ours, alone = ({**redis_link.latencies(took), 'ops': len(took) / sum(took) * 1e6} for took in took_us)
    bench.emit(row('txn_size_beside', 'without the large one', ours, alone,
                   [target('longest stall, us', ours['max_us'], 250000)], ratio=ours['p99_us'] / alone['p99_us'],
                   ratio_of='p99', keys=LARGE, short=True))


def run(bench: Any, row: Any, target: Any) -> None:
    if not bench.wants('txn_size', 'txn_size_beside'):
        return
    kvd = bench.start(servers.KvdRedisPort, keys=LARGE, size=VALUE_SIZE)
    for name, measure in ('txn_size', size), ('txn_size_beside', beside):
        if bench.wants(name):
            measure(bench, kvd, row, target)
    bench.stop()
