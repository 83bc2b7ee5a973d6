# SPDX-License-Identifier: Apache-2.0
"""Exit codes, data and second clusters for the tests of archives and restores."""

import glob
import os

from helpers.archive_tools import SLOW, export
from helpers.cluster import Cluster, contains, equal

USAGE, NOT_FOUND, CONDITION_FAILED, DENIED, CHECK_FAILED, REFUSED = 2, 3, 4, 9, 10, 11
HOUR_MS = 3600 * 1000


def another(c):
    return Cluster(c.kvctl, c.environment['KVD'], nodes=1, partitions=32)


def url_of(c, name):
    return 'file://' + c.path(name)


def files(c, name, folder):
    return sorted(glob.glob(c.path(f'{name}/{folder}/*')))


def secret_file(c, name, text=None):
    with open(os.open(c.path(name), os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
        file.write(text or os.urandom(32).hex())
    return c.path(name)


def put(c, key, value, *flags):
    c.must('put', key, value, '-c', 'strong', *SLOW, *flags)


def values(c, bucket, *flags):
    return {key: row['value'] for key, row in export(c, '--bucket', bucket, *flags).get(0, {}).items()}


def fails(c, code, text, *words, **variables):
    got, _, talk = c.run(*words, **variables)
    contains(talk, text)
    equal((got, talk), (code, talk))


def policies(c, *login):
    return {row['name']: {field: row.get(field) for field in ('number', 'consistency', 'ttl_ms', 'quota_bytes')}
            for row in c.json('bucket', 'ls', *SLOW, *login)}


def add_user(c, name, role, *login):
    password = secret_file(c, name, f'{name} secret')
    c.must('user', 'add', name, '--new-password-file', password, *SLOW, *login)
    c.must('user', 'grant', name, role, *SLOW, *login)
    return '--user', name, '--password-file', password


def set_clock(c, node, offset_ms):
    c.kill(node)
    equal(c.run('dev', 'start', node, '--dir', c.dir, KVD_TEST_WALL_OFFSET_MS=str(offset_ms))[0], 0)
