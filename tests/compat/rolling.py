# SPDX-License-Identifier: Apache-2.0
"""A cluster rolls from a release to the present build under load, and loses nothing that it acknowledged.

Where the release has them, the load includes logins, transactions, watches, collections and new buckets.

usage: rolling.py CACHE BUILD
"""

import contextlib
import itertools
import json
import random
import sys

import bank
import builds
from builds import CATALOG_LEVEL
from helpers.archive_tools import pause_briefly
from helpers.archives import USAGE
from helpers.claims import claim
from helpers.cluster import contains, equal, wait_for
from helpers.resp import Connection, addresses
from roll import IN_DOUBT, Roll, Writer, writing

PASSING = 5, 6, 7, IN_DOUBT  # exit codes that a restart may cause


class Teller(Writer):
    """One client that transfers money in transactions, as a user who may do nothing else."""

    def __init__(self, ctl, name, kvctl):
        super().__init__(ctl, name, kvctl)
        self.ctl.environment = {**ctl.environment, **bank.login(ctl, 'teller')}
        self.committed, self.failures = [], set()

    def write(self):
        rng = random.Random(self.name)
        while not self.stops:
            code, out = self.ask('txn', bank.transfer(rng, self.name), '-o', 'json')
            if code == 0:
                self.committed.append(json.loads(out)['id'])
            self.doubts += code == IN_DOUBT
            self.rounds += code == 0
            self.failures |= {code} - {0, *PASSING}

    def check(self):
        equal(self.failures, set())
        count = int(bank.audit(self.ctl)[bank.counter(self.name)])
        claim(len(self.committed), '<=', count, '<=', len(self.committed) + self.doubts)
        for request in self.committed[::max(len(self.committed) // 10, 1)]:
            equal(self.ask('outcome', request), (0, b'committed\n'))


class Collector:
    """One client that adds to a collection of each type, through the Redis port of one node after the other."""

    def __init__(self, ctl):
        self.ports, self.stops, self.rounds, self.added = addresses(ctl), False, 0, []
        self.login = ['AUTH', 'root', bank.password('root')]

    def write(self):
        for n in itertools.takewhile(lambda _: not self.stops, itertools.count()):
            adds = ['HSET', 'hash', n, 'x' * 500], ['SADD', 'set', n], ['ZADD', 'zset', n, n], ['RPUSH', 'list', n]
            with contextlib.suppress(OSError), Connection(self.ports[n % len(self.ports)]) as r:
                replies = r.pipeline([self.login, *adds])[1:]  # None from a node that was killed meanwhile
                if all(reply and reply.startswith(':') for reply in replies):
                    self.added.append(b'%d' % n)
                    self.rounds += 1
            pause_briefly()

    def check(self):
        with Connection(self.ports[0]) as r:
            equal(r(*self.login), '+OK')
            for read in ['HKEYS', 'hash'], ['SMEMBERS', 'set'], ['ZRANGE', 'zset', 0, -1]:
                equal(set(self.added) - set(r(*read)), set())
            equal([item for item in r('LRANGE', 'list', 0, -1) if item in self.added], self.added)


def a_cluster_rolls_under_load_and_then_raises_its_feature_level(old, new):
    with new.cluster() as fresh:
        level = fresh.json('upgrade', 'status')['feature_level']
    clients = {'released': old.kvctl, 'present': new.kvctl}
    with old.cluster() as ctl, contextlib.ExitStack() as stack:
        writers, watchers = [Writer(ctl, *client) for client in clients.items()], []
        roll = Roll(ctl, writers)
        if old.level >= CATALOG_LEVEL:
            bank.found(ctl)
            writers += [Teller(ctl, *client) for client in clients.items()]
            watchers = [stack.enter_context(bank.Watcher(ctl, *client)) for client in clients.items()]
            roll.buckets = []
        if old.level >= builds.ARCHIVE_LEVEL:
            writers.append(Collector(ctl))
        with writing(writers):
            roll.upgrade(old, new)
            roll.finalize(old, new, level)
        for watcher in watchers:
            watcher.wait_until_it_shows(bank.audit(ctl))
        print(f'# feature level {old.level} to {level}, {sum(w.rounds for w in writers)} rounds of writes')


@builds.at_levels(10, below=11)
def replies_are_refused_until_the_finalize_and_then_leave_released_clients_working(old, new):
    def assert_refused(why):
        for words in ('get', 'k'), ('scan',), ('bucket', 'set', 'b'):
            code, _, talk = ctl.run(*words, '--replies', 'majority', '--timeout', '30s')
            contains(talk, why)
            equal(code, USAGE)

    with old.cluster() as ctl:
        ctl.must('bucket', 'create', 'b', '--timeout', '30s')
        ctl.kvctl = new.kvctl
        assert_refused('too old for replies')

        for node in 'n1', 'n2', 'n3':
            builds.restart(ctl, node, new)
        assert_refused('replies needs feature level 11')

        wait_for('the finalize', lambda: ctl.run('upgrade', 'finalize')[0] == 0, builds.PATIENCE)
        wait_for('the default', lambda: ctl.must('bucket', 'set', 'b', '--replies', 'all') is not None)
        ctl.kvctl = old.kvctl
        ctl.must('bucket', 'set', 'b', '--acks', 'majority', '--timeout', '30s')
        ctl.must('put', 'k', 'v', '--bucket', 'b', '--timeout', '30s')
        equal(ctl.must('get', 'k', '--bucket', 'b', '--timeout', '30s'), b'v')
        ctl.kvctl = new.kvctl
        equal({row['name']: row.get('replies') for row in ctl.json('bucket', 'ls')}['b'], 'all')


if __name__ == '__main__':
    sys.exit(builds.run([a_cluster_rolls_under_load_and_then_raises_its_feature_level,
                         replies_are_refused_until_the_finalize_and_then_leave_released_clients_working]))
