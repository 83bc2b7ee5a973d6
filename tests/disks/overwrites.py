# SPDX-License-Identifier: Apache-2.0
"""On a full disk, writes whose values do not grow must not use up the reserve with rows that do.

usage: overwrites.py KVCTL KVD
"""

import contextlib
import os
import subprocess
import sys
import time

from helpers.claims import claim
from helpers.cluster import equal, run_tests, wait_for
from helpers.disks import MIB, PATIENCE, compressed_rows, own_mounts
from helpers.encryption import make_key, use_key
from helpers.nodes import Nodes
from helpers.resp import Connection, address_of

DISK_SIZE = 320 * MIB
RESERVE = DISK_SIZE // 20
VALUE_SIZE = MIB // 8
KEYS = 600
QUIET_SECONDS = 5  # a node looks for garbage twice as often


def free(c):
    disk = os.statvfs(c.data('n1'))
    return disk.f_bavail * disk.f_frsize


def text():
    return os.urandom(VALUE_SIZE // 8).ljust(VALUE_SIZE)


def connect(c):
    return Connection(address_of(c, 'n1', 'redis'))


@contextlib.contextmanager
def small_disk(kvctl, kvd):
    with Nodes(kvctl, kvd) as c:
        os.makedirs(c.data('n1'))
        subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={DISK_SIZE},mode=700', 'kvd-test', c.data('n1')],
                       check=True)
        try:
            yield c
        finally:
            subprocess.run(['umount', '--lazy', c.data('n1')], check=True)


def store(c, count):
    with connect(c) as link:
        for key in range(count):
            wait_for('a write', lambda: link('SET', key, text()) == '+OK', PATIENCE)


def fill(c):
    subprocess.run(['fallocate', '-l', str(free(c) - RESERVE * 9 // 10), c.data('n1') / 'other'], check=True)
    with connect(c) as link:
        wait_for('a full disk', lambda: link('APPEND', 'probe', 'x').startswith('-OOM'), PATIENCE)


def a_key_that_gets_two_ttls_in_a_row_stays_compressed(kvctl, kvd):
    with small_disk(kvctl, kvd) as c:
        c.form('n1')
        store(c, 4)
        fill(c)
        before = compressed_rows(c, 'n1')
        with connect(c) as link:
            for key in range(4):
                equal([link('EXPIRE', key, seconds) for seconds in (3600, 7200)], [':1', ':1'])
        claim(compressed_rows(c, 'n1') - before, '>=', 8)


def rows_that_are_no_longer_compressed_leave_room_for_a_compaction(kvctl, kvd):
    key, stored_at = 0, None

    def stays_refused():
        nonlocal key, stored_at
        while c.run('expire', str(key), '1h', '--bucket', 'redis', '--timeout', '500ms')[0] == 0:
            key, stored_at = key + 1, time.monotonic()
        return stored_at and time.monotonic() > stored_at + QUIET_SECONDS

    with small_disk(kvctl, kvd) as c:
        use_key(c, make_key(c, 'key'))
        c.environment['KVD_STORAGE_COMPRESS_ENCRYPTED'] = 'true'
        c.form('n1')
        store(c, KEYS)
        c.kill('n1')
        c.start('n1', KVD_STORAGE_COMPRESS_ENCRYPTED='false')
        fill(c)

        wait_for('lasting refusals', stays_refused, PATIENCE)
        claim(key * VALUE_SIZE, '<', RESERVE // 3)

        with connect(c) as link:
            for doomed in range(KEYS * 2 // 3):
                wait_for('a delete', lambda: link('DEL', doomed) in (':0', ':1'), PATIENCE)
            wait_for('writes to resume', lambda: link('SET', 'new', text()) == '+OK', PATIENCE)


TESTS = [
    a_key_that_gets_two_ttls_in_a_row_stays_compressed,
    rows_that_are_no_longer_compressed_leave_room_for_a_compaction,
]

if __name__ == '__main__':
    if not own_mounts():
        print('1..0 # SKIP no right to mount a file system')
        sys.exit(0)
    sys.exit(run_tests(TESTS, *sys.argv[1:3]))
