# SPDX-License-Identifier: Apache-2.0
"""Scans, exports and restores are complete, or say that they are not: through kvctl, on real nodes.

usage: export.py KVCTL KVD
"""

import json
import os
import signal
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.membership import PATIENCE, Node
from helpers.node_state import stall_moves_to

CONDITION_FAILED, USAGE = 4, 2


def load(c, rows, *flags):
    lines = ''.join(json.dumps(row) + '\n' for row in rows)
    c.must('load', '-', *(flags or ('-c', 'strong')), stdin=lines.encode())


def keys(prefix, count, **fields):
    return [{'key': f'{prefix}{i}', **fields} for i in range(count)]


def in_order(rows):
    return sorted(rows, key=lambda row: (row.get('bucket', 0), row['key']))


def export(c, *flags):
    return in_order(json.loads(line) for line in c.must('export', *flags).splitlines())


def scan_in_steps(c, *flags):
    """The keys of a scan that stops and continues from its cursor, in their order."""
    seen, cursor = [], []
    while True:
        code, out, talk = c.run('scan', '--keys-only', '-o', 'raw', *flags, *cursor)
        equal(code, 0)
        seen += out.decode().split()
        if '--cursor' not in talk:
            return seen
        cursor = ['--cursor', talk.split('--cursor ')[1].split()[0]]


def a_replica_that_missed_writes_does_not_decide(kvctl, kvd):
    """All keys share a tag, and so a partition: the replicas' pages end at different keys."""
    with Cluster(kvctl, kvd) as c:
        load(c, keys('{a}gone', 300, value='x') + keys('{a}changed', 300, value='old'), '--acks', 'all')
        c.kill('n1')
        rows = keys('{a}changed', 300, value='new') + keys('{a}new', 1500, value='x')
        rows += keys('{a}new', 50, value='y', bucket=3)
        load(c, rows + keys('{a}gone', 300, tombstone=True))
        c.kill('n2')
        c.kill('n3')
        c.start('n1')
        for words in (['export'], ['scan', '-c', 'strong']):
            code, _, talk = c.run(*words)
            claim(code, '!=', 0)
            contains(talk, 'needs a quorum')
        equal(len(export(c, '-c', 'eventual')), 600)
        c.start('n2')
        wait_for('a strong read works', lambda: c.run('get', 'absent', '-c', 'strong')[0] == 3)
        equal(export(c), in_order(rows))
        expected = sorted(row['key'] for row in rows if 'bucket' not in row)
        equal(sorted(scan_in_steps(c, '-c', 'strong', '--limit', '700')), expected)


def a_scan_continued_from_its_cursor_repeats_nothing(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        rows = keys('k', 200, value='x')
        load(c, rows + keys('k', 50, value='y', bucket=1), '--acks', 'all')
        for level in ('eventual', 'strong'):
            equal(sorted(scan_in_steps(c, '-c', level, '--limit', '17')), sorted(row['key'] for row in rows))
        equal(c.run('export', '-c', 'session')[0], USAGE)
        for flags in (['-c', 'session', '--raw'], ['-c', 'strong', '--raw'], ['-c', 'strong', '--replica', 'n1']):
            equal((c.run('scan', *flags)[0], c.run('export', *flags)[0]), (USAGE, USAGE))


def an_export_is_complete_while_partitions_move(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        rows = in_order(keys('k', 800, value='x'))
        load(c, rows)
        node = Node(c, 'n4')
        try:
            c.must('node', 'add', node.peer())
            stall_moves_to(c, node, 'n4')
            commit = subprocess.Popen([c.kvctl, 'cluster', 'commit', '--wait'], env=c.environment,
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            try:
                wait_for('moves begin', lambda: c.json('move', 'ls', '--timeout', '1s', codes=(0, 5))['moves'])
                equal(export(c, '--timeout', '2s'), rows)
                node.process.send_signal(signal.SIGCONT)

                def complete_until_moved():
                    if export(c) != rows:
                        raise RuntimeError('an export differs from what was written')
                    return commit.poll() is not None
                wait_for('the moves end', complete_until_moved, PATIENCE)
                equal((commit.returncode, export(c)), (0, rows))
            finally:
                commit.kill()
                commit.wait()
        finally:
            node.process.send_signal(signal.SIGCONT)
            node.stop()


def all_buckets_are_exported_or_named_as_left_out(kvctl, kvd):
    rows = [{'key': 'fenced', 'value': 'f', 'fence': 7}, {'key': 'k', 'value': 'v0'},
            {'key': 'k', 'value': 'v1', 'bucket': 1}, {'key': 'k', 'value': 'v2', 'bucket': 2**32 - 1}]
    with Cluster(kvctl, kvd, nodes=1) as old, Cluster(kvctl, kvd, nodes=1) as new:
        load(old, rows)
        old.must('put', 'expired', 'x', '--ttl', '1ms', '-c', 'strong')
        wait_for('it expires', lambda: old.run('get', 'expired')[0] == 3)
        equal((export(old), export(old, '-c', 'eventual')), (rows, rows))
        equal(export(old, '--bucket', '1'), [{'key': 'k', 'value': 'v1'}])
        equal([row.get('bucket') for row in export(old, '--raw', '--prefix', 'k')], [None, 1, 2**32 - 1])
        new.must('load', '-', '-c', 'strong', stdin=old.must('export'))
        equal(export(new), rows)
        new.must('del', 'k', '--bucket', '1', '-c', 'strong')
        new.must('load', '-', '--format', 'csv', '-c', 'strong', stdin=old.must('export', '--format', 'csv'))
        equal(export(new), rows)
        new.must('load', '-', '--format', 'csv', '-c', 'strong', '--bucket', '9',
                 stdin=old.must('export', '--format', 'csv', '--bucket', '1'))
        equal(export(new, '--bucket', '9'), [{'key': 'k', 'value': 'v1'}])
        for flags, expected in ([], 11), (['--lossy'], 0):
            code, out, talk = old.run('export', '--format', 'tsv', *flags)
            equal((code, sorted(out.splitlines())), (expected, [b'fenced\tf', b'k\tv0']))
            contains(talk, 'left out 2 keys of buckets 1, 4294967295')
            contains(talk, 'fencing tokens: left out those of 1 key')
        equal([old.run('export', '--format', 'tsv', '--bucket', bucket)[0] for bucket in '01'], [11, 0])

        counters = {'max_deleted': '1-0', 'entries_added': 2}
        stream = {'key': 's', 'type': 'stream', 'value': [['2-0', ['a', 'b']]], 'counters': counters}
        load(old, [{**stream, 'bucket': 5}])
        equal([old.run('export', '--format', form, '--bucket', '5')[0] for form in ('jsonl', 'csv')], [0, 11])


def a_named_bucket_is_loaded_into_the_bucket_of_that_name(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as old, Cluster(kvctl, kvd, nodes=1) as new:
        old.must('bucket', 'create', 'orders')
        for bucket in 'orders', '7':
            old.must('put', 'k', f'in {bucket}', '--bucket', bucket, '-c', 'strong')
        code, _, talk = new.run('load', '-', '-c', 'strong', stdin=old.must('export'))
        contains(talk, "run 'kvctl bucket create orders'")
        equal((code, export(new)), (2, [{'key': 'k', 'value': 'in 7', 'bucket': 7}]))
        new.must('bucket', 'create', 'orders')
        for form in 'jsonl', 'csv':
            new.must('load', '-', '--format', form, '-c', 'strong', stdin=old.must('export', '--format', form))
            equal(export(new, '--bucket', 'orders'), [{'key': 'k', 'value': 'in orders'}])
            equal(export(new, '--bucket', '7'), [{'key': 'k', 'value': 'in 7'}])
            new.must('del', 'k', '--bucket', 'orders', '-c', 'strong')


def the_largest_value_is_exported_among_small_ones(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=1)
    cluster.environment['KVD_LIMITS_VALUE_SIZE'] = '16MiB'
    with cluster as c:
        load(c, [{'key': '{a}1', 'value': 'x'}, {'key': '{a}2', 'value': 'x' * (16 << 20)},
                 {'key': '{a}3', 'value': 'x'}], '-c', 'strong', '--timeout', '30s')
        equal([len(row['value']) for row in export(c)], [1, 16 << 20, 1])


def a_restore_keeps_fencing_tokens(kvctl, kvd):
    tokens = {'live': 7, 'deleted': 8, 'expired': 9, 'overwritten': 10, 'greatest': 2**64 - 1}
    with Cluster(kvctl, kvd, nodes=1) as old, Cluster(kvctl, kvd, nodes=1) as new:
        for key, token in tokens.items():
            old.must('put', key, 'v', '--fence', str(token), *(['--ttl', '1ms'] if key == 'expired' else []))
        old.must('del', 'deleted', '-c', 'strong')
        old.must('put', 'overwritten', 'w', '-c', 'strong')
        wait_for('it expires', lambda: old.run('get', 'expired')[0] == 3)
        old.must('backup', 'create', 'b')
        part = os.path.join(old.dir, 'n1', 'data', 'backups', 'b')
        # These rows are also loaded into live clusters, where a tombstone would delete a newer value.
        plain = subprocess.run([kvd, '--read-backup', part], capture_output=True, check=True).stdout
        equal([sorted(json.loads(line)) for line in plain.splitlines()], [['key', 'value']] * 3)
        for flag in '--fences', '--all':
            text = subprocess.run([kvd, '--read-backup', flag, part], capture_output=True, check=True).stdout
            contains(text, b'"fence_str":"%d"' % tokens['greatest'])
        for _ in range(2):
            new.must('backup', 'restore', part)
        equal([row['key'] for row in export(new)], ['greatest', 'live', 'overwritten'])
        equal(export(new), export(old))
        for key, token in tokens.items():
            equal((key, new.run('put', key, 'stale', '--fence', str(token - 1))[0]), (key, CONDITION_FAILED))
            new.must('put', key, 'current', '--fence', str(token))


if __name__ == '__main__':
    sys.exit(run_tests([
        a_replica_that_missed_writes_does_not_decide, a_scan_continued_from_its_cursor_repeats_nothing,
        an_export_is_complete_while_partitions_move, all_buckets_are_exported_or_named_as_left_out,
        a_named_bucket_is_loaded_into_the_bucket_of_that_name,
        the_largest_value_is_exported_among_small_ones, a_restore_keeps_fencing_tokens], sys.argv[1], sys.argv[2]))
