# SPDX-License-Identifier: Apache-2.0
"""Collections where they cannot be compared with Valkey: limits, policies, notifications and concurrency.

usage: redis_collection_port.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import sys

from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses, encode
from helpers.valkey import valkey_server

VALUE_SIZE = 64 * 1024


def connect(c, node=0):
    return Connection(addresses(c)[node])


@contextlib.contextmanager
def new_bucket(c, name, *flags):
    c.must('bucket', 'create', name, '--strong-writes', *flags)
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', name) == '+OK')
        yield r


def a_write_beyond_the_size_limit_is_refused_and_changes_nothing(c):
    half = 'x' * (VALUE_SIZE // 2)
    with connect(c) as r:
        equal(r.pipeline([['SADD', 'a', half], ['SADD', 'b', half + 'y'], ['SADD', 'c', 'kept']]), [':1'] * 3)
        for command in (['SADD', 'a', half + 'y'], ['SADD', 'c', half, half + 'y'], ['SUNIONSTORE', 'c', 'a', 'b'],
                        ['SMOVE', 'b', 'a', half + 'y']):
            equal(r(*command)[:10], '-TOOLARGE ')
            failed, count = r.pipeline([['MULTI'], command, ['SCARD', 'a'], ['EXEC']])[-1]
            equal((failed[:10], count), ('-TOOLARGE ', ':1'))
        equal(r.pipeline([['SCARD', 'b'], ['SMEMBERS', 'c']]), [':1', [b'kept']])
        contains(r('SRANDMEMBER', 'c', -2**62), '-TOOLARGE a negative count')


def a_transaction_may_use_a_large_collection_many_times(c):
    """More often than a core would, which cannot pause between steps."""
    member = 'x' * (VALUE_SIZE - 100)
    with connect(c) as r:
        equal(r('SADD', 'large', member, 'small'), ':2')
        for command, count in (['SADD', 'large', 'small'], ':0'), (['SINTERCARD', 1, 'large'], ':2'):
            reply = r.pipeline([['MULTI'], ['SET', 'witness', 1], *[command] * 1100, ['EXEC']])[-1]
            equal((reply, r('DEL', 'witness')), (['+OK'] + [count] * 1100, ':1'))


def a_full_bucket_refuses_growth_and_allows_removal(c):
    with new_bucket(c, 'small', '--quota', '16KiB') as r:
        wait_for('the quota', lambda: r('RPUSH', 'list', 'x' * 4096).startswith('-OOM'))
        equal(r('LPOP', 'list'), b'x' * 4096)


def only_a_new_or_replaced_collection_gets_the_default_expiry(c):
    with new_bucket(c, 'fleeting', '--ttl', '1h') as r:
        replies = r.pipeline([['SADD', 'a', 1, 2, 3], ['PERSIST', 'a'], ['SADD', 'a', 4], ['SMOVE', 'a', 'b', 1],
                              ['TTL', 'a'], ['PERSIST', 'b'], ['SUNIONSTORE', 'b', 'a'], ['PERSIST', 'b']])
        equal(replies, [':3', ':1', ':1', ':1', ':-1', ':1', ':3', ':1'])


def a_subscriber_sees_a_collection_come_and_go(c):
    with connect(c) as r, connect(c, 1) as listener:
        equal(listener('PSUBSCRIBE', '__keyspace@0__:seen*')[0], b'psubscribe')
        equal(r.pipeline([['HDEL', 'seen-not', 'a'], ['HSET', 'seen', 'a', 1]]), [':0', ':1'])
        equal(listener.read()[2:], [b'__keyspace@0__:seen', b'set'])
        equal(r('HDEL', 'seen', 'a'), ':1')
        wait_for('the deletion', lambda: listener.read()[2:] == [b'__keyspace@0__:seen', b'del'])


def each_element_is_popped_once_through_all_nodes(c):
    each = 15
    commands = [['LPOP', 'jobs'], ['RPOP', 'jobs'], ['LMOVE', 'jobs', 'taken', 'LEFT', 'RIGHT']] * 2
    jobs = [b'job number %d' % i for i in range(each * len(commands))]
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect(c, i // 2)) for i in range(len(commands))]
        equal(clients[0]('RPUSH', 'jobs', *jobs), f':{len(jobs)}')
        for r, command in zip(clients, commands):
            r.socket.sendall(encode(*command) * each)
        got = [[r.read() for _ in range(each)] for r in clients]
        equal(sorted(sum(got, []), key=repr), sorted(jobs, key=repr))
        equal(sorted(clients[0]('LRANGE', 'taken', 0, -1)), sorted(got[2] + got[5]))
        equal(clients[0]('EXISTS', 'jobs'), ':0')


def pushes_count_once_while_a_node_dies(c):
    with connect(c) as r:
        r.socket.sendall(b''.join(encode('RPUSH', f'log{i % 20}', i // 20) for i in range(600)))
        c.kill('n3')
        equal([r.read() for _ in range(600)], [f':{i // 20 + 1}' for i in range(600)])
        equal(r.pipeline([['LRANGE', f'log{i}', 0, -1] for i in range(20)]), [[b'%d' % i for i in range(30)]] * 20)


def a_scan_honours_count_where_valkey_does(c):
    def scan(client, name):
        pages = [client(name, 'scanned', 0, 'COUNT', 5)]
        while pages[-1][0] != b'0':
            pages.append(client(name, 'scanned', pages[-1][0], 'COUNT', 5))
        return max(len(page) for _, page in pages) < 60, {word for _, page in pages for word in page}
    cases = [('SADD', 'SSCAN', words) for words in (range(512), range(513), [*range(127), 'x'], [*range(128), 'x'],
                                                    [*range(70), 'x' * 65])]
    for add, name, most in ('HSET', 'HSCAN', 512), ('ZADD', 'ZSCAN', 128):
        cases += [(add, name, words) for words in (range(2 * most), range(2 * most + 2),
                                                   [*range(71), 'x' * 64], [*range(71), 'x' * 65])]
    with valkey_server(c) as path, Connection(path) as redis, connect(c) as r:
        for add, name, words in cases:
            for client in r, redis:
                client.pipeline([['DEL', 'scanned'], [add, 'scanned', *words]])
            equal((name, len(words), scan(r, name)), (name, len(words), scan(redis, name)))


TESTS = [a_scan_honours_count_where_valkey_does,
         a_write_beyond_the_size_limit_is_refused_and_changes_nothing,
         a_transaction_may_use_a_large_collection_many_times, a_full_bucket_refuses_growth_and_allows_removal,
         only_a_new_or_replaced_collection_gets_the_default_expiry, a_subscriber_sees_a_collection_come_and_go,
         each_element_is_popped_once_through_all_nodes, pushes_count_once_while_a_node_dies]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd)
    cluster.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVD_LIMITS_VALUE_SIZE=f'{VALUE_SIZE // 1024}KiB')
    cluster.environment['KVD_LIMITS_COLLECTION_PAGE_SIZE'] = '0B'  # redis_large.py has pages
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
