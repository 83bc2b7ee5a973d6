# SPDX-License-Identifier: Apache-2.0
"""A script deletes more keys than a transaction can while an upgrade is under way, and the nodes can still go back.

usage: deletions.py CACHE BUILD
"""

import sys

import builds
from builds import PATIENCE, restart
from helpers.archive_tools import SLOW, Background, export
from helpers.cluster import Cluster, equal, wait_for
from helpers.resp import Connection, addresses, encode

KEYS = [f'item{i}' for i in range(10500)]
STORED = KEYS[::20]
CLEAR = """local keys, n = redis.call('smembers', 'tag'), 0
           for i = 1, #keys, 500 do n = n + redis.call('del', unpack(keys, i, i + 499)) end
           redis.call('del', 'tag')
           return n"""


def connect(ctl, index):
    r = Connection(addresses(ctl)[index])
    r.socket.settimeout(PATIENCE)
    return r


def fill(r):
    equal(r('SADD', 'tag', *KEYS), f':{len(KEYS)}')
    equal(r('MSET', *(word for key in STORED for word in (key, 'v'))), '+OK')


def interrupt(ctl, node, other):
    """Kills NODE once its script has committed, and writes one of the keys."""
    with connect(ctl, int(node[1]) - 1) as r:
        r.socket.sendall(encode('EVAL', CLEAR, 0))
        wait_for('the commit', lambda: other('EXISTS', 'tag') == ':0', PATIENCE)
        ctl.kill(node)
    wait_for('a write', lambda: other('SET', 'item0', 'later') == '+OK')
    equal([key for key in other('KEYS', '*') if not key.startswith(b'item')], [])


@builds.at_levels(5, below=6)
def one_upgraded_node_is_enough_even_if_it_lacks_the_head_and_crashes(old, new):
    with Cluster(new.kvctl, old.kvd, nodes=4) as ctl:
        heads = str(ctl.json('explain', '{kvd.del}', codes=(3,))['nodes'])
        node, = [name for name in ('n1', 'n2', 'n3', 'n4') if repr(name) not in heads]
        restart(ctl, node, new)
        with connect(ctl, int(node[1]) % 4) as other:
            fill(other)
            interrupt(ctl, node, other)
            equal(ctl.run('dev', 'start', node, '--dir', ctl.dir, KVD=new.kvd)[0], 0)
            wait_for('the deletions', lambda: other('KEYS', '*') == [b'item0'], PATIENCE)
        restart(ctl, node, old)
        equal([list(rows) for rows in export(ctl, '--bucket', 'redis').values()], [['item0']])


@builds.at_levels(5, below=6)
def the_released_archiver_and_follower_pass_a_list_to_an_upgraded_standby(old, new):
    with old.cluster() as ctl, Cluster(old.kvctl, new.kvd, nodes=1) as standby:
        url = 'file://' + ctl.path('archive')
        restart(ctl, 'n3', new)
        ctl.environment['KVCTL_ENDPOINTS'] = ctl.environment['KVCTL_ENDPOINTS'].split(',')[0]
        with connect(ctl, 2) as r, Background(ctl, 'archive', 'run', url, '--interval', '1s') as archiver:
            fill(r)
            first = archiver.next_marks()['mark']
            with Background(standby, 'archive', 'restore', url, '--follow', *SLOW) as follower:
                follower.reaches(first)
                equal([r('EVAL', CLEAR, 0), r('KEYS', '*')], [f':{len(STORED)}', []])
                follower.reaches(archiver.next_marks()['mark'])
        equal(export(standby, '--bucket', 'redis'), {})


if __name__ == '__main__':
    sys.exit(builds.run([one_upgraded_node_is_enough_even_if_it_lacks_the_head_and_crashes,
                         the_released_archiver_and_follower_pass_a_list_to_an_upgraded_standby]))
