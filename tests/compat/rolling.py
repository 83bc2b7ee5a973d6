# SPDX-License-Identifier: Apache-2.0
"""A cluster rolls from the release to the present build under load, and loses nothing that it acknowledged.

usage: rolling.py CACHE BUILD
"""

import concurrent.futures
import copy
import itertools
import os
import signal
import sys

import builds
from builds import PATIENCE, RELEASE_LEVEL
from cluster import contains, equal, wait_for

LEVELS = ['-c', 'strong'], ['--acks', 'majority'], ['--acks', '1']
ROUNDS_PER_STEP = 6
NOT_FOUND, IN_DOUBT = 3, 8
BATCH = 1000


class Writer:
    """One client that puts, deletes and increments keys of its own, and remembers what was acknowledged."""

    def __init__(self, ctl, name, kvctl):
        self.ctl = copy.copy(ctl)
        self.ctl.kvctl = kvctl
        self.name, self.stops, self.rounds = name, False, 0
        self.present, self.deleted, self.sums, self.doubts = {}, [], [], 0

    def ask(self, *words):
        return self.ctl.run(*words, '--timeout', '10s')[:2]

    def write(self):
        for number in itertools.takewhile(lambda _: not self.stops, itertools.count()):
            key, doomed = f'{self.name}/{number}', f'{self.name}/doomed{number}'
            stored = self.ask('put', key, str(number), *LEVELS[number % len(LEVELS)])[0] == 0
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
        equal(max(len(self.sums), self.sums[-1]) <= total <= len(self.sums) + self.doubts, True)


def pid_of(ctl, node):
    with open(os.path.join(ctl.dir, node, 'pid'), encoding='ascii') as file:
        return int(file.read())


def runs(pid):
    try:
        return bool(os.readlink(f'/proc/{pid}/exe'))
    except OSError:
        return False


class Roll:
    """The steps of an operator. Writes are acknowledged before, within and after each."""

    def __init__(self, ctl, writers):
        self.ctl, self.writers = ctl, writers

    def let_them_write(self):
        goals = [writer.rounds + ROUNDS_PER_STEP for writer in self.writers]
        wait_for('acknowledged writes', lambda: all(w.rounds >= goal for w, goal in zip(self.writers, goals)),
                 PATIENCE)

    def stop(self, node, how):
        pid = pid_of(self.ctl, node)
        os.kill(pid, how)
        wait_for(f'{node} to end', lambda: not runs(pid), PATIENCE)
        self.let_them_write()

    def start(self, node, build):
        code, _, talk = self.ctl.run('dev', 'start', node, '--dir', self.ctl.dir, KVD=build.kvd)
        equal((code, talk if code else ''), (0, ''))
        equal(os.path.samefile(f'/proc/{pid_of(self.ctl, node)}/exe', build.kvd), True)
        wait_for('a healthy cluster', lambda: self.ctl.json('status')['state'] == 'healthy', PATIENCE)
        self.let_them_write()

    def restart(self, node, how, build):
        self.stop(node, how)
        self.start(node, build)

    def verify(self):
        """The released checker of linearizability, sessions and equal replicas."""
        contains(self.ctl.must('verify', '--ops', '300', '--timeout', '10s', seconds=PATIENCE).decode(), 'PASS')

    def levels(self):
        status = self.ctl.json('upgrade', 'status')
        return status['feature_level'], [node['feature_level'] for node in status['nodes']]

    def upgrade(self, old, new):
        self.let_them_write()
        self.restart('n1', signal.SIGTERM, new)
        self.verify()
        self.restart('n1', signal.SIGKILL, old)  # the way back is open until the upgrade is finalized
        self.restart('n2', signal.SIGKILL, new)
        self.restart('n3', signal.SIGTERM, new)
        self.verify()
        self.restart('n1', signal.SIGTERM, new)

    def finalize(self, old, new, level):
        wait_for('all nodes to offer the level', lambda: self.levels() == (RELEASE_LEVEL, [level] * 3), PATIENCE)
        self.ctl.must('upgrade', 'finalize', '--timeout', '30s')
        wait_for('the new level', lambda: self.levels() == (level, [level] * 3), PATIENCE)
        self.let_them_write()
        if level > RELEASE_LEVEL:
            self.verify()
            self.stop('n2', signal.SIGTERM)
            code, _, talk = self.ctl.run('dev', 'start', 'n2', '--dir', self.ctl.dir, KVD=old.kvd)
            equal(code != 0, True)
            contains(talk, f'feature level {level}')
            self.start('n2', new)


def a_cluster_rolls_under_load_and_then_raises_its_feature_level(old, new):
    with new.cluster() as fresh:
        level = fresh.json('upgrade', 'status')['feature_level']
    with old.cluster() as ctl, concurrent.futures.ThreadPoolExecutor() as pool:
        writers = [Writer(ctl, 'released', old.kvctl), Writer(ctl, 'present', new.kvctl)]
        running = [pool.submit(writer.write) for writer in writers]
        try:
            roll = Roll(ctl, writers)
            roll.upgrade(old, new)
            roll.finalize(old, new, level)
        finally:
            for writer in writers:
                writer.stops = True
            for thread in running:
                thread.result()
        for writer in writers:
            writer.check()
        print(f'# feature level {RELEASE_LEVEL} to {level}, {sum(w.rounds for w in writers)} rounds of writes')


if __name__ == '__main__':
    sys.exit(builds.run([a_cluster_rolls_under_load_and_then_raises_its_feature_level]))
