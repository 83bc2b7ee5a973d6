# SPDX-License-Identifier: Apache-2.0
"""Held writes outlive an upgrade and a rollback of their holder under load.

usage: held.py CACHE BUILD
"""

import itertools
import signal
import sys

import builds
from builds import PATIENCE
from helpers.cluster import equal, wait_for
from helpers.resp import Connection, addresses
from roll import Roll, Writer, end_node, start_node, writing

NODES = 'n1', 'n2', 'n3'
BUCKETS = 'ordinary', 'bank', 'redis'
ANY, SLOW = ('--acks', 'any'), ('--timeout', '30s')
UNAVAILABLE = 5
PUTS, TTL_S = 200, 3600


def stored(ctl, bucket, prefix):
    return {row['key']: row['value'] for row in ctl.json('scan', prefix, '--bucket', bucket, '-c', 'strong', *SLOW)}


class AnyWriter(Writer):
    """One client whose puts go on during the outages, so that its node stops in the middle of them."""

    def write(self):
        for number in itertools.takewhile(lambda _: not self.stops, itertools.count()):
            if self.ask('put', f'{self.name}/{number}', str(number), '--bucket', 'bank', *ANY)[0] == 0:
                self.present[f'{self.name}/{number}'] = str(number)
                self.rounds += 1

    def check(self):
        wait_for('every acknowledged put',
                 lambda: self.present.items() <= stored(self.ctl, 'bank', f'{self.name}/').items(), PATIENCE)


class Outage:
    """Kills all nodes but HOLDER, and makes that hold puts and deletes in each kind of bucket."""

    def __init__(self, ctl, holder, name):
        self.ctl, self.holder, self.prefix = ctl, holder, f'{name}/'
        self.others = [node for node in NODES if node != holder]
        self.expected = {f'{name}/{n}': f'held {n}' for n in range(PUTS)}
        self.session, ended = f'session of {name}', f'ended session of {name}'
        self.sessions = 'MGET', self.session, ended
        equal(self.redis(*(['SET', key, 'old', 'EX', 10 * TTL_S] for key in (self.session, ended))), ['+OK'] * 2)
        self.everywhere('mput', f'{name}/0', 'old', f'{name}/deleted', 'old', '-c', 'strong')
        for node in self.others:
            ctl.kill(node)
        self.everywhere('mput', *itertools.chain(*self.expected.items()), *ANY)
        self.everywhere('del', f'{name}/deleted', *ANY)
        replies = self.redis(['KV.CONSISTENCY', 'eventual', 'any'], ['SET', self.session, 'held', 'EX', TTL_S],
                             ['DEL', ended])
        equal([reply[0] for reply in replies], ['+', '+', ':'])
        self.assert_held()

    def everywhere(self, *words):
        return [self.ctl.must(*words, '--bucket', bucket, *SLOW) for bucket in BUCKETS]

    def redis(self, *commands):
        with Connection(addresses(self.ctl)[NODES.index(self.holder)]) as r:
            r.socket.settimeout(PATIENCE)
            return r.pipeline(commands)

    def assert_held(self):
        """A replica stores an eventual write itself, so only the two buckets with strong writes count."""
        least = 2 * (PUTS + 1) + 2
        wait_for('the held writes',
                 lambda: self.ctl.json('status', codes=(UNAVAILABLE,))['held_writes'] >= least, PATIENCE)
        equal(self.everywhere('get', self.prefix + '0', '-c', 'eventual'), [b'held 0'] * len(BUCKETS))

    def write_past_the_holder(self):
        """These are later than the held writes of their keys, so they win."""
        self.everywhere('put', self.prefix + '1', 'later', '-c', 'strong')
        self.everywhere('del', self.prefix + '2', '-c', 'strong')
        self.expected[self.prefix + '1'] = 'later'
        del self.expected[self.prefix + '2']

    def assert_landed(self):
        def all_are_there():
            for bucket in BUCKETS:
                equal(stored(self.ctl, bucket, self.prefix), self.expected)
            values, ttl = self.redis(self.sessions, ['TTL', self.session])
            equal(values, [b'held', '$-1'])
            return 0 < int(ttl[1:]) <= TTL_S
        wait_for(f'the writes of {self.prefix}', all_are_there, PATIENCE)


def create_buckets(ctl):
    ctl.must('bucket', 'create', 'ordinary', *SLOW)
    ctl.must('bucket', 'create', 'bank', '--strong-writes', *ANY, *SLOW)


def every_node_changes_its_release_with_held_writes_on_disk(old, new):
    steps = [('n1', signal.SIGTERM, new), ('n1', signal.SIGKILL, old), ('n2', signal.SIGKILL, new),
             ('n3', signal.SIGTERM, new), ('n1', signal.SIGKILL, new)]
    running, outages = dict.fromkeys(NODES, old), []
    with old.cluster() as ctl:
        create_buckets(ctl)
        writers = [Writer(ctl, 'quorum', old.kvctl), AnyWriter(ctl, 'released', old.kvctl),
                   AnyWriter(ctl, 'present', new.kvctl)]
        roll = Roll(ctl, writers)
        with writing(writers):
            for number, (holder, how, build) in enumerate(steps):
                outage = Outage(ctl, holder, f'step{number}')
                outages.append(outage)
                end_node(ctl, holder, how)
                running[holder] = build
                start_node(ctl, holder, build)
                outage.assert_held()
                end_node(ctl, holder, how)
                for node in outage.others:
                    start_node(ctl, node, running[node])
                roll.let_them_write()
                outage.write_past_the_holder()
                roll.start(holder, build)
                outage.assert_landed()
            roll.finalize(old)
        for outage in outages:
            outage.assert_landed()


if __name__ == '__main__':
    sys.exit(builds.run([every_node_changes_its_release_with_held_writes_on_disk]))
