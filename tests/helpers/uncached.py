# SPDX-License-Identifier: Apache-2.0
"""Nodes without a record cache, and checked reads from them."""

from helpers.cluster import equal, wait_for
from helpers.resp import Connection, addresses, get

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
