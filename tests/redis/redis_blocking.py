# SPDX-License-Identifier: Apache-2.0
"""Blocking pops and moves, on five nodes with two shards each.

usage: redis_blocking.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import os
import random
import select
import signal
import socket
import sys

from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.lua import CALL
from helpers.metrics import metric
from helpers.redis_waiting import blocked, waiting
from helpers.resp import Connection, connect, encode, together
from helpers.users import add_user, enable
from helpers.valkey import valkey_server

NODES = 5


def wait_until_nobody_waits(c):
    for node in range(NODES):
        with connect(c, node) as r:
            wait_for('the waiters to go', lambda r=r: blocked(r) == 0)


def random_command(rng):
    pick = rng.choice
    keys = [pick('abcd') for _ in range(rng.randint(1, 3))]
    timeout, side = pick(['0.001'] * 12 + ['-1', 'x']), pick(['LEFT', 'RIGHT'] * 5 + ['up'])
    counted = [timeout, pick([len(keys)] * 9 + [0, 7]), *keys]
    count = pick([[], [], ['COUNT', 2], ['COUNT', 0], ['COUNT', 1, 'more']])
    return pick([['RPUSH', pick('ab'), rng.random(), 'x', 'y'],
                 ['ZADD', pick('cd'), rng.randint(1, 9), rng.random()],
                 ['ZADD', pick('cd'), 1.5, 'm', 2, 'n'], [pick(['BLPOP', 'BRPOP']), *keys, timeout],
                 [pick(['BZPOPMIN', 'BZPOPMAX']), *keys, timeout], ['BRPOPLPUSH', keys[0], keys[-1], timeout],
                 ['BLMOVE', keys[0], keys[-1], side, 'LEFT', timeout], ['BLMPOP', *counted, side, *count],
                 ['BZMPOP', *counted, pick(['MIN', 'MAX']), *count], ['DEL', keys[0]]])


def the_replies_are_those_of_valkey(c):
    rng = random.Random(1)
    with valkey_server(c) as path, Connection(path) as redis, connect(c) as r:
        redis('CONFIG', 'SET', 'hz', 500)
        for protocol in 2, 3:
            for client in r, redis:
                client('HELLO', protocol)
            for _ in range(500):
                commands = [random_command(rng)]
                commands = commands if rng.random() < 0.7 else [['MULTI'], *commands, random_command(rng), ['EXEC']]
                equal((commands, r.pipeline(commands)), (commands, redis.pipeline(commands)))


def a_script_does_not_wait(c):
    with connect(c) as r:
        equal(r('EVAL', CALL, 0, 'BLPOP', 'scripted', 0), '$-1')
        equal(r.pipeline([['RPUSH', 'scripted', 'x'], ['EVAL', CALL, 0, 'BLPOP', 'no', 'scripted', 0]]),
              [':1', [b'scripted', b'x']])


def a_write_through_any_node_wakes_a_waiter_on_any_node(c):
    ways = [(['BRPOP', 'no', 'k', 0], [['SET', 'no', 1], ['LPUSH', 'k', 'x']], [b'k', b'x']),
            (['BZPOPMIN', 'k', 0], [['EVAL', CALL, 0, 'ZADD', 'k', 2, 'x']], [b'k', b'x', b'2']),
            (['BLPOP', 'k', 0], [['SET', 'k', 1], ['RPUSH', 'no', 'x'], ['RENAME', 'no', 'k']], [b'k', b'x']),
            (['BLMOVE', 'k', 'no', 'LEFT', 'LEFT', 0], [['MULTI'], ['RPUSH', 'k', 'x'], ['EXEC']], b'x')]
    for turn in range(NODES * NODES):
        command, writes, reply = ways[turn % len(ways)]
        with waiting(c, turn % NODES, *command) as waiter, connect(c, turn // NODES) as r:
            waiter.socket.sendall(encode('EXISTS', 'k'))
            r.pipeline(writes)
            equal([waiter.read(), waiter.read()], [reply, ':0'])
            r('DEL', 'no')


def an_item_passes_once_through_a_circle_of_moves(c):
    with connect(c) as r, waiting(c, 0, 'BRPOPLPUSH', 'here', 'there', 0) as first, \
            waiting(c, 1, 'BRPOPLPUSH', 'there', 'here', 0) as second:
        r('RPUSH', 'here', 'x')
        for _ in range(10):
            equal(sorted(r.pipeline([['MULTI'], ['LLEN', 'here'], ['LLEN', 'there'], ['EXEC']])[-1]), [':0', ':1'])
        equal([first.read(), second.read()], [b'x', b'x'])
        equal([r('LRANGE', key, 0, -1) for key in ('here', 'there')], [[b'x'], []])


def a_wait_for_many_keys_serves_them_in_their_order(c):
    keys = [f'rank{i}' for i in range(24)]
    rng = random.Random(1)
    with connect(c, 1) as pusher:
        for _ in range(12):
            high, low = sorted(rng.sample(range(len(keys)), 2))
            with waiting(c, 0, 'BLPOP', *keys, 0) as r:
                for rank in high, low:
                    pusher('RPUSH', keys[rank], rank)
                equal([r.read()[1], r('BLPOP', *keys, 0)[1]], [b'%d' % high, b'%d' % low])


def random_command_on_streams(rng, keys, step):
    key, some = rng.choice(keys), rng.choices(keys, k=rng.randint(8, 16))
    ids = [rng.choice([1000] * 12 + [max(step - 9, 0)] * 3 + ['$', 0]) for _ in some]
    return rng.choice([['XADD', key, step + 1, 'f', '*1\r\n$1']] * 4
                      + [['XREAD', 'COUNT', 2, 'BLOCK', 1, 'STREAMS', *some, 'absent', *ids, 0]] * 3
                      + [['XREAD', 'COUNT', 1, 'BLOCK', 1, 'STREAMS', *keys, *[step // 40 * 40] * len(keys)]] * 3
                      + [['XREADGROUP', 'GROUP', rng.choice('gh'), 'c', 'COUNT', 2, 'BLOCK', 1, 'STREAMS', *keys,
                          *'>' * len(keys)]] * 5
                      + [['XGROUP', 'SETID', key, 'g', 0]])


def a_reader_of_many_streams_gets_what_redis_gives(c):
    rng = random.Random(2)
    for protocol in 2, 3:
        keys = [f'room{protocol}:{i}' for i in range(12)]
        with valkey_server(c) as path, Connection(path) as redis, connect(c) as r, connect(c, 1) as writer:
            redis('CONFIG', 'SET', 'hz', 500)
            for client in redis, r:
                client('HELLO', protocol)
                for key in keys:
                    for group in 'gh':
                        client('XGROUP', 'CREATE', key, group, 0, 'MKSTREAM')
            for step in range(120):
                command = random_command_on_streams(rng, keys, step)
                equal((command, (r if 'BLOCK' in command else writer)(*command)), (command, redis(*command)))
            writer('XGROUP', 'DESTROY', keys[5], 'g')
            contains(r('XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 1, 'STREAMS', *keys, *'>' * len(keys)), '-NOGROUP')


def a_wake_up_reads_only_the_keys_that_changed(c):
    count, jobs = 100, 10
    lists, streams = ([f'{name}{i}' for i in range(count)] for name in ('list', 'stream'))
    gets = b'kvd_requests_total{op="get"'
    with connect(c) as r, connect(c) as writer:
        for key in streams:
            writer('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
        for keys, add, wait in (
                (lists, ['RPUSH', 'x'], ['BLPOP', *lists, 0]),
                (streams, ['XADD', '*', 'f', 'v'],
                 ['XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', *streams, *'>' * count])):
            before = 0
            for job in range(-2, jobs):
                before = metric(c, gets) if job == 0 else before
                r.socket.sendall(encode(*wait))
                wait_for('the client to block', lambda: blocked(writer) > 0)
                writer(add[0], keys[-1 - job % count], *add[1:])
                contains(str(r.read()), keys[-1 - job % count])
            reads = metric(c, gets) - before
            assert reads < count * jobs / 2, f'{wait[0]} read {reads} keys for {jobs} jobs'


def many_groups_share_the_commits_of_an_entry(c):
    groups, entries = 30 * int(SEVERAL_SHARDS), 3  # only the groups of one shard share
    commits = b'kvd_requests_total{op="update",level="strong",result="ok"', b'kvd_txn_committed_total'
    with contextlib.ExitStack() as stack, connect(c) as writer:
        readers = [stack.enter_context(connect(c, i % 2)) for i in range(groups)]
        writer.pipeline([['XGROUP', 'CREATE', 'crowd', i, 0, 'MKSTREAM'] for i in range(groups)])
        before = metric(c, *commits)
        for entry in range(1, entries + 1):
            for i, r in enumerate(readers):
                r.socket.sendall(encode('XREADGROUP', 'GROUP', i, 'c', 'BLOCK', 0, 'STREAMS', 'crowd', '>'))
            wait_for('the clients to block', lambda: blocked(writer) == groups // 2)
            writer('XADD', 'crowd', entry, 'f', 'v')
            for r in readers:
                equal(r.read(), [[b'crowd', [[b'%d-0' % entry, [b'f', b'v']]]]])
        count = metric(c, *commits) - before
        assert entries < count < groups * entries / 2, f'{count} commits for {entries} entries'


def each_item_goes_to_one_client(c):
    def work(number):
        with connect(c, number % NODES) as r:
            return list(iter(lambda: r('BLPOP', *['urgent'] * (number % 2), 'jobs', 0)[1], b'stop'))

    def produce():
        with connect(c) as r:
            for at in range(0, 1000, 5):
                r('RPUSH', 'jobs', *range(at, at + 5))
            r('RPUSH', 'jobs', *['stop'] * 20)
        return []
    taken = together([lambda n=n: work(n) for n in range(20)] + [produce])
    equal(sorted(map(int, sum(taken, []))), list(range(1000)))


def no_waiter_starves_beside_those_that_come_back_at_once(c):
    with contextlib.ExitStack() as stack, connect(c) as r:
        waiters = [stack.enter_context(waiting(c, n % NODES, 'BLPOP', 'rare', 0)) for n in range(2 * NODES)]
        unserved = set(waiters)
        for _ in range(20 * len(waiters)):
            r('RPUSH', 'rare', 'x')
            ready = select.select([w.socket for w in waiters], [], [], 60)[0]
            winner, = [w for w in waiters if w.socket in ready]
            equal(winner.read(), [b'rare', b'x'])
            winner.socket.sendall(encode('BLPOP', 'rare', 0))
            unserved.discard(winner)
        equal(len(unserved), 0)
    wait_until_nobody_waits(c)


def a_client_that_is_gone_or_has_timed_out_takes_nothing(c):
    with connect(c) as r, connect(c, 1) as late:
        equal(late('BLPOP', 'kept', 0.01), '*-1')
        with waiting(c, 2, 'BLPOP', 'kept', 0):
            pass
        equal(r('RPUSH', 'kept', 'x'), ':1')
        wait_until_nobody_waits(c)
        equal(r('LLEN', 'kept'), ':1')


def a_close_is_seen_behind_more_commands_than_the_sockets_hold(c):
    value, count = b'x' * 100000, 200
    for leaves in True, False:
        with connect(c) as r, waiting(c, 1, 'BLPOP', f'behind{leaves}', 0) as waiter:
            waiter.socket.sendall(encode('ECHO', value) * count)
            if leaves:
                waiter.socket.shutdown(socket.SHUT_WR)
                equal(waiter.read(), None)
            equal(r('RPUSH', f'behind{leaves}', 'x'), ':1')
            if not leaves:
                equal([waiter.read()[1], sum(waiter.read() == value for _ in range(count))], [b'x', count])
            equal(r('LLEN', f'behind{leaves}'), f':{leaves:d}')


def a_client_that_leaves_during_an_outage_stops_trying(c):
    others = 'n2', 'n3', 'n4', 'n5'
    for node in others:
        c.kill(node)
    with connect(c) as leaver:
        leaver.socket.sendall(encode('BLPOP', 'no', 'nothing', 0))
        leaver.socket.shutdown(socket.SHUT_WR)
        reply = leaver.read()
    for node in others:
        c.start(node)
    if reply is not None:  # a slow machine can be stranded by then, and then does not try to the end either
        contains(reply, '-TRYAGAIN the node cannot reach a quorum')
    wait_for('the cluster', lambda: c.must('health'))


def a_node_that_shuts_down_delivers_what_it_has_popped(c):
    def work():
        with connect(c, 4) as r:
            count = 0
            with contextlib.suppress(ConnectionError):
                while isinstance(r('BLPOP', 'backlog', 0), list):
                    count += 1
            return count

    def stop():
        wait_for('the first pops', lambda: int(r('LLEN', 'backlog')[1:]) < 4500)
        with open(os.path.join(c.dir, 'n5', 'pid'), encoding='ascii') as file:
            os.kill(int(file.read()), signal.SIGTERM)
        return 0
    with connect(c) as r, waiting(c, 4, 'BLPOP', 'never', 0) as idle:
        r('RPUSH', 'backlog', *range(5000))
        equal(sum(together([work] * 8 + [stop])) + int(r('LLEN', 'backlog')[1:]), 5000)
        contains(idle.read(), '-TRYAGAIN the node is shutting down')
    with contextlib.suppress(AssertionError):  # it may have exited already
        c.kill('n5')  # a start leaves a node alone that is still shutting down
    wait_for('the node to start', lambda: c.start('n5') is None)


def a_revoked_grant_ends_a_wait(c):
    add_user(c, 'app', 'readwrite', 'redis')
    enable(c)
    with connect(c) as r, connect(c) as root:
        for client, name in (r, 'app'), (root, 'root'):
            wait_for('the login', lambda client=client, name=name: client('AUTH', name, f'{name} secret') == '+OK')
        r.socket.sendall(encode('BLPOP', 'a/private', 0))
        wait_for('the client to block', lambda: blocked(root) == 1)
        c.must('user', 'revoke', 'app', 'app')
        contains(r.read(), '-NOPERM')


TESTS = [the_replies_are_those_of_valkey,
         a_script_does_not_wait,
         a_write_through_any_node_wakes_a_waiter_on_any_node,
         an_item_passes_once_through_a_circle_of_moves,
         a_wait_for_many_keys_serves_them_in_their_order,
         a_reader_of_many_streams_gets_what_redis_gives,
         a_wake_up_reads_only_the_keys_that_changed,
         many_groups_share_the_commits_of_an_entry,
         each_item_goes_to_one_client,
         no_waiter_starves_beside_those_that_come_back_at_once,
         a_client_that_is_gone_or_has_timed_out_takes_nothing,
         a_close_is_seen_behind_more_commands_than_the_sockets_hold,
         a_node_that_shuts_down_delivers_what_it_has_popped,
         a_client_that_leaves_during_an_outage_stops_trying,
         a_revoked_grant_ends_a_wait]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=NODES)
    cluster.environment['KVD_SHARDS'] = SEVERAL_SHARDS
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
