# SPDX-License-Identifier: Apache-2.0
"""The rules of kvctl backup restore: selections, settings, logins, bucket numbers, and backups taken during moves.

usage: restore.py KVCTL KVD
"""

import glob
import json
import os
import signal
import subprocess
import sys

from helpers.backups import SLOW, back_up, contents, setting
from helpers.claims import claim
from helpers.cluster import TSV_EXPORT, Cluster, contains, equal, run_tests, wait_for

NOT_FOUND, REFUSED, DENIED, USAGE = 3, 11, 9, 2
PATIENCE = 120


def restore(c, *words):
    """The summary and the messages of a restore that succeeds."""
    code, out, talk = c.run('backup', 'restore', *words, *SLOW, '-o', 'json', seconds=PATIENCE)
    equal((code, talk), (0, talk))
    return json.loads(out), talk


def put(c, bucket, key, value, *flags):
    c.must('put', key, value, '--bucket', bucket, '-c', 'strong', *SLOW, *flags)


def expires(c, bucket, key):
    return 'expires_ms' in c.json('get', key, '--bucket', bucket, '-c', 'strong', *SLOW)


def buckets(c, *login):
    return {row['name']: row for row in c.json('bucket', 'ls', *SLOW, *login)}


def add_root(c):
    """Enables users, and returns the flags that log in as an admin."""
    with open(os.open(c.path('pw'), os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='utf-8') as file:
        file.write('a secret\n')
    c.must('user', 'add', 'root', '--password-file', c.path('pw'), *SLOW)
    c.must('user', 'grant', 'root', 'admin', *SLOW)
    c.must('auth', 'enable', *SLOW)
    return '--user', 'root', '--password-file', c.path('pw')


def a_prefix_comes_back_and_nothing_else_changes(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as c:
        c.must('bucket', 'create', 'profiles', '--ttl', '30d')
        for key in 'user/ada', 'user/bob', 'user/cy', 'other':
            put(c, 'profiles', key, 'old')
        put(c, 'profiles', 'user/fenced', 'old', '--fence', '5')
        put(c, 'profiles', 'user/reborn', 'old', '--fence', '5')
        c.must('del', 'user/reborn', '--bucket', 'profiles', '-c', 'strong')
        c.must('expire', 'user/ada', 'never', '--bucket', 'profiles')
        put(c, '7', 'user/ada', 'old')
        folder = back_up(c)
        put(c, 'profiles', 'user/fenced', 'new', '--fence', '9')
        c.must('del', 'user/ada', 'user/bob', 'user/fenced', 'other', '--bucket', 'profiles', '-c', 'strong')
        c.must('del', 'user/ada', '--bucket', '7', '-c', 'strong')
        newer = {'user/cy': 'new', 'user/reborn': 'new'}
        for key, value in newer.items():
            put(c, 'profiles', key, value)
        words = folder, '--bucket', 'profiles', '--prefix', 'user/'

        summary, _ = restore(c, *words, '--dry-run')
        equal((summary['records'], summary['kept'], summary['dry_run']), (3, 1, True))
        summary, _ = restore(c, *words, '--dry-run', '--overwrite')
        equal((summary['records'], summary['overwritten']), (4, 1))
        equal(contents(c, 'profiles'), newer)

        summary, _ = restore(c, *words)
        equal((summary['records'], summary['kept']), (3, 1))
        back = {'user/ada': 'old', 'user/bob': 'old', 'user/fenced': 'old'}
        equal((contents(c, 'profiles'), contents(c, '7')), ({**back, **newer}, {}))
        equal((expires(c, 'profiles', 'user/ada'), expires(c, 'profiles', 'user/bob')), (False, True))
        equal(c.run('put', 'user/fenced', 'stale', '--bucket', 'profiles', '--fence', '8')[0], 4)

        restore(c, *words, '--overwrite')
        equal(contents(c, 'profiles'), {**back, **newer, 'user/cy': 'old'})

        restore(c, *words, '--into', 'aside')
        equal(contents(c, 'aside'), {**back, 'user/cy': 'old'})
        restore(c, folder, '--bucket', '7', '--into', '8')
        equal((contents(c, '7'), contents(c, '8')), ({}, {'user/ada': 'old'}))

        for flags, code, text in [([], REFUSED, 'select keys with --bucket'),
                                  (['--prefix', 'user/'], USAGE, '--prefix needs --bucket'),
                                  (['--into', 'aside'], USAGE, '--into needs --bucket'),
                                  (['--bucket', 'aside'], NOT_FOUND, 'no keys in bucket aside'),
                                  (['--bucket', 'profils'], NOT_FOUND, 'has no bucket "profils"'),
                                  (['--bucket', 'profiles', '--prefix', 'usr/'], NOT_FOUND, 'with that prefix')]:
            got, _, talk = c.run('backup', 'restore', folder, *flags)
            equal((flags, got), (flags, code))
            contains(talk, text)


def a_dropped_bucket_comes_back_with_its_policy_and_grants(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as c:
        c.must('bucket', 'create', 'orders', '--strong-writes', '--quota', '1MiB')
        put(c, 'orders', 'order/1', 'paid')
        for role in 'shop', 'retired':
            c.must('role', 'add', role)
            c.must('role', 'grant', role, 'read', '--bucket', 'orders')
        before = buckets(c)['orders']
        folder = back_up(c)
        c.must('role', 'rm', 'retired')
        c.must('bucket', 'drop', 'orders', '--yes')
        contains(restore(c, folder, '--bucket', 'orders', '--dry-run')[1], 'would create bucket orders')
        equal(buckets(c), {})
        contains(restore(c, folder, '--bucket', 'orders')[1], 'role retired had a grant')
        equal(contents(c, 'orders'), {'order/1': 'paid'})
        after = buckets(c)['orders']
        equal([after[field] for field in ('strong_writes', 'quota_bytes')], [True, before['quota_bytes']])
        contains(c.must('role', 'ls').decode(), 'orders')


def a_bucket_that_an_earlier_release_has_restored_is_recognised(kvctl, kvd):
    derived = 3829573435  # by release 0.11.0, from the name and the number 100
    with Cluster(kvctl, kvd, nodes=1) as c:
        c.must('bucket', 'create', 'orders', '--number', '100')
        put(c, 'orders', 'order/1', 'paid')
        with Cluster(kvctl, kvd, nodes=1) as new:
            new.must('bucket', 'create', 'orders', '--number', str(derived))
            restore(new, back_up(c))
            equal((buckets(new)['orders']['number'], contents(new, 'orders')), (derived, {'order/1': 'paid'}))


def a_key_without_expiry_stays_so_through_export_and_load(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as c:
        c.must('bucket', 'create', 'cache', '--ttl', '1h')
        for key in 'lasting', 'passing':
            put(c, 'cache', key, 'v')
        c.must('expire', 'lasting', 'never', '--bucket', 'cache')
        exports = [c.must('export', '--bucket', 'cache', *flags)
                   for flags in (['--format', 'jsonl'], ['--format', 'tsv'], ['--format', 'csv'], ['--raw'])]
        exports.append(c.must('export'))
        exports.append(subprocess.run([kvd, '--read-backup', back_up(c)], capture_output=True, check=True).stdout)
        for rows, form in zip(exports, ['jsonl', 'tsv', 'csv', 'jsonl', 'jsonl', 'jsonl']):
            c.must('del', 'lasting', 'passing', '--bucket', 'cache', '-c', 'strong')
            c.must('load', '-', '--bucket', 'cache', *(TSV_EXPORT if form == 'tsv' else ['--format', form]),
                   stdin=rows + b'\n')
            equal((rows, expires(c, 'cache', 'lasting'), expires(c, 'cache', 'passing')), (rows, False, True))
        c.must('load', '-', '--bucket', 'cache', stdin=b'{"key":"silent","value":"v"}')
        equal(expires(c, 'cache', 'silent'), True)


def settings_and_logins_come_before_the_keys(kvctl, kvd):
    large = os.urandom(3_000_000)
    with Cluster(kvctl, kvd, nodes=1) as old, Cluster(kvctl, kvd) as new:
        old.must('config', 'set', 'limits.value_size', '4MiB')
        old.must('config', 'set', 'deletes.keep', '20m')
        wait_for('the limit to rise', lambda: old.must('put', 'large', '-', '-c', 'strong', *SLOW, stdin=large))
        old.must('config', 'set', 'limits.value_size', '2MiB')
        old.must('bucket', 'create', 'full', '--ttl', '1h')
        put(old, 'full', 'k', 'more than its quota')
        old.must('bucket', 'set', 'full', '--quota', '1', '--rate', '1000')
        root = add_root(old)
        folder = back_up(old, 'b', *root)

        code, _, talk = new.run('backup', 'restore', folder, '--bucket', '0')
        equal(code, REFUSED)
        contains(talk, 'anyone could read them')
        summary, talk = restore(new, folder, '--dry-run')
        contains(talk, 'would make this cluster require a login')
        equal((summary['records'], buckets(new), setting(new, 'deletes.keep')), (2, {}, '4h'))

        restore(new, folder)
        equal(new.run('get', 'large')[0], DENIED)
        claim(new.must('get', 'large', '-c', 'strong', *SLOW, *root), '==', large)
        equal([setting(new, name, *root) for name in ('limits.value_size', 'deletes.keep')], ['2MiB', '20m'])
        equal([row['name'] for row in new.json('user', 'ls', *SLOW, *root)], ['root'])
        equal(contents(new, 'full', *root), {'k': 'more than its quota'})
        full = buckets(new, *root)['full']
        equal([full[field] for field in ('quota_bytes', 'rate', 'ttl_ms')], [1, 1000, 3600_000])
        code, _, talk = new.run('backup', 'restore', folder)
        equal(code, DENIED)
        contains(talk, 'pass --user')


def stalling_reader(c, kvd):
    """A kvd that prints the first 1.5 MB of a backup and then nothing, until its reader is gone."""
    path = c.path('stalling-kvd')
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o700), 'w', encoding='utf-8') as file:
        file.write(f'''#!{sys.executable}
import select, subprocess, sys
out = subprocess.run([{os.path.abspath(kvd)!r}, *sys.argv[1:]], stdout=subprocess.PIPE, check=True).stdout
sys.stdout.buffer.write(out[:out.index(b'\\n', 1_500_000) + 1])
sys.stdout.flush()
closed = select.poll()
closed.register(1, 0)
closed.poll()
''')
    return path


def salvage(c):
    """Salvages the stopped node n1, and returns the part."""
    words = [c.environment['KVD'], '--salvage', os.path.join(c.dir, 'n1', 'data'), c.path('salvaged')]
    subprocess.run(words, check=True, capture_output=True, timeout=PATIENCE)
    return c.path('salvaged')


def a_salvaged_part_keeps_settings_buckets_and_logins(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as old, Cluster(kvctl, kvd, nodes=1) as new:
        old.must('config', 'set', 'deletes.keep', '20m')
        old.must('bucket', 'create', 'pay')
        old.must('role', 'add', 'clerk')
        old.must('role', 'grant', 'clerk', 'read', '--bucket', 'pay')
        put(old, 'pay', 'ada', '100')
        old.kill('n1')
        old.start('n1')  # moves the first state of the catalog from the log into a table file
        root = add_root(old)
        old.kill('n1')
        restore(new, salvage(old))
        equal(new.run('get', 'ada', '--bucket', 'pay')[0], DENIED)
        equal((contents(new, 'pay', *root), setting(new, 'deletes.keep', *root)), ({'ada': '100'}, '20m'))
        contains(new.must('role', 'ls', *SLOW, *root).decode(), 'clerk')


def a_salvaged_part_that_has_lost_its_users_needs_consent(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as old, Cluster(kvctl, kvd, nodes=1) as new:
        root = add_root(old)
        put(old, '0', 'salary', '100', *root)
        old.kill('n1')
        for path in glob.glob(os.path.join(old.dir, 'n1', 'data', 'store', '*.log')):
            with open(path, 'r+b') as log:  # the name of the row, so that no record with the catalog is intact
                damaged = log.read().replace(b'catalog_log', b'CATALOG_LOG')
                log.seek(0)
                log.write(damaged)
        part = salvage(old)
        code, _, talk = new.run('backup', 'restore', part)
        equal((code, contents(new, '0')), (REFUSED, {}))
        contains(talk, 'may be open to anyone')
        contains(restore(new, part, '--yes')[1], 'may be open to anyone')
        equal(contents(new, '0'), {'salary': '100'})


def an_interrupted_restore_leaves_nothing_open_and_can_be_run_again(kvctl, kvd):
    rows = {f'k{i}': 'v' * 10_000 for i in range(200)}
    with Cluster(kvctl, kvd, nodes=1) as old:
        old.must('load', '-', '--format', 'tsv', *SLOW,
                 stdin=''.join(f'{k}\t{v}\n' for k, v in rows.items()).encode())
        root = add_root(old)
        folder = back_up(old, 'b', *root)
        for how, again in (signal.SIGKILL, ()), (signal.SIGINT, root):
            with Cluster(kvctl, kvd, nodes=1) as new:
                with subprocess.Popen([new.kvctl, 'backup', 'restore', folder, *SLOW], stdout=subprocess.DEVNULL,
                                      env={**new.environment, 'KVD': stalling_reader(new, kvd)}) as first:
                    try:
                        wait_for('the cluster to require a login', lambda: new.run('scan')[0] == DENIED, PATIENCE)
                        wait_for('some keys', lambda: contents(new, '0', *root), PATIENCE)
                    finally:
                        wait_for('the restore to end', lambda: first.send_signal(how) or first.poll() is not None)
                equal(new.run('scan')[0], DENIED)
                claim(len(contents(new, '0', *root)), '<', len(rows))
                restore(new, folder, *again)
                claim(contents(new, '0', *root), '==', rows)
                equal([row['name'] for row in new.json('user', 'ls', *SLOW, *root)], ['root'])
                equal(os.listdir(new.path('kvctl')), [])


def an_empty_redis_bucket_is_not_in_the_way(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as old:
        old.must('bucket', 'create', 'redis', '--number', '100', '--strong-writes', '--retention', '1h')
        old.must('bucket', 'create', 'orders', '--number', '200')
        data = {'redis': {'a': '1'}, 'orders': {'b': '2'}, '300': {'c': '3'}}
        for bucket, rows in data.items():
            put(old, bucket, *next(iter(rows.items())))
        folder = back_up(old)
        for number in 100, 200, 400:
            with Cluster(kvctl, kvd, nodes=1) as new:
                new.must('bucket', 'create', 'redis', '--number', str(number), '--strong-writes')
                for _ in range(2):
                    restore(new, folder)
                    equal({bucket: contents(new, bucket) for bucket in data}, data)
                found = buckets(new)
                equal((found['redis']['number'], found['redis']['retention_ms']), (100, 3600_000))
                equal(found['orders']['number'] == 200, number != 200)
        with Cluster(kvctl, kvd, nodes=1) as new:
            new.must('bucket', 'create', 'redis', '--number', '400')
            put(new, 'redis', 'mine', 'v')
            equal((new.run('backup', 'restore', folder)[0], contents(new, 'redis')), (4, {'mine': 'v'}))


def a_backup_taken_during_moves_is_complete_and_its_folder_restores(kvctl, kvd):
    rows = {f'k{i}': os.urandom(50_000).hex() for i in range(300)}
    with Cluster(kvctl, kvd, nodes=5) as old, Cluster(kvctl, kvd, nodes=1) as new:
        old.must('load', '-', '--format', 'tsv', '-c', 'strong', *SLOW, seconds=PATIENCE,
                 stdin=''.join(f'{k}\t{v}\n' for k, v in rows.items()).encode())
        old.must('config', 'set', 'limits.transfer_rate', '1MiB')
        old.must('cluster', 'replicas', '5')
        old.must('cluster', 'commit')
        wait_for('moves', lambda: old.must('move', 'ls', '-o', 'jsonl'))
        folder = back_up(old)
        claim(old.must('move', 'ls', '-o', 'jsonl'), '!=', b'')
        equal(old.run('backup', 'verify', folder)[2].count('is intact'), 5)
        os.mkdir(os.path.join(folder, 'unfinished'))
        contains(new.run('backup', 'restore', folder)[2], 'unfinished is no backup')
        os.rmdir(os.path.join(folder, 'unfinished'))
        restore(new, folder)
        claim(contents(new, '0'), '==', rows)


if __name__ == '__main__':
    sys.exit(run_tests([a_prefix_comes_back_and_nothing_else_changes,
                        a_dropped_bucket_comes_back_with_its_policy_and_grants,
                        a_bucket_that_an_earlier_release_has_restored_is_recognised,
                        a_key_without_expiry_stays_so_through_export_and_load,
                        settings_and_logins_come_before_the_keys,
                        a_salvaged_part_keeps_settings_buckets_and_logins,
                        a_salvaged_part_that_has_lost_its_users_needs_consent,
                        an_interrupted_restore_leaves_nothing_open_and_can_be_run_again,
                        an_empty_redis_bucket_is_not_in_the_way,
                        a_backup_taken_during_moves_is_complete_and_its_folder_restores], *sys.argv[1:3]))
