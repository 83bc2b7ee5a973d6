# SPDX-License-Identifier: Apache-2.0
"""Collections keep their type in kvctl, in files and backups, and under the string commands of the Redis port.

usage: typed.py KVCTL KVD      (TAP on stdout)
"""

import json
import os
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import TSV_EXPORT, Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses

STRONG = '-c', 'strong', '--timeout', '30s'
WRONGTYPE = '-WRONGTYPE Operation against a key holding the wrong kind of value'
MIB = 1 << 20
VALUES = {'h': ('hash', {'': '', 'a': {'b64': '/w=='}, 'b': 'x"\\\t\n,\u00e9'}),
          'odd': ('hash', [['a\0b', '1'], [{'b64': '/w=='}, '2']]),
          'z': ('zset', [['low', '-inf'], ['a', 0.1], ['b', 1234567890123.456], ['c', 1e300], ['high', 'inf']]),
          'l': ('list', ['b', '', 'a', 'b', '\0']),
          's': ('set', ['=1', 'a', {'b64': 'gA=='}]),
          'x': ('stream', [['1-0', ['f', {'b64': 'gA=='}, 'f', '']], ['10-2', []]]),
          'text': (None, '["a"]')}


def lines(values, **more):
    return ''.join(json.dumps({'key': key, 'value': value, **({'type': kind} if kind else {}), **more}) + '\n'
                   for key, (kind, value) in values.items()).encode()


def load(c, bucket, values=None, **more):
    c.must('load', '-', '--bucket', bucket, *STRONG, stdin=lines(values or VALUES, **more))


def values_of(rows, type_field='type'):
    return {row['key']: (row.get(type_field), row['value']) for row in rows}


def kvctl_shows_collections_as_json(c):
    load(c, '20')
    where = '--bucket', '20', *STRONG
    equal(values_of(c.json('scan', *where)), VALUES)
    equal(values_of(c.json('mget', *VALUES, *where)), VALUES)
    equal(json.loads(c.must('get', 'z', *where)), {'type': 'zset', 'value': VALUES['z'][1]})
    contains(c.must('scan', 'l', '-o', 'table', *where), b'{"type":"list","value":["b",')
    equal(c.json('scan', 'l', '--keys-only', *where)[0]['type'], 'list')
    failed = c.json('cas', 's', 'x', '--if-absent', *where, codes=(4,))
    equal((failed['present_type'], failed.get('present_value', VALUES['s'][1])), VALUES['s'])
    contains(c.run('explain', 'h', '--bucket', '20', '-o', 'json')[1], b'"type": "hash"')
    for words in ['incr', 'h'], ['append', 'h', 'x'], ['put', 'h', 'x', '--get']:
        code, _, talk = c.run(*words, *where)
        equal(code, 11)
        claim('WRONG_TYPE', 'in', talk)
    c.must('expire', 'h', '1h', *where)
    equal(values_of(c.json('scan', *where)), VALUES)


def a_watch_reports_the_type(c):
    load(c, 'typed', {'w/' + key: value for key, value in VALUES.items()})
    with subprocess.Popen([c.kvctl, 'watch', 'w/', '--bucket', 'typed', '--initial', '-o', 'jsonl'],
                          env=c.environment, stdout=subprocess.PIPE) as watch:
        try:
            events = (json.loads(line) for line in watch.stdout)
            equal(list(values_of([next(events) for _ in VALUES], 'value_type').values()),
                  [VALUES[key] for key in sorted(VALUES)])
            load(c, 'typed', {'w/new': VALUES['z']})
            equal(values_of([next(e for e in events if e.get('key') == 'w/new')], 'value_type'),
                  {'w/new': VALUES['z']})
        finally:
            watch.kill()


def every_format_carries_collections_with_their_ttl(c):
    load(c, '30', ttl_ms=5_000_000)
    load(c, '31')
    for number, (source, form) in enumerate((s, f) for s in ('30', '31') for f in ('jsonl', 'csv', 'tsv', 'raw')):
        words = 'export', '--bucket', source, *(['--raw'] if form == 'raw' else ['--format', form])
        text = wait_for('all rows', lambda w=words: (out := c.must(*w)).count(b'\n') >= len(VALUES) and out)
        flags = TSV_EXPORT if form == 'tsv' else []
        c.must('load', '-', '--bucket', str(40 + number), *STRONG, *flags, stdin=text)
        rows = c.json('scan', '--bucket', str(40 + number), *STRONG)
        equal((form, values_of(rows), {'expires_ms' in row for row in rows}), (form, VALUES, {source == '30'}))


def bad_collections_are_refused(c):
    c.must('config', 'set', 'limits.value_size', '1KiB')
    for kind, value, words in [('set', [], 'is empty'), ('bitmap', ['a'], 'type must be'),
                               ('stream', [['1-0', ['f']]], 'member 1'),
                               ('stream', [['0', ['f', 'v']]], 'above 0-0'),
                               ('stream', [['1-0', ['f', 'v']], ['1', ['g', 'w']]], 'the same ID'),
                               ('hash', ['a'], 'member 1'),
                               ('zset', [['a', 1], ['b', 'nan']], 'member 2'), ('list', [['a']], 'malformed'),
                               ('list', 'a', 'malformed'), ('set', [{'b64': '?'}], 'malformed'),
                               ('list', ['x' * MIB] * 17, 'split it'), ('list', ['x' * 2000], 'TOO_LARGE')]:
        code, _, talk = c.run('load', '-', '--bucket', '50', *STRONG, stdin=lines({'k': (kind, value)}))
        equal((kind, code), (kind, 2))
        contains(talk, words)
    parts = [{'key': 'k', 'type': 'stream', 'part': n, 'more': n < 2, 'value': [['1', ['f', 'v']]]} for n in (1, 2)]
    code, _, talk = c.run('load', '-', '--bucket', '50', *STRONG, stdin='\n'.join(map(json.dumps, parts)).encode())
    equal(code, 2)
    claim('the same ID', 'in', talk)
    c.must('config', 'set', 'limits.value_size', '8MiB')
    equal(c.json('scan', '--bucket', '50', *STRONG), [])


def string_commands_respect_the_type(c):
    load(c, 'typed')
    refused = [['GET', 'h'], ['STRLEN', 'h'], ['GETRANGE', 'h', 0, 1], ['GETSET', 'h', 1], ['GETDEL', 'h'],
               ['GETEX', 'h', 'EX', 9], ['GETEX', 'h'], ['SET', 'h', 1, 'GET'], ['APPEND', 'h', 1], ['INCR', 'h'],
               ['INCRBYFLOAT', 'h', 1], ['SETRANGE', 'h', 0, 'x'], ['SETRANGE', 'h', 0, ''], ['DELIFEQ', 'h', 'x'],
               ['SETRANGE', 'h', 2**25, 'x'], ['SETRANGE', 'h', 2**29, 'x']]
    others = [(['MGET', 'h', 'text'], ['$-1', b'["a"]']), (['SETNX', 'h', 1], ':0'), (['EXISTS', 'h', 'z'], ':2'),
              (['EXPIRE', 'h', 5000], ':1'), (['PERSIST', 'h'], ':1'), (['RENAME', 'h', 'moved'], '+OK'),
              (['TYPE', 'moved'], '+hash'), (['RENAME', 'moved', 'h'], '+OK'), (['TYPE', 'z'], '+zset')]
    commands = refused + [command for command, _ in others]
    expected = [WRONGTYPE] * len(refused) + [reply for _, reply in others]
    with Connection(addresses(c)[0]) as r:
        equal(r('SELECT', 'typed'), '+OK')
        equal(list(zip(commands, r.pipeline(commands))), list(zip(commands, expected)))
        equal(r.pipeline([['MULTI'], *commands, ['EXEC']])[-1], expected)
        equal(values_of(c.json('mget', *VALUES, '--bucket', 'typed', *STRONG)), VALUES)
        cursor, found = b'0', []
        while not found or cursor != b'0':
            cursor, keys = r('SCAN', cursor, 'TYPE', 'HASH', 'MATCH', '[^w]*', 'COUNT', 1000)
            found += keys
        equal(sorted(found), [b'h', b'odd'])
        equal(r.pipeline([['SET', 'l', 1], ['TYPE', 'l'], ['DEL', 's'], ['APPEND', 's', 'x']]),
              ['+OK', '+string', ':1', ':1'])


def a_transaction_in_parts_keeps_the_type(c):
    many = {f'w/part{i}': VALUES['z'] for i in range(150)}
    load(c, 'typed', many)
    with Connection(addresses(c)[1]) as r:
        renames = [['RENAME', key, key + 'x'] for key in many]
        equal(r.pipeline([['SELECT', 'typed'], ['MULTI'], *renames, ['EXEC']])[-1], ['+OK'] * len(many))
    equal(values_of(c.json('scan', 'w/part', '--bucket', 'typed', *STRONG)), {key + 'x': many[key] for key in many})


def types_of_copies(c, key):
    explained = json.loads(c.must('explain', key, '--bucket', '60', '-o', 'json'))
    return [node.get('type') for node in explained['nodes']]


def a_node_that_was_down_gets_the_type_and_so_does_a_backup(c):
    c.kill('n3')
    load(c, '60', ttl_ms=5_000_000)
    c.start('n3')
    wait_for('the hints', lambda: types_of_copies(c, 'z') == ['zset'] * 3, 60)
    c.must('backup', 'create', 'typed')
    parts = [os.path.join(c.dir, f'n{i}', 'data', 'backups', 'typed') for i in (1, 2, 3)]
    with Cluster(c.kvctl, c.environment['KVD'], nodes=1) as new:
        new.must('backup', 'restore', *parts)
        rows = new.json('scan', '--bucket', '60', *STRONG)
        equal((values_of(rows), {'expires_ms' in row for row in rows}), (VALUES, {True}))


def a_new_cluster_takes_values_of_8_mib(c):
    value = os.urandom(8 * MIB)
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 'typed'], ['SET', 'large', value]]), ['+OK'] * 2)
        claim(r.pipeline([['GET', 'large']] * 2), '==', [value] * 2)
        contains(r('APPEND', 'large', 'x'), 'exceeds')
    claim(c.must('get', 'large', '--bucket', 'typed', *STRONG), '==', value)


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        c.must('bucket', 'create', 'typed', '--strong-writes')
        return run_tests([kvctl_shows_collections_as_json, a_watch_reports_the_type,
                          every_format_carries_collections_with_their_ttl, string_commands_respect_the_type,
                          a_transaction_in_parts_keeps_the_type,
                          a_node_that_was_down_gets_the_type_and_so_does_a_backup,
                          a_new_cluster_takes_values_of_8_mib, bad_collections_are_refused], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
