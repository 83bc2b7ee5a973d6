# SPDX-License-Identifier: Apache-2.0
"""Sessions that have touched more keys than they remember, while nodes stop.

usage: long_sessions.py KVCTL KVD      (TAP on stdout)
"""

import os
import signal
import sys

from helpers.cluster import SEVERAL_SHARDS, Cluster, equal, run_tests, wait_for
from helpers.resp import PATIENCE, connect, get, wait_until_serving

KEYS, SAMPLE = 1000, range(0, 1000, 100)


def in_file(c, *words):
    """Each run of kvctl is another client, so the session moves as a token."""
    return c.run(*words, '--bucket', 'plain', '--session-file', c.path('session'), '--timeout', '20s')[:2]


def write_through_redis(c, database, acks, prefix):
    r = connect(c)
    equal(r.pipeline([['SELECT', database], ['KV.CONSISTENCY', 'session', *acks]]), ['+OK', '+OK'])
    equal(set(r.pipeline([['SET', f'{prefix}{i}', i] for i in range(KEYS)])), {'+OK'})
    return r


def reads_its_keys(r, prefix):
    equal(r.pipeline([['GET', f'{prefix}{i}'] for i in SAMPLE]), [b'%d' % i for i in SAMPLE])


def sessions_of_all_kinds_grow_long(c, connections):
    c.must('bucket', 'create', 'plain', '--number', '2')
    wait_until_serving(c, ['n1', 'n2', 'n3'])
    wait_for('the key index', lambda: c.run('scan', '--bucket', 'plain', '--from', 'a', '-c', 'strong')[0] == 0,
             PATIENCE)
    connections += [(write_through_redis(c, 0, [], 'strong'), 'strong'),
                    (write_through_redis(c, 2, ['one'], 'one'), 'one'),
                    (write_through_redis(c, 2, ['majority'], 'most'), 'most')]

    for first in range(0, KEYS, 250):
        equal(in_file(c, 'mget', *(f'most{i}' for i in range(first, first + 250)))[0], 0)
    equal(in_file(c, 'put', 'last', 'v', '--acks', 'majority')[0], 0)


def they_read_after_a_node_has_stopped(c, connections):
    with open(os.path.join(c.dir, 'n3', 'pid'), encoding='utf-8') as file:
        os.kill(int(file.read().split()[0]), signal.SIGTERM)
    wait_for('n3 to be down', lambda: 'n3 is down' in get(c, 'n1', '/status.json')[1], PATIENCE)

    for r, prefix in connections:
        reads_its_keys(r, prefix)
    for i in SAMPLE:
        equal(in_file(c, 'get', f'most{i}'), (0, b'%d' % i))


def a_session_scan_works_too(c, connections):
    equal(in_file(c, 'scan', 'last', '-o', 'raw'), (0, b'last\tv\n'))


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    c.environment['KVD_SHARDS'] = SEVERAL_SHARDS
    with c:
        return run_tests([sessions_of_all_kinds_grow_long, they_read_after_a_node_has_stopped,
                          a_session_scan_works_too], c, [])


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
