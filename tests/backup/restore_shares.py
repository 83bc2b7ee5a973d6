# SPDX-License-Identifier: Apache-2.0
"""A full restore can be shared and resumed, from a backup and from an archive.

usage: restore_shares.py KVCTL KVD      (TAP on stdout)
"""

import json
import os
import random
import subprocess
import sys

from helpers.archive_tools import SLOW, once
from helpers.archives import CHECK_FAILED, REFUSED, another, fails, policies, url_of, values
from helpers.backups import back_up, setting
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for

USAGE = 2
ROWS = {f'k{i}': random.Random(i).randbytes(4000).hex() for i in range(600)}


def share(target, restore, which):
    return target.json(*restore, '--share', which)['records']


def each_key_is_in_one_share_and_the_last_one_sets_the_quota(c):
    for restore in c.sources:
        with another(c) as target:
            fails(target, REFUSED, 'start it first', *restore, '--share', '2/2')
            first = share(target, restore, '1/2')
            assert 0 < first < len(ROWS), first
            claim(policies(target), '!=', policies(c))
            equal(share(target, restore, '2/2'), len(ROWS) - first)
            claim(values(target, 'shop'), '==', ROWS)
            equal(policies(target), policies(c))
            equal(target.json(*restore)['kept'], len(ROWS))


def a_restore_continues_with_what_is_not_recorded(c):
    for restore in c.sources:
        with another(c) as target:
            first = share(target, restore, '1/2')
            rest = target.json(*restore)
            equal((rest['records'], rest['kept']), (len(ROWS) - first, 0))
            claim(values(target, 'shop'), '==', ROWS)
            equal(policies(target), policies(c))


def it_starts_over_if_the_restored_keys_are_gone(c):
    restore = c.sources[0]
    with another(c) as target:
        first = share(target, restore, '1/2')
        target.must('del', '--prefix', 'k', '--bucket', 'shop', '--yes', *SLOW)
        target.must('put', 'probe', 'v', '--bucket', 'shop', *SLOW)
        equal(share(target, restore, '1/2'), first)
        target.must('bucket', 'drop', 'unused', '--yes', *SLOW)
        fails(target, REFUSED, 'has to start over', *restore)
        share(target, restore, '1/2')
        target.must('bucket', 'drop', 'shop', '--yes', *SLOW)
        equal(target.json(*restore)['records'], len(ROWS))


def assert_incomplete(target, expected):
    wait_for('the status', lambda: target.json('status').get('restore_incomplete', False) == expected)
    equal(target.json('health')['state'], 'degraded' if expected else 'healthy')
    equal(b'restore is incomplete' in target.run('doctor', *SLOW)[1], expected)


def a_missing_share_is_reported_until_it_has_run_or_is_abandoned(c):
    restore = c.sources[1]
    with another(c) as target:
        for which, complete in ('1/2', False), ('1/2', False), ('2/2', True), ('1/2', False):
            summary = target.json(*restore, '--share', which)
            equal((summary['complete'], summary['pieces_left'] == 0), (complete, complete))
            assert_incomplete(target, not complete)
        fails(target, 0, 'no longer warns', 'backup', 'abandon')
        fails(target, 0, 'no incomplete restore', 'backup', 'abandon')
        assert_incomplete(target, False)
        fails(target, REFUSED, 'would be mixed', *c.sources[0])


def one_emptied_bucket_is_noticed_even_with_the_lowest_value_size(c):
    with another(c) as source, another(c) as target:
        source.must('config', 'set', 'limits.value_size', '1KiB', *SLOW)
        rows = [{'bucket': bucket, 'key': f'{i:040}', 'value': 'v'} for bucket in (1, 2, 3) for i in range(50)]
        source.must('load', '-', *SLOW, stdin='\n'.join(map(json.dumps, rows)).encode())
        url = url_of(source, 'archive')
        restore = ('archive', 'restore', url, '--at', once(source, url)['time'], *SLOW)
        share(target, restore, '1/2')
        target.must('del', '--prefix', '0', '--bucket', '3', '--yes', *SLOW)
        fails(target, 0, 'keys of bucket 3 have been deleted', *restore)
        equal(values(target, '3'), values(source, '3'))


def a_complete_restore_starts_over_with_any_share(c):
    restore = (*c.sources[0], '--overwrite')
    with another(c) as target:
        for order in ('1/2', '2/2'), ('2/2', '1/2'), ('1/2', '2/2'):
            equal(sum(share(target, restore, which) for which in order), len(ROWS))
            assert values(target, 'shop') == ROWS
            target.must('del', 'k1', '--bucket', 'shop', *SLOW)


def reader_that(c, action):
    """A kvd that runs the Python code ACTION before it prints the `lines` of a backup."""
    path = c.path('other-kvd')
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o700), 'w', encoding='utf-8') as file:
        file.write(f'''#!{sys.executable}
import json, os, subprocess, sys
os.environ['KVD'] = {c.environment['KVD']!r}
lines = subprocess.check_output([os.environ['KVD'], *sys.argv[1:]], text=True).splitlines()
{action}
print(*lines, sep='\\n')
''')
    return path


def a_share_reports_its_damage_each_time(c):
    with another(c) as target:
        kvd = reader_that(target, "row = json.loads(lines.pop()); row['damage'] = row.pop('value')[:9]\n"
                                  'lines.append(json.dumps(row))')
        for words in ('--share', '1/2'), ('--share', '1/2'), ():
            fails(target, CHECK_FAILED, 'collections that lack pages: 1', *c.sources[0], *words, KVD=kvd)
        equal(policies(target), policies(c))


def a_share_fails_if_the_restore_starts_over_meanwhile(c):
    restore = c.sources[0]
    with another(c) as target:
        share(target, restore, '1/2')
        commands = [(c.kvctl, 'del', '--prefix', 'k', '--bucket', 'shop', '--yes', *SLOW),
                    (c.kvctl, *restore, '--share', '1/2')]
        kvd = reader_that(target, f'for words in {commands!r}: subprocess.check_output(words)')
        fails(target, REFUSED, 'started it over', *restore, '--share', '2/2', KVD=kvd)
        assert target.json(*restore, '--share', '2/2')['kept'] > 0
        assert values(target, 'shop') == ROWS


def a_share_leaves_the_value_size_limit_alone(c):
    with another(c) as target:
        limit = setting(target, 'limits.value_size')
        kvd = reader_that(target, "lines[-1] = json.dumps({**json.loads(lines[-1]), 'value': 'v' * 9_000_000})")
        code, _, talk = target.run(*c.sources[0], '--share', '1/2', KVD=kvd)
        contains(talk, 'which a share does not raise')
        assert code != 0
        fails(target, 0, 'raised limits.value_size', *c.sources[0], KVD=kvd)
        equal(setting(target, 'limits.value_size'), limit)


def the_first_keys_of_a_backup_are_in_many_partitions(c):
    out = subprocess.run([c.environment['KVD'], '--read-backup', '--all', '--pieces', '1', c.path('b')], check=True,
                         capture_output=True).stdout
    keys = [json.loads(line)['key'] for line in out.splitlines()[-len(ROWS):]]
    equal(sorted(keys), sorted(ROWS))
    assert len({c.json('explain', key, '--bucket', 'shop')['partition'] for key in keys[:8]}) >= 4


def a_wrong_share_is_refused(c):
    for which in '0/2', '3/2', '1', '1/65', '/':
        fails(c, USAGE, 'expected K/N', *c.sources[0], '--share', which)
    fails(c, USAGE, 'for a full restore', *c.sources[0], '--share', '1/2', '--bucket', 'shop')
    contains(c.run('archive', 'restore', url_of(c, 'archive'), '--share', '1/2')[2], 'needs --at')


def main():
    with Cluster(*sys.argv[1:3], nodes=1) as c:
        c.must('bucket', 'create', 'shop', '--quota', '1GiB', *SLOW)
        c.must('bucket', 'create', 'unused', *SLOW)
        c.must('load', '-', '--format', 'tsv', '--bucket', 'shop', *SLOW,
               stdin=''.join(f'{key}\t{value}\n' for key, value in ROWS.items()).encode())
        folder, url = back_up(c), url_of(c, 'archive')
        c.sources = [('backup', 'restore', folder, *SLOW),
                     ('archive', 'restore', url, '--at', once(c, url)['time'], *SLOW)]
        return run_tests([each_key_is_in_one_share_and_the_last_one_sets_the_quota,
                          a_restore_continues_with_what_is_not_recorded,
                          it_starts_over_if_the_restored_keys_are_gone,
                          a_missing_share_is_reported_until_it_has_run_or_is_abandoned,
                          one_emptied_bucket_is_noticed_even_with_the_lowest_value_size,
                          a_complete_restore_starts_over_with_any_share,
                          a_share_reports_its_damage_each_time,
                          a_share_fails_if_the_restore_starts_over_meanwhile,
                          a_share_leaves_the_value_size_limit_alone,
                          the_first_keys_of_a_backup_are_in_many_partitions, a_wrong_share_is_refused], c)


if __name__ == '__main__':
    sys.exit(main())
