# SPDX-License-Identifier: Apache-2.0
"""Scripts on three nodes with two shards each: transactions, the cache, hot keys, faults and guards.

usage: redis_scripts.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import itertools
import socket
import struct
import sys
import threading

from helpers.audit_log import logged
from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.lua import CALL, COUNT, SPIN, UNLOCK, sha
from helpers.resp import Connection, addresses, connect, encode, together
from helpers.users import add_user, enable


def a_script_sees_its_writes_and_uses_keys_that_it_did_not_declare(c):
    script = """redis.call('set', KEYS[1], 'v', 'px', 500000); redis.call('rename', KEYS[1], 'other')
                redis.call('hset', 'hash', 'f', redis.call('append', 'other', '!'))
                redis.call('set', 'gone', 1); redis.call('del', 'gone')
                return {redis.call('mget', KEYS[1], 'other'), redis.call('pttl', 'other')}"""
    with connect(c) as r, connect(c, 1) as other:
        equal(r('EVAL', script, 1, 'declared'), [['$-1', b'v!'], ':500000'])
        equal(other.pipeline([['GET', 'other'], ['HGETALL', 'hash'], ['EXISTS', 'declared', 'gone']]),
              [b'v!', [b'f', b'2'], ':0'])
        claim(0, '<', int(other('PTTL', 'other')[1:]), '<=', 500000)
        equal([r('EVAL', CALL, 0, 'EXPIRE', 'hash', 1000), other('TYPE', 'hash')], [':1', '+hash'])
        equal(r('EVAL', CALL, 0, 'HSET', 'hash', 'g', 1), ':1')
        claim(int(other('TTL', 'hash')[1:]), '>', 0)
        contains(r('EVAL', CALL, 0, 'GET', 'hash'), '-WRONGTYPE')


def writes_before_an_error_stay_and_those_of_a_stopped_script_do_not(c):
    with connect(c) as r:
        contains(r('EVAL', "redis.call('set', 'early', 'x'); redis.call('incr', 'early')", 0), '-ERR value is not')
        greedy = "redis.call('set', 'early', 'y'); local s = 'x'; while true do s = s .. s end"
        contains(r('EVAL', greedy, 0), '-OOM')
        equal(r('GET', 'early'), b'x')


def a_loop_over_many_keys_gets_the_replies_that_single_commands_would(c):
    keys = [f'loop{n}' for n in range(1500)]
    loop = """local all = {}
              for i = 2, #KEYS do
                  all[#all + 1] = redis.pcall('get', KEYS[i])
                  if i == tonumber(ARGV[1]) then redis.call(unpack(ARGV, 2)) end
              end
              return all"""
    with connect(c) as r:
        r('MSET', *[word for n, key in enumerate(keys) if n % 7 for word in (key, n)])
        r.pipeline([['HSET', 'loop70', 'f', 'v'], ['SET', 'loop90', 'x' * 20000]])
        for at, *command in (0, 'PING'), (50, 'SET', 'loop51', 'new'), (1200, 'DEL', 'loop1201'), (40, 'GET', 'a'):
            equal(r('EVAL', loop, len(keys), *keys, at, *command), r.pipeline([['GET', key] for key in keys[1:]]))
        for key in keys[1100:1110]:
            r('SETRANGE', key, 7 << 20, 'x')
        equal(r('EVAL', "for i = 1, 1050 do redis.pcall('get', KEYS[i]) end", len(keys), *keys), '$-1')
        r.pipeline([['DEL', key] for key in keys[1100:1110]])
        fields = "local n = 0; for i = 1, 99 do n = n + #redis.call('getrange', KEYS[i], 0, i % 2) end; return n"
        sizes = [len(r('GETRANGE', key, 0, i % 2)) for i, key in enumerate(keys[100:199], 1)]
        equal(r('EVAL', fields, 99, *keys[100:199]), f':{sum(sizes)}')


def time_stands_still(c):
    script = f"""local before = redis.call('time'); redis.call('set', KEYS[1], 1, 'px', 1); {SPIN}
                 local after = redis.call('time')
                 return {{redis.call('incr', KEYS[1]), redis.call('pttl', KEYS[1]), after[2] - before[2]}}"""
    with connect(c) as r:
        equal(r('EVAL', script, 1, 'brief', 3000000), [':2', ':1', ':0'])
        wait_for('the expiry', lambda: r('EXISTS', 'brief') == ':0')
        equal(r('EVAL', COUNT, 1, 'brief'), ':1')


def the_longest_ttl_can_be_set_and_kept(c):
    """Its end lies beyond the last time of expiry that a request can name."""
    ttl = 2 ** 47 - 1
    with connect(c) as r:
        for key in [f'lasting{i}' for i in range(8)]:  # on both shards
            equal([r('EVAL', CALL, 0, 'SET', key, 1, 'PX', ttl), r('PEXPIRE', key, ttl)], ['+OK', ':1'])
            equal([r('EVAL', CALL, 0, 'INCR', key), r('PEXPIRE', key, ttl)], [':2', ':1'])
        equal([r('EVAL', CALL, 0, 'RENAME', key, 'last'), r('PEXPIRETIME', 'last')], ['+OK', f':{2 ** 47}'])


def select_lasts_until_the_script_ends(c):
    c.must('bucket', 'create', 'second', '--number', '22', '--strong-writes', '--ttl', '1h')
    script = """redis.call('set', 'here', 0); redis.call('select', 22); redis.call('mset', 'here', 22, 'kept', 1)
                redis.call('persist', 'kept'); return redis.call('ttl', 'here')"""
    with connect(c) as r:
        wait_for('the bucket', lambda: r('EVAL', script, 0) == ':3600')
        equal([r('GET', 'here'), r('SELECT', 22), r('GET', 'here'), r('TTL', 'kept')], [b'0', '+OK', b'22', ':-1'])


def a_numbered_database_needs_no_setup(c):
    with connect(c) as r:
        equal([r('SELECT', 1), r('SET', 'first', 1)], ['+OK'] * 2)
        equal([r('EVAL', CALL, 0, 'RENAME', 'first', 'second'), r('GET', 'second')], ['+OK', b'1'])


def what_cannot_be_part_of_a_transaction_is_refused(c):
    with connect(c) as r:
        for words, error in [('DBSIZE', '-UNSUPPORTED'), ('FLUSHDB', '-UNSUPPORTED'), ('MULTI', 'not allowed from'),
                             ('EVAL 1 0', 'not allowed from'), ('NOTHING', 'Unknown command'),
                             ('LCS a b', '-UNSUPPORTED'), ('GET', 'Wrong number of args')]:
            contains(r('EVAL', CALL, 0, *words.split()), error)
        contains(r('EVAL', CALL, 1, '', 'GET', ''), 'a key must have 1 to')
        contains(r('EVAL_RO', CALL, 0, 'SET', 'k', 1), 'Write commands are not allowed')
        contains(r('EVAL', "for i = 0, 10000 do redis.call('set', 'many' .. i, 1) end", 0), '-TOOLARGE')
        equal(r('EXISTS', 'many0'), ':0')


def a_pipeline_keeps_its_order(c):
    sometimes = "return redis.call('append', ARGV[1] or KEYS[1], 's')"
    with connect(c) as r:
        for i in range(3):  # the script is new, then known to keep to its keys, then known not to
            r('DEL', 'order', 'elsewhere')
            pair = [['APPEND', 'order', 'a'], ['EVAL', sometimes, 1, 'order']]
            stray = [['APPEND', 'elsewhere', 'a']] * 20 + [['EVAL', sometimes, 1, 'unused', 'elsewhere']]
            equal(r.pipeline(pair * 10), [f':{n + 1}' for n in range(20)])
            if i > 0:
                equal(r.pipeline(stray)[-1], ':21')
        equal(r.pipeline([['EVAL', sometimes, 1, 'unused', 'elsewhere'], ['STRLEN', 'elsewhere']]), [':22'] * 2)
        equal(r.pipeline([['EVAL', CALL, 2, 'twice', 'twice', 'INCR', 'twice']] * 3), [':1', ':2', ':3'])


def scripts_run_inside_multi_and_watch_guards_them(c):
    body = [['SET', 'm', 1], ['SCRIPT', 'LOAD', COUNT + ' -- m'], ['EVALSHA', sha(COUNT + ' -- m'), 1, 'm'],
            ['PING'], ['EVALSHA', '0' * 40, 0], ['EVAL', 'error("no")', 0], ['INCR', 'm']]
    with connect(c) as r, connect(c, 1) as other:
        equal(r('WATCH', 'watched'), '+OK')
        replies = r.pipeline([['MULTI'], *body, ['EXEC']])[-1]
        equal([reply[:9] for reply in replies],
              ['+OK', sha(COUNT + ' -- m')[:9], ':2', '+PONG', '-NOSCRIPT', '-ERR user', ':3'])
        equal([r('WATCH', 'watched'), other('SET', 'watched', 1)], ['+OK'] * 2)
        equal([r.pipeline([['MULTI'], *body, ['EXEC']])[-1], r('GET', 'm')], ['*-1', b'3'])


def each_command_of_a_block_sees_what_the_earlier_ones_did_to_the_cache(c):
    lacking = '-NOSCRIPT No matching script. Please use EVAL.'
    with connect(c) as r:
        r('SET', 'watched', 1)
        for number, order in enumerate(itertools.product(['eval', 'sha', 'load', 'exists', 'flush'], repeat=3)):
            script, cached, commands, replies = f'return {number} -- ordered', False, [], []
            for name in *order, 'sha':
                cached = name in ('eval', 'load') or (cached and name != 'flush')
                command, reply = {'eval': (['EVAL', script, 0], f':{number}'),
                                  'sha': (['EVALSHA', sha(script).upper(), 0], f':{number}' if cached else lacking),
                                  'load': (['SCRIPT', 'LOAD', script], sha(script)),
                                  'exists': (['SCRIPT', 'EXISTS', sha(script)], [f':{int(cached)}']),
                                  'flush': (['SCRIPT', 'FLUSH'], '+OK')}[name]
                commands.append(command)
                replies.append(reply)
            got = r.pipeline([['MULTI'], *commands[:-1], ['EXEC'], commands[-1]])
            equal((order, [*got[-2], got[-1]]), (order, replies))
            equal((order, r.pipeline([['SCRIPT', 'FLUSH'], *commands])[1:]), (order, replies))
        equal(r.pipeline([['WATCH', 'watched'], ['INCR', 'watched'], ['MULTI'], ['EVAL', 'return -1', 0],
                          ['SCRIPT', 'FLUSH'], ['EXEC'], ['EVALSHA', sha('return -1'), 0]])[-2:], ['*-1', ':-1'])


def a_message_is_sent_once_and_after_the_commit(c):
    script = "local n = redis.call('incr', KEYS[1]); redis.call('publish', 'counted', n); return n"

    def count(node):
        with connect(c, node) as r:
            return [r('EVAL', script, 1, 'published') for _ in range(15)]
    with connect(c, 2) as listener, connect(c) as r:
        listener('SUBSCRIBE', 'counted')
        together([lambda node=node: count(node) for node in range(3)])
        equal(sorted(int(listener.read()[2]) for _ in range(45)), list(range(1, 46)))
        equal([r('WATCH', 'published'), r('INCR', 'published')], ['+OK', ':46'])
        equal(r.pipeline([['MULTI'], ['EVAL', script, 1, 'published'], ['EXEC']])[-1], '*-1')
        r.pipeline([['MULTI'], ['EVAL', script, 1, 'published'], ['PUBLISH', 'counted', 'last'], ['EXEC']])
        equal([listener.read()[2], listener.read()[2]], [b'47', b'last'])


def a_script_of_one_node_runs_on_all_and_is_flushed_from_all(c):
    with connect(c) as first, connect(c, 1) as second, connect(c, 2) as third:
        equal([first('EVAL', 'return 41', 0), second('EVALSHA', sha('return 41').upper(), 0)], [':41'] * 2)
        equal(third('SCRIPT', 'EXISTS', '1' * 40, sha('return 41'), 'short'), [':0', ':1', ':0'])
        contains(first('SCRIPT', 'LOAD', 'return ('), '-ERR Error compiling')
        contains(first('EVAL', 'return (', 0), '-ERR Error compiling')
        equal(second('SCRIPT', 'FLUSH'), '+OK')
        contains(third('INFO', 'memory').decode(), 'number_of_cached_scripts:0')
        for script in 'return 41', 'return (':
            contains(first('EVALSHA', sha(script), 0), '-NOSCRIPT')


def generated_scripts_do_not_displace_loaded_ones(c):
    def large(i):
        return f'return {i} --' + 'x' * 7000000
    with connect(c) as r:
        loaded = r('SCRIPT', 'LOAD', 'return "loaded"')
        equal([r('EVAL', large(i), 0) for i in range(11)], [f':{i}' for i in range(11)])
        equal(r.pipeline([['MULTI'], ['SCRIPT', 'EXISTS', loaded, sha(large(0)), sha(large(10))], ['EXEC']])[-1],
              [[':1', ':0', ':1']])
        r('SCRIPT', 'FLUSH')


def every_node_gets_its_turn_on_a_hot_key(c):
    """Node 0 writes the key, with scripts and plain increments, many times while one script of a rival runs."""
    done = threading.Event()

    def hog(*command):
        with connect(c) as r:
            replies = []
            while not done.is_set():
                replies.append(r(*command))
            return replies

    def rival(node):
        with connect(c, node) as r:
            return [r('EVAL', f'{SPIN}; {COUNT}', 1, 'hot', 5000000) for _ in range(3)]

    def rivals():
        try:
            return sum(together([lambda node=node: rival(node) for node in (1, 2)]), [])
        finally:
            done.set()
    hogs = [lambda: hog('EVAL', COUNT, 1, 'hot')] * 6 + [lambda: hog('INCR', 'hot')] * 2
    replies = sum(together([rivals, *hogs]), [])
    equal(set(replies), {f':{n + 1}' for n in range(len(replies))})


def scripts_that_share_a_commit_stay_apart_when_one_takes_another_branch(c):
    """Every seventh run has more commands, and would see the increment of a run that had overtaken it."""
    script = """local n = redis.call('incr', KEYS[1])
                if n % 7 == 0 then return redis.call('incrby', KEYS[1], 0) end; return n"""
    with contextlib.ExitStack() as stack:
        clients, replies = [stack.enter_context(connect(c)) for _ in range(24)], []
        for _ in range(25):
            for r in clients:
                r.socket.sendall(encode('EVAL', script, 1, 'branching'))
            replies += [r.read() for r in clients]
    equal(set(replies), {f':{n + 1}' for n in range(600)})


def a_script_that_loops_delays_nobody_on_its_key_and_can_be_killed(c):
    with connect(c) as looping, contextlib.ExitStack() as stack:
        others = [stack.enter_context(connect(c)) for _ in range(2)]  # one for each shard
        contains(others[0]('SCRIPT', 'KILL'), '-NOTBUSY')
        looping.socket.sendall(encode('EVAL', "redis.call('set', KEYS[1], 100); while true do end", 1, 'shared'))
        equal([r('EVAL', COUNT, 1, 'shared') for r in others], [':1', ':2'])
        wait_for('a slow script', lambda: others[1]('SCRIPT', 'KILL') == '+OK')
        equal([looping.read(), looping('GET', 'shared')], ['-ERR Script killed by user with SCRIPT KILL...', b'2'])


def many_short_scripts_in_one_multi_count_as_one_slow_script(c):
    count = 3000
    with connect(c) as slow, connect(c) as other:
        equal(slow('MULTI'), '+OK')
        slow.socket.sendall(encode('EVAL', SPIN + '; ' + COUNT, 1, 'many', 2000000) * count)
        equal({slow.read() for _ in range(count)}, {'+QUEUED'})
        slow.socket.sendall(encode('EXEC'))
        wait_for('a slow script', lambda: other('SCRIPT', 'KILL') == '+OK')
        contains(slow.read(), 'killed by user')
        equal(other('EVAL', COUNT, 1, 'many'), ':1')


def clients_that_go_away_harm_nobody_who_shares_their_commit(c):
    def leave():
        for _ in range(40):
            with connect(c) as r:
                r.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))  # so it is reset
                r.socket.sendall(encode('EVAL', COUNT, 1, 'left') * 2)
        return []

    def stay():
        with connect(c) as r:
            return [int(r('EVAL', COUNT, 1, 'left')[1:]) for _ in range(40)]
    counts = sum(together([leave, leave, stay, stay, stay]), [])
    equal(len(set(counts)), 120)


def a_script_does_not_get_the_refusal_of_a_client_that_has_gone(c):
    """The node notices the reset when it replies to the MSET, which is about when the script commits."""
    c.must('bucket', 'create', 'tight', '--strong-writes', '--quota', '64KiB')
    grow = "redis.call('incr', KEYS[1]); redis.call('set', KEYS[2], string.rep('x', 100000))"
    done = threading.Event()

    def leave():
        try:
            for i in range(200):
                with connect(c) as r:
                    wait_for('the bucket', lambda r=r: r('SELECT', 'tight') == '+OK')
                    r.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
                    r.socket.sendall(encode('MSET', 'a', i, 'b', i) + encode('EVAL', grow, 2, 'n', 'large'))
        finally:
            done.set()

    def stay():
        with connect(c) as r:
            wait_for('the bucket', lambda: r('SELECT', 'tight') == '+OK')
            return {r('EVAL', COUNT, 1, 'n')[:4].rstrip('0123456789') for _ in iter(done.is_set, True)}
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', 'tight') == '+OK')
        contains(r('EVAL', grow, 2, 'n', 'large'), '-OOM')
    equal(together([leave, stay])[1] - {':'}, set())


def a_quota_refuses_only_the_script_that_passes_it(c):
    c.must('bucket', 'create', 'small', '--strong-writes', '--quota', '64KiB')

    def run(*command):
        with connect(c) as r:
            wait_for('the bucket', lambda: r('SELECT', 'small') == '+OK')
            return {r(*command)[:4].rstrip('0123456789') for _ in range(15)}
    grow = "redis.call('incr', KEYS[1]); redis.call('set', 'large', string.rep('x', 100000))"
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', 'small') == '+OK')
        equal(together([lambda: run('EVAL', grow, 1, 'n')] * 2 + [lambda: run('EVAL', COUNT, 1, 'n')] * 4),
              [{'-OOM'}] * 2 + [{':'}] * 4)
        equal(r('GET', 'n'), b'60')


def a_fence_survives_a_script(c):
    with connect(c) as r:
        c.must('put', 'fenced', '1', '--bucket', 'redis', '--fence', '7')
        equal([r('EVAL', COUNT, 1, 'fenced'), r('EVAL', CALL, 0, 'MSET', 'fenced', 3, 'open', 3)], [':2', '+OK'])
        contains(c.run('put', 'fenced', '0', '--bucket', 'redis', '--fence', '6')[2], 'fencing token')


def locks_hold_and_scripts_count_once_while_their_node_is_killed(c):
    """A holder of the lock reads and writes a counter with plain commands, so two holders would lose an update."""
    progress, done, killed = threading.Semaphore(0), threading.Event(), addresses(c)[2]
    with connect(c, 2) as r:
        unlock, count = (r('SCRIPT', 'LOAD', script + ' -- survives') for script in (UNLOCK, COUNT))

    def hold(node, name):
        held = 0
        with connect(c, node) as r:
            while not done.is_set():
                if r('SET', 'lock', name, 'NX') != '+OK':
                    equal(r('EVALSHA', unlock, 1, 'lock', name), ':0')
                    continue
                value = r('GET', 'guarded')
                equal(r('SET', 'guarded', (0 if value == '$-1' else int(value)) + 1), '+OK')
                equal(r('EVALSHA', unlock, 1, 'lock', name), ':1')
                held += 1
                progress.release()
        return held

    def tally(address, script):
        replies = []
        with contextlib.suppress(ConnectionError), Connection(address) as r:
            while not done.is_set() and None not in replies[-1:]:
                replies.append(r(*script, 1, 'once'))
        return [int(reply[1:]) for reply in replies if reply]

    def fault():
        try:
            for step in lambda: c.kill('n3'), done.set:
                while progress.acquire(blocking=False):
                    continue
                equal(all(progress.acquire(timeout=60) for _ in range(10)), True)
                step()
        finally:
            done.set()
    results = together([fault, lambda: hold(0, 'a'), lambda: hold(1, 'b'), lambda: tally(killed, ['EVAL', COUNT])] +
                       [lambda node=node: tally(addresses(c)[node], ['EVAL', COUNT]) for node in (0, 1)])
    counts = sum(results[3:], [])
    with connect(c) as r:
        equal(int(r('GET', 'guarded')), results[1] + results[2])
        equal(len(set(counts)), len(counts))
        claim(int(r('GET', 'once')) - len(counts), 'in', (0, 1))
        equal(r('EVALSHA', count, 1, 'first use'), ':1')
    c.start('n3')
    with connect(c, 2) as r:
        wait_for('the script from a peer', lambda: r('EVALSHA', count, 1, 'first use') == ':2')


def each_command_needs_its_grant_and_counts_towards_the_rate_limit(c):
    add_user(c, 'reader', 'read', 'redis')
    add_user(c, 'writer', 'write', 'redis')
    enable(c)
    with connect(c) as reader, connect(c) as writer, connect(c) as root:
        for name, r in ('reader', reader), ('writer', writer), ('root', root):
            wait_for('the login', lambda name=name, r=r: r('AUTH', name, f'{name} secret') == '+OK')
        equal(writer('EVAL', CALL, 1, 'a/k', 'SET', 'a/k', 5), '+OK')
        equal(reader('EVAL', CALL, 0, 'GET', 'a/k'), b'5')
        for r, denied in [(writer, 'GET a/k'), (writer, 'INCR a/k'), (writer, 'MSET a/k 1 b/k 1'),
                          (writer, 'PUBLISH b/c 1'), (reader, 'DEL a/k'), (reader, 'GET b/k')]:
            contains(f'{denied} {r("EVAL", CALL, 1, "a/k", *denied.split())}', '-NOPERM')
        logged(c, 'access', event='denied', user='reader', key='b/k')
        keys = [f'a/{n}' for n in range(30)] + ['b/k']
        first = "for i = 1, ARGV[1] do redis.call('get', KEYS[i]) end"
        equal(reader('EVAL', first, len(keys), *keys, 30), '$-1')
        contains(reader('EVAL', first, len(keys), *keys, 31), '-NOPERM')
        check = "return {redis.acl_check_cmd('get', 'a/k'), redis.acl_check_cmd('set', 'a/k', 1)}"
        equal(reader('EVAL', check, 0), [':1', '$-1'])
        replies = writer.pipeline([['MULTI'], ['EVAL', CALL, 0, 'SET', 'a/k', 6], ['GET', 'a/k'], ['EXEC']])
        contains(replies[-1], '-NOPERM')
        contains(reader('SCRIPT', 'FLUSH'), '-NOPERM')
        equal([root('GET', 'a/k'), root('SCRIPT', 'FLUSH')], [b'5', '+OK'])
        logged(c, 'admin', action='script.flush', user='root')
        c.must('user', 'set', 'reader', '--rate', '1')
        wait_for('the limit', lambda: '-TRYAGAIN' in str(reader('EVAL', 'return 1', 0)))
        many = "for i = 1, 500 do redis.call('get', 'a/k') end; return 1"
        wait_for('a token', lambda: reader('EVAL', many, 0) == ':1')
        claim(int(reader('EVAL', 'return 1', 0).split()[-2]), '>', 100000)  # retry in so many ms


TESTS = [a_script_sees_its_writes_and_uses_keys_that_it_did_not_declare,
         writes_before_an_error_stay_and_those_of_a_stopped_script_do_not,
         a_loop_over_many_keys_gets_the_replies_that_single_commands_would,
         time_stands_still,
         the_longest_ttl_can_be_set_and_kept,
         select_lasts_until_the_script_ends,
         a_numbered_database_needs_no_setup,
         what_cannot_be_part_of_a_transaction_is_refused,
         a_pipeline_keeps_its_order,
         scripts_run_inside_multi_and_watch_guards_them,
         a_message_is_sent_once_and_after_the_commit,
         each_command_of_a_block_sees_what_the_earlier_ones_did_to_the_cache,
         a_script_of_one_node_runs_on_all_and_is_flushed_from_all,
         generated_scripts_do_not_displace_loaded_ones,
         every_node_gets_its_turn_on_a_hot_key,
         scripts_that_share_a_commit_stay_apart_when_one_takes_another_branch,
         a_script_that_loops_delays_nobody_on_its_key_and_can_be_killed,
         many_short_scripts_in_one_multi_count_as_one_slow_script,
         clients_that_go_away_harm_nobody_who_shares_their_commit,
         a_script_does_not_get_the_refusal_of_a_client_that_has_gone,
         a_quota_refuses_only_the_script_that_passes_it,
         a_fence_survives_a_script,
         locks_hold_and_scripts_count_once_while_their_node_is_killed,
         each_command_needs_its_grant_and_counts_towards_the_rate_limit]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_SHARDS'] = SEVERAL_SHARDS
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
