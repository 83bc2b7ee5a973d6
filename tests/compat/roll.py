# SPDX-License-Identifier: Apache-2.0
"""Replaces the nodes of a cluster one by one while clients write."""

import concurrent.futures
import contextlib
import copy
import errno
import itertools
import json
import os
import select
import signal

from builds import PATIENCE
from helpers.claims import claim
from helpers.cluster import equal, wait_for

LEVELS = ['-c', 'strong'], ['--acks', 'majority'], ['--acks', '1']
ROUNDS_PER_STEP = 6
NOT_FOUND, IN_DOUBT = 3, 8
BATCH = 1000


class Writer:
    """One client that puts, deletes and increments keys of its own, and remembers what was acknowledged."""

    def __init__(self, ctl, name, kvctl):
        self.ctl = copy.copy(ctl)
        self.ctl.kvctl = kvctl
        self.name, self.levels, self.stops, self.rounds = name, LEVELS, False, 0
        self.present, self.deleted, self.sums, self.doubts = {}, [], [], 0

    def ask(self, *words):
        return self.ctl.run(*words, '--timeout', '10s')[:2]

    def write(self):
        for number in itertools.takewhile(lambda _: not self.stops, itertools.count()):
            key, doomed = f'{self.name}/{number}', f'{self.name}/doomed{number}'
            stored = self.ask('put', key, str(number), *self.levels[number % len(self.levels)])[0] == 0
            if stored:
                self.present[key] = str(number)
            if all(self.ask(*words, '-c', 'strong')[0] == 0 for words in (['put', doomed, 'x'], ['del', doomed])):
                self.deleted.append(doomed)
            code, out = self.ask('incr', f'{self.name}/counter')
            if code == 0:
                self.sums.append(int(out))
            self.doubts += code == IN_DOUBT
            self.rounds += stored and code == 0

    def read(self, keys):
        keys = list(keys)
        if len(keys) > BATCH:
            return {**self.read(keys[:BATCH]), **self.read(keys[BATCH:])}
        code, out, talk = self.ctl.run('mget', *keys, '-c', 'strong', '-o', 'raw', '--timeout', '30s')
        if code not in (0, NOT_FOUND):
            raise AssertionError(f'kvctl mget ended with {code}: {talk}')
        return dict(line.split('\t') for line in out.decode().splitlines())

    def check(self):
        def all_are_there():
            equal(set(self.present.items()) - set(self.read(self.present).items()), set())
            return True
        wait_for('every acknowledged put', all_are_there, PATIENCE)  # one with acks=1 may still be a hint
        equal(self.read(self.deleted), {})
        equal(self.sums, sorted(set(self.sums)))
        total = int(self.ctl.must('get', f'{self.name}/counter', '-c', 'strong', '--timeout', '30s'))
        claim(max(len(self.sums), self.sums[-1]), '<=', total, '<=', len(self.sums) + self.doubts)


def pid_of(ctl, node):
    with open(os.path.join(ctl.dir, node, 'pid'), encoding='ascii') as file:
        return int(file.read())


def runs(pid):
    """True until its last thread has exited. /proc/PID/exe is gone earlier, while the store is still locked."""
    try:
        process = os.pidfd_open(pid)
    except OSError as error:
        if error.errno not in (errno.ESRCH, errno.EINVAL, errno.ENOENT):  # the last two while it is being reaped
            raise
        return False
    try:
        return not select.select([process], [], [], 0)[0]
    finally:
        os.close(process)


def end_node(ctl, node, how):
    pid = pid_of(ctl, node)
    os.kill(pid, how)
    wait_for(f'{node} to end', lambda: not runs(pid), PATIENCE)


def start_node(ctl, node, build):
    code, _, talk = ctl.run('dev', 'start', node, '--dir', ctl.dir, KVD=build.kvd)
    equal((code, talk if code else ''), (0, ''))
    equal(os.path.samefile(f'/proc/{pid_of(ctl, node)}/exe', build.kvd), True)


@contextlib.contextmanager
def writing(writers):
    """Runs WRITERS during the block, and then checks what was acknowledged to them."""
    with concurrent.futures.ThreadPoolExecutor(len(writers)) as pool:
        running = [pool.submit(writer.write) for writer in writers]
        try:
            yield
        finally:
            for writer in writers:
                writer.stops = True
            for thread in running:
                thread.result()
    for writer in writers:
        writer.check()


class Roll:
    """The steps of an operator. Writes are acknowledged before, within and after each."""

    def __init__(self, ctl, writers):
        self.ctl, self.writers = ctl, writers
        self.buckets = None  # those that were created along the way; None: create none

    def let_them_write(self):
        goals = [writer.rounds + ROUNDS_PER_STEP for writer in self.writers]
        wait_for('acknowledged writes', lambda: all(w.rounds >= goal for w, goal in zip(self.writers, goals)),
                 PATIENCE)

    def stop(self, node, how):
        end_node(self.ctl, node, how)
        self.let_them_write()

    def start(self, node, build):
        start_node(self.ctl, node, build)
        wait_for('a healthy cluster', lambda: self.ctl.json('status')['state'] == 'healthy', PATIENCE)
        if self.buckets is not None:
            self.change_the_catalog()
        self.let_them_write()

    def change_the_catalog(self):
        """All nodes must take the change, because a transaction in a new bucket waits for their confirmation."""
        name = f'step{len(self.buckets)}'
        self.ctl.must('bucket', 'create', name, '--strong-writes', '--timeout', '30s')
        self.buckets.append(name)
        put = json.dumps([{'op': 'put', 'key': 'k', 'value': 'v'}])
        wait_for(f'a transaction in {name}', lambda: self.ctl.must('txn', put, '--bucket', name), PATIENCE)
        for bucket in self.buckets:
            equal(self.ctl.must('get', 'k', '--bucket', bucket, '-c', 'strong', '--timeout', '30s'), b'v')

    def restart(self, node, how, build):
        self.stop(node, how)
        self.start(node, build)

    def verify(self):
        """The released checker of linearizability, sessions and equal replicas."""
        code, out, talk = self.ctl.run('verify', '--ops', '300', '--timeout', '10s', seconds=PATIENCE)
        assert code == 0 and b'PASS' in out, f'verify ended with {code}: {talk}{out.decode()}'

    def levels(self):
        status = self.ctl.json('upgrade', 'status')
        return status['feature_level'], [node['feature_level'] for node in status['nodes']]

    def upgrade(self, old, new):
        self.let_them_write()
        self.restart('n1', signal.SIGTERM, new)
        self.verify()
        self.restart('n2', signal.SIGKILL, new)
        self.restart('n3', signal.SIGTERM, new)

        # The way back is open until the upgrade is finalized.
        self.restart('n1', signal.SIGKILL, old)
        self.restart('n2', signal.SIGTERM, old)
        self.verify()
        self.restart('n3', signal.SIGKILL, old)

        for node in 'n1', 'n2', 'n3':
            self.restart(node, signal.SIGTERM, new)

    def finalize(self, old):
        """Returns the new level. Until now, the cluster has stayed at that of the release."""
        level = self.levels()[1][0]
        wait_for('all nodes to offer the level', lambda: self.levels() == (old.level, [level] * 3), PATIENCE)
        self.ctl.must('upgrade', 'finalize', '--timeout', '30s')
        wait_for('the new level', lambda: self.levels() == (level, [level] * 3), PATIENCE)
        self.let_them_write()
        return level
