# SPDX-License-Identifier: Apache-2.0
"""Membership changes beside other operators, on disks that are nearly full, and in zones of unequal size.

usage: plans.py KVCTL KVD
"""

import contextlib
import os
import shutil
import signal
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, pause, run_tests, wait_for
from helpers.disks import MIB, export, load, make_rows, own_mounts, store_files
from helpers.membership import PATIENCE, commit, states


@contextlib.contextmanager
def running(ctl, *words):
    with subprocess.Popen([ctl.kvctl, *words], env=ctl.environment, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, encoding='utf-8') as process:
        try:
            yield process
        finally:
            process.kill()


def hear(process, text):
    assert any(text in line for line in process.stderr), f'it ended without saying {text!r}'


def refused(ctl, why, *words):
    code, _, talk = ctl.run(*words)
    contains(talk, why)
    equal(code, 11)


def a_plan_changes_nothing_and_a_command_commits_only_its_own_change(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=5) as ctl:
        ctl.must('cluster', 'pause')

        def leaves_the_map():  # which a new cluster also changes by itself
            epoch = ctl.json('cluster', 'plan')['map_epoch']
            plan = ctl.json('node', 'drain', 'n4', '--plan')
            equal([n['name'] for n in plan['nodes'] if n['partitions_after'] == 0], ['n4'])
            return ctl.json('cluster', 'plan')['map_epoch'] == epoch
        wait_for('a dry run that makes no map', leaves_the_map)
        ctl.must('node', 'remove', 'n4')
        refused(ctl, 'other changes are staged', 'node', 'drain', 'n5')
        for words in ['remove', 'n5'], ['add']:
            refused(ctl, 'other changes are staged', 'dev', *words, '--dir', ctl.dir)
        equal(list(states(ctl).values()), ['normal'] * 5)
        ctl.must('cluster', 'discard')
        with running(ctl, 'node', 'drain', 'n5') as drain:
            hear(drain, 'committed')
            ctl.must('node', 'keep', 'n5')
            contains(ctl.run('cluster', 'commit')[2], 'changes: n5 stays')
            hear(drain, 'n5 is still in the cluster')
            equal(drain.wait(PATIENCE), 11)


def a_commit_does_not_take_what_is_staged_after_it_has_listed_the_changes(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=3) as ctl:
        ctl.must('node', 'weight', 'n1', '200')
        with open(os.path.join(ctl.dir, 'n3', 'pid'), encoding='utf-8') as file:
            pid = int(file.read())
        pause(pid)  # the commit then waits for this node's disk report
        try:
            with running(ctl, 'cluster', 'commit', '--timeout', '30s') as first:
                hear(first, 'changes: n1 weight 200')
                pause(first.pid)
                os.kill(pid, signal.SIGCONT)
                ctl.must('node', 'weight', 'n2', '300')
                first.send_signal(signal.SIGCONT)
                first.wait(PATIENCE)
        finally:
            os.kill(pid, signal.SIGCONT)
        contains(ctl.must('cluster', 'plan').decode(), 'n2 weight 300')


def dev_add_fails_if_another_operator_cancels_the_join(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=3) as ctl:
        ctl.must('cluster', 'pause')
        with running(ctl, 'dev', 'add', '--dir', ctl.dir) as add:
            hear(add, 'committed')
            ctl.must('node', 'remove', 'n4')
            ctl.must('cluster', 'commit')
            ctl.must('cluster', 'resume')
            equal(add.wait(PATIENCE), 11)
            hear(add, 'n4 is not in the cluster')
        ctl.must('dev', 'add', '--dir', ctl.dir, seconds=PATIENCE)
        equal(list(states(ctl).values()).count('normal'), 4)


def the_large_zone_of_three_can_be_lost_and_that_of_two_cannot(kvctl, kvd):
    def zones():
        return [(zone['voters'], zone['losable']) for zone in ctl.json('status')['zones']]
    with Cluster(kvctl, kvd, nodes=5) as ctl:
        for node, zone in ('n1', 'big'), ('n2', 'big'), ('n3', 'big'), ('n4', 'a'), ('n5', 'a'):
            plan = ctl.json('node', 'zone', node, zone)
        contains(plan['message'], 'zone "big" will have most of the map\'s voters')
        commit(ctl)
        contains(ctl.run('doctor')[1].decode(), 'zone "big" has most of the cluster map\'s 5 voters')
        ctl.must('node', 'zone', 'n5', 'b')
        commit(ctl)
        wait_for('one voter in each zone', lambda: zones() == [(1, True)] * 3, PATIENCE)
        for node in 'n1', 'n2', 'n3':
            ctl.kill(node)
        wait_for('a removal', lambda: ctl.run('node', 'remove', 'n1', '--gone')[0] == 0, PATIENCE)
        ctl.must('bucket', 'create', 'after', '--timeout', '30s')
        ctl.kill('n4')

        def is_refused():  # a busy node may answer too late, which leaves a doubt
            code, _, talk = ctl.run('cluster', 'pause', '--timeout', '4s')
            return code == 5 and 'may have been applied' not in talk
        wait_for('a refusal without a doubt', is_refused, PATIENCE)


@contextlib.contextmanager
def on_own_disks(ctl):
    """Starts the cluster with a file system for each node."""
    folders = [os.path.join(ctl.dir, f'n{i + 1}') for i in range(ctl.nodes)]
    for folder in folders:
        os.makedirs(folder)
        mount = ['mount', '-t', 'tmpfs', '-o', 'size=2g,mode=700', 'kvd-test', folder]
        if not own_mounts() or subprocess.run(mount, capture_output=True).returncode != 0:
            shutil.rmtree(ctl.base)
            raise Skipped('no right to mount a file system')
    with ctl:
        try:
            yield ctl
        finally:
            ctl.run('dev', 'down', '--dir', ctl.dir)
            subprocess.run(['umount', '--lazy', *folders], check=True)


def a_drain_that_does_not_fit_needs_force_and_leaves_room_for_writes(kvctl, kvd):
    def first():
        return ctl.json('node', 'drain', 'n4', '--plan')['nodes'][0]

    def growth(node):
        return node['disk_bytes_after'] - node['disk_bytes_before']
    with on_own_disks(Cluster(kvctl, kvd, nodes=4)) as ctl:
        rows = make_rows('row', 1536, 16384)
        load(ctl, rows)
        wait_for('a quarter of the data in the forecast', lambda: 3 * MIB < growth(first()) < 9 * MIB, PATIENCE)
        equal(ctl.json('node', 'drain', 'n4', '--plan')['fits'], True)
        # Writes may take another 50 MiB, which is half of the room that moves leave for them.
        free = shutil.disk_usage(os.path.join(ctl.dir, 'n1')).free
        ctl.must('config', 'set', 'limits.disk_reserve', f'{free - 50 * MIB}B', '--timeout', '30s')
        wait_for('the lower limit', lambda: first()['disk_bytes_limit'] < first()['disk_bytes_before'])
        refused(ctl, 'n1 lacks', 'node', 'drain', 'n4')
        equal(ctl.json('node', 'remove', 'n4')['fits'], False)
        refused(ctl, 'n1 lacks', 'cluster', 'commit')
        ctl.must('cluster', 'discard')
        with running(ctl, 'node', 'drain', 'n4', '--force') as drain:
            hear(drain, "the moves to n1 are waiting: the new node's disk is nearly full")
            more = make_rows('more', 50, 16384)
            load(ctl, more)
            ctl.must('config', 'set', 'limits.disk_reserve', '0B', '--timeout', '30s')
            drain.communicate(timeout=PATIENCE)
            equal(drain.returncode, 0)
        claim(wait_for('an export', lambda: export(ctl)), '==', {**rows, **more})


def a_new_node_frees_space_on_the_others(kvctl, kvd):
    def size(*nodes):
        return sum(os.path.getsize(path) for node in nodes for path in store_files(ctl, node, '*'))
    with Cluster(kvctl, kvd) as ctl:
        rows = make_rows('row', 1024, 16384)  # 16 MiB, of which each node keeps three quarters
        load(ctl, rows)
        claim(wait_for('the size', lambda: size('n1', 'n2', 'n3')), '>', 48 * MIB)
        ctl.must('dev', 'add', '--dir', ctl.dir, seconds=PATIENCE)
        wait_for('the space of the moved partitions', lambda: size('n1', 'n2', 'n3') < 40 * MIB, PATIENCE)
        claim(export(ctl), '==', rows)


TESTS = [
    a_plan_changes_nothing_and_a_command_commits_only_its_own_change,
    a_commit_does_not_take_what_is_staged_after_it_has_listed_the_changes,
    dev_add_fails_if_another_operator_cancels_the_join,
    the_large_zone_of_three_can_be_lost_and_that_of_two_cannot,
    a_drain_that_does_not_fit_needs_force_and_leaves_room_for_writes,
    a_new_node_frees_space_on_the_others,
]

if __name__ == '__main__':
    sys.exit(run_tests(TESTS, *sys.argv[1:]))
