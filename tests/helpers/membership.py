# SPDX-License-Identifier: Apache-2.0
"""Nodes that join and leave, and the data that must survive it."""

import os
import signal
import subprocess

from helpers.cluster import equal, wait_for

ROWS = {f'key{i}': f'value{i}' for i in range(300)}
PATIENCE = 120


class Node:
    """A kvd of its own beside those of kvctl dev."""

    def __init__(self, cluster, name, extra=''):
        self.dir = cluster.path(name)
        os.makedirs(self.dir)
        self.config = os.path.join(self.dir, 'kvd.yaml')
        with open(self.config, 'w', encoding='utf-8') as file:
            file.write(f'node: {{name: {name}, data_dir: "{self.dir}/data"}}\n'
                       'listen: {client: "127.0.0.1:0", peer: "127.0.0.1:0", http: "off"}\n' + extra)
        self.log = open(os.path.join(self.dir, 'log'), 'ab')
        self.kvd = cluster.environment['KVD']
        self.start()

    def start(self):
        self.process = subprocess.Popen([self.kvd, '--config', self.config], stderr=self.log)

    def peer(self):
        return wait_for('the addresses', self.addresses)['peer']

    def addresses(self):
        path = os.path.join(self.dir, 'data', 'addresses')
        if not os.path.exists(path):
            return None
        with open(path, encoding='utf-8') as file:
            return dict(line.split('=') for line in file.read().split())

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        self.process.wait(60)
        self.log.close()


def load(ctl):
    ctl.must('load', '-', '--format', 'tsv', '--acks', 'all',
             stdin=''.join(f'{k}\t{v}\n' for k, v in ROWS.items()).encode())


def assert_all_there(ctl):
    out = ctl.must('mget', *ROWS, '-c', 'strong', '--timeout', '20s', '-o', 'raw').decode()
    equal(dict(line.split('\t') for line in out.splitlines()), ROWS)


def states(ctl):
    return {node['name']: node['state'] for node in ctl.json('node', 'ls')}


def partitions(ctl):
    return {node['name']: node['partitions'] for node in ctl.json('node', 'ls') if node['state'] == 'normal'}


def commit(ctl):
    code, _, talk = ctl.run('cluster', 'commit', '--wait', seconds=PATIENCE)
    if code != 0:
        raise AssertionError(f'cluster commit ended with {code}: {talk}')
    return talk
