# SPDX-License-Identifier: Apache-2.0
"""What commands on several keys store and wait for, on three nodes with two shards each.

usage: redis_costs.py KVCTL KVD      (TAP on stdout)
"""

import sys
import threading
import time

from helpers.cluster import SEVERAL_SHARDS, Cluster, equal, run_tests, wait_for
from helpers.lua import COUNT, SPIN
from helpers.metrics import metric
from helpers.resp import connect, together

SIZE = 256 << 10


def large_values(r, name, count):
    keys = [f'{name}{n}' for n in range(count)]
    for key in keys:
        equal(r('SET', key, b'x' * SIZE), '+OK')
    return keys


def values_stored(c):
    """By each node, once no lock is left."""
    wait_for('the unlocks', lambda: metric(c, b'kvd_txn_locks') == 0)
    return metric(c, b'kvd_commit_total{what="bytes"') / c.nodes / SIZE


def rounds_for(r, seconds):
    """With which SPIN takes about that long."""
    sample = 10_000_000
    r('EVAL', SPIN, 0, 1)
    began = time.monotonic()
    r('EVAL', SPIN, 0, sample)
    return int(sample * seconds / (time.monotonic() - began))


def a_pipeline_of_deletes_does_not_store_large_values_again(c):
    with connect(c) as r:
        keys = large_values(r, 'page', 24)
        before = values_stored(c)
        equal(r.pipeline([['DEL', key] for key in keys]), [':1'] * len(keys))
        stored = values_stored(c) - before
    assert stored < len(keys) / 2, f'each node stored {stored} values'


def a_pipeline_that_returns_to_a_large_value_does_not_store_it_each_time(c):
    size, rounds = 16 * SIZE, 12
    commands = [command for n in range(rounds) for command in (['SETRANGE', 'active', n, 1], ['INCR', f'seen{n}'])]
    with connect(c) as r:
        equal(r('SET', 'active', bytes(size)), '+OK')
        r.pipeline([['GET', 'seen0']] * 100)  # the port learns that replies are small
        before = values_stored(c)
        equal(r.pipeline(commands), [f':{size}', ':1'] * rounds)
        times = (values_stored(c) - before) * SIZE / size
    assert times < 0.75 * rounds, f'each node stored it {times} times'


def a_long_operation_on_large_inputs_completes_beside_a_writer(c):
    """A loop stands in for the time that a union of millions of members takes."""
    script = f"local count = redis.call('ZUNIONSTORE', KEYS[1], 2, KEYS[2], KEYS[3]); {SPIN}; return count"
    done = threading.Event()

    def write():
        with connect(c, 1) as w:
            while not done.wait(0.1):
                equal(type(w('ZINCRBY', 'today', 1, 'member0')), bytes)

    def unite():
        try:
            equal(r('EVAL', script, 3, 'total', 'today', 'yesterday', rounds_for(r, 1.5)), ':2000')
        finally:
            done.set()
    with connect(c) as r:
        equal(r('ZADD', 'today', *(word for n in range(2000) for word in (n, f'member{n}'))), ':2000')
        together([write, unite])


def scripts_that_take_longer_still_share_their_commits(c):
    """Each takes 10 ms, as a short one does on a busy machine."""
    script = f"redis.call('GET', KEYS[1]); {SPIN}; redis.call('INCR', KEYS[2]); return redis.call('INCR', KEYS[1])"

    def commits():
        before = metric(c, b'kvd_txn_committed_total')
        replies = r.pipeline([['EVAL', script, 2, 'jobs', 'events', rounds_for(r, 0.01)]] * 32)
        equal(len(set(replies)), 32)
        return metric(c, b'kvd_txn_committed_total') - before
    with connect(c) as r:
        r.pipeline([['GET', 'jobs']] * 100)  # the port learns that replies are small
        wait_for('large groups', lambda: 0 < commits() <= 5)


def scripts_need_no_transaction_once_they_are_ordered_by_key(c):
    for order in 'key', 'script-key':
        keys = [f'{order}{n}' for n in range(50)]
        with connect(c) as r:
            equal(r.pipeline([['KV.ORDER', order], ['KV.ORDER']]), ['+OK', order.encode()])
            before = metric(c, b'kvd_txn_committed_total')
            replies = r.pipeline([['EVAL', COUNT, 1, key] for key in keys * 3] + [['MGET', *keys]])
            equal(replies, [f':{count}' for count in (1, 2, 3) for _ in keys] + [[b'3'] * len(keys)])
            equal(metric(c, b'kvd_txn_committed_total') > before, order == 'key')


def a_script_does_not_store_a_large_value_that_it_only_reads(c):
    """On a busy machine a validation can run out of time, and then takes locks."""
    script = "return redis.call('SET', KEYS[1], redis.call('STRLEN', KEYS[2]))"

    def stored():
        before = values_stored(c)
        equal(r('EVAL', script, 2, 'length', key), '+OK')
        return values_stored(c) - before
    with connect(c) as r:
        key, = large_values(r, 'rules', 1)
        wait_for('a commit without that value', lambda: stored() < 0.25)


TESTS = [a_pipeline_of_deletes_does_not_store_large_values_again,
         a_pipeline_that_returns_to_a_large_value_does_not_store_it_each_time,
         a_long_operation_on_large_inputs_completes_beside_a_writer,
         scripts_that_take_longer_still_share_their_commits,
         scripts_need_no_transaction_once_they_are_ordered_by_key,
         a_script_does_not_store_a_large_value_that_it_only_reads]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd)
    cluster.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVD_LIMITS_COLLECTION_PAGE_SIZE='4KiB')
    with cluster:
        with connect(cluster) as r:
            wait_for('transactions', lambda: r('MSET', 'a', 1, 'b', 2) == '+OK')
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
