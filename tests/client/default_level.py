# SPDX-License-Identifier: Apache-2.0
"""A request for which nobody has chosen anything is strong, in kvctl, the library and the wire protocol. One story.

usage: default_level.py KVCTL KVD LEVELS_DRIVER
"""

import contextlib
import os
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.level_clients import Failure, Options, library_calls
from helpers.wire import EVENTUAL, GET, SCAN, Wire, decode

PUT, DEL, RANGE = 0x102, 0x103, 0x110
KEY, LEVEL, ACKS, DEADLINE_MS, BUCKET, NO_SYNC, STALENESS_MS, RAW, ALL_BUCKETS, REPLIES = (
    4, 5, 6, 7, 13, 16, 30, 54, 55, 75)
OK, NOT_FOUND = 0, 1
ADVICE = 'level eventual, set in the client or the bucket'
PATIENT = '--timeout', '30s'

# The flags with which each bucket is created.
UNCHOSEN = {0: None, 7: None, 10: ['--ttl', '1h'], 11: ['--no-index']}
CHOSEN = {20: ['-c', 'eventual'], 21: ['--acks', '1'], 22: ['--replies', '1'], 23: ['--acks', '1', '--no-index']}
STRONG_BUCKET = 30

LIBRARY_CALLS = [['get', 'k'], ['put', 'k', 'v'], ['del', 'gone'], ['mget', *'klmn'], ['scan', 'k'],
                 ['unordered', 'k']]


def achieved(c, *words, **variables):
    code, _, talk = c.run(*words, '--receipt', *PATIENT, **variables)
    equal((code, talk if code else ''), (0, ''))
    return next(level for level in ('strong', 'eventual') if f'achieved {level}' in talk)


def over_the_wire(c, opcode, bucket, fields=None):
    """Returns the status, and whether the reply has the advice."""
    key = {} if opcode in (SCAN, RANGE) else {KEY: b'gone' if opcode == DEL else b'wire'}
    with contextlib.closing(Wire(c.address('n1'))) as wire:
        wire.send(opcode, {**key, BUCKET: bucket, DEADLINE_MS: 30000, **(fields or {})})
        meta = wire.receive()[1]
    return decode(meta)['status'], ADVICE.encode() in meta


def only_a_choice_makes_a_request_eventual(c):
    for buckets, level in (UNCHOSEN, 'strong'), (CHOSEN, 'eventual'):
        for bucket in buckets:
            there = '--bucket', str(bucket)
            c.must('put', 'k', 'v', '-c', 'eventual', '--acks', 'all', *there, *PATIENT)
            levels = [achieved(c, *words, *there) for words in (['put', 'k', 'v'], ['get', 'k'], ['del', 'gone'])]
            equal((bucket, levels), (bucket, [level] * 3))

    for words in 'put k v --acks all', 'put k v --no-sync', 'get k --replies 1', 'get k -c eventual':
        equal((words, achieved(c, *words.split())), (words, 'eventual'))
    for variable in 'KVCTL_ACKS', 'KVCTL_REPLIES':
        equal([achieved(c, *words, **{variable: 'all'}) for words in (['put', 'k', 'v'], ['get', 'k'])],
              ['eventual'] * 2)


def a_load_keeps_the_last_row_of_a_key_whatever_its_bucket_makes_of_it(c):
    rows = ''.join(f'hot\t{n}\n' for n in range(300)).encode()
    for bucket in '7', '20':
        c.must('load', '-', '--format', 'tsv', '--bucket', bucket, *PATIENT, stdin=rows)
        equal(c.must('get', 'hot', '-c', 'eventual', '--replies', 'all', '--bucket', bucket, *PATIENT), b'299')


def on_the_last_node_kvctl_fails_and_names_the_setting(c):
    c.kill('n2')
    c.kill('n3')
    wait_for('n1 to know that it is alone', lambda: c.run('get', 'k', '-c', 'strong')[0] == 5)

    for words in 'get k', 'put k v', 'del gone', 'mget k l m n', 'mput k v l v', 'scan', 'load - --format tsv':
        code, _, talk = c.run(*words.split(), stdin=b'k\tv\n')
        claim((words, code), 'in', [(words, 5), (words, 8)])
        for part in ADVICE, 'KVCTL_CONSISTENCY=eventual', 'bucket create NAME --number 0 -c eventual':
            contains(talk, part)

    claim(ADVICE, 'not in', c.run('get', 'k', '-c', 'strong')[2])


def the_library_does_so_too(c):
    for bucket in UNCHOSEN:
        for call in LIBRARY_CALLS:
            try:
                library_calls(c, Options(bucket, level=None, seconds=2, attempts=1), [call])
            except Failure as failure:
                contains(str(failure), ADVICE)
            else:
                raise AssertionError(f'{call} in bucket {bucket} succeeded without a quorum')


def a_node_does_so_too(c):
    for opcode in GET, PUT, DEL, SCAN, RANGE:
        for bucket in 0, 7, 10, STRONG_BUCKET:
            status, has_advice = over_the_wire(c, opcode, bucket)
            equal((opcode, bucket, status > NOT_FOUND, has_advice), (opcode, bucket, True, True))

    equal(over_the_wire(c, SCAN, 20, {ALL_BUCKETS: 1})[1], True)


def one_setting_of_the_bucket_serves_all_of_them_on_the_last_node(c):
    for bucket in CHOSEN:
        for words in 'put k v', 'get k', 'del gone', 'mget k k k k', 'scan', 'load - --format tsv':
            c.must(*words.split(), '--bucket', str(bucket), *PATIENT, stdin=b'k\tv\n')
        for call in LIBRARY_CALLS:
            library_calls(c, Options(bucket, level=None), [call])
        equal([over_the_wire(c, opcode, bucket)[0] for opcode in (PUT, GET, DEL, SCAN)], [OK] * 4)


def so_does_one_choice_of_the_client(c):
    for variable in {'KVCTL_CONSISTENCY': 'eventual'}, {'KVCTL_ACKS': '1'}, {'KVCTL_REPLIES': '1'}:
        for words in 'put k v', 'get k', 'del gone', 'scan', 'load - --format tsv':
            code, _, talk = c.run(*words.split(), *PATIENT, stdin=b'k\tv\n', **variable)
            equal((variable, words, talk if code else ''), (variable, words, ''))

    equal(c.run('scan', *PATIENT, KVCTL_SESSION_FILE=c.path('session'))[0], 0)

    for call in LIBRARY_CALLS:
        library_calls(c, Options(7, level=None, default_replies='1'), [call])

    for choice in {LEVEL: EVENTUAL}, {ACKS: 1}, {REPLIES: 1}, {STALENESS_MS: 1000}:
        equal([over_the_wire(c, opcode, 7, choice)[0] for opcode in (PUT, GET, DEL, SCAN, RANGE)], [OK] * 5)
    equal([over_the_wire(c, PUT, 7, {NO_SYNC: 1})[0], over_the_wire(c, SCAN, 7, {RAW: 1})[0]], [OK] * 2)


def main():
    with Cluster(*sys.argv[1:3]) as c:
        c.driver = os.path.abspath(sys.argv[3])
        addresses = {node['name']: node['client_address'] for node in c.json('node', 'ls')}
        c.address = addresses.get
        for number, flags in {**UNCHOSEN, **CHOSEN, STRONG_BUCKET: ['-c', 'strong']}.items():
            if flags:
                c.must('bucket', 'create', f'b{number}', '--number', str(number), *flags, *PATIENT)

        return run_tests([only_a_choice_makes_a_request_eventual,
                          a_load_keeps_the_last_row_of_a_key_whatever_its_bucket_makes_of_it,
                          on_the_last_node_kvctl_fails_and_names_the_setting,
                          the_library_does_so_too,
                          a_node_does_so_too,
                          one_setting_of_the_bucket_serves_all_of_them_on_the_last_node,
                          so_does_one_choice_of_the_client], c)


if __name__ == '__main__':
    sys.exit(main())
