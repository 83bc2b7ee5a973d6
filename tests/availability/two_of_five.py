# SPDX-License-Identifier: Apache-2.0
"""Two of five nodes fail, so some partitions have no quorum. Transactions on other keys must not notice.

usage: two_of_five.py KVCTL KVD      (TAP on stdout)
"""

import functools
import itertools
import json
import sys
import threading

from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.outages import metric
from helpers.resp import PATIENCE, connect, together
from helpers.wire import xxh3

PARTITION_BITS = 6
VICTIMS = {'n4', 'n5'}
TRANSFERS = 24  # if their records lay anywhere, all would have a quorum once in 5,000 runs
WRITERS, DEPTH = 24, 8


def keys_with_a_quorum(c, prefix, count):
    replicas = {row['partition']: set(row['nodes']) for row in c.json('partition', 'ls')}

    def partition_of(key):
        return xxh3(key.encode()) >> 64 - PARTITION_BITS

    equal(partition_of(prefix), c.json('partition', 'locate', prefix)['partition'])
    keys = (f'{prefix}{number}' for number in itertools.count())
    return list(itertools.islice((key for key in keys if not VICTIMS <= replicas[partition_of(key)]), count))


@functools.cache
def lose_two(c):
    for node in VICTIMS:
        c.kill(node)
    wait_for('the loss to be noticed', lambda: metric(c, 'kvd_partitions_without_quorum') > 0, PATIENCE)


def pipelined_sets_go_on_through_the_loss(c):
    keys = keys_with_a_quorum(c, 'key', WRITERS * DEPTH)
    rounds, must_stop = [0] * WRITERS, threading.Event()

    def write(number):
        with connect(c, number % 3) as r:
            while not must_stop.is_set():
                sets = [('SET', key, rounds[number] + 1) for key in keys[number::WRITERS]]
                equal(r.pipeline(sets), ['+OK'] * DEPTH)
                rounds[number] += 1

    def await_rounds():
        goals = [count + 3 for count in rounds]
        wait_for('rounds of every writer', lambda: all(count >= goal for count, goal in zip(rounds, goals)))

    def fail_meanwhile():
        try:
            await_rounds()
            lose_two(c)
            await_rounds()
        finally:
            must_stop.set()

    together([*(functools.partial(write, number) for number in range(WRITERS)), fail_meanwhile])
    with connect(c) as r:
        equal([r('GET', key) for key in keys], [b'%d' % count for count in rounds] * DEPTH)


def transactions_of_the_library_commit(c):
    """Each is the first request of its client."""
    keys = keys_with_a_quorum(c, 'account', 2 * TRANSFERS)
    lose_two(c)

    for payer, payee in zip(keys[::2], keys[1::2]):
        steps = [{'op': 'incr', 'key': payer, 'by': -1}, {'op': 'incr', 'key': payee, 'by': 1}]
        c.must('txn', '--bucket', 'redis', '--timeout', '20s', json.dumps(steps))

    with connect(c) as r:
        equal([r('GET', key) for key in keys], [b'-1', b'1'] * TRANSFERS)


def main(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=5, partitions=1 << PARTITION_BITS) as c:
        with connect(c) as r:
            wait_for('the first transaction', lambda: r('MSET', 'a', 1, 'b', 2) == '+OK', PATIENCE)
        return run_tests([pipelined_sets_go_on_through_the_loss, transactions_of_the_library_commit], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
