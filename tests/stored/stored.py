# SPDX-License-Identifier: Apache-2.0
"""What a release has stored opens whole in the present build. fixture.py describes the data.

usage: stored.py KVCTL KVD PRELOAD VERSION      PRELOAD is kvd_preload.so, which sets the clock

Data ages: TTLs run out, and hints, locks and held writes grow older than deletes.keep. So the tests run at the
time of the crash and at the present one.
"""

import base64
import contextlib
import json
import os
import pathlib
import struct
import subprocess
import sys
import tarfile
import tempfile
import time

import fixture
from fixture import ACCOUNTS, ARCHIVE_LEVEL, BALANCE, CATALOG_LEVEL, HELD_LEVEL, NODES, PATIENCE, login, metric
from helpers.claims import claim
from helpers.cluster import TSV_EXPORT, Cluster, Skipped, equal, run_tests, wait_for

# What kvctl load needs to be told about each folder of exports/.
LOAD_FLAGS = {'jsonl': [], 'tsv': TSV_EXPORT, 'csv': [], 'raw': [], 'whole': []}

LEVEL_LOWEST, LEVEL_ADOPTED = 11, 12  # as in base/feature.h
AGE_MIN_S = 400 * 86400  # of a fixture at "the present time", so that a new one ages as it will later
TTL_SLACK_S = 1800  # for the run of the generator and that of the test
CONTROL_SIZE = 8192  # holds a struct preload_control, which begins with the offset of the clock
CONDITION_FAILED, NOT_ALLOWED = 4, 9
STRONG = '-c', 'strong'
POLICY = ('name', 'number', 'consistency', 'acks', 'strong_writes', 'ttl_ms', 'retention_ms', 'quota_bytes',
          'rate', 'index')


class Stored:
    """One cluster of the fixture, unpacked into SCRATCH, and a clock that is AGE_S past its crash."""

    def __init__(self, name, scratch, aged):
        with tarfile.open(fixture.RELEASES / (VERSION + fixture.SUFFIX)) as tar:
            tar.extraction_filter = getattr(tarfile, 'tar_filter', None)
            tar.extractall(scratch, [member for member in tar if member.name.split('/')[0] == name])
        self.folder = pathlib.Path(scratch, name)
        self.facts = json.loads((self.folder / 'facts.json').read_text())
        self.level, self.secured = self.facts['level'], 'key' in self.facts

        real_age_s = time.time() - self.facts['time_s']
        self.age_s = max(real_age_s, AGE_MIN_S) if aged else 1
        control = self.folder / 'clock'
        control.write_bytes(struct.pack('q', int((self.age_s - real_age_s) * 1e6)).ljust(CONTROL_SIZE, b'\0'))
        self.environment = {'LD_PRELOAD': os.path.abspath(PRELOAD), 'KVD_PRELOAD_CONTROL': str(control),
                            'KVCTL_TIMEOUT': '30s'}

        self.key_flags = []
        if self.secured:
            fixture.write_secret(self.folder / 'key', self.facts['key'])
            self.key_flags = ['--encryption-key-file', str(self.folder / 'key')]

    def new_cluster(self):
        ctl = Cluster(KVCTL, KVD, nodes=1)
        ctl.environment.update(self.environment)
        return ctl

    @contextlib.contextmanager
    def crashed_cluster(self):
        """Yields it with no node running."""
        with contextlib.ExitStack() as stack:
            ctl = self.new_cluster()
            stack.push(ctl)
            ctl.dir = str(self.folder / 'cluster')
            for config in self.folder.glob('cluster/*/kvd.yaml'):
                config.write_text(config.read_text().replace(fixture.CLUSTER_DIR, ctl.dir))
            if self.secured:
                ctl.environment.update(login(ctl, 'root'), KVD_STORAGE_ENCRYPTION_KEY_FILE=str(self.folder / 'key'))
            ctl.find_nodes()
            yield ctl

    def backup(self, name):
        return sorted(map(str, self.folder.glob(f'cluster/*/data/backups/{name}')))


@contextlib.contextmanager
def unpacked(name, aged):
    if not ISOLATED:
        raise Skipped('no network namespace can be had here')
    with tempfile.TemporaryDirectory(prefix='kvd-stored-') as scratch:
        yield Stored(name, scratch, aged)


def field(row, name):
    """Bytes as Latin-1, as the facts have them."""
    return (row[name].encode() if name in row else base64.b64decode(row[name + '_b64'])).decode('latin-1')


def value_of(row):
    if 'type' not in row:
        return field(row, 'value')
    if row['type'] == 'set':
        return sorted(row['value'])
    if row['type'] == 'stream':
        return [entry for entry in row['value'] if isinstance(entry, list)]  # without its counters and groups
    return row['value']


def exported(ctl, bucket, *source):
    rows = map(json.loads, ctl.must('export', '--bucket', bucket, *(source or STRONG)).splitlines())
    return {field(row, 'key'): row for row in rows}


def alive(rows, age_s):
    return {key: row for key, row in rows.items() if row.get('ttl_s', age_s + 1) > age_s}


def assert_holds(ctl, contents, age_s, *source):
    """The buckets of CONTENTS have exactly its keys, with their types, values and TTLs."""
    for bucket, rows in contents.items():
        expected, got = alive(rows, age_s), exported(ctl, bucket, *source)
        equal((bucket, sorted(key[:40] for key in got.keys() ^ expected.keys())), (bucket, []))

        for key, row in expected.items():
            equal((key, got[key].get('type'), value_of(got[key])), (key, row.get('type'), row['value']))
            equal((key, 'ttl_ms' in got[key]), (key, 'ttl_s' in row))
            if 'ttl_s' in row:
                claim(0, '<=', row['ttl_s'] - age_s - got[key]['ttl_ms'] / 1000, '<', TTL_SLACK_S)
    return True


def assert_details(ctl, stored):
    """What an export does not show, or a comparison of values leaves out."""
    equal(ctl.run('put', 'fenced', 'late', '--fence', '8')[0], CONDITION_FAILED)

    if stored.level >= CATALOG_LEVEL:
        policies = {row['name']: row for row in ctl.json('bucket', 'ls')}
        for old in stored.facts['buckets']:
            equal([policies[old['name']].get(name) for name in POLICY if name in old],
                  [old[name] for name in POLICY if name in old])

    if stored.level >= HELD_LEVEL:
        pending = ctl.json('do', 'XPENDING', 'small stream', 'readers', '--bucket', 'redis', *STRONG)['reply']
        equal(pending[:3], [2, '1-0', '2-0'])

    if stored.secured:
        get, teller = ('get', '--bucket', 'bank'), login(ctl, 'teller')
        equal(ctl.run(*get, ACCOUNTS[0], KVCTL_USER='', KVCTL_PASSWORD_FILE='')[0], NOT_ALLOWED)
        equal([ctl.run(*get, key, **teller)[0] for key in (ACCOUNTS[0], 'other')], [0, NOT_ALLOWED])


def assert_transfers_are_whole(ctl, committed):
    """No money was made or lost, and every acknowledged transfer counts."""
    bank = {key: int(row['value']) for key, row in exported(ctl, 'bank').items()}
    equal(sum(bank[account] for account in ACCOUNTS), BALANCE * len(ACCOUNTS))
    equal({name: count for name, count in committed.items() if bank.get(name, 0) < count}, {})
    return bank


def assert_watch_resumes(ctl, cursor, bank):
    """From the release's cursor, a watch shows every change since."""
    unseen = {(key, str(value)) for key, value in bank.items() if value != BALANCE}
    with subprocess.Popen([ctl.kvctl, 'watch', '', '--bucket', 'bank', '--cursor', cursor, '-o', 'jsonl'],
                          env=ctl.environment, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as watch:
        try:
            while unseen:
                event = json.loads(watch.stdout.readline())
                claim(event['type'], '!=', 'resync')
                unseen.discard((event.get('key'), event.get('value')))
        finally:
            watch.kill()


def levels(ctl):
    status = ctl.json('upgrade', 'status')
    return status['feature_level'], {node['feature_level'] for node in status['nodes']}


def assert_goes_on(ctl, stored):
    """The cluster has the right level, and takes writes that depend on the stored ones."""
    equal(levels(ctl)[0], LEVEL_ADOPTED if stored.level < LEVEL_LOWEST else stored.level)
    equal([row['value'] for row in ctl.json('config', 'get', 'deletes.keep')], ['5h'])
    ctl.must('put', 'strong1', 'newer', '--if-version', stored.facts['version'])
    equal(int(ctl.must('incr', 'counter')), 42)

    if stored.level < CATALOG_LEVEL:
        ctl.must('bucket', 'create', 'bank', '--strong-writes')
    steps = json.dumps([{'op': 'incr', 'key': account, 'by': 0} for account in ACCOUNTS])
    wait_for('a transaction', lambda: ctl.must('txn', steps, '--bucket', 'bank'), PATIENCE)

    if stored.level >= ARCHIVE_LEVEL:
        for key, row in stored.facts['contents']['redis'].items():
            if row.get('type') == 'list':
                equal(ctl.json('do', 'RPUSH', key, 'one more', '--bucket', 'redis')['reply'], len(row['value']) + 1)

    def is_finalized():
        ctl.must('upgrade', 'finalize')
        level, offered = levels(ctl)
        return offered == {level}
    wait_for('the finalize', is_finalized, PATIENCE)
    equal(ctl.must('get', 'strong1', *STRONG), b'newer')


def start_alone(ctl, stored):
    """Starts n1, which must find on its disk what the release had left pending."""
    ctl.start('n1')
    for name in stored.facts['pending']:
        wait_for(name, lambda name=name: metric(ctl, 'n1', name) > 0, PATIENCE)


def await_nothing_pending(ctl, nodes, names):
    for name in names:
        wait_for(f'{name} to be 0', lambda name=name: not any(metric(ctl, node, name) for node in nodes), PATIENCE)


def nodes_that_crashed_in_an_outage_open(aged):
    with unpacked('outage', aged) as stored, stored.crashed_cluster() as ctl:
        start_alone(ctl, stored)
        for node in NODES[1:]:
            ctl.start(node)
        # No request has met the locks yet, so the nodes end them by themselves.
        await_nothing_pending(ctl, NODES, stored.facts['pending'])

        # The hinted writes had one copy, so reads need not show them until every replica has them.
        contents = dict(stored.facts['contents'])
        wait_for('equal replicas', lambda: all(assert_holds(ctl, {'0': contents['0']}, stored.age_s, '--replica', n)
                                               for n in NODES), PATIENCE)

        if stored.level >= CATALOG_LEVEL:
            del contents['bank']
            bank = assert_transfers_are_whole(ctl, stored.facts['committed'])
            if not aged:
                assert_watch_resumes(ctl, stored.facts['cursor'], bank)
        assert_holds(ctl, contents, stored.age_s)
        assert_details(ctl, stored)
        assert_goes_on(ctl, stored)


def nodes_that_crashed_in_a_move_open_and_finish_it(aged):
    with unpacked('move', aged) as stored, stored.crashed_cluster() as ctl:
        nodes = *NODES, 'n4'
        start_alone(ctl, stored)
        for node in nodes[1:]:
            ctl.start(node)

        shares = [('normal', fixture.MOVE_PARTITIONS * len(NODES) // len(nodes))] * len(nodes)
        wait_for('the end of the move',
                 lambda: [(row['state'], row['partitions']) for row in ctl.json('node', 'ls')] == shares, PATIENCE)
        await_nothing_pending(ctl, nodes, stored.facts['pending'])
        claim(len(exported(ctl, '0', '--replica', 'n4')), '>', 0)

        assert_holds(ctl, stored.facts['contents'], stored.age_s)
        assert_details(ctl, stored)
        assert_goes_on(ctl, stored)


def assert_restores(stored, noun, *sources):
    with stored.new_cluster() as ctl:
        for verb in 'verify', 'restore':
            ctl.must(noun, verb, *sources, *stored.key_flags, seconds=PATIENCE)
        if stored.secured:
            ctl.environment.update(login(ctl, 'root'))
        assert_holds(ctl, stored.facts['saved'], stored.age_s)
        assert_details(ctl, stored)


def saved_cluster(aged):
    """Both have a backup and an archive of the same kinds of keys, so each time takes one of them."""
    return unpacked('move' if aged else 'outage', aged)


def a_backup_verifies_and_restores(aged):
    with saved_cluster(aged) as stored:
        assert_restores(stored, 'backup', *stored.backup('nightly'))


def the_backup_of_a_last_node_restores_its_held_writes(aged):
    with unpacked('outage', aged) as stored, stored.new_cluster() as ctl:
        ctl.must('backup', 'restore', *stored.backup('alone'), '--yes', seconds=PATIENCE)
        held = {bucket: rows for bucket, rows in stored.facts['contents'].items() if bucket in ('strict', 'shop')}
        assert_holds(ctl, held, stored.age_s)


def an_archive_verifies_and_restores(aged):
    with saved_cluster(aged) as stored:
        assert_restores(stored, 'archive', f'file://{stored.folder}/archive')


def exports_load(aged):
    with unpacked('outage', aged) as stored:
        folders = sorted((stored.folder / 'exports').iterdir())
        claim(len(folders), '>=', 3)
        # Only a raw export says when a key expires. The others say how long it has left, so they do not age.
        for folder in [stored.folder / 'exports/raw'] if aged else folders:
            with stored.new_cluster() as ctl:
                for bucket in stored.facts['buckets']:
                    ctl.must('bucket', 'create', bucket['name'], '--number', str(bucket['number']),
                             '--strong-writes')
                for file in sorted(folder.iterdir()):
                    where = [] if folder.name == 'whole' else ['--bucket', file.stem]
                    ctl.must('load', str(file), *where, *STRONG, *LOAD_FLAGS[folder.name])
                assert_holds(ctl, stored.facts['saved'], stored.age_s if folder.name == 'raw' else 0)


def at_both_times(test):
    def at(aged, when):
        def bound():
            test(aged)
        bound.__name__ = f'{test.__name__}_{when}'
        return bound
    return [at(False, 'at_the_recorded_time'), at(True, 'at_the_present_time')]


def main():
    with tarfile.open(fixture.RELEASES / (VERSION + fixture.SUFFIX)) as tar:
        level = json.load(tar.extractfile('outage/facts.json'))['level']

    tests = [nodes_that_crashed_in_an_outage_open, nodes_that_crashed_in_a_move_open_and_finish_it,
             a_backup_verifies_and_restores, exports_load]
    if level >= ARCHIVE_LEVEL:
        tests.append(an_archive_verifies_and_restores)
    if level >= HELD_LEVEL:
        tests.append(the_backup_of_a_last_node_restores_its_held_writes)
    return run_tests([bound for test in tests for bound in at_both_times(test)])


if __name__ == '__main__':
    KVCTL, KVD, PRELOAD, VERSION = sys.argv[1:]
    ISOLATED = fixture.isolate()
    sys.exit(main())
