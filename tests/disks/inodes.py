# SPDX-License-Identifier: Apache-2.0
"""A disk without free inodes counts as full.

usage: inodes.py KVCTL KVD
"""

import contextlib
import itertools
import os
import shutil
import subprocess
import sys

from helpers.cluster import Skipped, contains, equal, run_tests, wait_for
from helpers.disks import MIB, PATIENCE, own_mounts, probes
from helpers.nodes import Nodes

NO_SPACE = 7


def use_up_inodes(directory):
    directory.mkdir()
    with contextlib.suppress(OSError):
        for number in itertools.count():
            (directory / str(number)).touch()
    equal(os.statvfs(directory).f_favail, 0)


def check(c):
    c.form('n1')
    c.must('put', 'kept', 'yes')
    use_up_inodes(c.data('n1') / 'other')
    wait_for('the checks of writes to fail', lambda: probes(c) == [0, 7, 7, 200, 503, 503], PATIENCE)
    equal(c.run('put', 'photo', '-', stdin=os.urandom(MIB))[0], NO_SPACE)
    equal(c.must('get', 'kept'), b'yes')
    contains(c.log('n1'), 'lacking=inodes')
    wait_for('the stop check', lambda: 'only 0 free inodes' in c.log('n1'), PATIENCE)
    wait_for('a pause of compactions', lambda: 'event=compaction.paused' in c.log('n1'), PATIENCE)
    found = {finding['rule']: finding['what'] for finding in c.json('doctor', codes=(10,))['findings']}
    contains(found['disk.full'], "of the inodes of n1's disk")

    shutil.rmtree(c.data('n1') / 'other')
    wait_for('the checks to pass', lambda: probes(c) == [0, 0, 0, 200, 200, 200], PATIENCE)
    wait_for('compactions', lambda: 'event=compaction.resumed' in c.log('n1'), PATIENCE)
    c.must('put', 'photo', '-', stdin=os.urandom(MIB))


def without_inodes_a_node_refuses_writes_and_serves_reads(kvctl, kvd):
    with Nodes(kvctl, kvd) as c:
        c.data('n1').mkdir(parents=True)
        mount = ['mount', '-t', 'tmpfs', '-o', 'size=512m,nr_inodes=400,mode=700', 'kvd-test', c.data('n1')]
        if not own_mounts() or subprocess.run(mount, capture_output=True).returncode != 0:
            raise Skipped('no right to mount a file system')
        try:
            check(c)
        finally:
            subprocess.run(['umount', '--lazy', c.data('n1')], check=True)


if __name__ == '__main__':
    sys.exit(run_tests([without_inodes_a_node_refuses_writes_and_serves_reads], *sys.argv[1:3]))
