# SPDX-License-Identifier: Apache-2.0
"""What backup create, ls, verify and a dry run approve of can be restored, and a restore asks before it does harm.

usage: backup_checks.py KVCTL KVD
"""

import glob
import shutil
import subprocess
import sys

from helpers.archives import add_user, another, fails, put
from helpers.audit_log import logged
from helpers.backups import SLOW, back_up, parts
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests
from helpers.terminal import Terminal

NOT_FOUND, DAMAGED, REFUSED = 3, 10, 11
NODES = 'n1', 'n2', 'n3'


def verdicts(c, *folders):
    """The exit codes of the check and of the restore."""
    return c.run('backup', 'verify', *folders)[0], c.run('backup', 'restore', *folders, '--bucket', '0', *SLOW)[0]


def race(c, name):
    jobs = [subprocess.Popen([c.kvctl, 'backup', 'create', name, *SLOW], env=c.environment,
                             stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for _ in NODES]
    equal(sorted(job.wait(120) for job in jobs), [0, REFUSED, REFUSED])
    began = [row['began_ms'] for row in c.json('backup', 'ls') if row['name'] == name]
    equal(began, began[:1] * len(NODES))


def of_jobs_that_start_together_one_makes_all_parts(c):
    for number in range(4):
        race(c, f'plain{number}')
    c.must('bucket', 'create', 'bank', '--strong-writes', *SLOW)
    for number in range(4):
        race(c, f'held{number}')
    equal(verdicts(c, *parts(c, 'held0', NODES)), (0, 0))


def parts_of_two_days_fail_every_check(c):
    yesterday = back_up(c, 'nightly')
    c.must('backup', 'rm', 'nightly')
    c.must('backup', 'create', 'nightly', *SLOW)
    today = parts(c, 'nightly', NODES)
    equal(verdicts(c, *today[:2]), (0, 0))
    equal(verdicts(c, f'{yesterday}/n1', today[1]), (DAMAGED, REFUSED))
    equal(verdicts(c, today[0], today[0]), (DAMAGED, REFUSED))
    c.must('backup', 'verify', f'{yesterday}/n1', today[0])  # one node's series

    def verify_beside_copy():
        return subprocess.run([c.kvctl, 'backup', 'verify', 'nightly'], env=c.environment, cwd=c.base, check=False,
                              capture_output=True).returncode

    equal(verify_beside_copy(), 0)
    table = glob.glob(f'{yesterday}/n3/*.sst')[0]
    shutil.move(table, c.path('lost'))
    equal(verify_beside_copy(), DAMAGED)
    claim('./nightly', 'not in', c.run('backup', 'verify', 'nightly')[2])

    shutil.rmtree(today[0])
    shutil.copytree(f'{yesterday}/n1', today[0])
    fails(c, DAMAGED, 'different jobs', 'backup', 'verify', 'nightly')
    equal({row['state'] for row in c.json('backup', 'ls') if row['name'] == 'nightly'}, {'mixed'})


def parts_without_a_quorum_fail_the_check(c):
    c.must('backup', 'create', 'few', *SLOW)
    first, *others = parts(c, 'few', NODES)
    fails(c, 0, 'a restore of this part alone would stop', 'backup', 'verify', first)
    for part, code in zip(others, (0, DAMAGED)):
        shutil.rmtree(part)
        equal(c.run('backup', 'verify', 'few')[0], code)

    with Cluster(c.kvctl, c.environment['KVD'], nodes=4) as wide:
        wide.must('backup', 'create', 'b', *SLOW)
        equal(verdicts(wide, *parts(wide, 'b', NODES[:2])), (DAMAGED, REFUSED))


def assert_foreseen(c, *words, code=0):
    dry, real = (c.json(*words, *flags, *SLOW, codes=[code]) for flags in (['--dry-run'], []))
    fields = 'records', 'kept', 'expired', 'failed'
    equal([dry[field] for field in fields], [real[field] for field in fields])
    equal(dry['would_be_refused'], False)


def a_dry_run_counts_and_fails_as_the_restore_does(c):
    url = 'file://' + c.path('archive')
    put(c, 'wide', 'x' * 70000)
    c.must('bucket', 'create', 'lists', '--strong-writes', *SLOW)
    c.must('do', 'RPUSH', 'long', *['y' * 1000] * 200, '--bucket', 'lists', *SLOW)
    c.must('archive', 'run', url, '--once', *SLOW)
    sources = ('backup', 'restore', back_up(c, 'sizes')), ('archive', 'restore', url)
    with another(c) as target:
        target.must('config', 'set', 'limits.value_size', '64KiB', *SLOW)
        too_large = target.run('put', 'wide', 'x' * 70000, *SLOW)[0]
        claim(too_large, '!=', 0)
        for number, source in enumerate(sources, 7):
            assert_foreseen(target, *source, '--bucket', '0', '--into', str(number), code=too_large)
            for _ in 'written', 'kept':
                assert_foreseen(target, *source, '--bucket', 'lists', '--into', f'lists{number}')

        mixing = *sources[1], '--bucket', 'lists', '--into', 'lists7', *SLOW
        equal(target.json(*mixing, '--dry-run')['would_be_refused'], True)
        equal(target.run(*mixing)[0], REFUSED)


def a_restore_into_a_cluster_in_use_asks_on_a_terminal(c):
    with another(c) as production:
        put(production, 'order', '1')
        for answer, code in ('n\r', REFUSED), ('\x03', 130), ('y\r', 0):
            equal(production.run('get', 'test-mode', *SLOW)[0], NOT_FOUND)
            equal((production.json('user', 'ls'), production.json('status').get('restore_incomplete')), ([], None))
            with Terminal(production, 'backup', 'restore', c.staging, *SLOW) as terminal:
                changes = terminal.expect('[y/N]')
                for change in 'would set deletes.keep', 'admins: tester', 'require a login':
                    contains(changes, change)
                terminal.send(answer)
                equal(terminal.end(), code)
        production.must('get', 'test-mode', *c.tester, *SLOW)


def a_script_leaves_a_cluster_in_use_alone(c):
    with another(c) as production:
        put(production, 'order', '1')
        fails(production, REFUSED, '--yes', 'backup', 'restore', c.staging, *SLOW)
        equal(production.json('backup', 'restore', c.staging, '--dry-run', *SLOW)['would_be_refused'], True)
        fails(production, REFUSED, 'would be mixed', 'backup', 'restore', back_up(c, 'open'), '--bucket', '0',
              *SLOW)
        equal([production.run('get', key, *SLOW)[0] for key in ('test-mode', 'k')], [NOT_FOUND] * 2)
        equal((production.json('user', 'ls'), production.json('status').get('restore_incomplete')), ([], None))

        production.must('backup', 'restore', c.path('open'), '--bucket', '0', '--yes', *SLOW)
        production.must('backup', 'restore', c.staging, '--yes', *SLOW)
        production.must('mget', 'order', 'k', 'test-mode', *c.tester, *SLOW)


def abandoning_a_restore_removes_its_admin_and_password(c):
    def leftovers():
        return [user['name'] for user in target.json('user', 'ls', *c.tester, *SLOW)], len(glob.glob(passwords))

    with another(c) as target:
        passwords = target.path('kvctl/restore-*')
        restore = 'archive', 'restore', c.staging_url, '--at', c.staging_time, *SLOW
        target.must(*restore, '--share', '1/2')
        equal(leftovers(), (['kvctl-restore', 'tester'], 1))
        for _ in range(2):
            target.must('backup', 'abandon', *c.tester, *SLOW)
            equal(leftovers(), (['tester'], 0))
        equal(len(logged(target, 'admin', action='restore.abandon', user='tester')), 1)
        equal(target.json(*restore, *c.tester)['complete'], True)


TESTS = [
    of_jobs_that_start_together_one_makes_all_parts,
    parts_of_two_days_fail_every_check,
    parts_without_a_quorum_fail_the_check,
    a_dry_run_counts_and_fails_as_the_restore_does,
    a_restore_into_a_cluster_in_use_asks_on_a_terminal,
    a_script_leaves_a_cluster_in_use_alone,
    abandoning_a_restore_removes_its_admin_and_password,
]


def main():
    with Cluster(*sys.argv[1:3]) as c, another(c) as staging:
        put(c, 'k', 'v')
        put(staging, 'test-mode', 'on')
        staging.must('config', 'set', 'deletes.keep', '5h', *SLOW)
        c.tester = add_user(staging, 'tester', 'admin')
        staging.must('auth', 'enable', *SLOW)
        c.staging, c.staging_url = back_up(staging, 'b', *c.tester), 'file://' + staging.path('archive')
        c.staging_time = staging.json('archive', 'run', c.staging_url, '--once', *c.tester, *SLOW)['time']
        return run_tests(TESTS, c)


if __name__ == '__main__':
    sys.exit(main())
