# SPDX-License-Identifier: Apache-2.0
"""BITOP on bitmaps of the largest size. The nodes store hundreds of MiB within one deadline, so this runs alone.

usage: redis_bitop.py KVCTL KVD      (TAP on stdout)
"""

import sys

import shared_helpers  # noqa: F401
from cluster import Cluster, equal, run_tests
from resp import connect


def a_week_of_the_largest_bitmaps_can_be_combined(c):
    days, bits = [f'day{n}' for n in range(7)], 8 * (8 << 20)
    with connect(c) as r:
        for n, day in enumerate(days):
            equal(r('SETBIT', day, bits - 1 - n, 1), ':0')
        for operation, count in ('OR', 7), ('AND', 0):
            equal([r('BITOP', operation, 'week', *days), r('BITCOUNT', 'week')], [f':{bits // 8}', f':{count}'])


if __name__ == '__main__':
    with Cluster(*sys.argv[1:]) as cluster:
        sys.exit(run_tests([a_week_of_the_largest_bitmaps_can_be_combined], cluster))
