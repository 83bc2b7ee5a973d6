# SPDX-License-Identifier: Apache-2.0
"""Five nodes that fail while Redis commands are in flight."""

import contextlib
import itertools
import os
import signal
import threading

from helpers.cluster import SEVERAL_SHARDS, Cluster, pause, wait_for
from helpers.node_state import pid_of
from helpers.resp import PATIENCE, connect, together

NODES = ['n1', 'n2', 'n3', 'n4', 'n5']


def revive(c, *nodes):
    for node in nodes:
        c.start(node)
    wait_for('a healthy cluster', lambda: c.json('status')['state'] == 'healthy', PATIENCE)


def kill_with_writes_in_flight(c, victim):
    """While the others stand still, the victim cannot finish what n1 sends it."""
    others = [pid_of(c, node) for node in NODES[1:] if node != victim]
    try:
        for pid in others:
            pause(pid)
        c.kill(victim)
    finally:
        for pid in others:
            os.kill(pid, signal.SIGCONT)


def during(faults, clients):
    """Each client is a generator. All take further steps before, between and after the faults."""
    steps, done = [0] * len(clients), threading.Event()

    def work(index):
        try:
            with contextlib.closing(clients[index]):
                for _ in itertools.takewhile(lambda _: not done.is_set(), clients[index]):
                    steps[index] += 1
        finally:
            steps[index] = float('inf')

    def disturb():
        try:
            for fault in [*faults, done.set]:
                goals = [count + 3 for count in steps]
                wait_for('progress', lambda goals=goals: all(a >= b for a, b in zip(steps, goals)), PATIENCE)
                fault()
        finally:
            done.set()
    together([*(lambda i=i: work(i) for i in range(len(clients))), disturb])


@contextlib.contextmanager
def five_nodes(kvctl, kvd):
    c = Cluster(kvctl, kvd, nodes=len(NODES))
    c.environment['KVD_SHARDS'] = SEVERAL_SHARDS
    with c:
        for node in range(len(NODES)):
            with connect(c, node) as r:
                wait_for('transactions', lambda r=r: r('MSET', 'a', 1, 'b', 2) == '+OK')
        yield c
