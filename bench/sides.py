# SPDX-License-Identifier: Apache-2.0
"""
One side of a comparison: a server and what was measured of it over all its turns.

RocksDB flushes and compacts in threads of its own, seldom and then much: during another side's turn, too, and above all in slices that count as
disturbed. So their CPU time is taken over the whole comparison, and only the rest from the slices that are kept.
"""

import time
from typing import Any

import machine
import slices

IDLE_US = 50000  # of CPU a second that a process without requests may take
REST_SECONDS_MAX = 180
RECLAIM_SECONDS = 35  # after writes, until a node has begun to compact their garbage
QUIET_SECONDS = 3  # are enough for a server without such garbage


def let_rest(seconds: int, *servers: Any) -> None:
    """Waits until SERVERS have been idle for so many SECONDS in a row."""
    pids = [pid for server in servers for pid in server.pids()]
    meter, end = machine.CpuMeter(pids), time.monotonic() + REST_SECONDS_MAX
    last_us, quiet = meter.read_us(), 0
    while quiet < seconds and time.monotonic() < end:
        time.sleep(1)
        now_us = meter.read_us()
        quiet = quiet + 1 if now_us - last_us < IDLE_US * len(pids) else 0
        last_us = now_us


class Side:
    def __init__(self, server: Any) -> None:
        self.server = server
        self.slices: list[slices.Slice] = []
        self.count = 0  # operations so far
        self.background = machine.CpuMeter(server.pids(), named=slices.BACKGROUND_THREADS)
        self.background_before_us = self.background.read_us()

    def run(self, load: list[str], bystanders: list[int]) -> None:
        got, count = slices.take(self.server, load, bystanders)
        self.slices += got
        self.count += count

    def summary(self) -> dict[str, float]:
        result = slices.summary(self.slices)
        background_us = (self.background.read_us() - self.background_before_us) / self.count
        return {**result, 'cpu_us': result['cpu_us'] - result['background_us'] + background_us, 'background_us': background_us}
