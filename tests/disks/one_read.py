# SPDX-License-Identifier: Apache-2.0
"""Nodes without a record cache read one disk for a quorum, and reads stay right through faults.

usage: one_read.py KVCTL KVD
"""

import os
import signal
import subprocess
import sys

from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.resp import assert_trees_match_records
from helpers.uncached import NODES, PATIENCE, Data, total, uncached


def a_node_that_missed_writes_reads_them_while_their_hints_are_away(ctl, data):
    data.check(NODES)
    ctl.kill('n3')
    data.change('n1')
    ctl.kill('n1')
    ctl.kill('n2')

    ctl.start('n2')
    ctl.environment['KVD_SHARDS'] = '3'
    ctl.start('n3')
    del ctl.environment['KVD_SHARDS']
    data.check(['n3', 'n2'])
    ctl.start('n1')


def writes_over_offered_records_keep_the_trees_right(ctl, data):
    data.check(NODES)
    for node in NODES:
        data.change(node)
    data.check(NODES)
    assert_trees_match_records(ctl, NODES)


def reads_are_right_after_a_purge(ctl, data):
    ctl.must('config', 'set', 'deletes.keep', '1s')
    deleted = list(data.values.values()).count('$-1')
    wait_for('the purge', lambda: all(total(ctl, [node], 'gc_purged_total') >= deleted for node in NODES), PATIENCE)
    ctl.must('config', 'set', 'deletes.keep', '4h')
    data.check(NODES)


def reads_are_right_after_partitions_have_moved(ctl, data):
    ctl.must('dev', 'add', '--dir', ctl.dir, seconds=PATIENCE)
    data.change('n4')
    data.check(['n4', *NODES])


def a_reload_turns_it_off(ctl, data):
    wait_for('digests', lambda: data.read(NODES) or total(ctl, ['n2'], 'one_read_partitions'), PATIENCE)
    with open(os.path.join(ctl.dir, 'n2', 'kvd.yaml'), 'a', encoding='utf-8') as file:
        file.write('storage:\n  one_read: false\n')
    with open(os.path.join(ctl.dir, 'n2', 'pid'), encoding='ascii') as file:
        os.kill(int(file.read()), signal.SIGHUP)
    wait_for('no digests', lambda: total(ctl, ['n2'], 'one_read_partitions') == 0, PATIENCE)

    before = total(ctl, ['n2'], 'one_read_hits_total')
    data.change('n1')
    data.read(NODES)
    equal(total(ctl, ['n2'], 'one_read_hits_total'), before)


def reads_are_right_after_a_salvage(ctl, data):
    ctl.must('dev', 'down', '--dir', ctl.dir)
    parts = {node: ctl.path(f'{node}.salvaged') for node in [*NODES, 'n4']}
    for node, part in parts.items():
        subprocess.run([ctl.environment['KVD'], '--salvage', os.path.join(ctl.dir, node, 'data'), part], check=True,
                       capture_output=True)

    with uncached(Cluster(ctl.kvctl, ctl.environment['KVD'])) as data.ctl:
        data.ctl.must('backup', 'restore', *parts.values(), '--yes', seconds=PATIENCE)
        data.check(NODES)


TESTS = [
    a_node_that_missed_writes_reads_them_while_their_hints_are_away,
    writes_over_offered_records_keep_the_trees_right,
    reads_are_right_after_a_purge,
    reads_are_right_after_partitions_have_moved,
    a_reload_turns_it_off,
    reads_are_right_after_a_salvage,
]

if __name__ == '__main__':
    with uncached(Cluster(*sys.argv[1:])) as running:
        sys.exit(run_tests(TESTS, running, Data(running)))
