# SPDX-License-Identifier: Apache-2.0
"""The rows in real stores, by the kinds of schema/stored.h. tests/support/live_rows.h has the bounds."""

import collections
import itertools
import os
import shutil
import subprocess
import time

from helpers.cluster import equal, wait_for
from helpers.resp import PATIENCE

Kind = collections.namedtuple('Kind', 'rows excess counter')
NODES = 'n1', 'n2', 'n3'
SHARDS_MAX = 64
MONTH = 30 * 86400


class Stores:
    """Looks at the stores of the cluster C with the program LIST_KINDS."""

    def __init__(self, c, list_kinds):
        self.c, self.list_kinds, self.looks = c, list_kinds, itertools.count()

    def list(self, data, *words):
        done = subprocess.run([self.list_kinds, data, *map(str, words)], capture_output=True, text=True,
                              errors='replace', timeout=PATIENCE)
        lines = [line.split('\t') for line in done.stdout.splitlines()]
        kinds = {name: Kind(int(rows), int(excess), counter) for name, rows, excess, counter in lines}
        return done.returncode, done.stderr, kinds

    def of_copy(self, store, ended_ms=0, dropped=()):
        """Opening a store changes its files, so this opens a copy."""
        copy = self.c.path('copy')
        shutil.rmtree(copy, ignore_errors=True)
        shutil.copytree(store, os.path.join(copy, 'store'), ignore=shutil.ignore_patterns('BACKUP'))
        code, talk, kinds = self.list(copy, ended_ms, SHARDS_MAX, *dropped)
        equal((code, talk), (0, ''))
        return kinds

    def data_of(self, node):
        return os.path.join(self.c.dir, node, 'data')

    def of_stopped(self, node):
        return self.of_copy(os.path.join(self.data_of(node), 'store'))

    def of_running(self, ended_ms=0, dropped=()):
        """The kinds of each node, from a backup: a restart would tidy up by itself."""
        name = f'look{next(self.looks)}'
        self.c.must('backup', 'create', name, '--timeout', '60s')
        parts = [os.path.join(self.data_of(node), 'backups', name) for node in NODES]
        return [self.of_copy(part, ended_ms, dropped) for part in parts]

    def await_live(self, dropped=(), gone=()):
        """Waits until each store holds what is live, and no row of the kinds GONE. deletes.keep must be short."""
        ended_ms = int(time.time() * 1000)

        def at_rest():
            nodes = self.of_running(ended_ms, dropped)
            for kinds in nodes:
                equal({name: k for name, k in kinds.items() if k.excess or (name in gone and k.rows)}, {})
            return nodes
        return wait_for('stores that hold what is live', at_rest, PATIENCE)


def refill_cache(r, keys, turns):
    """Ends the TTLs of KEYS early, in each way, three times for each turn. They have a TTL afterwards."""
    for turn in range(turns):
        ttl = MONTH + turn
        for name, *more in [('SET', 'v'), ('EXPIRE', ttl), ('DEL',), ('SETEX', ttl + 1000, 'v'),
                            ('EXPIRE', 2 * ttl), ('PERSIST',), ('EXPIRE', ttl + 2000)]:
            equal(set(r.pipeline([(name, key, *more) for key in keys])) - {'+OK', ':1'}, set())
