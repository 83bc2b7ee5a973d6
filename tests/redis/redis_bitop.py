# SPDX-License-Identifier: Apache-2.0
"""Writes of very large bitmaps. The nodes store hundreds of MiB within one deadline, so this runs alone.

usage: redis_bitop.py KVCTL KVD      (TAP on stdout)
"""

import functools
import sys

from helpers.cluster import Cluster, equal, run_tests
from helpers.metrics import metric
from helpers.resp import connect, together


def a_week_of_the_largest_bitmaps_can_be_combined(c):
    days, bits = [f'day{n}' for n in range(7)], 8 * (8 << 20)
    with connect(c) as r:
        for n, day in enumerate(days):
            equal(r('SETBIT', day, bits - 1 - n, 1), ':0')
        for operation, count in ('OR', 7), ('AND', 0):
            equal([r('BITOP', operation, 'week', *days), r('BITCOUNT', 'week')], [f':{bits // 8}', f':{count}'])


def writers_of_a_large_string_share_commits_and_lose_nothing(c):
    size, clients, stored = 5_000_000, 24, b'kvd_commit_total{what="bytes"'

    def write(number):
        with connect(c, number % 3) as r:
            return [r('SETBIT', 'busy', 8 * (number * 100_000 + n), 1) for n in range(2)]
    with connect(c) as r:
        r('SETRANGE', 'busy', size - 1, b'\0')
        before = metric(c, stored)
        equal(together([lambda n=n: write(n) for n in range(clients)]), [[':0'] * 2] * clients)
        copies = (metric(c, stored) - before) / size / 3
        equal(r('BITCOUNT', 'busy'), f':{2 * clients}')
    assert copies < 2 * clients, f'each node stored it {copies} times'


def on_a_new_cluster(test):
    """So that no test waits for the compactions of another."""
    @functools.wraps(test)
    def run(*programs):
        with Cluster(*programs) as cluster:
            test(cluster)
    return run


if __name__ == '__main__':
    sys.exit(run_tests([on_a_new_cluster(writers_of_a_large_string_share_commits_and_lose_nothing),
                        on_a_new_cluster(a_week_of_the_largest_bitmaps_can_be_combined)], *sys.argv[1:]))
