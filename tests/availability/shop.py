# SPDX-License-Identifier: Apache-2.0
"""kvctl verify, whose shop never pauses, through an outage, a restart and a split.

usage: shop.py KVCTL KVD [NODES [HELD_KEYS [SECONDS]]]      (TAP on stdout)

The outage lasts until the survivors hold HELD_KEYS keys, and the traffic for SECONDS. The split needs root and nft.
"""

import contextlib
import os
import signal
import subprocess
import sys
import time

from helpers.archive_tools import Background
from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, equal, pause, run_tests, wait_for
from helpers.resp import get

PATIENCE = 120
NFT = '/usr/sbin/nft'
FAR_GROUP = 60123  # of the processes on the far side of a split
OUTER_NETWORK = os.readlink('/proc/self/ns/net')


def held(c, nodes):
    return sum(int(line.split()[1]) for node in nodes for line in get(c, node, '/metrics')[1].splitlines()
               if line.startswith('kvd_held_writes '))


def await_all(c):
    wait_for('all nodes', lambda: c.json('status', codes=(0, 5))['nodes_up'] == c.nodes, PATIENCE)


@contextlib.contextmanager
def shop(c):
    """Yields a function that waits for held keys. On a slow machine the faults may outlast the traffic."""
    size = f'--clients={c.nodes}', f'--keys={min(max(c.keys // 50, 5), 64)}'
    with Background(c, 'verify', f'--duration={c.seconds}s', *size, '--timeout=10s') as verify:
        verify.says('bucket')
        end = time.monotonic() + c.seconds
        wait_for('customers', lambda: c.run('scan', '--bucket', 'kvctl-verify')[1].count(b'/session/') >= 20
                 or time.monotonic() > end, PATIENCE)

        def await_held(nodes, keys):
            wait_for('held keys', lambda: held(c, nodes) >= keys or time.monotonic() > end, c.seconds + PATIENCE)
            print(f'# {held(c, nodes)} keys are held, {end - time.monotonic():.0f} s before the end', flush=True)

        # Its final reads must not begin before the nodes are back.
        signal.signal(signal.SIGALRM, lambda *_: pause(verify.process.pid))
        signal.setitimer(signal.ITIMER_REAL, max(end - time.monotonic() - 0.5, 0.001))
        try:
            yield await_held
            await_all(c)
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0)
            verify.process.send_signal(signal.SIGCONT)
        verify.process.wait(2 * c.seconds + PATIENCE)
        report, = verify.marks()
        print(f'# {report["available_conflicts"]} of {report["available_writes"]} writes are missing')
        equal((report['verdict'], report.get('failure'), verify.talk()), ('pass', None, verify.talk()))
        claim('available', 'in', report['checks'])


def nothing_is_lost_in_an_outage_and_a_restart_of_a_holder(c):
    with shop(c) as await_held:
        for node in c.far:
            c.kill(node)
        await_held(c.near, c.keys)
        for node in c.far:
            c.start(node)
        c.kill('n1')
        c.start('n1')


def nothing_is_lost_in_a_split(c):
    if os.readlink('/proc/self/ns/net') == OUTER_NETWORK or not os.path.exists(NFT):
        raise Skipped('it needs nft and a network of its own')
    for node in c.far:
        c.kill(node)
        subprocess.run([c.kvctl, 'dev', 'start', node, '--dir', c.dir], env=c.environment, group=FAR_GROUP,
                       check=True, capture_output=True)
    await_all(c)
    rules = ''.join(f'meta skgid {"!=" if node["name"] in c.far else "=="} {FAR_GROUP} '
                    f'tcp dport {node["peer_address"].rpartition(":")[2]} drop; ' for node in c.json('node', 'ls'))
    with shop(c) as await_held:
        subprocess.run([NFT, 'table ip split { chain out { type filter hook output priority 0; %s }; }' % rules],
                       check=True)
        await_held(c.near, c.keys)
        subprocess.run([NFT, 'delete table ip split'], check=True)


def main(kvctl, kvd, nodes='3', keys='100', seconds='8'):
    with Cluster(kvctl, kvd, int(nodes)) as c:
        names = [f'n{i + 1}' for i in range(c.nodes)]
        c.near, c.far = names[:c.nodes // 2], names[c.nodes // 2:]
        c.keys, c.seconds = int(keys), int(seconds)
        c.must('bucket', 'create', 'kvctl-verify', '-c', 'available', '--timeout', '30s')
        return run_tests([nothing_is_lost_in_an_outage_and_a_restart_of_a_holder, nothing_is_lost_in_a_split], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
