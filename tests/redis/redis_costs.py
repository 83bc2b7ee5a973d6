# SPDX-License-Identifier: Apache-2.0
"""What commands on several keys store and wait for, on three nodes with two shards each.

usage: redis_costs.py KVCTL KVD      (TAP on stdout)
"""

import sys

import shared_helpers  # noqa: F401
from cluster import Cluster, equal, run_tests, wait_for
from resp import connect
from scan import metric

SIZE = 256 << 10


def large_values(r, name, count):
    keys = [f'{name}{n}' for n in range(count)]
    for key in keys:
        equal(r('SET', key, b'x' * SIZE), '+OK')
    return keys


def values_stored(c):
    """By each node, once no lock is left."""
    wait_for('the unlocks', lambda: metric(c, b'kvd_txn_locks') == 0)
    return metric(c, b'kvd_commit_total{what="bytes"') / c.nodes / SIZE


def a_pipeline_of_deletes_does_not_store_large_values_again(c):
    with connect(c) as r:
        keys = large_values(r, 'page', 24)
        before = values_stored(c)
        equal(r.pipeline([['DEL', key] for key in keys]), [':1'] * len(keys))
        stored = values_stored(c) - before
    assert stored < len(keys) / 2, f'each node stored {stored} values'


TESTS = [a_pipeline_of_deletes_does_not_store_large_values_again]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd)
    cluster.environment.update(KVD_SHARDS='2', KVD_LIMITS_COLLECTION_PAGE_SIZE='4KiB')
    with cluster:
        with connect(cluster) as r:
            wait_for('transactions', lambda: r('MSET', 'a', 1, 'b', 2) == '+OK')
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
