# SPDX-License-Identifier: Apache-2.0
"""
One side of a row: a server and what was measured of it over all its turns.

RocksDB flushes and compacts in threads of its own, seldom and then much: during the other side's turn, too, and above all in slices that count as
disturbed. So their CPU time and all bytes written are taken over the whole row, and only the rest from the slices that are kept.
"""

import time
from typing import Any

import machine
import slices
from servers import Kvd

IDLE_US = 50000  # of CPU a second that a process without requests may take
REST_SECONDS_MAX = 180
RECLAIM_SECONDS = 35  # after writes, until a node has begun to compact their garbage
QUIET_SECONDS = 3  # are enough for a server without such garbage
GARBAGE_BYTES_MIN = 16 << 20  # written by a cluster since its last rest
COMPACTED_FILES_MIN = 32  # that go at once when a node's data is compacted; its small tables have fewer

written_at_rest: dict[tuple[str, int], int] = {}  # by a server's directory and first process


def has_garbage(server: Any) -> bool:
    """Whether SERVER is a kvd that has taken writes since its last rest."""
    pids = server.pids()
    return isinstance(server, Kvd) and machine.written_bytes(pids) - written_at_rest.get((server.dir, pids[0]), 0) >= GARBAGE_BYTES_MIN


def let_rest(plan, *servers):
    """Waits until SERVERS have done what puts have left to do, compactions above all."""
    pids = [pid for server in servers for pid in server.pids()]
    meter, end = machine.CpuMeter(pids), min(time.monotonic() + REST_SECONDS_MAX, plan.deadline)
    last_us, quiet = meter.read_us(), 0
    seconds = plan.rest_seconds if any(map(has_garbage, servers)) else min(plan.rest_seconds, QUIET_SECONDS)
    while quiet < seconds and time.monotonic() < end:
        time.sleep(1)
        now_us = meter.read_us()
        quiet = quiet + 1 if now_us - last_us < IDLE_US * len(pids) else 0
        last_us = now_us
    if quiet >= RECLAIM_SECONDS:
        written_at_rest.update({(server.dir, server.pids()[0]): machine.written_bytes(server.pids()) for server in servers})


class Side:
    """COUNT: operations so far; COMPACTIONS: of its data that have ended, by node; empty for a server that does not tell."""

    def __init__(self, server):
        self.server, self.slices, self.syncs, self.count = server, [], [], 0
        self.background = machine.CpuMeter(server.pids(), named=slices.BACKGROUND_THREADS)
        self.background_before_us = self.background.read_us()
        self.written_before = machine.written_bytes(self.background.pids)
        self.tables = server.tables()
        self.compactions = [0] * len(self.tables)

    def count_compactions(self):
        before, self.tables = self.tables, self.server.tables()
        for node, files in enumerate(before):
            self.compactions[node] += len(files - self.tables[node]) >= COMPACTED_FILES_MIN

    def lacks(self, puts):
        """Whether it has fewer than PUTS, or a node has not compacted yet; that is waited for half as many puts more."""
        self.count_compactions()
        return self.count < (puts if all(self.compactions) else 1.5 * puts)

    def run(self, load, bystanders):
        got, whole = slices.take(self.server, load, bystanders)
        self.slices += got
        self.count += whole['count']
        if whole['syncs_per_op'] is not None:
            self.syncs.append(whole['syncs_per_op'])
        self.count_compactions()

    def run_unpaired(self, load: list[str]) -> None:
        """Counts only for flushes, compactions and bytes written."""
        self.count += slices.take(self.server, load, ())[1]['count']

    def summary(self):
        self.count_compactions()
        result = slices.summary(self.slices)
        background_us = (self.background.read_us() - self.background_before_us) / self.count
        written = machine.written_bytes(self.background.pids) - self.written_before
        return {**result, 'bytes_per_op': max(written, 0) / self.count, 'cpu_us': result['cpu_us'] - result['background_us'] + background_us, 'background_us': background_us,
                'count': self.count, 'compactions': sum(self.compactions) if self.compactions else None,
                'syncs_per_op': sum(self.syncs) / len(self.syncs) if self.syncs else None}
