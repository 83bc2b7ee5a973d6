# SPDX-License-Identifier: Apache-2.0
"""A client of the native protocol that shares no code with the library."""

import ctypes
import itertools
import os
import socket
import struct

from helpers.cluster import contains

EVENTUAL, STRONG, ACKS_ALL, COMMITTED, NOT_APPLIED = 1, 4, 3, 1, 2
VARINT, FIXED64, BYTES = 0, 1, 2
RESULT = {1: 'hlc', 4: 'status', 6: 'version_hlc', 7: 'version_id', 8: 'value_hash', 10: 'retry_after_ms',
          16: 'outcome'}
XXH3 = ctypes.CDLL('libxxhash.so.0').XXH3_64bits
XXH3.restype, XXH3.argtypes = ctypes.c_uint64, [ctypes.c_char_p, ctypes.c_size_t]
HELLO, AUTH, GOAWAY, GET, SCAN, MAP, OUTCOME, REPLICA_READ = 1, 2, 4, 0x101, 0x108, 0x10A, 0x10C, 0x201
PUT, WAIT, TXN = 0x102, 0x109, 0x130
KEY, DEADLINE = 4, 7  # fields of a request
OK, DENIED = 0, 7
CLIENT, PEER = 1, 2
NOBODY = {'KVCTL_USER': '', 'KVCTL_PASSWORD_FILE': ''}


def xxh3(data):
    return XXH3(data, len(data))


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def decode(meta):
    stream = iter(meta)

    def take_varint(byte):
        return byte if byte < 0x80 else byte & 0x7F | take_varint(next(stream)) << 7
    result = dict.fromkeys(RESULT.values(), 0)
    for first in stream:
        number, kind = divmod(take_varint(first), 8)
        value = 8 if kind == FIXED64 else take_varint(next(stream))
        if kind != VARINT:
            value = int.from_bytes(bytes(itertools.islice(stream, value)), 'little')
        result[RESULT.get(number)] = value
    return result


def pack(fields):
    return b''.join(varint(n << 3 | 2) + varint(len(v)) + v if isinstance(v, bytes) else
                    varint(n << 3 | 1) + struct.pack('<Q', *v) if isinstance(v, list) else
                    varint(n << 3) + varint(v) for n, v in fields.items())


def frame(opcode, meta, value=b''):
    start = struct.pack('<HBB', 0x564B, 1, 8)
    rest = struct.pack('<QHHIII', 1, opcode, 0, len(meta), len(value), xxh3(meta + value) & 0xFFFFFFFF)
    return start + struct.pack('<I', xxh3(start + rest) & 0xFFFFFFFF) + rest + meta + value


class Wire:
    """One connection. Fields are given by number; a list holds a fixed64."""

    def __init__(self, address, kind=CLIENT, tls=None, hello=None, uid=None):
        host, port = address.split(':')
        own_uid = os.geteuid()
        os.seteuid(uid or own_uid)
        try:
            self.link = socket.create_connection((host, int(port)), 60)
        finally:
            os.seteuid(own_uid)
        self.link = tls.wrap_socket(self.link, server_hostname=host) if tls else self.link
        self.stream = self.link.makefile('rb')
        self.send(HELLO, {4: kind, 5: 1, 6: 1, **(hello or {})})
        self.hello = self.receive()[1]

    def close(self):
        self.stream.close()
        self.link.close()

    def send(self, opcode, fields):
        self.link.sendall(frame(opcode, pack(fields)))

    def receive(self):
        opcode, _, meta_size, value_size = struct.unpack_from('<HHII', self.stream.read(32), 16)
        return opcode, self.stream.read(meta_size), self.stream.read(value_size)

    def status(self, opcode, fields):
        self.send(opcode, fields)
        return decode(self.receive()[1])['status']

    def log_in(self, name):
        self.send(AUTH, {4: name.encode(), 5: f'{name} secret'.encode()})
        contains(self.receive()[1], name.encode())
        return self


def nodes(c):
    return c.environment['KVCTL_ENDPOINTS'].split(',')
