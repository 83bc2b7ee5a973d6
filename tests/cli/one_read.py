# SPDX-License-Identifier: Apache-2.0
"""Nodes without a record cache read one disk for a quorum, and reads stay right through faults.

usage: one_read.py KVCTL KVD
"""

import os
import signal
import subprocess
import sys

from cluster import Cluster, equal, run_tests, wait_for
from resp import Connection, addresses, assert_trees_match_records, get

NODES = ['n1', 'n2', 'n3']
PATIENCE = 120
KEYS = [f'{{{i % 50}}}{i}' for i in range(150)]  # three share a leaf


def uncached(cluster):
    cluster.environment.update(KVD_STORAGE_RECORD_CACHE_SIZE='1B')
    return cluster


def total(ctl, nodes, name):
    return sum(float(line.split()[-1]) for node in nodes for line in get(ctl, node, '/metrics')[1].splitlines()
               if line.startswith(f'kvd_{name} '))


def ask(ctl, node, commands):
    """The replies of NODE, once none is an error. Each command is an operation of its own."""
    def attempt():
        with Connection(addresses(ctl)[int(node[1:]) - 1]) as link:
            replies = link.pipeline([['KV.ORDER', 'key'], *commands])
        assert not any(reply is None or reply[:1] == '-' for reply in replies), replies
        return replies[1:]
    return wait_for(f'the replies of {node}', attempt, PATIENCE)


class Data:
    """Keys that change in rounds. A round sets some, deletes some, and leaves the others."""

    def __init__(self, ctl):
        self.ctl, self.round = ctl, 0
        self.values = dict.fromkeys(KEYS, b'round 0')
        ask(ctl, 'n1', [['SET', *pair] for pair in self.values.items()])

    def change(self, node):
        self.round += 1
        changed, deleted, value = KEYS[self.round % 7::7], KEYS[(self.round + 1) % 7::14], b'round %d' % self.round
        ask(self.ctl, node, [['SET', key, value] for key in changed] + [['DEL', key] for key in deleted])
        self.values.update(dict.fromkeys(changed, value), **dict.fromkeys(deleted, '$-1'))

    def read(self, nodes):
        for node in nodes:
            equal(dict(zip(KEYS, ask(self.ctl, node, [['GET', key] for key in KEYS]))), self.values)

    def check(self, nodes):
        """Reads all keys through NODES until those have saved many reads. Every reply on the way must be right."""
        goal = total(self.ctl, nodes, 'one_read_hits_total') + len(KEYS)

        def has_saved_reads():
            try:
                self.read(nodes)
            except AssertionError as wrong:
                raise RuntimeError('a read was wrong') from wrong  # which wait_for does not try again
            return total(self.ctl, nodes, 'one_read_hits_total') >= goal
        wait_for('reads that are saved', has_saved_reads, PATIENCE)
        equal(total(self.ctl, nodes, 'one_read_mismatches_total'), 0)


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
