# SPDX-License-Identifier: Apache-2.0
"""Transactions through kvctl and the Redis port of three nodes.

usage: txn.py KVCTL KVD      (TAP on stdout)
"""

import base64
import concurrent.futures
import contextlib
import gzip
import json
import os
import random
import struct
import sys
import urllib.request

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses


def txn(c, then, conditions=(), bucket='bank', code=0):
    document = json.dumps({'bucket': bucket, 'if': conditions, 'then': then}).encode()
    got, out, talk = c.run('txn', '-', '-o', 'json', '--timeout', '30s', stdin=document)
    equal((got, talk if got != code else ''), (code, ''))
    return {**json.loads(out or '{}'), 'talk': talk}


def op(name, key, **fields):
    return {'op': name, 'key': key, **fields}


def values(c, *keys):
    return [result.get('value') for result in txn(c, [op('get', key) for key in keys])['results']]


def connect(c, node=0):
    return Connection(addresses(c)[node])


def metric(c, name):
    """Its value on the first node."""
    with open(os.path.join(c.dir, 'http'), encoding='utf-8') as file:
        node = file.read().split()[0]
    with urllib.request.urlopen(f'http://{node}/metrics', timeout=20) as answer:
        return next(float(line.split()[1]) for line in answer if line.startswith(f'{name} '.encode()))


def transaction_records_are_not_counted_as_keys(c):
    for _ in range(5):
        txn(c, [op('incr', 'counted')])
    wait_for('one key', lambda: metric(c, 'kvd_keys') == 1, 10)


def watched_keys_count_towards_the_memory_limit(c):
    keys = [f'{i:01000}' for i in range(100)]
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(connect(c)) for _ in range(10)]
        for r in connections:
            equal([r('SELECT', 'bank'), *(r('WATCH', *keys[i::10]) for i in range(10))], ['+OK'] * 11)
        wait_for('the charge', lambda: metric(c, 'kvd_inflight_bytes') >= 10**6, 10)
        equal({r('UNWATCH') for r in connections}, {'+OK'})
        wait_for('its return', lambda: metric(c, 'kvd_inflight_bytes') < 10**6)


def exec_applies_nothing_after_a_refused_watch(c):
    with connect(c) as r:
        transaction = [['MULTI'], ['INCR', 'guarded'], ['EXEC']]
        replies = r.pipeline([['SELECT', 'bank'], ['WATCH', 'guarded', ''], *transaction, *transaction])
        contains(replies[1], '-ERR a key must have')
        contains(replies[4], '-EXECABORT')
        equal(replies[7], [':1'])


def a_pipeline_waits_whole_for_the_catalog_after_a_restart(c):
    def answers():
        with connect(c) as r:
            return r('PING')

    for node in 'n1', 'n2', 'n3':
        c.kill(node)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        started = pool.submit(c.start, 'n1')  # alone, it waits for the others before it trusts its catalog
        wait_for('the port', answers)
        with connect(c) as r:
            replies = r.pipeline([['SELECT', 'bank'], ['MULTI'], ['DECRBY', 'from', 5], ['INCRBY', 'to', 5]])
            started.result()
            for node in 'n2', 'n3':
                c.start(node)
            equal(replies, ['+OK', '+OK', '+QUEUED', '+QUEUED'])
            wait_for('health', lambda: c.json('status', codes=(0, 1))['state'] == 'healthy', 60)
            equal(r('EXEC'), [':-5', ':5'])


def state_of(c, bucket):
    return next(row['state'] for row in c.json('bucket', 'ls') if row['name'] == bucket)


def a_bucket_has_no_transactions_until_a_node_that_missed_it_is_back(c):
    c.kill('n3')
    code, _, talk = c.run('bucket', 'create', 'late', '--strong-writes', '--number', '88')
    equal(code, 0)
    contains(talk, 'cannot write in bucket late until')
    c.must('put', 'strong', '1', '--bucket', 'late')
    document = json.dumps([op('incr', 'strong')])
    wait_for('the refusal', lambda: 'until node n3 has confirmed it' in
             c.run('txn', document, '--bucket', 'late', '--timeout', '3s')[2])
    txn(c, [op('incr', 'in an older bucket')])
    equal((state_of(c, 'late'), state_of(c, 'bank')), ('unconfirmed', 'ready'))
    with connect(c) as r:
        equal(r.pipeline([['SELECT', 'late'], ['MGET', 'strong', 'none'], ['EXISTS', 'strong', 'none']]),
              ['+OK', [b'1', '$-1'], ':1'])
    for node in 'n1', 'n2':
        c.kill(node)
    c.start('n3')
    wait_for('an eventual write', lambda: c.run('put', 'stale', '50', '--bucket', '88', '--acks', '1')[0] == 0)
    for node in 'n1', 'n2':
        c.start(node)
    wait_for('health', lambda: c.json('status', codes=(0, 1))['state'] == 'healthy', 60)
    wait_for('the write to spread', lambda: c.run('get', 'stale', '--bucket', 'late', '-c', 'strong')[1] == b'50')
    wait_for('the confirmation', lambda: state_of(c, 'late') == 'ready')
    results = txn(c, [op('incr', 'stale'), op('incr', 'strong')], bucket='late')['results']
    equal([result['value'] for result in results], [51, 2])


def steps_run_in_order_across_buckets(c):
    results = txn(c, [
        op('put', 'a', value='5', ttl='1h'), op('incr', 'a', by=-7), op('get', 'a'), op('get', 'none'),
        op('append', 'log', value='xy', bucket='other'), op('put', 'gone', value=''), op('del', 'gone'),
        {'op': 'put', 'key_b64': '/w==', 'value': {'x': [0.1]}}, {'op': 'get', 'key_b64': '/w=='}])['results']
    equal([result.get('value', result.get('size')) for result in results],
          [None, -2, '-2', None, 2, None, None, None, '{"x":[0.1]}'])
    equal(results[3]['status'], 'NOT_FOUND')
    equal(c.json('get', 'a', '--bucket', 'bank', '-c', 'strong')['version'], results[1]['version'])
    claim(0, '<', int(c.must('ttl', 'a', '--bucket', 'bank')), '<=', 3600000)
    equal(c.must('get', 'log', '--bucket', 'other', '-c', 'strong'), b'xy')
    equal(values(c, 'gone', 'log'), [None, None])


def a_failed_transaction_says_what_was_there_and_writes_nothing(c):
    version = txn(c, [op('put', 'k', value='text')])['results'][0]['version']
    write, holds = op('put', 'written', value='1'), {'key': 'k', 'version': version}
    for condition, why in (({'value': 'other'}, 'must have the value "other"'),
                           ({'exists': False}, 'must not exist'),
                           ({'version': '0000000000000001-0000000000000001'}, 'must have version')):
        told = txn(c, [write], [holds, {'key': 'k', **condition}], code=4)
        equal(told['failed'], {'entry': 'if[1]', 'key': 'k', 'present': True, 'present_version': version,
                               'present_value': 'text'})
        contains(told['talk'], why)
        contains(told['talk'], f'but it is "text" at version {version}')
    contains(txn(c, [write], {'key': 'none', 'exists': True}, code=4)['talk'], 'but it does not exist')
    equal(txn(c, [write, op('incr', 'k')], code=4)['failed']['entry'], 'then[1]')
    told = txn(c, [op('put', 'written', value='x'), op('incr', 'written')], code=4)
    equal(told['failed'], {'entry': 'then[1]', 'key': 'written', 'present': True, 'present_value': 'x',
                           'uncommitted': True})
    contains(told['talk'], 'but an earlier operation of this transaction left "x"\n')
    equal(values(c, 'written'), [None])
    txn(c, [write], [holds, {'key': 'k', 'value': 'text'}, {'key': 'written', 'exists': False}])
    equal(values(c, 'written'), ['1'])


def outcome_knows_transactions(c):
    committed = txn(c, [op('incr', 'once')])['id']
    equal(c.must('outcome', committed), b'committed\n')
    t0, _, seq = committed.split('-')
    equal(c.run('outcome', f'{t0}-1234-{seq}')[:2], (3, b'not_applied\n'))
    equal(c.run('outcome', committed[:-1])[0], 2)


def limits_and_other_buckets_are_refused_with_the_reason(c):
    c.must('bucket', 'create', 'plain')
    many = [op('put', f'many{i}', value='v') for i in range(10001)]
    large = [op('put', f'large{i}', value='x' * 1000000) for i in range(17)]
    for then, bucket, why in ((many, 'bank', '10000 keys'), (large, 'bank', '16 MiB'),
                              ([op('get', f'{i:04096}') for i in range(1025)], 'bank', '4 MiB together'),
                              (many[:1], 'nosuch', 'no bucket'),
                              ([many[0], op('put', 'k', value='v', bucket=7)], 'bank', 'strong-writes'),
                              ([many[0], op('get', 'k', bucket='plain')], 'bank', 'bucket plain '),
                              ([many[0], op('put', 'big', value='x' * 8400000)], 'bank',
                               '"big" has 8400000 bytes, but limits.value_size is 8388608')):
        code, _, talk = c.run('txn', '-', stdin=json.dumps({'bucket': bucket, 'then': then}).encode())
        claim(code, 'not in', (0, 4, 8))
        contains(talk, why)
    contains(c.run('txn', json.dumps(many[:1]))[2], 'then[0] has no bucket')
    equal(values(c, 'many0', 'large0'), [None, None])
    txn(c, many[:100] + [op('get', 'many0')])
    txn(c, large[:4])


def documents_are_read_as_people_save_them(c):
    text = '{\r\n\t"Bucket": "bank",\r\n\t"then": {"op": "INCR", "key": "saved-é", "by": "2"}\r\n}\r\n'
    for data in text.encode('utf-8-sig'), text.encode('utf-16'), gzip.compress(text.encode()):
        c.must('txn', '-', stdin=data)
    c.must('txn', '-', '--encoding', 'windows-1252', stdin=text.encode('cp1252'))
    c.must('txn', '[{"op": "incr", "key": "saved-é", "by": 1.0}]', '--bucket', 'bank')
    equal(values(c, 'saved-é'), ['9'])
    for document, why in (
            ('', 'is empty'), ('{}', 'is empty'), ('{"then": [],\n}', 'line 2'),
            ('{"then": []} {}', 'one transaction'),
            ('{"iff": []}', 'did you mean "if"'), ('{"if": [], "IF": []}', 'twice'), ('{"if": null}', 'if[0]'),
            ('{"if": [{"key": "k"}]}', 'exactly one'), ('{"if": [{"key": "k", "version": null}]}', 'not a version'),
            ('[{"op": "get", "key": "k"}, {"op": "set", "key": "k"}]', 'then[1]: unknown op'),
            ('[{"op": "put", "key": "k"}]', '"value" is missing'),
            ('[{"op": "incr", "key": "k", "by": 1.5}]', '1.5'),
            ('[{"op": "incr", "key": "k", "value": 5}]', 'the amount is "by"'),
            ('[{"op": "put", "key": "k", "value": "", "ttl": 30}]', 'with its unit')):
        code, _, talk = c.run('txn', '-', '--bucket', 'bank', stdin=document.encode())
        equal((document, code), (document, 2))
        contains(talk, why)


def a_session_reads_what_its_transaction_wrote(c):
    session = c.path('session')
    version = c.json('txn', json.dumps([op('put', 'seen', value='1')]), '--bucket', 'bank', '--session-file',
                     session)['results'][0]['version']
    with open(session, 'rb') as file:
        equal('%016x-%016x' % struct.unpack('<QQ', base64.b64decode(file.read())[-16:]), version)
    equal(c.must('get', 'seen', '--bucket', 'bank', '--session-file', session), b'1')
    with connect(c) as r:
        equal(r('KV.CONSISTENCY', 'session'), '+OK')
        for value in b'1', b'2', b'3':
            equal(r.pipeline([['MSET', 's1', value, 's2', value], ['MGET', 's1', 's2']]), ['+OK', [value, value]])


def redis_refuses_transactions_in_other_buckets(c):
    with connect(c) as r:
        replies = r.pipeline([['SELECT', 70], ['MSET', 'a', 1, 'b', 1], ['MULTI'], ['SET', 'a', 2], ['EXEC'],
                              ['WATCH', 'a'], ['RENAME', 'a', 'c'], ['MSETNX', 'c', 1, 'd', 1], ['MGET', 'a', 'c']])
        equal([replies[i] for i in (1, 3, 8)], ['+OK', '+QUEUED', [b'1', '$-1']])
        contains(replies[4], 'EXECABORT')
        for reply in replies[4:8]:
            contains(reply, '--strong-writes')


def watch_notices_expiry_and_a_key_that_came_and_went(c):
    with connect(c) as r, connect(c, 1) as other:
        def now_ms():
            seconds, us = map(int, r('TIME'))
            return seconds * 1000 + us // 1000

        def commits():
            return r.pipeline([['MULTI'], ['INCR', 'commits'], ['EXEC']])[-1] != '*-1'

        def watched_before_it_expired():
            end_ms = now_ms() + 200
            replies = r.pipeline([['UNWATCH'], ['SET', 'brief', 1, 'PXAT', end_ms], ['WATCH', 'brief'],
                                  ['GET', 'brief']])
            return replies[-1] == b'1' and end_ms

        end_ms = wait_for('a watch', watched_before_it_expired)
        wait_for('the expiry', lambda: now_ms() > end_ms + 50)
        equal(commits(), False)
        equal((r('WATCH', 'brief'), other('DEL', 'brief'), other('GET', 'brief'), commits()),
              ('+OK', ':0', '$-1', True))
        for key in 'brief', 'never there':
            equal((r('WATCH', key), other('SET', key, 1), other('DEL', key), commits()),
                  ('+OK', '+OK', ':1', False))
        equal(r('GET', 'commits'), b'1')


def redis_commands_beyond_the_limits_run_key_by_key_but_multi_aborts(c):
    keys = [f'wide{i}' for i in range(10001)]
    large = b'x' * 1000000
    with connect(c) as r:
        equal(r.pipeline([['MSET', *[word for key in keys for word in (key, 1)]], ['MGET', *keys], ['DEL', *keys]]),
              ['+OK', [b'1'] * 10001, ':10001'])
        replies = r.pipeline([['MSET', *[word for key in keys[:17] for word in (key, large)]],
                              ['MGET', *keys[:5], keys[0]], ['EXISTS', *keys[:17]], ['SET', keys[0], 1],
                              ['DEL', *keys[:17]]])
        claim(replies, '==', ['+OK', [large] * 6, ':17', '+OK', ':17'])
        for queued in ([['SET', key, 1] for key in keys], [['SET', key, large] for key in keys[:20]],
                       [['INCR', keys[0]]] * 20001, [['SET', keys[0], 1], ['FLUSHDB']]):
            contains(r.pipeline([['MULTI']] + queued + [['EXEC']])[-1], 'EXECABORT')
        contains(r('MSETNX', *[word for key in keys for word in (key, 1)]), 'steps')
        equal(r('EXISTS', *keys[:20], keys[-1]), ':0')


def redis_transfers_keep_the_sum_while_a_node_is_killed(c):
    accounts = [f'account{i}' for i in range(4)]

    def transfer(seed):
        draw, done = random.Random(seed), 0
        with connect(c, seed % 2) as r:
            while done < 10:
                a, b = draw.sample(accounts, 2)
                watched = r.pipeline([['WATCH', a], ['GET', a]])
                if not isinstance(watched[1], bytes):
                    r('UNWATCH')
                    continue
                replies = r.pipeline([['MULTI'], ['SET', a, int(watched[1]) - 1], ['INCR', b],
                                      ['INCR', f'done{seed}'], ['EXEC'], ['MGET', *accounts]])
                if not isinstance(replies[4], list) and replies[4].split()[0] not in ('*-1', '-TRYAGAIN'):
                    raise AssertionError(replies[4])
                done += isinstance(replies[4], list)
                if isinstance(replies[5], list):
                    equal(sum(map(int, replies[5])), 400)
            equal(r('GET', f'done{seed}'), b'10')

    with connect(c) as r, concurrent.futures.ThreadPoolExecutor() as pool:
        equal(r('MSET', *[word for key in accounts for word in (key, 100)]), '+OK')
        workers = [pool.submit(transfer, seed) for seed in range(4)]
        wait_for('a transfer', lambda: r('EXISTS', 'done0', 'done1', 'done2', 'done3') != ':0')
        c.kill('n3')
        for worker in workers:
            worker.result()
        equal(sum(map(int, r('MGET', *accounts))), 400)


def redis_deletes_several_keys_on_a_full_disk(c):
    """The two nodes that are left stay full."""
    with connect(c) as r:
        equal(r('MSET', 'full1', 1, 'full2', 1), '+OK')
        for node in 'n1', 'n2':
            c.must('config', 'set', 'limits.disk_reserve', '1000000GiB', '--node', node)
        wait_for('a refusal', lambda: r('MSET', 'probe1', 1, 'probe2', 1).startswith('-OOM'))
        equal(r.pipeline([['DEL', 'full1', 'full2'], ['EXISTS', 'full1', 'full2']]), [':2', ':0'])


def each_step_needs_its_grant_and_counts_towards_rate_limits(c):
    password = c.path('password')
    with open(password, 'w', encoding='ascii') as file:
        file.write('a long password')
    for words in (['user', 'add', 'root', '--password-file', password], ['user', 'grant', 'root', 'admin'],
                  ['user', 'add', 'app', '--password-file', password], ['role', 'add', 'app'],
                  ['role', 'grant', 'app', 'readwrite', '--bucket', '*', '--prefix', 'own/'],
                  ['user', 'grant', 'app', 'app'], ['bucket', 'set', 'other', '--rate', '1'], ['auth', 'enable']):
        c.must(*words)
    c.environment.update(KVCTL_USER='app', KVCTL_PASSWORD_FILE=password)
    with connect(c) as r:
        wait_for('the users', lambda: str(r('GET', 'own/a')).startswith('-NOAUTH'))
        equal(r('AUTH', 'app', 'a long password'), '+OK')
        replies = r.pipeline([['MULTI'], ['SET', 'own/a', 1], ['MSET', 'own/b', 1, 'foreign', 1], ['EXEC'],
                              ['RENAME', 'foreign', 'own/a'], ['EXISTS', 'own/a', 'own/b']])
        equal([reply.split()[0] for reply in replies[3:]], ['-NOPERM', '-NOPERM', ':0'])
        contains(replies[3], '"foreign"')
        contains(r('RENAME', 'own/a', 'foreign'), '"foreign"')
        equal(r('SELECT', 'other'), '+OK')
        wait_for('the limit', lambda: str(r('MGET', 'own/a', 'own/b')).startswith('-TRYAGAIN bucket other'))
    document = json.dumps([op('put', 'own/a', value='1'), op('get', 'foreign')])
    code, _, talk = c.run('txn', document, '--bucket', 'bank')
    claim(code, '!=', 0)
    contains(talk, 'needs read access to the key "foreign"')


def the_commands_behind_a_denied_multi_do_not_run_when_logins_end(c):
    c.environment.update(KVCTL_USER='root')
    with connect(c) as r:
        contains(r('MULTI'), '-NOAUTH')
        c.must('auth', 'disable')

        def not_denied():
            reply = r('INCR', 'behind')
            return not reply.startswith('-NOAUTH') and reply
        contains(wait_for('the change', not_denied), '-TRYAGAIN an earlier command was refused')
        equal(r.read(), None)


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        for name in 'bank', 'other':
            c.must('bucket', 'create', name, '--strong-writes')
        return run_tests([
            transaction_records_are_not_counted_as_keys,
            watched_keys_count_towards_the_memory_limit,
            exec_applies_nothing_after_a_refused_watch,
            a_pipeline_waits_whole_for_the_catalog_after_a_restart,
            a_bucket_has_no_transactions_until_a_node_that_missed_it_is_back,
            steps_run_in_order_across_buckets,
            a_failed_transaction_says_what_was_there_and_writes_nothing,
            outcome_knows_transactions,
            limits_and_other_buckets_are_refused_with_the_reason,
            documents_are_read_as_people_save_them,
            a_session_reads_what_its_transaction_wrote,
            redis_refuses_transactions_in_other_buckets,
            watch_notices_expiry_and_a_key_that_came_and_went,
            redis_commands_beyond_the_limits_run_key_by_key_but_multi_aborts,
            redis_transfers_keep_the_sum_while_a_node_is_killed,
            redis_deletes_several_keys_on_a_full_disk,
            each_step_needs_its_grant_and_counts_towards_rate_limits,
            the_commands_behind_a_denied_multi_do_not_run_when_logins_end], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
