# SPDX-License-Identifier: Apache-2.0
"""Channels work among the upgraded nodes of a cluster, and no node that lacks them is sent their messages.

usage: channels.py CACHE BUILD
"""

import os
import sys

import builds
from builds import PATIENCE
from helpers.cluster import contains, equal, wait_for
from helpers.resp import Connection, addresses


def restart(ctl, node, build):
    ctl.kill(node)
    equal(ctl.run('dev', 'start', node, '--dir', ctl.dir, KVD=build.kvd)[0], 0)
    wait_for('a healthy cluster', lambda: ctl.json('status')['state'] == 'healthy', PATIENCE)


@builds.with_catalog
def channels_span_the_upgraded_nodes(old, new):
    def publish(node, message):
        with Connection(addresses(ctl)[node]) as r:
            # Below the level of channels, a node replies only once its own link has shown the other's release.
            wait_for('links both ways', lambda: r('PUBSUB', 'NUMSUB', 'news') == [b'news', ':1'], PATIENCE)
            equal([r('PUBLISH', 'news', message), listener.read()], [':1', [b'message', b'news', message]])

    with old.cluster() as ctl:
        restart(ctl, 'n1', new)
        with Connection(addresses(ctl)[0]) as listener:
            equal(listener('SUBSCRIBE', 'news')[2], ':1')
            publish(0, b'one node')
            restart(ctl, 'n2', new)
            publish(1, b'two nodes')
            if old.level >= builds.ARCHIVE_LEVEL:
                publish(2, b'from the release')
            else:
                with Connection(addresses(ctl)[2]) as r:
                    contains(r('PUBLISH', 'news', 'old'), '-ERR unknown command')
            restart(ctl, 'n2', old)
            publish(0, b'one went back')
            for node in 'n2', 'n3':
                restart(ctl, node, new)
            publish(2, b'all nodes')
            wait_for('the new level', lambda: ctl.run('upgrade', 'finalize', '--timeout', '30s')[0] == 0, PATIENCE)
            publish(1, b'finalized')
        with open(os.path.join(ctl.dir, 'n1', 'log'), encoding='utf-8') as log:
            equal([line for line in log if 'peer.message_refused' in line], [])


if __name__ == '__main__':
    sys.exit(builds.run([channels_span_the_upgraded_nodes]))
