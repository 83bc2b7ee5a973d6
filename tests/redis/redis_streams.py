# SPDX-License-Identifier: Apache-2.0
"""Streams, with pages so small that a few entries fill one.

usage: redis_streams.py KVCTL KVD      (TAP on stdout)
"""

import random
import sys
import time

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests
from helpers.lua import CALL
from helpers.redis_waiting import waiting
from helpers.resp import Connection, connect, together
from helpers.streams import LAST, comparable
from helpers.valkey import valkey_server

LIKE_COUNTERS = b'\x7f' + b'\x01' * 24  # the trailer of a stored entry


def random_command(rng, now):
    """IDs lie near NOW. Redis trims by "~" only in whole nodes, so its threshold trims nothing."""
    pick = rng.choice

    def mostly(usual, rare):
        return pick(usual if rng.random() < 0.94 else rare)

    def key():
        return mostly('aaab', ['text', 'none'])

    def near(back=30):
        ms = max(now - rng.randrange(back), 0)
        return mostly([ms, f'{ms}-0', f'{ms}-1'], ['', 'x', '-', '+', '1-', '-1', '1-2-3', '0-0', 2**64, '1-1-*'])

    def bound(end):
        return mostly([end, near(), f'({near()}'], ['(0-0', f'({LAST}', LAST, '('])

    def count():
        return mostly([[], ['COUNT', pick([1, 2, 7, 0, -1])]],
                      [['COUNT'], ['COUNT', 'x'], ['NOACK'], ['BLOCK', -1]])

    trim = mostly([['MAXLEN', rng.randrange(60)], ['MINID', '=', near(99)], ['maxlen', '~', 999, 'LIMIT', 5]],
                  [['MAXLEN', 0], ['MINID', LAST], ['MAXLEN', -1], ['LIMIT', 1], ['MAXLEN', 1, 'LIMIT', 1],
                   ['MAXLEN', 1, 'MINID', 1], ['MAXLEN', '~'], ['LIMIT', 0], ['LIMIT', -1]])
    keys = [key() for _ in range(rng.randint(1, 3))]
    add = ['XADD', key(), *pick([[], [], ['NOMKSTREAM'], trim]), pick([near(2), f'{now}-*']),
           *mostly([['f', now], ['f', LIKE_COUNTERS], ['f', b'\x00\xff' * 40, 'f', '']],
                   [['f'], ['f', 1, 'g']])]
    return mostly([add, add, add, add, ['XTRIM', key(), *trim], ['XDEL', key(), near(), near(3), near(3)],
                   ['XLEN', key()], ['XRANGE', key(), bound('-'), bound('+'), *count()],
                   ['XREVRANGE', key(), bound('+'), bound('-'), *count()],
                   ['XREAD', *count(), *mostly([[]], [['BLOCK', 1]]), 'STREAMS', *keys,
                    *[mostly([near(), near(), '$'], ['>', LAST]) for _ in mostly([keys], [keys[1:]])]]],
                  [['DEL', 'b', 'none'], ['TYPE', key()], ['LLEN', key()], ['XADD', 'b', LAST, 'f', 1]])


def the_replies_are_those_of_valkey(c):
    rng = random.Random(1)
    with valkey_server(c) as path, Connection(path) as redis:
        redis('CONFIG', 'SET', 'hz', 500)
        for node in range(3):
            with connect(c, node) as r:
                for client in r, redis:
                    client.pipeline([['HELLO', 2 + node % 2], ['SET', 'text', 1]])
                for now in range(200 * node, 200 * node + 200):
                    commands = [random_command(rng, now) for _ in range(rng.randint(1, 6))]
                    commands.append(['XINFO', 'STREAM', rng.choice('ab')])
                    commands = commands if rng.random() < 0.7 else [['MULTI'], *commands, ['EXEC']]
                    equal(*((commands, comparable(client.pipeline(commands))) for client in (r, redis)))


def ids_follow_the_clock_and_rise_when_it_is_behind(c):
    with connect(c) as r, connect(c, 1) as other:
        now = int(r('XADD', 'clock', '*', 'f', 1).split(b'-')[0])
        claim(abs(now / 1000 - time.time()), '<', 600)
        r('XADD', 'clock', 'MAXLEN', 0, f'{2 * now}-7', 'f', 1)
        equal(other.pipeline([['XLEN', 'clock'], ['EXISTS', 'clock'], ['XADD', 'clock', '*', 'f', 1],
                              ['EVAL', CALL, 0, 'XADD', 'clock', 'MAXLEN', '~', 1, '*', 'f', 1],
                              ['XLEN', 'clock']]),
              [':0', ':1', b'%d-8' % (2 * now), b'%d-9' % (2 * now), ':1'])


def a_new_entry_wakes_every_reader(c):
    with connect(c) as r:
        r('XADD', 'news', '1-1', 'old', 1)
        read = 'XREAD', 'BLOCK', 0, 'STREAMS', 'other', 'news', '$', '$'
        with waiting(c, 1, *read) as first, waiting(c, 2, *read) as second:
            r.pipeline([['SET', 'other', 1], ['XDEL', 'news', '1-1']])
            r('XADD', 'news', '2-1', 'new', 1)
            equal([first.read(), second.read()], [[[b'news', [[b'2-1', [b'new', b'1']]]]]] * 2)


def a_reader_gets_each_entry_of_concurrent_writers_once(c):
    def write(node):
        with connect(c, node) as r:
            added = [r(*['EVAL', CALL, 0] * (n % 2), 'XADD', 'log', '*', 'n', n) for n in range(60)]
        equal([reply for reply in added if isinstance(reply, str)], [])
        return added

    def read():
        seen = [b'0']
        with connect(c) as r:
            while len(seen) <= 180:
                seen += [entry[0] for entry in r('XREAD', 'BLOCK', 0, 'STREAMS', 'log', seen[-1])[0][1]]
        return seen[1:]
    *written, seen = together([lambda node=node: write(node) for node in range(3)] + [read])
    equal(seen, sorted(sum(written, []), key=lambda text: [int(part) for part in text.split(b'-')]))


def kvctl_runs_the_commands_and_carries_a_stream_above_the_value_limit(c):
    where = '--bucket', 'redis'
    c.must('config', 'set', 'limits.value_size', '16KiB')
    with connect(c) as r:
        r('FLUSHDB')
        ids = [r('XADD', 'big', f'{n}-1', 'f', 'x' * 400) for n in range(100)]
        r('XDEL', 'big', ids[-1])
        entries, rows = r('XRANGE', 'big', '-', '+'), c.must('export', *where, '-c', 'strong')
        r('DEL', 'big')
        c.must('load', '-', *where, stdin=rows)
        equal((len(entries), r('XRANGE', 'big', '-', '+')), (99, entries))
        equal(r('XADD', 'big', '99-*', 'f', 1), b'99-2')
        c.must('do', *where, 'XADD', 'big', '*', 'from', 'kvctl')
        contains(c.must('do', *where, 'XREAD', 'STREAMS', 'big', '99-2'), b'kvctl')
        claim(abs(int(r('XRANGE', 'big', 100, '+')[0][0].split(b'-')[0]) / 1000 - time.time()), '<', 600)


TESTS = [the_replies_are_those_of_valkey,
         ids_follow_the_clock_and_rise_when_it_is_behind,
         a_new_entry_wakes_every_reader,
         a_reader_gets_each_entry_of_concurrent_writers_once,
         kvctl_runs_the_commands_and_carries_a_stream_above_the_value_limit]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_LIMITS_COLLECTION_PAGE_SIZE'] = '256B'
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
