# SPDX-License-Identifier: Apache-2.0
"""Writes to large collections on five nodes with one down: flushes, renames, sweeps, quotas and full disks.

usage: page_upkeep.py KVCTL KVD      (TAP on stdout)
"""

import concurrent.futures
import contextlib
import json
import sys

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.node_state import status_json
from helpers.quotas import is_refused, size
from helpers.resp import Connection, addresses
from helpers.watches import watch

ITEMS, BATCH = 1500, 100  # more than twice limits.value_size
BUCKETS = {'queue': [], 'renamed': [], 'swept': ['--no-index'], 'watched': [], 'quota': [], 'disk': [],
           'overwritten': []}
UP = ['n1', 'n2', 'n3', 'n4']


@contextlib.contextmanager
def connect(c, bucket, node=0):
    with Connection(addresses(c)[node]) as r:
        equal(r('SELECT', bucket), '+OK')
        yield r


def item(number):
    return b'%0100d' % number


def batches():
    return [[item(i) for i in range(first, first + BATCH)] for first in range(0, ITEMS, BATCH)]


def fill(r, key):
    for batch in batches():
        equal(r('SADD', key, *batch), f':{BATCH}')


def drain(r, key):
    for batch in batches():
        equal(r('SREM', key, *batch), f':{BATCH}')
    equal(r('EXISTS', key), ':0')


def pop_through_each_node(c, bucket, key):
    for node in range(len(UP)):
        with connect(c, bucket, node) as r:
            contains(sum(batches(), []), r('SPOP', key))


def becomes_empty(c, bucket):
    wait_for(f'the space of {bucket} to return', lambda: size(c, bucket) == 0, seconds=120)


def pushes_through_all_nodes_are_popped_once_and_in_order(c):
    def push(node):
        with connect(c, 'queue', node) as r:
            for first in range(0, 400, 10):
                equal(r('RPUSH', 'q', *(item(1000 * node + first + i) for i in range(10)))[0], ':')
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(push, range(len(UP))))
    with connect(c, 'queue') as r:
        popped = [int(element) for _ in range(16) for element in r('LPOP', 'q', 100)]
    equal(sorted(popped, key=lambda n: n // 1000), [1000 * node + i for node in range(len(UP)) for i in range(400)])


def a_renamed_collection_survives_the_sweep_of_the_one_that_it_replaced(c):
    with connect(c, 'renamed') as r, connect(c, 'renamed', 1) as other:
        fill(r, 'a')
        fill(r, 'b')
        both = size(c, 'renamed')
        equal([r('RENAME', 'a', 'c'), other('RENAME', 'c', 'b')], ['+OK'] * 2)
        wait_for('one tree to go', lambda: size(c, 'renamed') < 0.7 * both, seconds=120)
        drain(other, 'b')


def the_space_returns_after_a_delete_an_overwrite_and_an_expiry(c):
    with connect(c, 'swept') as r:
        for command in ['DEL', 'a'], ['SET', 'b', ''], ['PEXPIRE', 'c', 50]:
            fill(r, command[1])
            contains([':1', '+OK'], r(*command))
        wait_for('only the string to be left', lambda: size(c, 'swept') <= 1, seconds=120)


def a_flush_does_not_abort_a_watch(c):
    with connect(c, 'watched') as r, connect(c, 'watched', 1) as other:
        for batch in batches():
            equal(r.pipeline([['SADD', 's', *batch], ['WATCH', 's']]), [f':{BATCH}', '+OK'])
            equal(r('SADD', 's', batch[0]), ':0')  # it waits for the flush
            equal(r.pipeline([['MULTI'], ['SREM', 's', batch[0]], ['EXEC']])[-1], [':1'])
        equal([r('WATCH', 's'), other('SADD', 's', 'new')], ['+OK', ':1'])
        equal(r.pipeline([['MULTI'], ['SREM', 's', 'new'], ['EXEC']])[-1], '*-1')


def a_flush_is_no_event_and_fails_no_condition(c):
    def version():
        return c.json('get', 'e', '--bucket', 'watched', '-c', 'strong')['version']
    with connect(c, 'watched') as r, watch(c, 'e', '--bucket', 'watched', '-o', 'jsonl') as w:
        equal(r('SADD', 'e', *batches()[0]), f':{BATCH}')
        written = json.loads(w.until('"put"')[-1])['version']
        wait_for('the conversion and a flush', lambda: int(version()[-8:], 16) >> 16 >= 2)
        equal(r('SET', 'end', ''), '+OK')
        equal(len(w.until('"end"')), 1)
        c.must('del', 'e', '--bucket', 'watched', '--if-version', written)


def a_full_quota_admits_removals(c):
    with connect(c, 'quota') as r:
        fill(r, 's')
        fill(r, 'deleted')
        c.must('bucket', 'set', 'quota', '--quota', '1KiB')
        wait_for('the quota', lambda: is_refused(r('SADD', 's', 'more')) or not r('SREM', 's', 'more'))
        pop_through_each_node(c, 'quota', 'deleted')
        equal(r('DEL', 'deleted'), ':1')
        drain(r, 's')


def a_full_quota_admits_overwrites_that_do_not_grow(c):
    with connect(c, 'overwritten') as r:
        for command in ['HSET', 'h', 'f'], ['RPUSH', 'l'], ['ZADD', 'z', 0]:
            equal(r(*command, 'a' * 300), ':1')
        for batch in batches()[:8]:
            r('HSET', 'h', *batch)
            r('RPUSH', 'l', *batch)
            r('ZADD', 'z', *batch)
        c.must('bucket', 'set', 'overwritten', '--quota', '1KiB')
        wait_for('the quota', lambda: is_refused(r('HSET', 'h', 'more', '')) or not r('HDEL', 'h', 'more'))
        for turn in range(1, 9):
            commands = [['HSET', 'h', 'f', str(turn) * 300], ['LSET', 'l', 0, str(turn) * 300],
                        ['ZADD', 'z', turn, 'a' * 300]]
            equal(r.pipeline([['MULTI'], *commands, ['EXEC']])[-1], [':0', '+OK', ':0'])
            equal([r(*command) for command in commands], [':0', '+OK', ':0'])
            equal(r('EVAL', 'return redis.call(unpack(ARGV))', 0, *commands[0]), ':0')
        equal(is_refused(r('HSET', 'h', 'f', 'a' * 301)), True)


def a_full_disk_admits_removals_and_sweeps(c):
    with connect(c, 'disk') as r:
        fill(r, 's')
        fill(r, 'deleted')
        equal(r('RPUSH', 'plain', 'a', 'b'), ':2')
        for node in UP:
            c.must('config', 'set', 'limits.disk_reserve', '1000000GiB', '--node', node)
        wait_for('full disks', lambda: all(seen['disk_low'] for node in range(len(UP))
                                           for seen in status_json(c, node)['nodes'] if seen['name'] in UP))
        equal(r('SADD', 's', 'more')[:4], '-OOM')
        pop_through_each_node(c, 'disk', 'deleted')
        # A script has only the way to commit that cannot lose a reply.
        script = 'EVAL', 'return redis.call(unpack(ARGV))', 0
        contains(sum(batches(), []), r(*script, 'SPOP', 'deleted'))
        equal([r(*script, 'SADD', 's', 'more')[:4], r(*script, 'RPUSH', 'plain', 'c')[:4]], ['-OOM'] * 2)
        equal([r(*script, 'LPOP', 'plain'), r('LPOP', 'plain')], [b'a', b'b'])
        equal(r('DEL', 'deleted'), ':1')
        drain(r, 's')
    for bucket in 'disk', 'quota', 'renamed', 'queue':
        becomes_empty(c, bucket)


def main():
    cluster = Cluster(sys.argv[1], sys.argv[2], nodes=5)
    cluster.environment.update(KVD_LIMITS_COLLECTION_PAGE_SIZE='2KiB', KVD_LIMITS_VALUE_SIZE='64KiB')
    with cluster as c:
        for name, flags in BUCKETS.items():
            c.must('bucket', 'create', name, '--strong-writes', *flags)
            with connect(c, name) as r:
                wait_for('its confirmation', lambda: r('RENAME', 'a', 'b') == '-ERR no such key')
        c.kill('n5')
        return run_tests([pushes_through_all_nodes_are_popped_once_and_in_order,
                          a_renamed_collection_survives_the_sweep_of_the_one_that_it_replaced,
                          the_space_returns_after_a_delete_an_overwrite_and_an_expiry,
                          a_flush_does_not_abort_a_watch,
                          a_flush_is_no_event_and_fails_no_condition,
                          a_full_quota_admits_removals,
                          a_full_quota_admits_overwrites_that_do_not_grow,
                          a_full_disk_admits_removals_and_sweeps], c)


if __name__ == '__main__':
    sys.exit(main())
