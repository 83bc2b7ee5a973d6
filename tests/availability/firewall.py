# SPDX-License-Identifier: Apache-2.0
"""A firewall that refuses connections between nodes does not make them take each other for dead.

usage: firewall.py KVCTL KVD      (TAP on stdout)
"""

import os
import subprocess
import sys

from helpers.cluster import Cluster, Skipped, equal, run_tests, wait_for
from helpers.resp import PATIENCE, addresses, connect, get, wait_until_serving

NODES = 'n1', 'n2', 'n3'
NFT = '/usr/sbin/nft'
OUTER_NETWORK = os.readlink('/proc/self/ns/net')


def view_of_n3(c):
    """The master for kvd-single, and the members that may be alive."""
    with connect(c, 2) as r:
        wait_for('a stranded node', lambda: r('ROLE')[0] == b'slave', PATIENCE)
        host, port = r('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'kvd-single')
        members = [(row[3].decode(), int(row[5])) for row in r('SENTINEL', 'REPLICAS', 'kvd')]
        return (host.decode(), int(port)), members


def failures_of_n3(c):
    lines = get(c, 'n3', '/metrics')[1].splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith('kvd_peer_links_total{event="fail'))


def a_node_behind_a_firewall_names_a_member_of_the_other_side(c):
    if os.readlink('/proc/self/ns/net') == OUTER_NETWORK or not os.path.exists(NFT):
        raise Skipped('it needs nft and a network of its own')
    ports = ', '.join(node['peer_address'].rpartition(':')[2] for node in c.json('node', 'ls'))
    for verdict in 'reject', 'reject with tcp reset':
        before = failures_of_n3(c)
        rules = f'tcp dport {{ {ports} }} {verdict}; tcp sport {{ {ports} }} tcp flags & rst == 0 {verdict}'
        subprocess.run([NFT, 'table ip wall { chain in { type filter hook input priority 0; %s; }; }' % rules],
                       check=True)
        try:
            wait_for('refused connections', lambda: failures_of_n3(c) >= before + 12, PATIENCE)
            equal(view_of_n3(c), (addresses(c)[0], addresses(c)))
        finally:
            subprocess.run([NFT, 'delete table ip wall'], check=True)
        wait_until_serving(c, NODES)


def a_node_whose_peers_were_killed_names_itself(c):
    for node in NODES[:2]:
        c.kill(node)
    wait_for('it to name itself', lambda: view_of_n3(c) == (addresses(c)[2], addresses(c)[2:]), PATIENCE)


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    c.environment['KVD_SHARDS'] = '1'
    with c:
        wait_until_serving(c, NODES)
        return run_tests([a_node_behind_a_firewall_names_a_member_of_the_other_side,
                          a_node_whose_peers_were_killed_names_itself], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
