# SPDX-License-Identifier: Apache-2.0
"""Long pipelines, large commands and the limits of the Redis port, on one node with one shard.

usage: redis_sizes.py KVCTL KVD [--full]      (TAP on stdout)

--full takes minutes: it sends ten times as many commands, and commands with a million keys.
"""

import contextlib
import os
import select
import socket
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.node_state import log_of, pid_of
from helpers.resp import Connection, addresses, encode

FULL = '--full' in sys.argv
MIB = 1 << 20


def connect(c):
    return Connection(addresses(c)[0])


@contextlib.contextmanager
def least_memory(c):
    c.must('config', 'set', 'limits.memory', '64MiB')
    try:
        yield
    finally:
        c.must('config', 'set', 'limits.memory', '256MiB')


def a_client_that_writes_a_whole_pipeline_first_gets_every_reply(c):
    keys = [f'app:cache:fragment:{i:040}' for i in range(10)]
    gets = b''.join(encode('GET', key) for key in keys)
    for count, size in [(150000, 500), (300, MIB)] + [(1500000, 1), (1500000, 500)] * FULL:
        values = [str(i) * size for i in range(10)]
        replies = encode(*values).removeprefix(b'*10\r\n')
        with connect(c) as r, connect(c) as other:
            r.pipeline([('SET', *pair) for pair in zip(keys, values)])
            r.socket.sendall(gets * (count // 10))
            r.socket.shutdown(socket.SHUT_WR)
            equal(other('SET', 'other', 'x' * MIB), '+OK')
            equal(sum(r.file.read(len(replies)) == replies for _ in range(count // 10)), count // 10)
            equal(r.read(), None)


def a_pipeline_may_exceed_the_memory_if_its_replies_are_small(c):
    with least_memory(c), connect(c) as r:
        r.socket.sendall((encode('ECHO', 'x' * 500) + encode('EXISTS', 'k' * 4000)) * 20000)
        replies = (b'$500\r\n' + b'x' * 500 + b'\r\n:0\r\n') * 20000
        claim(r.file.read(len(replies)), '==', replies)


def a_pipeline_beyond_the_memory_ends_with_an_error_that_names_the_limit(c):
    key, value = 'k' * 4000, b'v' * 50000
    with least_memory(c), connect(c) as r, connect(c) as other:
        equal(r('SET', key, value), '+OK')
        r.socket.sendall((encode('INCR', 'ran') + encode('GET', key)) * 25000)
        equal(other('GET', key), value)
        *replies, error = iter(r.read, None)
        contains(error, 'limits.memory')
        counts = replies[::2]
        equal((counts, set(replies[1::2])), ([f':{i + 1}' for i in range(len(counts))], {value}))
        equal(int(other('GET', 'ran')), len(counts))
        wait_for('the log line', lambda: 'connection.unread' in log_of(c, 'n1'))


def many_clients_that_do_not_read_leave_room_for_the_others(c):
    value = b'v' * 100000
    with least_memory(c), contextlib.ExitStack() as stack, connect(c) as other:
        equal(other('SET', 'page', value), '+OK')
        idle = [stack.enter_context(connect(c)) for _ in range(40)]
        for r in idle:
            r.socket.sendall(encode('GET', 'page') * 150)
        hits = []

        def stands_still():
            hits.append(other('INFO', 'stats').split(b'keyspace_hits:')[1].split()[0])
            return hits[-5:] == hits[-1:] * 5
        wait_for('the backlog', stands_still)
        for r in idle:
            equal(len(other('ECHO', 'x' * MIB)), MIB)
            equal(all(r.read() == value for _ in range(150)), True)


def in_multi(r, commands):
    return r.pipeline([['MULTI'], *commands, ['EXEC']])[-1]


def outline(reply):
    """The length of an array or a string. An error stays as it is, also as an element."""
    errors = [one for one in reply if isinstance(one, str) and one[0] == '-'] if isinstance(reply, list) else []
    return errors[0] if errors else len(reply) if isinstance(reply, (list, bytes)) else reply


def large_replies_neither_hold_the_shard_nor_pass_the_memory_limit(c):
    """It counts the node's CPU time and no clock's, so a busy machine changes nothing."""
    def read(name):
        with open(f'/proc/{pid_of(c, "n1")}/{name}', encoding='ascii') as file:
            return file.read()

    def cpu_seconds():
        return sum(map(int, read('stat').split()[13:15])) / os.sysconf('SC_CLK_TCK')

    def peak():
        return int(read('status').split('VmHWM:')[1].split()[0]) << 10
    commands = [['SRANDMEMBER', 'one', -100000]] * 40
    with connect(c) as other:
        equal(other('SADD', 'one', 'x' * 600), ':1')
        first_peak = peak()
        for queued in commands, [['EVAL', 'return 1', 0], *commands]:
            with connect(c) as r:
                r.pipeline([['MULTI'], *queued])
                readings = [cpu_seconds()]
                r.socket.sendall(encode('EXEC'))
                while len(readings) < 2 or not select.select([r.socket], [], [], 0.01)[0]:
                    equal(other('PING'), '+PONG')
                    readings.append(cpu_seconds())
                contains(str(outline(r.read())), 'TOOLARGE')
                equal([b - a for a, b in zip(readings, readings[1:]) if b - a > 1], [])
        equal(max(peak() - first_peak, 256 * MIB), 256 * MIB)


def a_multi_of_many_commands_on_a_small_collection_works_with_and_without_a_script(c):
    with connect(c) as r:
        for i, more in enumerate([[], [['EVAL', 'return 1', 0]]]):
            for commands, reply in [([['HSET', f'hash{i}', n, 'v' * 50] for n in range(1500)], ':1'),
                                    ([['HGET', f'hash{i}', n] for n in range(1500)], b'v' * 50),
                                    ([['SADD', f'set{i}', f'{n:036}'] for n in range(2000)], ':1')]:
                equal(in_multi(r, commands + more), [reply] * len(commands) + [':1'] * len(more))


def commands_take_many_keys(c):
    count = 1000000 if FULL else 70000
    keys = [b'%x' % i for i in range(count)]
    with connect(c) as r:
        equal(r('SELECT', 1), '+OK')
        for half in keys[::2], keys[1::2]:
            equal(r('MSET', *[word for key in half for word in (key, key)]), '+OK')
        values = r('MGET', *keys)
        equal(outline(values), count)
        claim(values, '==', keys)
        equal([r('DEL', *keys), r('EXISTS', *keys), r('SADD', 'all', *keys)], [f':{count}', ':0', f':{count}'])


def a_script_takes_a_million_arguments(c):
    with connect(c) as r:
        equal(r('EVAL', 'return {#ARGV, ARGV[#ARGV]}', 0, *[b'%036d' % (i % 100) for i in range(1000000)]),
              [':1000000', b'%036d' % 99])


def keys_and_cached_scripts_reach_their_limits(c):
    with connect(c) as r:
        equal(r('SCRIPT', 'FLUSH'), '+OK')
        shas = in_multi(r, [['SCRIPT', 'LOAD', f'return {i}'] for i in range(10000)])
        equal([r('EVALSHA', shas[0], 0), len(r('SCRIPT', 'LOAD', 'return'))], [':0', 40])
        equal(r('SCRIPT', 'EXISTS', *shas), [':1', ':0'] + [':1'] * 9998)
        if FULL:
            r.pipeline([['SELECT', 2], ['MSET', *range(200000)]])
            equal([outline(r('KEYS', '*')), r('SET', 'more', 1)], [100000, '+OK'])
            contains(r('KEYS', '*'), '100000')


def limits():
    """For each limit: its value, what its error says, and a function that uses so much of it."""
    def subscribe(r, names):
        replies = [r('SUBSCRIBE', *names)]
        while len(replies) < len(names) and isinstance(replies[-1], list):
            replies.append(r.read())
        return replies[-1]

    def inline(r, size):
        r.socket.sendall(b'ECHO '.ljust(size - 2, b'x') + b'\r\n')
        return r.read()

    def after(r, first, *words):
        return r.pipeline([first, words])[1]
    almost = 'x' * (MIB - 100)
    return {
        'key': (4096, '4096', lambda r, n: r('SET', 'k' * n, 1)),
        'value': (8 * MIB, 'limits.value_size', lambda r, n: r('SET', 'value', 'x' * n)),
        'expiry': (2 ** 47, 'invalid expire time', lambda r, n: r('SET', 'k', 1, 'PXAT', n)),
        'argument': (16 * MIB, '16 MiB', lambda r, n: r('ECHO', 'x' * n)),
        'arguments': (2 ** 20, '1048576', lambda r, n: r('EVAL', 'return 1', 0, *[b''] * (n - 3))),
        'arguments without keys': (65536, '65536', lambda r, n: r('SCRIPT', 'EXISTS', *[b''] * (n - 1))),
        'command': (64, '64 MiB', lambda r, n: r('EVAL', 'return 1', 0, *[almost] * n)),
        'inline': (65536, '64 KiB', inline),
        'pattern': (1024, '1024', lambda r, n: r('SCAN', 0, 'MATCH', 'p' * n)),
        'channel': (1024, '1024', lambda r, n: r('PUBLISH', 'c' * n, '')),
        'message': (16 * MIB, '16 MiB', lambda r, n: r('PUBLISH', 'c', 'x' * n)),
        'subscriptions': (65536, '65536', lambda r, n: subscribe(r, range(n))),
        'notifications': (1024, '1024', lambda r, n: subscribe(r, [f'__keyspace@0__:{i}' for i in range(n)])),
        'MGET': (16, '16 MiB', lambda r, n: after(r, ['SET', 'k', almost], 'MGET', *['k'] * n)),
        'reply': (64, '64 MiB', lambda r, n: after(r, ['SADD', 'wide', almost], 'SRANDMEMBER', 'wide', -n)),
        'count': (100000, '100000', lambda r, n: after(r, ['SADD', 'narrow', 1], 'SRANDMEMBER', 'narrow', -n)),
        'MULTI': (47, '48 MiB', lambda r, n: r.pipeline([['MULTI'], *[['ECHO', 'x' * MIB]] * n])),
        'keys of MULTI': (10000, '10000', lambda r, n: in_multi(r, [['SET', i, 1] for i in range(n)])),
        'commands of MULTI': (20000, '20000', lambda r, n: r.pipeline([['MULTI'], *[['GET', 0]] * n, ['EXEC']])),
        'values of MULTI': (16, '16 MiB', lambda r, n: in_multi(r, [['SET', i, almost] for i in range(n)])),
        'reply of a script': (48, '48 MiB', lambda r, n: r(
            'EVAL', 'local t = {}; for i = 1, ARGV[1] do t[i] = ARGV[2] end; return t', 0, n, almost))}


def each_limit_can_be_reached_and_is_named_beyond(c):
    wrong = []
    for name, (limit, text, use) in limits().items():
        for amount in limit, limit + 1:
            with connect(c) as r:
                reply = str(outline(use(r, amount)))
            if reply == 'None' or (reply[0] == '-') != (amount > limit) or (amount > limit and text not in reply):
                wrong.append(f'{name}, {amount}: {reply}')
    if wrong:
        raise AssertionError('\n'.join(wrong))


TESTS = [large_replies_neither_hold_the_shard_nor_pass_the_memory_limit,
         a_multi_of_many_commands_on_a_small_collection_works_with_and_without_a_script,
         commands_take_many_keys,
         a_script_takes_a_million_arguments,
         a_client_that_writes_a_whole_pipeline_first_gets_every_reply,
         a_pipeline_may_exceed_the_memory_if_its_replies_are_small,
         a_pipeline_beyond_the_memory_ends_with_an_error_that_names_the_limit,
         many_clients_that_do_not_read_leave_room_for_the_others,
         keys_and_cached_scripts_reach_their_limits,
         each_limit_can_be_reached_and_is_named_beyond]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=1)
    cluster.environment.update(KVD_SHARDS='1', KVD_LIMITS_MEMORY='256MiB')
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:3]))
