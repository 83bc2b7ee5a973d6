# SPDX-License-Identifier: Apache-2.0
"""kvctl load --follow. The copy is judged by reading both servers as a Redis client.

usage: follow_redis.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import random
import signal
import sys
import threading

from helpers.archive_tools import PATIENCE, SLOW
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, pause, run_tests, wait_for
from helpers.redis_source import await_round, follow, free_port, redis_server, switch, tls_server
from helpers.resp import Connection, addresses

DIFFERENT, REFUSED = 10, 11
READS = {'+string': ['GET'], '+hash': ['HGETALL'], '+set': ['SMEMBERS'], '+list': ['LRANGE', 0, -1],
         '+zset': ['ZRANGE', 0, -1, 'WITHSCORES'], '+stream': ['XRANGE', '-', '+']}


def content(address, database):
    """{key: (type, value, TTL in units of 1,000 s)}"""
    keys = {}
    with Connection(address) as r:
        r('SELECT', database)
        for key in r('KEYS', '*'):
            kind = r('TYPE', key)
            value = r(READS[kind][0], key, *READS[kind][1:])
            if kind in ('+hash', '+set'):
                value = set(zip(value[::2], value[1::2]) if kind == '+hash' else value)
            keys[key] = kind, value, int(r('TTL', key)[1:]) // 1000
    return keys


def same(c, source, *databases):
    for database in databases:
        ours, theirs = content(addresses(c)[0], database), content(source.socket.getpeername(), database)
        equal((database, [key for key in {*ours, *theirs} if ours.get(key) != theirs.get(key)]), (database, []))


def every_kind_of_change_arrives(c):
    with redis_server(c) as (source, address):
        source.pipeline([['MSET', *'a1b2c3d4e5f6', b'\0\xff', ''], ['SET', 'kept', 1, 'EX', 5900],
                         ['ZADD', 'z', '-0', 'a'], ['XADD', 'x', '*', 'a', 1], ['SELECT', 1], ['SET', 'a', 'one']])
        with follow(c, f'redis://{address}', '--all-databases') as follower:
            for commands in ([['DEL', 'a', b'\0\xff'], ['RENAME', 'b', 'B'], ['MOVE', 'c', 2],
                              ['EXPIRE', 'd', 7900], ['PERSIST', 'kept'], ['PEXPIRE', 'e', 1],
                              ['DEL', 'f'], ['HSET', 'f', 'a', 1],
                              ['EVAL', 'redis.call("SADD", "s", 1)', 0], ['XTRIM', 'x', 'MAXLEN', 0]],
                             [['SWAPDB', 0, 3]], [['SELECT', 2], ['FLUSHDB']],
                             [['MULTI'], ['CLIENT', 'KILL', 'TYPE', 'pubsub'],
                              ['SELECT', 3], ['DEL', 'B'], ['EXEC']]):
                source.pipeline([['SELECT', 0], *commands])
                await_round(c, follower, source, 0)
                same(c, source, 0, 1, 2, 3)
            source('SET', 'last', 1)
            equal([(row['equal'], row['keys']) for row in switch(follower)], [(True, 10)])
        source.pipeline([['DEL', 'last'], ['SELECT', 1], ['FLUSHDB']])
        code, _, talk = c.run('load', f'redis://{address}', '--all-databases', '--follow', *SLOW)
        contains(talk, 'database 1 has keys already')
        equal((code, c.must('get', 'last', '--bucket', 'redis', *SLOW)), (REFUSED, b'1'))
        with follow(c, f'redis://{address}', '--all-databases', '--overwrite') as follower:
            equal(switch(follower)[0]['deleted'], 2)
        same(c, source, 0, 1, 2, 3)


def large_collections_keep_changing(c):
    rng, ended = random.Random(1), threading.Event()

    def item(i):
        return f'{i:0400}'

    def change(r):
        a, b = item(rng.randrange(4000)), item(rng.randrange(4000))
        r.pipeline([['SELECT', 4], ['HSET', 'hash', a, b], ['HDEL', 'hash', b],
                    ['SADD', 'set', a], ['SREM', 'set', b],
                    ['ZINCRBY', 'zset', 0.5, a], ['ZREM', 'zset', b], ['XADD', 'log', 'MAXLEN', 3000, '*', 'a', a],
                    [rng.choice(['LPUSH', 'RPUSH']), 'list', a, b], [rng.choice(['LPOP', 'RPOP']), 'list']])

    def write():
        with Connection(source.socket.getpeername()) as r:
            while not ended.wait(0.02):
                change(r)
    with redis_server(c) as (source, address):
        source.pipeline([['SELECT', 4], *(command for i in range(3000) for command in (
            ['HSET', 'hash', item(i), i], ['SADD', 'set', item(i)], ['ZADD', 'zset', i, item(i)],
            ['RPUSH', 'list', item(i % 700)], ['XADD', 'log', '*', 'a', item(i)])), ['EXPIRE', 'set', 5900]])
        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        with follow(c, f'redis://{address}/4') as follower:
            await_round(c, follower, source, 4)
            ended.set()
            writer.join()
            source.pipeline([['PERSIST', 'set'], ['EXPIRE', 'hash', 5900], ['LPUSH', 'list', *'abc']])
            switch(follower)
        same(c, source, 4)
        source.pipeline([['LSET', 'list', 1000, 'x'], ['RENAME', 'set', 'hash'],
                         ['ZREMRANGEBYRANK', 'zset', 0, 2000],
                         ['XDEL', 'log', source('XREVRANGE', 'log', '+', '-', 'COUNT', 1)[0][0]]])
        with follow(c, f'redis://{address}/4', '--overwrite') as follower:
            switch(follower)
        same(c, source, 4)


def a_restart_is_followed_unless_it_lost_the_data(c):
    port, saved = free_port(), ('--dbfilename', 'saved.rdb')
    with contextlib.ExitStack() as stack:
        with redis_server(c, *saved, port=port) as (source, address):
            source.pipeline([['SELECT', 5], ['MSET', *'a1b2c3'], ['SAVE'], ['MSET', 'a', 'new', 'unsaved', 1]])
            follower = stack.enter_context(follow(c, f'redis://{address}/5'))
        follower.says('trying again')
        with redis_server(c, *saved, port=port) as (source, _):
            follower.until('the data', lambda: source('DBSIZE') == ':0')
            await_round(c, follower, source, 5)
            same(c, source, 5)
        with redis_server(c, port=port):
            equal(follower.process.wait(PATIENCE), REFUSED)
        contains(follower.talk(), 'with 0 of its 4 keys')
        equal(len(content(addresses(c)[0], 5)), 4)


def a_replica_whose_primary_restarts_empty_does_not_wipe_the_copy(c):
    port, at_once, count = free_port(), ('--repl-diskless-sync-delay', '0'), 5000
    for database, amid_a_pass in (8, False), (9, True):
        with contextlib.ExitStack() as stack:
            with redis_server(c, *at_once, port=port) as (primary, _):
                primary.pipeline([['SELECT', database], ['MSET', *range(2 * count)]])
                replica, address = stack.enter_context(redis_server(
                    c, '--replicaof', '127.0.0.1', str(port), '--dbfilename', f'replica{database}.rdb'))
                wait_for('the sync', lambda: b'link_status:up' in replica('INFO', 'replication'))
                follower = stack.enter_context(follow(c, f'redis://{address}/{database}'))
                if amid_a_pass:
                    replica('CONFIG', 'RESETSTAT')
                    primary('SWAPDB', 1, 2)
                    wait_for('a pass', lambda: b'cmdstat_type' in replica('INFO', 'commandstats'))
                pause(follower.process.pid)
            with redis_server(c, *at_once, port=port) as (primary, _):
                primary('MSET', *range(2 * count))  # in a database that is not followed
                wait_for('the sync', lambda: replica('DBSIZE') == f':{count}')
                follower.process.send_signal(signal.SIGCONT)
                equal(follower.process.wait(PATIENCE), REFUSED)
        equal(int(c.must('scan', '--count', '--bucket', str(database), '-c', 'strong', *SLOW)), count)


def nor_does_it_wipe_the_next_database_of_a_pass(_):
    port, at_once = free_port(), ('--repl-diskless-sync-delay', '0')
    with Cluster(*sys.argv[1:3], nodes=1) as c, contextlib.ExitStack() as stack:
        with redis_server(c, *at_once, port=port) as (primary, _):
            primary.pipeline([['MSET', *range(10000)], ['SELECT', 1], ['SET', 'k', 'v']])
            replica, address = stack.enter_context(redis_server(
                c, '--replicaof', '127.0.0.1', str(port), '--dbfilename', 'replica.rdb'))
            wait_for('the sync', lambda: b'link_status:up' in replica('INFO', 'replication'))
            follower = stack.enter_context(follow(c, f'redis://{address}', '--all-databases'))
            replica('CONFIG', 'RESETSTAT')
            primary('SWAPDB', 2, 3)
            wait_for('the scan of database 0', lambda: b'cmdstat_scan' in replica('INFO', 'commandstats'))
            pause(follower.process.pid)
        with redis_server(c, *at_once, port=port):
            wait_for('the sync', lambda: replica('DBSIZE') == ':0' and b'status:up' in replica('INFO'))
            follower.process.send_signal(signal.SIGCONT)
            equal(follower.process.wait(PATIENCE), REFUSED)
        equal(int(c.must('scan', '--count', '--bucket', '1', '-c', 'strong', *SLOW)), 1)


def a_server_that_refuses_tracking_is_not_called_old(c):
    with redis_server(c, '--rename-command', 'CLIENT', '') as (_, address):
        code, _, talk = c.run('load', f'redis://{address}/10', '--follow')
        equal(code, 1)
        claim('Redis 6', 'not in', talk)
        claim('load without --follow', 'in', talk)


def the_comparison_finds_each_difference(c):
    with redis_server(c) as (source, address), Connection(addresses(c)[0]) as r:
        source.pipeline([['SELECT', 6], ['MSET', *'a1b2c3d4', '', 1], ['RPUSH', 'list', *['x' * 1000] * 300]])
        with follow(c, f'redis://{address}/6') as follower:
            r.pipeline([['SELECT', 6], ['DEL', 'a'], ['SET', 'b', 0], ['EXPIRE', 'c', 5000], ['SET', 'e', 5],
                        ['LPOP', 'list']])
            equal(switch(follower, DIFFERENT)[0]['different'], 6)
        for text in 'a: only Redis', 'b: the value', 'c: the expiry', 'e: only kvd', 'list: the value', '1 to 4096':
            contains(follower.talk(), text)
        with follow(c, f'redis://{address}/6', '--overwrite') as follower:
            source('SHUTDOWN', 'NOSAVE')
            switch(follower, 1)
            contains(follower.talk(), 'could not catch up')


def a_user_who_only_reads_follows_over_tls_through_an_outage_of_kvd(c):
    with tls_server(c) as (source, port, files):
        url = f'rediss://reader:secret@127.0.0.1:{port}/7{files}'
        source.pipeline([['SELECT', 7], ['MSET', *'a1b2'],
                         ['ACL', 'SETUSER', 'reader', 'on', '>secret', '~*', '+@read', '+select', '+info']])
        contains(c.run('load', url, '--follow')[2], 'may run CLIENT ID')
        source('ACL', 'SETUSER', 'reader', '+client|id', '+client|tracking', '+subscribe', '+ping',
               '&__redis__:invalidate')
        with follow(c, url, '--timeout', '5s') as follower:
            c.kill('n2')
            c.kill('n3')
            source.pipeline([['DEL', 'a'], ['SET', 'b', 3]])
            follower.says('trying again')
            c.start('n2')
            await_round(c, follower, source, 7)
            follower.stop()
        same(c, source, 7)


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    c.environment['KVD_LIMITS_VALUE_SIZE'] = '512KiB'
    with c:
        return run_tests([every_kind_of_change_arrives, large_collections_keep_changing,
                          a_replica_whose_primary_restarts_empty_does_not_wipe_the_copy,
                          nor_does_it_wipe_the_next_database_of_a_pass,
                          a_server_that_refuses_tracking_is_not_called_old,
                          a_restart_is_followed_unless_it_lost_the_data, the_comparison_finds_each_difference,
                          a_user_who_only_reads_follows_over_tls_through_an_outage_of_kvd], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
