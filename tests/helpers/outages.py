# SPDX-License-Identifier: Apache-2.0
"""Waiting for the stages of an outage at level available."""

import contextlib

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
