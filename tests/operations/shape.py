# SPDX-License-Identifier: Apache-2.0
"""The replication factor, weights and zones change while real nodes serve.

usage: shape.py KVCTL KVD
"""

import contextlib
import sys
import threading

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.membership import PATIENCE, Node, assert_all_there, commit, load, partitions


def row_sizes(ctl):
    return {len(row['replicas'].split(',')) for row in ctl.json('partition', 'ls')}


def refused(ctl, code, part, *words):
    got, _, talk = ctl.run(*words)
    equal((got, part in talk or talk), (code, True))


@contextlib.contextmanager
def counting(ctl, key):
    """Increments KEY meanwhile. Every increment must succeed and count once."""
    results, stop = [], threading.Event()

    def count():
        while not stop.is_set() or not results:
            results.append(ctl.run('incr', key, '--timeout', '30s'))
    thread = threading.Thread(target=count)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    equal([talk if code else int(out) for code, out, talk in results], list(range(1, len(results) + 1)))
    equal(int(ctl.must('get', key, '-c', 'strong')), len(results))


def resize(ctl, replicas, key):
    contains(ctl.json('cluster', 'replicas', str(replicas))['message'], f' to {replicas}')
    with counting(ctl, key):
        commit(ctl)
    wait_for('the map to spread', lambda: row_sizes(ctl) == {replicas})
    equal(ctl.json('status')['cluster']['replicas'], replicas)
    assert_all_there(ctl)


def add(ctl, *names):
    nodes = [Node(ctl, name) for name in names]
    ctl.added += nodes
    for node in nodes:
        ctl.must('node', 'add', node.peer())
        ctl.environment['KVCTL_ENDPOINTS'] += ',' + node.addresses()['client']


def bad_values_are_refused_and_stage_nothing(ctl):
    refused(ctl, 2, 'expected 1, 3, 5 or 7', 'cluster', 'replicas', '2')
    refused(ctl, 11, 'kvctl node add', 'cluster', 'replicas', '3')
    refused(ctl, 2, 'from 1 to 10000', 'node', 'weight', 'n1', '0')
    refused(ctl, 2, 'only letters', 'node', 'zone', 'n1', 'rack 1')
    refused(ctl, 2, 'at most 64', 'node', 'zone', 'n1', 'z' * 65)
    equal(ctl.json('cluster', 'replicas', '1')['staged'], False)


def one_node_grows_to_three_and_the_first_may_die(ctl):
    load(ctl)
    add(ctl, 'b', 'c')
    plan = ctl.json('cluster', 'plan')
    contains(plan['message'], 'the replication factor changes from 1 to 3')
    equal((plan['moves'], [n['partitions_after'] for n in plan['nodes']]), (16, [16, 16, 16]))
    equal(row_sizes(ctl), {1})
    resize(ctl, 3, 'one to three')
    ctl.kill('n1')
    assert_all_there(ctl)
    ctl.must('put', 'without', 'n1', '-c', 'strong', '--timeout', '20s')
    ctl.must('cluster', 'token')  # the voters of the map have a quorum too
    ctl.start('n1')


def three_replicas_become_five_and_two_nodes_may_die(ctl):
    add(ctl, 'd', 'e')
    resize(ctl, 5, 'three to five')
    ctl.kill('n1')
    ctl.added[0].process.kill()
    ctl.added[0].process.wait()
    assert_all_there(ctl)
    ctl.must('put', 'missed', 'by two', '-c', 'strong', '--timeout', '20s')
    ctl.start('n1')
    ctl.added[0].start()


def five_replicas_become_three_without_a_copy(ctl):
    equal(wait_for('a plan', lambda: ctl.json('cluster', 'replicas', '3'))['bytes'], 0)
    resize(ctl, 3, 'five to three')
    equal(ctl.must('get', 'missed', '-c', 'strong').strip(), b'by two')
    equal(sum(partitions(ctl).values()), 48)


def a_weight_and_a_zone_wait_for_the_commit(ctl):
    def node(name):
        return next((n['weight'], n['zone'], n.get('change')) for n in ctl.json('node', 'ls') if n['name'] == name)
    ctl.must('node', 'weight', 'e', '500')
    ctl.must('cluster', 'discard')
    ctl.must('node', 'weight', 'b', '1')
    contains(ctl.json('node', 'zone', 'c', 'z1')['message'], 'the weight of node b changes from 100 to 1')
    wait_for('the staged values', lambda: [node(name) for name in 'bce'] == [
        (100, '', 'weight 1'), (100, '', 'zone z1'), (100, '', None)])
    commit(ctl)
    wait_for('the values', lambda: [node(name) for name in 'bc'] == [(1, '', None), (100, 'z1', None)])
    wait_for('the light node to hold little', lambda: partitions(ctl)['b'] <= 1)
    assert_all_there(ctl)


def one_replica_on_several_nodes_is_named_until_the_third_joins(ctl):
    def verdicts(c):
        findings = [row['severity'] for row in c.json('doctor', codes=(0, 10))['findings']
                    if row['rule'] == 'copies.few']
        return b'a lost disk loses its keys' in c.must('status'), findings

    with Cluster(ctl.kvctl, ctl.environment['KVD'], nodes=1) as c:
        load(c)
        for expected in (False, ['note']), (True, ['warning']):
            equal(verdicts(c), expected)
            c.must('dev', 'add', '--dir', c.dir, seconds=PATIENCE)
            c.find_nodes()
        wait_for('the map to spread', lambda: verdicts(c) == (False, []))
        c.kill('n1')
        assert_all_there(c)


def a_configured_factor_of_one_stays(ctl):
    c = Cluster(ctl.kvctl, ctl.environment['KVD'], nodes=1)
    c.environment['KVD_JOIN_INITIAL_REPLICAS'] = '1'
    with c:
        for _ in range(2):
            c.must('dev', 'add', '--dir', c.dir, seconds=PATIENCE)
        equal(row_sizes(c), {1})


def main():
    tests = [bad_values_are_refused_and_stage_nothing, one_node_grows_to_three_and_the_first_may_die,
             three_replicas_become_five_and_two_nodes_may_die, five_replicas_become_three_without_a_copy,
             a_weight_and_a_zone_wait_for_the_commit, one_replica_on_several_nodes_is_named_until_the_third_joins,
             a_configured_factor_of_one_stays]
    with Cluster(sys.argv[1], sys.argv[2], nodes=1) as ctl:
        ctl.added = []
        try:
            return run_tests(tests, ctl)
        finally:
            for node in ctl.added:
                node.stop()


if __name__ == '__main__':
    sys.exit(main())
