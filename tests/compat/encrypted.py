# SPDX-License-Identifier: Apache-2.0
"""A release's encrypted store opens whole: its catalog, locked keys, change feed, cursors and backups.

usage: encrypted.py CACHE BUILD
"""

import base64
import concurrent.futures
import contextlib
import os
import random
import shutil
import signal
import sys
import urllib.request

import bank
import builds
import stored_data
from bank import IN_BANK
from builds import PATIENCE, pid_of, with_catalog
from helpers.claims import claim
from helpers.cluster import contains, equal, wait_for
from helpers.resp import Connection, addresses
from stored_data import NODES

TELLERS = [f'redis{i}' for i in range(6)]
SEARCH_SECONDS = 10  # for a node to find its locks; otherwise the crash is repeated


@contextlib.contextmanager
def encrypted_bank(release):
    """Yields a cluster of RELEASE with every kind of record and catalog entry, and what buckets 0 and 7 hold."""
    ctl = release.cluster()
    with open(os.open(ctl.path('key'), os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
        file.write(os.urandom(32).hex())
    ctl.environment['KVD_STORAGE_ENCRYPTION_KEY_FILE'] = ctl.path('key')
    with ctl:
        expected = stored_data.fill(ctl, 'a', 'all')
        ctl.must('bucket', 'create', 'cache', '--ttl', '1h', '--quota', '1MiB', '--rate', '5000', '--no-index')
        ctl.must('put', 'brief', 'x', '--bucket', 'cache', '-c', 'strong', '--timeout', '30s')
        with Connection(addresses(ctl)[0]) as redis:
            equal(redis('SET', 'from redis', 'x'), '+OK')
        bank.found(ctl)
        yield ctl, expected


def catalog(ctl, fields=None):
    """The buckets, users and roles, without sizes. Given an earlier result, only the FIELDS that it has."""
    listed = {noun: ctl.json(noun, 'ls') for noun in ('bucket', 'user', 'role')}
    # Feature level 4 has one more built-in role.
    listed['role'] = [row for row in listed['role'] if not (row['built_in'] and row['name'] == 'backup')]
    return {noun: [{name: row.get(name) for name in (fields[noun][i] if fields else row)
                    if name not in ('keys', 'bytes', 'estimated')} for i, row in enumerate(rows)]
            for noun, rows in listed.items()}


def assert_whole(ctl, expected, listed):
    equal(catalog(ctl, listed), listed)
    bank.assert_guarded(ctl)
    stored_data.wait_until_replicas_hold(ctl, expected)
    claim(0, '<', int(ctl.must('ttl', 'brief', '--bucket', 'cache', '-c', 'strong')), '<=', stored_data.HOUR_MS)
    with Connection(addresses(ctl)[0]) as redis:
        equal(redis.pipeline([['AUTH', 'root', bank.password('root')], ['GET', 'from redis']]), ['+OK', b'x'])


@contextlib.contextmanager
def transfers(ctl, committed):
    """Several clients move money until the block ends. COMMITTED counts what was acknowledged to each."""
    def move(name, address):
        rng = random.Random(name + str(committed[name]))
        with contextlib.suppress(OSError), Connection(address) as redis:
            redis.pipeline([['AUTH', 'teller', bank.password('teller')], ['SELECT', 'bank']])
            while not ended:
                steps = [['INCRBY', *step] for step in bank.steps(rng, name)]
                committed[name] += isinstance(redis.pipeline([['MULTI'], *steps, ['EXEC']])[-1], list)
    ended, goal = False, sum(committed.values()) + 20
    with concurrent.futures.ThreadPoolExecutor(len(TELLERS)) as pool:
        running = [pool.submit(move, name, addresses(ctl)[i % len(NODES)]) for i, name in enumerate(TELLERS)]
        try:
            wait_for('transfers', lambda: sum(committed.values()) >= goal, PATIENCE)
            yield
        finally:
            ended = True
    for thread in running:
        thread.result()


def assert_not_lost(state, committed):
    equal({name: count for name, count in committed.items() if int(state.get(bank.counter(name), 0)) < count}, {})


def locks_on(ctl, node):
    with open(os.path.join(ctl.dir, 'http'), encoding='utf-8') as file:
        address = file.read().split()[NODES.index(node)]
    secret = base64.b64encode(f'root:{bank.password("root")}'.encode()).decode()
    request = urllib.request.Request(f'http://{address}/metrics', headers={'Authorization': 'Basic ' + secret})
    with urllib.request.urlopen(request, timeout=PATIENCE) as page:
        return next(int(line.split()[1]) for line in page if line.startswith(b'kvd_txn_locks '))


def has_stored_locks(ctl, node):
    """Starts NODE alone for a moment. Before a crash, its gauge lags, and counts locks that only peers store."""
    ctl.start(node)
    try:
        return wait_for('locks on its disk', lambda: locks_on(ctl, node) > 0, SEARCH_SECONDS)
    except AssertionError:
        return False
    finally:
        ctl.kill(node)


def crash_with_locked_keys(ctl, old, committed):
    """Kills all nodes amid transactions. False, with the nodes running again, if n1 had no lock to keep."""
    pids = [pid_of(ctl, node) for node in NODES]
    with transfers(ctl, committed):
        for pid in pids[1:]:
            os.kill(pid, signal.SIGSTOP)
        for node in reversed(NODES):
            ctl.kill(node)
    locked = has_stored_locks(ctl, 'n1')  # which stay, because there is no quorum
    if not locked:
        stored_data.start_as(ctl, old)
    return locked


class Bookmarks:
    """What clients of the release have saved in order to continue later."""

    def __init__(self, ctl):
        self.ctl = ctl
        with bank.Watcher(ctl, 'first', ctl.kvctl) as watcher:
            self.watch = wait_for('the listing', lambda: [event['cursor'] for event in watcher.events()
                                                          if event['type'] == 'synced'], PATIENCE)[0]
        ctl.must('put', 'bank/gone', 'x', *IN_BANK)
        ctl.must('del', 'bank/gone', *IN_BANK)
        self.scan = ctl.run('scan', 'bank/account', '--limit', '5', *IN_BANK)[2].split('--cursor ')[1].split()[0]
        self.request = ctl.json('txn', bank.transfer(random.Random(0), 'kvctl'))['id']
        self.session = '--session-file', ctl.path('session'), '--bucket', '8'
        ctl.must('put', 'mine', 'seen', *self.session)

    def assert_they_work(self, kvctl):
        ctl = self.ctl
        ctl.kvctl = kvctl
        with bank.Watcher(ctl, 'resumed', kvctl, self.watch) as watcher:
            state = bank.audit(ctl)
            changed = {key: value for key, value in state.items() if value != str(bank.BALANCE)}
            watcher.wait_until_it_shows({**changed, 'bank/gone': None})
        rest = ctl.json('scan', 'bank/account', '--cursor', self.scan, *IN_BANK)
        equal([row['key'] for row in rest], sorted(bank.ACCOUNTS)[5:])
        equal(ctl.must('outcome', self.request), b'committed\n')
        equal(ctl.must('get', 'mine', *self.session), b'seen')


@with_catalog
def a_store_opens_after_a_crash_amid_transactions_and_its_cursors_go_on(old, new):
    committed = dict.fromkeys(TELLERS, 0)
    with encrypted_bank(old) as (ctl, expected):
        listed, bookmarks = catalog(ctl), Bookmarks(ctl)
        wait_for('a crash with locked keys', lambda: crash_with_locked_keys(ctl, old, committed), PATIENCE)
        ctl.kvctl, ctl.environment['KVD'] = new.kvctl, new.kvd
        ctl.start('n1')
        wait_for('the locks to be found', lambda: locks_on(ctl, 'n1') > 0, PATIENCE)
        stored_data.start_as(ctl, new)
        wait_for('the locks to end', lambda: not any(locks_on(ctl, node) for node in NODES), PATIENCE)
        assert_not_lost(bank.audit(ctl), committed)
        assert_whole(ctl, expected, listed)
        for kvctl in old.kvctl, new.kvctl:
            bookmarks.assert_they_work(kvctl)

        wait_for('the upgrade to be finalized', lambda: ctl.run('upgrade', 'finalize')[0] == 0, PATIENCE)
        with transfers(ctl, committed):
            ctl.must('backup', 'create', 'upgraded')
        ctl.must('dev', 'down', '--dir', ctl.dir)
        stored_data.start_as(ctl, new)
        equal(ctl.json('upgrade', 'status')['feature_level'], builds.PRESENT_LEVEL)
        assert_not_lost(bank.audit(ctl), committed)
        assert_whole(ctl, expected, listed)
        for kvctl in old.kvctl, new.kvctl:
            bookmarks.assert_they_work(kvctl)


@with_catalog
def a_backup_made_amid_transactions_restores_with_its_catalog(old, new):
    committed = dict.fromkeys(TELLERS, 0)
    with encrypted_bank(old) as (source, expected):
        listed = catalog(source)
        with transfers(source, committed):
            before = dict(committed)
            source.must('backup', 'create', 'nightly')
        source.must('dev', 'down', '--dir', source.dir)
        parts = [shutil.copytree(os.path.join(source.dir, node, 'data/backups/nightly'), source.path(node))
                 for node in NODES]
        key = '--encryption-key-file', source.path('key')
        for tools in new, old:  # kvctl runs kvd to read the files
            with new.cluster(tools.kvctl) as ctl:
                ctl.environment.update(KVD=tools.kvd, KVCTL_TIMEOUT='30s')
                contains(ctl.run('backup', 'restore', *parts)[2], 'encrypted')
                ctl.must('backup', 'verify', *parts)
                ctl.must('backup', 'restore', *parts, *key, seconds=PATIENCE)
                ctl.environment.update(bank.login(ctl, 'root'))
                assert_not_lost(bank.audit(ctl), before)
                assert_whole(ctl, expected, listed)
                equal(ctl.run('put', 'a/fenced', 'late', '--fence', '8')[0], 4)


if __name__ == '__main__':
    sys.exit(builds.run([a_store_opens_after_a_crash_amid_transactions_and_its_cursors_go_on,
                         a_backup_made_amid_transactions_restores_with_its_catalog]))
