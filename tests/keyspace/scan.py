# SPDX-License-Identifier: Apache-2.0
"""Ordered scans through kvctl and the Redis port, with and without the key index, and kvctl del --prefix.

usage: scan.py KVCTL KVD      (TAP on stdout)
"""

import base64
import contextlib
import json
import os
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, or_skip, run_tests, wait_for
from helpers.metrics import metric
from helpers.resp import Connection, addresses

USAGE, CONDITION_FAILED, REFUSED = 2, 4, 11
BUCKETS = 'indexed', 'plain'
EDGES = [b'k', b'k/', b'k.', b'k0', b'k/\x00', b'k/\xff', b'k/\xff\xff', b'\xff']
KEYS = sorted([b'k/%d' % i for i in range(1100)] + EDGES)
UNDER_K = [key for key in KEYS if key.startswith(b'k/')]


def load(c, bucket, keys, *flags):
    rows = ''.join(json.dumps({'key_b64': base64.b64encode(key).decode(), 'value': 'v'}) + '\n' for key in keys)
    c.must('load', '-', '--format', 'jsonl', '--bucket', bucket, *(flags or ('--acks', 'all')), stdin=rows.encode())


def page(c, bucket, *flags):
    """The keys, and the flags that continue the scan."""
    code, out, talk = c.run('scan', '--bucket', bucket, '-o', 'jsonl', *flags)
    equal((code, talk if code else ''), (0, ''))
    rows = [json.loads(line) for line in out.splitlines()]
    keys = [row['key'].encode() if 'key' in row else base64.b64decode(row['key_b64']) for row in rows]
    return keys, ['--cursor', talk.split('--cursor ')[1].split()[0]] if '--cursor' in talk else []


def scan(c, bucket, *flags):
    return page(c, bucket, *flags)[0]


def count(c, bucket, *flags):
    return int(c.must('scan', '--count', '--bucket', bucket, '-c', 'strong', *flags))


def keys_come_in_byte_order_at_every_level(c):
    for level in 'eventual', 'session', 'bounded=1s', 'strong':
        equal(scan(c, 'indexed', '-c', level), KEYS)
    words = 'scan', 'k/777', '--bucket', 'indexed'
    equal(c.json(*words), c.json(*words, '--replica', 'n1'))


def bounds_mean_the_same_in_both_directions(c):
    between = [key for key in KEYS if b'k/2' <= key < b'k/30']
    for bucket in BUCKETS:
        for flags, expected in ((['k/', '--from', ''], UNDER_K), (['--from', 'k/2', '--to', 'k/30'], between),
                                ([b'k/\xff', '--from', 'a'], UNDER_K[-2:]), (['k/', '--to', 'k/'], [])):
            equal(scan(c, bucket, *flags), expected)
            equal(scan(c, bucket, *flags, '--reverse', '-c', 'strong'), expected[::-1])
            equal(count(c, bucket, *flags), len(expected))
    equal(c.json('scan', '--count', '--limit', '5', '--bucket', 'indexed'), {'count': 5})
    equal(scan(c, 'indexed', 'k/', '--reverse', '--replica', 'n2', '--raw'), UNDER_K[::-1])
    equal(c.run('scan', '--from', 'b', '--to', 'a', '--reverse')[0], USAGE)


def without_an_index_a_plain_scan_says_that_it_is_not_sorted(c):
    equal(sorted(scan(c, 'plain')), KEYS)
    contains(c.run('scan', '--bucket', 'plain', '--limit', '1')[2], 'not sorted')
    equal(c.run('scan', 'k0', '--bucket', 'indexed')[2], '')


def a_cursor_continues_in_its_order(c):
    for bucket in BUCKETS:
        for flags, expected in (['--from', 'k'], KEYS), (['--reverse'], KEYS[::-1]):
            seen, cursor = page(c, bucket, *flags, '--limit', '500')
            while cursor:
                keys, cursor = page(c, bucket, *flags, '--limit', '500', *cursor)
                seen += keys
            equal(seen, expected)
    first, by_partition = page(c, 'indexed', '--replica', 'n1', '--limit', '100')
    equal(sorted(first + scan(c, 'indexed', *by_partition)), KEYS)
    for cursor in by_partition, page(c, 'indexed', '--limit', '1')[1]:
        contains(c.run('scan', '--bucket', 'indexed', '--reverse', *cursor)[2], 'another order')


def a_narrow_prefix_does_not_read_the_other_keys(c):
    """Measured in bytes that the node reads. The values are random, and a backup has flushed them to files."""
    def bytes_read(*flags):
        def so_far():
            with open(f'/proc/{pid}/io', encoding='ascii') as file:
                return int(file.readline().split()[1])
        before = so_far()
        equal(len(scan(one, '5', 'user/', '--keys-only', *flags)), 10)
        return so_far() - before
    with Cluster(c.kvctl, c.environment['KVD'], nodes=1) as one:
        with open(os.path.join(one.dir, 'n1', 'pid'), encoding='ascii') as file:
            pid = int(file.read())
        load(one, '5', [b'user/%d' % i for i in range(10)])
        rows = b''.join(b'%d\t%s\n' % (i, base64.b64encode(os.urandom(3000))) for i in range(3000))
        one.must('load', '-', '--format', 'tsv', '--no-sync', stdin=rows)
        one.must('backup', 'create', 'flushed')
        with_index, without = bytes_read(), bytes_read('--replica', 'n1')
        claim(10 * with_index, '<', without)


def a_scan_sees_writes_that_wait_for_their_fsync(c):
    lines = ''.join(f'put n/{i} v --no-sync --acks all\nscan n/ --count\n' for i in range(10))
    equal(c.must('shell', stdin=lines.encode()).split()[1::2], [b'%d' % (i + 1) for i in range(10)])


def redis_scan(nodes, *options):
    """Each call goes to the next of NODES."""
    cursor, found, calls = b'0', [], 0
    while cursor != b'0' or calls == 0:
        cursor, keys = nodes[calls % len(nodes)]('SCAN', cursor, *options)
        claim(int(cursor), '<', 2**53)
        found, calls = found + keys, calls + 1
    return found


def the_redis_port_uses_the_index_for_a_prefix(c):
    matching = [key for key in UNDER_K if key.endswith(b'7')]
    with contextlib.ExitStack() as stack:
        one, same, other = (stack.enter_context(Connection(addresses(c)[node])) for node in (0, 0, 1))
        for bucket, order in ('plain', sorted), ('indexed', list):
            equal([r('SELECT', bucket) for r in (one, same, other)], ['+OK'] * 3)
            equal(order(one('KEYS', 'k/*')), UNDER_K)
            equal(order(redis_scan([one, same], 'MATCH', 'k/*7', 'COUNT', 200)), matching)
            equal(sorted(set(redis_scan([one, other], 'MATCH', 'k/*7', 'COUNT', 200))), matching)
        cursor = one('SCAN', 0, 'MATCH', 'k/*', 'COUNT', 3)[0]
        equal([one('SCAN', cursor, 'MATCH', 'k/*', 'COUNT', 3)[1] for _ in range(2)], [UNDER_K[3:6]] * 2)


def del_by_prefix_tells_the_count_and_asks(c):
    words = 'del', '--prefix', 'k/10', '--bucket', 'indexed'
    code, out, talk = c.run(*words, stdin=b'y\n')
    equal((code, out), (REFUSED, b''))
    contains(talk, '111 keys')
    for mistake in ['del'], ['del', '--prefix', '', '--yes'], [*words, 'k/1', '--yes'], [*words, '--get', '--yes']:
        equal(c.run(*mistake)[0], USAGE)
    for typed, code in (b'\n', REFUSED), (b'y\n', 0):
        equal(count(c, 'indexed', 'k/10'), 111)
        ours, theirs = or_skip(os.openpty)
        os.write(ours, typed)
        equal(subprocess.run([c.kvctl, *words, '--acks', 'all'], stdin=theirs, capture_output=True,
                             env=c.environment, timeout=60).returncode, code)
        os.close(ours)
        os.close(theirs)
    equal(c.must(*words), b'0\n')


def del_by_prefix_deletes_nothing_else(c):
    for bucket in BUCKETS:
        c.must('put', 'k/1098', 'other', '--bucket', bucket, '-c', 'strong')
        c.must('put', 'k/1099', 'v', '--bucket', bucket, '-c', 'strong')
        code = c.run('del', '--prefix', 'k/109', '--if-value', 'v', '--yes', '--bucket', bucket)[0]
        equal(code, CONDITION_FAILED)
        equal(scan(c, bucket, 'k/109', '-c', 'strong'), [b'k/1098'])
        left = count(c, bucket, 'k/')
        equal(c.json('del', '--prefix', 'k/', '--yes', '--bucket', bucket, '--acks', 'all'),
              {'prefix': 'k/', 'matched': left, 'deleted': left})
        equal(scan(c, bucket, '--from', '', '-c', 'strong'), [key for key in KEYS if key not in UNDER_K])


def del_by_prefix_waits_for_a_rate_limit(c):
    c.must('bucket', 'create', 'limited')
    load(c, 'limited', UNDER_K[:400])
    c.must('bucket', 'set', 'limited', '--rate', '300')
    equal(c.must('del', '--prefix', 'k/', '--yes', '--bucket', 'limited', '--acks', 'all'), b'400\n')
    equal(count(c, 'limited'), 0)


def expired_and_deleted_keys_cost_few_pages(c):
    """Each way to list has a prefix of its own, with one live key after many dead ones."""
    def by_kvctl(*words):
        return lambda bucket, prefix: c.must(*words, prefix, '--bucket', bucket, '--timeout', '30s')

    def by_redis(bucket, prefix):
        with Connection(addresses(c)[0]) as redis:
            redis('SELECT', bucket)
            return b''.join(redis_scan([redis], 'MATCH', prefix + '*', 'COUNT', 1))
    first = 'scan', '--limit', '1'
    ways = [by_kvctl(*first), by_kvctl(*first, '--reverse'), by_kvctl(*first, '-c', 'strong'), by_redis,
            by_kvctl(*first, '--count'), by_kvctl('watch', '--initial', '--limit', '1'),
            lambda bucket, _: c.must('export', '--bucket', bucket, '--timeout', '30s')]
    pages, run = (b'kvd_range_pages_total', b'kvd_requests_total{op="scan"'), 400
    for bucket, flags in ('dead-indexed', []), ('dead-plain', ['--no-index']):
        c.must('bucket', 'create', bucket, *flags)
        prefixes = [b'q%d/' % way for way in range(len(ways))]
        load(c, bucket, [b'%sa%d' % (q, i) for q in prefixes for i in range(run)], '--ttl', '1s', '--acks', 'all')
        c.must('put', 'clock', 'v', '--ttl', '1s', '--bucket', bucket, '--acks', 'all')
        load(c, bucket, [b'q1/z%d' % i for i in range(run)] + [q + b'm' for q in prefixes])
        c.must('del', '--prefix', 'q1/z', '--yes', '--bucket', bucket, '--acks', 'all')
        wait_for('the keys to expire', lambda: c.run('get', 'clock', '--bucket', bucket)[0] != 0)
        before = metric(c, *pages)
        for prefix, way in zip(prefixes, ways):
            out = way(bucket, prefix.decode())
            if out != b'1\n':
                claim(prefix + b'm', 'in', out)
            claim(b'/a', 'not in', out)
        equal(max(metric(c, *pages) - before, run), run)


def a_scan_continues_without_the_node_that_began_it(c):
    keys = [b'f/%03d' % i for i in range(100)]
    load(c, 'indexed', keys)
    first, *others = c.environment['KVCTL_ENDPOINTS'].split(',')
    seen, cursor = page(c, 'indexed', 'f/', '--limit', '30', '-c', 'strong', '-e', first)
    c.must('bucket', 'create', 'sessions', '-c', 'session')
    c.kill('n1')
    equal(scan(c, 'sessions', '--timeout', '20s'), [])  # only a scan that names level session needs every node
    c.must('del', 'f/029', 'f/030', '--bucket', 'indexed', '-c', 'strong', '--timeout', '20s')
    load(c, 'indexed', [b'f/000a', b'f/050a'], '-c', 'strong')
    expected = sorted(keys[:30] + keys[31:] + [b'f/050a'])
    flags = 'f/', '-c', 'strong', '--timeout', '20s', *cursor
    equal(seen + scan(c, 'indexed', *flags, '-e', others[0]), expected)
    c.start('n1')
    equal(seen + wait_for('n1 to serve', lambda: scan(c, 'indexed', *flags, '-e', first)), expected)


def main():
    tests = [keys_come_in_byte_order_at_every_level, bounds_mean_the_same_in_both_directions,
             without_an_index_a_plain_scan_says_that_it_is_not_sorted, a_cursor_continues_in_its_order,
             a_narrow_prefix_does_not_read_the_other_keys, the_redis_port_uses_the_index_for_a_prefix,
             a_scan_sees_writes_that_wait_for_their_fsync, del_by_prefix_tells_the_count_and_asks,
             del_by_prefix_deletes_nothing_else, del_by_prefix_waits_for_a_rate_limit,
             expired_and_deleted_keys_cost_few_pages, a_scan_continues_without_the_node_that_began_it]
    with Cluster(*sys.argv[1:3]) as c:
        c.must('bucket', 'create', 'indexed')
        c.must('bucket', 'create', 'plain', '--no-index')
        for bucket in BUCKETS:
            load(c, bucket, KEYS)
        return run_tests(tests, c)


if __name__ == '__main__':
    sys.exit(main())
