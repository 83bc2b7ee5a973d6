# SPDX-License-Identifier: Apache-2.0
"""Two regions of three nodes: what the operator is told, backups, life without west, and the recovery of east.

The tests share one cluster, and each goes on where the last one ended.

usage: lost_region.py KVCTL KVD      (TAP on stdout)
"""

import concurrent.futures
import contextlib
import http.client
import json
import os
import subprocess
import sys
import threading

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.doctor import rules, wait_until_healthy
from helpers.http_port import get

EAST, WEST = ['n1', 'n2', 'n3'], ['n4', 'n5', 'n6']
LOCAL = ['-c', 'eventual', '--region']


class TwoRegions(Cluster):
    def must(self, *words, **options):
        if words[:2] == ('dev', 'up'):
            words = ('dev', 'up', '--regions', 'east=3,west=3', *words[3:])
        return super().must(*words, **options)

    def config(self, node):
        return os.path.join(self.dir, node, 'kvd.yaml')

    def ask(self, node, path):
        with open(os.path.join(self.dir, 'http'), encoding='ascii') as file:
            address = file.read().split()[(EAST + WEST).index(node)]
        with contextlib.closing(http.client.HTTPConnection(address, timeout=10)) as link:
            return get(link, path)

    def of_west(self, metric):
        """The largest value on a node of east."""
        name = metric + '{target_region="west"} '
        return max(float(line[len(name):]) for node in EAST for line in self.ask(node, '/metrics').text.splitlines()
                   if line.startswith(name))

    def regions(self):
        return {region['name']: region for region in self.json('status', codes=(0, 5))['regions']}

    def put_locally(self, region, key, value):
        self.must('put', key, value, '--acks', 'local', *LOCAL, region)

    def get_locally(self, region, key):
        return self.must('get', key, '--replies', 'local', *LOCAL, region).decode().strip()

    def recover(self, node, survivors, *flags):
        return self.run('unsafe', 'recover', '--config', self.config(node), '--survivors', ','.join(survivors),
                        '--cluster', 'dev', *flags)

    def parts(self, nodes):
        return [os.path.join(self.dir, node, 'data', 'backups', 'both') for node in nodes]


def neither_of_two_regions_can_be_lost(c):
    wait_until_healthy(c)
    told = c.regions()
    equal([(r['replicas'], r['losable'], r['loss_stops'][:2]) for r in told.values()],
          [(3, False, ['strong', 'each'])] * 2)
    equal(['map' in r['loss_stops'] for r in told.values()], [r['voters'] == 3 for r in told.values()])
    contains(c.must('status').decode(), 'REGION NODES_UP REPLICAS LOCAL_QUORUM CAN_BE_LOST LOSS_STOPS')
    contains(rules(c)['region.loss']['what'], 'cannot be lost: strong requests')
    equal([r['loss_stops'] for r in json.loads(c.ask('n1', '/status.json').text)['regions']],
          [r['loss_stops'] for r in told.values()])


def a_backup_has_the_local_writes_of_both_regions(c):
    c.must('bucket', 'create', 'near', '-c', 'eventual', '--acks', 'local', '--replies', 'local')
    for region in 'east', 'west':
        c.must('put', region, 'local', '--bucket', 'near', '--region', region)
    contains(c.run('backup', 'create', 'both')[2], 'contains every write acknowledged before it began')

    c.must('del', 'west', '--bucket', 'near', '--acks', 'all')
    c.must('backup', 'restore', *c.parts(EAST + WEST), '--bucket', 'near')
    wait_for('the restored key',
             lambda: c.must('get', 'west', '--bucket', 'near', '--region', 'west').strip() == b'local')

    with Cluster(*sys.argv[1:3], nodes=1) as plain:
        plain.must('backup', 'restore', *c.parts(EAST + WEST))
        for region in 'east', 'west':
            equal(plain.must('get', region, '--bucket', 'near').strip(), b'local')


def the_parts_of_one_region_are_a_backup_with_a_warning(c):
    code, _, talk = c.run('backup', 'verify', *c.parts(EAST))
    equal(code, 0)
    contains(talk, '16 of 16 partitions lack a quorum of region west')
    assert 'region east' not in talk, talk


def a_stop_must_leave_the_region_its_quorum(c):
    c.kill('n3')
    wait_for('the refusal', lambda: 'in its region' in c.ask('n1', '/ok-to-stop').text)
    equal(c.run('node', 'ok-to-stop', 'n1')[0], 5)
    wait_for('a stop in west', lambda: c.run('node', 'ok-to-stop', 'n4')[0] == 0)

    c.kill('n2')
    wait_for('the finding', lambda: 'region east has no local quorum' in rules(c)['region.quorum_lost']['what'])


def local_requests_are_not_offered_without_a_local_quorum(c):
    wait_for('the reason',
             lambda: '16 of 16 partitions have no local quorum' in c.ask('n1', '/readyz?local=1').text)
    equal([c.ask(node, '/readyz' + query).status for node, query in
           (('n1', '?level=eventual'), ('n4', '?local=1&writes=1'), ('n4', '?local=yes'))], [200, 200, 400])


def east_restarts_and_serves_without_west(c):
    c.must('put', 'once', 'strong', '-c', 'strong', '--timeout', '30s')  # n1 is the only node of east that has it
    for node in WEST + ['n1']:
        c.kill(node)
    for node in 'n2', 'n3':
        c.start(node)
    queries = '', '?level=eventual&writes=1', '?local=1&writes=1', '?level=strong'
    wait_for('readiness',
             lambda: [c.ask('n2', '/readyz' + query).status for query in queries] == [200, 200, 200, 503])
    wait_for('the voters to be missed', lambda: c.run('config', 'set', 'deletes.keep', '24h')[0] == 5)
    for words in ('config', 'set', 'deletes.keep', '24h'), ('role', 'add', 'r', '--timeout', '2s'):
        code, _, talk = c.run(*words)
        equal((code, 'no quorum without the voters n' in talk and 'unsafe recover' in talk or talk), (5, True))
    c.put_locally('east', 'alone', 'local')
    equal(c.get_locally('east', 'alone'), 'local')

    c.start('n1')
    wait_for('a rolling restart may go on', lambda: c.ask('n1', '/ok-to-stop').status == 200)
    contains(c.json('status', codes=(5,))['verdict'],
             'region east serves local requests; region west has no local quorum')


def the_backlog_of_west_has_a_size_and_an_age(c):
    wait_for('hints', lambda: c.of_west('kvd_region_hints_pending') > 0)
    wait_for('their age', lambda: 1 < c.of_west('kvd_region_backlog_age_seconds') < 600)
    equal(c.of_west('kvd_region_partitions_without_quorum'), 16)


def one_node_recovers_east_while_the_others_serve(c):
    def traffic():
        count = 0
        while not done.wait(0.1):
            count += 1
            c.put_locally('east', 'steady', str(count))
            equal(c.get_locally('east', 'steady'), str(count))
        return count

    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        pairs = pool.submit(traffic)
        try:
            c.kill('n3')
            code, out, _ = c.recover('n3', EAST, '--yes')
            equal(code, 0)
            contains(out.decode(), '16 keep half of their replicas: no strong write is lost')
            contains(out.decode(), 'region west: 3 -> 0 replicas; in 16 partitions, its local writes')
            c.start('n3')
            equal(wait_for('strong requests', lambda: c.must('get', 'once', '-c', 'strong')).strip(), b'strong')
            wait_for('three replicas',
                     lambda: all(sorted(row['nodes']) == EAST for row in c.json('partition', 'ls')))
        finally:
            done.set()
        assert pairs.result() > 0
    wait_until_healthy(c)
    equal(list(c.regions()), ['east'])
    equal(c.get_locally('east', 'alone'), 'local')


def a_second_recovery_changes_nothing(c):
    c.kill('n2')
    code, out, _ = c.recover('n2', EAST, '--yes')
    equal((code, out[:13]), (0, b'nothing to do'))
    c.start('n2')


def west_does_not_come_back(c):
    def start(node):
        kvd = [c.environment['KVD'], '--config', c.config(node)]
        return subprocess.run(kvd, stderr=subprocess.PIPE, timeout=60)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        for ended in pool.map(start, WEST):
            equal(ended.returncode, 11)
            contains(ended.stderr.decode(), 'identity.rejected')

    c.recover('n4', WEST, '--yes')
    contains(start('n4').stderr.decode(), 'the cluster rejected this directory')
    wait_until_healthy(c)
    c.must('put', 'after', 'all', '-c', 'strong')


def main():
    with TwoRegions(*sys.argv[1:3]) as c:
        return run_tests([neither_of_two_regions_can_be_lost,
                          a_backup_has_the_local_writes_of_both_regions,
                          the_parts_of_one_region_are_a_backup_with_a_warning,
                          a_stop_must_leave_the_region_its_quorum,
                          local_requests_are_not_offered_without_a_local_quorum,
                          east_restarts_and_serves_without_west,
                          the_backlog_of_west_has_a_size_and_an_age,
                          one_node_recovers_east_while_the_others_serve,
                          a_second_recovery_changes_nothing,
                          west_does_not_come_back], c)


if __name__ == '__main__':
    sys.exit(main())
