# SPDX-License-Identifier: Apache-2.0
"""kvctl judges expiry by the cluster's time. The nodes' clocks are shifted, so they differ from this machine's.

usage: wrong_clock.py KVCTL KVD
"""

import json
import sys

from helpers.archives import put, set_clock
from helpers.backups import SLOW, back_up
from helpers.claims import claim
from helpers.cluster import Cluster, equal, run_tests

HOUR_MS, TTL_MS = 3600000, 1200000


def assert_lives_on(ttl_ms):
    claim(TTL_MS / 2, '<', ttl_ms, '<', TTL_MS * 1.1)


def check_tools(programs, nodes, nodes_ahead_ms):
    c = Cluster(*programs, nodes=nodes)
    c.environment['KVD_TEST_WALL_OFFSET_MS'] = str(nodes_ahead_ms)
    with c:
        put(c, 'session', 'v', '--ttl', f'{TTL_MS}ms')
        assert_lives_on(c.json('ttl', 'session', *SLOW)['ttl_ms'])
        assert_lives_on(json.loads(c.must('export', *SLOW))['ttl_ms'])

        folder, url = back_up(c), 'file://' + c.path('archive')
        c.must('archive', 'run', url, '--once', *SLOW)
        c.must('backup', 'restore', folder, '--bucket', '0', '--into', '1', *SLOW)
        c.must('archive', 'restore', url, '--bucket', '0', '--into', '2', *SLOW)
        row = {'key': 'session', 'value': 'v', 'expires_ms': c.json('get', 'session', *SLOW)['expires_ms']}
        c.must('load', '-', '--bucket', '3', *SLOW, stdin=json.dumps(row).encode())
        for bucket in '123':
            assert_lives_on(c.json('ttl', 'session', '--bucket', bucket, *SLOW)['ttl_ms'])

        summary = c.json('backup', 'restore', folder, '--bucket', '0', '--into', '4', '--no-expiry', *SLOW)
        equal(summary['records'], 1)
        equal(c.run('archive', 'restore', url, '--bucket', '0', '--at', '-30m', '--dry-run', *SLOW)[0], 3)


def a_machine_that_is_ahead_loses_no_key(programs):
    check_tools(programs, 1, -HOUR_MS)


def a_machine_that_is_behind_a_quorum_prolongs_no_key(programs):
    check_tools(programs, 2, HOUR_MS)


def a_lone_node_that_is_ahead_is_reported_and_shortens_no_ttl(programs):
    def warned(*words, stdin=b''):
        code, out, talk = c.run(*words, *SLOW, stdin=stdin)
        equal((words, code, talk.count("ahead of this machine's, and no quorum")), (words, 0, 1))
        return out

    with Cluster(*programs, nodes=1) as c:
        put(c, 'session', 'v', '--ttl', f'{TTL_MS}ms')
        put(c, 'lasting', 'v', '--ttl', f'{HOUR_MS + TTL_MS}ms')
        row = {'key': 'session', 'value': 'v', 'expires_ms': c.json('get', 'session', *SLOW)['expires_ms']}
        folder, url = back_up(c), 'file://' + c.path('archive')
        c.must('archive', 'run', url, '--once', *SLOW)
        set_clock(c, 'n1', HOUR_MS)

        claim(json.loads(warned('export', '--prefix', 'lasting'))['ttl_ms'], '>', HOUR_MS)
        warned('backup', 'restore', folder, '--bucket', '0', '--into', '1')
        warned('archive', 'restore', url, '--bucket', '0', '--into', '2')
        warned('load', '-', '--bucket', '3', stdin=json.dumps(row).encode())
        for bucket in '123':
            assert_lives_on(int(warned('ttl', 'session', '--bucket', bucket)))

        # This value was written by the clock that is ahead.
        assert_lives_on(json.loads(warned('export', '--bucket', '3'))['ttl_ms'])


if __name__ == '__main__':
    sys.exit(run_tests([a_machine_that_is_ahead_loses_no_key, a_machine_that_is_behind_a_quorum_prolongs_no_key,
                        a_lone_node_that_is_ahead_is_reported_and_shortens_no_ttl], sys.argv[1:3]))
