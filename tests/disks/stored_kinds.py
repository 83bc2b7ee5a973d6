# SPDX-License-Identifier: Apache-2.0
"""The table of schema/stored.h against the store of a real node that has done a bit of everything.

usage: stored_kinds.py KVCTL KVD LIST_KINDS      (TAP on stdout)
"""

import sys

from helpers.archive_tools import once
from helpers.archives import url_of
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import PATIENCE, connect, get
from helpers.store_rows import NODES, Stores, refill_cache

# The simulator writes the others, and a core that verifies its assertions checks each name.
ALWAYS = {'key', 'page', 'staging key', 'deletion list', 'transaction', 'held', 'held_sum', 'identity',
          'cluster_map', 'map_vote', 'lives', 'catalog_log', 'hlc_limit', 'feed', 'feed-state', 'hint', 'index',
          'due index', 'unfinished keys'}
DOOMED = 'doomed', 'feed', 'cache'


def list_kinds(c, *words):
    stores = Stores(c, sys.argv[3])
    return stores.list(stores.data_of('n1'), *words)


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
    equal(ALWAYS - {name for name, kind in kinds.items() if kind.rows}, set())
    for counter in [kind.counter for kind in kinds.values() if kind.counter]:
        contains(metrics, '\nkvd_' + counter)


def after_a_rest_each_store_holds_what_is_live(c):
    for node in NODES:
        c.start(node)
    wait_for('a healthy cluster', lambda: c.json('status')['state'] == 'healthy', PATIENCE)
    c.must('bucket', 'create', 'doomed', '--strong-writes', '--retention', '1h', '--timeout', '30s')
    with connect(c) as r:
        refill_cache(r, [f'cached/{n}' for n in range(20)], turns=10)
        equal(r('DEL', 'large', b'large\xff\xffkvd.load:0123456789abcdef'), ':2')
        equal(r('SELECT', 'doomed'), '+OK')
        wait_for('a transaction', lambda: r('MSET', 'a', 1, 'b', 2) == '+OK', PATIENCE)
        equal(r('RPUSH', 'large', *[b'%d' % n * 300 for n in range(1000)]), ':1000')
        refill_cache(r, [f'cached/{n}' for n in range(20)], turns=1)

    dropped = [b['number'] for b in c.json('bucket', 'ls') if b['name'] in DOOMED]
    stores = Stores(c, sys.argv[3])
    # The check does notice such rows.
    found = {name for name, kind in stores.of_running(dropped=dropped)[0].items() if kind.excess}
    equal({'key', 'index', 'due index', 'feed', 'feed-state'} - found, set())

    for name in DOOMED:
        c.must('bucket', 'drop', name, '--yes', '--timeout', '30s')
    c.must('config', 'set', 'deletes.keep', '1s', '--timeout', '30s')
    stores.await_live(dropped, gone={'page', 'staging key', 'deletion list', 'unfinished keys'})


def a_row_that_the_table_lacks_is_found(c):
    c.kill('n1')
    for name in 'novelty', 'held', 'lives/1':
        code, unknown, _ = list_kinds(c, name)
        equal(code, 1)
        claim(f': {name}\n', 'in', unknown)


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        sys.exit(run_tests([every_row_of_a_store_is_of_a_listed_kind,
                            after_a_rest_each_store_holds_what_is_live,
                            a_row_that_the_table_lacks_is_found], cluster))
