# SPDX-License-Identifier: Apache-2.0
"""Filling stores, finding their files, and mounting disks for them."""

import base64
import contextlib
import ctypes
import glob
import json
import os
import random
import subprocess

from helpers.resp import get

PATIENCE = 60
MIB = 1 << 20
CLONE_NEWNS = 0x20000
NODES = ['n1', 'n2', 'n3']
COMPRESSED_ROW = bytes.fromhex('f26b767a')  # how one begins
LOG_BLOCK_SIZE = 32 << 10
LOG_HEADER_SIZE = 7  # each block begins with one, also in the middle of a row


def make_rows(prefix, count, size):
    """Each value takes at least SIZE bytes, however it is compressed."""
    rng = random.Random(prefix)
    return {f'{prefix}{i}': base64.b64encode(rng.randbytes(size)).decode() for i in range(count)}


def load(ctl, rows, how=('--acks', 'all'), **more):
    lines = ''.join(json.dumps({'key': key, 'value': value, **more}) + '\n' for key, value in rows.items())
    ctl.must('load', '-', *how, stdin=lines.encode(), seconds=PATIENCE)


def export(ctl):
    """All keys and values, or None if the cluster does not answer."""
    code, out, _ = ctl.run('export')
    return {row['key']: row['value'] for row in map(json.loads, out.splitlines())} if code == 0 else None


def data(ctl, node):
    return os.path.join(ctl.dir, node, 'data')


def store_files(ctl, node, pattern):
    return sorted(glob.glob(os.path.join(data(ctl, node), 'store', pattern)))


def without_block_headers(log):
    return b''.join(log[at + LOG_HEADER_SIZE:at + LOG_BLOCK_SIZE] for at in range(0, len(log), LOG_BLOCK_SIZE))


def compressed_rows(ctl, node):
    """How many the logs and table files of a store without encryption show, including obsolete ones."""
    count = 0
    for path in store_files(ctl, node, '*.log') + store_files(ctl, node, '*.sst'):
        with contextlib.suppress(FileNotFoundError), open(path, 'rb') as file:
            content = without_block_headers(file.read()) if path.endswith('.log') else file.read()
            count += content.count(COMPRESSED_ROW)
    return count


def probes(ctl):
    return [*(ctl.run('health', *flags)[0] for flags in ([], ['--writes'], ['--writes', '--node', 'n1'])),
            *(get(ctl, 'n1', '/readyz' + query)[0] for query in ('', '?writes=1', '?level=available&writes=1'))]


def own_mounts():
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        return False
    # This fails in a chroot, whose mounts are private anyway.
    subprocess.run(['mount', '--make-rprivate', '/'], capture_output=True)
    return True
