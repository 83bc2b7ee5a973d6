# SPDX-License-Identifier: Apache-2.0
"""Neither a request nor SIGTERM waits for a reader of the log, the audit log, traces or metrics.

usage: stalled_readers.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import http.client
import os
import re
import shutil
import socket
import subprocess
import sys

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import PATIENCE, Connection

DROPPED = 'kvd_log_lines_dropped_total'


def fill(path):
    """Leaves no room in the pipe at PATH, which has a reader."""
    filler = os.open(path, os.O_WRONLY | os.O_NONBLOCK)
    for size in 4096, 1:
        with contextlib.suppress(BlockingIOError):
            while os.write(filler, b'\n' * size):
                pass
    os.close(filler)


class Node(contextlib.ExitStack):
    """A cluster of one, whose standard error is a pipe that nobody reads, and whose collector accepts nothing."""

    def __init__(self, c, name):
        super().__init__()
        self.c, self.dir = c, c.path(name)

    def __enter__(self):
        collector = self.enter_context(socket.create_server(('127.0.0.1', 0)))
        self.log, into = os.pipe()
        self.callback(os.close, self.log)
        os.set_blocking(self.log, False)
        fill(f'/proc/self/fd/{into}')
        settings = {f'KVD_LISTEN_{door}': '127.0.0.1:0' for door in ('CLIENT', 'PEER', 'HTTP', 'REDIS')}
        settings.update(KVD_NODE_DATA_DIR=self.dir, KVD_TRACE_SLOW='0',
                        KVD_TRACE_COLLECTOR=f'127.0.0.1:{collector.getsockname()[1]}')
        self.process = subprocess.Popen([self.c.environment['KVD'], '--dev'], env={**os.environ, **settings},
                                        stderr=into)
        os.close(into)
        self.callback(self.process.wait)
        self.callback(self.process.kill)
        try:
            wait_for('the node', lambda: self.get('/readyz') == 'ready\n', PATIENCE)
        except AssertionError:
            self.close()
            raise
        return self

    def address(self, kind):
        with open(os.path.join(self.dir, 'addresses'), encoding='utf-8') as file:
            return dict(line.split('=') for line in file.read().split())[kind]

    def port(self, kind):
        host, port = self.address(kind).split(':')
        return host, int(port)

    def get(self, path):
        with contextlib.closing(http.client.HTTPConnection(self.address('http'), timeout=10)) as link:
            link.request('GET', path)
            return link.getresponse().read().decode()

    def dropped(self):
        return int(re.search(rf'^{DROPPED} (\d+)', self.get('/metrics'), re.M)[1])

    def kvctl(self, *words):
        return self.c.run(*words, '-e', self.address('client'), '--timeout', '30s')

    def read_until(self, text):
        read = bytearray()

        def found():
            read.extend(os.read(self.log, 1 << 20))
            return text.encode() in read.rpartition(b'\n')[0]
        wait_for(text, found, PATIENCE)
        return read.decode()

    def flood(self):
        """Makes the node log until it drops lines."""
        with Connection(self.port('redis')) as r:
            script = "for i = 1, 10 do redis.log(redis.LOG_WARNING, string.rep('\\1', 500)) end"
            wait_for('dropped lines', lambda: r.pipeline([['EVAL', script, 0]] * 50) and self.dropped(), PATIENCE)

    def stop(self):
        self.process.terminate()
        equal(self.process.wait(PATIENCE), 0)


def a_node_serves_and_counts_what_it_drops(c):
    with Node(c, 'drops') as node, socket.create_connection(node.port('http')) as scraper:
        scraper.sendall(b'GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n' * 500)
        node.flood()
        equal(node.kvctl('put', 'k', 'v', '-c', 'strong')[0], 0)
        dropped = node.dropped()
        lines = [line for line in node.read_until('event=log.dropped').splitlines() if line]
        equal({line[:3] for line in lines[:-1]}, {'ts='})
        contains('\n'.join(lines), 'event=server.started')
        reported = int(re.search(r'event=log.dropped lines=(\d+)', '\n'.join(lines))[1])
        assert dropped <= reported, f'{dropped} lines were counted, and {reported} reported'
        wait_for('the metric', lambda: reported <= node.dropped(), PATIENCE)


def an_act_that_no_file_takes_waits_for_the_log(c):
    with Node(c, 'acts') as node:
        os.makedirs(os.path.join(node.dir, 'audit'), exist_ok=True)
        path = os.path.join(node.dir, 'audit', 'admin.jsonl')
        with contextlib.suppress(FileNotFoundError):
            os.remove(path)
        os.mkdir(path)
        node.flood()
        equal(node.kvctl('bucket', 'create', 'unheard-of')[0], 0)
        node.read_until('\\"name\\":\\"unheard-of\\"')


def sigterm_ends_a_node_whose_readers_all_hang(c):
    with Node(c, 'stops') as node:
        os.makedirs(os.path.join(node.dir, 'audit'), exist_ok=True)
        os.mkfifo(pipe := os.path.join(node.dir, 'audit', 'pipe'))
        node.callback(os.close, os.open(pipe, os.O_RDONLY | os.O_NONBLOCK))
        fill(pipe)
        os.rename(pipe, os.path.join(node.dir, 'audit', 'admin.jsonl'))
        equal([node.kvctl(*words)[0] for words in (('bucket', 'create', 'b'), ('put', 'k', 'v'))], [0, 0])
        node.stop()


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    try:
        return run_tests([a_node_serves_and_counts_what_it_drops, an_act_that_no_file_takes_waits_for_the_log,
                          sigterm_ends_a_node_whose_readers_all_hang], c)
    finally:
        shutil.rmtree(c.base)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
