# SPDX-License-Identifier: Apache-2.0
"""Each way out of three full disks that the manual offers, under traffic, until writes work again.

usage: full_disks.py KVCTL KVD

KV_TEST_DISK_MIB is the size of each of the four disks. They are in memory, and no other program sees them.
Without it, another file takes most of each disk, which keeps the test short.
"""

import contextlib
import itertools
import os
import random
import re
import subprocess
import sys
import threading
import time

from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.disks import MIB, compressed_rows, own_mounts
from helpers.nodes import Nodes
from helpers.resp import Connection, address_of, get

DISK_SIZE = int(os.environ.get('KV_TEST_DISK_MIB', '320')) * MIB
USABLE_SIZE = DISK_SIZE if 'KV_TEST_DISK_MIB' in os.environ else 104 * MIB
RESERVE = min(DISK_SIZE // 20, 1024 * MIB)
VALUE_SIZE = min(DISK_SIZE // 4096, MIB // 4)
SHARE = RESERVE // VALUE_SIZE  # the number of values that each way out frees
PATIENCE = 120 + DISK_SIZE // (4 * MIB)
QUIET_SECONDS = 3  # a node looks for garbage more often
NODES = ['n1', 'n2', 'n3']
NOISE = random.Random(1).randbytes(VALUE_SIZE)


def value_of(key):
    """It is larger than a block of the store, so each takes about VALUE_SIZE. Half are stored compressed."""
    return key.encode() + NOISE + bytes(VALUE_SIZE if key[-1] in '13579' else 0)


def connect(c, node='n1'):
    return Connection(address_of(c, node, 'redis'))


def free(c, node):
    disk = os.statvfs(c.data(node))
    return disk.f_bavail * disk.f_frsize


def mount(c, node, options):
    os.makedirs(c.data(node), exist_ok=True)
    command = ['mount', '-t', 'tmpfs', '-o', options, 'kvd-test', c.data(node)]
    return subprocess.run(command, capture_output=True).returncode == 0


def grow(c, size):
    c.disk_size += size
    for node in NODES:
        assert mount(c, node, f'remount,size={c.disk_size}')


def store(link, keys, *options):
    """Returns the keys that were acknowledged."""
    replies = link.pipeline([('SET', key, value_of(key), *options) for key in keys])
    return [key for key, reply in zip(keys, replies) if reply == '+OK']


def store_share(c, prefix, database=0):
    with connect(c) as link:
        equal(link('SELECT', database), '+OK')
        for first in range(0, SHARE, 4):
            keys = [f'{prefix}{i}' for i in range(first, first + 4)]
            wait_for('a write', lambda: store(link, keys) == keys, PATIENCE)


def until_quiet(c, work):
    """Repeats WORK until it returns True and the nodes have stopped compacting."""
    files, since = None, None

    def is_quiet():
        nonlocal files, since
        is_done = work()
        now = [sorted(name for name in os.listdir(c.data(node) / 'store') if '.sst' in name) for node in NODES]
        if now != files or not is_done:
            files, since = now, time.monotonic()
        return time.monotonic() > since + QUIET_SECONDS

    wait_for('quiet disks', is_quiet, 4 * PATIENCE)


def fill(c):
    """Writes until values stay refused. A running compaction could end a refusal by itself."""
    def is_refused():
        before = len(c.kept)
        while stored := store(link, [f'fill/{next(c.numbers)}' for _ in range(4)]):
            c.kept += stored
        return len(c.kept) == before and link('SET', f'refused/{next(c.numbers)}', NOISE).startswith('-OOM')

    with connect(c) as link:
        until_quiet(c, is_refused)


def take_space(c, node, name, left):
    if (size := free(c, node) - left) > 0:
        subprocess.run(['fallocate', '-l', str(size), c.data(node) / name], check=True)


@contextlib.contextmanager
def way_out(c):
    """Reads and writes through all nodes while the body runs, and until every node takes writes again."""
    done, wrong, least = threading.Event(), [], [DISK_SIZE]

    def traffic():
        rng = random.Random(2)
        try:
            while not done.wait(0.1):
                with connect(c, rng.choice(NODES)) as link:
                    key = rng.choice(c.kept)
                    reply = link('GET', key)
                    assert reply == value_of(key) or str(reply).startswith('-TRYAGAIN'), f'{key}: {reply!s:.200}'
                    key = f'small/{next(c.numbers)}'
                    if link('SET', key, key) == '+OK':
                        c.small.append(key)
                least[0] = min(least[0], *(free(c, node) for node in NODES))
        except Exception as error:
            wrong.append(error)

    def has_recovered():
        has_room = all(free(c, node) > 1.25 * RESERVE for node in NODES)
        return has_room and c.run('put', f'probe/{next(c.numbers)}', 'v', '--acks', 'all')[0] == 0

    thread, began = threading.Thread(target=traffic), time.monotonic()
    thread.start()
    try:
        yield
        wait_for('writes to all replicas', lambda: wrong or has_recovered(), PATIENCE)
    finally:
        done.set()
        thread.join()
        print(f'# {time.monotonic() - began:.0f} s; at least {least[0] / RESERVE:.0%} of the reserve stayed free')
    equal(wrong, [])
    equal([process.poll() for process in c.processes.values()], [None] * len(c.processes))


def delete(c, prefix):
    c.retry('del', '--prefix', prefix, '--bucket', 'redis', '--yes')


def store_shares(c):
    with connect(c) as link:
        c.kept += wait_for('a write', lambda: store(link, [f'kept/{i}' for i in range(8)]), PATIENCE)
    for prefix in 'deleted/', 'expired/', 'pinned/':
        store_share(c, prefix)
    c.must('bucket', 'create', 'doomed', '--number', '5')
    store_share(c, 'dropped/', database=5)
    wait_for('compressed rows among the plain ones',
             lambda: all(SHARE < compressed_rows(c, node) < 3 * SHARE for node in NODES), PATIENCE)


def deleting_keys(c):
    fill(c)
    with way_out(c):
        delete(c, 'deleted/')


def letting_keys_expire(c):
    fill(c)
    with way_out(c), connect(c) as link:
        for i in range(SHARE):
            wait_for('a time to live', lambda: link('EXPIRE', f'expired/{i}', 1) in (':0', ':1'), PATIENCE)


def dropping_a_bucket(c):
    fill(c)
    with way_out(c):
        c.must('bucket', 'drop', 'doomed', '--yes')


def removing_the_backup_that_keeps_deleted_keys(c):
    grow(c, 4 * RESERVE)  # a node that is short of space takes no part in a backup
    until_quiet(c, lambda: True)
    c.must('backup', 'create', 'nightly', seconds=PATIENCE)
    until_quiet(c, lambda: True)
    for node in NODES:
        take_space(c, node, 'more', left=RESERVE * 19 // 20)  # writes could replace all shared files
    wait_for('full disks', lambda: b'n1, n2 and n3 have nearly full' in c.run('status')[1], PATIENCE)
    delete(c, 'pinned/')
    wait_for('advice in the log', lambda: all('kvctl backup rm' in c.log(node) for node in NODES), PATIENCE)
    c.kill('n1')
    c.start('n1')
    wait_for('n1 to decline the compaction', lambda: 'disk.reclaim_blocked' in c.log('n1'), PATIENCE)
    wait_for('n1 to serve', lambda: get(c, 'n1')[0] == 200, PATIENCE)
    assert min(free(c, node) for node in NODES) > RESERVE * 2 // 3
    contains(c.run('doctor')[1].decode(), "of the store's files, which neither deleting keys")
    with way_out(c):
        c.must('backup', 'rm', 'nightly')

    # A node that had less garbage got a larger file, and would have no room for what the others store later.
    fillers = [path for node in NODES if (path := c.data(node) / 'more').exists()]
    size = min(path.stat().st_size for path in fillers)
    for path in fillers:
        os.truncate(path, size)


def growing_the_disks(c):
    fill(c)
    with way_out(c):
        grow(c, RESERVE)


def adding_a_node(c):
    fill(c)
    with way_out(c):
        assert mount(c, 'n4', f'size={DISK_SIZE},mode=700')
        c.start('n4')
        c.retry('node', 'add', c.address('n4', 'peer'))
        c.must('cluster', 'commit', '--wait', seconds=PATIENCE)


def every_node_catches_up_and_no_acknowledged_write_is_lost(c):
    wait_for('a healthy cluster', lambda: c.json('status')['state'] == 'healthy', PATIENCE)
    with connect(c) as link:
        for key in c.kept:
            wait_for(key, lambda: link('GET', key) == value_of(key))
        for key in c.small:
            wait_for(key, lambda: link('GET', key) == key.encode())


TESTS = [
    deleting_keys,
    letting_keys_expire,
    dropping_a_bucket,
    removing_the_backup_that_keeps_deleted_keys,
    growing_the_disks,
    adding_a_node,
    every_node_catches_up_and_no_acknowledged_write_is_lost,
]


def main():
    may_mount = own_mounts()
    with Nodes(*sys.argv[1:3]) as c:
        try:
            if not may_mount or not all(mount(c, node, f'size={DISK_SIZE},mode=700') for node in NODES):
                print('1..0 # SKIP no right to mount a file system')
                return 0
            for node in NODES:
                take_space(c, node, 'other', left=USABLE_SIZE)
            c.disk_size = DISK_SIZE
            c.environment['KVD_LIMITS_DISK_RESERVE'] = f'{RESERVE}B'  # the default at this size
            c.kept, c.small, c.numbers = [], [], itertools.count()
            c.environment['KVD_STORAGE_RECORD_CACHE_SIZE'] = '32MiB'  # the disks need the memory
            c.form(*NODES)
            store_shares(c)
            failed = run_tests(TESTS, c)
            for node in c.processes if failed else []:
                lines = re.findall('.*(?:event=disk|event=compaction|level=error).*', c.log(node))
                print(node, *lines[-12:], sep='\n', file=sys.stderr)
            return failed
        finally:
            for node in *NODES, 'n4':
                subprocess.run(['umount', '--lazy', c.data(node)], capture_output=True)


if __name__ == '__main__':
    sys.exit(main())
