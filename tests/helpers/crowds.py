# SPDX-License-Identifier: Apache-2.0
"""Crowds of clients, drawn at random: what they ask for, over which protocol, and how badly they behave."""

import contextlib
import socket
import time
from typing import NamedTuple

from helpers import wire
from helpers.cluster import wait_for
from helpers.resp import encode

VALUE_SIZES = 1, 3000, 100_000, 1_000_000, 8_000_000
WIDTH_MAX = 5000
REQUEST_SIZE_MAX = 15_000_000
SLOW_SIZE = 30_000  # that a slow client moves in one turn
TURN_SECONDS = 0.05
PUT_STEP, READ_STEP = {1: 3, 5: 2}, {1: 2}

MANNERS = 'eager', 'reads slowly', 'never reads', 'sends slowly', 'falls silent', 'goes away'


class Crowd(NamedTuple):
    kind: str
    width: int  # keys
    size: int  # of each value
    depth: int  # requests that a client sends at once
    manner: str
    cut: float  # the part of those that it sends before it falls silent or goes away
    count: int


def stored_key(size, number):
    """Of the keys that a test stores first: WIDTH_MAX with one byte, and one for each other size."""
    return b'stored.%d.%d' % (size, number if size == 1 else 0)


def stored_keys(crowd):
    return [stored_key(crowd.size, number) for number in range(crowd.width)]


def own_keys(crowd, client):
    return [b'own.%d.%d' % (client, number) for number in range(crowd.width)]


def long_names(crowd, client):
    return [key.ljust(min(crowd.size, 1000), b'.') for key in own_keys(crowd, client)]


def native_txn(step, keys, size):
    steps = b''.join(wire.pack({39: wire.pack({**step, 3: key, 4: size})}) for key in keys)
    return wire.frame(wire.TXN, wire.pack({5: wire.STRONG}) + steps, bytes(size * len(keys)))


def native_each(opcode, keys, fields=None, value=b''):
    return b''.join(wire.frame(opcode, wire.pack({wire.KEY: key, **(fields or {})}), value) for key in keys)


def sets(crowd, client):
    return b''.join(encode('SET', key, bytes(crowd.size)) for key in own_keys(crowd, client))


def mset(crowd, client):
    return encode('MSET', *(word for key in own_keys(crowd, client) for word in (key, bytes(crowd.size))))


KINDS = {
    'GET': lambda crowd, client: b''.join(encode('GET', key) for key in stored_keys(crowd)),
    'SET': sets,
    'MGET': lambda crowd, client: encode('MGET', *stored_keys(crowd)),
    'eventual MGET': lambda crowd, client: encode('KV.WITH', 'eventual', 'MGET', *stored_keys(crowd)),
    'MSET': mset,
    'EXEC': lambda crowd, client: encode('MULTI') + sets(crowd, client) + encode('EXEC'),
    'open MULTI': lambda crowd, client: encode('MULTI') + sets(crowd, client),
    'WATCH': lambda crowd, client: encode('WATCH', *long_names(crowd, client)),
    'BLPOP': lambda crowd, client: encode('BLPOP', *(b'list' + name for name in long_names(crowd, client)), 0),
    'SUBSCRIBE': lambda crowd, client: encode('SUBSCRIBE', 'news', *long_names(crowd, client)),
    'PUBLISH': lambda crowd, client: encode('PUBLISH', 'news', bytes(crowd.size)),
    'native get': lambda crowd, client: native_each(wire.GET, stored_keys(crowd)),
    'native put': lambda crowd, client: native_each(wire.PUT, own_keys(crowd, client), value=bytes(crowd.size)),
    'native wait': lambda crowd, client: native_each(wire.WAIT, long_names(crowd, -client), {wire.DEADLINE: 4000}),
    'native reads': lambda crowd, client: native_txn(READ_STEP, stored_keys(crowd), 0),
    'native writes': lambda crowd, client: native_txn(PUT_STEP, own_keys(crowd, client), crowd.size),
}


def draw_crowd(rng):
    width = rng.choice([1, 100, WIDTH_MAX])
    size = rng.choice([size for size in VALUE_SIZES if width * size <= REQUEST_SIZE_MAX])
    return Crowd(rng.choice(list(KINDS)), width, size, rng.choice([1, 1, 30]), rng.choice(MANNERS),
                 rng.choice([0.003, 0.5, 0.99, 1]), rng.choice([16, 100, 400]))


class Client:
    """Sends its requests again and again, and drops the replies. It comes back when its connection has ended."""

    def __init__(self, crowd, address, greeting, request):
        self.crowd, self.address, self.greeting, self.request = crowd, address, greeting, memoryview(request)
        self.link = None

    def close(self):
        if self.link:
            self.link.close()
        self.link = None

    def open(self):
        self.link = socket.create_connection(self.address)
        self.link.sendall(self.greeting)
        self.link.setblocking(False)
        self.sent, self.until = 0, len(self.request) * self.crowd.depth
        if self.crowd.manner in ('falls silent', 'goes away'):
            self.until = max(int(self.until * self.crowd.cut), 1)

    def send(self):
        at = self.sent % len(self.request)
        size = min(self.until - self.sent, SLOW_SIZE if self.crowd.manner == 'sends slowly' else len(self.request))
        self.sent += self.link.send(self.request[at:at + size])

    def receive(self, room):
        if not self.link.recv_into(room, SLOW_SIZE if self.crowd.manner == 'reads slowly' else len(room)):
            raise ConnectionError
        if self.sent == self.until and self.crowd.manner != 'falls silent':
            self.until += len(self.request) * self.crowd.depth

    def take_turn(self, room):
        try:
            if not self.link:
                self.open()
            with contextlib.suppress(BlockingIOError):
                if self.sent < self.until:
                    self.send()
            if self.crowd.manner == 'goes away' and self.sent == self.until:
                self.close()
            elif self.crowd.manner != 'never reads':
                with contextlib.suppress(BlockingIOError):
                    self.receive(room)
        except OSError:
            self.close()


class Crowds(contextlib.AbstractContextManager):
    VARIANTS = 8  # of a crowd's request, so that its clients neither share all keys nor take much memory

    def __init__(self, crowds, redis_address, native_address):
        host, port = native_address.split(':')
        hello = wire.frame(wire.HELLO, wire.pack({4: wire.CLIENT, 5: 1, 6: 1}))
        self.clients, self.room = [], bytearray(1 << 20)
        for crowd in crowds:
            door = ((host, int(port)), hello) if crowd.kind.startswith('native') else (redis_address, b'')
            requests = [KINDS[crowd.kind](crowd, variant) for variant in range(self.VARIANTS)]
            self.clients += [Client(crowd, *door, requests[n % self.VARIANTS]) for n in range(crowd.count)]

    def run(self, seconds):
        until = time.monotonic() + seconds
        while (began := time.monotonic()) < until:
            for client in self.clients:
                client.take_turn(self.room)
            wait_for('the next turn', lambda: time.monotonic() > began + TURN_SECONDS)

    def __exit__(self, *_):
        for client in self.clients:
            client.close()
