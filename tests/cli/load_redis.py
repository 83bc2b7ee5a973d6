# SPDX-License-Identifier: Apache-2.0
"""kvctl load from a running redis-server.

usage: load_redis.py KVCTL KVD      (TAP on stdout)
"""

import gzip
import json
import os
import shutil
import socket
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests
from helpers.redis_source import free_port, redis_server, tls_server
from helpers.resp import REDIS_SERVER, Connection, addresses

PASSWORD, ENCODED = 'p@ss:/w', 'p%40ss%3A%2Fw'


def strings_arrive_with_their_ttls_where_redis_clients_look(c, source, address):
    strings = {b'key%d' % i: b'value%d' % i for i in range(1000)} | {b'\xff\x00 %s': b'\r\n\x00', b'empty': b''}
    source.pipeline([['SET', key, value] for key, value in strings.items()] +
                    [['SET', 'brief', 1, 'EX', 5000], ['XADD', 'stream', '*', 'a', 1],
                     ['XGROUP', 'CREATE', 'stream', 'group', 0]])
    code, out, talk = c.run('load', f'redis://:{ENCODED}@{address}', '-o', 'json')
    report = json.loads(out)
    equal((code, report['records'], report['skipped']), (0, 1004, {}))
    contains(talk, 'loading into bucket redis')
    with Connection(addresses(c)[0]) as r:
        equal(r('XINFO', 'GROUPS', 'stream'), source('XINFO', 'GROUPS', 'stream'))
        equal(r('MGET', *strings), list(strings.values()))
        equal(r.pipeline([['DBSIZE'], ['TTL', 'key1']]), [':1004', ':-1'])
        claim(4500, '<', int(r('TTL', 'brief')[1:]), '<=', 5000)


def collections_arrive_whole(c, source, address):
    members = [str(i) for i in range(3000)]
    source.pipeline([['SELECT', 4], ['HSET', 'hash', 'b', b'\xff', 'a', ''], ['PEXPIRE', 'hash', 5_000_000],
                     ['SADD', 'set', *members], ['RPUSH', 'list', 'b', 'a', 'b'],
                     ['ZADD', 'zset', 'inf', 'top', 0.1, 'a', '-inf', 'bottom'],
                     ['XADD', 'log', 1, 'a', ''], ['XADD', 'log', 2, 'b', 1], ['XDEL', 'log', 2],
                     ['XADD', 'one', 1, 'a', 'b'], ['XADD', 'none', 'MAXLEN', 0, 3, 'a', 1],
                     ['RPUSH', 'huge', b'x' * 17 * 2**20]])
    code, _, talk = c.run('load', f'redis://:{ENCODED}@{address}/4', '--timeout', '30s')
    contains(talk, 'huge: TOO_LARGE')
    equal((code, {row['key']: (row['type'], row['value'], 'expires_ms' in row)
                  for row in c.json('scan', '--bucket', '4')}),
          (2, {'hash': ('hash', {'a': '', 'b': {'b64': '/w=='}}, True), 'set': ('set', sorted(members), False),
               'log': ('stream', [['1-0', ['a', '']], ['2-0', []]], False),
               'one': ('stream', [['1-0', ['a', 'b']]], False), 'none': ('stream', [['3-0', []]], False),
               'list': ('list', ['b', 'a', 'b'], False),
               'zset': ('zset', [['bottom', '-inf'], ['a', 0.1], ['top', 'inf']], False)}))


def the_url_names_the_user_and_the_database(c, source, address):
    equal(source.pipeline([['SELECT', 5], ['SET', 'five', 5],
                           ['ACL', 'SETUSER', 'reader', 'on', '>secret', '~*', '+@read', '+select']]), ['+OK'] * 3)
    c.must('load', f'redis://reader:secret@{address}/5')
    equal(c.must('get', 'five', '--bucket', '5'), b'5')
    equal(c.run('load', f'redis://{address}/5', '--bucket', '0', REDISCLI_AUTH=PASSWORD)[0], 0)
    equal(c.must('scan', '--keys-only', '-o', 'raw').split(), [b'five'])


def a_key_that_kvd_cannot_store_is_reported_and_the_rest_is_loaded(c, source, address):
    source.pipeline([['SELECT', 6], ['SET', 'large', b'x' * (8 * 2**20 + 1)], ['SET', '', 1], ['SET', 'small', 1],
                     ['SETRANGE', 'huge', 2**24, 'x']])
    code, out, talk = c.run('load', f'redis://{ENCODED}@{address}/6', '-o', 'json')
    claim(code, '!=', 0)
    equal((json.loads(out)['records'], json.loads(out)['failed']), (1, 2))
    contains(talk, 'large: TOO_LARGE')
    contains(talk, 'huge: the value has 16777217 bytes')


def a_cache_that_is_nearly_full_evicts_nothing(c, *_):
    with redis_server(c, '--maxmemory', '20mb', '--maxmemory-policy', 'allkeys-lru') as (cache, address):
        for i in range(150):
            equal(cache('SET', f'page{i}', b'x' * 100_000), '+OK')
        equal(cache('ACL', 'SETUSER', 'narrow', 'on', 'nopass', '~*', '+scan', '+type', '+get', '+pttl'), '+OK')
        for login in '', 'narrow:x@':  # with and without STRLEN
            report = c.json('load', f'redis://{login}{address}', '--bucket', '7', '--timeout', '30s')
            equal((report['records'], cache('DBSIZE')), (150, ':150'))


def a_replica_that_has_not_synced_is_not_taken_for_empty(c, *_):
    with redis_server(c) as (replica, address), socket.create_server(('127.0.0.1', 0)) as silent:
        def load():
            return c.run('load', f'redis://{address}', '--bucket', '8')[::2]
        equal(load(), (0, 'kvctl load: database 0 of this server has no keys\n'))
        equal(replica('REPLICAOF', *silent.getsockname()), '+OK')
        code, talk = load()
        contains(talk, 'has not synced')
        equal(code, 1)
        equal(replica.pipeline([['REPLICAOF', 'NO', 'ONE'], ['SET', 'left', 1],
                                ['REPLICAOF', *silent.getsockname()]]), ['+OK'] * 3)
        code, talk = load()
        contains(talk, 'may be out of date')
        equal((code, c.must('get', 'left', '--bucket', '8')), (0, b'1'))


def other_databases_are_named_or_copied(c, *_):
    with redis_server(c) as (source, address):
        source.pipeline([['SET', 'db', 0], ['SELECT', 1], ['MSET', 'db', 1, 'b', 1],
                         ['SELECT', 2], ['SET', 'db', 2]])
        code, _, talk = c.run('load', f'redis://{address}')
        contains(talk, '--all-databases')
        equal((code, c.run('get', 'db', '--bucket', 'redis')[0]), (11, 3))
        code, out, talk = c.run('load', f'redis://{address}/0', '-o', 'json')
        equal(code, 0)
        contains(talk, 'database 1: 2; --all-databases')
        equal(json.loads(out)['other_databases'], {'1': 2, '2': 1})
        report = c.json('load', f'redis://{address}', '--all-databases')
        equal((report['records'], report['other_databases']), (4, {}))
        equal([c.must('get', 'db', '--bucket', name, '-c', 'strong') for name in ('redis', '1', '2')],
              [b'0', b'1', b'2'])
        for words in ([f'redis://{address}/1', '--all-databases'], ['-', '--follow'], ['-', '--dry-run'],
                      [f'redis://{address}', '--all-databases', '--bucket', '1']):
            equal((words, c.run('load', *words)[0]), (words, 2))


def tls_checks_both_certificates(c, *_):
    with tls_server(c) as (source, port, files):
        source('RPUSH', 'list', *['x' * 1000] * 500)
        for url, words in [(f'rediss://127.0.0.1:{port}', 'not trusted'),
                           (f'rediss://127.1:{port}{files}', 'mismatch'),  # a bare root cannot resolve localhost
                           (f'rediss://127.0.0.1:{port}{files.split("&")[0]}', 'client certificate'),
                           (f'rediss://127.0.0.1:{port}{files}.none', 'No such file'),
                           (f'redis://127.0.0.1:{port}', 'use rediss://')]:
            code, _, talk = c.run('load', url)
            contains(talk, words)
            equal(code, 1)
        for version in 'TLSv1.2', 'TLSv1.3':
            equal(source('CONFIG', 'SET', 'tls-protocols', version), '+OK')
            equal(c.json('load', f'rediss://127.0.0.1:{port}/0{files}', '--bucket', '9')['records'], 1)
        equal(c.must('do', 'LLEN', 'list', '--bucket', '9'), b'500\n')


def a_dump_is_read_by_a_private_server(c, *_):
    with redis_server(c, '--dbfilename', 'old.rdb', '--databases', '32') as (source, _):
        source.pipeline([['SET', 'dumped', 0], ['SELECT', 20], ['SET', 'dumped', 20, 'EX', 5000], ['SAVE']])
    dump, folder = c.path('old.rdb'), c.path('bin')
    os.mkdir(folder)

    def load(expected, words):
        code, _, talk = c.run('load', dump, PATH=folder, TMPDIR=folder, REDISCLI_AUTH='unused')
        contains(talk, words)
        equal(code, expected)
    load(2, 'needs redis-server or valkey-server')
    os.symlink(shutil.which(REDIS_SERVER), os.path.join(folder, 'valkey-server'))
    load(0, 'database 20')
    equal([c.must('get', 'dumped', '--bucket', name) for name in ('redis', '20')], [b'0', b'20'])
    with open(dump, 'rb') as file:
        plain = file.read()
    for given, advice in (plain, 'save it first'), (gzip.compress(plain), 'unpack it first'):
        code, _, talk = c.run('load', '-', stdin=given)
        contains(talk, advice)
        equal(code, 2)
    os.truncate(dump, os.path.getsize(dump) - 12)
    load(2, 'cannot read this dump (Short read')
    equal(os.listdir(folder), ['valkey-server'])


def refused(c, url, kind, *flags):
    report = c.json('load', url, '--dry-run', *flags, codes=(10,))
    return {row['what'] for row in report['refused'] if row['kind'] == kind}


def a_dry_run_names_what_kvd_would_refuse(c, *_):
    with redis_server(c) as (source, address):
        url = f'redis://{address}/10'
        source.pipeline([['SELECT', 10], ['SET', 'fine', 1], ['RPUSH', 'long', *[b'x' * 2**20] * 9]])
        equal(c.json('load', url, '--dry-run')['refused'], [])
        contains(refused(c, url, 'key', '--bucket', '99').pop(), 'strong writes')
        source.pipeline([['SETRANGE', 'large', 2**23, 'x'], ['SETRANGE', 'huge', 2**24, 'x'], ['SET', '', 1],
                         ['SET', 'k' * 4097, 1], ['SADD', 'item', b'x' * 2**23], ['LCS', 'fine', 'fine'],
                         ['XGROUP', 'CREATE', 'stream', 'group', 0, 'MKSTREAM']])
        equal(refused(c, url, 'command'), {'lcs'})
        equal({what.split(': ')[1] for what in refused(c, url, 'key')}, {'large', 'huge', '""', 'k' * 64, 'item'})
        equal(refused(c, url, 'type'), set())
        equal(c.json('scan', '--bucket', '10'), [])


def the_dry_run_agrees_with_the_redis_port(c, *_):
    """Sends both servers each command of Redis that is not for operators."""
    operators = 'acl', 'memory', 'latency', 'module', 'slowlog'
    with redis_server(c) as (source, address):
        rows = [sub for row in source('COMMAND') for sub in row[9] or [row]]
        lacking = set()
        for name, arity in ((row[0].decode(), abs(int(row[1][1:]))) for row in rows if '+@admin' not in row[6]):
            words = (name.split('|') + ['x'] * arity)[:arity + name.startswith('flush')]
            if words[0] in operators:
                continue
            with Connection(source.socket.getpeername()) as redis, Connection(addresses(c)[0]) as r:
                redis(*words)
                reply = str(r(*words))
                if 'unknown command' in reply or 'unknown subcommand' in reply:
                    lacking.add(name)
        claim(len(lacking), '>', 30)
        equal(refused(c, f'redis://{address}', 'command') ^ lacking, set())


def errors_say_what_to_do_and_do_not_show_the_password(c, source, address):
    for url, expected, words in [(f'redis://{address}', 1, 'set REDISCLI_AUTH'),
                                 (f'redis://:hunter2@{address}', 1, 'WRONGPASS'),
                                 (f'redis://:{ENCODED}@{address}/99', 1, 'out of range'),
                                 (f'redis://:hunter2@127.0.0.1:{free_port()}', 1, 'cannot connect'),
                                 (f'rediss://:hunter2@{address}?ssl_cert_reqs=none', 2, 'ssl_ca_certs'),
                                 ('redis://:hunter2@127.0.0.1:65536', 2, 'from 1 to 65535'),
                                 (f'redis://:hunter2@{address}/x', 2, 'expected redis://'),
                                 ('redis://', 2, 'expected redis://')]:
        code, _, talk = c.run('load', url, REDISCLI_AUTH='')
        equal((url, code), (url, expected))
        claim('hunter2', 'not in', talk)
        contains(talk, words)


def main(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as c, redis_server(c, '--requirepass', PASSWORD) as (source, address):
        equal(source('AUTH', PASSWORD), '+OK')
        return run_tests([strings_arrive_with_their_ttls_where_redis_clients_look,
                          collections_arrive_whole,
                          the_url_names_the_user_and_the_database,
                          a_key_that_kvd_cannot_store_is_reported_and_the_rest_is_loaded,
                          a_cache_that_is_nearly_full_evicts_nothing,
                          a_replica_that_has_not_synced_is_not_taken_for_empty,
                          other_databases_are_named_or_copied, tls_checks_both_certificates,
                          a_dump_is_read_by_a_private_server, a_dry_run_names_what_kvd_would_refuse,
                          the_dry_run_agrees_with_the_redis_port,
                          errors_say_what_to_do_and_do_not_show_the_password], c, source, address)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
