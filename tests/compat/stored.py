# SPDX-License-Identifier: Apache-2.0
"""Data directories, backups and export files that a release wrote open whole in the present build.

usage: stored.py CACHE BUILD
"""

import concurrent.futures
import json
import os
import shutil
import subprocess
import sys
import threading

import builds
from builds import CATALOG_LEVEL, PATIENCE, before_catalog
from helpers.claims import claim
from helpers.cluster import contains, equal, wait_for
from helpers.disks import compressed_rows
from helpers.resp import assert_trees_match_records
from stored_data import (HOUR_MS, NODES, add_to_collections, assert_collections, field, fill, finalize, load,
                         start_as, wait_until_healthy, wait_until_replicas_hold)

BUCKETS = 0, 7
NODES_MAX = 256


def assert_whole(ctl, expected, name):
    wait_until_replicas_hold(ctl, expected)
    equal(ctl.must('get', f'{name}/strong0', '-c', 'strong', '--timeout', '30s'), b'strong 0')
    equal(ctl.run('get', f'{name}/gone0', '-c', 'strong', '--timeout', '30s')[0], 3)
    claim(HOUR_MS / 2, '<', int(ctl.must('ttl', f'{name}/ttl')), '<=', HOUR_MS)
    equal(int(ctl.must('incr', f'{name}/counter', '--timeout', '30s')), 42)


def records(ctl, node):
    """Everything that one replica stores, with versions, expiry times and tombstones."""
    return {line for bucket in BUCKETS
            for line in ctl.must('export', '--raw', '--replica', node, '--bucket', str(bucket)).splitlines()}


def hints_for(ctl, node):
    return sum(row['hints_pending'] for row in ctl.json('hint', 'ls', codes=(0, 5)) if row['target'] == node)


def a_data_directory_opens_after_a_clean_stop(old, new):
    with old.cluster() as ctl:
        expected = fill(ctl, 'a', 'all')
        ctl.must('config', 'set', 'deletes.keep', '5h')
        wait_until_replicas_hold(ctl, expected)
        before = {node: records(ctl, node) for node in NODES}
        version = ctl.json('get', 'a/strong1', '-c', 'strong')['version']
        identities = [node['uuid'] for node in ctl.json('node', 'ls')]
        ctl.must('dev', 'down', '--dir', ctl.dir)
        start_as(ctl, new)
        for node in NODES:
            equal([line[:200] for line in records(ctl, node) ^ before[node]], [])
        ctl.kvctl = new.kvctl
        assert_whole(ctl, expected, 'a')
        equal([node['uuid'] for node in ctl.json('node', 'ls')], identities)
        equal([row['value'] for row in ctl.json('config', 'get', 'deletes.keep')], ['5h'])
        equal(ctl.json('upgrade', 'status')['feature_level'], old.level)
        equal(ctl.run('put', 'a/fenced', 'late', '--fence', '8')[0], 4)
        ctl.must('put', 'a/strong1', 'newer', '--if-version', version)


def a_data_directory_opens_after_a_crash_with_tables_a_log_and_hints(old, new):
    with old.cluster() as ctl:
        flushed = fill(ctl, 'a', 'all')
        ctl.must('backup', 'create', 'kept')  # which flushes the log into table files
        ctl.kill('n3')
        logged = fill(ctl, 'b', 'majority')
        missed = sum(map(len, logged.values()))
        wait_for('a hint for each key that n3 missed', lambda: hints_for(ctl, 'n3') >= missed, PATIENCE)
        ctl.kill('n1')
        ctl.kill('n2')
        ctl.kvctl, ctl.environment['KVD'] = new.kvctl, new.kvd
        ctl.start('n1')
        ctl.start('n2')
        # Repair would fill n3 without them, so they are counted first. The last ones may have missed the disk.
        wait_for('the hints of before', lambda: hints_for(ctl, 'n3') >= missed // 2, PATIENCE)
        ctl.start('n3')
        wait_for('the hints to be delivered', lambda: hints_for(ctl, 'n3') == 0, PATIENCE)
        assert_whole(ctl, {bucket: {**flushed[bucket], **logged[bucket]} for bucket in BUCKETS}, 'b')
        ctl.must('backup', 'verify', 'kept')


@before_catalog
def numbered_buckets_get_a_name_a_size_and_a_policy_in_place(old, new):
    with old.cluster() as ctl:
        expected = fill(ctl, 'a', 'all')
        wait_until_replicas_hold(ctl, expected)
        ctl.must('dev', 'down', '--dir', ctl.dir)
        ctl.kvctl = new.kvctl
        start_as(ctl, new)
        contains(ctl.run('bucket', 'create', 'other', '--number', '7')[2], 'finalize')
        wait_for('the upgrade to be finalized', lambda: ctl.run('upgrade', 'finalize')[0] == 0, PATIENCE)
        ctl.must('bucket', 'create', 'other', '--number', '7', '--strong-writes', '--ttl', '1h')
        size = len(expected[7]), sum(len(key) + len(value) for key, value in expected[7].items())
        wait_for('the keys to be counted',
                 lambda: [(row['keys'], row['bytes']) for row in ctl.json('bucket', 'ls')] == [size], PATIENCE)
        ctl.kvctl = old.kvctl
        equal(ctl.run('put', 'late', 'x', '--bucket', '7')[0], 11)
        ctl.must('put', 'late', 'x', '--bucket', '7', '-c', 'strong', '--timeout', '30s')
        claim(HOUR_MS / 2, '<', int(ctl.must('ttl', 'late', '--bucket', '7')), '<=', HOUR_MS)
        ctl.kvctl = new.kvctl
        ctl.must('bucket', 'drop', 'other', '--yes')
        for node in NODES:
            wait_for(f'{node} to remove the bucket',
                     lambda: b'"bucket":7' not in ctl.must('export', '--raw', '--replica', node), PATIENCE)
        assert_whole(ctl, {0: expected[0]}, 'a')


@before_catalog
def an_old_store_gets_its_key_index_after_the_upgrade_and_keeps_it_when_encrypted(old, new):
    with old.cluster() as ctl:
        def is_indexed(bucket, *flags):
            code, listed, talk = ctl.run('scan', '--bucket', str(bucket), '-o', 'jsonl', '--limit', '5000', *flags)
            if code != 0 or 'not sorted' in talk:
                return False
            rows = [(field(row, 'key'), field(row, 'value')) for row in map(json.loads, listed.splitlines())]
            equal([key for key, _ in rows], sorted(expected[bucket]))
            return dict(rows) == expected[bucket]

        def wait_until_indexed():
            for bucket in BUCKETS:  # a session scan reads the index of every replica
                wait_for(f'the index of bucket {bucket}', lambda: is_indexed(bucket, '-c', 'session'), PATIENCE)
                wait_for(f'a strong scan of bucket {bucket}', lambda: is_indexed(bucket, '-c', 'strong'), PATIENCE)
            ctl.find_nodes()
            for address in ctl.environment['KVCTL_ENDPOINTS'].split(','):
                wait_for(f'a scan through {address}', lambda: is_indexed(0, '--endpoints', address), PATIENCE)

        expected = fill(ctl, 'a', 'all')
        wait_until_replicas_hold(ctl, expected)
        ctl.must('dev', 'down', '--dir', ctl.dir)
        ctl.kvctl = new.kvctl
        start_as(ctl, new)
        load(ctl, {b'between': b'x'}, '--acks', 'all')
        expected[0][b'between'] = b'x'
        equal(is_indexed(7), False)
        wait_for('the upgrade to be finalized', lambda: ctl.run('upgrade', 'finalize')[0] == 0, PATIENCE)
        ctl.kill('n2')
        ctl.start('n2')
        wait_until_indexed()
        ctl.must('dev', 'down', '--dir', ctl.dir)
        with open(os.open(ctl.path('key'), os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
            file.write(os.urandom(32).hex())
        ctl.environment['KVD_STORAGE_ENCRYPTION_KEY_FILE'] = ctl.path('key')
        for node in NODES:
            subprocess.run([new.kvd, '--config', f'{ctl.dir}/{node}/kvd.yaml', '--encrypt'], env=ctl.environment,
                           stdout=subprocess.DEVNULL, timeout=PATIENCE, check=True)
        start_as(ctl, new)
        wait_until_indexed()


def a_backup_verifies_and_restores_with_either_kvctl(old, new):
    with old.cluster() as source:
        expected = fill(source, 'a', 'all')
        source.must('backup', 'create', 'nightly')
        source.must('dev', 'down', '--dir', source.dir)
        copies = [shutil.copytree(os.path.join(source.dir, node, 'data/backups/nightly'), source.path(node))
                  for node in NODES]
        for kvctl in new.kvctl, old.kvctl:
            with new.cluster(kvctl) as ctl:
                ctl.must('backup', 'verify', *copies)
                ctl.must('backup', 'restore', *copies, seconds=PATIENCE)
                assert_whole(ctl, expected, 'a')


@builds.at_levels(below=builds.PRESENT_LEVEL)
def the_release_refuses_a_backup_that_may_have_held_writes(old, new):
    with new.cluster() as ctl:
        ctl.must('backup', 'create', 'nightly')
        ctl.kill('n1')
        data = f'{ctl.dir}/n1/data'
        subprocess.run([new.kvd, '--salvage', data, ctl.path('salvaged')], capture_output=True, check=True)
        for backup in f'{data}/backups/nightly', ctl.path('salvaged'):
            done = subprocess.run([old.kvd, '--read-backup', backup], capture_output=True, text=True, check=False)
            contains(done.stderr, 'later version')
            equal(done.returncode, 1)


@builds.at_levels(9, below=10)
def large_values_roll_back_until_the_finalize_lets_them_be_compressed(old, new):
    def large(name):
        return {b'%s%d' % (name, size): b'ab' * size for size in (2048, 10_000, 400_000)}

    with old.cluster() as ctl:
        expected = {}
        for build, name in (new, b'upgraded'), (old, b'rolled back'), (new, b'upgraded again'):
            for node in NODES:
                ctl.kill(node)
            start_as(ctl, build)
            load(ctl, large(name), '--acks', 'all', '--timeout', '30s')
            expected.update(large(name))
            wait_until_replicas_hold(ctl, {0: expected})
            equal([compressed_rows(ctl, node) for node in NODES], [0] * len(NODES))

        ctl.kvctl = new.kvctl
        finalize(ctl)
        expected.update(large(b'final'))

        def is_compressed():
            load(ctl, large(b'final'), '--acks', 'all', '--timeout', '30s')
            return all(compressed_rows(ctl, node) for node in NODES)

        wait_for('compressed rows', is_compressed, PATIENCE)
        wait_until_replicas_hold(ctl, {0: expected})


def export_files_load_in_every_format(old, new):
    exports = {'rows.jsonl': [], 'rows.tsv': ['--format', 'tsv'], 'raw.jsonl': ['--raw']}
    if old.level >= CATALOG_LEVEL:
        exports['rows.csv'] = ['--format', 'csv']
    with old.cluster() as source:
        expected = fill(source, 'a', 'all')
        wait_until_replicas_hold(source, expected)
        for name, flags in exports.items():
            for bucket in BUCKETS:
                with open(source.path(f'{bucket}-{name}'), 'wb') as file:
                    file.write(source.must('export', '--bucket', str(bucket), *flags))
        with open(source.path('0-raw.jsonl'), encoding='utf-8') as file:
            contains(file.read(), '"tombstone":true')
        source.must('dev', 'down', '--dir', source.dir)
        for name in exports:
            with new.cluster() as ctl:
                for bucket in BUCKETS:
                    ctl.must('load', source.path(f'{bucket}-{name}'), '--bucket', str(bucket), '-c', 'strong')
                assert_whole(ctl, expected, 'a')


@before_catalog
def the_release_refuses_encrypted_data_and_opens_it_once_decrypted(old, new):
    with old.cluster() as ctl:
        def kvd(build, *words, **variables):
            done = subprocess.run([build.kvd, *words], env={**ctl.environment, **variables}, capture_output=True,
                                  text=True, timeout=PATIENCE, check=False)
            return done.returncode, done.stderr

        expected = fill(ctl, 'a', 'all')
        with open(os.open(ctl.path('key'), os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
            file.write(os.urandom(32).hex())
        key = {'KVD_STORAGE_ENCRYPTION_KEY_FILE': ctl.path('key')}
        config, data = ('--config', f'{ctl.dir}/n1/kvd.yaml'), f'{ctl.dir}/n1/data'
        ctl.kill('n1')
        equal(kvd(new, *config, '--encrypt', **key), (0, ''))
        equal(kvd(new, '--salvage', data, ctl.path('backup'), **key), (0, ''))
        for words, reason in (config, 'newer version'), (('--read-backup', ctl.path('backup')), 'later version'):
            code, talk = kvd(old, *words)
            contains(talk, reason)
            equal(code, 1)
        equal(kvd(new, *config, '--decrypt', **key), (0, ''))
        ctl.start('n1')
        assert_whole(ctl, expected, 'a')


def use_up_node_indexes(ctl):
    """Stages empty nodes and discards them, until every index has had one."""
    def stage(number):
        data = ctl.path(f'guest{number}')
        variables = {'KVD_NODE_NAME': f'guest{number}', 'KVD_NODE_DATA_DIR': data, 'KVD_SHARDS': '1',
                     'KVD_LISTEN_CLIENT': f'127.0.1.{number}:0', 'KVD_LISTEN_PEER': f'127.0.1.{number}:0',
                     'KVD_LISTEN_HTTP': 'off'}
        with subprocess.Popen([ctl.environment['KVD']], env={**ctl.environment, **variables},
                              stderr=subprocess.PIPE, text=True) as guest:
            try:
                started = next(line for line in guest.stderr if 'server.started' in line)
                with turn:
                    ctl.must('node', 'add', started.split(' peer=')[1].split()[0], '--timeout', '30s')
                    ctl.must('cluster', 'discard', '--timeout', '30s')
            finally:
                guest.kill()
        shutil.rmtree(data)
    turn = threading.Lock()
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(stage, range(1, NODES_MAX - len(NODES) + 1)))


@builds.with_archives
def a_store_with_collections_and_reused_node_indexes_opens_rolls_back_and_grows(old, new):
    def members():
        return {node['name']: (node['index'], node['uuid']) for node in ctl.json('node', 'ls')
                if node['state'] == 'normal'}

    with old.cluster() as ctl:
        add_to_collections(ctl, range(2000))
        use_up_node_indexes(ctl)
        ctl.must('dev', 'add', '--dir', ctl.dir, seconds=PATIENCE)
        before = members()
        equal(before['n4'][0], len(NODES))  # that of the first guest
        for count, build in enumerate([new, old, new], 2000):
            for node in before:
                ctl.kill(node)
            ctl.kvctl = build.kvctl
            start_as(ctl, build)
            wait_until_healthy(ctl)
            equal(members(), before)
            assert_collections(ctl, count)
            add_to_collections(ctl, [count])
        finalize(ctl)
        add_to_collections(ctl, [2003])
        ctl.must('dev', 'add', '--dir', ctl.dir, seconds=PATIENCE)
        equal(members()['n5'][0], len(NODES) + 1)
        ctl.kill('n2')
        assert_collections(ctl, 2004)


@builds.with_archives
def collections_come_back_from_a_backup_and_an_export(old, new):
    with old.cluster() as source:
        add_to_collections(source, range(2000))
        source.must('backup', 'create', 'nightly')
        rows = source.must('export', '-c', 'strong')
        source.must('dev', 'down', '--dir', source.dir)
        with new.cluster() as ctl:
            ctl.must('backup', 'restore', *(f'{source.dir}/{node}/data/backups/nightly' for node in NODES))
            assert_collections(ctl, 2000)
        with new.cluster() as ctl:
            ctl.must('bucket', 'create', 'redis', '--strong-writes')
            ctl.must('load', '-', '-c', 'strong', '--timeout', '30s', stdin=rows)
            assert_collections(ctl, 2000)
            ctl.kvctl = old.kvctl
            equal(len(ctl.json('get', 'hash', '--bucket', 'redis', '-c', 'strong')['value']), 2000)


@builds.at_levels(7)
def trees_with_a_journal_survive_a_crash_a_rollback_and_another_upgrade(old, new):
    with old.cluster() as ctl:
        expected = {}
        for turn, build in enumerate((new, old, new, new)):
            rows = {b'%d' % n: b'%d' % turn for n in range(100 * turn, 100 * turn + 200)}
            load(ctl, rows, '--acks', 'all', '--timeout', '30s')
            expected.update(rows)
            for node in NODES:
                ctl.kill(node)
            start_as(ctl, build)
            wait_until_replicas_hold(ctl, {0: expected})
            assert_trees_match_records(ctl, NODES)


if __name__ == '__main__':
    sys.exit(builds.run([a_data_directory_opens_after_a_clean_stop,
                         a_data_directory_opens_after_a_crash_with_tables_a_log_and_hints,
                         trees_with_a_journal_survive_a_crash_a_rollback_and_another_upgrade,
                         numbered_buckets_get_a_name_a_size_and_a_policy_in_place,
                         an_old_store_gets_its_key_index_after_the_upgrade_and_keeps_it_when_encrypted,
                         a_backup_verifies_and_restores_with_either_kvctl, export_files_load_in_every_format,
                         the_release_refuses_a_backup_that_may_have_held_writes,
                         large_values_roll_back_until_the_finalize_lets_them_be_compressed,
                         the_release_refuses_encrypted_data_and_opens_it_once_decrypted,
                         a_store_with_collections_and_reused_node_indexes_opens_rolls_back_and_grows,
                         collections_come_back_from_a_backup_and_an_export]))
