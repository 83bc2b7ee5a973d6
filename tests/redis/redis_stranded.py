# SPDX-License-Identifier: Apache-2.0
"""Whether a node offers itself for strong requests: /readyz?level=strong, SENTINEL, ROLE and its Redis connections.

usage: redis_stranded.py KVCTL KVD      (TAP on stdout)
"""

import os
import signal
import sys

from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, pause, run_tests, wait_for
from helpers.node_state import pid_of
from helpers.redis_waiting import waiting
from helpers.resp import PATIENCE, addresses, connect, get, wait_until_serving

NODES = 'n1', 'n2', 'n3', 'n4', 'n5'
STRONG_PIPELINES = [[['GET', 'a']], [['SET', 'a', 2]], [['INCR', 'a']], [['MSET', 'a', 2, 'b', 2]],
                    [['MGET', 'a', 'b']], [['LPOP', 'l']], [['BLPOP', 'l', 'm', 0]], [['KEYS', '*']],
                    [['WATCH', 'a']], [['EVAL', "return redis.call('INCR', 'a')", 1, 'a']],
                    [['MULTI'], ['INCR', 'a'], ['INCR', 'b'], ['EXEC']], [['INCR', 'a'], ['INCR', 'b']] * 5]


def sentinels(r):
    rows = [dict(zip(row[::2], row[1::2])) for row in r('SENTINEL', 'SENTINELS', 'main')]
    return {(row[b'ip'].decode(), int(row[b'port'])): row[b'flags'] for row in rows}


def each_node_names_itself_the_master_and_the_others_as_sentinels(c):
    for node, (host, port) in enumerate(addresses(c)):
        own, others = [host.encode(), b'%d' % port], set(addresses(c)) - {(host, port)}
        with connect(c, node) as r:
            wait_for('the sentinels', lambda: sentinels(r) == dict.fromkeys(others, b'sentinel'))
            equal(r('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'main'), own)
            equal(r('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'kvd'), '*-1')
            contains(r('SENTINEL', 'MASTER', 'kvd'), '-ERR No such master')
            contains(r('SENTINEL', 'FAILOVER', 'main'), '-ERR unknown subcommand')
            equal([r('ROLE'), r('SENTINEL', 'REPLICAS', 'main')], [[b'master', ':0', []], []])
            r('HELLO', 3)
            master, = r('SENTINEL', 'MASTERS')
            equal(r('SENTINEL', 'MASTER', 'main'), master)
            equal([master[name] for name in (b'ip', b'port', b'num-other-sentinels')], [*own, b'4'])


def a_connection_that_uses_only_the_sentinel_is_told_that_it_is_one(c):
    with connect(c) as r:
        for command, mode in (['PING'], b'standalone'), (['SENTINEL', 'MASTERS'], b'sentinel'), \
                             (['GET', 'a'], b'standalone'):
            contains(r.pipeline([command, ['INFO', 'server']])[1], b'redis_mode:' + mode)


def master_of(r, name):
    host, port = r('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name)
    return host.decode(), int(port)


def listeners_are_told_of_another_master_when_a_node_hangs(c):
    first, second, own = addresses(c)[:3]
    with connect(c, 2) as plain, connect(c, 2) as single, connect(c, 2) as pattern:
        wait_for('the first node', lambda: master_of(single, 'main-single') == first)
        equal([plain('SUBSCRIBE', '+switch-master')[2], single('SUBSCRIBE', '+switch-master')[2],
               pattern('PSUBSCRIBE', '+sw*')[2]], [':1'] * 3)
        pause(pid_of(c, 'n1'))
        try:
            for r, name, new in ((plain, 'main', own), (single, 'main-single', second), (pattern, 'main', own),
                                 (plain, 'main-single', second), (plain, 'main-local', second)):
                equal(r.read()[-2:], [b'+switch-master', ' '.join(map(str, [name, *first, *new])).encode()])
        finally:
            os.kill(pid_of(c, 'n1'), signal.SIGCONT)
        equal(single.read()[-1].split()[-2:], [str(word).encode() for word in first])
    wait_until_serving(c, NODES)


def a_node_that_may_be_cut_off_agrees_with_the_silent_ones(c):
    for node in NODES[1:]:
        pause(pid_of(c, node))
    try:
        with connect(c) as r:
            wait_for('a stranded node', lambda: r('ROLE')[0] == b'slave', PATIENCE)
            equal([master_of(r, 'main-single'), master_of(r, 'main-local')], [addresses(c)[1]] * 2)
    finally:
        for node in NODES[1:]:
            os.kill(pid_of(c, node), signal.SIGCONT)
    wait_until_serving(c, NODES)


def a_misspelled_level_is_an_error(c):
    queries = {'level=strog': 400, 'level=': 400, 'a&level=x&b': 400, 'level=eventual': 200, 'verbose': 200}
    equal({query: get(c, 'n1', '/readyz?' + query)[0] for query in queries}, queries)


def check_that_n1_sends_clients_away(c, why, alive):
    wait_for(why, lambda: why in get(c, 'n1')[1], PATIENCE)
    equal(get(c, 'n1')[0], 503)
    for pipeline in STRONG_PIPELINES:
        with connect(c) as r:
            wait_for('this shard to agree', lambda: r('ROLE')[0] == b'slave')
            contains(f'{pipeline} {r.pipeline(pipeline)[-1]}', f'-TRYAGAIN {why}')
            equal(r.read(), None)
    with connect(c) as r:
        equal([r('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'main'), r('SENTINEL', 'MASTERS')], ['*-1', []])
        contains(r('SENTINEL', 'MASTER', 'main'), why)
        equal(list(sentinels(r).values()), [b'sentinel'] * 4)
        equal(r.pipeline([['KV.CONSISTENCY', 'eventual'], ['GET', c.local], ['PING']]), ['+OK', b'here', '+PONG'])
        equal(master_of(r, 'main-eventual'), alive[0])
        equal([master_of(r, 'main-single'), master_of(r, 'main-local')], [alive[:2][-1]] * 2)
        equal([(row[3].decode(), int(row[5])) for row in r('SENTINEL', 'REPLICAS', 'main')], alive)
        for pipeline in STRONG_PIPELINES:
            if pipeline[0][0] not in ('GET', 'MGET', 'KEYS'):
                contains(f'{pipeline} {r.pipeline(pipeline)[-1]}', f'-TRYAGAIN {why}')
                equal(r.pipeline([['UNWATCH'], ['GET', c.local]]), ['+OK', b'here'])


def three_nodes_of_five_keep_their_clients(c):
    down = set(sorted(set(c.json('partition', 'locate', 'lost')['nodes']) - {'n1'})[:2])
    for node in down:
        c.kill(node)
    with connect(c) as r:
        contains(r('GET', 'lost'), '-TRYAGAIN')  # after all its retries, so the node has had time to judge
        equal(r('ROLE')[0], b'master')
        equal(list(sentinels(r).values()).count(b's_down,sentinel'), 2)
    equal([get(c, node)[0] for node in set(NODES) - down], [200] * 3)
    for node in down:
        c.start(node)
    wait_until_serving(c, NODES)


def a_node_without_a_quorum_sends_its_clients_away_until_it_has_one(c):
    with waiting(c, 0, 'BLPOP', 'idle', 0) as waiter:
        for node in NODES[1:]:
            c.kill(node)
        contains(waiter.read(), '-TRYAGAIN the node cannot reach a quorum')
        equal(waiter.read(), None)
    check_that_n1_sends_clients_away(c, 'the node cannot reach a quorum', alive=addresses(c)[:1])
    equal(get(c, 'n1', '/readyz'), (200, 'ready\n'))
    keys = [f'held{i}' for i in range(40)]  # it is no replica of some
    with connect(c) as r:
        r('KV.CONSISTENCY', 'eventual', 'any')
        equal(r.pipeline([['SET', key, 1] for key in keys]), ['+OK'] * 40)
        equal(r.pipeline([['DEL', *keys[:20]], ['MGET', *keys]]), [':20', ['$-1'] * 20 + [b'1'] * 20])
        equal(r('DEL', *(f'unknown{i}' for i in range(20)))[0], ':')
    for node in NODES[1:]:
        c.start(node)
    wait_until_serving(c, NODES)
    with connect(c) as r:
        equal(r('MGET', 'a', 'b'), [b'1', b'1'])
        equal(r('MGET', *keys), ['$-1'] * 20 + [b'1'] * 20)


def so_does_a_node_whose_clock_is_wrong(c):
    c.kill('n1')
    equal(c.run('dev', 'start', 'n1', '--dir', c.dir, KVD_TEST_WALL_OFFSET_MS='5000')[0], 0)
    check_that_n1_sends_clients_away(c, "the node's clock differs", alive=addresses(c))
    equal([get(c, node)[0] for node in NODES[1:]], [200] * 4)


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd, nodes=len(NODES))
    c.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVD_REDIS_MASTER_NAME='main')
    with c:
        wait_until_serving(c, NODES)
        c.local = next(key for key in map(str, range(99)) if 'n1' in c.json('partition', 'locate', key)['nodes'])
        with connect(c) as r:
            equal(r.pipeline([['MSET', 'a', 1, 'b', 1], ['SET', c.local, 'here']]), ['+OK'] * 2)
        return run_tests([each_node_names_itself_the_master_and_the_others_as_sentinels,
                          a_connection_that_uses_only_the_sentinel_is_told_that_it_is_one,
                          listeners_are_told_of_another_master_when_a_node_hangs,
                          a_node_that_may_be_cut_off_agrees_with_the_silent_ones,
                          a_misspelled_level_is_an_error, three_nodes_of_five_keep_their_clients,
                          a_node_without_a_quorum_sends_its_clients_away_until_it_has_one,
                          so_does_a_node_whose_clock_is_wrong], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
