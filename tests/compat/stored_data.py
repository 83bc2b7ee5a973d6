# SPDX-License-Identifier: Apache-2.0
"""Fills the store of a release, and checks it in another build."""

import base64
import json
import random

import builds
from builds import PATIENCE
from helpers.claims import claim
from helpers.cluster import equal, wait_for
from helpers.resp import Connection, addresses

NODES = 'n1', 'n2', 'n3'
HOUR_MS = 3600_000
# Values that one format or another could take for something else.
TEXTS = {b'empty': b'', b'tab\tand\nnewline\\': b'a\tb\r\n\\n"c",', 'grüße'.encode(): '世界'.encode(),
         b'formula': b'=1+1', b'json': b'{ "a": 1 }', b'key': b'value', b'k' * 4096: b'longest key'}
BINARY = {b'\xff\x00key': bytes(range(256)), b'large': random.Random(1).randbytes(900_000)}


def load(ctl, rows, *flags):
    lines = (json.dumps({'key_b64': base64.b64encode(key).decode(), 'value_b64': base64.b64encode(value).decode()})
             for key, value in rows.items())
    ctl.must('load', '-', *flags, stdin='\n'.join(lines).encode() + b'\n', seconds=PATIENCE)


def fill(ctl, name, acks):
    """Writes every kind of record, with NAME in the keys. Returns what bucket 0 and bucket 7 hold of them."""
    def numbered(kind):
        return {f'{name}/{kind}{i}'.encode(): f'{kind} {i}'.encode() for i in range(150)}
    strong, eventual, gone = numbered('strong'), numbered('eventual'), numbered('gone')
    load(ctl, {**dict.fromkeys(strong, b'overwritten'), **gone}, '-c', 'strong')
    load(ctl, {**strong, **TEXTS, **BINARY}, '-c', 'strong')
    load(ctl, eventual, '--acks', acks)
    load(ctl, numbered('other'), '--bucket', '7', '-c', 'strong')
    ctl.must('del', *(key.decode() for key in gone), '-c', 'strong', '--timeout', '30s')
    singles = {'ttl': ('put', 'x', '--ttl', '1h', '-c', 'strong'), 'fenced': ('put', 'x', '--fence', '9'),
               'counter': ('incr', '41')}
    for key, (command, *words) in singles.items():
        ctl.must(command, f'{name}/{key}', *words, '--timeout', '30s')
    named = {f'{name}/{key}'.encode(): words[1].encode() for key, words in singles.items()}
    return {0: {**strong, **eventual, **TEXTS, **BINARY, **named}, 7: numbered('other')}


def field(row, name):
    return row[name].encode() if name in row else base64.b64decode(row[name + '_b64'])


def held(ctl, node, bucket):
    rows = map(json.loads, ctl.must('export', '--replica', node, '--bucket', str(bucket)).splitlines())
    return {field(row, 'key'): field(row, 'value') for row in rows}


def wait_until_replicas_hold(ctl, expected):
    """Each replica by itself has these values, and no others."""
    def holds(node, bucket):
        got = held(ctl, node, bucket)
        equal(sorted(key[:40] for key, _ in got.items() ^ expected[bucket].items()), [])
        return True
    for node in NODES:
        for bucket in expected:
            wait_for(f'{node} holds bucket {bucket}', lambda: holds(node, bucket), PATIENCE)


def start_as(ctl, build):
    ctl.environment['KVD'] = build.kvd
    ctl.must('dev', 'up', '--dir', ctl.dir, seconds=PATIENCE)


def add_to_collections(ctl, numbers):
    """Adds to a collection of each type, in two databases. The first call gives the hash a TTL."""
    with Connection(addresses(ctl)[0]) as r:
        for database in 0, 3:
            replies = r.pipeline([['SELECT', database], ['MULTI'], ['RPUSH', 'list', *numbers],
                                  ['SADD', 'set', *numbers],
                                  ['HSET', 'hash', *(word for n in numbers for word in (n, b'\xff%99d' % n))],
                                  ['ZADD', 'zset', *(word for n in numbers for word in (-n, n))],
                                  ['EXPIRE', 'hash', 3600, 'NX'], ['EXEC']])
            equal(replies[-1][1:4], [f':{len(numbers)}'] * 3)


def assert_collections(ctl, count):
    members = [b'%d' % n for n in range(count)]
    with Connection(addresses(ctl)[0]) as r:
        for database in 0, 3:
            equal(r('SELECT', database), '+OK')
            equal((r('LRANGE', 'list', 0, -1), r('ZREVRANGE', 'zset', 0, -1)), (members, members))
            equal((set(r('SMEMBERS', 'set')), r('HLEN', 'hash')), (set(members), f':{count}'))
            equal(r('HMGET', 'hash', *members), [b'\xff%99d' % n for n in range(count)])
            claim(0, '<', int(r('TTL', 'hash')[1:]), '<=', 3600)
            equal(r('TTL', 'list'), ':-1')


def wait_until_healthy(ctl):
    wait_for('a healthy cluster', lambda: ctl.json('status')['state'] == 'healthy', PATIENCE)


def finalize(ctl):
    wait_for('the upgrade to be finalized', lambda: ctl.must('upgrade', 'finalize') is not None and
             ctl.json('upgrade', 'status')['feature_level'] == builds.PRESENT_LEVEL, PATIENCE)
