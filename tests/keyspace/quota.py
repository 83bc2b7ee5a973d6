# SPDX-License-Identifier: Apache-2.0
"""Quotas: every kind of write is judged by how much it makes its bucket grow, and expired keys stop counting.

usage: quota.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import sys

from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.quotas import is_refused, size
from helpers.resp import Connection, addresses

KIB = b'x' * 1024
QUOTA = 64 * 1024


@contextlib.contextmanager
def bucket(c, name, *flags):
    """A connection to a new bucket."""
    c.must('bucket', 'create', name, *flags)
    with Connection(addresses(c)[0]) as r:
        equal(r('SELECT', name), '+OK')
        yield r


def refuses(r, *commands):
    """All but the last command prepare it."""
    reply = r.pipeline(commands)[-1]
    equal((commands[-1][0], is_refused(reply) or reply), (commands[-1][0], True))


def a_write_counts_with_the_value_that_it_makes(c):
    with bucket(c, 'made', '--strong-writes', '--quota', str(QUOTA)) as r:
        refuses(r, ['SETRANGE', 'k', 999999, 'x'])
        refuses(r, ['MSET', *[word for i in range(8) for word in (i, KIB * 10)]])
        refuses(r, ['MULTI'], ['SETRANGE', 'k', 999999, 'x'], ['EXEC'])
        refuses(r, ['MULTI'], ['APPEND', 'k', KIB * 40], ['APPEND', 'k', KIB * 40], ['EXEC'])
        equal(r('SET', '{k}1', KIB * 40), '+OK')
        wait_for('the size', lambda: size(c, 'made') == 40 * 1024 + 4)
        refuses(r, ['SETRANGE', '{k}1', QUOTA, 'x'])
        refuses(r, ['APPEND', '{k}1', KIB * 63])
        equal(r('DBSIZE'), ':1')


def a_pipeline_counts_before_it_is_stored(c):
    """The keys share a partition, so one shard admits them all."""
    for name, level, *flags in ('ballots', 'strong', '--strong-writes'), ('direct', 'strong'), ('weak', 'eventual'):
        with bucket(c, name, '--quota', str(QUOTA), *flags) as r:
            equal(r('KV.CONSISTENCY', level), '+OK')
            replies = r.pipeline([['SET', f'{{k}}{i}', KIB * 10] for i in range(40)])
            stored = replies.count('+OK')
            equal(sum(map(is_refused, replies)), 40 - stored)
            assert 3 <= stored <= 12, f'{name}: {stored} values were stored, and 6 fit'


def overfill(c, r, name):
    """Leaves the keys a, b and n in a bucket that is far above its quota."""
    equal(r.pipeline([['SET', 'a', KIB * 4], ['SET', 'b', KIB * 4], ['SET', 'n', 10]]), ['+OK'] * 3)
    wait_for('all replicas', lambda: size(c, name) == 8 * 1024 + 5)
    c.must('bucket', 'set', name, '--quota', '1KiB')


def writes_that_do_not_grow_pass_in_a_full_bucket(c):
    with bucket(c, 'full', '--strong-writes') as r:
        overfill(c, r, 'full')
        refuses(r, ['RENAME', 'a', 'longer'])
        for command, reply in ((['SET', 'a', KIB * 4], '+OK'), (['SET', 'a', KIB * 3, 'XX', 'EX', 999], '+OK'),
                               (['INCR', 'n'], ':11'), (['SETRANGE', 'b', 5, 'y'], ':4096'),
                               (['RENAME', 'b', 'c'], '+OK'), (['MSET', 'a', KIB * 4, 'c', KIB * 3], '+OK'),
                               (['SETNX', 'a', KIB * 9], ':0')):
            equal((command[0], r(*command)), (command[0], reply))
        equal(r.pipeline([['MULTI'], ['DEL', 'a'], ['SET', 'd', KIB * 4], ['EXEC']])[-1], [':1', '+OK'])


def puts_without_a_ballot_that_do_not_grow_pass_too(c):
    with bucket(c, 'blind') as r:
        overfill(c, r, 'blind')
        for level in 'strong', 'eventual':
            equal(r('KV.CONSISTENCY', level), '+OK')
            equal((level, r('SET', 'a', KIB * 4)), (level, '+OK'))
            refuses(r, ['SET', 'a', KIB * 6])
            refuses(r, ['SET', 'new', KIB * 4])


def expired_keys_stop_counting_while_a_node_is_down(c):
    with bucket(c, 'cache') as r:
        c.kill('n3')
        equal(r('SET', 'before the quota', KIB * 50, 'PX', 1), '+OK')
        c.must('bucket', 'set', 'cache', '--quota', str(QUOTA))
        for turn in range(2):
            wait_for('the expiry', lambda: size(c, 'cache') == 0)
            for i in range(30):
                wait_for('room', lambda: r('SET', f'{turn}/{i}', KIB * 2, 'PX', 500) == '+OK')


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        return run_tests([
            a_write_counts_with_the_value_that_it_makes,
            a_pipeline_counts_before_it_is_stored,
            writes_that_do_not_grow_pass_in_a_full_bucket,
            puts_without_a_ballot_that_do_not_grow_pass_too,
            expired_keys_stop_counting_while_a_node_is_down], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
