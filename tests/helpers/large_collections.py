# SPDX-License-Identifier: Apache-2.0
"""Creating large collections, and comparing their copies."""

import contextlib
import json

from helpers.archive_tools import PATIENCE, SLOW, pause_briefly
from helpers.cluster import Cluster, equal

PAD = 'x' * 90


def sample(count):
    names = [f'{i:05}{PAD}' for i in range(count)]
    return {'hash': dict.fromkeys(names, '0'), 'set': names, 'list': names[::-1],
            'zset': [[names[0], '-inf'], *([name, i / 7] for i, name in enumerate(names[1:]))]}


@contextlib.contextmanager
def cluster(kvctl, kvd, settings=(), **shape):
    c = Cluster(kvctl, kvd, **shape)
    c.environment.update(settings, KVD_LIMITS_COLLECTION_PAGE_SIZE='2KiB', KVD_LIMITS_VALUE_SIZE='64KiB')
    with c:
        yield c


def another(c, **settings):
    return cluster(c.kvctl, c.environment['KVD'], settings, nodes=1, partitions=32)


def create(c, bucket, *flags):
    c.must('bucket', 'create', bucket, '--strong-writes', '-c', 'strong', *SLOW, *flags)


def lines(rows):
    return ''.join(json.dumps(row) + '\n' for row in rows).encode()


def load(c, bucket, values, *flags, **more):
    rows = ({'key': key, 'type': key.split('/')[-1], 'value': value, **more} for key, value in values.items())
    c.must('load', '-', '--bucket', bucket, *SLOW, *flags, stdin=lines(rows), seconds=PATIENCE)


def exported(c, bucket, *flags):
    """{key: value}, with the parts joined."""
    values = {}
    for row in map(json.loads, c.must('export', '--bucket', bucket, *SLOW, *flags, seconds=PATIENCE).splitlines()):
        key, value = row['key'], row['value']
        if row.get('part', 1) > 1:
            value = values[key] | value if row['type'] == 'hash' else values[key] + value
        values[key] = sorted(value) if row.get('type') == 'set' else value
    return values


def same(got, expected):
    equal([key for key in {*got, *expected} if got.get(key) != expected.get(key)], [])


def usage(c, bucket):
    pause_briefly()
    return next(row for row in c.json('bucket', 'ls', *SLOW) if row['name'] == bucket)
