# SPDX-License-Identifier: Apache-2.0
"""Regions are named, added, resized, removed and given up while real nodes serve.

Each test goes on where the last one ended.

usage: region_changes.py KVCTL KVD
"""

import contextlib
import itertools
import sys
import threading

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.membership import PATIENCE, ROWS, assert_all_there, commit, load, states

PARTITIONS = 16
SLOW = '--timeout', '60s'
TURNS = itertools.count(1)


def refused(ctl, code, part, *words):
    got, _, talk = ctl.run(*words)
    equal((got, part in talk or talk), (code, True))


def local(region):
    return '-c', 'eventual', '--region', region


def take_turn(ctl, turn):
    equal(int(ctl.must('incr', 'turns', *SLOW, seconds=PATIENCE)), turn)
    ctl.must('put', 'last', str(turn), '--acks', 'local', *local('east'), *SLOW, seconds=PATIENCE)
    equal(int(ctl.must('get', 'last', '--replies', 'local', *local('east'), *SLOW, seconds=PATIENCE)), turn)


@contextlib.contextmanager
def traffic(ctl):
    """Meanwhile every strong increment counts once, and every local read in east sees the write before it."""
    failures, stop = [], threading.Event()

    def work():
        try:
            take_turn(ctl, next(TURNS))
            while not stop.wait(0.05):
                take_turn(ctl, next(TURNS))
        except AssertionError as failure:
            failures.append(failure)
    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
    equal(failures, [])
    assert_all_there(ctl)


def copies_in(ctl, region):
    return [sorted(node for node, place in zip(row['nodes'], row['regions']) if place == region)
            for row in ctl.json('partition', 'ls')]


def await_layout(ctl, **replicas):
    """The regions have these replicas, in the map and in every partition."""
    def is_reached():
        listed = {row['name']: (row['replicas'], row['partitions']) for row in ctl.json('region', 'ls')}
        equal(listed, {name: (count, PARTITIONS if count else 0) for name, count in replicas.items()})
        wanted = sorted(name for name, count in replicas.items() for _ in range(count))
        return all(sorted(row['regions']) == wanted for row in ctl.json('partition', 'ls'))
    wait_for(f'the layout {replicas}', is_reached, PATIENCE)


def assert_serves_locally(ctl, region):
    out = ctl.must('mget', *ROWS, '--replies', 'local', *local(region), *SLOW, '-o', 'raw').decode()
    equal(dict(line.split('\t') for line in out.splitlines()), ROWS)


def assert_serves_nothing(ctl, region):
    code, out, talk = ctl.run('get', 'key1', '--replies', 'local', *local(region))
    equal((code in (0, 3), out), (False, b''))
    contains(talk, region)


def add_node(ctl, region):
    ctl.must('dev', 'add', '--dir', ctl.dir, '--region', region, seconds=PATIENCE)
    ctl.find_nodes()


def restart(ctl, node):
    ctl.kill(node)
    ctl.start(node)


def stage_twice(ctl, *words):
    """Stages, discards and stages again. A repetition changes nothing. Gives the plan."""
    wait_for('the change to be staged', lambda: ctl.json(*words)['staged'])
    ctl.must('cluster', 'discard')
    wait_for('nothing to be staged', lambda: not ctl.json('cluster', 'plan')['staged'])
    plan = ctl.json(*words)
    equal(ctl.json(*words)['regions'], plan['regions'])
    return plan


def a_cluster_without_regions_shows_none(ctl):
    load(ctl)
    equal(ctl.json('region', 'ls'), [])
    for words in ('node', 'ls'), ('partition', 'ls'), ('cluster', 'plan'):
        equal(b'region' in (ctl.must(*words) + ctl.must(*words, '-o', 'json')).lower(), False)
    refused(ctl, 11, 'kvctl region name', 'region', 'replicas', 'east', '3')
    refused(ctl, 11, 'kvctl region name', 'region', 'remove', 'east')
    refused(ctl, 2, 'is not a region', 'region', 'name', 'far east')
    refused(ctl, 2, 'is not a region', 'region', 'remove', '')
    refused(ctl, 2, 'expected 0 to 7', 'region', 'replicas', 'east', '8')


def naming_the_first_region_moves_nothing(ctl):
    before = [row['nodes'] for row in ctl.json('partition', 'ls')]
    contains(ctl.must('region', 'name', 'west', '--plan').decode(), 'region west, with 3 replicas; no data moves')
    ctl.must('cluster', 'replicas', '1')
    refused(ctl, 11, 'is staged', 'region', 'name', 'east')
    ctl.must('cluster', 'discard')
    for _ in range(2):
        refused(ctl, 0, 'no data moves', 'region', 'name', 'east')
    await_layout(ctl, east=3)
    with traffic(ctl):
        refused(ctl, 11, 'already has regions', 'region', 'name', 'west')
        refused(ctl, 11, 'already has regions', 'region', 'name', 'west', '--plan')
        restart(ctl, 'n1')
    equal([row['nodes'] for row in ctl.json('partition', 'ls')], before)
    equal([node['region'] for node in ctl.json('node', 'ls')], ['east'] * 3)
    equal(ctl.json('config', 'get', 'node.region')[0]['value'], 'east')
    refused(ctl, 11, 'kvctl region replicas', 'cluster', 'replicas', '1')
    refused(ctl, 11, 'only replicas', 'region', 'remove', 'east')


def a_new_region_serves_local_reads_once_it_has_the_data(ctl):
    east = copies_in(ctl, 'east')
    with traffic(ctl):
        for _ in range(2):
            add_node(ctl, 'west')
        await_layout(ctl, east=3, west=0)
        refused(ctl, 11, 'region west needs a node for each of its replicas (3), but would have 2; add 1 more',
                'region', 'replicas', 'west', '3')
        refused(ctl, 11, 'no node is in region wets', 'region', 'replicas', 'wets', '1')
        plan = stage_twice(ctl, 'region', 'replicas', 'west', '2')
        equal([(n['region'], n['moves_in'], n['moves_out']) for n in plan['nodes']],
              [('east', 0, 0)] * 3 + [('west', PARTITIONS, 0)] * 2)
        contains(ctl.must('cluster', 'plan').decode(), 'changes: region west goes from 0 to 2 replicas')
        contains(ctl.run('doctor')[1].decode(), 'region west goes from 0 to 2 replicas')

        ctl.must('cluster', 'pause')
        ctl.must('cluster', 'commit')
        assert_serves_nothing(ctl, 'west')
        ctl.must('cluster', 'resume')
        restart(ctl, 'n4')
        await_layout(ctl, east=3, west=2)
    equal(copies_in(ctl, 'east'), east)
    assert_serves_locally(ctl, 'west')


def a_commit_takes_no_other_operators_change_unseen(ctl):
    add_node(ctl, 'north')
    west = copies_in(ctl, 'west')
    with traffic(ctl):
        mine = stage_twice(ctl, 'region', 'replicas', 'east', '2')
        theirs = ctl.json('region', 'replicas', 'north', '1')
        equal(theirs['regions'], [{'name': 'east', 'replicas': 3, 'replicas_staged': 2},
                                  {'name': 'west', 'replicas': 2},
                                  {'name': 'north', 'replicas': 0, 'replicas_staged': 1}])
        refused(ctl, 5, 'has changed', 'cluster', 'commit', '--epoch', str(mine['map_epoch']))
        refused(ctl, 11, 'other changes are staged', 'node', 'drain', 'n3')
        contains(commit(ctl), 'region east goes from 3 to 2 replicas, region north goes from 0 to 1 replica')
        await_layout(ctl, east=2, west=2, north=1)
    equal(copies_in(ctl, 'west'), west)
    for region in 'east', 'north':
        assert_serves_locally(ctl, region)


def a_removal_can_be_turned_round(ctl):
    with traffic(ctl):
        ctl.must('cluster', 'pause')
        ctl.must('region', 'remove', 'north')
        ctl.must('cluster', 'commit')
        refused(ctl, 0, 'nothing to commit', 'region', 'remove', 'north')
        refused(ctl, 11, 'region north needs a node', 'region', 'replicas', 'north', '1')
        ctl.must('node', 'keep', 'n6')
        ctl.must('region', 'replicas', 'north', '1')
        ctl.must('cluster', 'resume')
        commit(ctl)
        await_layout(ctl, east=2, west=2, north=1)
    assert_serves_locally(ctl, 'north')


def a_removed_region_hands_over_its_writes_and_may_come_again(ctl):
    with traffic(ctl):
        stage_twice(ctl, 'region', 'remove', 'north')
        ctl.must('put', 'from', 'north', '--acks', 'local', *local('north'))
        ctl.must('cluster', 'commit')
        restart(ctl, 'n5')
        await_layout(ctl, east=2, west=2)
        equal(states(ctl)['n6'], 'removed')
        equal(ctl.must('get', 'from', '-c', 'strong', *SLOW).strip(), b'north')
        refused(ctl, 0, 'nothing to commit', 'region', 'remove', 'north')
        assert_serves_nothing(ctl, 'north')

        add_node(ctl, 'north')
        ctl.must('region', 'replicas', 'north', '1')
        commit(ctl)
        await_layout(ctl, east=2, west=2, north=1)
    assert_serves_locally(ctl, 'north')


def a_lost_region_of_three_is_given_up(ctl):
    east = copies_in(ctl, 'east')
    refused(ctl, 11, 'is still up', 'region', 'remove', 'west', '--gone')
    ctl.must('put', 'everywhere', 'kept', '--acks', 'each', *local('west'), *SLOW)
    with traffic(ctl):
        for node in 'n4', 'n5':
            ctl.kill(node)
        equal(stage_twice(ctl, 'region', 'remove', 'west', '--gone')['bytes'], 0)
        refused(ctl, 0, 'will lose the writes', 'region', 'remove', 'west', '--gone')
        ctl.must('cluster', 'pause')
        contains(ctl.run('cluster', 'commit')[2], 'n4 is gone, n5 is gone, region west goes from 2 to 0 replicas')
        restart(ctl, 'n7')
        ctl.must('cluster', 'resume', *SLOW)
        await_layout(ctl, east=2, north=1)
        refused(ctl, 0, 'nothing to commit', 'region', 'remove', 'west', '--gone')
    equal(copies_in(ctl, 'east'), east)
    equal(ctl.must('get', 'everywhere', '--replies', 'local', *local('east')).strip(), b'kept')
    ctl.must('put', 'everywhere', 'again', '--acks', 'each', *local('east'), *SLOW)


def main():
    tests = [a_cluster_without_regions_shows_none, naming_the_first_region_moves_nothing,
             a_new_region_serves_local_reads_once_it_has_the_data, a_commit_takes_no_other_operators_change_unseen,
             a_removal_can_be_turned_round, a_removed_region_hands_over_its_writes_and_may_come_again,
             a_lost_region_of_three_is_given_up]
    with Cluster(sys.argv[1], sys.argv[2], partitions=PARTITIONS) as ctl:
        return run_tests(tests, ctl)


if __name__ == '__main__':
    sys.exit(main())
