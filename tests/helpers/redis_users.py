# SPDX-License-Identifier: Apache-2.0
"""Logging in on the Redis port."""

from helpers.cluster import equal, wait_for
from helpers.resp import Connection, addresses, connect


def log_in(c, name, node=0):
    redis = Connection(addresses(c)[node])
    equal(redis('AUTH', name, f'{name} secret'), '+OK')
    return redis


def login(c, name, node=0):
    r = connect(c, node)
    wait_for('the login', lambda: r('AUTH', name, f'{name} secret') == '+OK')
    return r
