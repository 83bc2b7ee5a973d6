# SPDX-License-Identifier: Apache-2.0
"""Power cuts under load. Each node has an ext4 image of its own, which is shut down without a flush.

usage: power.py KVCTL KVD

It needs root and loop devices. KV_POWER_CUTS sets the number of cuts.
"""

import concurrent.futures
import contextlib
import fcntl
import itertools
import os
import shutil
import signal
import struct
import subprocess
import sys
import tempfile

from helpers.cluster import Cluster, Skipped, equal, run_tests, wait_for
from helpers.disks import NODES, data, own_mounts
from helpers.resp import Connection, addresses, assert_trees_match_records
from helpers.uncached import Data, uncached

EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587d, 2
IMAGE_SIZE = 1 << 30
CUTS = int(os.environ.get('KV_POWER_CUTS', '2'))
PATIENCE = 120
WIDTH = 500  # keys of one MSET: enough for a group commit that several threads write
VALUE = 'v' * 300


class Disk:
    """An empty file system at PATH."""

    def __init__(self, image, path):
        self.image, self.path = image, path

    def __enter__(self):
        with open(self.image, 'wb') as file:
            file.truncate(IMAGE_SIZE)
        try:
            subprocess.run(['/sbin/mkfs.ext4', '-q', self.image], check=True, capture_output=True)
            self.mount()
        except (OSError, subprocess.CalledProcessError) as why:
            raise Skipped('cannot mount an ext4 image') from why
        os.rmdir(os.path.join(self.path, 'lost+found'))
        return self

    def __exit__(self, *_):
        subprocess.run(['umount', '--lazy', self.path], check=False)

    def mount(self):
        subprocess.run(['mount', '-o', 'loop,commit=600', self.image, self.path], check=True, capture_output=True)

    def cut(self):
        root = os.open(self.path, os.O_RDONLY)
        fcntl.ioctl(root, EXT4_IOC_SHUTDOWN, struct.pack('I', NOLOGFLUSH))
        os.close(root)

    def power_on(self):
        wait_for('an idle disk', lambda: subprocess.run(['umount', self.path], capture_output=True).returncode == 0)
        self.mount()


def a_cut_loses_what_was_not_synced(*_):
    with tempfile.TemporaryDirectory() as base:
        os.mkdir(f'{base}/disk')
        with Disk(f'{base}/image', f'{base}/disk') as disk:
            with open(f'{disk.path}/file', 'wb', buffering=0) as file:
                file.write(b'synced')
                os.fsync(file.fileno())
                file.write(b' and more')
            disk.cut()
            disk.power_on()
            with open(f'{disk.path}/file', 'rb') as file:
                equal(file.read(), b'synced')


def keys_of(name, width):
    return [f'{name}:{i}' for i in range(width)]


def write_until_cut(address, prefix, width, sent):
    """Notes in SENT whether each MSET was acknowledged."""
    with contextlib.suppress(OSError), Connection(address) as link:
        for name in (f'{prefix}:{n}' for n in itertools.count()):
            sent[name, width] = False
            reply = link('MSET', *(word for key in keys_of(name, width) for word in (key, VALUE)))
            if reply is None:
                return
            sent[name, width] = reply == '+OK'


def cut_under_load(ctl, disks, prefix):
    """Returns what was sent."""
    pids = []
    for node in NODES:
        with open(os.path.join(ctl.dir, node, 'pid'), encoding='ascii') as file:
            pids.append(int(file.read()))
    loads = [(address, width, {}) for address in addresses(ctl) for width in (1, WIDTH)]
    with concurrent.futures.ThreadPoolExecutor(len(loads)) as pool:
        for i, (address, width, sent) in enumerate(loads):
            pool.submit(write_until_cut, address, f'{prefix}:{i}', width, sent)
        try:
            wait_for('writes of every client', lambda: ctl.run('status') and all(
                sum(list(sent.values())) >= 3 for _, _, sent in loads), PATIENCE)
            # The processors stop with the disks: ext4 may report success for an fsync that its shutdown interrupts.
            for pid in pids:
                os.kill(pid, signal.SIGSTOP)
            for disk in disks:
                disk.cut()
        finally:
            for node in NODES:
                ctl.run('dev', 'kill', node, '--dir', ctl.dir)
    for disk in disks:
        disk.power_on()
    return {write: acknowledged for _, _, sent in loads for write, acknowledged in sent.items()}


def check(address, sent):
    def read(keys):
        with Connection(address) as link:
            values = link('MGET', *keys)
        return isinstance(values, list) and set(values)
    for (name, width), acknowledged in sent.items():
        found = wait_for(f'a read of {name}', lambda: read(keys_of(name, width)), PATIENCE)
        assert found == {VALUE.encode()} or (not acknowledged and found == {'$-1'}), f'{name} is lost or partial'


def survives_cuts(kvctl, kvd, shards, cached):
    cluster = Cluster(kvctl, kvd) if cached else uncached(Cluster(kvctl, kvd))
    cluster.environment.update(KVD_SHARDS=str(shards), KVD_STORAGE_WRITE_BUFFER_SIZE='1MiB')
    with cluster as ctl, contextlib.ExitStack() as mounted:
        disks = []
        for node in NODES:
            ctl.kill(node)
            os.rename(data(ctl, node), ctl.path(node))
            os.mkdir(data(ctl, node))
            disks.append(mounted.enter_context(Disk(ctl.path(f'{node}.image'), data(ctl, node))))
            shutil.copytree(ctl.path(node), data(ctl, node), dirs_exist_ok=True)
            disks[-1].power_on()
            ctl.start(node)
        others = None if cached else Data(ctl)
        for cut in range(CUTS):
            if others:
                others.change('n1')
            sent = cut_under_load(ctl, disks, cut)
            # Any two nodes must hold every acknowledged write.
            first, second, late = ((cut + i) % len(NODES) for i in range(3))
            ctl.start(NODES[first])
            ctl.start(NODES[second])
            if others:
                others.check([NODES[first], NODES[second]])
            check(addresses(ctl)[first], sent)
            ctl.start(NODES[late])
        assert_trees_match_records(ctl, NODES)


def nodes_with_one_shard_keep_acknowledged_writes(kvctl, kvd):
    survives_cuts(kvctl, kvd, 1, cached=False)


def nodes_with_four_shards_keep_acknowledged_writes(kvctl, kvd):
    survives_cuts(kvctl, kvd, 4, cached=True)


TESTS = [
    a_cut_loses_what_was_not_synced,
    nodes_with_one_shard_keep_acknowledged_writes,
    nodes_with_four_shards_keep_acknowledged_writes,
]

if __name__ == '__main__':
    own_mounts()
    sys.exit(run_tests(TESTS, *sys.argv[1:]))
