# SPDX-License-Identifier: Apache-2.0
"""Two of five nodes fail, so some partitions have no quorum. Transactions on other keys must not notice.

usage: two_of_five.py KVCTL KVD      (TAP on stdout)
"""

import functools
import itertools
import json
import sys

from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.outages import metric
from helpers.resp import PATIENCE, connect
from helpers.wire import xxh3

PARTITION_BITS = 6
VICTIMS = {'n4', 'n5'}
TRANSFERS = 24  # if their records lay anywhere, all would have a quorum once in 5,000 runs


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
        return run_tests([transactions_of_the_library_commit], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
