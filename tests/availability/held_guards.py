# SPDX-License-Identifier: Apache-2.0
"""What quotas, rate limits, grants and the audit log make of held writes and losers, on nodes with four shards.

The tests are the steps of one outage, in which the sides take turns.

usage: held_guards.py KVCTL KVD      (TAP on stdout)
"""

import json
import pathlib
import sys

from helpers.audit_log import logged
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.encryption import data, run_kvd, succeeds
from helpers.outages import HOLD, SHOP, until_alone, until_losers
from helpers.resp import get, wait_until_serving
from helpers.users import add_user, enable, login

NO_ROOM, DENIED = 7, 9
SECRET = '4111-1111'
SMALL = '--bucket', 'small'
PAIRS = [word for n in range(32) for word in (f'k{n}', 'v')]


def a_receipt_names_the_level_available(c):
    for words in ['put', 'k', 'v'], ['put', 'k', 'v', '--may-hold'], ['get', 'k']:
        contains(c.run(*words, *SHOP, '--receipt')[2], 'requested available, achieved available')
    contains(c.run('get', 'k', *SHOP, '-c', 'eventual', '--receipt')[2], 'requested eventual')


def it_does_so_on_the_last_node_too(c):
    c.kill('n2')
    c.kill('n3')
    until_alone(c)
    a_receipt_names_the_level_available(c)


def an_update_counts_once_in_a_rate_limit(c):
    equal([int(c.must('incr', 'n', '--bucket', 'slow', '--may-hold')) for _ in range(4)], [1, 2, 3, 4])


def a_held_write_counts_once_in_a_quota_and_on_every_shard(c):
    c.must('put', 'page', 'x' * 40_000, '--if-absent', '--may-hold', *SMALL)
    c.must('mput', *PAIRS, *SMALL)
    for key in PAIRS[:16:2]:
        def is_refused():
            code = c.run('put', key, 'x' * 30_000, *SMALL)[0]
            c.must('put', key, 'v', *SMALL)
            return code == NO_ROOM
        wait_for('the census', is_refused)


def reading_a_backup_names_losers_without_their_values(c):
    for key in 'a/card', 'b/card':
        c.must('put', key, SECRET, '--if-absent', *HOLD)
    c.kill('n1')
    c.start('n2')
    c.start('n3')
    wait_until_serving(c, ['n2', 'n3'])
    c.must('mput', 'a/card', 'none', 'b/card', 'none', *SHOP, '-c', 'strong')
    c.must('put', 'page', 'short', *SMALL, '-c', 'strong')
    c.kill('n3')
    for node in 'n1', 'n3':
        succeeds(run_kvd(c, '--salvage', data(c, node), c.path(node)))
    both = run_kvd(c, '--read-backup', c.path('n1'), c.path('n3'), '--yes')
    claim('"a/card"', 'in', both.stderr)
    claim(SECRET, 'not in', both.stderr)
    contains(succeeds(run_kvd(c, '--read-backup', c.path('n1'), '--yes')), SECRET)


def losers_count_once_in_a_quota_and_are_in_the_status(c):
    c.start('n3')
    c.start('n1')
    until_losers(c, 3)
    c.must('mput', *[word * 2 for word in PAIRS], *SMALL)
    equal(json.loads(get(c, 'n1', '/status.json')[1])['verdict']['held_losers'], 3)


def a_user_lists_and_dismisses_the_losers_of_its_prefix(c):
    add_user(c, 'ann', 'readwrite', 'shop')
    enable(c)
    ann = login(c, 'ann')
    code, _, talk = c.run('ledger', 'ls', *SHOP, **ann)
    equal(code, DENIED)
    claim('--prefix', 'in', talk)
    out = c.run('ledger', 'ls', *SHOP, '--prefix', 'a/', '-o', 'json', **ann)[1]
    equal([row['key'] for row in json.loads(out)], ['a/card'])

    code, _, talk = c.run('export', *SHOP, '--prefix', 'a/', '-c', 'strong', **ann)
    equal(code, 0)
    claim('may be missing', 'in', talk)

    equal(c.run('ledger', 'dismiss', *SHOP, '--prefix', 'a/', '--yes', **ann)[:2], (0, b'1\n'))
    logged(c, 'access', event='act', user='ann', action='ledger.dismiss', bucket='shop', key='a/card', status='OK')
    claim('"action":"status"', 'not in', pathlib.Path(data(c, 'n1', 'audit', 'access.jsonl')).read_text())
    c.must('ledger', 'dismiss', 'b/card', *SHOP)
    logged(c, 'admin', action='ledger.dismiss', key='b/card')


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    c.environment.update(KVD_SHARDS='4', KVCTL_TIMEOUT='30s')
    with c:
        for flags in ['shop'], ['small', '--quota', '64KiB'], ['slow', '--rate', '2']:
            c.must('bucket', 'create', *flags, '-c', 'available')
        return run_tests([a_receipt_names_the_level_available, it_does_so_on_the_last_node_too,
                          an_update_counts_once_in_a_rate_limit,
                          a_held_write_counts_once_in_a_quota_and_on_every_shard,
                          reading_a_backup_names_losers_without_their_values,
                          losers_count_once_in_a_quota_and_are_in_the_status,
                          a_user_lists_and_dismisses_the_losers_of_its_prefix], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
