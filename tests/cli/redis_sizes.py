# SPDX-License-Identifier: Apache-2.0
"""Long pipelines, large commands and the limits of the Redis port, on one node with one shard.

usage: redis_sizes.py KVCTL KVD [--full]      (TAP on stdout)

--full takes minutes: it sends ten times as many commands, and commands with a million keys.
"""

import contextlib
import socket
import sys

from cluster import Cluster, contains, equal, run_tests, wait_for
from look import log_of
from resp import Connection, addresses, encode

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
        equal(r.file.read(len(replies)) == replies, True)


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
    value = b'v' * 20000
    with contextlib.ExitStack() as stack, connect(c) as other:
        equal(other('SET', 'page', value), '+OK')
        idle = [stack.enter_context(connect(c)) for _ in range(20)]
        for r in idle:
            r.socket.sendall(encode('GET', 'page') * 1200)
        for r in idle:
            equal(len(other('ECHO', 'x' * MIB)), MIB)
            equal(all(r.read() == value for _ in range(1200)), True)


TESTS = [a_client_that_writes_a_whole_pipeline_first_gets_every_reply,
         a_pipeline_may_exceed_the_memory_if_its_replies_are_small,
         a_pipeline_beyond_the_memory_ends_with_an_error_that_names_the_limit,
         many_clients_that_do_not_read_leave_room_for_the_others]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=1)
    cluster.environment.update(KVD_SHARDS='1', KVD_LIMITS_MEMORY='256MiB')
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:3]))
