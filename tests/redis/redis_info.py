# SPDX-License-Identifier: Apache-2.0
"""INFO and DBSIZE on a store that is too large to be counted key by key, and INFO under grants.

usage: redis_info.py KVCTL KVD      (TAP on stdout)
"""

import re
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.resp import Connection, addresses, connect, get
from helpers.users import add_user, enable

LIVE, EXPIRED = 61000, 40000


def keyspace(r):
    rows = re.findall(rb'db(\d+):keys=(\d+),expires=(\d+)', r('INFO', 'keyspace'))
    return {int(database): (int(keys), int(expires)) for database, keys, expires in rows}


def is_near(got, expected):
    """A sample has 1,000 keys, so this is about 8 standard deviations."""
    return abs(got - expected) < (LIVE + EXPIRED) / 8


def a_large_database_is_estimated_without_its_expired_keys(c):
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 1], ['KV.CONSISTENCY', 'eventual']]), ['+OK'] * 2)
        for at in range(0, LIVE + EXPIRED, 1000):
            options = [] if at < LIVE // 2 else ['EX', 5000] if at < LIVE else ['PX', 1]
            equal(set(r.pipeline([['SET', f'k{i}', '', *options] for i in range(at, at + 1000)])), {'+OK'})
        size, (keys, expires) = int(r('DBSIZE')[1:]), keyspace(r)[1]
        print(f'# DBSIZE {size}, INFO {keys} with {expires} that expire')
        equal([is_near(size, LIVE), is_near(keys, LIVE), is_near(expires, LIVE // 2)], [True] * 3)


def a_small_database_beside_it_is_exact(c):
    c.must('bucket', 'create', 'unindexed', '--no-index')
    with Connection(addresses(c)[0]) as r:
        for database in 0, 2, 'unindexed':
            equal(r.pipeline([['SELECT', database], ['SET', 'a', 1], ['SET', 'b', 1], ['DBSIZE']])[-1], ':2')
        wait_for('INFO', lambda: [keyspace(r)[database] for database in (0, 2)] == [(2, 0)] * 2)


def info_shows_a_user_only_the_databases_that_it_may_read(c):
    for name in 'part', 'whole', 'watcher':
        add_user(c, name, 'read', '2')
    c.must('role', 'grant', 'whole', 'read', '--bucket', '2')
    c.must('user', 'grant', 'watcher', 'monitor')
    enable(c)
    for name, databases in ('part', []), ('whole', [2]), ('watcher', [0, 1, 2]):
        with Connection(addresses(c)[0]) as r:
            equal([r('AUTH', name, f'{name} secret'), sorted(keyspace(r))], ['+OK', databases])


def a_scan_of_a_small_database_comes_from_the_index(c):
    keys = b'a b c d e f g h'.split()
    with connect(c) as r:
        equal(set(r.pipeline([['SELECT', 2], *[['SET', key, 1] for key in keys]])), {'+OK'})
        equal([r('SCAN', 0), r('SCAN', 0, 'MATCH', '*b')], [[b'0', keys], [b'0', [b'b']]])
        pages = [r('SCAN', 0, 'COUNT', 3)]
        while pages[-1][0] != b'0':
            pages.append(r('SCAN', pages[-1][0], 'COUNT', 3))
        claim(len(pages), '>', 1)
        equal(sorted(key for _, page in pages for key in page), keys)


def fields(r):
    return dict(line.split(':', 1) for line in r('INFO').decode().splitlines() if ':' in line)


def info_identifies_the_run_and_measures_lua(c):
    with connect(c) as r:
        run_id = fields(r)['run_id']
        equal((len(bytes.fromhex(run_id)), fields(r)['run_id'], fields(r)['used_memory_lua']), (20, run_id, '0'))
        wait_for('the memory', lambda: r('EVAL', 'return 1', 0) == ':1' and int(fields(r)['used_memory_lua']) > 0)
    c.kill('n1')
    c.start('n1')
    with connect(c) as r:
        claim(fields(r)['run_id'], '!=', run_id)


def info_and_a_metric_count_every_error_reply(c):
    with connect(c) as r:
        r.pipeline([['SET', 'text', 'v'], ['NONSENSE'], ['LLEN', 'text'], ['MULTI'], ['LLEN', 'text'], ['EXEC'],
                    ['EVAL', "return redis.call('LLEN', 'text')", 0], ['EVAL', "return {err='MINE no'}", 0],
                    ['EVALSHA', '0' * 40, 0], ['DEL', 'text']])
        equal([fields(r)[name] for name in ('total_error_replies', 'errorstat_WRONGTYPE')], ['6', 'count=3'])
        r.socket.sendall(b'*x\r\n')
        r.read()
    counts = re.findall(r'kvd_redis_errors_total{code="(\w+)"} ([1-9]\d*)', get(c, 'n1', '/metrics')[1])
    equal(dict(counts), {'ERR': '2', 'WRONGTYPE': '3', 'NOSCRIPT': '1', 'OTHER': '1'})


TESTS = [info_identifies_the_run_and_measures_lua, info_and_a_metric_count_every_error_reply,
         a_large_database_is_estimated_without_its_expired_keys, a_small_database_beside_it_is_exact,
         a_scan_of_a_small_database_comes_from_the_index,
         info_shows_a_user_only_the_databases_that_it_may_read]


def main(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
