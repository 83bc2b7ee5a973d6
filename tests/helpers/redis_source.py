# SPDX-License-Identifier: Apache-2.0
"""A redis-server to load from, and kvctl load --follow."""

import contextlib
import itertools
import signal
import socket
import subprocess

from helpers.archive_tools import PATIENCE, SLOW, Background
from helpers.certificates import CA, KEY, certify, openssl
from helpers.cluster import equal, wait_for
from helpers.resp import REDIS_SERVER, Connection, addresses

TICKS = itertools.count()


def free_port():
    with socket.create_server(('127.0.0.1', 0)) as server:
        return server.getsockname()[1]


@contextlib.contextmanager
def redis_server(c, *flags, port=None):
    """Yields a connection to a new server, and its address."""
    port = port or free_port()
    words = ['redis-server', '--bind', '127.0.0.1', '--port', str(port), '--save', '', '--dir', c.base, *flags]
    with subprocess.Popen(words, executable=REDIS_SERVER, stdout=subprocess.DEVNULL) as server:
        try:
            with wait_for('redis-server', lambda: Connection(('127.0.0.1', port))) as connection:
                yield connection, f'127.0.0.1:{port}'
        finally:
            server.kill()


@contextlib.contextmanager
def tls_server(c, *flags):
    """Yields a plain connection, the port with TLS, and the parameters of a URL for it."""
    port, ca, cert, key = free_port(), c.path('ca.pem'), c.path('all.pem'), c.path('all.key')
    openssl('req', '-x509', *KEY, *CA, '-keyout', c.path('ca.key'), '-out', ca)
    certify(c, 1)
    with redis_server(c, '--tls-port', str(port), '--tls-ca-cert-file', ca, '--tls-cert-file', cert,
                      '--tls-key-file', key, *flags) as (source, _):
        yield source, port, f'?ssl_ca_certs={ca}&ssl_certfile={cert}&ssl_keyfile={key}'


@contextlib.contextmanager
def follow(c, url, *flags):
    with Background(c, 'load', url, '--follow', *SLOW, *flags) as follower:
        follower.says('behind Redis')
        yield follower


def await_round(c, follower, source, database):
    """The round that brings the second tick began after all that came before the first was copied."""
    with Connection(addresses(c)[0]) as r:
        for each in r, source:
            each('SELECT', database)
        for tick in b'%d' % next(TICKS), b'%d' % next(TICKS):
            source('SET', 'tick', tick)
            follower.until('a round', lambda t=tick: r('GET', 'tick') == t)


def switch(follower, code=0):
    follower.process.send_signal(signal.SIGINT)
    equal((follower.process.wait(PATIENCE), follower.talk()), (code, follower.talk()))
    return follower.marks()
