# SPDX-License-Identifier: Apache-2.0
"""Clients that are blocked on the Redis port."""

import contextlib

from helpers.cluster import wait_for
from helpers.resp import connect, encode


def blocked(r):
    return int(r('INFO', 'clients').split(b'blocked_clients:')[1].split()[0])


@contextlib.contextmanager
def waiting(c, node, *command):
    with connect(c, node) as r, connect(c, node) as observer:
        before = blocked(observer)
        r.socket.sendall(encode(*command))
        wait_for('the client to block', lambda: blocked(observer) > before)
        yield r
