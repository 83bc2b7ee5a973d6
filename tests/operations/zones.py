# SPDX-License-Identifier: Apache-2.0
"""kvctl dev up --rtt starts distant zones, and status and the page's data tell about them.

usage: zones.py KVCTL KVD      (TAP on stdout)
"""

import json
import pathlib
import sys
import urllib.request

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for

TRIPS_US = {('z1', 'z2'): 20000, ('z1', 'z3'): 70000, ('z2', 'z3'): 90000}


class Distant(Cluster):
    def must(self, *words, **options):
        return super().must(*words, *(['--rtt', '20,70,90'] if words[:2] == ('dev', 'up') else []), **options)


def zones(c):
    return {zone['name']: zone for zone in c.json('status')['zones']}


def losable(c):
    return [name for name, zone in zones(c).items() if zone['losable']]


def each_pair_of_zones_is_at_least_its_round_trip_apart(c):
    wait_for('all round trips', lambda: all(len(zone['round_trips_us']) == 2 for zone in zones(c).values()))
    told = zones(c)
    for (a, b), us in TRIPS_US.items():
        equal(told[a]['round_trips_us'][b], told[b]['round_trips_us'][a])
        assert told[a]['round_trips_us'][b] >= us, told
    contains(c.must('status').decode(), 'ZONE NODES_UP CAN_BE_LOST ROUND_TRIPS\nz1   1 of 1   yes         z2 ')


def while_a_zone_is_down_no_other_can_be_lost(c):
    wait_for('a healthy cluster', lambda: losable(c) == ['z1', 'z2', 'z3'])
    c.kill('n2')
    wait_for('the loss', lambda: losable(c) == ['z2'])
    c.must('put', 'k', 'v', '-c', 'strong', '--timeout', '30s')
    with open(f'{c.dir}/http', encoding='utf-8') as file:
        url = f'http://{file.readline().strip()}/status.json'

    def on_the_page():
        with urllib.request.urlopen(url, timeout=10) as reply:
            return [(zone['members_up'], zone['losable']) for zone in json.load(reply)['zones']]
    wait_for('the page', lambda: on_the_page() == [(1, False), (0, True), (1, False)])
    c.start('n2')
    wait_for('its return', lambda: losable(c) == ['z1', 'z2', 'z3'])


def a_restart_keeps_the_addresses_and_a_fourth_node_joins_the_first_zone(c):
    before = c.environment['KVCTL_ENDPOINTS']
    c.must('dev', 'down', '--dir', c.dir)
    equal(c.run('dev', 'up', '--dir', c.dir)[0], 0)
    c.find_nodes()
    equal(c.environment['KVCTL_ENDPOINTS'], before)
    equal(c.must('get', 'k', '-c', 'strong', '--timeout', '30s').strip(), b'v')
    c.must('dev', 'add', '--dir', c.dir, seconds=200)
    equal([zone['nodes_total'] for zone in zones(c).values()], [2, 1, 1])


def wrong_round_trips_are_refused(c):
    for text in '20,70', '20,70,90,5', '20ms', '', '1001', '20,,90':
        code, _, talk = c.run('dev', 'up', '--dir', c.path('other'), '--rtt', text)
        equal(code, 2)
        contains(talk, 'such as 20,70,90')
    contains(c.run('dev', 'up', '--dir', c.dir, '--rtt', '5')[2], 'already holds a cluster with other round trips')


def with_regions_the_distance_lies_between_them(c):
    for words, said in ((['--regions', 'east'], 'such as east=3,west=3'),
                        (['--regions', 'a=3,b=3,c=3'], 'the limit is 7'),
                        (['4', '--regions', 'a=1,b=1'], 'omit the number'),
                        (['--regions', 'a=1,b=1,c=1,d=1', '--rtt', '1,2,3'], 'takes one number')):
        code, _, talk = c.run('dev', 'up', '--dir', c.path('other'), *words)
        equal((code, said in talk or talk), (2, True))
    contains(c.run('dev', 'up', '--dir', c.dir, '--regions', 'east=4')[2], 'with other regions')

    up = 'dev', 'up', '--dir', c.path('far'), '--regions', 'east=2,west=1', '--rtt', '600', '--partitions', '16'
    try:
        equal([c.run(*up)[0] for _ in range(2)], [0, 0])
        endpoints = '-e', pathlib.Path(c.path('far/endpoints')).read_text().strip()
        equal([(row['name'], row['replicas'], row['nodes']) for row in c.json(*endpoints, 'region', 'ls')],
              [('east', 2, ['n1', 'n2']), ('west', 1, ['n3'])])

        def only_west_is_far():
            status = c.json(*endpoints, 'status', '--timeout', '10s')
            near, far = status['zones'][0]['round_trips_us']['z2'], status['regions'][0]['round_trips_us']['west']
            return near < 600000 <= far
        wait_for('the round trips', only_west_is_far)
    finally:
        c.run('dev', 'down', '--dir', c.path('far'))


def main(kvctl, kvd):
    with Distant(kvctl, kvd) as c:
        return run_tests([each_pair_of_zones_is_at_least_its_round_trip_apart,
                          while_a_zone_is_down_no_other_can_be_lost,
                          a_restart_keeps_the_addresses_and_a_fourth_node_joins_the_first_zone,
                          wrong_round_trips_are_refused, with_regions_the_distance_lies_between_them], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
