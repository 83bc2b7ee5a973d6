# SPDX-License-Identifier: Apache-2.0
"""Writes that a node holds, and what must become of them."""

from builds import PATIENCE
from helpers.cluster import equal, wait_for
from helpers.resp import Connection, addresses

DUE_LEVEL = 8
HELD_LEVEL, DERIVED_LEVEL, MERGE_LEVEL, DETAILS_LEVEL = 6, 7, 8, 9
NODES = 'n1', 'n2', 'n3'
ANY, SLOW = ('--acks', 'any'), ('--timeout', '30s')
UNAVAILABLE = 5
PUTS, TTL_S = 200, 3600


def stored(ctl, bucket, prefix):
    return {row['key']: row['value'] for row in ctl.json('scan', prefix, '--bucket', bucket, '-c', 'strong', *SLOW)}


def available(ctl, node, *commands):
    """Sends each command once, after the node has begun to serve updates."""
    def connect():
        r = Connection(addresses(ctl)[NODES.index(node)])
        r.socket.settimeout(PATIENCE)
        return r

    def serves():
        with connect() as r:
            return r.pipeline([*start, ['EXPIRE', 'absent', TTL_S]])[-1] == ':0'

    start = ['KV.CONSISTENCY', 'available'], ['SELECT', 'shop']
    wait_for(f'updates on {node}', serves, PATIENCE)
    with connect() as r:
        equal(r.pipeline(start), ['+OK'] * 2)
        return [r.pipeline([command.split()])[0] for command in commands]


def open_shop(ctl):
    ctl.must('bucket', 'create', 'shop', '-c', 'available', *SLOW)
    equal(available(ctl, 'n1', 'INCR hits', 'INCR contested', 'HSET cart first 1', f'SET touched v EX {TTL_S}',
                    f'SET ended v EX {TTL_S}'), [':1'] * 3 + ['+OK'] * 2)
    ctl.must('repair', 'run', '--wait', *SLOW, seconds=PATIENCE)


def derive(ctl, turn):
    """The writes of each TURN, from 1, build on those that the last node holds."""
    equal(available(ctl, 'n1', 'INCR hits', 'INCR contested', f'HSET cart item{turn} 1', 'SETNX once v',
                    f'EXPIRE touched {(turn + 1) * TTL_S}', 'DEL ended'),
          [f':{turn + 1}', f':{turn + 1}', ':1', f':{int(turn == 1)}', ':1', f':{int(turn == 1)}'])


def assert_derived(ctl, turns, contested):
    *values, ttl = available(ctl, 'n2', *(f'KV.WITH strong {command}' for command in (
        'GET hits', 'GET contested', 'HLEN cart', 'GET once', 'GET ended', 'TTL touched')))
    equal(values, [b'%d' % (turns + 1), contested, f':{turns + 1}', b'v', '$-1'])
    return turns * TTL_S < int(ttl[1:]) <= (turns + 1) * TTL_S
