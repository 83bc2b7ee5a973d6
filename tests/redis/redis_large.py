# SPDX-License-Identifier: Apache-2.0
"""Collections beyond limits.value_size through the Redis port, on five nodes.

usage: redis_large.py KVCTL KVD      (TAP on stdout)
"""

import json
import sys
import threading

from helpers.claims import claim
from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.lua import CALL
from helpers.resp import connect, together

COUNT = 6000
BULK = 'x' * 400_000  # with the pages of this test, 31 of these fit a collection that has none yet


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
        claim(int(r('TTL', 'moved')[1:]), '>', 0)
        equal(set(r('SMEMBERS', 'moved')), {member(n) for n in range(COUNT) if n not in (1, 4)} | {b'new'})


def a_renamed_key_keeps_its_expiry_or_the_lack_of_one(c):
    c.must('bucket', 'create', 'fleeting', '--strong-writes', '--ttl', '1h', '--timeout', '30s')
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', 'fleeting') == '+OK' and r('MSETNX', 'x', 1, 'y', 2) == ':1')
        for write in ['SET', 'a', 'v'], ['HSET', 'a', 'f', 'v'], ['RPUSH', 'a', *map(member, range(500))]:
            r(*write)
            equal([r('PERSIST', 'a'), r('RENAME', 'a', 'b'), r('RENAMENX', 'b', 'c'), r('TTL', 'c')],
                  [':1', '+OK', ':1', ':-1'])
            commands = [['EXPIRE', 'c', 50], ['PERSIST', 'c'], ['RENAME', 'c', 'd'], ['TTL', 'd']]
            equal(r.pipeline([['MULTI'], *commands, ['EXEC']])[-1], [':1', ':1', '+OK', ':-1'])
            equal([r('EVAL', CALL, 0, 'RENAME', 'd', 'e'), r('TTL', 'e')], ['+OK', ':-1'])
            equal([r('EXPIREAT', 'e', 2 ** 33), r('RENAME', 'e', 'f'), r('EXPIRETIME', 'f')],
                  [':1', '+OK', f':{2 ** 33}'])

        # load stores a collection above limits.value_size with kv_txn_move, which gives it the TTL of a put.
        row = {'key': 'loaded', 'type': 'list', 'value': ['x' * 1000] * 600}
        c.must('load', '-', '--bucket', 'fleeting', '--timeout', '30s', stdin=json.dumps(row).encode())
        claim(0, '<', int(r('TTL', 'loaded')[1:]), '<=', 3601)


def a_script_with_too_many_keys_applies_nothing_even_if_it_catches_the_errors(c):
    loop = "local n = 0; for i = 1, 10100 do n = n + (%s'set', 'many' .. i, 1) and 1 or 0) end; return n"
    with connect(c) as r:
        for call in 'redis.call(', 'redis.pcall(', 'pcall(redis.call, ':
            equal((r('EVAL', loop % call, 0)[:9], r('EXISTS', 'many1')), ('-TOOLARGE', ':0'))


def a_new_collection_may_exceed_the_value_size_before_it_has_pages(c):
    members = list(map(member, range(COUNT)))
    adds = [['SADD', 'rebuilt', *members[at:at + 100]] for at in range(0, COUNT, 100)]
    script = "for i = 1, ARGV[1] do redis.call('rpush', KEYS[1], string.rep('x', 100)) end"
    with connect(c) as r:
        for deleted in ':0', ':1':
            replies = r.pipeline([['MULTI'], ['DEL', 'rebuilt'], *adds, ['EXEC']])[-1]
            equal(replies, [deleted] + [':100'] * len(adds))
        equal((r('EVAL', script, 1, 'scripted', COUNT), r('LLEN', 'scripted')), ('$-1', f':{COUNT}'))
        for store in ['SUNIONSTORE', 'copy', 'rebuilt'], ['ZUNIONSTORE', 'copy', 1, 'rebuilt']:
            equal(r(*store), f':{COUNT}')
        claim(r('ZRANGE', 'copy', 0, -1), '==', members)
        equal([r('SADD', 'twice', *half) for half in (members[:4500], members[4500:])], [':4500', ':1500'])


def a_transaction_beyond_the_limit_of_a_collection_applies_nothing(c):
    script = "redis.call('del', KEYS[1]); for i = 1, 50 do %s'rpush', KEYS[1], ARGV[1]) end"
    with connect(c) as r:
        equal(r('RPUSH', 'kept', 'old'), ':1')
        replies = [r.pipeline([['MULTI'], ['DEL', 'kept'], *[['RPUSH', 'kept', BULK]] * 34, ['EXEC']])[-1]]
        replies += [r('EVAL', script % call, 1, 'kept', BULK) for call in ('redis.call(', 'redis.pcall(')]
        equal([reply[:9] for reply in replies], ['-TOOLARGE'] * 3)
        equal(r('LRANGE', 'kept', 0, -1), [b'old'])
        equal(r('SADD', 'source', 'item'), ':1')
        commands = ['DEL', 'kept'], ['SRANDMEMBER', 'source', -2**62]
        equal((r.pipeline([['MULTI'], *commands, ['EXEC']])[-1][:9], r('LLEN', 'kept')), ('-TOOLARGE', ':1'))
        deleted, refused = r.pipeline(commands)
        equal((deleted, refused[:9]), (':1', '-TOOLARGE'))


def a_transaction_waits_for_the_room_that_a_flush_makes(c):
    script = "for i = 1, 25 do redis.call('rpush', KEYS[1], ARGV[1]) end; return redis.call('llen', KEYS[1])"
    with connect(c) as r:
        command = 'EVAL', script, 1, 'bulk', BULK
        first, second = r.pipeline([command] * 2)
        if second.startswith('-TRYAGAIN'):  # on a busy machine, the flush has outlasted its deadline
            second = wait_for('room', lambda: not (reply := r(*command)).startswith('-TRYAGAIN') and reply, 100)
        equal((first, second), (':25', ':50'))
        equal(r('DEL', 'bulk'), ':1')


def the_longest_reply_is_possible_without_pages(c):
    wide = b'x' * ((512 << 10) - 100)
    c.must('bucket', 'create', 'pageless')
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', 'pageless') == '+OK')
        equal(r('SADD', 'wide', wide), ':1')
        claim(r('SRANDMEMBER', 'wide', -128), '==', [wide] * 128)


def a_database_gets_a_name_when_it_needs_pages(c):
    with connect(c) as r:
        equal(r.pipeline([['SELECT', 1], ['KV.CONSISTENCY', 'eventual'], ['SADD', 'small', 1]]),
              ['+OK', '+OK', ':1'])
        claim(b'redis-db1', 'not in', c.must('bucket', 'ls'))
        fill(r, 'SADD', 'tag')
        equal(r('SCARD', 'tag'), f':{COUNT}')
        claim(b'redis-db1', 'in', c.must('bucket', 'ls'))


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
        claim(r('LRANGE', 'ring', 0, -1), '==', [member((len(moved) + n) % COUNT) for n in range(COUNT)])


TESTS = [scripts_and_transactions_read_and_change_them,
         a_renamed_key_keeps_its_expiry_or_the_lack_of_one,
         a_script_with_too_many_keys_applies_nothing_even_if_it_catches_the_errors,
         a_new_collection_may_exceed_the_value_size_before_it_has_pages,
         a_transaction_beyond_the_limit_of_a_collection_applies_nothing,
         a_transaction_waits_for_the_room_that_a_flush_makes,
         the_longest_reply_is_possible_without_pages,
         a_database_gets_a_name_when_it_needs_pages,
         a_queue_keeps_each_item_once_while_other_nodes_are_killed]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=5)
    cluster.environment.update(KVD_LIMITS_VALUE_SIZE='512KiB', KVD_LIMITS_COLLECTION_PAGE_SIZE='4KiB')
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
