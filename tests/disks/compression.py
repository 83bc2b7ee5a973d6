# SPDX-License-Identifier: Apache-2.0
"""A mix of compressed and plain rows on real nodes: reads, quotas, backups, salvage, encryption, space and damage.

usage: compression.py KVCTL KVD PLANT_RECORD
"""

import json
import os
import random
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.disks import MIB, compressed_rows
from helpers.encryption import PATIENCE, files_of, make_key, rows_of, run_kvd, succeeds, use_key
from helpers.nodes import Nodes
from helpers.resp import Connection, address_of, assert_trees_match_records, get

# zstd halves these, and LZ4 does not. The largest is compressed by another thread than the shard's.
ROWS = {f'key{size}': random.Random(size).randbytes(size // 2).hex() for size in (100, 4094, 4096, 20000, 2000000)}
SIZE = sum(map(len, ROWS.values()))
LARGE_COUNT = sum(len(value) >= 4096 for value in ROWS.values())


def metric(c, name, node='n1'):
    return next(float(line.split()[-1]) for line in get(c, node, '/metrics')[1].splitlines()
                if line.startswith(f'kvd_{name} '))


def stored_size(c):
    files = (c.data('n1') / 'store').iterdir()
    return sum(path.stat().st_size for path in files if path.suffix in ('.log', '.sst'))


def put_rows(c, *flags):
    lines = ''.join(json.dumps({'key': key, 'value': value}) + '\n' for key, value in ROWS.items())
    c.must('load', '-', *flags, stdin=lines.encode(), seconds=PATIENCE)


def assert_has_rows(lines):
    claim(rows_of(lines), '==', {**ROWS, 'formed': 'yes'})


def offline(c, *words):
    with open(c.path('n1.yaml'), 'w', encoding='utf-8') as file:
        json.dump({'node': {'data_dir': str(c.data('n1'))}}, file)
    succeeds(run_kvd(c, '--config', c.path('n1.yaml'), *words))


def assert_salvages(c, *flags):
    contains(succeeds(run_kvd(c, '--salvage', c.data('n1'), c.path('out'), *flags)), 'damaged records:        0')
    assert_has_rows(succeeds(run_kvd(c, '--read-backup', c.path('out'), *flags)))


def format_of(backup):
    with open(os.path.join(backup, 'BACKUP'), encoding='ascii') as file:
        return int(file.readline().split()[1])


def every_reader_sees_the_full_values(kvctl, kvd, *_):
    with Nodes(kvctl, kvd) as c:
        c.form('n1')
        put_rows(c)
        claim(stored_size(c), '<', 0.7 * SIZE)
        equal(compressed_rows(c, 'n1'), LARGE_COUNT)
        c.kill('n1')
        c.start('n1')

        assert_has_rows(c.retry('export'))
        for flags in [], ['--replica', 'n1']:
            equal(sorted(c.retry('scan', 'key', '--keys-only', '-o', 'raw', *flags).decode().split()), sorted(ROWS))
        for key, value in ROWS.items():
            assert c.retry('get', key, '-o', 'raw').decode().strip() == value, key
        assert_trees_match_records(c, ['n1'])
        claim(metric(c, 'data_bytes'), '>', SIZE)

        c.must('backup', 'create', 'b', seconds=PATIENCE)
        equal(format_of(c.data('n1') / 'backups/b'), 9)
        assert_has_rows(succeeds(run_kvd(c, '--read-backup', c.data('n1') / 'backups/b')))
        c.kill('n1')
        assert_salvages(c)


def a_restore_and_a_new_replica_get_the_full_values(kvctl, kvd, *_):
    with Nodes(kvctl, kvd) as source, Nodes(kvctl, kvd) as c:
        source.form('n1')
        put_rows(source)
        source.must('backup', 'create', 'b', seconds=PATIENCE)
        source.kill('n1')
        backup = source.data('n1') / 'backups/b'

        c.form('n1')
        c.must('backup', 'verify', backup, seconds=PATIENCE)
        c.must('backup', 'restore', backup, '--yes', seconds=PATIENCE)
        assert_has_rows(c.retry('export'))

        c.start('n2')
        c.retry('node', 'add', c.address('n2', 'peer'))
        c.must('cluster', 'commit', '--wait', seconds=PATIENCE)
        copies = {**rows_of(c.retry('export', '--replica', 'n1')), **rows_of(c.retry('export', '--replica', 'n2'))}
        assert copies == {**ROWS, 'formed': 'yes'}
        assert compressed_rows(c, 'n2') > 0
        wait_for('n1 to drop what has moved', lambda: metric(c, 'keys') + metric(c, 'keys', 'n2') == len(copies),
                 PATIENCE)
        assert_trees_match_records(c, ['n1', 'n2'])


def a_quota_counts_the_full_size(kvctl, kvd, *_):
    with Nodes(kvctl, kvd) as c:
        c.form('n1')
        c.must('bucket', 'create', 'mixed', '--quota', '8MiB')
        put_rows(c, '--bucket', 'mixed')
        c.kill('n1')
        c.start('n1')
        used = [(len(ROWS), SIZE + sum(map(len, ROWS)))]
        wait_for('the full size', lambda: [(row['keys'], row['bytes']) for row in c.json('bucket', 'ls')] == used,
                 PATIENCE)

        c.must('bucket', 'create', 'small', '--quota', '1MiB')
        value = 'x' * 100000
        keys = iter(range(1000))  # all of these would fit if their stored size counted
        wait_for('a refusal',
                 lambda: 'quota' in str(c.run('put', f'k{next(keys)}', value, '--bucket', 'small')), PATIENCE)


def an_encrypted_store_compresses_only_if_asked(kvctl, kvd, *_):
    for asked in False, True:
        with Nodes(kvctl, kvd) as c:
            if asked:
                c.environment['KVD_STORAGE_COMPRESS_ENCRYPTED'] = 'true'
            c.form('n1')
            put_rows(c)
            c.kill('n1')
            old_key = use_key(c, make_key(c, 'old'))
            offline(c, '--encrypt')
            equal(stored_size(c) < SIZE, asked)

            key = use_key(c, make_key(c, 'new'))
            offline(c, '--rotate-key', old_key)
            c.start('n1')
            assert_has_rows(c.retry('export'))
            before = stored_size(c)
            put_rows(c)
            equal(stored_size(c) - before < 0.7 * SIZE, asked)
            c.kill('n1')
            assert_salvages(c, '--encryption-key-file', key)

            offline(c, '--decrypt')
            equal(compressed_rows(c, 'n1'), LARGE_COUNT if asked else 0)
            use_key(c, '')
            c.start('n1')
            assert_has_rows(c.retry('export'))


def a_salvage_that_encrypts_shows_no_compressed_size(kvctl, kvd, *_):
    with Nodes(kvctl, kvd) as c:
        c.form('n1')
        put_rows(c)
        c.kill('n1')
        assert_salvages(c, '--encryption-key-file', make_key(c, 'key'))
        assert sum(map(len, files_of(c.path('out')).values())) > SIZE


def deleting_compressed_values_frees_their_space(kvctl, kvd, *_):
    """The values that stay are larger than all files together."""
    with Nodes(kvctl, kvd) as c:
        c.form('n1')
        with Connection(address_of(c, 'n1', 'redis')) as link:
            for i in range(80):
                wait_for('a write', lambda: link('SET', i, os.urandom(1 << 18) + bytes(3 << 18)) == '+OK', PATIENCE)
            for i in range(44):
                wait_for('a delete', lambda: link('DEL', i) in (':0', ':1'), PATIENCE)
        c.kill('n1')
        c.start('n1')
        wait_for('a compaction', lambda: 'disk.reclaimed' in c.log('n1'), PATIENCE)
        wait_for('the space', lambda: stored_size(c) < 11 << 20, PATIENCE)


def only_deleted_keys_are_garbage_after_the_restart_of_a_skewed_store(kvctl, kvd, *_):
    def run(commands):
        with Connection(address_of(c, 'n1', 'redis')) as link:
            for command in commands:
                wait_for('a write', lambda: not link(*command).startswith('-'), PATIENCE)

    def garbage_mib():
        return metric(c, 'disk_garbage_bytes') / MIB

    with Nodes(kvctl, kvd) as c:
        c.form('n1')
        run(('SET', f'{{album}}/{i}', os.urandom(MIB // 4)) for i in range(160))
        run(('SET', f'text/{i}', os.urandom(4096).ljust(MIB // 4)) for i in range(160))
        c.kill('n1')
        c.start('n1')
        run(('DEL', f'{{album}}/{i}') for i in range(16))
        wait_for('the estimate', lambda: garbage_mib() > 2, PATIENCE)
        claim(garbage_mib(), '<', 6)
        claim('disk.reclaimed', 'not in', c.log('n1'))


def a_damaged_row_stops_the_node_like_any_other(kvctl, kvd, plant_record):
    for words in ['get', 'key20000'], ['scan', '--keys-only']:
        with Nodes(kvctl, kvd) as c:
            c.form('n1')
            put_rows(c)
            c.processes['n1'].terminate()
            equal(c.exit_code('n1'), 0)
            subprocess.run([plant_record, c.data('n1'), 'key20000', 'flip'], check=True)

            c.start('n1')
            wait_for('the node to stop', lambda: c.run(*words)[0] and c.processes['n1'].poll(), PATIENCE)
            contains(c.log('n1'), 'a stored record does not match its checksum')
            contains(succeeds(run_kvd(c, '--salvage', c.data('n1'), c.path('out'))), 'damaged records:        1')


TESTS = [
    every_reader_sees_the_full_values,
    a_restore_and_a_new_replica_get_the_full_values,
    a_quota_counts_the_full_size,
    an_encrypted_store_compresses_only_if_asked,
    a_salvage_that_encrypts_shows_no_compressed_size,
    deleting_compressed_values_frees_their_space,
    only_deleted_keys_are_garbage_after_the_restart_of_a_skewed_store,
    a_damaged_row_stops_the_node_like_any_other,
]

if __name__ == '__main__':
    sys.exit(run_tests(TESTS, *sys.argv[1:4]))
