# SPDX-License-Identifier: Apache-2.0
"""A minimal client of the Redis protocol that keeps the type of every reply, and what its users share."""

import contextlib
import http.client
import importlib
import os
import socket
import threading

from helpers.cluster import Skipped, wait_for

PATIENCE = 120  # seconds
# redis-server is this program of redis-tools under another name. Its own package would start a service.
REDIS_SERVER = 'redis-check-rdb'
STRONG = '/readyz?level=strong'


def encode(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b'*%d\r\n' % len(words) + b''.join(b'$%d\r\n%s\r\n' % (len(word), word) for word in words)


def addresses(cluster):
    with open(os.path.join(cluster.dir, 'redis'), encoding='utf-8') as file:
        return [(host, int(port)) for host, port in (line.split(':') for line in file)]


class Members(list):
    """A set of RESP3."""


class Connection:
    """A reply is bytes for a bulk string, a list for an array, and otherwise its line, such as '+OK'."""

    def __init__(self, address, tls=None):
        """ADDRESS is (host, port), or the path of a Unix socket. TLS is an ssl.SSLContext."""
        self.socket = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
        self.socket.settimeout(PATIENCE)
        self.socket.connect(address)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=address[0])
        self.file = self.socket.makefile('rb')

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def read(self):
        """The next reply, or None if the connection has ended."""
        line = self.file.readline()
        kind, rest = line[:1], line[1:-2]
        if not line:
            return None
        if kind in b'$=' and rest != b'-1':
            return self.file.read(int(rest) + 2)[:-2]
        if kind in b'*~' and rest != b'-1':
            return (Members if kind == b'~' else list)(self.read() for _ in range(int(rest)))
        if kind == b'%':
            return {self.read(): self.read() for _ in range(int(rest))}
        return line[:-2].decode('latin-1')

    def pipeline(self, commands):
        """Sends all commands before it reads any reply."""
        self.socket.sendall(b''.join(encode(*command) for command in commands))
        return [self.read() for _ in commands]

    def __call__(self, *words):
        return self.pipeline([words])[0]


def connect(c, node=0):
    return Connection(addresses(c)[node])


def together(workers):
    """Runs the functions in threads, and returns their results."""
    results = [None] * len(workers)

    def work(index):
        try:
            results[index] = workers[index]()
        except Exception as error:
            results[index] = error
    threads = [threading.Thread(target=work, args=(i,)) for i in range(len(workers))]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for result in results:
        if isinstance(result, Exception):
            raise result
    return results


def address_of(c, node, port):
    with open(os.path.join(c.dir, node, 'data', 'addresses'), encoding='utf-8') as file:
        host, number = dict(line.split('=') for line in file.read().split())[port].split(':')
    return host, int(number)


def get(c, node, path=STRONG):
    with contextlib.closing(http.client.HTTPConnection(*address_of(c, node, 'http'), timeout=PATIENCE)) as link:
        link.request('GET', path)
        answer = link.getresponse()
        return answer.status, answer.read().decode()


def assert_trees_match_records(c, nodes):
    """Has idle nodes scrub their records, which must not find a wrong leaf in a Merkle tree."""
    def metric(node, name):
        return sum(float(line.split()[-1]) for line in get(c, node, '/metrics')[1].splitlines()
                   if line.startswith(f'kvd_{name} '))
    wait_for('the trees', lambda: all(metric(n, 'keys') and not metric(n, 'aae_trees_building') for n in nodes),
             PATIENCE)
    goals = {node: metric(node, 'scrubbed_records_total') + metric(node, 'keys') for node in nodes}
    c.must('repair', 'run', '--scrub', '--timeout', '30s')
    for node, goal in goals.items():
        wait_for(f'the scrub of {node}', lambda: metric(node, 'scrubbed_records_total') >= goal, PATIENCE)
        assert metric(node, 'tree_leaves_mended_total') == 0, f'{node} had a wrong tree'


def redo_log_page(link, number):
    """Of a standby; empty if absent. Page 0 is the anchor, which is all zeros until the log is committed."""
    page = link('GET', b'\xff\xffkvd.page:%032x' % number)
    return page if isinstance(page, bytes) else b''


def wait_until_serving(c, nodes):
    wait_for('nodes that serve', lambda: all(get(c, node)[0] == 200 for node in nodes), PATIENCE)


def module(name):
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError as why:
        raise Skipped(f'the Python module {name} is not installed') from why
