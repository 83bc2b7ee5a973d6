# SPDX-License-Identifier: Apache-2.0
"""Damaged, torn and full disks under real nodes: what starts, what is salvaged, and what space comes back.

usage: disks.py KVCTL KVD
"""

import glob
import json
import os
import random
import shutil
import struct
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.disks import MIB, NODES, PATIENCE, data, export, load, make_rows, own_mounts, probes, store_files
from helpers.resp import get

STRONG = ('-c', 'strong')


def delete(ctl, keys):
    lines = ''.join(json.dumps({'key': key, 'tombstone': True}) + '\n' for key in keys)
    ctl.must('load', '-', '--acks', 'all', stdin=lines.encode())


def log_of(ctl, node):
    with open(os.path.join(ctl.dir, node, 'log'), encoding='utf-8') as file:
        return file.read()


def starts(ctl, node):
    return ctl.run('dev', 'start', node, '--dir', ctl.dir)[0] == 0


def flip(path, at, bit=0):
    with open(path, 'r+b') as file:
        file.seek(at)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ 1 << bit]))


def fill_tables_and_log(ctl, nodes):
    """A restart moves the log into table files. Leaves the nodes killed, and returns what they hold."""
    early, late = make_rows('early', 300, 1000), make_rows('late', 50, 1000)
    load(ctl, {**early, 'gone': 'x'})
    for node in nodes:
        ctl.kill(node)
        ctl.start(node)
    wait_for('writes to all nodes', lambda: ctl.run('put', 'early0', 'newer', '--acks', 'all')[0] == 0, PATIENCE)
    delete(ctl, ['gone'])
    load(ctl, late)
    for node in nodes:
        ctl.kill(node)
    return {**early, **late, 'early0': 'newer'}


def after_a_flip_or_a_cut_in_any_file_the_node_refuses_or_has_everything(kvctl, kvd):
    rng = random.Random(int(os.environ.get('KV_TEST_SEED', '1')))
    with Cluster(kvctl, kvd, nodes=1) as ctl:
        rows = fill_tables_and_log(ctl, ['n1'])
        whole = shutil.copytree(data(ctl, 'n1'), ctl.path('whole'))
        sizes = {p: os.path.getsize(f'{whole}/{p}') for p in glob.glob('**', root_dir=whole, recursive=True)
                 if os.path.isfile(f'{whole}/{p}')}
        # The largest file of each kind.
        kinds = {''.join(c for c in p if not c.isdigit()): p for p in sorted(sizes, key=sizes.get) if sizes[p] > 0}
        assert {'IDENTITY', 'store/CURRENT', 'store/MANIFEST-', 'store/.log', 'store/.sst'} < kinds.keys()
        for (kind, path), cut in [(item, cut) for item in sorted(kinds.items()) for cut in (False, True)]:
            shutil.rmtree(data(ctl, 'n1'))
            shutil.copytree(whole, data(ctl, 'n1'))
            path = os.path.join(data(ctl, 'n1'), path)
            at = rng.randrange(os.path.getsize(path))
            if cut:
                os.truncate(path, at)
            else:
                flip(path, at, rng.randrange(8))
            if not starts(ctl, 'n1'):
                continue
            # A damaged block stops the node when it is read.
            damaged = os.path.join(data(ctl, 'n1'), 'IDENTITY.damaged')
            got = wait_for(f'an answer or a stop, {kind} at {at}',
                           lambda: os.path.exists(damaged) or export(ctl), PATIENCE)
            ctl.run('dev', 'kill', 'n1', '--dir', ctl.dir)
            assert got is True or got == rows, f'{kind} at {at}: {len(got)} of {len(rows)} keys'


def the_errors_about_a_table_file_name_it_and_the_cure(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as ctl:
        fill_tables_and_log(ctl, ['n1'])
        path = max(store_files(ctl, 'n1', '*.sst'), key=os.path.getsize)
        os.rename(path, ctl.path('aside'))
        equal(starts(ctl, 'n1'), False)
        contains(log_of(ctl, 'n1'), f'({os.path.basename(path)} is missing): replace this node')
        os.rename(ctl.path('aside'), path)
        flip(path, os.path.getsize(path) // 2)
        starts(ctl, 'n1')  # it stops when it reads that block

        def last_words():
            ctl.run('export', '--timeout', '1s')
            return [line for line in log_of(ctl, 'n1').splitlines() if '.failed status=CORRUPT' in line]
        line = wait_for('the node to stop', last_words, PATIENCE)[0]
        for part in os.path.basename(path), 'kvctl help node replace':
            contains(line, part)
        claim('restart the node', 'not in', line)


def tear(path):
    """Appends the start of a record; the rest of it, and of its page, never reached the disk."""
    room = 32768 - os.path.getsize(path) % 32768
    size = min(6000, max(room - 7, 0))
    with open(path, 'ab') as file:
        file.write((struct.pack('<IHB', 0x12345678, size, 1) + b'torn' + bytes(size))[:7 + size])


def all_nodes_start_after_a_shared_power_cut_and_repair(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        ctl.must('put', 'kept', '1', '-c', 'strong')
        for node in NODES:
            ctl.kill(node)
            tear(store_files(ctl, node, '*.log')[-1])
        for node in NODES:
            ctl.start(node)
        value = wait_for('a strong read', lambda: ctl.must('get', 'kept', '-c', 'strong', '-o', 'raw'), PATIENCE)
        equal(value.strip(), b'1')
        for node in NODES:
            contains(log_of(ctl, node), 'event=store.torn_write')
            wait_for('the repair', lambda node=node: 'event=repair.started' in log_of(ctl, node), PATIENCE)


def a_cut_acknowledged_write_is_refused_or_without_proof_reported_and_repaired(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        # The other nodes must not hear of what n3 loses: their progress marks would be proof too.
        ctl.must('put', 'before', 'on all three', '--acks', 'all')
        ctl.kill('n1')
        ctl.kill('n2')
        wait_for('a write to n3', lambda: ctl.run('put', 'kept', 'only on n3', '--acks', '1')[0] == 0, PATIENCE)
        ctl.kill('n3')
        ctl.start('n1')
        ctl.start('n2')
        wait_for('a write to the others', lambda: ctl.run('put', 'kept', 'again', *STRONG)[0] == 0, PATIENCE)
        with open(store_files(ctl, 'n3', '*.log')[-1], 'r+b') as file:
            file.truncate(file.read().index(b'only on n3'))
        assert not starts(ctl, 'n3')
        contains(log_of(ctl, 'n3'), 'has lost acknowledged writes')
        os.remove(*store_files(ctl, 'n3', 'SYNCED'))
        ctl.start('n3')
        contains(log_of(ctl, 'n3'), 'acknowledged=unknown')
        wait_for('a repair', lambda: 'event=repair.started' in log_of(ctl, 'n3'), PATIENCE)
        wait_for('the repair', lambda: b'kept' in ctl.must('scan', '--replica', 'n3', '--keys-only'), PATIENCE)


def what_three_differently_damaged_nodes_hold_is_salvaged_whole(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl, Cluster(kvctl, kvd, nodes=1) as new:
        def salvage(node, to):
            return subprocess.run([kvd, '--salvage', data(ctl, node), ctl.path(to)],
                                  capture_output=True, text=True, timeout=PATIENCE)

        def restored(*nodes):
            out = subprocess.run([kvd, '--read-backup', '--yes', *map(ctl.path, nodes)],
                                 capture_output=True, check=True).stdout
            return {row['key']: row['value'] for row in map(json.loads, out.splitlines())}

        equal(salvage('n1', 'running').returncode, 11)
        rows = fill_tables_and_log(ctl, NODES)
        flip(store_files(ctl, 'n1', 'MANIFEST-*')[-1], 20)
        log = store_files(ctl, 'n2', '*.log')[-1]
        flip(log, os.path.getsize(log) // 2)
        table = max(store_files(ctl, 'n3', '*.sst'), key=os.path.getsize)
        flip(table, os.path.getsize(table) // 2)
        equal([starts(ctl, 'n1'), starts(ctl, 'n2')], [False, False])
        contains(log_of(ctl, 'n1'), 'kvd --salvage')
        for node, finding in zip(NODES, ['MANIFEST: unusable', 'damaged logs: 1', 'unreadable key ranges: 1']):
            before = {path: os.path.getsize(path) for path in store_files(ctl, node, '*')}
            done = salvage(node, node)
            equal((done.returncode, done.stderr), (0, ''))
            contains(' '.join(done.stdout.split()), finding)
            equal({path: os.path.getsize(path) for path in store_files(ctl, node, '*')}, before)
        equal(salvage('n1', 'n1').returncode, 11)
        assert restored('n1') == rows, 'a damaged MANIFEST costs no record'
        os.truncate(store_files(ctl, 'n2', 'MANIFEST-*')[-1], 100)
        contains(' '.join(salvage('n2', 'cut').stdout.split()), 'MANIFEST: unusable')
        lost = len(rows.keys() - restored('n3').keys())
        assert 0 < lost < 20, f'a damaged block costs the records in it, not {lost}'
        new.must('backup', 'restore', *map(ctl.path, NODES), seconds=PATIENCE)
        claim(export(new), '==', rows)


def size_of(ctl):
    return sum(os.path.getsize(path) for path in store_files(ctl, 'n1', '*'))


def deleted_and_expired_values_free_their_space_without_further_writes(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as ctl:
        kept, doomed = make_rows('kept', 20, 65536), make_rows('doomed', 400, 65536)
        load(ctl, {**kept, **doomed}, STRONG)
        claim(size_of(ctl), '>', 24 * MIB)
        delete(ctl, doomed)
        wait_for('the space of deleted values', lambda: size_of(ctl) < 8 * MIB, PATIENCE)
        load(ctl, doomed, STRONG, ttl_ms=1000)
        wait_for('the space of expired values', lambda: size_of(ctl) < 12 * MIB, PATIENCE)
        claim(export(ctl), '==', kept)


def a_full_disk_that_is_emptied_takes_writes_again_without_a_restart(kvctl, kvd):
    """On a small file system of its own, which only this program and its children see."""
    if not own_mounts():
        return 'no right to mount a file system'
    ctl = Cluster(kvctl, kvd, nodes=1)
    os.mkdir(ctl.dir)
    mount = ['mount', '-t', 'tmpfs', '-o', 'size=192m', 'kvd-test', ctl.dir]
    if subprocess.run(mount, capture_output=True).returncode != 0:
        shutil.rmtree(ctl.base)
        return 'no right to mount a file system'
    mounted, ctl.dir = ctl.dir, os.path.join(ctl.dir, 'cluster')
    with ctl:
        try:
            rows = fill_until_refused(ctl)
            # The node may only be waiting for a compaction. With this reserve it stays full.
            ctl.must('config', 'set', 'limits.disk_reserve', '64MiB')
            wait_for('a refused write', lambda: 'space' in ctl.run('put', f'k{random.random()}', 'v')[2].lower())
            wait_for('the checks of writes to fail', lambda: probes(ctl) == [0, 7, 7, 200, 503, 503])
            contains(get(ctl, 'n1', '/readyz?writes=1')[1], 'full disks refuse writes in 16 of 16 partitions')
            delete(ctl, list(rows)[::2])
            wait_for('a write that is accepted', lambda: ctl.run('put', 'new', 'v')[0] == 0, PATIENCE)
            wait_for('the checks to pass', lambda: probes(ctl) == [0, 0, 0, 200, 200, 200], PATIENCE)
            equal(log_of(ctl, 'n1').count('event=server.started'), 1)
            assert {k: v for k, v in export(ctl).items() if k in rows} == {k: rows[k] for k in list(rows)[1::2]}
        finally:
            ctl.run('dev', 'down', '--dir', ctl.dir)
            subprocess.run(['umount', '--lazy', mounted], check=True)


def fill_until_refused(ctl):
    """Returns the rows of the loads that succeeded."""
    rows = {}
    while True:
        batch = make_rows(f'row{len(rows)}-', 50, 65536)
        try:
            load(ctl, batch, STRONG)
        except AssertionError:
            contains(log_of(ctl, 'n1'), 'event=disk.low')
            return rows
        rows.update(batch)


TESTS = [
    after_a_flip_or_a_cut_in_any_file_the_node_refuses_or_has_everything,
    the_errors_about_a_table_file_name_it_and_the_cure,
    all_nodes_start_after_a_shared_power_cut_and_repair,
    a_cut_acknowledged_write_is_refused_or_without_proof_reported_and_repaired,
    what_three_differently_damaged_nodes_hold_is_salvaged_whole,
    deleted_and_expired_values_free_their_space_without_further_writes,
    a_full_disk_that_is_emptied_takes_writes_again_without_a_restart,
]

if __name__ == '__main__':
    sys.exit(run_tests(TESTS, *sys.argv[1:]))
