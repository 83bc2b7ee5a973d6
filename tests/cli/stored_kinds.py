# SPDX-License-Identifier: Apache-2.0
"""The table of schema/stored.h against the store of a real node that has done a bit of everything.

usage: stored_kinds.py KVCTL KVD LIST_KINDS      (TAP on stdout)
"""

import os
import subprocess
import sys

from archive import url_of
from archive_tools import once
from cluster import Cluster, contains, equal, run_tests, wait_for
from resp import connect, get
from resp import PATIENCE

# The simulator writes the others, and a core that verifies its assertions checks each name.
ALWAYS = {'key', 'page', 'staging key', 'deletion list', 'transaction', 'held', 'held_sum', 'identity',
          'cluster_map', 'map_vote', 'lives', 'catalog_log', 'hlc_limit', 'feed', 'feed-state', 'hint', 'index',
          'due index'}


def list_kinds(c, *words):
    done = subprocess.run([sys.argv[3], os.path.join(c.dir, 'n1', 'data'), *words], capture_output=True, text=True,
                          errors='replace', timeout=PATIENCE)
    return done.returncode, done.stderr, [line.split('\t') for line in done.stdout.splitlines()]


def use_everything(c):
    c.must('bucket', 'create', 'feed', '--retention', '1h', '--timeout', '30s')
    c.must('bucket', 'create', 'cache', '--strong-writes', '-c', 'eventual', '--acks', 'any', '--timeout', '30s')
    once(c, url_of(c, 'archive'))
    c.must('put', 'k', 'v', '--bucket', 'feed', '-c', 'eventual', '--acks', 'all')
    c.kill('n3')
    with connect(c) as r:
        wait_for('a transaction', lambda: r('MSET', 'a', 1, 'b', 2) == '+OK', PATIENCE)
        equal(r('RPUSH', 'large', *[b'%d' % n * 300 for n in range(1000)]), ':1000')
        equal(r('SET', b'large\xff\xffkvd.load:0123456789abcdef', 1), '+OK')
        script = "for i = 1, 11000 do redis.call('DEL', 'k' .. i) end return redis.call('DEL', 'a')"
        equal(r('EVAL', script, 0), ':1')
    c.kill('n2')
    wait_for('a held write', lambda: c.json('put', 'h', '1', '--bucket', 'cache', '--receipt')['receipt']['held'])


def every_row_of_a_store_is_of_a_listed_kind(c):
    use_everything(c)
    metrics = get(c, 'n1', '/metrics')[1]
    c.kill('n1')
    code, unknown, kinds = list_kinds(c)
    equal((code, unknown), (0, ''))
    equal(ALWAYS - {name for name, rows, _ in kinds if rows != '0'}, set())
    for counter in [counter for _, _, counter in kinds if counter]:
        contains(metrics, '\nkvd_' + counter)


def a_row_that_the_table_lacks_is_found(c):
    for name in 'novelty', 'held', 'lives/1':
        code, unknown, _ = list_kinds(c, name)
        equal((code, f': {name}\n' in unknown), (1, True))


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        sys.exit(run_tests([every_row_of_a_store_is_of_a_listed_kind,
                            a_row_that_the_table_lacks_is_found], cluster))
