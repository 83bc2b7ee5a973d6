# SPDX-License-Identifier: Apache-2.0
"""How Redis clients choose a level, and what works on the last node of three, as in docs/reference/levels.md.

usage: last_node.py KVCTL KVD      (TAP on stdout)
"""

import functools
import os
import shlex
import sys

from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.outages import selected
from helpers.resp import PATIENCE, connect, together, wait_until_serving

ANY, EVENTUAL = ('KV.WITH', 'eventual', 'any'), ('KV.WITH', 'eventual')
IN_FORCE = [['KV.CONSISTENCY', 'reads'], ['KV.CONSISTENCY', 'writes']]
COLUMNS = '20', 'redis', 'available'  # the buckets of the table
NOT_SERVED = 5, 6, 8  # exit codes


def a_connection_says_what_is_in_force(c):
    for bucket, choice, reads, writes in (
            (0, 'default', 'strong', 'strong'), (0, 'eventual one', 'eventual', 'strong'),
            (0, 'eventual any', 'eventual', 'eventual any'), (1, 'bounded 50', 'bounded 50', 'eventual one'),
            (1, 'bounded=2s majority', 'bounded 2000', 'eventual majority'), (1, 'quorum', 'strong', 'strong'),
            ('cache', 'bounded 1m 1', 'bounded 60000', 'strong'),
            ('cache', 'default', 'eventual', 'eventual any'), ('cache', 'strong', 'strong', 'strong'),
            ('allows', 'eventual', 'eventual', 'strong'), ('allows', 'session any', 'session', 'session any')):
        with selected(c, bucket) as r:
            replies = r.pipeline([['KV.CONSISTENCY', 'session', 'all'], ['KV.CONSISTENCY', *choice.split()],
                                  ['KV.WITH', 'bounded', 9000, 'GET', 'none'], *IN_FORCE])
            equal((bucket, choice, replies[2:]), (bucket, choice, ['$-1', reads.encode(), writes.encode()]))


def a_level_that_cannot_apply_is_refused_with_the_reason(c):
    with connect(c) as r:
        for words, why in (('', 'syntax'), ('eventual', 'syntax'), ('eventual any', 'syntax'), ('GET x', 'syntax'),
                           ('strong any SET x 1', 'syntax'), ('bounded GET x', 'syntax'),
                           ('bounded= GET x', 'syntax'), ('bounded=0s GET x', 'syntax'),
                           ('bounded -1 GET x', 'syntax'),
                           ('bounded=50d GET x', 'syntax'), ('bounded=2x GET x', 'syntax'),
                           ('eventual GET', "arguments for 'get'"), ('eventual FETCH x', "command 'FETCH'"),
                           ('eventual SELECT 1', 'no key'), ('eventual KV.WITH strong GET x', 'no key'),
                           ('eventual any INCR x', 'always strong'), ('eventual any SET x 1 NX', 'always strong'),
                           ('eventual any GETDEL x', 'always strong'), ('eventual FLUSHDB', 'always strong'),
                           ('eventual EVAL return 0', 'always strong'), ('eventual BLPOP x 0', 'always strong'),
                           ('eventual any MSET x 1', 'a SET for each'), ('eventual SET x 1', "followed by 'any'"),
                           ('eventual DEL x', "followed by 'any'")):
            contains(r('KV.WITH', *words.split()), why)
        _, _, refusal, abort, exists = r.pipeline([['MULTI'], ['SET', 'x', 1], [*EVENTUAL, 'GET', 'x'], ['EXEC'],
                                                   ['EXISTS', 'x']])
        claim('after MULTI', 'in', refusal)
        equal((abort.split()[0], exists), ('-EXECABORT', ':0'))
        contains(r('EVAL', "return redis.call('KV.WITH', 'eventual', 'GET', 'x')", 0), 'not allowed from script')
    with selected(c, 'strict') as r:
        for reply in r.pipeline([['KV.CONSISTENCY', 'eventual', 'any'], ['SET', 'x', 1], IN_FORCE[1]])[1:]:
            contains(reply, '--acks any')


def expires_at_the_given_time(r):
    far = 4_000_000_000_123
    equal(r.pipeline([[*ANY, 'SET', 'at', 1, 'PXAT', far], ['PEXPIRETIME', 'at'],
                      [*ANY, 'SET', 'at', 2, 'EXAT', 1000], ['EXISTS', 'at']]), ['+OK', f':{far}', '+OK', ':0'])


def with_all_nodes_up_any_gives_the_usual_replies(c):
    for bucket in 0, 1, 'allows':
        with selected(c, bucket) as r:
            equal(r.pipeline([[*ANY, 'SET', 'x', 1], [*ANY, 'SETEX', 'y', 900, 1], ['INCR', 'x'], ['PERSIST', 'y'],
                              [*ANY, 'DEL', 'x', 'y', 'x', 'none'], ['EXISTS', 'x', 'y']]),
                  ['+OK', '+OK', ':2', ':1', ':2', ':0'])
            expires_at_the_given_time(r)


def leave_one_node(c):
    for bucket in COLUMNS:
        with selected(c, bucket) as r:
            equal(r.pipeline([['MSET', 'k', 1, 'd', 1, 'e', 1, 'old', 1], ['HSET', 'h', 'f', 1]]), ['+OK', ':1'])
            wait_for('the copies', lambda r=r: r(*EVENTUAL, 'EXISTS', 'k', 'd', 'e', 'old', 'h') == ':5')
    c.kill('n2')
    c.kill('n3')
    with connect(c) as r:
        wait_for('the node to be stranded', lambda: r('ROLE')[0] == b'slave', PATIENCE)


def check_kvctl(c, words, bucket, works):
    words = [c.path(bucket) if word == 'FILE' else word for word in words]
    code, _, talk = c.run(*words, '--bucket', bucket, '--timeout', '30s' if works else '2s')
    holds = code == 0 if works else code in NOT_SERVED or 'REFUSED' in talk
    return [] if holds else [(words, bucket, code, talk)]


def check_redis(c, words, bucket, works):
    with selected(c, bucket) as r:
        reply = str(r(*words))
    holds = not reply.startswith('-') if works else reply.startswith(('-TRYAGAIN', '-INDOUBT', '-UNSUPPORTED'))
    return [] if holds else [(words, bucket, reply)]


def the_table_of_the_manual_holds(c):
    with open(os.path.join(os.path.dirname(__file__), '../../docs/reference/levels.md'), encoding='utf-8') as file:
        lines = file.read().split('## On the last node')[1].split('\n#')[0].splitlines()
    rows = [[cell.strip(' `') for cell in line.split('|')[2:-1]] for line in lines if line.startswith('|')][2:]
    claim(len(rows), '>', 10)
    leave_one_node(c)
    checks = [functools.partial(check, c, shlex.split(command), bucket, {'Yes': True, 'No': False}[cell])
              for native, redis, *cells in rows for bucket, cell in zip(COLUMNS, cells, strict=True)
              for check, command in ((check_kvctl, native), (check_redis, redis)) if command]
    equal(sum(together(checks), []), [])


def a_client_that_chooses_only_its_database_fills_and_invalidates_a_cache(c):
    with selected(c, 'cache') as r:
        equal(r.pipeline([['PSETEX', 'page', 900000, 1], ['SET', 'other', 2], ['ROLE']])[2][0], b'master')
        contains(r('INCR', 'views'), '-TRYAGAIN')
        claim(800, '<', int(r('TTL', 'page')[1:]), '<=', 900)
        equal(r.pipeline([['GET', 'page'], ['UNLINK', 'page', 'none'], ['MGET', 'page', 'other']]),
              [b'1', ':1', ['$-1', b'2']])
        expires_at_the_given_time(r)


def a_write_over_its_rate_limit_is_told_so_and_keeps_its_connection(c):
    for choice in 'default', 'strong':
        with selected(c, 'limited') as r:
            replies = r.pipeline([['KV.CONSISTENCY', choice], *[[*ANY, 'SET', 'k', 1]] * 100])
            equal({reply[:24] for reply in replies} - {'+OK'}, {'-TRYAGAIN bucket limited'})
            equal(r('PING'), '+PONG')


def a_handshake_before_select_keeps_its_connection_unless_it_reads_a_strong_key(c):
    """That of StackExchange.Redis 2.8, without and with its tie-breaker."""
    handshake = [words.split() for words in ('CLIENT SETNAME app', 'CLIENT ID', 'CONFIG GET databases',
                                             'INFO replication', 'INFO server', 'CLUSTER NODES', 'ECHO tracer')]
    with connect(c) as r:
        replies = r.pipeline([*handshake, ['SELECT', 'cache'], ['SET', 'page', 1], ['GET', 'page']])
        equal([r('DEL', 'page'), *replies[-4:]], [':1', b'tracer', '+OK', '+OK', b'1'])
        claim(b'role:master', 'in', replies[3])
    with connect(c) as r:
        contains(r('GET', '__Booksleeve_TieBreak'), 'reconnect')
        equal(r.read(), None)


def scan(r, *options):
    cursor, keys = b'0', set()
    while True:
        cursor, page = r('SCAN', cursor, *options)
        keys.update(page)
        if cursor == b'0':
            return keys


def listings_show_what_gets_show(c):
    """With few held writes they use the key index, and with many they do not."""
    with selected(c, 'cache') as r:
        for count in 20, 1000:
            keys = {b'view/%d' % n for n in range(count)}
            equal(set(r.pipeline([['SET', key, 1] for key in keys])), {'+OK'})
            equal((scan(r, 'MATCH', 'view/*'), set(r('KEYS', 'view/*'))), (keys, keys))
            equal((scan(r), set(r('KEYS', '*')), r('DBSIZE')),
                  (keys | {b'other'}, keys | {b'other'}, f':{count + 1}'))
            rows = c.json('scan', '--from', 'view/', '--bucket', 'cache')
            equal([row['key'].encode() for row in rows], sorted(keys))
            r.pipeline([['DEL', key] for key in keys])
            equal((scan(r), r('KEYS', 'view/*'), r('DBSIZE')), ({b'other'}, [], ':1'))


def until_served(r, *commands):
    return wait_for('a quorum', lambda: not str(got := r.pipeline(commands)[-1]).startswith('-TRYAGAIN') and got,
                    PATIENCE)


def strong_commands_come_after_the_writes_that_their_node_holds(c):
    followers = [(0, [['DEL', 'k0']], ':1'), (0, [['INCR', 'k1']], ':6'), (0, [['SET', 'k2', 7, 'KEEPTTL']], '+OK'),
                 (0, [['EVAL', "return redis.call('INCR', 'k3')", 0]], ':6'),
                 (0, [['MULTI'], ['INCR', 'k4'], ['EXISTS', 'old'], ['EXEC']], [':6', ':0']),
                 (0, [['MSET', 'k5', 7, 'k6', 7]], '+OK'), ('cache', [['FLUSHDB']], '+OK')]
    keys = [f'k{i}' for i in range(8)]

    def follow(bucket, commands, reply):
        with selected(c, bucket) as r:
            r('KV.CONSISTENCY', 'eventual')
            equal(until_served(r, *commands), reply)

    with connect(c) as r:
        equal(r.pipeline([[*ANY, 'DEL', 'old'], *([*ANY, 'SET', key, 5] for key in keys)]), [':1'] + ['+OK'] * 8)
        contains(r('EVAL', "return redis.call('GET', 'k3')", 0), '-TRYAGAIN')
    with selected(c, 'cache') as r:  # so many that a flush which does not wait overtakes some
        equal(set(r.pipeline([['SET', n, 1] for n in range(10000)])), {'+OK'})
    together([lambda: c.start('n2'), *(functools.partial(follow, *row) for row in followers)])
    wait_until_serving(c, ['n1', 'n2'])
    for node in 0, 1:
        with connect(c, node) as r:
            equal(r('MGET', *keys), ['$-1', b'6', b'7', b'6', b'6', b'7', b'7', b'5'])
        with selected(c, 'cache', node) as r:
            equal(r('KV.WITH', 'strong', 'GET', 'other'), '$-1')
            equal(r('EVAL', "return #redis.call('KEYS', '*')", 0), ':0')


def a_session_counts_shared_commits_and_large_deletions(_):
    """Both sessions write more keys than they can remember, so one copy is no longer enough for their reads."""
    with Cluster(*sys.argv[1:3]) as c, connect(c) as sharing, connect(c) as deleting, connect(c) as idle:
        for r in sharing, deleting, idle:
            equal(r('KV.CONSISTENCY', 'session'), '+OK')
        for n in range(500):
            equal(sharing.pipeline([['KV.WITH', 'strong', 'SET', n, 1], ['SET', n, 2]]), ['+OK'] * 2)
        equal(deleting('EVAL', "for i = 1, 11000 do redis.call('DEL', 'k' .. i) end return 1", 0), ':1')
        c.kill('n2')
        c.kill('n3')
        equal(idle('GET', 'k11000'), '$-1')
        # Which keys a session forgets depends on the bucket's number, which may be random.
        for r, keys in (sharing, range(500)), (deleting, ['k11000']):
            equal(any(str(r('GET', key)).startswith('-TRYAGAIN') for key in keys), True)


def main(kvctl, kvd):
    c = Cluster(kvctl, kvd)
    c.environment['KVD_SHARDS'] = SEVERAL_SHARDS
    with c:
        for flags in (['cache', '-c', 'eventual', '--acks', 'any'], ['allows', '--acks', 'any'], ['strict'],
                      ['limited', '-c', 'eventual', '--acks', 'any', '--rate', '1'],
                      ['available', '-c', 'available']):
            c.must('bucket', 'create', *flags, '--strong-writes', '--timeout', '30s')
        return run_tests([a_connection_says_what_is_in_force, a_level_that_cannot_apply_is_refused_with_the_reason,
                          with_all_nodes_up_any_gives_the_usual_replies, the_table_of_the_manual_holds,
                          a_client_that_chooses_only_its_database_fills_and_invalidates_a_cache,
                          a_write_over_its_rate_limit_is_told_so_and_keeps_its_connection,
                          a_handshake_before_select_keeps_its_connection_unless_it_reads_a_strong_key,
                          listings_show_what_gets_show,
                          strong_commands_come_after_the_writes_that_their_node_holds,
                          a_session_counts_shared_commits_and_large_deletions], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
