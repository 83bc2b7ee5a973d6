# SPDX-License-Identifier: Apache-2.0
"""Backups taken during transfers between accounts hold whole transactions.

usage: backup_txn.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import os
import random
import subprocess
import sys
import threading

from helpers.backups import NODES, parts, read_backup
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses

ACCOUNTS = [f'account{i}' for i in range(24)]
BALANCE, BACKUPS, CONDITION_FAILED, REFUSED = 1000, 3, 4, 11


@contextlib.contextmanager
def transfers(c, ending=()):
    """Yields the replies so far. A client at each node moves money until the block ends, or an error in ENDING."""
    replies, ended = [], threading.Event()

    def move(seed, address):
        rng = random.Random(seed)
        with Connection(address) as r, contextlib.suppress(*ending):
            r('SELECT', 'bank')
            while not ended.is_set():
                giver, *takers = rng.sample(ACCOUNTS, 3)
                amount = rng.randrange(1, 1000)
                steps = [['DECRBY', giver, 2 * amount], *(['INCRBY', taker, amount] for taker in takers)]
                replies.append(r.pipeline([['MULTI'], *steps, ['EXEC']])[-1])
    threads = [threading.Thread(target=move, args=each) for each in enumerate(addresses(c))]
    for thread in threads:
        thread.start()
    try:
        yield replies
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def await_commits(replies, count):
    start = len(replies)
    wait_for('transfers', lambda: sum(isinstance(reply, list) for reply in replies[start:]) >= count, 60)


def balances(rows):
    """Checks that ROWS are the accounts and nothing else, and that no money was made or lost."""
    equal(sorted(row.get('key') for row in rows), sorted(ACCOUNTS))
    equal(sum(int(row['value']) for row in rows), BALANCE * len(ACCOUNTS))
    return {row['key']: row['value'] for row in rows}


def every_backup_has_the_same_sum(c):
    with transfers(c) as replies:
        for i in range(BACKUPS):
            await_commits(replies, 10)
            equal({node['state'] for node in c.json('backup', 'create', f'b{i}')['nodes']}, {'done'})
        await_commits(replies, 10)
    states = []
    for i in range(BACKUPS):
        code, rows, talk = read_backup(c, *parts(c, f'b{i}', [node for node in NODES if node != NODES[i - 1]]))
        equal(code, 0)
        claim('in part', 'not in', talk)
        states.append(balances(rows))
    equal([state == following for state, following in zip(states, states[1:])], [False] * (BACKUPS - 1))


def a_restored_cluster_has_the_sum(c):
    with Cluster(c.kvctl, c.environment['KVD'], nodes=1) as new:
        new.must('backup', 'restore', *parts(c, 'b0'))
        balances(new.json('scan', '--bucket', 'bank', '-c', 'strong'))
        with transfers(new) as replies:
            await_commits(replies, 3)
        balances(new.json('scan', '--bucket', 'bank', '-c', 'strong'))


def a_name_that_is_taken_stops_the_restore_before_it_changes_anything(c):
    for name in 'audit', 'kvctl-verify', 'zoo':
        c.must('bucket', 'create', name)
    c.must('role', 'add', 'auditor')
    c.must('backup', 'create', 'names')
    with Cluster(c.kvctl, c.environment['KVD'], nodes=1) as new:
        for name in 'audit', 'kvctl-verify':
            new.must('bucket', 'create', name)
        code, _, talk = new.run('backup', 'restore', *parts(c, 'names'))
        equal(code, CONDITION_FAILED)
        contains(talk, 'bucket audit: CONDITION_FAILED: this cluster has another bucket of that name')
        equal([row['name'] for row in new.json('bucket', 'ls')], ['audit', 'kvctl-verify'])
        # Grants name their buckets, so they would open the wrong one.
        claim(b'auditor', 'not in', new.run('role', 'ls')[1])
        new.must('bucket', 'drop', 'audit', '--yes')
        new.must('backup', 'restore', *parts(c, 'names'))
        equal([row['name'] for row in new.json('bucket', 'ls')], ['audit', 'bank', 'kvctl-verify', 'zoo'])
        claim(b'auditor', 'in', new.run('role', 'ls')[1])


def salvage(c):
    salvaged = [c.path(node) for node in NODES]
    for node, path in zip(NODES, salvaged):
        subprocess.run([c.environment['KVD'], '--salvage', os.path.join(c.dir, node, 'data'), path], check=True,
                       capture_output=True, timeout=60)
    return salvaged


def open_accounts(c):
    c.must('bucket', 'create', 'bank', '--strong-writes', '-c', 'strong')
    c.must('mput', '--bucket', 'bank', '--timeout', '20s',
           *(word for account in ACCOUNTS for word in (account, str(BALANCE))))


def a_salvage_and_a_restart_have_the_sum_after_all_nodes_are_killed(_):
    with Cluster(*sys.argv[1:3], nodes=len(NODES)) as c:
        open_accounts(c)
        with transfers(c, ending=[OSError]) as replies:
            await_commits(replies, 100)
            for node in NODES:
                c.kill(node)
        balances(read_backup(c, '--yes', *salvage(c))[1])

        c.must('dev', 'up', '--dir', c.dir)
        balances(c.json('scan', '--bucket', 'bank', '-c', 'strong', '--timeout', '20s'))


def parts_that_cannot_promise_it_need_consent(c):
    few = parts(c, 'b0', NODES[:1])
    equal(read_backup(c, *few)[0], REFUSED)
    contains(read_backup(c, '--yes', *few)[2], 'transactions may be restored in part')
    c.must('dev', 'down', '--dir', c.dir)
    salvaged = salvage(c)
    code, rows, talk = read_backup(c, *salvaged)
    equal((code, rows), (REFUSED, []))
    contains(talk, 'transactions were not paused')
    balances(read_backup(c, '--yes', *salvaged)[1])


def a_silent_node_makes_a_backup_take_the_hold(_):
    """It may return with held writes, and land them between two checkpoints. No bucket here has transactions."""
    def is_held(name):
        with open(os.path.join(parts(c, name)[0], 'BACKUP'), encoding='ascii') as file:
            return 'held 1\n' in file.readlines()
    with Cluster(*sys.argv[1:3]) as c:
        c.must('backup', 'create', 'whole')
        c.kill('n3')
        c.run('backup', 'create', 'silent')
        equal((is_held('whole'), is_held('silent')), (False, True))


def main():
    with Cluster(*sys.argv[1:3], nodes=len(NODES)) as c:
        open_accounts(c)
        return run_tests([every_backup_has_the_same_sum, a_restored_cluster_has_the_sum,
                          a_name_that_is_taken_stops_the_restore_before_it_changes_anything,
                          parts_that_cannot_promise_it_need_consent, a_silent_node_makes_a_backup_take_the_hold,
                          a_salvage_and_a_restart_have_the_sum_after_all_nodes_are_killed], c)


if __name__ == '__main__':
    sys.exit(main())
