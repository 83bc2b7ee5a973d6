# SPDX-License-Identifier: Apache-2.0
"""Named buckets through kvctl and the Redis port: names, policy, size and drop.

usage: buckets.py KVCTL KVD
"""

import itertools
import json
import os
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, or_skip, run_tests, wait_for
from helpers.resp import Connection, addresses

HOUR_MS = 3600_000
NODES = 'n1', 'n2', 'n3'


def listed(c, name):
    return next((row for row in c.json('bucket', 'ls') if row['name'] == name), None)


def size(c, name):
    row = listed(c, name)
    return row['keys'], row['bytes']


def load(c, bucket, count, *flags, value='v'):
    rows = ''.join(f'k{i:03}\t{value}\n' for i in range(count)).encode()
    return c.run('load', '-', '--format', 'tsv', '--bucket', bucket, *flags, stdin=rows)


def stored(c, node, number):
    """The keys of a bucket that a node has on its disk."""
    rows = map(json.loads, c.must('export', '--raw', '--replica', node).splitlines())
    return [row['key'] for row in rows if row.get('bucket') == number]


def hints(c):
    return sum(row['hints_pending'] for row in c.json('hint', 'ls', codes=(0, 5)))


def level(c, *words):
    return c.json(*words, '--receipt')['receipt']['asked']


def ttl(c, key, bucket):
    return c.json('ttl', key, '--bucket', bucket)['ttl_ms']


def a_name_stands_for_a_number(c):
    c.must('put', 'k', 'old', '--bucket', '7', '-c', 'strong')
    c.must('bucket', 'create', 'seven', '--number', '7')
    equal(c.must('get', 'k', '--bucket', 'seven', '-c', 'strong'), b'old')
    equal(c.run('bucket', 'create', 'seven')[0], 4)
    equal(c.run('bucket', 'create', '7up')[0], 2)
    code, _, talk = c.run('get', 'k', '--bucket', 'eight')
    equal(code, 2)
    contains(talk, 'there is no bucket "eight"')
    c.must('ctx', 'add', 'here', '--bucket', 'seven')
    try:
        equal(c.must('get', 'k', '-c', 'strong'), b'old')
        equal(c.run('get', 'k', '--bucket', '0', '-c', 'strong')[0], 3)
    finally:
        c.must('ctx', 'rm', 'here')


def the_default_level_applies_where_none_is_named(c):
    there = '--bucket', 'levels'
    c.must('bucket', 'create', 'levels', '-c', 'strong')
    equal((level(c, 'put', 'k', 'v', *there), level(c, 'get', 'k', *there)), ('strong', 'strong'))
    equal(level(c, 'put', 'k', 'v', '-c', 'eventual', '--acks', 'all', *there), 'eventual')
    c.must('bucket', 'set', 'levels', '-c', 'bounded=2s', '--acks', 'all')
    equal(c.json('put', 'k', 'v', '--receipt', *there)['receipt']['acks'], 3)
    equal(level(c, 'get', 'k', *there), 'bounded')
    c.must('bucket', 'set', 'levels', '-c', 'none')
    equal(level(c, 'get', 'k', *there), 'eventual')
    equal((listed(c, 'levels').get('consistency'), listed(c, 'levels')['acks']), (None, 'all'))


def strong_writes_refuse_eventual_ones_and_reads_stay_tunable(c):
    there = '--bucket', 'safe'
    c.must('bucket', 'create', 'safe', '--strong-writes')
    equal(level(c, 'put', 'k', 'v', *there), 'strong')
    equal(level(c, 'put', 'k', 'v', '--session-file', c.path('session'), *there), 'strong')
    for words in 'put k w -c eventual', 'del k -c eventual', 'put k w --no-sync':
        code, _, talk = c.run(*words.split(), *there)
        equal(code, 11)
        contains(talk, '--strong-writes')
    equal(c.must('get', 'k', '-c', 'strong', *there), b'v')
    equal(level(c, 'get', 'k', *there), 'strong')
    wait_for('an eventual read', lambda: level(c, 'get', 'k', '-c', 'eventual', *there) == 'eventual')
    with Connection(addresses(c)[0]) as r:
        equal(r.pipeline([['SELECT', 'safe'], ['KV.CONSISTENCY', 'eventual'], ['SET', 'k', 'r']]), ['+OK'] * 3)
    equal(c.must('get', 'k', '-c', 'strong', *there), b'r')


def said(c, words, code=0):
    got, _, talk = c.run(*words.split())
    equal((got, talk), (code, talk))
    return talk


def available_is_one_word_and_ends_with_another_choice(c):
    contains(said(c, 'bucket create sessions -c available'), 'that read first, work on the last node')
    fields = 'consistency', 'acks', 'strong_writes', 'available'
    equal([listed(c, 'sessions').get(field) for field in fields], ['eventual', 'any', True, True])
    contains(c.must('bucket', 'ls').decode(), ' available ')
    equal(level(c, 'put', 'k', 'v', '--bucket', 'sessions'), 'eventual')
    equal(level(c, 'put', 'k', 'v', '--if-present', '--bucket', 'sessions', '-c', 'available'), 'strong')
    contains(said(c, 'bucket set sessions --acks all'), 'writes are strong and need a quorum')
    equal([listed(c, 'sessions').get(field) for field in fields], ['eventual', 'all', True, None])
    said(c, 'bucket set sessions -c available')
    equal(listed(c, 'sessions')['available'], True)
    contains(said(c, 'bucket set levels -c available', 11), 'create another with -c available')
    contains(said(c, 'bucket create other -c available --acks all', 2), 'means acks=any')


def a_choice_without_effect_gets_a_warning_and_a_refusal_names_the_cure(c):
    for words in 'put k v --acks one', 'put k v -c available':
        equal(said(c, words + ' --bucket 77'), '')
    for words in 'get none -c bounded 2000', 'get -c bounded 2s none', 'get -c bounded=2s none':
        contains(said(c, words, 3), 'none: NOT_FOUND')
    for words, warning in [('put k v -c strong --acks any --bucket 77', '--acks any has no effect'),
                           ('del k --if-absent --acks all --bucket 78', '--acks all has no effect'),
                           ('incr count -c available --bucket 77', '-c available has no effect'),
                           ('put k v --acks all --bucket safe', '--acks had no effect'),
                           ('mput k v --acks 1 --bucket sessions', '--acks had no effect'),
                           ('bucket set safe --acks all', '--acks has no effect'),
                           ('bucket set sessions --replies local', '--replies has no effect')]:
        contains(said(c, words), 'warning: ' + warning)
    equal('warning' in said(c, 'bucket set sessions --replies none'), False)
    contains(said(c, 'put k v -c eventual --bucket safe', 11), 'bucket set NAME --acks any')
    contains(said(c, 'put k v -c eventual --acks 1 --bucket sessions', 11), 'or at level available')
    contains(c.must('bucket', 'ls').decode(), 'reads are eventual and may be stale; writes are strong')


def the_default_ttl_goes_to_new_values_that_have_none(c):
    there = '--bucket', 'brief'
    c.must('bucket', 'create', 'brief')
    c.must('put', 'before', '1', '-c', 'strong', *there)
    c.must('bucket', 'set', 'brief', '--ttl', '1h')
    for words in (('put', 'eventual', 'v', '--acks', 'all'), ('put', 'strong', 'v', '-c', 'strong'),
                  ('incr', 'sum'), ('put', 'absent', 'v', '--if-absent'), ('append', 'log', 'v'),
                  ('incr', 'before'), ('put', 'own', 'v', '--ttl', '9h', '-c', 'strong')):
        c.must(*words, *there)
    with Connection(addresses(c)[1]) as r:
        equal(r.pipeline([['SELECT', 'brief'], ['SET', 'set', 'v'], ['INCR', 'incr'], ['INCR', 'kept'],
                          ['PERSIST', 'kept'], ['INCR', 'kept'], ['TTL', 'kept']])[-1], ':-1')
    for key in 'eventual', 'strong', 'absent', 'set', 'incr':
        claim(HOUR_MS / 2, '<', ttl(c, key, 'brief'), '<=', HOUR_MS)
    equal(ttl(c, 'before', 'brief'), -1)
    claim(ttl(c, 'own', 'brief'), '>', HOUR_MS)
    c.must('expire', 'own', f'{1 << 47}ms', *there)  # KV_UPDATE_KEEP with KV_TTL_NEVER
    equal(ttl(c, 'own', 'brief'), -1)


def a_full_bucket_does_not_grow(c):
    there = '--bucket', 'small', '-c', 'strong'
    c.must('bucket', 'create', 'small', '--quota', '10KiB')
    equal(c.run('put', 'large', 'x' * 11000, *there)[0], 7)
    equal(load(c, 'small', 10, '--acks', 'all', value='x' * 996)[0], 0)
    equal(size(c, 'small'), (10, 10000))
    sizes = itertools.count(1990)  # a try may pass before the census, and the next has to grow again
    wait_for('a refusal', lambda: c.run('put', 'k000', 'x' * next(sizes), *there)[0] == 7)
    with Connection(addresses(c)[2]) as r:
        r('SELECT', 'small')
        wait_for('a refusal', lambda: r('SET', 'k001', 'x' * next(sizes)).startswith('-OOM the bucket has reached'))
    c.must('del', 'k000', 'k001', *there)
    wait_for('room', lambda: c.run('put', 'k000', 'x' * 996, *there)[0] == 0)
    c.must('bucket', 'set', 'small', '--quota', 'none')
    c.must('put', 'large', 'x' * 11000, *there)


def a_drop_asks_first(c):
    c.must('bucket', 'create', 'asked')
    equal(load(c, 'asked', 3, '--acks', 'all')[0], 0)
    code, _, talk = c.run('bucket', 'drop', 'asked')
    equal(code, 11)
    contains(talk, 'its 3 keys (15 B)')
    equal([c.run('bucket', 'drop', name)[0] for name in ('7', 'unknown')], [2, 3])
    for typed, code in (b'y\n', 11), (b'asked\n', 0):
        equal(size(c, 'asked'), (3, 15))
        ours, theirs = or_skip(os.openpty)
        os.write(ours, typed)
        equal(subprocess.run([c.kvctl, 'bucket', 'drop', 'asked'], stdin=theirs, stderr=subprocess.DEVNULL,
                             env=c.environment, timeout=60).returncode, code)
        os.close(ours)
        os.close(theirs)
    equal(listed(c, 'asked'), None)


def nothing_of_a_dropped_bucket_comes_back(c):
    c.must('bucket', 'create', 'gone')
    number = listed(c, 'gone')['number']
    equal(load(c, 'gone', 200, '--acks', 'all')[0], 0)
    c.must('put', 'k000', 'stays', '--acks', 'all')
    c.kill('n3')
    equal(load(c, 'gone', 300, '--acks', 'majority', '--timeout', '10s', value='w')[0], 0)
    wait_for('hints for n3', lambda: hints(c) > 0)
    equal(size(c, 'gone'), (300, 1500))
    c.must('bucket', 'drop', 'gone', '--yes')
    c.must('bucket', 'create', 'gone')
    for words in ('get', 'k000'), ('put', 'k000', 'v'), ('scan',):
        code, _, talk = c.run(*words, '--bucket', str(number))
        equal(code, 11)
        contains(talk, 'the bucket was dropped')
    equal([line for line in c.must('export').splitlines() if json.loads(line).get('bucket') == number], [])
    c.start('n3')
    wait_for('the hints to go', lambda: hints(c) == 0)
    for node in NODES:
        wait_for(f'{node} to remove the records', lambda: stored(c, node, number) == [])
    equal((size(c, 'gone'), c.must('scan', '--bucket', 'gone', '-c', 'strong', '-o', 'raw')), ((0, 0), b''))
    equal(c.must('get', 'k000', '-c', 'strong'), b'stays')


if __name__ == '__main__':
    with Cluster(sys.argv[1], sys.argv[2]) as cluster:
        sys.exit(run_tests([a_name_stands_for_a_number, the_default_level_applies_where_none_is_named,
                            strong_writes_refuse_eventual_ones_and_reads_stay_tunable,
                            available_is_one_word_and_ends_with_another_choice,
                            a_choice_without_effect_gets_a_warning_and_a_refusal_names_the_cure,
                            the_default_ttl_goes_to_new_values_that_have_none, a_full_bucket_does_not_grow,
                            a_drop_asks_first, nothing_of_a_dropped_bucket_comes_back], cluster))
