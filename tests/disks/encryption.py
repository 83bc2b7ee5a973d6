# SPDX-License-Identifier: Apache-2.0
"""Encryption at rest on real nodes: what their files show, wrong keys, conversion, rotation, backups and salvage.

usage: encryption.py KVCTL KVD
"""

import glob
import hashlib
import itertools
import json
import os
import shutil
import signal
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests, wait_for
from helpers.encryption import (KEY_VARIABLE, PATIENCE, ROWS, data, encrypted_cluster, files_of, make_key, rows_of,
                                run_kvd, showing, succeeds, use_key)

REFUSED = 11
NODES = ['n1', 'n2', 'n3']


def on_node(ctl, *words, node='n1', under=()):
    return run_kvd(ctl, '--config', os.path.join(ctl.dir, node, 'kvd.yaml'), *words, under=under)


def is_refused(done, reason, code=REFUSED):
    contains(done.stderr, reason)
    equal(done.returncode, code)


def load(ctl, rows, how=('--acks', 'all')):
    lines = ''.join(json.dumps({'key': key, 'value': value}) + '\n' for key, value in rows.items())
    ctl.must('load', '-', *how, stdin=lines.encode(), seconds=PATIENCE)


def holds(ctl, rows):
    equal(wait_for('an export', lambda: rows_of(ctl.must('export')), PATIENCE), rows)


def fill_tables_and_log(ctl):
    """A restart moves the log into table files. Leaves the only node killed."""
    load(ctl, ROWS)
    ctl.kill('n1')
    ctl.start('n1')
    holds(ctl, ROWS)
    load(ctl, dict(itertools.islice(ROWS.items(), 10)))
    ctl.kill('n1')


def killed_at(ctl, call, number, *words):
    """Runs kvd and kills it on entry to its NUMBERth system call CALL. False if it finished before that."""
    tracer = ['strace', '-o', '/dev/null', '-e', f'trace={call}']
    if not shutil.which('strace') or subprocess.run([*tracer, 'true'], check=False).returncode != 0:
        raise Skipped('strace does not work here')
    done = on_node(ctl, *words, under=[*tracer, '-e', f'inject={call}:signal=KILL:when={number}'])
    if done.returncode != -signal.SIGKILL:
        succeeds(done)
    return done.returncode != 0


def no_file_shows_a_value_and_backups_restore_with_the_keys(kvctl, kvd):
    lost = hashlib.sha256(b'lost').hexdigest()
    with encrypted_cluster(kvctl, kvd, 3) as ctl, Cluster(kvctl, kvd, nodes=1) as new:
        ctl.kill('n3')
        load(ctl, ROWS, ('--acks', 'majority'))
        wait_for('hints', lambda: ctl.json('hint', 'ls', codes=(0, 5)))
        first, second = ctl.path('key'), use_key(ctl, make_key(ctl, 'second'))
        succeeds(on_node(ctl, '--rotate-key', first, node='n3'))
        ctl.start('n3')

        def conflict():
            load(ctl, {'key0': lost})
            load(ctl, {'key0': ROWS['key0']})
            return lost.encode() in ctl.must('ledger', 'ls', '-o', 'json')
        wait_for('an entry in the ledger', conflict)
        ctl.must('backup', 'create', 'b', seconds=PATIENCE)
        ctl.must('backup', 'verify', 'b', seconds=PATIENCE)
        for node in NODES:
            ctl.kill(node)
        equal(showing(ctl.dir, [*ROWS.values(), lost]), set())
        assert '.sst' in showing(ctl.dir, ['key']), 'keys stay visible'

        parts = [data(ctl, node, 'backups', 'b') for node in NODES]
        is_refused(run_kvd(new, '--read-backup', *parts), 'no key was given')
        is_refused(run_kvd(new, '--read-backup', *parts, '--encryption-key-file', first), 'wrong encryption key')
        equal(new.run('backup', 'restore', *parts)[0], REFUSED)
        new.must('backup', 'restore', *parts, '--encryption-key-file', f'{first},{second}', seconds=PATIENCE)
        holds(new, ROWS)


def a_missing_or_wrong_key_is_refused_and_changes_no_file(kvctl, kvd):
    with encrypted_cluster(kvctl, kvd, 1) as ctl:
        fill_tables_and_log(ctl)
        equal(showing(ctl.dir), set())
        before = files_of(data(ctl))
        for key, reason in [('', 'no key was given'), (ctl.path('absent'), 'No such file'),
                            (ctl.base, 'Is a directory'), (make_key(ctl, 'other'), 'wrong encryption key'),
                            (make_key(ctl, 'short', 'abcd\n'), '64 hexadecimal digits'),
                            (make_key(ctl, 'long', 'ab' * 200), '64 hexadecimal digits'),
                            (make_key(ctl, 'open', mode=0o644), 'chmod 600')]:
            use_key(ctl, key)
            is_refused(on_node(ctl), reason)
            equal(on_node(ctl, '--decrypt').returncode, REFUSED)
        contains(on_node(ctl, '--check-config').stderr, 'chmod 600')
        claim(files_of(data(ctl)), '==', before)

        os.rename(data(ctl, 'n1', 'store', 'KEYRING'), ctl.path('KEYRING'))
        for key, words in [('', ()), (ctl.path('key'), ()), (ctl.path('key'), ('--encrypt',))]:
            use_key(ctl, key)
            is_refused(on_node(ctl, *words), 'KEYRING is missing', code=1)
        os.rename(ctl.path('KEYRING'), data(ctl, 'n1', 'store', 'KEYRING'))
        is_refused(on_node(ctl, '--unsafe-recover', '--survivors', 'n1', '--cluster', 'x'), 'belongs to cluster')
        ctl.start('n1')
        holds(ctl, ROWS)


def conversion_deletes_the_old_files_and_can_be_reversed(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as ctl:
        load(ctl, ROWS)
        ctl.must('backup', 'create', 'b', seconds=PATIENCE)
        is_refused(on_node(ctl, '--encrypt'), 'needs a key')
        key = use_key(ctl, make_key(ctl, 'key'))
        is_refused(on_node(ctl, '--encrypt'), 'backups/b is not encrypted')
        backup = shutil.move(data(ctl, 'n1', 'backups', 'b'), ctl.path('b'))
        equal(rows_of(succeeds(run_kvd(ctl, '--read-backup', backup))), ROWS)
        is_refused(on_node(ctl, '--encrypt'), 'open in another process')
        use_key(ctl, '')
        fill_tables_and_log(ctl)
        equal(showing(ctl.dir), {'.log', '.sst'})
        use_key(ctl, key)
        is_refused(on_node(ctl), '--encrypt')
        is_refused(on_node(ctl, '--rotate-key', make_key(ctl, 'other')), 'is not encrypted')
        is_refused(on_node(ctl, '--encrypt', '--decrypt'), 'cannot be combined', code=2)
        contains(succeeds(on_node(ctl, '--encrypt')), 'converted')
        equal(showing(ctl.dir), set())
        ctl.start('n1')
        holds(ctl, ROWS)
        ctl.kill('n1')
        succeeds(on_node(ctl, '--decrypt'))
        use_key(ctl, '')
        ctl.start('n1')
        holds(ctl, ROWS)


def a_killed_conversion_leaves_a_complete_store(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as ctl:
        fill_tables_and_log(ctl)
        key = make_key(ctl, 'key')
        original = shutil.copytree(data(ctl), ctl.path('original'))
        # While the new store is created, while it is filled, at the exchange, and when the old one is half gone.
        for call, number, exchanged in [('renameat', 1, False), ('fdatasync', 12, False), ('renameat2', 1, False),
                                        ('rmdir', 1, True)]:
            shutil.rmtree(data(ctl))
            shutil.copytree(original, data(ctl))
            use_key(ctl, key)
            assert killed_at(ctl, call, number, '--encrypt'), call
            assert os.path.isdir(data(ctl, 'n1', 'store.converting')), call
            equal(os.path.exists(data(ctl, 'n1', 'store', 'KEYRING')), exchanged)
            if exchanged:  # as if it was killed before it deleted anything
                shutil.copytree(f'{original}/store', data(ctl, 'n1', 'store.converting'), dirs_exist_ok=True)
            elif call == 'renameat2':
                use_key(ctl, '')
            else:
                succeeds(on_node(ctl, '--encrypt'))
            ctl.start('n1')
            holds(ctl, ROWS)
            ctl.kill('n1')
            equal(glob.glob('store*', root_dir=data(ctl)), ['store'])
            equal(bool(showing(ctl.dir)), not ctl.environment[KEY_VARIABLE])


def rotation_changes_only_the_keyring_and_survives_a_kill(kvctl, kvd):
    with encrypted_cluster(kvctl, kvd, 1) as ctl:
        load(ctl, ROWS)
        first, old = ctl.path('key'), use_key(ctl, make_key(ctl, 'second'))
        is_refused(on_node(ctl, '--rotate-key', old), 'a different, new key')
        is_refused(on_node(ctl, '--rotate-key', make_key(ctl, 'other')), 'wrong old key')
        succeeds(on_node(ctl, '--rotate-key', first))  # while the node runs
        ctl.must('backup', 'create', 'b', seconds=PATIENCE)
        equal(rows_of(succeeds(run_kvd(ctl, '--read-backup', data(ctl, 'n1', 'backups', 'b')))), ROWS)
        ctl.kill('n1')
        before = files_of(data(ctl))
        for call, number in [('write', 1), ('fsync', 1), ('renameat', 1), ('fsync', 2)]:
            new = use_key(ctl, make_key(ctl, f'{call}{number}'))
            assert killed_at(ctl, call, number, '--rotate-key', old), call
            succeeds(on_node(ctl, '--rotate-key', old))
            use_key(ctl, old)
            is_refused(on_node(ctl), 'wrong encryption key')
            old = new
        changed = [path for path, content in files_of(data(ctl)).items() if before.get(path) != content]
        equal(changed, [data(ctl, 'n1', 'store', 'KEYRING')])
        use_key(ctl, old)
        ctl.start('n1')
        holds(ctl, ROWS)


def salvage_needs_the_key_and_writes_an_encrypted_backup(kvctl, kvd):
    with encrypted_cluster(kvctl, kvd, 1) as ctl:
        fill_tables_and_log(ctl)
        key, out = ctl.path('key'), ctl.path('salvaged')
        for name in [*glob.glob('MANIFEST-*', root_dir=data(ctl, 'n1', 'store')), 'KEYRING']:
            with open(data(ctl, 'n1', 'store', name), 'r+b') as file:
                file.write(b'damaged!' * 8)
        use_key(ctl, '')
        is_refused(run_kvd(ctl, '--salvage', data(ctl), out), 'no key was given')
        equal(glob.glob(out + '*'), [])
        keys = f'{make_key(ctl, "other")},{key}'
        contains(succeeds(run_kvd(ctl, '--salvage', data(ctl), out, '--encryption-key-file', keys)), 'unusable')
        equal(showing(ctl.base), set())
        equal(rows_of(succeeds(run_kvd(ctl, '--read-backup', out, '--encryption-key-file', key))), ROWS)


if __name__ == '__main__':
    sys.exit(run_tests([
        no_file_shows_a_value_and_backups_restore_with_the_keys,
        a_missing_or_wrong_key_is_refused_and_changes_no_file,
        conversion_deletes_the_old_files_and_can_be_reversed,
        a_killed_conversion_leaves_a_complete_store,
        rotation_changes_only_the_keyring_and_survives_a_kill,
        salvage_needs_the_key_and_writes_an_encrypted_backup,
    ], *sys.argv[1:3]))
