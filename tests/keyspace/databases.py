# SPDX-License-Identifier: Apache-2.0
"""Databases 1 to 15 of the Redis port get transactions without any setup, and native clients go on using them.

usage: databases.py KVCTL KVD      (TAP on stdout)
"""

import concurrent.futures
import json
import os
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses

PATIENT = '--timeout', '30s'
INCREMENT = [['MULTI'], ['INCR', 'n'], ['INCR', 'm'], ['EXEC']]


def increment(c, database, node=0, login=()):
    with Connection(addresses(c)[node]) as r:
        return r.pipeline([*login, ['SELECT', database], *INCREMENT])[-1]


def named(c):
    return {row['number']: row['name'] for row in c.json('bucket', 'ls') if row['number'] < 100}


def the_first_write_names_the_bucket_and_the_keys_stay(c):
    c.must('put', 'n', '5', '--bucket', '1', '--acks', 'all', *PATIENT)
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 1], ['GET', 'n'], ['PUBLISH', 'news', 1]]), ['+OK', b'5', ':0'])
        equal(named(c), {})
        equal(r('SET', 'a', 1), '+OK')
    equal(named(c), {1: 'redis-db1'})
    equal(increment(c, 1), [':6', ':1'])


def native_clients_write_at_any_level(c):
    for i, flags in enumerate([[], ['-c', 'eventual'], ['-c', 'eventual', '--acks', 'all'], ['--no-sync'],
                               ['-c', 'session', '--session-file', c.path('session')], ['-c', 'strong']]):
        c.must('put', 'n', str(10 * i), '--bucket', '1', *flags, *PATIENT)
        equal(increment(c, 1)[0], f':{10 * i + 1}')
    c.must('del', 'n', '--bucket', '1', '-c', 'eventual', *PATIENT)
    equal(increment(c, 1)[0], ':1')
    equal({json.loads(line)['bucket'] for line in c.must('export').splitlines()}, {1})


def another_name_keeps_its_refusal(c):
    c.must('bucket', 'create', 'strict', '--number', '2', '--strong-writes')
    contains(c.run('put', 'k', 'v', '--bucket', '2', '-c', 'eventual')[2], 'REFUSED')
    c.must('bucket', 'create', 'loose', '--number', '3')
    contains(increment(c, 3), '--strong-writes')


def clients_on_all_nodes_may_begin_at_once(c):
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        replies = list(pool.map(lambda i: increment(c, 4 + i % 2, i % 3), range(12)))
    equal(sorted(map(str, replies)), sorted(str([f':{n}'] * 2) for n in [*range(1, 7)] * 2))


def scripts_and_renames_name_it_too(c):
    with Connection(addresses(c)[1]) as r:
        equal(r.pipeline([['SELECT', 6], ['SET', 'a', 1], ['RENAME', 'a', 'b'], ['SELECT', 15], ['WATCH', 'a']]),
              ['+OK'] * 5)
        script = "redis.call('SET', 'a', 1); return redis.call('INCR', 'b')"
        equal(r.pipeline([['SELECT', 10], ['EVAL', script, 0]]), ['+OK', ':1'])


def namings(c, event='redis.naming'):
    with open(os.path.join(c.dir, 'n1', 'log'), encoding='utf-8') as file:
        return ''.join(line for line in file if event in line)


def a_connection_with_a_weaker_level_keeps_the_eventual_writes(c):
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 11], ['KV.CONSISTENCY', 'eventual'], ['EVAL', 'return 1', 0],
                          ['MSET', 'a', 1, 'b', 2], ['KV.CONSISTENCY', 'strong']]),
              ['+OK', '+OK', ':1', '+OK', '+OK'])
        for block, replies in ([['GET', 'a'], ['GET', 'b']], [b'1', b'2']), ([['SUNION', 's', 't']], [[]]):
            wait_for('the reads', lambda: r.pipeline([['MULTI'], *block, ['EXEC']])[-1] == replies)
        claim(11, 'not in', named(c))
        claim('redis-db11', 'not in', namings(c))
        equal(r.pipeline([['KV.CONSISTENCY', 'eventual'], ['EVAL', "return redis.call('RENAME', 'a', 'c')", 0],
                          ['KV.WITH', 'strong', 'GET', 'c']]), ['+OK', '+OK', b'1'])
    equal(named(c)[11], 'redis-db11')
    wait_for('the log', lambda: 'redis-db11' in namings(c))


def the_first_mset_is_atomic(c):
    keys = [f'k{i}' for i in range(1000)]
    with Cluster(c.kvctl, c.environment['KVD']) as own, Connection(addresses(own)[0]) as writer, \
            Connection(addresses(own)[1]) as reader, concurrent.futures.ThreadPoolExecutor(1) as pool:
        for database in 1, 2, 3:
            equal([r('SELECT', database) for r in (writer, reader)], ['+OK'] * 2)
            written = pool.submit(writer, 'MSET', *[word for key in keys for word in (key, 1)])
            while reader('GET', keys[0]) != b'1':
                claim(written.done() and written.result(), 'in', (False, '+OK'))
            equal((reader('GET', keys[-1]), written.result()), (b'1', '+OK'))
        equal(sorted(named(own)), [1, 2, 3])


def flushall_empties_every_database_or_none(c):
    def sizes():
        return [r.pipeline([['SELECT', database], ['DBSIZE']])[1] for database in (0, 1, 2, 3, 20)]

    with Cluster(c.kvctl, c.environment['KVD'], nodes=1) as own, Connection(addresses(own)[0]) as r:
        for bucket in '0', '3', '20':
            own.must('put', 'native', 'v', '--bucket', bucket, '-c', 'strong', *PATIENT)
        for database, write in [(0, ['SET', 'a', 1]), (1, ['SET', 'a', 1]),
                                (2, ['EVAL', "redis.call('INCR', 'a')", 0])]:
            r.pipeline([['SELECT', database], write])
        equal(r.pipeline([['SELECT', 3], ['DEL', 'none'], ['EXPIRE', 'none', 5], ['HDEL', 'none', 'f']])[1:],
              [':0'] * 3)
        for database in 0, 3:
            contains(r.pipeline([['SELECT', database], ['FLUSHALL']])[1], 'nothing was deleted: database 3')
        equal(sizes(), [':1'] * 5)

        equal(r.pipeline([['SELECT', 3], ['FLUSHDB'], ['SELECT', 0], ['FLUSHALL']]), ['+OK'] * 4)
        equal(sizes(), [':0'] * 4 + [':1'])
        equal((r('FLUSHALL'), sizes()), ('+OK', [':0'] * 5))  # 20 is selected
        equal(own.must('get', 'native'), b'v')


def a_select_in_a_block_or_a_script_names_the_database_that_it_selects(c):
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 14], ['MULTI'], ['SELECT', 0], ['INCR', 'first'], ['SELECT', 12],
                          ['INCR', 'n'], ['EXEC'], ['GET', 'n']])[-2:], [['+OK', ':1'] * 2, b'1'])
        equal(r.pipeline([['SELECT', 14], ['MULTI'], ['SELECT', 12], ['DISCARD'], ['GET', 'n']])[-1], '$-1')
        c.must('bucket', 'create', 'redis-db13')  # with another number
        equal(r('SELECT', 0), '+OK')
        equal(r('EVAL', "redis.call('SELECT', 13); return redis.call('MSETNX', 'n', 1, 'm', 1)", 0), ':1')
    equal([named(c).get(number) for number in (12, 13, 14)], ['redis-db12', 'redis-database13', None])
    c.must('put', 'n', '5', '--bucket', '13', '-c', 'eventual', *PATIENT)
    equal(increment(c, 13), [':6', ':2'])
    contains({json.loads(line)['bucket'] for line in c.must('export').splitlines()}, 13)


def a_script_that_makes_one_collection_large_names_it(c):
    script = "for i = 1, 200 do redis.call('RPUSH', 'l', string.rep('x', 1000)) end return redis.call('LLEN', 'l')"
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 14], ['KV.CONSISTENCY', 'eventual'], ['EVAL', script, 0]])[-1], ':200')
    equal(named(c)[14], 'redis-db14')


def a_node_that_is_down_delays_only_the_first_transaction(c):
    c.kill('n3')
    equal(increment(c, 4), [':7', ':7'])
    wait_for('the verdict', lambda: 'n3 is down' in c.run('health')[1].decode())
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 7], *(['SET', key, 1] for key in 'abc')]), ['+OK'] * 4)
    contains(increment(c, 7), 'n3')
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 7], ['INCR', 'n']]), ['+OK', ':1'])
    c.start('n3')
    sums = wait_for('a transaction', lambda: isinstance(reply := increment(c, 7), list) and reply, 120)
    equal(sums, [':2', ':1'])


def only_a_user_who_may_write_there_names_it(c):
    with open(os.open(c.path('password'), os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
        file.write('a long password\n')
    c.must('role', 'add', 'app')
    c.must('role', 'grant', 'app', 'read', '--bucket', '8')
    c.must('role', 'grant', 'app', 'readwrite', '--bucket', '9')
    for user, role in ('root', 'admin'), ('ann', 'app'):
        c.must('user', 'add', user, '--new-password-file', c.path('password'), *PATIENT)
        c.must('user', 'grant', user, role)
    c.environment.update(KVCTL_USER='root', KVCTL_PASSWORD_FILE=c.path('password'), KVCTL_TIMEOUT='30s')
    c.must('auth', 'enable')
    login = [['AUTH', 'ann', 'a long password']]
    contains(increment(c, 8, login=login), 'EXECABORT')
    equal(increment(c, 9, login=login), [':1', ':1'])
    claim(8, 'not in', named(c))
    claim(9, 'in', named(c))


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        return run_tests([the_first_write_names_the_bucket_and_the_keys_stay,
                          native_clients_write_at_any_level,
                          the_first_mset_is_atomic, flushall_empties_every_database_or_none,
                          another_name_keeps_its_refusal, clients_on_all_nodes_may_begin_at_once,
                          scripts_and_renames_name_it_too,
                          a_connection_with_a_weaker_level_keeps_the_eventual_writes,
                          a_select_in_a_block_or_a_script_names_the_database_that_it_selects,
                          a_script_that_makes_one_collection_large_names_it,
                          a_node_that_is_down_delays_only_the_first_transaction,
                          only_a_user_who_may_write_there_names_it], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
