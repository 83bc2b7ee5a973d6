# SPDX-License-Identifier: Apache-2.0
"""Follows "Retrying a write safely" in docs/reference/protocol.md with a client that shares no code with kvd.

usage: wire_retry.py KVCTL KVD
"""

import socket
import struct
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.wire import (ACKS_ALL, BYTES, COMMITTED, EVENTUAL, FIXED64, NOT_APPLIED, STRONG, VARINT, decode,
                          varint, xxh3)

HELLO, PING, GET, PUT, CAS, ADD, OUTCOME = 1, 3, 0x101, 0x102, 0x104, 0x105, 0x10C
MGET, MPUT = 0x106, 0x107
OK, NOT_FOUND, CONDITION_FAILED, UNSUPPORTED, CLOCK = 0, 1, 2, 12, 15
SECOND = 1000 << 16
FIELDS = {'kind': (4, VARINT), 'proto_min': (5, VARINT), 'proto_max': (6, VARINT), 'key': (4, BYTES),
          'level': (5, VARINT), 'acks': (6, VARINT), 'deadline_ms': (7, VARINT), 'rid_client': (8, FIXED64),
          'rid_seq': (9, VARINT), 't0': (10, FIXED64), 'attempt': (11, VARINT), 'has_expected': (20, VARINT),
          'delta': (24, VARINT), 'expects_hash': (26, VARINT), 'expected_hash': (27, FIXED64),
          'chain_id': (70, FIXED64), 'chain_index': (71, VARINT), 'set_by_0_9_0': (74, VARINT)}


def encode(name, value):
    number, kind = FIELDS[name]
    body = varint(len(value)) + value if kind == BYTES else struct.pack('<Q', value) if kind else varint(value)
    return varint(number << 3 | kind) + body


def exchange(stream, opcode, fields, value=b''):
    meta = b''.join(encode(*field) for field in fields.items())
    start = struct.pack('<HBB', 0x564B, 1, 8)
    rest = struct.pack('<QHHIII', 1, opcode, 0, len(meta), len(value), xxh3(meta + value) & 0xFFFFFFFF)
    stream.write(start + struct.pack('<I', xxh3(start + rest) & 0xFFFFFFFF) + rest + meta + value)
    stream.flush()
    meta_size, value_size = struct.unpack_from('<II', stream.read(32), 20)
    return {**decode(stream.read(meta_size)), 'value': stream.read(value_size)}


class Client:
    def __init__(self, ctl):
        self.nodes = ctl.environment['KVCTL_ENDPOINTS'].split(',')
        self.seq, self.floor = 0, 0
        wait_for('all nodes to report the time', lambda: all(self.send(node, PING, {})['hlc'] for node in range(3)))

    def send(self, node, opcode, fields, value=b''):
        host, port = self.nodes[node].split(':')
        with socket.create_connection((host, int(port)), 60) as link, link.makefile('rwb') as stream:
            exchange(stream, HELLO, {'kind': 1, 'proto_min': 1, 'proto_max': 1})
            reply = exchange(stream, opcode, fields, value)
        if reply['status'] in (OK, NOT_FOUND, CONDITION_FAILED):
            self.floor = max(self.floor, reply['version_hlc'])
        return reply

    def new_write(self, key, **fields):
        self.seq += 1
        self.floor = max(self.send(0, PING, {})['hlc'], self.floor + 1)
        return {'key': key, 'deadline_ms': 30000, 'rid_client': 0x1234, 'rid_seq': self.seq, 't0': self.floor,
                **fields}

    def get(self, key):
        return self.send(0, GET, {'key': key, 'level': STRONG, 'deadline_ms': 30000})['value']


def a_retry_through_any_node_returns_the_first_result(c):
    write = c.new_write(b'counter', delta=2)  # 1, in zigzag encoding
    replies = [c.send(attempt, ADD, {**write, 'attempt': attempt}) for attempt in range(3)]
    equal({(r['status'], r['value'], r['version_hlc']) for r in replies}, {(OK, b'1', replies[0]['version_hlc'])})
    equal(c.get(b'counter'), b'1')
    equal(c.send(1, OUTCOME, write)['outcome'], COMMITTED)


def a_retried_eventual_write_does_not_undo_a_later_one(c):
    first = c.new_write(b'eventual', level=EVENTUAL, acks=ACKS_ALL)
    equal(c.send(0, PUT, first, b'first')['status'], OK)
    equal(c.send(0, PUT, c.new_write(b'eventual', level=EVENTUAL, acks=ACKS_ALL), b'second')['status'], OK)
    equal(c.send(1, PUT, {**first, 'attempt': 1}, b'first')['status'], OK)
    equal(c.get(b'eventual'), b'second')


def an_eventual_write_whose_t0_does_not_rise_is_acknowledged_and_loses(c):
    first = c.new_write(b'falling', level=EVENTUAL, acks=ACKS_ALL)
    second = {**c.new_write(b'falling', level=EVENTUAL, acks=ACKS_ALL), 't0': first['t0'] - 1}
    equal([c.send(0, PUT, first, b'first')['status'], c.send(0, PUT, second, b'second')['status']], [OK, OK])
    equal(c.get(b'falling'), b'first')


def a_t0_ahead_of_the_cluster_is_refused(c):
    for level in EVENTUAL, STRONG:
        write = c.new_write(b'ahead', level=level)
        equal(c.send(0, PUT, {**write, 't0': write['t0'] + 3600 * SECOND}, b'x')['status'], CLOCK)


def outcome_cancels_a_write_that_has_not_arrived(c):
    equal(c.send(0, ADD, c.new_write(b'cancelled', delta=2))['value'], b'1')
    write = c.new_write(b'cancelled', delta=2)
    equal(c.send(0, OUTCOME, write)['outcome'], NOT_APPLIED)
    reply = c.send(1, ADD, {**write, 'attempt': 1})
    equal((reply['status'], reply['version_hlc'], c.get(b'cancelled')), (CONDITION_FAILED, 0, b'1'))


def the_hash_tells_an_empty_value_from_one_that_a_failed_cas_left_out(c):
    for key, value in (b'empty', b''), (b'full', b'value'):
        version = c.send(0, PUT, c.new_write(key, level=STRONG), value)['version_hlc']
        for node in range(3):
            reply = c.send(node, CAS, c.new_write(key, has_expected=1), b'new')
            equal((reply['status'], reply['version_hlc']), (CONDITION_FAILED, version))
            equal(reply['value_hash'], xxh3(value))
            claim(reply['value'], 'in', (value, b''))


def a_retry_of_a_refused_write_does_not_succeed_after_its_successor(c):
    for node in range(3):
        key = b'order%d' % node
        equal(c.send(node, PUT, c.new_write(key, level=STRONG), b'x' * 2000)['status'], OK)
        chained = {'level': STRONG, 'expects_hash': 1, 'chain_id': 1 + node, 'set_by_0_9_0': 1}
        pack = c.new_write(key, expected_hash=xxh3(b'paid'), chain_index=1, **chained)
        ship = c.new_write(key, expected_hash=xxh3(b'packed'), chain_index=2, rid_client=0x5678, **chained)
        refusals = [c.send(node, PUT, pack, b'packed')['status'], c.send(node, PUT, ship, b'shipped')['status']]

        equal(c.send(node, PUT, c.new_write(key, level=STRONG), b'paid')['status'], OK)
        retry = c.send((node + 1) % 3, PUT, {**pack, 'chain_id': 4 + node, 'attempt': 1}, b'packed')
        equal((retry['status'], c.get(key)), (CONDITION_FAILED, b'paid'))
        equal(refusals, [CONDITION_FAILED] * 2)


def the_reserved_opcodes_are_not_served(c):
    equal([c.send(0, opcode, {'key': b'k'})['status'] for opcode in (MGET, MPUT)], [UNSUPPORTED] * 2)


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        wait_for('a healthy cluster', lambda: ctl.json('status')['state'] == 'healthy')
        return run_tests([a_retry_through_any_node_returns_the_first_result,
                          a_retried_eventual_write_does_not_undo_a_later_one,
                          an_eventual_write_whose_t0_does_not_rise_is_acknowledged_and_loses,
                          a_t0_ahead_of_the_cluster_is_refused, outcome_cancels_a_write_that_has_not_arrived,
                          the_hash_tells_an_empty_value_from_one_that_a_failed_cas_left_out,
                          a_retry_of_a_refused_write_does_not_succeed_after_its_successor,
                          the_reserved_opcodes_are_not_served], Client(ctl))


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
