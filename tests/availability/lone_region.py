# SPDX-License-Identifier: Apache-2.0
"""Two regions of three nodes, as applications in west meet them: with east, while it hangs, and when it is dead.

The tests share one cluster, and each goes on where the last one ended.

usage: lone_region.py KVCTL KVD      (TAP on stdout)
"""

import functools
import sys
import threading
import time

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, pause, run_tests, wait_for
from helpers.node_state import pid_of
from helpers.outages import selected
from helpers.resp import PATIENCE, addresses, connect, together, wait_until_serving

EAST, WEST = ['n1', 'n2', 'n3'], ['n4', 'n5', 'n6']
N4, N5, N6 = 3, 4, 5  # positions
BUCKETS = {'near': 4, 'shop': 2}
QUOTA = 100_000
PROMPT_SECONDS = 8  # the Redis port retries other writes for 10 s


class TwoRegions(Cluster):
    def must(self, *words, **options):
        if words[:2] == ('dev', 'up'):
            words = ('dev', 'up', '--regions', 'east=3,west=3', *words[3:])
        return super().must(*words, **options)


def master_of(c, node, name):
    with connect(c, node) as r:
        host, port = r('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name)
    return addresses(c).index((host.decode(), int(port)))


def wait_for_masters(c, name, masters):
    """MASTERS has the position of each Sentinel, and that of the node which it names."""
    wait_for(f'{name} to be {masters}', lambda: {node: master_of(c, node, name) for node in masters} == masters)


def wait_until_alone(c, nodes):
    for node in nodes:
        with connect(c, node) as r:
            wait_for('a stranded node', lambda: r('ROLE')[0] == b'slave', PATIENCE)


def increments_and_conditions_stay_in_the_region_of_their_client(c):
    for i in range(8):
        for words in ('incr', f'count{i}'), ('put', f'new{i}', 'v', '--if-absent'):
            contains(WEST, c.json(*words, '--trace')['timeline']['node'])


def each_region_agrees_on_a_local_master_and_all_on_the_single_one(c):
    wait_for_masters(c, 'kvd-local', {0: 0, 1: 0, 2: 0, N4: N4, N5: N4, N6: N4})
    wait_for_masters(c, 'kvd-single', dict.fromkeys(range(6), 0))
    with connect(c, N5) as r:
        equal([row[1] for row in r('SENTINEL', 'SENTINELS', 'kvd-local')], [b'n4', b'n6'])


def writes_in_flight_stall_their_connections_only_until_the_outage_is_known(c):
    """Of so many, some are between their two rounds when east hangs, and so in doubt."""
    def count(key):
        with selected(c, 'shop', N5) as r:
            equal(r('INCR', key), ':1')
            running.wait(PATIENCE)
            while not hung.is_set():
                began = time.monotonic()
                r('INCR', key)
                claim(time.monotonic() - began, '<', PROMPT_SECONDS)

    def hang():
        try:
            running.wait(PATIENCE)
            for node in EAST:
                pause(pid_of(c, node))
        finally:
            hung.set()

    writers = [functools.partial(count, f'views{i}') for i in range(24)]
    running, hung = threading.Barrier(len(writers) + 1), threading.Event()
    together([*writers, hang])


def a_lone_region_names_its_own_master(c):
    wait_until_alone(c, [N4, N5, N6])
    for name in 'kvd-local', 'kvd-single':
        equal([master_of(c, node, name) for node in (N4, N5, N6)], [N4] * 3)


def commands_that_only_read_have_the_level_of_their_bucket(c):
    for name, number in BUCKETS.items():
        c.must('put', 'k', 'v', '--ttl', '1h', '--bucket', name)
        for bucket in name, str(number):
            for words in ('ttl', 'k'), ('get', 'k'), ('mget', 'k'), ('do', 'HLEN', 'none'), ('scan', 'k'):
                c.must(*words, '--bucket', bucket)
        contains(c.run('ttl', 'k', '--bucket', name)[2], 'may be stale')
        equal(c.run('ttl', 'k', '--bucket', name, '-c', 'strong', '--timeout', '1s')[0], 5)
    contains(c.run('ttl', 'count0', '--timeout', '1s')[2], '--may-hold')


def expired_values_leave_the_quota(c):
    for name in BUCKETS:
        with selected(c, name, N5) as r:
            for i in range(2 * QUOTA // 10_000):
                wait_for('space', lambda: r('SET', f'cached{i}', 'x' * 10_000, 'PX', 100) == '+OK', PATIENCE)


def a_lone_region_replaces_its_master(c):
    c.kill('n4')
    wait_for_masters(c, 'kvd-local', {N5: N5, N6: N5})


def no_name_leads_to_a_dead_node(c):
    for node in EAST:
        c.kill(node)
    for name in 'kvd-local', 'kvd-single':
        wait_for_masters(c, name, {N5: N5, N6: N5})


def main(kvctl, kvd):
    with TwoRegions(kvctl, kvd) as c:
        wait_until_serving(c, EAST + WEST)
        c.environment.update(KVCTL_REGION='west', KVCTL_TIMEOUT='30s',
                             KVCTL_ENDPOINTS=','.join(c.environment['KVCTL_ENDPOINTS'].split(',')[N4:]))
        for name, flags in ('near', 'eventual --acks local --replies local'), ('shop', 'available'):
            c.must('bucket', 'create', name, '--number', str(BUCKETS[name]), '--quota', str(QUOTA),
                   '-c', *flags.split())
        return run_tests([increments_and_conditions_stay_in_the_region_of_their_client,
                          each_region_agrees_on_a_local_master_and_all_on_the_single_one,
                          writes_in_flight_stall_their_connections_only_until_the_outage_is_known,
                          a_lone_region_names_its_own_master,
                          commands_that_only_read_have_the_level_of_their_bucket,
                          expired_values_leave_the_quota,
                          a_lone_region_replaces_its_master,
                          no_name_leads_to_a_dead_node], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
