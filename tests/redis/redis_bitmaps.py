# SPDX-License-Identifier: Apache-2.0
"""Bitmaps.

usage: redis_bitmaps.py KVCTL KVD [ROUNDS]      (TAP on stdout)

ROUNDS of random commands are compared with Redis on each node.
"""

import random
import sys

from helpers.archive_tools import SLOW
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.metrics import metric
from helpers.resp import Connection, connect, together
from helpers.valkey import valkey_server


def random_command(rng):
    pick = rng.choice

    def mostly(usual, rare):
        return pick(usual if rng.random() < 0.96 else rare)

    def key():
        return mostly('aabc', ['list', 'none'])

    def offset():
        return mostly([rng.randrange(20), rng.randrange(300)], [-1, 2**32, 'x', '', '#1', '#-1'])

    def bit():
        return mostly([0, 1], [2, -1, 'x', '01'])

    def index():
        return mostly([0, -1, rng.randint(-30, 30), rng.randint(-300, 300)], ['x', 2**63 - 1, -2**63])

    def field():
        width = mostly([1, 5, 8, 16, 63, 64], [0, 65, ''])
        where = mostly('iu', 'IUx') + str(width), pick([offset(), f'#{rng.randrange(4)}'])
        number = mostly([1, -1, 127, -129, 2**62, -2**62, rng.randrange(70000)], ['x', 2**63 - 1])
        return mostly([['GET', *where], ['SET', *where, number], ['incrby', *where, number],
                       ['OVERFLOW', mostly(['WRAP', 'sat', 'FAIL'], ['x'])]], [['GET'], ['x', 1]])

    span = [index(), index(), mostly(['BIT', 'byte'], ['x']), 1][:mostly([0, 1, 2, 3, 3], [4])]
    fields = [word for _ in range(rng.randrange(5)) for word in field()]
    return pick([['SETBIT', key(), offset(), bit()], ['GETBIT', key(), offset()], ['BITCOUNT', key(), *span],
                 ['BITPOS', key(), bit(), *span], [pick(['BITFIELD'] * 3 + ['BITFIELD_RO']), key(), *fields],
                 ['BITOP', mostly(['AND', 'or', 'XOR', 'NOT'], ['x']), *(key() for _ in range(rng.randint(2, 4)))],
                 pick([['SET', key(), pick([b'\0', b'\xff', b'7']) * pick([0, 1, 9, 30])], ['RPUSH', 'list', 1],
                       ['DEL', key(), 'list', 'none'], ['EXPIREAT', key(), 2**33]]),
                 [pick(['GET', 'EXPIRETIME']), key()]])


def the_replies_are_those_of_valkey(c):
    rng = random.Random(1)
    with valkey_server(c) as path, Connection(path) as redis:
        for node in range(3):
            with connect(c, node) as r:
                for client in r, redis:
                    client('HELLO', 2 + node % 2)
                for _ in range(c.rounds):
                    commands = [random_command(rng) for _ in range(rng.choice([1, 1, 4, 20]))]
                    if rng.random() < 0.2:
                        commands[0] = ['EVAL', 'return redis.pcall(unpack(ARGV)) and 1', 0, *commands[0]]
                    commands = commands if rng.random() < 0.7 else [['MULTI'], *commands, ['EXEC']]
                    equal((commands, r.pipeline(commands)), (commands, redis.pipeline(commands)))


def writers_on_all_nodes_lose_no_bit_and_no_increment(c):
    def write(node):
        with connect(c, node) as r:
            return [(r('SETBIT', 'shared', 16 + 3 * n + node, 1), *r('BITFIELD', 'shared', 'INCRBY', 'u16', 0, 1))
                    for n in range(24)]
    replies = together([lambda node=node: write(node) for node in range(3)])
    equal(set(sum(replies, [])), {(':0', f':{n + 1}') for n in range(72)})
    with connect(c) as r:
        equal(r('GET', 'shared'), bytes([0, 72] + [255] * 9))


def a_bitmap_is_limited_like_any_string(c):
    with connect(c) as r:
        contains(r('SETBIT', 'wide', 2**32 - 1, 1), '-TOOLARGE the bitmap would have 536870912 bytes')
        contains(r('BITFIELD', 'wide', 'SET', 'u8', 0, 1, 'SET', 'u8', 2**31, 1), 'limits.value_size')
        equal([r('EXISTS', 'wide'), r('GETBIT', 'wide', 2**32 - 1)], [':0', ':0'])
        equal(r('BITFIELD', 'wide', *['INCRBY', 'u16', 10**6, 1] * 8192)[-1], ':8192')
        equal([r('BITPOS', 'wide', 1), r('BITCOUNT', 'wide')], [':1000002', ':1'])


def kvctl_runs_the_commands(c):
    equal([c.json('do', '--bucket', 'redis', *SLOW, *text.split())['reply']
           for text in ('SETBIT one 7 1', 'BITOP NOT other one', 'BITFIELD_RO other GET u8 0')], [0, 1, [254]])


def a_small_change_of_a_large_string_stays_small_between_nodes(c):
    value = bytearray(random.Random(2).randbytes(1 << 20))
    with connect(c) as r:
        r('SET', 'large', bytes(value))
        before = metric(c, b'kvd_network_bytes_total{direction="in"')
        for at in 0, 5, 1 << 19, *range(len(value) - 17, len(value)):
            equal(r.pipeline([['SETRANGE', 'large', at, 'ab']]), [f':{max(len(value), at + 2)}'])
            value[at:at + 2] = b'ab'
        sent = metric(c, b'kvd_network_bytes_total{direction="in"') - before
    assert sent < 20 * len(value), f'20 changes took {sent} bytes'
    for node in range(3):
        with connect(c, node) as r:
            wait_for('the same copy', lambda r=r: r('KV.WITH', 'eventual', 'GET', 'large') == value)


def main(kvctl, kvd, rounds='150'):
    with Cluster(kvctl, kvd) as cluster:
        cluster.rounds = int(rounds)
        return run_tests([the_replies_are_those_of_valkey, writers_on_all_nodes_lose_no_bit_and_no_increment,
                          a_bitmap_is_limited_like_any_string, kvctl_runs_the_commands,
                          a_small_change_of_a_large_string_stays_small_between_nodes], cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
