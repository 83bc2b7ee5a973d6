# SPDX-License-Identifier: Apache-2.0
"""A cluster rolls from the last release to the present build, back and forth under load, and loses nothing.

The load includes logins, transactions, watches, collections and new buckets.

usage: rolling.py CACHE BUILD
"""

import contextlib
import itertools
import json
import random
import signal
import sys

import bank
import builds
from helpers.archive_tools import pause_briefly
from helpers.claims import claim
from helpers.cluster import contains, equal
from helpers.resp import Connection, addresses
from roll import IN_DOUBT, Roll, Writer, end_node, start_node, writing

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


def assert_the_release_refuses(ctl, old, new, level):
    """It leaves the directory of n2 intact. The other nodes are down, so no repair can hide a loss."""
    def records():
        return sorted(ctl.must('export', '--raw', '--replica', 'n2').splitlines())

    for node in 'n1', 'n3':
        end_node(ctl, node, signal.SIGTERM)
    before = records()
    claim(len(before), '>', len(bank.ACCOUNTS))
    end_node(ctl, 'n2', signal.SIGTERM)

    code, _, talk = ctl.run('dev', 'start', 'n2', '--dir', ctl.dir, KVD=old.kvd)
    claim(code, '!=', 0)
    contains(talk, f'feature level {level}')

    start_node(ctl, 'n2', new)
    equal(records(), before)


def a_cluster_rolls_under_load_and_then_raises_its_feature_level(old, new):
    clients = {'released': old.kvctl, 'present': new.kvctl}
    with old.cluster() as ctl:
        writers = [Writer(ctl, *client) for client in clients.items()]
        bank.found(ctl)
        writers += [*(Teller(ctl, *client) for client in clients.items()), Collector(ctl)]
        roll = Roll(ctl, writers)
        roll.buckets = []

        with contextlib.ExitStack() as stack:
            watchers = [stack.enter_context(bank.Watcher(ctl, *client)) for client in clients.items()]
            with writing(writers):
                roll.upgrade(old, new)
                level = roll.finalize(old)
                roll.verify()
            for watcher in watchers:
                watcher.wait_until_it_shows(bank.audit(ctl))
        print(f'# feature level {old.level} to {level}, {sum(w.rounds for w in writers)} rounds of writes')

        if level > old.level:
            assert_the_release_refuses(ctl, old, new, level)


if __name__ == '__main__':
    sys.exit(builds.run([a_cluster_rolls_under_load_and_then_raises_its_feature_level]))
