# SPDX-License-Identifier: Apache-2.0
"""A store of keys with TTLs is upgraded, rolled back and upgraded again, under load and with derived writes held.

usage: expiring.py CACHE BUILD      KV_COMPAT_KEYS sets the number of keys
"""

import contextlib
import itertools
import json
import signal
import sys
import time

import builds
from builds import KEYS, PATIENCE
from held_data import DERIVED_LEVEL, DUE_LEVEL, NODES, SLOW, UNAVAILABLE, assert_derived, derive, open_shop, stored
from helpers.archive_tools import pause_briefly
from helpers.claims import claim
from helpers.cluster import equal, wait_for
from helpers.resp import Connection, addresses, get
from roll import Roll, Writer, end_node, start_node, writing

DAY_MS = 86400 * 1000
CLOCK_ERROR_MS = 1000  # more than the clock of a cluster may be ahead
BEGAN = time.monotonic()


def note(text):
    print(f'# {time.monotonic() - BEGAN:.0f} s: {text}', flush=True)


def now_ms():
    return int(time.time() * 1000)


def value_of(key):
    """Large enough that its expiry writes a tombstone."""
    return key.ljust(100, '.')


class Keys:
    """A key for each of TTLS_MS in BUCKET, and the expiry that the release gave it."""

    def __init__(self, ctl, bucket, ttls_ms):
        self.ctl, self.bucket = ctl, bucket
        ttls = {f'key/{n}': ttl for n, ttl in enumerate(ttls_ms)}
        rows = ''.join(f'{key}\t{value_of(key)}\t{ttl}\n' for key, ttl in ttls.items())
        began = now_ms()
        ctl.must('load', '-', '--bucket', bucket, '--format', 'tsv', '--ttl-column', 'yes', '-c', 'strong', *SLOW,
                 stdin=rows.encode(), seconds=PATIENCE)

        def expiries():
            found = {row['key']: row.get('expires_ms') for row in self.export('--raw', '--replica', 'n1')}
            return found.keys() == ttls.keys() and found
        # On a slow machine, the first keys have expired already.
        given = wait_for('the keys', expiries, PATIENCE)
        self.expiries = {key: at or began + ttls[key] for key, at in given.items()}
        ended = now_ms() + CLOCK_ERROR_MS
        equal([key for key, at in self.expiries.items() if not began <= at - ttls[key] <= ended][:10], [])
        for node in NODES[1:]:
            wait_for(f'the keys on {node}', lambda: self.on(node), PATIENCE)

    def export(self, *flags):
        out = self.ctl.must('export', '--bucket', self.bucket, '--prefix', 'key/', *flags, *SLOW, seconds=PATIENCE)
        return map(json.loads, out.splitlines())

    def live(self, *flags):
        """The keys of an export that have values. Those must be right, and none may be gone early."""
        found = set()
        for row in self.export(*flags):
            if not row.get('tombstone'):
                found.add(row['key'])
                equal(row['value'], value_of(row['key']))
                if '--raw' in flags:
                    equal((row['key'], row['expires_ms']), (row['key'], self.expiries[row['key']]))
        ended = now_ms() + CLOCK_ERROR_MS
        equal([key for key in self.expiries.keys() - found if self.expiries[key] > ended][:10], [])
        return found

    def on(self, node):
        """A raw export neither repairs nor expires anything."""
        return self.live('--raw', '--replica', node)

    def watch_some_expire(self):
        began = now_ms()
        coming = sorted(at for at in self.expiries.values() if at > began)
        until = coming[len(self.expiries) // 100]
        wait_for('their time', lambda: now_ms() > until, PATIENCE)
        for node in NODES:
            wait_for(f'tombstones on {node}', lambda: min(map(self.expiries.get, self.on(node))) > until, PATIENCE)
        note(f'{coming.index(until) + 1} more keys have expired unread')


def ladder(count):
    """TTLs from ten seconds to three hours, so that some are about to end however long the test has taken."""
    return [int(10000 * 1000 ** (n / count)) for n in range(count)]


class Shopper:
    """One client that increments new keys at level available, through one node after the other."""

    def __init__(self, ctl):
        self.ctl, self.stops, self.rounds, self.counted = ctl, False, 0, {}

    def write(self):
        ports = addresses(self.ctl)
        for n in itertools.takewhile(lambda _: not self.stops, itertools.count(1)):
            with contextlib.suppress(OSError), Connection(ports[n % len(ports)]) as r:
                if r('SELECT', 'shop') == '+OK' and (r('INCRBY', f'count/{n}', n) or '').startswith(':'):
                    self.counted[f'count/{n}'] = str(n)
                    self.rounds += 1
            pause_briefly()

    def check(self):
        def all_are_there():
            equal(self.counted.items() - stored(self.ctl, 'shop', 'count/').items(), set())
            return True
        wait_for('every acknowledged increment', all_are_there, PATIENCE)


class Story(Roll):
    def __init__(self, ctl, old, new):
        self.shopper, self.turn, self.build = Shopper(ctl), 0, old
        super().__init__(ctl, [self.shopper, Writer(ctl, 'released', old.kvctl), Writer(ctl, 'present', new.kvctl)])
        open_shop(ctl)
        for bucket in 'lasting', 'brief':
            ctl.must('bucket', 'create', bucket, *SLOW)
        ttls = range(DAY_MS, DAY_MS + KEYS)
        self.keys = [Keys(ctl, 'shop', ttls[:KEYS // 10]), Keys(ctl, 'lasting', ttls[KEYS // 10:])]
        self.brief = Keys(ctl, 'brief', ladder(max(KEYS // 20, 500)))
        note(f'{KEYS} keys are loaded')

    def change_to(self, build, holders):
        """n1 is left alone and holds writes as each of HOLDERS. It lands them as BUILD, and the others follow."""
        for node in NODES:
            end_node(self.ctl, node, signal.SIGKILL)
        for holder in holders:
            start_node(self.ctl, 'n1', holder)
            self.turn += 1
            derive(self.ctl, self.turn)
            Roll(self.ctl, [self.shopper]).let_them_write()
            wait_for('held writes', lambda: self.ctl.json('status', codes=(UNAVAILABLE,))['held_writes'], PATIENCE)
            end_node(self.ctl, 'n1', signal.SIGKILL)
        for node in NODES[1:]:
            start_node(self.ctl, node, self.build)
        self.let_them_write()
        self.start('n1', build)
        wait_for('the derived writes', self.have_landed, PATIENCE)
        self.restart('n2', signal.SIGTERM, build)
        self.restart('n3', signal.SIGKILL, build)
        self.build = build

    def have_landed(self):
        return assert_derived(self.ctl, self.turn, b'%d' % (self.turn + 1))

    def check(self, when):
        equal(self.have_landed(), True)
        for keys, node in itertools.product([*self.keys, self.brief], NODES):
            keys.on(node)
        note(f'each replica has every key and TTL {when}')

    def is_indexed(self):
        return all('kvd_due_index_building 0' in get(self.ctl, node, '/metrics')[1].splitlines() for node in NODES)


@builds.at_levels(DERIVED_LEVEL, below=DUE_LEVEL)
def keys_keep_their_ttls_through_an_upgrade_and_a_rollback_and_expire_by_the_due_index(old, new):
    with old.cluster() as ctl:
        story = Story(ctl, old, new)
        with writing(story.writers):
            story.let_them_write()
            story.change_to(new, holders=[old])
            story.check('after the upgrade')
            story.change_to(old, holders=[old, new])
            story.check('after the rollback')
            for node in NODES:
                story.restart(node, signal.SIGTERM, new)
            level = story.levels()[1][0]
            claim(level, '>=', DUE_LEVEL)
            story.finalize(old, new, level)
            wait_for('the due index', story.is_indexed, PATIENCE)
            note('the due index is built')
            # After a restart, a node knows of expiries only from that index.
            for node in NODES:
                story.restart(node, signal.SIGTERM, new)
            story.brief.watch_some_expire()
            equal(story.is_indexed(), True)
            story.check('after the finalize')
            equal(sum(len(keys.live('-c', 'strong')) for keys in story.keys), KEYS)
        note(f'{sum(writer.rounds for writer in story.writers)} rounds of writes are all there')


if __name__ == '__main__':
    sys.exit(builds.run([keys_keep_their_ttls_through_an_upgrade_and_a_rollback_and_expire_by_the_due_index]))
