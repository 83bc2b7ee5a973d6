# SPDX-License-Identifier: Apache-2.0
"""Collections beyond limits.value_size through the Redis port, on five nodes.

usage: redis_large.py KVCTL KVD      (TAP on stdout)
"""

import sys
import threading

from cluster import Cluster, equal, run_tests, wait_for
from redis_scripts import CALL, connect, together

COUNT = 6000


def member(number):
    return b'%0100d' % number


def fill(r, command, key):
    for at in range(0, COUNT, 100):
        equal(r(command, key, *map(member, range(at, at + 100)))[0], ':')


def scripts_and_transactions_read_and_change_them(c):
    with connect(c) as r, connect(c, 3) as other:
        fill(r, 'SADD', 'tag')
        commands = [['SREM', 'tag', member(1)], ['EXPIRE', 'tag', 1000], ['SADD', 'tag', 'new', member(2)],
                    ['RENAME', 'tag', 'moved'], ['SMISMEMBER', 'moved', member(1), member(3), 'new']]
        equal(other.pipeline([['MULTI'], *commands, ['EXEC']])[-1], [':1', ':1', ':1', '+OK', [':0', ':1', ':1']])
        equal(r('EVAL', CALL, 0, 'SMOVE', 'moved', 'tag', member(4)), ':1')
        equal(int(r('TTL', 'moved')[1:]) > 0, True)
        equal(set(r('SMEMBERS', 'moved')), {member(n) for n in range(COUNT) if n not in (1, 4)} | {b'new'})


def a_script_with_too_many_keys_applies_nothing_even_if_it_catches_the_errors(c):
    loop = "local n = 0; for i = 1, 10100 do n = n + (%s'set', 'many' .. i, 1) and 1 or 0) end; return n"
    with connect(c) as r:
        for call in 'redis.call(', 'redis.pcall(', 'pcall(redis.call, ':
            equal((r('EVAL', loop % call, 0)[:9], r('EXISTS', 'many1')), ('-TOOLARGE', ':0'))


def a_database_gets_a_name_when_it_needs_pages(c):
    with connect(c) as r:
        equal(r.pipeline([['SELECT', 1], ['SADD', 'small', 1]]), ['+OK', ':1'])
        equal(b'redis-db1' in c.must('bucket', 'ls'), False)
        fill(r, 'SADD', 'tag')
        equal((r('SCARD', 'tag'), b'redis-db1' in c.must('bucket', 'ls')), (f':{COUNT}', True))


def a_queue_keeps_each_item_once_while_other_nodes_are_killed(c):
    ended, moves = threading.Event(), []

    def rotate(node):
        with connect(c, node) as r:
            while not ended.is_set():
                moves.append(r('LMOVE', 'ring', 'ring', 'LEFT', 'RIGHT'))

    def kill():
        try:
            for node in 'n3', 'n4':
                for fault in c.kill, c.start:
                    wait_for('moves', lambda before=len(moves): len(moves) > before + 100, 100)
                    fault(node)
        finally:
            ended.set()
    with connect(c) as r:
        fill(r, 'RPUSH', 'ring')
        together([lambda n=n: rotate(n % 2) for n in range(4)] + [kill])
        moved = [reply for reply in moves if not str(reply).startswith('-TRYAGAIN')]
        equal(sorted(moved), sorted(member(n % COUNT) for n in range(len(moved))))
        equal(r('LRANGE', 'ring', 0, -1) == [member((len(moved) + n) % COUNT) for n in range(COUNT)], True)


TESTS = [scripts_and_transactions_read_and_change_them,
         a_script_with_too_many_keys_applies_nothing_even_if_it_catches_the_errors,
         a_database_gets_a_name_when_it_needs_pages,
         a_queue_keeps_each_item_once_while_other_nodes_are_killed]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=5)
    cluster.environment.update(KVD_LIMITS_VALUE_SIZE='512KiB', KVD_LIMITS_COLLECTION_PAGE_SIZE='4KiB')
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
