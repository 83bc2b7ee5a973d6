# SPDX-License-Identifier: Apache-2.0
"""Clients that keep running while their cluster is lost and restored at one of its addresses.

usage: replaced.py KVCTL KVD
"""

import contextlib
import os
import shutil
import socket
import subprocess
import sys

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for

PATIENCE = 120
LOST, UNAVAILABLE, REFUSED = 4, 5, 11


class Running:
    """A kvctl in the background, with its output in a file."""

    def __init__(self, c, stack, name, *words):
        self.path = c.path(name)
        with open(self.path, 'wb') as file:
            self.process = subprocess.Popen([c.kvctl, *words], env=c.environment, stdout=file, stderr=file)
        stack.callback(self.process.wait)
        stack.callback(self.process.kill)

    def output(self):
        with open(self.path, encoding='utf-8') as file:
            return file.read()

    def wait_for(self, text):
        wait_for(f'{text!r} in {self.path}', lambda: text in self.output(), PATIENCE)
        return self


def start_empty(c, stack, node):
    """Starts an empty node at NODE's client address. Returns its addresses by name."""
    with open(os.path.join(c.dir, node, 'data', 'addresses'), encoding='utf-8') as file:
        client = dict(line.strip().split('=') for line in file)['client']
    data, config = c.path(f'new-{node}'), c.path(f'new-{node}.yaml')
    with open(config, 'w', encoding='utf-8') as file:
        file.write(f'node: {{name: {node}, data_dir: {data}}}\n'
                   f'listen: {{client: "{client}", peer: "127.0.0.1:0", http: "off", redis: "127.0.0.1:0"}}\n')
    process = subprocess.Popen([c.environment['KVD'], '--config', config], stderr=subprocess.DEVNULL)
    stack.callback(process.wait)
    stack.callback(process.kill)

    def addresses():
        with open(os.path.join(data, 'addresses'), encoding='utf-8') as file:
            return dict(line.strip().split('=') for line in file)
    return process, wait_for('the empty node to listen', addresses, PATIENCE)


def form(c, addresses):
    there = '-e', addresses['client']
    c.must('cluster', 'init', addresses['peer'], '--partitions', '16', *there, '--timeout', '30s')
    wait_for('the new cluster', lambda: c.must('put', 'probe', '1', '-c', 'strong', *there), PATIENCE)


def every_client_ends_and_says_why(kvctl, kvd):
    with Cluster(kvctl, kvd) as c, contextlib.ExitStack() as stack:
        c.must('put', 'config/mode', 'old', '-c', 'strong', '--timeout', '30s')
        c.must('backup', 'create', 'b', '--timeout', '30s')
        for node in 'n1', 'n2', 'n3':
            shutil.copytree(os.path.join(c.dir, node, 'data', 'backups', 'b'), os.path.join(c.path('copies'), node))
        session = '--session-file', c.path('session'), '--timeout', '30s'
        c.must('put', 'config/lost', 'x', *session)
        waiter = Running(c, stack, 'waiter', 'get', 'absent', '--newer-than', 'none')
        watcher = Running(c, stack, 'watcher', 'watch', 'config/', '--initial', '--cursor-file', c.path('cursor'))
        top = Running(c, stack, 'top', 'top', '--count', '1000', '-o', 'jsonl')
        watcher.wait_for('synced')
        top.wait_for('verdict')
        holder = Running(c, stack, 'holder', 'lock', 'job', '--ttl', '60s', '--timeout', '10s', '-o', 'jsonl')
        holder.wait_for('fence')
        candidate = Running(c, stack, 'candidate', 'elect', 'job', 'me', '--timeout', '10s').wait_for('waiting')

        for node in 'n1', 'n2', 'n3':
            c.kill(node)
        _, new = start_empty(c, stack, 'n2')
        watcher.wait_for('no node can serve the watch')
        equal(watcher.process.poll(), None)  # an empty node may be about to replace one of a cluster that returns
        form(c, new)
        c.must('backup', 'restore', c.path('copies'), '--yes', '-e', new['client'], '--timeout', '30s')

        for client in waiter, watcher, top, candidate, holder:
            code = LOST if client is holder else REFUSED
            equal((client.path, client.process.wait(PATIENCE)), (client.path, code))
            contains(client.output(), 'the cluster was restored or replaced')
        resumed = c.must('watch', 'config/', '--cursor-file', c.path('cursor'), '--limit', '1', '-e', new['client'])
        equal([line.split()[0] for line in resumed.decode().splitlines()][:2], ['resync', 'put'])
        code, _, talk = c.run('get', 'config/lost', *session, '-e', new['client'])
        equal(code, UNAVAILABLE)
        contains(talk, 'start a new session if the cluster was restored')


def another_cluster_at_one_address_ends_nothing_while_the_own_responds(kvctl, kvd):
    with Cluster(kvctl, kvd) as c, contextlib.ExitStack() as stack:
        watcher = Running(c, stack, 'watcher', 'watch', 'k', '--timeout', '30s').wait_for('waiting for changes')
        c.kill('n1')
        node, new = start_empty(c, stack, 'n1')
        form(c, new)
        own = [address for address in c.environment['KVCTL_ENDPOINTS'].split(',') if address != new['client']]
        for name, address in zip(('n2', 'n3'), reversed(own)):
            c.kill(name)
            c.start(name)
            wait_for('a write', lambda: c.must('put', f'k-{name}', 'v', '-c', 'strong', '-e', address), PATIENCE)
            watcher.wait_for(f'k-{name}')

        # A Redis subscriber's connection ends with its node, and its client library subscribes again.
        host, port = new['redis'].split(':')
        with socket.create_connection((host, int(port)), timeout=PATIENCE) as subscriber:
            subscriber.sendall(b'SUBSCRIBE __keyspace@0__:k\r\n')
            replies = subscriber.makefile('rb')
            equal([replies.readline() for _ in range(6)][-1], b':1\r\n')
            node.kill()
            with contextlib.suppress(ConnectionResetError):
                equal(replies.read(), b'')


if __name__ == '__main__':
    sys.exit(run_tests([every_client_ends_and_says_why,
                        another_cluster_at_one_address_ends_nothing_while_the_own_responds], *sys.argv[1:3]))
