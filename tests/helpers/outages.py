# SPDX-License-Identifier: Apache-2.0
"""Waiting for the stages of an outage at level available, and losing two of five nodes."""

import contextlib
import itertools

from helpers.cluster import wait_for
from helpers.resp import PATIENCE, connect, get

SHOP = '--bucket', 'shop'
HOLD = *SHOP, '--may-hold'


def metric(c, name):
    lines = get(c, 'n1', '/metrics')[1].splitlines()
    return float(dict(line.rsplit(' ', 1) for line in lines)[name])


@contextlib.contextmanager
def selected(c, bucket, node=0):
    with connect(c, node) as r:
        wait_for('the bucket', lambda: r('SELECT', bucket) == '+OK')
        yield r


def until_alone(c):
    wait_for('n1 to be alone', lambda: not c.run('incr', 'probe', *HOLD)[0] and get(c, 'n1')[0] != 200, PATIENCE)


def until_losers(c, count):
    def counted():
        status = c.json('status')
        return status['held_writes'] == 0 and sum(node['held_losers'] for node in status['nodes']) == count
    wait_for(f'{count} losers', counted, PATIENCE)


FIVE, SURVIVORS, LOST = ('n1', 'n2', 'n3', 'n4', 'n5'), ('n1', 'n2', 'n3'), ('n4', 'n5')


def keeps_quorum(c, key):
    """Whether KEY has a quorum without the nodes in LOST."""
    return not set(LOST) <= set(c.json('partition', 'locate', key)['nodes'])


def names_where(pattern, count, condition):
    """The first COUNT names that PATTERN makes of a number, and that meet CONDITION."""
    return list(itertools.islice(filter(condition, map(pattern.format, range(1000))), count))


def lose_two_of_five(c):
    for node in LOST:
        c.kill(node)
    for node in SURVIVORS:
        wait_for(f'{node} to miss them',
                 lambda: '\nkvd_partitions_without_quorum 0\n' not in get(c, node, '/metrics')[1], PATIENCE)
