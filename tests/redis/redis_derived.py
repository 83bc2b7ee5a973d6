# SPDX-License-Identifier: Apache-2.0
"""HyperLogLogs, places, SORT, COPY, OBJECT and RANDOMKEY, where random commands beside Valkey do not reach.

usage: redis_derived.py KVCTL KVD
"""

import math
import random
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.lua import CALL
from helpers.resp import Connection, connect, together
from helpers.users import add_user, enable
from helpers.valkey import valkey_server

DAMAGED = '-INVALIDOBJ Corrupted HLL object detected'
FOREIGN = '-WRONGTYPE Key is not a valid HyperLogLog string value.'
EARTH_RADIUS_KM = 6372.797560856


def await_pages(r, scan, key):
    """The cursors of a plain value are round numbers."""
    wait_for(f'the pages of {key}', lambda: int(r(scan, key, 0)[0]) % 2**22 != 0)


def a_counter_moves_between_valkey_and_kvd_and_goes_on_counting(c):
    with valkey_server(c) as path, Connection(path) as valkey, connect(c) as r:
        added = 0
        for turn, count in enumerate([0, 1, 100, 1400, 400, 30000, 5]):
            source, target = (r, valkey) if turn % 2 else (valkey, r)
            source('PFADD', 'visitors', *range(added, added + count))
            valkey('PFADD', 'stayed', *range(added, added + count))
            added += count
            target('SET', 'visitors', source('GET', 'visitors'))
            equal([each('PFCOUNT', 'visitors') for each in (r, valkey)], [valkey('PFCOUNT', 'stayed')] * 2)
            equal(r('GET', 'visitors')[:5], valkey('GET', 'stayed')[:5])
        equal(r('GET', 'visitors')[16:], valkey('GET', 'stayed')[16:])


def a_damaged_counter_is_refused_and_changes_nothing(c):
    with connect(c) as r:
        r.pipeline([['PFADD', 'sparse', 1, 2], ['PFADD', 'dense', *range(3000)]])
        sparse, dense = r('MGET', 'sparse', 'dense')
        for value, error in ((sparse + b'\0', DAMAGED), (sparse[:-1], DAMAGED), (sparse[:16], DAMAGED),
                             (sparse + b'\x7f\xff' * 2**18, DAMAGED), (dense[:-1] + b'\xff', DAMAGED),
                             (dense + b'\0', FOREIGN), (b'HYLL\2' + sparse[5:], FOREIGN), (b'', FOREIGN)):
            r('SET', 'bad', value)
            equal(r.pipeline([['PFADD', 'bad', 3], ['PFCOUNT', 'bad'], ['PFCOUNT', 'sparse', 'bad'],
                              ['PFMERGE', 'sparse', 'dense', 'bad'], ['PFMERGE', 'bad']]), [error] * 5)
            equal(r('MGET', 'bad', 'sparse'), [value, sparse])


def writers_on_all_nodes_lose_no_element_and_the_expiry_stays(c):
    def write(node):
        with connect(c, node) as r:
            for n in range(20):
                r('PFADD', 'shared', f'{node}:{n}')
    with connect(c) as r:
        r.pipeline([['PFADD', 'shared'], ['EXPIRE', 'shared', 5000],
                    ['PFADD', 'alone', *[f'{node}:{n}' for node in range(3) for n in range(20)]]])
        together([lambda node=node: write(node) for node in range(3)])
        equal(r('GET', 'shared'), r('GET', 'alone'))
        equal(r('PFMERGE', 'shared', 'alone'), '+OK')
        claim(0, '<', int(r('TTL', 'shared')[1:]), '<=', 5000)


def kvctl_runs_the_commands_in_any_bucket(c):
    equal(c.must('do', 'PFADD', 'seen', 'a', 'b'), b'1\n')
    equal(c.must('do', 'PFCOUNT', 'seen'), b'2\n')
    equal(c.must('do', 'GEOADD', 'towns', '13.4', '52.5', 'Berlin', '2.3', '48.9', 'Paris'), b'2\n')
    equal(c.must('do', 'GEOSEARCH', 'towns', 'FROMLONLAT', '13', '52', 'BYRADIUS', '99', 'km'), b'Berlin\n')


def distance_km(a, b):
    (x1, y1), (x2, y2) = ([math.radians(angle) for angle in point] for point in (a, b))
    haversine = math.sin((y2 - y1) / 2)**2 + math.cos(y1) * math.cos(y2) * math.sin((x2 - x1) / 2)**2
    return 2 * EARTH_RADIUS_KM * math.asin(math.sqrt(min(haversine, 1)))


def a_search_misses_nothing_at_the_edges_of_the_map(c):
    rng = random.Random(1)

    def angle(limit):
        return rng.choice([-1, 1]) * rng.choice([limit, rng.uniform(0, limit), limit - rng.expovariate(1) % limit])
    with connect(c) as r:
        r('GEOADD', 'world', *[word for n in range(600) for word in (angle(180), angle(85.05112878), n)])
        points = [[float(each) for each in point] for point in r('GEOPOS', 'world', *range(600))]
        for _ in range(120):
            centre, (width, height) = (angle(180), angle(85)), (10**rng.uniform(0, 4.8) for _ in range(2))
            for shape, is_inside in (
                    (['BYRADIUS', width], lambda p: distance_km(centre, p) <= width),
                    (['BYBOX', width, height], lambda p: distance_km(p, (centre[0], p[1])) <= width / 2 and
                     distance_km(centre, (centre[0], p[1])) <= height / 2)):
                found = r('GEOSEARCH', 'world', 'FROMLONLAT', *centre, *shape, 'km')
                equal((centre, shape, sorted(map(int, found))),
                      (centre, shape, [n for n, point in enumerate(points) if is_inside(point)]))
        equal(len(r('GEOSEARCH', 'world', 'FROMLONLAT', 0, 0, 'BYRADIUS', 'inf', 'm')), 600)
        equal(len(r('GEOSEARCH', 'world', 'FROMLONLAT', 0, 0, 'BYBOX', 'inf', 'inf', 'm', 'COUNT', 7, 'ANY')), 7)
        contains(r('GEOSEARCH', 'world', *['FROMMEMBER', 1] * 1000, 'BYRADIUS', 1, 'm'), '-TOOLARGE')


def a_copy_of_a_large_collection_shares_nothing_with_it(c):
    members = [b'%060d' % n for n in range(3000)]
    with connect(c) as r:
        r.pipeline([['SADD', 'large', *members], ['PEXPIREAT', 'large', 2**42], ['SET', 'twin', 1, 'EX', 5000]])
        await_pages(r, 'SSCAN', 'large')
        equal(r.pipeline([['COPY', 'large', 'twin'], ['MULTI'], ['SREM', 'large', members[0]],
                          ['COPY', 'large', 'twin', 'REPLACE'], ['SREM', 'twin', members[1]],
                          ['SREM', 'large', members[2]], ['EXEC']])[::6], [':0', [':1'] * 4])
        equal(r.pipeline([['COPY', 'large', 'far', 'DB', 5], ['MOVE', 'large', 6], ['EXISTS', 'large']]),
              [':1', ':1', ':0'])
        for database, key, kept in (0, 'twin', 2), (5, 'far', 1), (6, 'large', 1):
            r('SELECT', database)
            equal(set(r('SMEMBERS', key)), {members[kept], *members[3:]})
            equal(r('PEXPIRETIME', key), f':{2**42}')


def a_copy_of_a_stream_has_its_groups(c):
    with connect(c) as r:
        r.pipeline([*(['XADD', 'log', n, 'f', 'x' * 100] for n in range(1, 1000)),
                    ['XGROUP', 'CREATE', 'log', 'g', 0], ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'log', '>']])
        equal(r('EVAL', CALL, 0, 'COPY', 'log', 'log2'), ':1')
        equal(*(r('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0) for key in ('log', 'log2')))


def sort_and_copy_respect_the_expiry_of_fields_in_hashes_of_any_size(c):
    with connect(c) as r:
        for key, count in ('few', 1), ('lots', 3000):
            r.pipeline([['HSET', key, 'brief', 1, *[word for n in range(count) for word in (n, 'x' * 50)]],
                        ['HPEXPIREAT', key, 2**42, 'FIELDS', 1, 0], ['RPUSH', 'hashes', key]])
        await_pages(r, 'HSCAN', 'lots')
        for key in 'few', 'lots':
            equal(r.pipeline([['COPY', key, 'copied', 'REPLACE'],
                              ['HPEXPIRETIME', 'copied', 'FIELDS', 2, 0, 'brief'],
                              ['HPEXPIRE', key, 1, 'FIELDS', 1, 'brief']]), [':1', [f':{2**42}', ':-1'], [':1']])
            wait_for('the expiry', lambda key=key: r('HEXISTS', key, 'brief') == ':0')
        equal(r('SORT', 'hashes', 'ALPHA', 'GET', '*->brief', 'GET', '*->0'), ['$-1', b'x' * 50] * 2)


def sort_sees_the_keys_of_its_patterns_at_one_instant(c):
    def swap():
        with connect(c, 1) as r:
            for n in range(60):
                r('MSET', 'weight:a', n % 2, 'weight:b', 1 - n % 2)

    def sort():
        with connect(c) as r:
            return {tuple(r('SORT', 'pair', 'BY', 'weight:*', 'GET', 'weight:*')) for _ in range(60)}
    with connect(c) as r:
        r.pipeline([['RPUSH', 'pair', 'a', 'b'], ['MSET', 'weight:a', 1, 'weight:b', 0]])
        equal(together([swap, sort])[1], {(b'0', b'1')})

        r('RPUSH', 'many', *range(10000))
        contains(r('SORT', 'many', 'BY', 'weight:*', 'STORE', 'pair'), '-TOOLARGE')
        equal(r('SORT', 'many', 'DESC', 'LIMIT', 1, 2, 'GET', '#', 'GET', 'weight:*'),
              [b'9998', '$-1', b'9997', '$-1'])
        equal(r('LLEN', 'pair'), ':2')


def object_names_the_encodings_of_valkey(c):
    values = [['SET', 12], ['SET', 'x'], ['SET', 'x' * 200], ['SADD', *range(512)], ['SADD', *range(513)],
              ['SADD', 'x'], ['HSET', 1, 2], ['HSET', 1, 'x' * 65], ['ZADD', 1, 2], ['ZADD', *range(258)],
              ['RPUSH', 1], ['RPUSH', *['x' * 99] * 99], ['XADD', 1, 'f', 1], ['DEL']]
    with valkey_server(c) as path, Connection(path) as valkey, connect(c) as r:
        for add, *words in values:
            commands = [['DEL', 'o'], [add, 'o', *words], ['OBJECT', 'ENCODING', 'o'], ['OBJECT', 'REFCOUNT', 'o']]
            equal(*((add, each.pipeline(commands)[2:]) for each in (r, valkey)))


def randomkey_finds_every_key_of_a_small_database_and_many_of_a_large_one(c):
    with connect(c) as r:
        equal(r.pipeline([['SELECT', 8], ['RANDOMKEY']]), ['+OK', '$-1'])
        r('MSET', 'a', 1, 'b', 1, 'c', 1)
        drawn = set()
        wait_for('all three', lambda: drawn.update(r.pipeline([['RANDOMKEY']] * 20)) or len(drawn) >= 3)
        equal(drawn, {b'a', b'b', b'c'})
        keys = {b'key%d' % n for n in range(1000)}
        r.pipeline([['DEL', 'a', 'b', 'c'], ['MSET', *[word for key in keys for word in (key, 1)]]])
        drawn = set(r.pipeline([['RANDOMKEY']] * 300))
        equal(drawn - keys, set())
        claim(len(drawn), '>', 150)
        equal(r('WAITAOF', 1, 1, 0), [':1', ':1'])


def config_shows_the_classes_that_were_set_on_all_nodes(c):
    setting = 'notify-keyspace-events'
    with valkey_server(c) as path, Connection(path) as valkey, connect(c) as r, connect(c, 1) as other:
        equal(r('CONFIG', 'GET', setting)[1], b'g$xeKE')
        for letters in 'Exe', 'mKEAn', 'dtexzhsl$g', 'K?', '':
            equal(*(each('CONFIG', 'SET', setting, letters) for each in (r, valkey)))
            equal(*(sorted(each('CONFIG', 'GET', setting)[1].replace(b'An', b'A')) for each in (other, valkey)))
        equal(r('SUBSCRIBE', '__keyevent@0__:evicted')[0], b'subscribe')
        contains(r('SUBSCRIBE', '__keyevent@0__:lpush'), 'would never occur')


def sort_and_copy_need_the_grants_for_every_key_that_they_use(c):
    with connect(c) as r:
        r.pipeline([['RPUSH', 'mine:list', 1], ['SET', 'secret:1', 7], ['SET', 'mine:1', 8],
                    ['COPY', 'secret:1', 'secret:1', 'DB', 5]])
    add_user(c, 'ann')
    c.must('role', 'add', 'own')
    c.must('role', 'grant', 'own', 'readwrite', '--bucket', 'redis', '--prefix', 'mine:')
    c.must('user', 'grant', 'ann', 'own')
    enable(c)
    with connect(c) as r:
        equal(r('AUTH', 'ann', 'ann secret'), '+OK')
        equal(r('SORT', 'mine:list', 'GET', 'mine:*'), [b'8'])
        for text in ('SORT mine:list GET secret:*', 'SORT mine:list BY secret:* STORE mine:out',
                     'SORT mine:list STORE secret:out', 'COPY secret:1 mine:out', 'COPY mine:1 mine:out DB 5',
                     'MOVE mine:1 5', 'PFMERGE mine:out secret:1', 'GEORADIUS mine:none 1 1 1 m STORE secret:1'):
            for command in text.split(), ['EVAL', CALL, 0, *text.split()]:
                contains(r(*command), 'NOPERM')
        equal(r('EXISTS', 'mine:out', 'mine:1'), ':1')

        # She may not change what others get, but a library that checks its own setting finds it.
        equal(r.pipeline([['CONFIG', 'SET', 'notify-keyspace-events', 'KA'], ['CONFIG', 'GET', 'notify*']]),
              ['+OK', [b'notify-keyspace-events', b'AK']])


def the_last_node_holds_what_can_merge_and_refuses_the_rest(c):
    with connect(c) as r:
        r('AUTH', 'root', 'root secret')  # if the case before has run
        r.pipeline([['PFADD', 'held:p', 1], ['RPUSH', 'held:list', 2, 1], ['SET', 'held:1', 'one']])
        for key in 'held:p', 'held:list', 'held:1':
            wait_for('its copy', lambda key=key: r('KV.WITH', 'eventual', 'EXISTS', key) == ':1')
        equal(r('KV.CONSISTENCY', 'available'), '+OK')
        c.kill('n2')
        c.kill('n3')
        for text, expected in (('PFADD held:p 2', ':1'), ('PFMERGE held:q held:p', '+OK'), ('PFCOUNT held:q', ':2'),
                               ('COPY held:1 held:2', ':1'), ('MSETEX 2 held:3 a held:4 b NX EX 5000', ':1'),
                               ('SORT held:list GET held:*', [b'one', b'one'])):
            equal((text, r(*text.split())), (text, expected))
        for text in 'GEOADD held:g 1 1 a', 'SORT held:list STORE held:5', 'COPY held:list held:5':
            contains(r(*text.split()), '-TRYAGAIN')


TESTS = [a_counter_moves_between_valkey_and_kvd_and_goes_on_counting,
         a_damaged_counter_is_refused_and_changes_nothing,
         writers_on_all_nodes_lose_no_element_and_the_expiry_stays, kvctl_runs_the_commands_in_any_bucket,
         a_search_misses_nothing_at_the_edges_of_the_map, a_copy_of_a_large_collection_shares_nothing_with_it,
         a_copy_of_a_stream_has_its_groups, sort_and_copy_respect_the_expiry_of_fields_in_hashes_of_any_size,
         sort_sees_the_keys_of_its_patterns_at_one_instant,
         object_names_the_encodings_of_valkey,
         randomkey_finds_every_key_of_a_small_database_and_many_of_a_large_one,
         config_shows_the_classes_that_were_set_on_all_nodes,
         sort_and_copy_need_the_grants_for_every_key_that_they_use,
         the_last_node_holds_what_can_merge_and_refuses_the_rest]

if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        sys.exit(run_tests(TESTS, cluster))
