# SPDX-License-Identifier: Apache-2.0
"""Values cross a link on which each takes longer than the failure detector waits, and are sent about once.

It needs tc and a network namespace of its own. KV_LINK_MBIT and KV_LINK_VALUE_KB change the link and the values.

usage: slow_link.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import os
import re
import shutil
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, equal, own_network, run_tests, wait_for
from helpers.resp import address_of, get, wait_until_serving

MBIT, SIZE = int(os.environ.get('KV_LINK_MBIT', 8)), 1000 * int(os.environ.get('KV_LINK_VALUE_KB', 3000))
TOTAL = 1_500_000 * MBIT  # 12 seconds of the link
PATIENCE = 120
NODES = 'n1', 'n2', 'n3'


def tc(words):
    return subprocess.run(['tc', *words.split()], check=True, capture_output=True, text=True).stdout


@contextlib.contextmanager
def slow(ports, most):
    """All traffic of the PORTS shares one slow link in each direction. At MOST so many bytes may cross it."""
    tc('qdisc add dev lo root handle 1: htb')
    try:
        for number, side in (1, 'dport'), (2, 'sport'):
            tc(f'class add dev lo parent 1: classid 1:{number} htb rate {MBIT}mbit')
            tc(f'qdisc add dev lo parent 1:{number} bfifo limit {MBIT * 25_000}')
            for port in ports:
                tc(f'filter add dev lo parent 1: protocol ip u32 match ip {side} {port} 0xffff flowid 1:{number}')
        yield
        sent = max(map(int, re.findall(r'Sent (\d+)', tc('-s class show dev lo'))))
        print(f'# {sent // 10**6} MB were sent')
        claim(sent, '<=', most)
    finally:
        tc('qdisc del dev lo root')


def ports_of(c, kind, *nodes):
    return [address_of(c, node, kind)[1] for node in nodes]


def metric(c, node, name):
    return sum(map(float, re.findall(rf'^{name}(?:{{.*}})? (\S+)', get(c, node, '/metrics')[1], re.M)))


def fill(c, prefix):
    rows = ''.join(f'{prefix}{n}\t{os.urandom(SIZE // 2).hex()}\n' for n in range(TOTAL // SIZE))
    c.must('load', '-', '--format', 'tsv', '-c', 'strong', stdin=rows.encode())


def empty(c):
    c.must('del', '--prefix', 'file/', '--yes', '-c', 'strong')
    wait_for('the deletes', lambda: all(metric(c, node, 'kvd_data_bytes') < TOTAL / 10 for node in NODES))


def a_client_puts_and_gets_with_its_default_timeout(c):
    value = os.urandom(SIZE)
    with slow(ports_of(c, 'client', *NODES), most=2.5 * SIZE + 10**5):
        c.must('put', 'file/one', '-', '-c', 'strong', stdin=value)
        claim(c.must('get', 'file/one', '-c', 'strong'), '==', value)


def a_timeout_that_the_user_sets_does_not_grow(c):
    with slow(ports_of(c, 'client', *NODES), most=TOTAL):
        code, _, talk = c.run('put', 'file/two', '-', '--timeout', '1s', stdin=bytes(TOTAL // 2))
        claim(code, '!=', 0)
        claim('timed out after 1000 ms', 'in', talk)


def a_backup_is_restored(c):
    empty(c)
    fill(c, 'file/')
    c.must('backup', 'create', 'b')
    parts = [os.path.join(c.dir, node, 'data', 'backups', 'b') for node in NODES]
    empty(c)
    with slow(ports_of(c, 'client', *NODES), most=1.5 * TOTAL):
        c.must('backup', 'restore', *parts, '--bucket', '0', seconds=PATIENCE)
    equal(int(c.must('scan', 'file/', '--count', '-c', 'strong')), TOTAL // SIZE)


def catch_up(c):
    empty(c)
    ports = ports_of(c, 'peer', 'n3')
    c.kill('n3')
    fill(c, 'file/')
    with slow(ports, most=2.5 * TOTAL):
        c.start('n3')
        wait_for('the values', lambda: metric(c, 'n3', 'kvd_data_bytes') >= TOTAL, PATIENCE)
        wait_for('the hints', lambda: not any(metric(c, node, 'kvd_hints_pending') for node in NODES), PATIENCE)
    wait_until_serving(c, NODES)


def hints_are_delivered(c):
    catch_up(c)


def anti_entropy_does_without_hints(c):
    c.must('config', 'set', 'limits.hints', '1')
    catch_up(c)


def a_node_joins_and_leaves(c):
    empty(c)
    fill(c, 'file/')
    with slow(ports_of(c, 'peer', *NODES), most=2 * TOTAL):
        c.must('dev', 'add', '--dir', c.dir, seconds=PATIENCE)
        c.must('dev', 'remove', 'n4', '--dir', c.dir, seconds=PATIENCE)


def main(kvctl, kvd):
    shared = os.readlink('/proc/self/ns/net')
    own_network()
    if os.readlink('/proc/self/ns/net') == shared or not shutil.which('tc'):
        print('1..0 # SKIP it needs tc and a network namespace')
        return 0
    # The loopback's own packets are too large for the queue of a slow link.
    subprocess.run(['ip', 'link', 'set', 'lo', 'mtu', '1500', 'gso_max_segs', '1'], check=True)
    c = Cluster(kvctl, kvd)
    c.environment.update(KVD_SHARDS=SEVERAL_SHARDS)
    with c:
        return run_tests([a_client_puts_and_gets_with_its_default_timeout,
                          a_timeout_that_the_user_sets_does_not_grow,
                          a_backup_is_restored, hints_are_delivered, anti_entropy_does_without_hints,
                          a_node_joins_and_leaves], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
