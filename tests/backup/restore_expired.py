# SPDX-License-Identifier: Apache-2.0
"""A restore counts the keys that have expired, and --no-expiry brings them back, from a backup and from an archive.

usage: restore_expired.py KVCTL KVD      (TAP on stdout)
"""

import json
import subprocess
import sys

from helpers.archive_tools import SLOW, once
from helpers.archives import another, fails, url_of, values
from helpers.backups import back_up
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for

USAGE, NOT_FOUND = 2, 3
IN_SHOP = ('--bucket', 'shop', *SLOW)
DOOMED = {'order/plain': 'a', 'order/fenced': 'b', 'order/large': [f'{i:0100}' for i in range(3000)]}
LASTING = {'order/later': 'c'}


def is_gone(c, key):
    return c.run('ttl', key, *IN_SHOP)[0] == NOT_FOUND


def save_and_let_expire(c):
    """Returns the two restore commands. A TTL that ends before both copies are made is tried again, doubled."""
    c.must('bucket', 'create', 'shop', '--strong-writes', '--ttl', '1d', *SLOW)
    c.must('put', 'order/later', 'c', *IN_SHOP)
    c.must('put', 'dead', 'd', '--ttl', '1ms', *IN_SHOP)
    for seconds in 2, 4, 8, 16, 32:
        ttl = ('--ttl', f'{seconds}s', *IN_SHOP)
        c.must('put', 'order/plain', 'a', *ttl)
        c.must('put', 'order/fenced', 'b', '--fence', '7', *ttl)
        c.must('del', 'order/large', *IN_SHOP)
        c.must('do', 'rpush', 'order/large', *DOOMED['order/large'], *ttl)
        folder, url = back_up(c, f'b{seconds}'), url_of(c, 'archive')
        once(c, url)
        if not is_gone(c, 'order/plain'):
            wait_for('the keys expire', lambda: is_gone(c, 'order/large'), 60)
            return [('backup', 'restore', folder, *SLOW), ('archive', 'restore', url, *SLOW)]
    raise AssertionError('the keys expired before they were saved')


def the_selected_keys_that_have_expired_are_counted(c):
    for restore in c.sources:
        words = (*restore, *IN_SHOP, '--prefix', 'order/', '--into', f'plain-{restore[0]}')
        equal(c.json(*words, '--dry-run')['expired'], len(DOOMED))
        equal(c.json(*words)['expired'], len(DOOMED))
        fails(c, 0, '--no-expiry restores', *words)
        equal(values(c, words[-1]), LASTING)

    fails(c, NOT_FOUND, 'has only expired keys with that prefix',
          *c.sources[0], *IN_SHOP, '--prefix', 'order/plain', '--dry-run')


def no_expiry_restores_what_was_alive_without_any_ttl(c):
    for restore in c.sources:
        with another(c) as target:
            target.must(*restore)
            target.must(*restore, '--no-expiry', '--overwrite')
            assert values(target, 'shop') == DOOMED | LASTING
            equal({target.must('ttl', key, *IN_SHOP) for key in DOOMED | LASTING}, {b'-1\n'})


def kvd_prints_expired_values_only_on_request(c):
    def read(*flags):
        done = subprocess.run([c.environment['KVD'], '--read-backup', *flags, c.sources[0][2]], check=True,
                              capture_output=True, text=True)
        return {json.loads(line)['key'] for line in done.stdout.splitlines()}, done.stderr

    keys, talk = read('--fences')
    equal(keys, {*LASTING, 'order/fenced'})
    contains(talk, 'time to live is over')
    equal(read('--no-expiry')[0], {*DOOMED, *LASTING})


def a_standby_keeps_expiry_times(c):
    fails(c, USAGE, 'cannot be combined with --no-expiry', *c.sources[1], '--follow', '--no-expiry')


def main():
    with Cluster(*sys.argv[1:3], nodes=1) as c:
        c.sources = save_and_let_expire(c)
        return run_tests([the_selected_keys_that_have_expired_are_counted,
                          no_expiry_restores_what_was_alive_without_any_ttl,
                          kvd_prints_expired_values_only_on_request, a_standby_keeps_expiry_times], c)


if __name__ == '__main__':
    sys.exit(main())
