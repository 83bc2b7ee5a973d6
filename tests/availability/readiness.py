# SPDX-License-Identifier: Apache-2.0
"""/readyz and the stop check, with nodes that their peers cannot reach at first.

usage: readiness.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import http.client
import json
import shutil
import socket
import subprocess
import sys
import threading

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for

PATIENCE = 90


def carry(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    for end in source, target:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


class Node:
    """Its peers reach it through a relay, which stands for a DNS name."""

    def __init__(self, c, name, shards):
        self.c, self.name, self.reachable, self.process = c, name, True, None
        self.relay = socket.create_server(('127.0.0.1', 0))
        self.peer = f'127.0.0.1:{self.relay.getsockname()[1]}'
        with open(c.path(name + '.yaml'), 'w', encoding='utf-8') as file:
            file.write(f'node: {{name: {name}, data_dir: "{c.path(name)}"}}\nshards: {shards}\n'
                       f'advertise: {{peer: "{self.peer}"}}\n'
                       'listen: {client: "127.0.0.1:0", peer: "127.0.0.1:0", http: "127.0.0.1:0"}\n')
        threading.Thread(target=self.serve, daemon=True).start()

    def address(self, kind):
        with open(self.c.path(self.name + '/addresses'), encoding='utf-8') as file:
            return dict(line.split('=') for line in file.read().split())[kind]

    def serve(self):
        while True:
            near = self.relay.accept()[0]
            try:
                if not self.reachable:
                    raise OSError
                far = socket.create_connection(tuple(self.address('peer').split(':')))
            except OSError:
                near.close()
                continue
            for source, target in (near, far), (far, near):
                source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=carry, args=(source, target), daemon=True).start()

    def start(self):
        self.process = subprocess.Popen([self.c.environment['KVD'], '--config', self.c.path(self.name + '.yaml')],
                                        stderr=subprocess.DEVNULL)
        self.wait('/healthz')

    def stop(self):
        self.process.terminate()
        self.process.wait(PATIENCE)

    def get(self, path):
        with contextlib.closing(http.client.HTTPConnection(self.address('http'), timeout=PATIENCE)) as link:
            link.request('GET', path)
            answer = link.getresponse()
            return answer.status, answer.read().decode()

    def wait(self, path, code=200):
        wait_for(f'{code} from {path} of {self.name}', lambda: self.get(path)[0] == code, PATIENCE)

    def wait_until_alone(self):
        def alone():
            status = json.loads(self.get('/status.json')[1])
            return status['node']['ready'] and status['verdict']['state'] == 'quorum_lost'
        wait_for(f'{self.name} to hear nobody', alone, PATIENCE)


def a_rolling_restart_that_trusts_readyz_fails_no_strong_put(c, nodes):
    codes, done = [], threading.Event()

    def write():
        while not done.wait(0.1):
            codes.append(c.run('put', 'k', 'v', '-c', 'strong', '--timeout', '20s')[::2])

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for node in nodes:
            node.stop()
            node.reachable = False
            node.start()
            node.wait_until_alone()
            code, text = node.get('/readyz')
            equal(code, 503)
            contains(text, 'waiting until its peers can reach it')
            equal([other.get('/ok-to-stop')[0] for other in nodes if other is not node], [503, 503])
            node.reachable = True
            node.wait('/readyz')
    finally:
        done.set()
        writer.join()
    equal(set(codes), {(0, '')})


def a_node_is_ok_to_stop_only_while_the_others_are_a_quorum(c, nodes):
    for node in nodes:
        node.wait('/ok-to-stop')
    wait_for('kvctl to agree', lambda: c.must('node', 'ok-to-stop', 'n1') == b'n1 is ok to stop\n', PATIENCE)
    nodes[2].stop()
    nodes[0].wait('/ok-to-stop', 503)
    told = c.json('node', 'ok-to-stop', 'n1', codes=(5,))
    equal((told['ok_to_stop'], told['partitions_at_risk']), (False, 16))
    contains(told['words'], 'n3')
    wait_for('the node that is down', lambda: c.json('node', 'ok-to-stop', 'n3')['ok_to_stop'], PATIENCE)
    equal(c.run('node', 'ok-to-stop', 'n9')[0], 2)


def a_node_that_is_cut_off_later_stays_ready(c, nodes):
    nodes[1].stop()
    nodes[0].wait_until_alone()
    equal(nodes[0].get('/readyz'), (200, 'ready\n'))
    equal(nodes[0].get('/readyz?writes=1'), (503, '16 of 16 partitions have no quorum\n'))


def a_node_that_restarts_alone_is_ready_for_eventual_requests_only(c, nodes):
    nodes[0].stop()
    nodes[0].start()
    nodes[0].wait('/readyz?level=eventual')
    c.must('put', 'alone', 'v', '--acks', 'any', '--timeout', '20s')
    codes = {'level=available': 200, 'level=eventual&writes=1': 200, '': 503, 'level=strong': 503, 'writes=1': 503,
             'writes=yes': 400}
    equal({query: nodes[0].get('/readyz?' + query)[0] for query in codes}, codes)


def a_cluster_that_restarts_is_ready_with_a_quorum(c, nodes):
    nodes[0].stop()
    for node in nodes[:2]:
        node.start()
    for node in nodes[:2]:
        node.wait('/readyz')
    c.must('put', 'k', 'v', '-c', 'strong', '--timeout', '20s')


def one_node_alone_is_ready_and_never_ok_to_stop(c, nodes):
    nodes.append(alone := Node(c, 'alone', 1))
    alone.start()
    equal(alone.get('/ok-to-stop')[0], 200)
    c.must('cluster', 'init', '--partitions', '16', alone.peer, '-e', alone.address('client'))
    alone.wait('/readyz')
    contains(alone.get('/ok-to-stop')[1], 'the replication factor is 1')


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    nodes = [Node(c, f'n{i}', shards) for i, shards in ((1, 1), (2, 2), (3, 1))]
    try:
        for node in nodes:
            node.start()
        c.environment['KVCTL_ENDPOINTS'] = ','.join(node.address('client') for node in nodes)
        c.must('cluster', 'init', '--partitions', '16', *(node.peer for node in nodes))
        for node in nodes:
            node.wait('/readyz')
        return run_tests([a_rolling_restart_that_trusts_readyz_fails_no_strong_put,
                          a_node_is_ok_to_stop_only_while_the_others_are_a_quorum,
                          a_node_that_is_cut_off_later_stays_ready,
                          a_node_that_restarts_alone_is_ready_for_eventual_requests_only,
                          a_cluster_that_restarts_is_ready_with_a_quorum,
                          one_node_alone_is_ready_and_never_ok_to_stop], c, nodes)
    finally:
        for node in nodes:
            if node.process:
                node.process.kill()
                node.process.wait()
        shutil.rmtree(c.base)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
