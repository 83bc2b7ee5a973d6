# SPDX-License-Identifier: Apache-2.0
"""Nodes that a test starts and configures one by one, on loopback."""

import contextlib
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys

from helpers.cluster import SEVERAL_SHARDS, Cluster, wait_for
from helpers.resp import PATIENCE, address_of


class Nodes(Cluster):
    """Starts no node by itself, and kills all on leaving. The directories are laid out like those of kvctl dev."""

    def __enter__(self):
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        self.processes = {}
        return self

    def __exit__(self, failure, *_):
        for node in list(self.processes):
            self.kill(node)
            if failure:
                print(f'{node}: {self.log(node)[-4000:]}', file=sys.stderr)
        shutil.rmtree(self.base)

    def data(self, node):
        return pathlib.Path(self.dir, node, 'data')

    def log(self, node):
        return pathlib.Path(self.dir, node, 'log').read_text()

    def address(self, node, port='client'):
        return '%s:%d' % address_of(self, node, port)

    def start(self, node, *flags, **variables):
        """A node that starts again has its earlier ports, and a new log. A variable that is None is not set."""
        os.makedirs(self.data(node).parent, exist_ok=True)
        own = {f'KVD_LISTEN_{port}': '127.0.0.1:0' for port in ('CLIENT', 'PEER', 'HTTP', 'REDIS')}
        own.update(KVD_NODE_NAME=node, KVD_NODE_DATA_DIR=str(self.data(node)), KVD_SHARDS=SEVERAL_SHARDS)
        environment = {**self.environment, **own, **variables}
        with open(self.data(node).parent / 'log', 'wb') as log:
            process = subprocess.Popen([self.environment['KVD'], *flags], stderr=log, cwd=self.base,
                                       env={name: text for name, text in environment.items() if text is not None})
        self.processes[node] = process
        wait_for(f'{node} to start', lambda: 'server.started' in self.log(node) or process.poll() is not None,
                 PATIENCE)

    def kill(self, node):
        process = self.processes.pop(node)
        process.kill()
        process.wait()

    def exit_code(self, node):
        return self.processes[node].wait(PATIENCE)

    def retry(self, *words):
        """The output of kvctl, once it succeeds."""
        return wait_for(f'{words} to succeed', lambda: [self.must(*words)], PATIENCE)[0]

    def form(self, *nodes, **variables):
        """Starts those that do not run yet. kvctl gets the first one as its endpoint."""
        for node in nodes:
            if node not in self.processes:
                self.start(node, **variables)
        self.environment['KVCTL_ENDPOINTS'] = self.address(nodes[0])
        self.must('cluster', 'init', *(self.address(node, 'peer') for node in nodes), '--partitions', '16',
                  '--timeout', '50s')
        self.retry('put', 'formed', 'yes', '--acks', 'all')


@contextlib.contextmanager
def closed_port():
    """An address that refuses connections."""
    with socket.socket() as door:
        door.bind(('127.0.0.1', 0))
        yield '%s:%d' % door.getsockname()
