# SPDX-License-Identifier: Apache-2.0
"""A minimal client of the Redis protocol that keeps the type of every reply, for exact comparisons."""

import os
import socket

PATIENCE = 120  # seconds
# redis-server is this program of redis-tools under another name. Its own package would start a service.
REDIS_SERVER = 'redis-check-rdb'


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
