# SPDX-License-Identifier: Apache-2.0
"""Channels on the Redis port of three nodes with two shards each: delivery, order, gaps, limits and grants.

usage: redis_channels.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import os
import signal
import sys

from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, pause, run_tests, wait_for
from helpers.node_state import pid_of
from helpers.resp import Connection, addresses, encode
from helpers.users import add_user, enable


def connect(c, node=0):
    return Connection(addresses(c)[node])


def subscriber(c, node, *words):
    r = connect(c, node)
    equal(r(*words)[0], words[0].lower().encode())
    return r


def until_closed(r):
    """All that arrives before the connection ends."""
    replies = []
    with contextlib.suppress(ConnectionResetError):
        while (reply := r.read()) is not None:
            replies.append(reply)
    return replies


def a_message_reaches_every_node_and_shard_once_and_in_order(c):
    with contextlib.ExitStack() as stack, connect(c) as one, connect(c, 1) as other:
        listeners = [stack.enter_context(subscriber(c, i % 3, 'SUBSCRIBE', 'order')) for i in range(9)]
        for name, r in ('a', one), ('b', other):
            r.socket.sendall(b''.join(encode('PUBLISH', 'order', f'{name}{i}') for i in range(200)))
        equal({r.read() for r in (one, other) for _ in range(200)}, {':9'})
        for r in listeners:
            got = [r.read()[2].decode() for _ in range(400)]
            equal(sorted(got, key=lambda text: text[0]), [f'{name}{i}' for name in 'ab' for i in range(200)])
            equal(r('PING'), [b'pong', b''])


def a_message_follows_the_writes_that_were_sent_before_it(c):
    with subscriber(c, 1, 'SUBSCRIBE', 'done') as listener, connect(c) as writer, connect(c, 1) as reader:
        for i in range(10):
            commands = [['SET', 'result', i], *[['PUBLISH', 'refused']] * (i % 4 == 2), ['PUBLISH', 'done', i]]
            commands = [['MULTI'], *reversed(commands), ['EXEC']] if i % 2 else commands
            writer.socket.sendall(b''.join(encode(*command) for command in commands))
            equal([listener.read()[2], reader('GET', 'result')], [b'%d' % i] * 2)
            equal([writer.read() for _ in commands][-1], [':1', '+OK'] if i % 2 else ':1')
        equal([writer('WATCH', 'result'), reader('DEL', 'result')], ['+OK', ':1'])
        equal(writer.pipeline([['MULTI'], ['PUBLISH', 'done', 'aborted'], ['EXEC']])[-1], '*-1')
        equal([writer('PUBLISH', 'done', ''), listener.read()], [':1', [b'message', b'done', b'']])


def patterns_and_shard_channels_are_counted_over_all_nodes(c):
    with subscriber(c, 0, 'PSUBSCRIBE', 'n.*') as first, subscriber(c, 1, 'PSUBSCRIBE', 'n.*') as second, \
            subscriber(c, 2, 'SSUBSCRIBE', 'n.a') as sharded, connect(c, 2) as r:
        equal([listener('SUBSCRIBE', 'n.a')[2] for listener in (first, second, sharded)], [':2', ':2', ':1'])
        equal([r('PUBSUB', 'CHANNELS', 'n.*'), r('PUBSUB', 'NUMPAT'), r('PUBSUB', 'SHARDCHANNELS')],
              [[b'n.a'], ':1', [b'n.a']])
        equal(r('PUBSUB', 'NUMSUB', 'n.a', 'none', 'n.a'), [b'n.a', ':3', b'none', ':0', b'n.a', ':3'])
        equal([r('SELECT', 4), r('SPUBLISH', 'n.a', 's'), r('PUBLISH', 'n.a', 'p')], ['+OK', ':1', ':5'])
        equal([first.read(), first.read()], [[b'message', b'n.a', b'p'], [b'pmessage', b'n.*', b'n.a', b'p']])
        equal([sharded.read(), sharded.read()], [[b'smessage', b'n.a', b's'], [b'message', b'n.a', b'p']])
        equal(sharded('SUNSUBSCRIBE'), [b'sunsubscribe', b'n.a', ':0'])
    with connect(c) as r:
        wait_for('the subscriptions to end', lambda: r('PUBLISH', 'n.a', '') == ':0')


def a_script_or_transaction_counts_the_subscriptions_of_all_nodes(c):
    script = """return {redis.call('PUBLISH', 'n.a', 1), redis.call('SPUBLISH', 'n.a', 1),
                        redis.call('PUBLISH', 'x', 1)}"""
    block = [['MULTI'], ['PUBLISH', 'n.a', 1], ['SPUBLISH', 'n.a', 1], ['PUBLISH', 'x', 1], ['EXEC']]

    def counts(r):
        """A node that is slow to answer counts as one subscription."""
        replies = r.pipeline([*[['EVAL', script, 0]] * 3, *block, ['MULTI'], ['EVAL', script, 0], ['EXEC']])
        return [*replies[:3], replies[7], replies[-1][0]]

    with connect(c) as r, subscriber(c, 1, 'SUBSCRIBE', 'other'):
        wait_for('no subscriptions', lambda: counts(r) == [[':0'] * 3] * 5)
        with subscriber(c, 0, 'SUBSCRIBE', 'n.a'), subscriber(c, 1, 'SUBSCRIBE', 'n.a'), \
                subscriber(c, 2, 'PSUBSCRIBE', 'n.*'), subscriber(c, 2, 'SSUBSCRIBE', 'n.a'):
            equal([each for each in counts(r) if ':0' in each[:2]], [])
            wait_for('all subscriptions', lambda: counts(r) == [[':3', ':1', ':0']] * 5)
        wait_for('their end', lambda: r('PUBLISH', 'n.a', '') == ':0')


def a_star_gets_notifications_only_while_they_are_switched_on(c):
    def hears_a_write(listener, key):
        """The notification has reached that node before the message that ends the search is sent."""
        with subscriber(c, 1, 'SUBSCRIBE', f'__keyspace@0__:{key}') as named:
            equal([r('SET', key, 1), named.read()[2]], ['+OK', b'set'])
        r('PUBLISH', '', 'end')
        return f'__keyspace@0__:{key}'.encode() in list(iter(lambda: listener.read()[2], b''))

    with subscriber(c, 1, 'PSUBSCRIBE', '*') as early, connect(c) as r:
        contains(r('PUBLISH', '__keyspace@0__:k', 'del'), '-REFUSED')
        equal(hears_a_write(early, 'before'), False)
        equal(r('CONFIG', 'SET', 'notify-keyspace-events', 'KA'), '+OK')
        wait_for('notifications', lambda: hears_a_write(early, 'k'))
        with subscriber(c, 2, 'PSUBSCRIBE', '*') as late:
            equal([r('SET', 'late', 1), late.read()], ['+OK', [b'pmessage', b'*', b'__keyspace@0__:late', b'set']])
        equal(r('CONFIG', 'SET', 'notify-keyspace-events', ''), '+OK')
        equal(hears_a_write(early, 'after'), False)
        early.socket.sendall(encode('QUIT'))
        wait_for('its end', lambda: r('PUBSUB', 'NUMPAT') == ':0')


def a_pattern_for_notifications_also_gets_the_ordinary_channels_that_it_matches(c):
    with connect(c) as r:
        for pattern, channel in (b'__key*', b'__keyring'), (b'__keyspace*', b'__keyspaces'):
            with subscriber(c, 1, 'PSUBSCRIBE', pattern) as listener:
                equal(r('PUBLISH', channel, 'x'), ':1')
                equal(listener.read(), [b'pmessage', pattern, channel, b'x'])
                equal([r('SET', 'k', 1), listener.read()[2:]], ['+OK', [b'__keyspace@0__:k', b'set']])
            wait_for('its end', lambda: r('PUBSUB', 'NUMPAT') == ':0')


def names_and_the_patterns_of_a_node_are_limited(c):
    def patterns(first):
        return ['p*{}{:03}*'.format('a' * 980, i) for i in range(first, first + 128)]
    with contextlib.ExitStack() as stack, connect(c) as r:
        contains(r('PUBLISH', 'c' * 1025, ''), '-TOOLARGE a channel may have at most 1024 bytes')
        for i in range(4):
            stack.enter_context(subscriber(c, 0, 'PSUBSCRIBE', *patterns(128 * i)))
        contains(r('PSUBSCRIBE', patterns(0)[0], 'p*'), 'too many different patterns')
        equal(r('PUBLISH', 'p' + 'a' * 1000 + '001', ''), ':1')
    with connect(c) as r:
        wait_for('room', lambda: r('PSUBSCRIBE', 'p*')[0] == b'psubscribe')


def a_subscriber_that_does_not_read_is_disconnected_and_delays_nobody(c):
    message = os.urandom(4 << 20)
    with subscriber(c, 1, 'SUBSCRIBE', 'big') as slow, subscriber(c, 1, 'SUBSCRIBE', 'big') as quick, \
            connect(c) as r:
        counts = []
        while len(counts) < 40 and ':1' not in counts:
            counts.append(r('PUBLISH', 'big', message))
            claim(quick.read()[2], '==', message)
        equal((counts[0], counts[-1]), (':2', ':1'))
        claim(len(until_closed(slow)), '<', len(counts))


def a_subscriber_whose_node_missed_messages_is_disconnected(c):
    filler = b' ' * (4 << 20)
    with subscriber(c, 2, 'SUBSCRIBE', 'gap') as missing, subscriber(c, 1, 'SUBSCRIBE', 'gap') as complete, \
            connect(c) as r:
        pause(pid_of(c, 'n3'))
        try:
            for _ in range(16):  # more than the link holds
                r('PUBLISH', 'filler', filler)
            equal([r('PUBLISH', 'gap', 'lost'), complete.read()[2]], [':1', b'lost'])
            for _ in range(16):
                r('PUBLISH', 'filler', filler)
        finally:
            os.kill(pid_of(c, 'n3'), signal.SIGCONT)
        contains(until_closed(missing)[-1], '-TRYAGAIN the subscription has ended')
        equal(complete('PING'), [b'pong', b''])


def messages_that_exceed_the_memory_after_their_commit_leave_no_gap(c):
    def limit(size):
        c.must('config', 'set', 'limits.memory', size, '--node', 'n1')

    large = [['PUBLISH', 'other', b' ' * (9 << 20)]] * 3  # they and one copy exceed half of the memory
    with subscriber(c, 1, 'SUBSCRIBE', 'gap') as listener, connect(c) as r:
        limit('64MiB')
        try:
            equal(r.pipeline([['MULTI'], *large, ['EXEC']])[-1], [':0'] * 3)
            equal([r('PUBLISH', 'gap', 'next'), listener.read()[2]], [':1', b'next'])
        finally:
            limit('256MiB')


def subscribers_outlive_another_node_and_hear_it_when_it_is_back(c):
    with subscriber(c, 0, 'SUBSCRIBE', 'life') as stays, connect(c, 1) as r:
        c.kill('n3')
        with subscriber(c, 1, 'SUBSCRIBE', 'life') as late:
            equal([r('PUBLISH', 'life', 'down'), stays.read()[2], late.read()[2]], [':2', b'down', b'down'])
        c.start('n3')
        with connect(c, 2) as back:
            back('PUBLISH', 'life', 'from')
            equal(stays.read()[2], b'from')
            equal(back('SUBSCRIBE', 'life')[2], ':1')  # the first on that node
            r('PUBLISH', 'life', 'to')
            equal([stays.read()[2], back.read()[2]], [b'to'] * 2)


def a_node_that_is_cut_off_sends_its_clients_away(c):
    def r(*command):
        with connect(c) as fresh:
            return fresh(*command)
    with subscriber(c, 0, 'SUBSCRIBE', 'alone') as listener:
        c.kill('n2')
        c.kill('n3')
        try:
            contains(until_closed(listener)[-1], 'cannot reach half of the cluster')
            equal([r('PUBLISH', 'alone', '')[:9], r('SUBSCRIBE', 'alone')[:9]], ['-TRYAGAIN'] * 2)
        finally:
            c.start('n2')
            c.start('n3')
        wait_for('a subscription', lambda: r('SUBSCRIBE', 'alone')[0] == b'subscribe')


def a_channel_needs_the_grant_of_its_key_in_database_0(c):
    add_user(c, 'reader', 'read', 'redis')
    add_user(c, 'writer', 'write', 'redis')
    enable(c)
    with connect(c) as reader, connect(c, 1) as writer:
        for name, r in ('reader', reader), ('writer', writer):
            wait_for('the login', lambda name=name, r=r: r('AUTH', name, f'{name} secret') == '+OK')
        for r, denied in [(reader, 'PUBLISH a/x 1'), (reader, 'SUBSCRIBE a/x b/x'), (reader, 'PSUBSCRIBE a*'),
                          (reader, 'PUBSUB CHANNELS'), (reader, 'PUBSUB NUMSUB b/x'), (writer, 'SUBSCRIBE a/x'),
                          (writer, 'PUBLISH b/x 1')]:
            contains(f'{denied} {r(*denied.split())}', '-NOPERM')
        replies = writer.pipeline([['MULTI'], ['SET', 'a/k', 1], ['PUBLISH', 'b/x', 1], ['EXEC']])
        equal([reply.split()[0] for reply in replies], ['+OK', '+QUEUED', '-NOPERM', '-EXECABORT'])
        equal(writer('CONFIG', 'SET', 'notify-keyspace-events', 'KA'), '+OK')
        with connect(c, 1) as root:
            equal([root('AUTH', 'root', 'root secret'), root('PSUBSCRIBE', '*')[2]], ['+OK', ':1'])
            for n in range(5):
                equal([writer('SET', 'a/k', n), writer('PUBLISH', 'a/x', n), root.read()[2]], ['+OK', ':1', b'a/x'])
        wait_for('its end', lambda: writer('PUBLISH', 'a/x', 1) == ':0')
        equal(reader('PSUBSCRIBE', 'a/*')[2], ':1')
        equal([writer('PUBLISH', 'a/x', 1), reader.read()[3]], [':1', b'1'])
        c.must('user', 'revoke', 'reader', 'reader')
        writer('PUBLISH', 'a/x', 'secret')
        equal([reply[:7] for reply in until_closed(reader)], ['-NOPERM'])
        c.must('bucket', 'set', 'redis', '--rate', '1')
        wait_for('the limit', lambda: '-TRYAGAIN bucket redis' in writer('PUBLISH', 'a/x', 1))


TESTS = [a_message_reaches_every_node_and_shard_once_and_in_order,
         a_message_follows_the_writes_that_were_sent_before_it,
         patterns_and_shard_channels_are_counted_over_all_nodes,
         a_script_or_transaction_counts_the_subscriptions_of_all_nodes,
         a_star_gets_notifications_only_while_they_are_switched_on,
         a_pattern_for_notifications_also_gets_the_ordinary_channels_that_it_matches,
         names_and_the_patterns_of_a_node_are_limited,
         a_subscriber_that_does_not_read_is_disconnected_and_delays_nobody,
         a_subscriber_whose_node_missed_messages_is_disconnected,
         messages_that_exceed_the_memory_after_their_commit_leave_no_gap,
         subscribers_outlive_another_node_and_hear_it_when_it_is_back,
         a_node_that_is_cut_off_sends_its_clients_away,
         a_channel_needs_the_grant_of_its_key_in_database_0]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_SHARDS'] = SEVERAL_SHARDS
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
