# SPDX-License-Identifier: Apache-2.0
"""The Redis port where it cannot be compared with redis-server: pipelines, cursors, levels, failures and bad input.

usage: redis_port.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import os
import socket
import ssl
import sys

from helpers.certificates import Encrypted
from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses, encode


def connect(c, node=0):
    return Connection(addresses(c)[node])


def kvctl_sees_the_same_bytes(c):
    with connect(c) as r:
        equal(r.pipeline([['SELECT', 7], ['SET', 'same', b'a\x00\r\n']]), ['+OK', '+OK'])
        equal(c.must('get', 'same', '--bucket', '7', '-c', 'strong'), b'a\x00\r\n')
        equal(r.pipeline([['SELECT', 0], ['GET', 'same']]), ['+OK', '$-1'])


def a_subscriber_sees_the_writes_of_a_transaction(c):
    """Short, because this file also runs under the sanitizers; watch.py and txn.py have the details."""
    c.must('bucket', 'create', 'atomic', '--strong-writes')
    with connect(c) as r, connect(c, 1) as listener:
        equal([r('SELECT', 'atomic'), listener('SELECT', 'atomic')], ['+OK'] * 2)
        equal(listener('PSUBSCRIBE', '__keyspace@*__:t*')[0], b'psubscribe')
        equal(r.pipeline([['WATCH', 't1'], ['MULTI'], ['SET', 't1', 1], ['INCR', 't2'], ['EXEC']])[-1],
              ['+OK', ':1'])
        equal(r.pipeline([['MULTI'], ['DEL', 't1'], ['DISCARD'], ['RENAME', 't1', 't3']])[2:], ['+OK'] * 2)
        due = {(b't1', b'del'), (b't2', b'set'), (b't3', b'set')}
        while due:
            _, _, channel, event = listener.read()
            due.discard((channel[-2:], event))
        equal(r.pipeline([['MULTI'], ['SET', 't4', 1]]), ['+OK', '+QUEUED'])  # both close with state to free


def the_first_commands_create_the_bucket_of_database_0(c):
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(connect(c, i % 3)) for i in range(9)]
        for r in nodes:
            r.socket.sendall(encode('INCR', 'first'))
        equal(sorted(r.read() for r in nodes), [f':{i}' for i in range(1, 10)])
        equal(nodes[0].pipeline([['SELECT', 'redis'], ['GET', 'first']]), ['+OK', b'9'])
        contains(nodes[0]('SELECT', 'nowhere'), "no bucket is named 'nowhere'")
    equal(c.run('get', 'first', '-c', 'strong')[0], 3)


def a_pipeline_keeps_the_order_of_each_key_and_of_the_replies(c):
    with connect(c) as r:
        replies = r.pipeline([['INCR', f'order{i % 7}'] for i in range(700)])
        equal(replies, [f':{i // 7 + 1}' for i in range(700)])


def inline_commands_run_and_are_answered_after_the_client_stops_sending(c):
    with connect(c) as r:
        r.socket.sendall(b'SET "in line" \'a b\'\r\n\r\nAPPEND "in\\x20line" "\\n"\nGET "in line"\r\n')
        r.socket.shutdown(socket.SHUT_WR)
        equal([r.read() for _ in range(4)], ['+OK', ':4', b'a b\n', None])


def any_node_continues_a_cursor(c):
    keys = sorted([b'scan%d' % i for i in range(400)] + [b'{tag}%d' % i for i in range(200)])
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(connect(c, i)) for i in range(3)]
        equal([r('SELECT', 20) for r in nodes], ['+OK'] * 3)
        equal(nodes[0]('KV.CONSISTENCY', 'eventual', 'all'), '+OK')
        equal(nodes[0]('MSET', *[word for key in keys for word in (key, 1)]), '+OK')
        cursor, found, pages = b'0', [], 0
        while cursor != b'0' or pages == 0:
            cursor, page = nodes[pages % 3]('SCAN', cursor, 'COUNT', 25)
            found, pages = found + page, pages + 1
        equal(sorted(found), keys)
        claim(pages, '>', 10)
        equal(nodes[1].pipeline([['DBSIZE'], ['FLUSHDB'], ['EXISTS', *keys]]), [':600', '+OK', ':0'])


def every_level_reads_what_all_replicas_have(c):
    with connect(c) as r:
        equal(r('KV.CONSISTENCY'), b'strong')
        for level in ('session all', 'bounded 5000 all', 'eventual all'):
            equal(r.pipeline([['SELECT', 21], ['KV.CONSISTENCY', *level.split()], ['KV.CONSISTENCY'],
                              ['SET', 'level', level], ['GET', 'level'], ['WAIT', 2, 0]]),
                  ['+OK', '+OK', level.encode(), '+OK', level.encode(), ':2'])
        for wrong in ('bounded', 'bounded 0', 'strong all', 'eventual two', 'quick'):
            contains(r('KV.CONSISTENCY', *wrong.split()), '-ERR syntax error; expected')


def the_policy_of_a_bucket_applies_to_open_connections(c):
    c.must('bucket', 'create', 'cache', '-c', 'bounded=500ms', '--acks', 'all', '--ttl', '1h')
    with connect(c) as r:
        equal(r.pipeline([['SELECT', 'cache'], ['KV.CONSISTENCY'], ['SET', 'a', 1], ['WAIT', 2, 0]]),
              ['+OK', b'bounded 500 all', '+OK', ':2'])
        claim(3000, '<', int(r('TTL', 'a')[1:]), '<=', 3600)
        c.must('bucket', 'set', 'cache', '-c', 'strong', '--ttl', 'none', '--quota', '1KiB')
        equal(r.pipeline([['KV.CONSISTENCY'], ['SET', 'a', 2], ['TTL', 'a']]), [b'strong', '+OK', ':-1'])
        wait_for('the quota', lambda: r('SET', 'large', b'x' * 2000).startswith('-OOM'))


def what_is_not_supported_is_refused_and_changes_nothing(c):
    with connect(c) as r:
        contains(r('DUMP', 'no'), "-UNSUPPORTED unknown command 'DUMP'")
        contains(r('CLUSTER', 'INFO'), "-ERR unknown command 'CLUSTER'")
        replies = r.pipeline([['MULTI'], ['RESTORE', 'no', 0, 'a'], ['EXEC'], ['MSET', 'no', 1, '', 2],
                              ['SET', 'no', b'x' * (2**23 + 1)], ['GET', 'no']])
        codes = [reply.split()[0] for reply in replies]
        equal(codes, ['+OK', '-UNSUPPORTED', '-EXECABORT', '-REFUSED', '-TOOLARGE', '$-1'])
        codes = [r(*words).split()[0] for words in (['GET', 'k' * 5000], ['SET', 'k' * 5000, 1],
                                                    ['SETRANGE', 'no', 2**24 - 1, 'xx'])]
        equal(codes, ['-ERR', '-TOOLARGE', '-TOOLARGE'])


def a_client_that_waits_after_a_failed_exec_is_disconnected(c):
    with connect(c) as waits, connect(c) as goes_on, connect(c) as warned:
        transaction = [['SELECT', 23], ['MULTI'], ['SET', 'k', 1], ['EXEC']]  # a bucket without transactions
        contains(warned.pipeline([['MULTI'], ['SET', 'k'], ['EXEC']])[-1], '-EXECABORT')
        equal(goes_on.pipeline([*transaction, ['PING']])[-1], '+PONG')
        contains(waits.pipeline(transaction)[-1], '-EXECABORT')
        equal([waits.read(), goes_on('PING'), warned('PING')], [None, '+PONG', '+PONG'])


def client_list_shows_the_connections_of_all_shards(c):
    def listed(*words):
        rows = [dict(field.split('=') for field in line.split())
                for line in r('CLIENT', 'LIST', *words).decode().splitlines()]
        return {row['addr']: (row['flags'], row['db']) for row in rows if row['name'] == 'listed'}

    with connect(c) as r:
        with contextlib.ExitStack() as stack:
            others = [stack.enter_context(connect(c)) for _ in range(16)]
            ids = [o.pipeline([['CLIENT', 'SETNAME', 'listed'], ['CLIENT', 'ID']])[1][1:] for o in others]
            places = ['%s:%d' % o.socket.getsockname() for o in others]
            equal(listed(), dict.fromkeys(places, ('N', '0')))
            equal(set(listed('ID', ids[5], ids[2])), {places[5], places[2]})
            others[0]('SUBSCRIBE', 'news')
            equal([listed('TYPE', 'pubsub'), len(listed('TYPE', 'normal'))], [{places[0]: ('P', '0')}, 15])
            for leaves in others:
                leaves.socket.sendall(b'CLIENT LIST\r\n' * 20)
        wait_for('closed connections to go', lambda: not listed())
        for words in ['ID'], ['ID', 'x'], ['TYPE', 'x']:
            contains(r('CLIENT', 'LIST', *words), '-ERR')
        contains(str(r.pipeline([['MULTI'], ['CLIENT', 'LIST'], ['EXEC']])), 'in a transaction')


def a_scan_pages_a_large_collection_that_has_no_pages_yet(c):
    script = """
        for i = 1, 10 do
            local words = {}
            for j = 1, 2000 do words[j] = i * 2000 + j end
            redis.call(ARGV[1], KEYS[1], unpack(words))
        end
        local pages, cursor = {}, '0'
        repeat cursor, pages[#pages + 1] = unpack(redis.call(ARGV[2], KEYS[1], cursor, 'COUNT', 4096))
        until cursor == '0'
        redis.call('DEL', KEYS[1])
        return pages"""
    with connect(c) as r:
        for add, scan, count in ('SADD', 'SSCAN', 5), ('HSET', 'HSCAN', 3), ('ZADD', 'ZSCAN', 3):
            pages = r('EVAL', script, 1, 'unpaged', add, scan)
            equal(len(pages), count)
            equal(sorted(int(word) for page in pages for word in page), list(range(2001, 22001)))


def replies_can_be_switched_off(c):
    with connect(c) as r:
        r.socket.sendall(b'CLIENT REPLY SKIP\r\nINCR muted\r\nINCR muted\r\n'
                         b'CLIENT REPLY OFF\r\nINCR muted\r\nINCR\r\n')
        equal([r('CLIENT', 'REPLY', 'ON'), r.read(), r('GETDEL', 'muted')], [':2', '+OK', b'3'])


def info_and_dbsize_count_the_keys_of_a_small_database_exactly(c):
    with connect(c) as r, connect(c, 1) as other:
        equal(r.pipeline([['SELECT', 13], ['SET', 'a', 1], ['SET', 'b', 1, 'EX', 5000], ['SET', 'c', 1, 'PX', 1]]),
              ['+OK'] * 4)
        wait_for('the line', lambda: b'db13:keys=2,expires=1,avg_ttl=49' in other('INFO'))
        equal(r.pipeline([['DBSIZE'], ['FLUSHDB'], ['DBSIZE']]), [':2', '+OK', ':0'])
        wait_for('its end', lambda: b'db13' not in other('INFO', 'keyspace'))


def config_get_limits_the_size_of_all_its_patterns(c):
    with connect(c) as r:
        for patterns in ['*' * 1025], ['*' * 512, '*' * 513], [''] * 1025:
            contains(r('CONFIG', 'GET', *patterns), 'at most 1024 bytes')
        equal(r('CONFIG', 'GET', 'x' * 1020, 'save'), r('CONFIG', 'GET', 'save'))


def every_node_knows_the_size_and_expiry_of_a_large_value(c):
    for node in range(3):
        with connect(c, node) as r:
            equal(r.pipeline([['SET', 'large', 'v' * (500000 + node), 'PXAT', 4 * 10 ** 12], ['STRLEN', 'large'],
                              ['TYPE', 'large'], ['PEXPIRETIME', 'large'], ['EXISTS', 'large', 'none', 'large'],
                              ['DEL', 'large'], ['STRLEN', 'large']]),
                  ['+OK', f':{500000 + node}', '+string', f':{4 * 10 ** 12}', ':2', ':1', ':0'])


def the_cost_of_the_patterns_of_a_connection_is_limited(c):
    def patterns(form):
        return [form.format('a' * 980, i) for i in range(129)]
    with connect(c) as r, connect(c) as writer:
        contains(r('PSUBSCRIBE', *patterns('__keyspace@*__:*{}{:03}*')), 'too much text between their stars')
        for form in '__keyspace@0__:*{}{:03}*', '__keyspace@0__:*{}{:03}':
            replies = r.pipeline([('PSUBSCRIBE', pattern) for pattern in patterns(form)])
            equal(sum(isinstance(reply, list) for reply in replies), 128 if form[-1] == '*' else 129)
            equal(writer('SET', 'a' * 4000 + '127', ''), '+OK')
            equal(r.read()[1], patterns(form)[127].encode())
            r.socket.sendall(encode('RESET'))
            wait_for('the reply to RESET', lambda: r.read() == '+RESET')
        equal(writer('DEL', 'a' * 4000 + '127'), ':1')


def a_malformed_stream_gets_an_error_after_the_earlier_replies(c):
    for bad, why in [(b'GET / HTTP/1.1\r\nHost: x\r\n\r\n', 'not HTTP'),
                     (b'*1048577\r\n', 'invalid multibulk length'),
                     (b'*1\r\n$16777217\r\n', 'invalid bulk length'), (b'*1\r\n:1\r\n', "expected '$', got ':'"),
                     (b'*1\r\n$1\r\nabc', 'expected CRLF'), (b'GET "a\r\n', 'unbalanced quotes'),
                     (b'x' * 70000, 'too big inline request'), (b'\x16\x03\x01', 'binary data')]:
        with connect(c) as r:
            r.socket.sendall(encode('GET', 'never') + bad + encode('SET', 'never', 1))
            equal(r.read(), '$-1')
            contains(r.read(), why)
            equal(r.read(), None)


def replies_beyond_the_output_limit_arrive_if_they_are_read(c):
    value = os.urandom(1 << 20)
    with connect(c) as r:
        equal(r('MSET', *[w for i in range(8) for w in (f'large{i}', value)]), '+OK')
        r.socket.sendall(b''.join(encode('GET', f'large{i % 8}') for i in range(64)))
        equal(all(r.read() == value for _ in range(64)), True)
        contains(r('MGET', *['large0'] * 17), 'get fewer keys')
        r.socket.sendall(b''.join(encode('GET', f'large{i % 8}') for i in range(64)))
    with connect(c) as r:
        equal(r('PING'), '+PONG')


def database_0_does_not_take_a_number_that_holds_keys(c):
    def number(cluster):
        return str(next(row['number'] for row in cluster.json('bucket', 'ls') if row['name'] == 'redis'))

    with Cluster(c.kvctl, c.environment['KVD'], nodes=1) as other:
        other.must('put', 'theirs', 'kept', '--bucket', number(c), '-c', 'strong')
        with connect(other) as r:
            equal(r.pipeline([['GET', 'theirs'], ['FLUSHALL']]), ['$-1', '+OK'])
        equal(other.must('get', 'theirs', '--bucket', number(c)), b'kept')
        claim(number(other), '!=', number(c))


def a_node_that_missed_writes_lists_and_flushes_them(c):
    keys = sorted(b'missed%d' % i for i in range(100))
    with connect(c) as r:
        equal(r.pipeline([['SELECT', 22], ['SET', 'deleted', 1]]), ['+OK', '+OK'])
        c.kill('n3')
        equal(r.pipeline([['MSET', *[w for key in keys for w in (key, 1)]], ['DEL', 'deleted']]), ['+OK', ':1'])
    c.kill('n1')  # with the hints that it holds for n3
    c.start('n3')
    with connect(c, 2) as r:
        equal(r.pipeline([['SELECT', 22], ['DBSIZE']]), ['+OK', ':100'])
        equal(sorted(r('KEYS', '*')), keys)
        equal(r.pipeline([['FLUSHDB'], ['EXISTS', *keys]]), ['+OK', ':0'])
    c.start('n1')


def increments_count_once_while_a_node_dies(c):
    with connect(c) as r:
        r.socket.sendall(b''.join(encode('INCR', f'once{i % 20}') for i in range(1000)))
        c.kill('n3')
        equal([r.read() for _ in range(1000)], [f':{i // 20 + 1}' for i in range(1000)])


def dev_up_turns_the_port_on_without_a_key_that_older_releases_refuse(c):
    one = Cluster(c.kvctl, c.environment['KVD'], nodes=1)
    one.environment['KVD_LISTEN_REDIS'] = 'off'
    with one:
        equal(addresses(one), [])
        one.must('dev', 'down', '--dir', one.dir)
        del one.environment['KVD_LISTEN_REDIS']
        one.must('dev', 'up', '--dir', one.dir)
        with connect(one) as r, open(os.path.join(one.dir, 'n1/kvd.yaml'), encoding='utf-8') as file:
            equal(r('PING'), '+PONG')
            claim('redis:', 'not in', file.read())


def the_port_uses_the_certificates_of_the_node(c):
    with Encrypted(c.kvctl, c.environment['KVD'], nodes=1) as e:
        context = ssl.create_default_context(cafile=e.path('ca.pem'))
        context.load_cert_chain(e.path('all.pem'), e.path('all.key'))
        with Connection(addresses(e)[0], context) as r:
            equal(r.pipeline([['SET', 'k', 'v'], ['GET', 'k']]), ['+OK', b'v'])
        with connect(e) as r:
            contains(r('GET', 'k'), '-ERR this address requires TLS')


TESTS = [the_first_commands_create_the_bucket_of_database_0,
         kvctl_sees_the_same_bytes, a_pipeline_keeps_the_order_of_each_key_and_of_the_replies,
         inline_commands_run_and_are_answered_after_the_client_stops_sending, any_node_continues_a_cursor,
         every_level_reads_what_all_replicas_have, what_is_not_supported_is_refused_and_changes_nothing,
         the_policy_of_a_bucket_applies_to_open_connections, config_get_limits_the_size_of_all_its_patterns,
         the_cost_of_the_patterns_of_a_connection_is_limited, every_node_knows_the_size_and_expiry_of_a_large_value,
         a_malformed_stream_gets_an_error_after_the_earlier_replies,
         replies_beyond_the_output_limit_arrive_if_they_are_read,
         database_0_does_not_take_a_number_that_holds_keys,
         a_node_that_missed_writes_lists_and_flushes_them,
         a_subscriber_sees_the_writes_of_a_transaction, a_client_that_waits_after_a_failed_exec_is_disconnected,
         client_list_shows_the_connections_of_all_shards, a_scan_pages_a_large_collection_that_has_no_pages_yet,
         replies_can_be_switched_off, info_and_dbsize_count_the_keys_of_a_small_database_exactly,
         increments_count_once_while_a_node_dies, the_port_uses_the_certificates_of_the_node,
         dev_up_turns_the_port_on_without_a_key_that_older_releases_refuse]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_SHARDS'] = SEVERAL_SHARDS  # requests and replies cross between shards
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
