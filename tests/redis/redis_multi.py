# SPDX-License-Identifier: Apache-2.0
"""Consecutive MULTI blocks of a connection share a commit, and each still fails or succeeds alone.

usage: redis_multi.py KVCTL KVD      (TAP on stdout)
"""

import os
import re
import select
import sys
import time
import urllib.request

from helpers.claims import claim
from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.lua import CALL, sha
from helpers.metrics import METRICS_LAG_SECONDS
from helpers.redis_users import login
from helpers.resp import connect, encode
from helpers.users import add_user, enable

SILENCE_SECONDS = 3  # after a failed EXEC, until the node closes a connection that has sent nothing more


def block(*commands):
    return [['MULTI'], *commands, ['EXEC']]


def push(name, item='job'):
    return block(['INCR', f'{name}:count'], ['RPUSH', name, item])


def pushed(count):
    return [f':{count}'] * 2


def code(reply):
    if isinstance(reply, list):
        return [code(one) for one in reply]
    return reply.split()[0] if isinstance(reply, str) else reply


def outcomes(r, parts):
    """Sends all parts at once, and returns the last reply of each."""
    replies = iter(r.pipeline(sum(parts, [])))
    return [code([next(replies) for _ in part][-1]) for part in parts]


def between_pushes(r, name, cases):
    """Each case, a part with its outcome, runs between two blocks that have to succeed."""
    parts, expected = [push(name)], [pushed(1)]
    for count, (part, outcome) in enumerate(cases, 2):
        parts += [part, push(name)]
        expected += [outcome, pushed(count)]
    equal(outcomes(r, parts), expected)


def transactions(c):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with open(os.path.join(c.dir, 'http'), encoding='utf-8') as file:
        page = opener.open(f'http://{file.readline().strip()}/metrics').read().decode()
    return sum(map(int, re.findall(r'kvd_requests_total{op="txn".*} (\d+)', page)))


def transactions_since(c, before):
    """Shards publish their counters at intervals, so the count must have risen and come to rest."""
    first_seen = {}

    def rests():
        count, now = transactions(c), time.monotonic()
        return count > before and now - first_seen.setdefault(count, now) >= METRICS_LAG_SECONDS
    wait_for('the transactions to be counted', rests)
    return max(first_seen) - before


def blocks_share_commits_and_keep_their_order(c):
    for order in 'connection', 'key':
        with connect(c) as r:
            equal(r('KV.ORDER', order), '+OK')
            before = transactions(c)
            equal(r.pipeline(sum((push(order, i) for i in range(400)), [])),
                  sum((['+OK', '+QUEUED', '+QUEUED', pushed(i + 1)] for i in range(400)), []))
            used = transactions_since(c, before)
            claim(0, '<', used, '<=', 100)
            equal(r('LRANGE', order, 0, -1), [b'%d' % i for i in range(400)])


def a_block_that_fails_does_not_fail_its_neighbours(c):
    c.must('bucket', 'create', 'small', '--strong-writes', '--quota', '64KiB')
    extra = ['RPUSH', 'q', 'extra']
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', 'small') == '+OK')
        between_pushes(r, 'q', [
            (block(extra, ['NOSUCH']), '-EXECABORT'),
            (block(extra, ['GET']), '-EXECABORT'),
            (block(['INCR', 'q'], ['INCR', 'other']), ['-WRONGTYPE', ':1']),
            (block(['INCR', 'q:count'], extra, ['SET', 'large', 'x' * 100000]), '-OOM'),
            (block(extra, ['MGET', *range(10001)]), '-EXECABORT'),
            (block(), []),
            ([['EXEC']], '-ERR'),
            ([['MULTI'], extra, ['DISCARD']], '+OK')])


def a_block_with_too_large_replies_fails_alone(c):
    with connect(c) as r:
        equal(r('SET', 'mebibyte', 'x' * (1 << 20)), '+OK')
        between_pushes(r, 'sized', [(block(['INCR', 'sized:count'], *[['GET', 'mebibyte']] * 50), '-TOOLARGE')])
        equal(select.select([r.socket], [], [], SILENCE_SECONDS + 0.5)[0], [])
        equal(r('PING'), '+PONG')


def an_earlier_failure_does_not_spoil_an_open_block(c):
    with connect(c) as r:
        equal(r('SET', 'text', 'x'), '+OK')
        for count, failing in enumerate([['INCR', 'text'], ['EVAL', CALL, 0, 'MSET', 'a', 1, 'b']], 1):
            equal(code(r.pipeline([failing, *push('open')[:-1]])), ['-ERR', '+OK', '+QUEUED', '+QUEUED'])
            equal(r('EXEC'), pushed(count))


def a_watch_guards_only_its_own_block(c):
    with connect(c) as r:
        between_pushes(r, 'watched', [
            ([['WATCH', 'watched'], *block(['INCR', 'guarded'])], [':1']),
            ([['WATCH', 'guarded'], ['INCR', 'guarded'], *push('watched')], '*-1'),
            ([['WATCH', ''], *push('watched')], '-EXECABORT')])


def settings_apply_from_their_place_on(c):
    with connect(c) as r:
        between_pushes(r, 'placed', [
            ([['KV.WITH', 'strong', 'LLEN', 'placed']], ':1'),
            ([['KV.WITH', 'eventual', 'GET', 'none']], '$-1'),
            (block(['KV.WITH', 'eventual', 'GET', 'none']), '-EXECABORT'),
            ([['SELECT', 2], *push('placed'), *push('placed'), ['SELECT', 0]], '+OK'),
            ([*block(['SELECT', 2]), *block(['LLEN', 'placed'], ['SELECT', 0])], [':2', '+OK'])])


def a_block_finds_the_script_that_an_earlier_one_brought(c):
    script = "return redis.call('llen', KEYS[1])"
    by_sha = block(['EVALSHA', sha(script), 1, 'scripted'])
    with connect(c) as r:
        between_pushes(r, 'scripted', [(by_sha, ['-NOSCRIPT']), (block(['EVAL', script, 1, 'scripted']), [':2']),
                                       (by_sha, [':3']), (by_sha, [':4'])])


def a_block_follows_other_keys_even_if_the_order_is_relaxed(c):
    with connect(c) as r, connect(c, 1) as observer:
        equal(r('KV.ORDER', 'key'), '+OK')
        parts = [block(['INCR', 'first']), block(['INCR', 'second'])] * 2000
        r.socket.sendall(b''.join(encode(*words) for part in parts for words in part))

        def is_done():
            first, second = (0 if n == '$-1' else int(n) for n in observer('MGET', 'first', 'second'))
            if first - second not in (0, 1):  # wait_for would take an AssertionError for "not yet"
                raise RuntimeError(f'first is {first}, but second is {second}')
            return second == 2000
        wait_for('the last block', is_done, 120)


def a_block_over_the_rate_limit_changes_nothing(c):
    c.must('bucket', 'create', 'slow', '--strong-writes', '--rate', '6')
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', 'slow') == '+OK')
        done = [one for one in outcomes(r, [push('q')] * 200) if one != '-TRYAGAIN']
        claim(0, '<', len(done), '<', 200)
        equal(done, [pushed(i + 1) for i in range(len(done))])
        wait_for('the length', lambda: r('LLEN', 'q') == f':{len(done)}')


def a_denied_block_fails_alone(c):
    add_user(c, 'app', 'readwrite', 'redis')
    enable(c)
    with login(c, 'app') as r:
        wait_for('the grants', lambda: code(r('GET', 'b/1')) == '-NOPERM')
        between_pushes(r, 'a/q', [(block(['INCR', 'a/q:count'], ['SET', 'b/1', 1]), '-NOPERM')])


TESTS = [blocks_share_commits_and_keep_their_order,
         a_block_that_fails_does_not_fail_its_neighbours,
         a_block_with_too_large_replies_fails_alone,
         an_earlier_failure_does_not_spoil_an_open_block,
         a_watch_guards_only_its_own_block,
         settings_apply_from_their_place_on,
         a_block_finds_the_script_that_an_earlier_one_brought,
         a_block_follows_other_keys_even_if_the_order_is_relaxed,
         a_block_over_the_rate_limit_changes_nothing,
         a_denied_block_fails_alone]

if __name__ == '__main__':
    with Cluster(*sys.argv[1:]) as cluster:
        with connect(cluster) as link:
            wait_for('transactions', lambda: link('MSET', 'a', 1, 'b', 2) == '+OK')
        sys.exit(run_tests(TESTS, cluster))
