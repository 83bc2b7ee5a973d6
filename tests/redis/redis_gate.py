# SPDX-License-Identifier: Apache-2.0
"""A command meets the same guards alone, in a pipeline, in MULTI and in a script; users share the script cache.

usage: redis_gate.py KVCTL KVD      (TAP on stdout)
"""

import sys
import time

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.lua import CALL, sha
from helpers.redis_users import login
from helpers.resp import connect, together
from helpers.users import add_user, enable


def in_multi(r, *commands):
    return r.pipeline([['MULTI'], *commands, ['EXEC']])[-1]


def scripts_that_cannot_be_replayed_serve_many_clients_on_one_key(c):
    """The order of pairs() depends on addresses."""
    script = """local t = {}; for i = 1, 3 do t[{n = i}] = true end
                for k in pairs(t) do redis.call('hincrby', KEYS[1], k.n, 1) end; return 1"""

    def client(key):
        with connect(c) as r:
            return [r('EVAL', script, 1, key) for _ in range(5)]
    equal(client('calm'), [':1'] * 5)
    equal(set(sum(together([lambda: client('crowded')] * 150 + [lambda: client('calm')]), [])), {':1'})
    with connect(c) as r:
        equal(r('HVALS', 'crowded'), [b'750'] * 3)


def a_check_runs_nothing(c):
    script = """redis.acl_check_cmd('select', '1'); redis.acl_check_cmd('set', 'checked', 'x')
                return redis.call('set', KEYS[1], 'x')"""
    with connect(c) as r:
        equal(r.pipeline([['EVAL', script, 1, 'k'], ['MGET', 'k', 'checked'], ['SELECT', 1], ['GET', 'k']]),
              ['+OK', [b'x', '$-1'], '+OK', '$-1'])


def a_script_may_call_info(c):
    with connect(c) as r:
        for section in [], ['server']:
            contains(str(r('EVAL', CALL, 0, 'INFO', *section)), 'arch_bits:')


def the_rate_limit_of_a_bucket_holds_on_every_path(c):
    rate = 5
    selects = "redis.call('select', ARGV[1]); return redis.call('incr', 'n')"
    paths = {'alone': lambda r: r('INCR', 'n'),
             'pipelined': lambda r: r.pipeline([['INCR', 'n']] * 3),
             'queued': lambda r: in_multi(r, ['INCR', 'n']),
             'scripted': lambda r: r('EVAL', CALL, 0, 'INCR', 'n'),
             'selected': lambda r: r('EVAL', selects, 0, 'selected')}
    for name, send in paths.items():
        c.must('bucket', 'create', name, '--strong-writes', '--rate', str(rate))
        with connect(c) as r:
            wait_for('the bucket', lambda name=name, r=r: r('SELECT', name) == '+OK')
            equal(r('SELECT', 0 if name == 'selected' else name), '+OK')
            began = time.monotonic()
            done = str([send(r) for _ in range(100)]).count("':")
            claim((name, 0), '<', (name, done), '<=', (name, rate * (time.monotonic() - began + 3)))


def a_denied_command_fails_alone(c):
    add_user(c, 'app', 'readwrite', 'redis')
    add_user(c, 'guest')
    enable(c)
    with login(c, 'app') as r, login(c, 'root') as root:
        replies = r.pipeline([['SET', 'a/1', 1], ['SET', 'b/1', 1], ['INCR', 'a/1'], ['GET', 'k'],
                              ['MSET', 'a/1', 9, 'b/1', 9], ['EVAL', CALL, 0, 'GET', 'k'], ['INCR', 'a/1']])
        equal([reply.split()[0] for reply in replies], ['+OK', '-NOPERM', ':2', *['-NOPERM'] * 3, ':3'])
        equal(root('MGET', 'a/1', 'b/1'), [b'3', '$-1'])


def no_user_evicts_the_scripts_of_another_on_any_node(c):
    def large(i):
        return f'return {i} --' + 'x' * 1000000
    c.must('config', 'set', 'limits.memory', '64MiB')
    with login(c, 'app') as app, login(c, 'guest') as guest:
        equal(guest('SCRIPT', 'LOAD', 'return "both"'), sha('return "both"'))
        kept = [app('SCRIPT', 'LOAD', script) for script in ('return "both"', 'return "own"')]
        equal(app('EVAL', 'return 7', 0), ':7')
        for i in range(0, 36, 3):
            equal([guest('SCRIPT', 'LOAD', large(i)), in_multi(guest, ['SCRIPT', 'LOAD', large(i + 1)]),
                   guest('EVAL', large(i + 2), 0)], [sha(large(i)), [sha(large(i + 1))], f':{i + 2}'])
        kept.append(app('SCRIPT', 'LOAD', large(99)))
        contains(app('SCRIPT', 'LOAD', large(0) * 9), 'limits.memory')
        equal(app('EVALSHA', sha('return 7'), 0), ':7')
    for node in range(3):
        with login(c, 'app', node) as r:  # inside MULTI, a node asks no other
            wait_for(f'the scripts on node {node}', lambda r=r: in_multi(
                r, ['SCRIPT', 'EXISTS', *kept, sha(large(0))]) == [[':1', ':1', ':1', ':0']])


def loading_a_script_counts_towards_the_rate_limit(c):
    c.must('user', 'set', 'guest', '--rate', '1')
    with login(c, 'guest') as r, login(c, 'root') as root:
        wait_for('the limit', lambda: '-TRYAGAIN' in str(r('SCRIPT', 'LOAD', 'return 1')))
        scripts = [f'return {i} + 1' for i in range(90)]
        began = time.monotonic()
        for i in range(0, len(scripts), 3):
            r('SCRIPT', 'LOAD', scripts[i])
            in_multi(r, ['SCRIPT', 'LOAD', scripts[i + 1]])
            in_multi(r, ['SCRIPT', 'LOAD', scripts[i + 2]], ['EVALSHA', sha(scripts[i + 2]), 0])
        allowed = time.monotonic() - began + 3
        claim(root('SCRIPT', 'EXISTS', *map(sha, scripts)).count(':1'), '<=', allowed)


TESTS = [scripts_that_cannot_be_replayed_serve_many_clients_on_one_key,
         a_check_runs_nothing,
         a_script_may_call_info,
         the_rate_limit_of_a_bucket_holds_on_every_path,
         a_denied_command_fails_alone,
         no_user_evicts_the_scripts_of_another_on_any_node,
         loading_a_script_counts_towards_the_rate_limit]


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
