# SPDX-License-Identifier: Apache-2.0
"""Every opcode, Redis command and HTTP route keeps arriving while a node goes through all its states.

usage: life_cycle.py KVCTL KVD OPCODES_H      (TAP on stdout)
"""

import collections
import concurrent.futures
import contextlib
import http.client
import socket
import struct
import sys
import threading
import time

from helpers.cluster import equal, run_tests, wait_for
from helpers.every_request import KEYLESS, SCRIPT, fields_of, opcodes, pipelines
from helpers.nodes import Nodes
from helpers.resp import PATIENCE, Connection, address_of, encode, get
from helpers.wire import CLIENT, PEER, Wire

ROUTES = ['/', '/cluster.json', '/healthz', '/metrics', '/ok-to-stop', '/readyz', '/status.json',
          '/readyz?level=strong&writes=1']
FORMS = ['client list', 'client info', 'config get *', 'script flush', f'script load {SCRIPT}', 'slowlog get',
         'info all', 'hello 3', 'auth nobody', 'sentinel masters', 'wait 0 1', 'kv.consistency strong']
FINALIZE = {4: 11}  # a change that disturbs none of the test's own
RESET_ON_CLOSE = struct.pack('ii', 1, 0)  # so that waiting commands do not pile up
DATABASES = 0, 1  # the first one is created on demand, and the second one is named on demand
BATCH = 64        # connections at once
LINGER = 0.05     # seconds, for which their requests may be in flight


class Traffic:
    """Sends all requests to a node in rounds. Each has its own connection, so none waits for another."""

    def __init__(self, c, node):
        self.c, self.node, self.since = c, node, time.monotonic()
        self.done, self.rounds = threading.Event(), collections.Counter()
        self.ports = {port: address_of(c, node, port) for port in ('client', 'peer', 'redis')}
        with Connection(self.ports['redis']) as redis:
            keyless = [[form.split()] for form in [*KEYLESS, *FORMS]]
            self.commands = [b''.join(encode(*words) for words in [['SELECT', database], *commands])
                             for database in DATABASES
                             for commands in [*pipelines(redis, database, set()), *keyless]]
        self.senders = self.redis, self.patient, self.native, self.http
        self.pool = concurrent.futures.ThreadPoolExecutor(len(self.senders))

    def __enter__(self):
        self.futures = [self.pool.submit(self.repeat, send) for send in self.senders]
        return self

    def __exit__(self, *_):
        self.done.set()
        self.pool.shutdown()
        for future in self.futures:
            future.result()

    def linger(self):
        """The longer a step takes, the thinner the traffic gets, so that it cannot starve a slow node."""
        self.done.wait(min(LINGER + (time.monotonic() - self.since) / 50, 1))

    def repeat(self, send):
        while not self.done.wait(LINGER):
            with contextlib.suppress(OSError, struct.error, http.client.HTTPException):  # the node may be away
                send()
                self.rounds[send] += 1

    def redis(self):
        for first in range(0, len(self.commands), BATCH):
            with contextlib.ExitStack() as stack:
                for command in self.commands[first:first + BATCH]:
                    link = stack.enter_context(socket.create_connection(self.ports['redis'], PATIENCE))
                    link.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, RESET_ON_CLOSE)
                    link.sendall(command)
                stack.enter_context(Connection(self.ports['redis']))('PING')  # a slow node sets the pace
                self.linger()

    def patient(self):
        """Waits for the replies, so that the node's own retries span the changes of its state."""
        with contextlib.ExitStack() as stack:
            links = [stack.enter_context(Connection(self.ports['redis'])) for _ in range(8)]
            for i, link in enumerate(links):
                command = ('EVAL', SCRIPT, 1, 'k') if i % 2 else ('INCR', 'views')
                link.socket.sendall(encode('SELECT', i // 4) + encode(*command))
            for link in links * 2:
                link.read()

    def native(self):
        with contextlib.ExitStack() as stack:
            for name, number, body, _ in opcodes():
                for port, kind in ('client', CLIENT), ('peer', PEER):
                    link = stack.enter_context(contextlib.closing(Wire('%s:%d' % self.ports[port], kind)))
                    link.send(number, FINALIZE if body == 'CHANGE' else fields_of(name, body, 0))
            self.linger()

    def http(self):
        for route in ROUTES:
            get(self.c, self.node, route)

    def survives(self, state):
        """Waits until the node has got every request in its present state."""
        process, before = self.c.processes[self.node], self.rounds.copy()
        self.since = time.monotonic()
        wait_for(f'all requests while {state}', lambda: process.poll() is not None or all(
            self.rounds[send] >= before[send] + 2 for send in (self.redis, self.native, self.http)), PATIENCE)
        equal((state, process.poll()), (state, None))
        self.since = time.monotonic()


def a_node_founds_a_cluster(c):
    c.start('n1')
    with Traffic(c, 'n1') as traffic:
        traffic.survives('empty')
        c.form('n1')
        traffic.survives('a founder')


def a_node_joins_restarts_and_leaves(c):
    c.start('n2')
    with Traffic(c, 'n2') as traffic:
        traffic.survives('empty')
        c.run('node', 'add', c.address('n2', 'peer'), '--timeout', '50s')
        traffic.survives('staged')
        c.retry('cluster', 'pause')
        c.retry('cluster', 'commit')
        traffic.survives('joining')
        c.retry('cluster', 'resume')
        wait_for('the moves', lambda: [n['state'] for n in c.json('node', 'ls')] == ['normal'] * 2, PATIENCE)
        traffic.survives('a member')
        for node in 'n1', 'n2':
            c.processes[node].terminate()
            equal(c.exit_code(node), 0)
        c.start('n2')
        traffic.survives('starting alone')
        c.start('n1')
        c.retry('cluster', 'pause')
        c.retry('node', 'remove', 'n2')
        c.retry('cluster', 'commit')
        traffic.survives('leaving')
        c.retry('cluster', 'resume')
        equal(c.exit_code('n2'), 0)


if __name__ == '__main__':
    with Nodes(*sys.argv[1:3]) as cluster:
        if run_tests([a_node_founds_a_cluster, a_node_joins_restarts_and_leaves], cluster):
            sys.exit(1)  # which also prints the logs
