# SPDX-License-Identifier: Apache-2.0
"""An operator can find keys: numbers of new buckets, sizes in listings and in explain, and the Redis bucket.

usage: finding.py KVCTL KVD      (TAP on stdout)
"""

import os
import pty
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import contains, equal, or_skip, run_tests, wait_for
from helpers.large_collections import PAD, cluster, create, load
from helpers.resp import connect

FIELDS = 1000
HASH_SIZE = FIELDS * (4 + len(PAD))
STRINGS = {'empty': 0, 'short': 5, 'long': 60000}


def every_new_bucket_has_a_number_that_fits_an_int(c):
    for i in range(8):
        c.must('bucket', 'create', f'b{i}')
    with connect(c) as r:
        equal(r('SET', 'session', 'ada'), '+OK')
    claim(max(bucket['number'] for bucket in c.json('bucket', 'ls')), '<', 2**31)


def a_listing_of_keys_has_their_types_and_sizes(c):
    for bucket, flags in ('data', []), ('unindexed', ['--no-index']):
        create(c, bucket, *flags)
        load(c, bucket, {'large/hash': {f'{i:04}': PAD for i in range(FIELDS)}, 'small/set': ['a', 'b']})
        for key, size in STRINGS.items():
            c.must('put', key, '-', '--bucket', bucket, stdin=b'x' * size)

        def check(*level):
            listed = c.json('scan', '--keys-only', '--bucket', bucket, *level)
            rows = {row['key']: (row['type'], row['size']) for row in listed}
            equal({key: rows[key] for key in STRINGS}, {key: ('string', size) for key, size in STRINGS.items()})
            equal((rows['large/hash'][0], rows['small/set'][0]), ('hash', 'set'))
            claim(0.9 * HASH_SIZE, '<', rows['large/hash'][1], '<', 1.2 * HASH_SIZE)
            claim(0, '<', rows['small/set'][1], '<', 100)
            return True
        check('-c', 'strong')
        check('-c', 'strong', '--reverse')
        wait_for('all replicas', lambda: check('-c', 'eventual'))
    contains(c.must('scan', 'long', '--keys-only', '--bucket', 'data').decode(), 'string 60000')


def explain_gives_the_size_of_a_large_collection_and_no_warning(c):
    def explained():
        report = c.json('explain', 'large/hash', '--bucket', 'data')
        return report if report['state'] == 'agree' and 'about' in report['verdict'] else None
    report = wait_for('the replicas to agree', explained)
    contains(report['verdict'], 'a hash of about')
    claim(0.9 * HASH_SIZE, '<', report['size'], '<', 1.2 * HASH_SIZE)
    equal([note for note in report['notes'] if 'promised' in note], [])


def only_a_person_is_told_that_the_redis_bucket_has_the_key(c):
    def talk_at_terminal(*words):
        ours, theirs = or_skip(pty.openpty)
        with open(ours, 'rb', buffering=0) as terminal:
            code = subprocess.run([c.kvctl, 'get', *words], env=c.environment, stderr=theirs).returncode
            os.write(theirs, b'end\n')
            os.close(theirs)
            equal(code, 3)
            return b''.join(iter(terminal.readline, b'end\r\n')).decode()
    contains(talk_at_terminal('session'), 'add --bucket redis')
    piped = c.run('get', 'session')[2]
    for talk in talk_at_terminal('nowhere'), talk_at_terminal('session', '--bucket', 'b0'), piped:
        claim('--bucket', 'not in', talk)


def main(kvctl, kvd):
    with cluster(kvctl, kvd) as c:
        return run_tests([every_new_bucket_has_a_number_that_fits_an_int,
                          a_listing_of_keys_has_their_types_and_sizes,
                          explain_gives_the_size_of_a_large_collection_and_no_warning,
                          only_a_person_is_told_that_the_redis_bucket_has_the_key], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
