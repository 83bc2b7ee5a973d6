# SPDX-License-Identifier: Apache-2.0
"""Native updates without a quorum, and the life of losers. The tests are the steps of one outage, in which the
sides take turns. The cluster then grows to five nodes, of which two fail.

usage: merging.py KVCTL KVD      (TAP on stdout)
"""

import sys

from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.outages import HOLD, SHOP, selected, until_alone, until_losers
from helpers.resp import PATIENCE, connect, get, wait_until_serving

NOT_FOUND, UNAVAILABLE = 3, 5
CARTS = [f'cart/{n}' for n in range(2200)]  # more than the ledgers of two shards have entries
# Each gives the same output and exit code with and without a quorum.
UPDATES = ['put login ada --if-absent --ttl 10m', 'put login bob --if-absent', 'put none x --if-present',
           'expire login never', 'ttl login', 'expire none 1h', 'incr views 5', 'incr login', 'incr hits --ttl 1h',
           'append log abc', 'put log d --get', 'del log --get', 'do HINCRBY cart a 2', 'do HSET cart b 1',
           'do HDEL cart none', 'do HGETALL cart', 'do SADD tags a b', 'do SADD tags b',
           'do SREM tags a', 'do SADD views a']


def outputs(c, bucket):
    runs = [(words, c.run(*words.split(), '--bucket', bucket, '--may-hold')) for words in UPDATES]
    prints_version = ('put login', 'expire')
    return [(words, code, bool(out) if words.startswith(prints_version) else out) for words, (code, out, _) in runs]


def refusal(c, *words):
    code, _, error = c.run(*words, '--timeout', '5s')
    equal((words, code), (words, UNAVAILABLE))
    return error


def losers(c):
    return {row['key']: row for row in c.json('ledger', 'ls', *SHOP) if row.get('loser')}


def peers_down(c, node):
    lines = get(c, node, '/metrics')[1].splitlines()
    return sum(line.startswith('kvd_peer_up') and float(line.split()[-1]) == 0 for line in lines)


def fill(c, prefix, count):
    with selected(c, 'small') as r:
        return [r('SET', f'{prefix}{n}', 'x' * 1000) for n in range(count)].count('+OK')


def the_last_node_takes_native_updates_that_ask_for_it(c):
    expected = outputs(c, 'healthy')
    c.read = c.must('put', 'session', 'ada', '--ttl', '1h', *SHOP).decode().strip()
    equal(fill(c, 'old', 30), 30)
    with selected(c, 'healthy') as r:
        equal([r('SADD', key, 'a', 'b') for key in ('native', 'redis')], [':2', ':2'])
        equal([r('SADD', 'large', *range(10**9, 10**9 + 8000)), r('EXPIRE', 'large', 3600)], [':8000', ':1'])
    c.must('repair', 'run', '--wait')
    c.kill('n2')
    c.kill('n3')
    until_alone(c)
    equal(outputs(c, 'shop'), expected)
    equal(c.json('incr', 'views', *HOLD)['held'], True)
    equal(c.run('incr', 'n', '--bucket', 'redis', '-c', 'available', KVCTL_MAY_HOLD='1')[:2], (0, b'1\n'))
    c.held_id = c.json('incr', 'paid', *HOLD, '--receipt')['id']


def each_refusal_names_its_cure(c):
    contains(refusal(c, 'incr', 'views', *SHOP), '--may-hold')
    contains(refusal(c, 'ttl', 'views'), '--may-hold')
    contains(refusal(c, 'do', 'RPUSH', 'jobs', '1', *HOLD), 'a change of a list')
    contains(refusal(c, 'del', '--prefix', 'x', '--yes', *SHOP), '-c available')
    contains(c.run('bucket', 'create', 'late', '--timeout', '3s')[2], 'start the nodes')
    contains(c.run('load', '-', '--format', 'tsv', *SHOP, stdin=b'a\t1\nb\t2\n')[2], '2 writes are held')
    with selected(c, 'shop') as r:
        contains(r('EVAL', "return redis.call('KEYS', '*')", 0), 'outside the script')
    with connect(c) as r:
        contains(r('INCR', 'n'), 'KV.CONSISTENCY available')


def versions_fences_and_strong_levels_still_need_a_quorum(c):
    for words in (['incr', 'views', '--fence', '1', *HOLD], ['incr', 'views', '-c', 'strong', *HOLD],
                  ['put', 'session', 'x', '--if-version', c.read, *HOLD],
                  ['incr', 'n', '--bucket', 'redis', '--may-hold']):
        claim('--may-hold', 'not in', refusal(c, *words))


def a_quota_counts_what_a_write_adds_also_after_a_restart(c):
    equal(fill(c, 'old', 30), 30)
    burst_max = 15 * int(SEVERAL_SHARDS)  # until the next census, each shard may fill the room that is left
    claim(0, '<', fill(c, 'new', 2 * burst_max), '<', burst_max)
    c.must('put', 'old0', 'y' * 1000, '--bucket', 'small')
    c.kill('n1')
    c.start('n1')
    until_alone(c)
    equal(fill(c, 'more', 20), 0)


def both_sides_count_and_every_loser_is_kept(c):
    c.must('put', 'session', 'written back', '--ttl', '2h', *HOLD)
    c.must('append', 'session', ' and changed', *HOLD)
    c.must('del', 'large', '--bucket', 'healthy', '--may-hold')
    equal(c.must('do', 'SADD', 'native', 'a', '--bucket', 'healthy', '--may-hold'), b'0\n')
    with selected(c, 'healthy') as r:
        equal(r('SADD', 'redis', 'a'), ':0')
    with selected(c, 'shop') as r:
        equal(set(r.pipeline([['HSET', key, 'both', 'held', 'own', 1] for key in CARTS])), {':2'})
    c.kill('n1')
    c.start('n2')
    c.start('n3')
    wait_until_serving(c, ['n2', 'n3'])
    equal(c.must('incr', 'views', '100', *SHOP), b'100\n')
    claim(b'not_applied', 'not in', c.run('outcome', 'paid', c.held_id, *SHOP)[1])
    c.must('del', 'session', *SHOP)
    c.must('do', 'SADD', 'large', 'later', '--bucket', 'healthy')
    for key in 'native', 'redis':
        c.must('do', 'SREM', key, 'a', '--bucket', 'healthy')
    with selected(c, 'shop', 1) as r:
        equal(set(r.pipeline([['HSET', key, 'both', 'quorum'] for key in CARTS])), {':1'})
    c.start('n1')
    until_losers(c, len(CARTS) + 4)
    for key in 'large', 'native', 'redis':
        equal(c.must('ledger', 'dismiss', key, '--bucket', 'healthy'), b'1\n')
    until_losers(c, len(CARTS) + 1)
    equal((c.must('get', 'views', *SHOP).strip(), c.run('get', 'session', *SHOP)[0]), (b'106', NOT_FOUND))
    equal(c.must('do', 'HVALS', CARTS[0], *SHOP), b'quorum\n1\n')
    contains(c.run('doctor')[1].decode(), f'n1 keeps {len(CARTS) + 1} writes that lost')


def losers_survive_a_restart_and_the_drain_of_their_node(c):
    c.kill('n1')
    c.start('n1')
    until_losers(c, len(CARTS) + 1)
    for _ in range(3):
        c.must('dev', 'add', '--dir', c.dir, seconds=PATIENCE)
    c.must('dev', 'remove', 'n1', '--dir', c.dir, seconds=PATIENCE)
    c.find_nodes()
    until_losers(c, len(CARTS) + 1)
    equal(set(losers(c)), {*CARTS, 'session'})


def an_operator_restores_or_dismisses_them(c):
    session = losers(c)['session']
    equal(session['read'], c.read)
    c.must('ledger', 'restore', 'session', session['version'], *SHOP)
    claim(3_600_000, '<', int(c.must('ttl', 'session', *SHOP)), '<=', 7_200_000)
    equal(c.run('ledger', 'restore', 'session', session['version'], *SHOP)[0], NOT_FOUND)
    equal([c.run('ledger', 'dismiss', CARTS[0], *SHOP)[:2] for _ in range(2)], [(0, b'1\n'), (NOT_FOUND, b'0\n')])
    equal(c.run('ledger', 'dismiss', *SHOP)[0], 2)
    equal(int(c.must('ledger', 'dismiss', '--yes', *SHOP, seconds=PATIENCE)), len(CARTS) - 1)
    until_losers(c, 0)


def three_survivors_of_five_agree_on_blocks_scripts_and_native_updates(c):
    c.kill('n5')
    c.kill('n6')
    keys = [f'k{n}' for n in range(40)]
    wait_for('the outage to be known', lambda: all(peers_down(c, node) == 2 for node in ('n2', 'n3', 'n4')))
    script = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', ARGV[1])}"
    with selected(c, 'shop', 0) as one, selected(c, 'shop', 1) as other:
        for a, b in zip(keys[::2], keys[1::2]):
            equal(one.pipeline([['MULTI'], ['INCR', a], ['INCR', b], ['EXEC']])[-1], [':1', ':1'])
            equal(other('EVAL', script, 1, a, b), [':2', ':2'])
        equal({c.must('incr', key, *HOLD) for key in keys}, {b'3\n'})
        equal(set(other.pipeline([['INCR', key] for key in keys])), {':4'})
        equal(set(one('MGET', *keys)), {b'4'})
        claim(c.json('status', codes=(UNAVAILABLE,))['held_writes'], '>', 0)
        c.start('n5')
        c.start('n6')
        until_losers(c, 0)
        equal(set(one('KV.WITH', 'strong', 'MGET', *keys)), {b'4'})


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    c.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVCTL_TIMEOUT='30s')
    with c:
        for flags in ['shop'], ['healthy'], ['small', '--quota', '40KiB']:
            c.must('bucket', 'create', *flags, '-c', 'available')
        with connect(c) as r:
            r('SET', 'created', 1)
        return run_tests([the_last_node_takes_native_updates_that_ask_for_it, each_refusal_names_its_cure,
                          versions_fences_and_strong_levels_still_need_a_quorum,
                          a_quota_counts_what_a_write_adds_also_after_a_restart,
                          both_sides_count_and_every_loser_is_kept,
                          losers_survive_a_restart_and_the_drain_of_their_node,
                          an_operator_restores_or_dismisses_them,
                          three_survivors_of_five_agree_on_blocks_scripts_and_native_updates], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
