# SPDX-License-Identifier: Apache-2.0
"""The links between nodes take only ports that Linux gives to connections, and each port still names its shard.

usage: source_ports.py KVCTL KVD
"""

import os
import pathlib
import sys

from helpers.cluster import Skipped, equal, run_tests, wait_for
from helpers.nodes import Nodes
from helpers.resp import PATIENCE, address_of

SHARDS = 4
GIVEN = range(40002, 44000)
RESERVED = range(40100, 44000, 6)
ESTABLISHED = '01'


def ports_of_links_to(port):
    rows = [line.split() for line in pathlib.Path('/proc/net/tcp').read_text().splitlines()[1:]]
    return [int(row[1][-4:], 16) for row in rows if row[3] == ESTABLISHED and int(row[2][-4:], 16) == port]


def links_leave_reserved_ports_alone(kvctl, kvd):
    shared_network = os.readlink('/proc/self/ns/net')
    with Nodes(kvctl, kvd) as c:
        may_configure = os.access('/proc/sys/net/ipv4/ip_local_port_range', os.W_OK)
        if os.readlink('/proc/self/ns/net') == shared_network or not may_configure:
            raise Skipped('it needs a network namespace of its own')
        pathlib.Path('/proc/sys/net/ipv4/ip_local_port_range').write_text(f'{GIVEN[0]} {GIVEN[-1]}')
        pathlib.Path('/proc/sys/net/ipv4/ip_local_reserved_ports').write_text(','.join(map(str, RESERVED)))
        nodes = 'n1', 'n2', 'n3'
        c.form(*nodes, KVD_SHARDS=str(SHARDS))

        for node in nodes:
            door = address_of(c, node, 'peer')[1]
            wait_for('two links for each shard', lambda: sorted(
                port // 2 % SHARDS for port in ports_of_links_to(door)) == sorted(2 * [*range(SHARDS)]), PATIENCE)
            equal([port for port in ports_of_links_to(door) if port in RESERVED or port not in GIVEN], [])


if __name__ == '__main__':
    sys.exit(run_tests([links_leave_reserved_ports_alone], *sys.argv[1:3]))
