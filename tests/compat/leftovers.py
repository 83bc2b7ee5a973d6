# SPDX-License-Identifier: Apache-2.0
"""Stale due rows and open transactions are on disk at an upgrade, at a rollback and after the finalize.

usage: leftovers.py CACHE BUILD
"""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import re
import signal
import sys

import builds
from builds import PATIENCE, pid_of
from held_data import DUE_LEVEL
from helpers.claims import claim
from helpers.cluster import equal, pause, wait_for
from helpers.resp import connect
from helpers.store_rows import MONTH, NODES, Stores, refill_cache
from roll import end_node, start_node

CACHED = [f'cached/{n}' for n in range(100)]
WRITERS, GROUP_SIZE, TURNS, CRASHES_MAX = 8, 10, 12, 10


class Story:
    def __init__(self, ctl, old, new):
        self.ctl, self.build = ctl, old
        self.stores = Stores(ctl, os.path.join(new.build, 'tests/cluster/list_kinds'))
        self.numbers, self.acknowledged = itertools.count(1), [0] * WRITERS
        ctl.must('config', 'set', 'deletes.keep', '2s', '--timeout', '30s')

    @staticmethod
    def group(writer):
        return [f'group/{writer}/{n}' for n in range(GROUP_SIZE)]

    def write(self, writer):
        """Gives all keys of a group the same rising number, until the node is gone."""
        with contextlib.suppress(OSError), connect(self.ctl, writer % len(NODES)) as r:
            for number in self.numbers:
                reply = r('MSET', *(word for key in self.group(writer) for word in (key, number)))
                if reply is None:
                    return
                if reply == '+OK':
                    self.acknowledged[writer] = number

    def crash_under_load(self):
        began = next(self.numbers)
        with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
            writers = pool.map(self.write, range(WRITERS))
            try:
                wait_for('transactions', lambda: min(self.acknowledged) > began, PATIENCE)
                for node in NODES:
                    pause(pid_of(self.ctl, node))
            finally:
                for node in NODES:
                    end_node(self.ctl, node, signal.SIGKILL)
            list(writers)

    def start(self, build):
        self.build = build
        for node in NODES:
            start_node(self.ctl, node, build)
        wait_for('a healthy cluster', lambda: self.ctl.json('status')['state'] == 'healthy', PATIENCE)

    def set_shards(self, count):
        for node in NODES:
            path = pathlib.Path(self.ctl.dir, node, 'kvd.yaml')
            path.write_text(re.sub(r'(?m)^shards:.*\n', '', path.read_text()) + f'shards: {count}\n')

    def leave_rows_and_locks(self):
        """Ends all nodes, and returns the kinds of one that has locked keys."""
        with connect(self.ctl) as r:
            refill_cache(r, CACHED, TURNS)
        for _ in range(CRASHES_MAX):
            self.crash_under_load()
            for kinds in map(self.stores.of_stopped, NODES):
                if kinds['key'].excess:
                    print(f'# {kinds["key"].excess} locks and {kinds["due index"].rows} due rows are on disk')
                    return kinds
            self.start(self.build)
        raise AssertionError('no crash has left a lock')

    def check(self):
        """No request meets the locks, so only the search after a start can end them."""
        def is_unlocked():
            return not any(kinds['key'].excess or kinds['transaction'].excess for kinds in self.stores.of_running())
        wait_for('the end of all transactions', is_unlocked, PATIENCE)

        with connect(self.ctl) as r:
            for writer, number in enumerate(self.acknowledged):
                values = set(r('MGET', *self.group(writer)))
                equal(len(values), 1)
                claim(int(min(values)), '>=', number)
            ttls = r.pipeline([('TTL', key) for key in CACHED])
            equal([ttl for ttl in ttls if not MONTH < int(ttl[1:]) < 2 * MONTH], [])

    def await_pruning(self):
        left = self.stores.await_live()[0]['due index'].rows
        print(f'# {left} due rows are left')
        claim(left, '>', len(CACHED))


@builds.at_levels(DUE_LEVEL, below=DUE_LEVEL + 1)
def stale_rows_go_and_open_transactions_end_through_an_upgrade_and_a_rollback(old, new):
    with old.cluster() as ctl:
        story = Story(ctl, old, new)

        claim(story.leave_rows_and_locks()['due index'].excess, '>', 0)
        story.start(new)
        story.check()
        story.await_pruning()

        equal(story.leave_rows_and_locks()['unfinished keys'].rows, 0)
        story.start(old)
        story.check()

        story.leave_rows_and_locks()
        story.set_shards(8)
        story.start(new)
        wait_for('the finalize', lambda: ctl.run('upgrade', 'finalize', '--timeout', '30s')[0] == 0, PATIENCE)
        story.check()
        story.await_pruning()

        # A journal is closed after that time.
        ctl.must('config', 'set', 'deletes.keep', '4h', '--timeout', '30s')
        claim(story.leave_rows_and_locks()['unfinished keys'].rows, '>', 0)
        story.set_shards(3)
        story.start(new)
        story.check()


if __name__ == '__main__':
    sys.exit(builds.run([stale_rows_go_and_open_transactions_end_through_an_upgrade_and_a_rollback]))
