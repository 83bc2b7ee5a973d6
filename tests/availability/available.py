# SPDX-License-Identifier: Apache-2.0
"""Level available on real nodes. The tests are the steps of outages in which n1 is the last of three nodes.

Nobody else serves during the first ones. During the last, the others do, while n1 is dead.

usage: available.py KVCTL KVD      (TAP on stdout)
"""

import concurrent.futures
import functools
import json
import pathlib
import sys

from helpers.archive_tools import Background, pause_briefly
from helpers.audit_log import logged
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.encryption import data, run_kvd, succeeds
from helpers.outages import metric, selected
from helpers.resp import PATIENCE, connect, get, together, wait_until_serving
from helpers.users import add_user, enable, login

AVAILABLE = 'KV.WITH', 'available'
RENEW = "redis.call('HSET', KEYS[1], 'data', ARGV[1]) return redis.call('EXPIRE', KEYS[1], 900)"
GONE = 'a/ended', 'a/hidden', 'a/scripted', 'a/queued'  # deleted by the others, who have only the first
# Each works on keys of its own, and gives the same replies with and without a quorum.
COMMANDS = [
    ['SET', 's', 1, 'NX', 'EX', 900], ['SET', 's', 2, 'NX'], ['SET', 's', 3, 'XX', 'KEEPTTL'], ['INCRBY', 's', 4],
    ['APPEND', 's', 0], ['GETSET', 's', 'x'], ['INCR', 's'], ['TTL', 's'], ['EXPIREAT', 's', 4_000_000_000],
    ['EXPIRETIME', 's'], ['PERSIST', 's'], ['GETEX', 's', 'EXAT', 4_000_000_001], ['SETBIT', 'bits', 9, 1],
    ['HSET', 'h', 'a', 1, 'b', 2], ['HINCRBY', 'h', 'a', 5], ['HDEL', 'h', 'b', 'c'], ['HGETALL', 'h'],
    ['INCR', 'h'], ['SADD', 't', 'a', 'b'], ['SREM', 't', 'a'], ['SMOVE', 't', 'u', 'b'], ['EXISTS', 't', 'u'],
    ['RENAME', 'u', 'v'], ['MSET', 'm', 1, 'n', 2], ['MSETNX', 'n', 3, 'o', 3], ['MGET', 'm', 'n', 'o'],
    ['GETDEL', 'm'], ['EXPIRE', 'n', -1], ['EXPIRE', 'none', 5], ['DEL', 'none', 'bits'],
    ['EVAL', RENEW, 1, 'e', 'x'],
    ['MULTI'], ['DEL', 'h'], ['HSET', 'h', 'c', 3], ['INCR', 'i'], ['EXISTS', 'h', 'n'], ['EXEC']]
READS = [['MGET', 's', 'm', 'n', 'o', 'i'], ['EXPIRETIME', 's'], ['HGETALL', 'h'], ['HGETALL', 'e'],
         ['SMEMBERS', 'v'],
         ['EXISTS', 't', 'u', 'bits']]


def until_landed(c):
    wait_until_serving(c, ['n1', 'n2', 'n3'])
    wait_for('the landings', lambda: c.json('status')['held_writes'] == 0, PATIENCE)


def with_a_quorum_nothing_is_held(c):
    with selected(c, 'healthy') as r:
        equal(r.pipeline([['KV.CONSISTENCY'], ['KV.CONSISTENCY', 'eventual'], ['KV.CONSISTENCY']])[::2],
              [b'available', b'eventual any'])
    with selected(c, 'healthy') as r:
        c.replies = r.pipeline(COMMANDS)
        r('KV.CONSISTENCY', 'strong')
        c.state = r.pipeline(READS)
    equal(metric(c, 'kvd_held_taken_total'), 0)


def commands_go_on_as_soon_as_the_node_knows_that_it_is_alone(c):
    with selected(c, 2) as r, selected(c, 'healthy') as other:
        big = [word for n in range(3000) for word in (n, 'v' * 50)]
        other.pipeline([['RPUSH', 'jobs', 1], ['HSET', 'large', *big]])
        wait_for('the copies', lambda: other('EXISTS', 'jobs', 'large') == ':2')
        c.kill('n2')
        c.kill('n3')
        equal(r.pipeline([['DEL', 'never'], ['INCR', 'first']]), [':0', ':1'])
        equal(r.pipeline(COMMANDS), c.replies)
        equal(r.pipeline(READS), c.state)


def concurrent_updates_lose_none_and_one_gets_the_lock(c):
    def work(_):
        with selected(c, 2) as r:
            won = r('SET', 'lock', 1, 'NX') == '+OK'
            for _ in range(25):
                equal(r.pipeline([['INCR', 'x'], ['MULTI'], ['INCR', 'y'], ['INCR', 'x'], ['EXEC']])[-1][0][0], ':')
            return won
    equal(sum(together([functools.partial(work, n) for n in range(8)])), 1)
    with selected(c, 2) as r:
        equal(r('MGET', 'x', 'y'), [b'400', b'200'])


def what_needs_a_quorum_is_refused_with_the_reason(c):
    wait_for('the node to be stranded', lambda: get(c, 'n1')[0] != 200, PATIENCE)
    with selected(c, 'healthy') as r:
        for command in (['RPUSH', 'jobs', 2], ['LPOP', 'jobs'], ['EXPIRE', 'jobs', 9], ['RENAME', 'jobs', 'x'],
                        ['ZADD', 'z', 1, 'a'], ['XADD', 'log', '*', 'f', 1], ['HSET', 'large', 'f', 1],
                        ['EVAL', "redis.call('SET', 'x', 1) return redis.call('LPUSH', 'q', 1)", 0]):
            contains(str((command, r(*command))),
                     '-TRYAGAIN the node cannot reach a quorum, which a change of a list')
        contains(r('EVAL', "redis.call('SELECT', 0) return redis.call('INCR', 'x')", 0), 'another database')
        equal(r.pipeline([['EXISTS', 'x'], ['LLEN', 'jobs'], ['HLEN', 'large']]), [':0', ':1', ':3000'])
        for command in ['BLPOP', 'jobs', 1], ['WATCH', 'x'], ['KV.WITH', 'strong', 'INCR', 'x']:
            contains(r(*command), '-TRYAGAIN')


def a_command_or_a_connection_chooses_the_level(c):
    with connect(c) as r:
        equal(r.pipeline([[*AVAILABLE, 'INCR', 'n'], [*AVAILABLE, 'EVAL', RENEW, 1, 'h', 1],
                          ['KV.CONSISTENCY', 'available'], ['INCR', 'n'], ['KV.CONSISTENCY', 'eventual', 'any']]),
              [':1', ':1', '+OK', ':2', '+OK'])
        contains(r('INCR', 'n'), '-TRYAGAIN')
        contains(r(*AVAILABLE, 'majority', 'SET', 'n', 1), 'syntax error')


def a_flush_deletes_what_the_node_has(c):
    with selected(c, 'small') as r:
        equal(r.pipeline([['SET', 'a', 1], ['INCR', 'b'], ['FLUSHDB'], ['EXISTS', 'a', 'b'], ['DBSIZE']]),
              ['+OK', ':1', '+OK', ':0', ':0'])


def quotas_and_rate_limits_apply(c):
    with selected(c, 'small') as r:
        contains(r('APPEND', 'a', 'v' * 5000), '-OOM')
        contains(r('MSET', 'a', 1, 'b', 'v' * 5000), '-OOM')
        equal(r('EXISTS', 'a', 'b'), ':0')
    with selected(c, 'slow') as r:
        contains(str(r.pipeline([['INCR', 'a']] * 30)), 'rate')


def they_survive_a_restart_and_land_whole(c):
    c.kill('n1')
    c.start('n1')
    with selected(c, 2) as r:
        wait_for('the node to serve', lambda: r('INCR', 'x') == ':401', PATIENCE)
    c.start('n2')
    c.start('n3')
    until_landed(c)
    with selected(c, 2, node=1) as r:
        r('KV.CONSISTENCY', 'strong')
        equal((r.pipeline(READS), r('MGET', 'x', 'y')), (c.state, [b'401', b'200']))
    equal(metric(c, 'kvd_held_conflicts_total'), 0)


def no_command_fails_while_one_shard_knows_of_the_outage_and_another_does_not(c):
    def arrive(key):
        with selected(c, 'healthy') as r:
            return r('HSET', key, 'field', 1)

    def one_more_arrives():
        """True once nobody waits any more."""
        pause_briefly()
        is_over = bool(clients) and all(client.done() for client in clients)
        clients.append(threads.submit(arrive, f'late/{outage}/{len(clients)}'))
        return is_over
    for outage in range(2):
        c.kill('n2')
        c.kill('n3')
        with concurrent.futures.ThreadPoolExecutor(200) as threads:
            clients = []
            wait_for('the node to notice', one_more_arrives, PATIENCE)
        equal({client.result() for client in clients}, {':1'})
        c.start('n2')
        c.start('n3')
        until_landed(c)


def grants_apply_and_denials_are_audited(c):
    with selected(c, 2) as r:
        r.pipeline([['HSET', 'a/ended', 'user', 'ann'], ['HSET', 'a/kept', 'user', 'bob'], ['SET', 'a/count', 5]])
        wait_for('the copies', lambda: r('EXISTS', 'a/ended', 'a/kept', 'a/count') == ':3')
    add_user(c, 'ann', 'readwrite', 'sessions')
    enable(c)
    c.ann = ['AUTH', 'ann', pathlib.Path(login(c, 'ann')['KVCTL_PASSWORD_FILE']).read_text().strip()]
    c.kill('n2')
    c.kill('n3')
    with connect(c) as r:
        equal(r.pipeline([c.ann, ['SELECT', 2], ['HSET', 'a/ended', 'seen', 1], ['HSET', 'a/kept', 'seen', 1],
                          ['INCR', 'a/count'], ['EVAL', "return redis.call('SET', 'a/script', 'alone')", 0],
                          ['INCR', 'a/hidden'], ['MSET', 'a/scripted', 1, 'a/queued', 1]]),
              ['+OK', '+OK', ':1', ':1', ':6', '+OK', ':1', '+OK'])
        contains(r('INCR', 'b/count'), '-NOPERM')
    logged(c, 'access', event='denied', user='ann', key='b/count')


def the_others_write_too_and_a_salvage_merges_both_sides(c):
    c.kill('n1')
    c.start('n2')
    c.start('n3')
    wait_until_serving(c, ['n2', 'n3'])
    with connect(c, 1) as r:
        equal(r.pipeline([c.ann, ['SELECT', 2], ['DEL', 'a/ended'], ['INCRBY', 'a/count', 1000],
                          ['SET', 'a/script', 'quorum'], ['KV.WITH', 'strong', 'DEL', 'a/hidden']])[2:],
              [':1', ':1005', '+OK', ':0'])
        equal(r.pipeline([['KV.CONSISTENCY', 'strong'], ['EVAL', "return redis.call('DEL', 'a/scripted')", 0],
                          ['MULTI'], ['UNLINK', 'a/queued'], ['EXISTS', 'a/kept'], ['EXEC']])[1::4],
              [':0', [':0', ':1']])
    c.kill('n3')
    parts = [c.path(node) for node in ('n1', 'n3')]
    for part, node in zip(parts, ('n1', 'n3')):
        succeeds(run_kvd(c, '--salvage', data(c, node), part))
    rows = map(json.loads, succeeds(run_kvd(c, '--read-backup', *parts, '--yes')).splitlines())
    found = {row['key']: row.get('value') for row in rows if row['key'].startswith('a/')}
    equal((found.pop('a/count'), found.pop('a/script'), list(found)), ('1006', 'quorum', ['a/kept']))
    c.start('n3')


def the_losers_are_in_the_ledger_and_a_watch_sees_the_rest(c):
    wait_until_serving(c, ['n2', 'n3'])
    with Background(c, 'watch', 'a/kept', '--bucket', 'sessions', '--initial') as watcher:
        watcher.until('the watch', watcher.marks)
        c.start('n1')
        until_landed(c)
        watcher.until('the event', lambda: len({row['version'] for row in watcher.marks() if 'version' in row}) > 1)
    with connect(c, 2) as r:
        equal(r.pipeline([c.ann, ['SELECT', 2], ['KV.CONSISTENCY', 'strong'], ['EXISTS', *GONE],
                          ['HLEN', 'a/kept'], ['MGET', 'a/count', 'a/script']])[3:],
              [':0', ':2', [b'1006', b'quorum']])
    lost = {row['key'] for row in c.json('ledger', 'ls', '--bucket', 'sessions') if row['key'].startswith('a/')}
    equal(lost, {'a/ended', 'a/hidden', 'a/script'})  # a later DEL has simply replaced the keys of the MSET
    table = [line.split() for line in c.must('ledger', 'ls').decode().splitlines()]
    equal([(row[0], row[-2]) for row in table if row[1] == 'a/script'], [('sessions', 'base_changed')])
    contains(c.run('doctor')[1].decode(), 'such writes in bucket sessions')
    contains(c.run('status')[1].decode(), '3 held writes did not land')


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    c.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVCTL_TIMEOUT='30s')
    with c:
        for flags in (['sessions', '--number', '2'], ['healthy'], ['small', '--quota', '4KiB'],
                      ['slow', '--rate', '5']):
            c.must('bucket', 'create', *flags, '-c', 'available')
        with connect(c) as r:
            r('SET', 'created', 1)
        return run_tests([with_a_quorum_nothing_is_held, commands_go_on_as_soon_as_the_node_knows_that_it_is_alone,
                          concurrent_updates_lose_none_and_one_gets_the_lock,
                          what_needs_a_quorum_is_refused_with_the_reason,
                          a_command_or_a_connection_chooses_the_level,
                          a_flush_deletes_what_the_node_has, quotas_and_rate_limits_apply,
                          they_survive_a_restart_and_land_whole,
                          no_command_fails_while_one_shard_knows_of_the_outage_and_another_does_not,
                          grants_apply_and_denials_are_audited,
                          the_others_write_too_and_a_salvage_merges_both_sides,
                          the_losers_are_in_the_ledger_and_a_watch_sees_the_rest], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
