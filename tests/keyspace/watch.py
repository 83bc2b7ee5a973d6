# SPDX-License-Identifier: Apache-2.0
"""kvctl watch, kvctl get --newer-than, keyspace notifications, and the example of docs/guide/watch.md.

usage: watch.py KVCTL KVD FOLLOW_CONFIG      (TAP on stdout)
"""

import contextlib
import http.client
import json
import os
import signal
import sys

from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, pause, run_tests, wait_for
from helpers.resp import PATIENCE, Connection, addresses, module
from helpers.users import add_user, enable, login
from helpers.watches import Running, watch
from helpers.wire import nodes


def put(c, key, value, *flags):
    return c.must('put', key, value, '-c', 'strong', *flags).decode().strip()


def events_show_the_present_state_and_then_every_kind_of_change(c):
    version = put(c, 'e/old', 'a\tb')
    put(c, 'other', 'x')
    with watch(c, 'e/', '--initial', '-o', 'jsonl') as w, watch(c, '--key', 'e/new') as one:
        listed = [json.loads(line) for line in w.until('synced')]
        equal({(e['type'], e.get('key'), e.get('value'), e.get('version')) for e in listed},
              {('put', 'e/old', 'a\tb', version), ('synced', None, None, None)})
        equal(all(e['cursor'] for e in listed), True)
        put(c, 'e/newer', '')
        equal(json.loads(w.until('e/newer')[-1])['value'], '')
        put(c, 'e/new', 'x\ny')
        equal(one.until('e/new'), ['put\te/new\tx\\ny\n'])
        c.must('del', 'e/old', '-c', 'strong')
        equal(json.loads(w.until('"delete"')[-1])['key'], 'e/old')
        c.must('expire', 'e/new', '100ms')
        last = one.until('\te/new\n')[-1]
        claim(last, 'in', ('expire\te/new\n', 'delete\te/new\n'))
        one.process.send_signal(signal.SIGINT)
        code, talk = one.end()
        equal(code, 130)
        contains(talk, 'continue with --cursor ')


def a_consumer_resumes_at_the_event_whose_command_failed(c):
    keep = '--cursor-file', c.path('cursor')
    show = 'echo "$KVCTL_WATCH_TYPE $KVCTL_WATCH_KEY $KVCTL_WATCH_VERSION $(cat)"'
    with watch(c, 'r/', *keep, '--', 'sh', '-c', 'exit 42') as failing:
        version = put(c, 'r/1', 'one')
        equal(failing.end()[0], 42)
    put(c, 'r/2', 'while it was down')
    with watch(c, 'r/', *keep, '--', 'sh', '-c', show) as resumed:
        lines = resumed.until('r/2')
        expected = f'put r/1 {version} one\n'
        if expected not in lines:
            resumed.until(expected)


def runs_that_stop_at_the_limit_get_through_the_listing(c):
    c.must('mput', 'z/1', 'a', 'z/2', 'b', 'z/3', 'c', '-c', 'strong')
    words = 'watch', 'z/', '--initial', '--limit', '1', '--cursor-file', c.path('cz'), '--within', '1s'
    runs = []
    wait_for('the end of the listing', lambda: runs.append(c.run(*words)[1]) or b'synced' in runs[-1])
    equal(b''.join(runs), b'put\tz/1\ta\nput\tz/2\tb\nput\tz/3\tc\nsynced\n')
    put(c, 'z/4', 'd')
    wait_for('the next change', lambda: c.must(*words) == b'put\tz/4\td\n')


def runs_that_stop_at_the_limit_get_through_the_changes_of_all_shards(c):
    words = 'watch', 'many/', '--limit', '4', '--keys-only', '--cursor-file', c.path('cm'), '--within', '1s'
    c.run(*words)
    keys = [f'many/{n}' for n in range(100)]
    c.must('load', '-', '--format', 'tsv', '-c', 'strong', stdin=''.join(f'{key}\tv\n' for key in keys).encode())
    missing = set(keys)
    for _ in range(3 * len(keys)):  # each run passes at least one note of one replica
        missing -= set(c.run(*words)[1].decode().split())
        if not missing:
            break
    equal(len(missing), 0)


def a_cursor_beyond_the_retention_gets_a_resync_and_the_present_state(c):
    c.must('bucket', 'create', 'brief', '--retention-size', '1')
    brief = '--bucket', 'brief'
    put(c, 'kept', 'old', *brief)
    put(c, 'gone', 'old', *brief)
    cursor = c.run('watch', '', *brief, '--within', '1ms')[2].split()[-1]
    c.must('del', 'gone', '-c', 'strong', *brief)
    put(c, 'kept', 'new', *brief)

    def resumed():
        with watch(c, '', *brief, '--cursor', cursor) as w:
            return w.until('\n') == ['resync\n'] and w.until('synced')

    equal(set(wait_for('the history to be deleted', resumed)) - {'resync\n'}, {'put\tkept\tnew\n', 'synced\n'})


def bad_input_is_refused_with_the_reason(c):
    code, _, talk = c.run('watch', 'b/', '--within', '1ms')
    equal(code, 6)
    cursor = talk.split()[-1]
    with open(c.path('empty'), 'w', encoding='ascii'):
        pass
    for words, why in ((['other/', '--cursor', cursor], 'cursor'), (['b/', '--cursor', 'AAAA'], 'cursor'),
                       (['b/', '--cursor', '?'], 'earlier watch'), (['', '--key'], 'the key is empty'),
                       (['j/', 'y/'], 'put -- before'), (['j/', 'y/', '--', 'true'], 'one prefix'),
                       (['b/', '--cursor-file', c.path('empty')], 'does not hold a cursor')):
        code, _, talk = c.run('watch', '--within', '1s', *words)
        equal(code, 2)
        contains(talk, why)
    put(c, 'b/1', 'v')
    equal(c.must('watch', 'b/', '--cursor', cursor, '--limit', '1', '--keys-only'), b'put\tb/1\n')


def get_waits_for_a_newer_version(c):
    with Running(c, c.kvctl, 'get', 'g', '--newer-than', 'none') as waiting:
        version = put(c, 'g', 'first')
        equal((waiting.until('first'), waiting.end()), (['first'], (0, '')))
    equal(c.run('get', 'g', '--newer-than', version, '--within', '150ms')[:2], (6, b''))
    with Running(c, c.kvctl, 'get', 'g', '--newer-than', version) as waiting:
        c.must('del', 'g', '-c', 'strong')
        equal(waiting.end()[0], 3)
    equal(c.run('get', 'g', '--within', '1s')[0], 2)


def dropping_the_bucket_ends_the_watch(c):
    c.must('bucket', 'create', 'doomed')
    with watch(c, '', '--bucket', 'doomed') as w:
        c.must('bucket', 'drop', 'doomed', '--yes')
        code, talk = w.end()
        equal(code, 11)
        claim('continue with', 'not in', talk)


def await_message(r, expected):
    while (message := r.read()) != expected:
        claim(message[0], 'in', (b'message', b'pmessage'))


def subscriptions_reply_as_in_redis(c):
    key, pattern = b'__keyspace@5__:k', b'__keyevent@5__:*'
    with Connection(addresses(c)[0]) as r, Connection(addresses(c)[1]) as writer:
        contains(r('SUBSCRIBE', key, '__keyspace@news'), 'nothing would arrive')
        contains(str(r('SUBSCRIBE', '__keyevent@5__:expire')), 'set, del and expired')
        contains(str(r('PSUBSCRIBE', '__keyevent@*__:rename_*')), 'set, del and expired')
        equal(r('UNSUBSCRIBE'), [b'unsubscribe', '$-1', ':0'])
        equal([r('SUBSCRIBE', key, key), r.read()], [[b'subscribe', key, ':1']] * 2)
        equal(r('PSUBSCRIBE', pattern), [b'psubscribe', pattern, ':2'])
        equal(r('PING'), [b'pong', b''])
        contains(r('GET', 'k'), "-ERR Can't execute 'get'")
        equal(writer.pipeline([['SELECT', 5], ['KV.CONSISTENCY', 'strong'], ['SET', 'kk', 1]]), ['+OK'] * 3)
        equal(r.read(), [b'pmessage', pattern, b'__keyevent@5__:set', b'kk'])
        writer('SET', 'k', 1)
        await_message(r, [b'message', key, b'set'])
        writer('DEL', 'k')
        await_message(r, [b'message', key, b'del'])
        r.socket.sendall(b'PUNSUBSCRIBE\r\nRESET\r\n')
        await_message(r, [b'punsubscribe', pattern, ':1'])
        await_message(r, '+RESET')
        writer('SET', 'k', 2)
        equal(r('PING'), '+PONG')
        r('HELLO', 3)
        equal([r('SUBSCRIBE', key), r.read(), r.read(), r.read()], ['>3', b'subscribe', key, ':1'])


def a_subscriber_that_does_not_read_loses_nothing_and_holds_up_nobody(c):
    keys = [b'%04d' % i * 1000 for i in range(4000)]  # 40 MB of messages: more than a connection may buffer
    with (Connection(addresses(c)[0]) as r, Connection(addresses(c)[1]) as writer,
          contextlib.ExitStack() as stack):
        others = [stack.enter_context(Connection(addresses(c)[0])) for _ in range(4)]  # whose watch it shares
        equal({other('PSUBSCRIBE', '__keyspace@6__:*3999')[0] for other in others}, {b'psubscribe'})
        equal([r('SELECT', 6), r('PSUBSCRIBE', '*' * 1000)[0], writer('SELECT', 6)], ['+OK', b'psubscribe', '+OK'])
        for at in range(0, len(keys), 100):
            equal(set(writer.pipeline([['SET', key, ''] for key in keys[at:at + 100]])), {'+OK'})
        equal({other.read()[2] for other in others}, {b'__keyspace@6__:' + keys[-1]})
        due = set(keys)
        while due:
            message = r.read()
            equal(isinstance(message, list) or message, True)
            due.discard(message[3])


def metric(c, node, name):
    with open(os.path.join(c.dir, 'http'), encoding='ascii') as file:
        address = file.read().split()[node]
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as link:
        link.request('GET', '/metrics')
        return [float(line.split()[-1]) for line in link.getresponse() if line.startswith(name)]


def feed_bytes(c, node):
    return metric(c, node, b'kvd_feed_bytes')


def subscribers_share_a_watch_that_outlives_the_first_of_them(c):
    """Metrics lag, so the test before this one must open no watch on the third node."""
    with contextlib.ExitStack() as stack, Connection(addresses(c)[1]) as writer:
        watches, events = (metric(c, 2, name)[0] for name in (b'kvd_watches ', b'kvd_watch_events_total'))
        listeners = [stack.enter_context(Connection(addresses(c)[2])) for _ in range(40)]
        for i, r in enumerate(listeners):
            equal(r('PSUBSCRIBE', f'__keyspace@7__:*:{i}')[0], b'psubscribe')
        equal([r('PUNSUBSCRIBE')[0] for r in listeners[:4]], [b'punsubscribe'] * 4)
        equal(set(writer.pipeline([['SELECT', 7]] + [['SET', f'k:{i}', 1] for i in range(40)])), {'+OK'})
        equal([r.read()[2] for r in listeners[4:]], [b'__keyspace@7__:k:%d' % i for i in range(4, 40)])
        equal([r('PING') for r in listeners[:4]], ['+PONG'] * 4)
        wait_for('the metrics', lambda: metric(c, 2, b'kvd_watch_events_total')[0] >= events + 36)
        claim(metric(c, 2, b'kvd_watches ')[0] - watches, '<=', int(SEVERAL_SHARDS))  # one for each shard


def a_subscriber_whose_node_missed_the_history_is_told_so(c):
    """It runs first, so that the feed holds no other bucket."""
    def lost():
        with Connection(addresses(c)[2]) as r, Connection(addresses(c)[0]) as writer:
            equal([r('SELECT', 'lossy'), writer('SELECT', 'lossy')], ['+OK'] * 2)
            equal(r('PSUBSCRIBE', '__keyspace@*__:*')[0], b'psubscribe')
            pause(pid)
            try:
                equal([writer('SET', key, 1) for key in 'abcdefgh'], ['+OK'] * 8)
                wait_for('the history to be deleted', lambda: feed_bytes(c, 0) == feed_bytes(c, 1) == [0])
            finally:
                os.kill(pid, signal.SIGCONT)
            due = set(b'abcdefgh')
            while due and isinstance(message := r.read(), list):
                due.discard(message[2][-1])
            return due and 'notifications were lost' in message and r.read() is None

    c.must('bucket', 'create', 'lossy', '--retention-size', '1', '-c', 'strong')
    with open(os.path.join(c.dir, 'n3', 'pid'), encoding='ascii') as file:
        pid = int(file.read())
    wait_for('a subscription that loses its history', lost, seconds=60)


def redis_py_follows_a_prefix(c):
    host, port = addresses(c)[2]
    r = module('redis').Redis(host=host, port=port, socket_timeout=PATIENCE)
    r.config_set('notify-keyspace-events', 'KEA')
    with r.pubsub() as listener:
        listener.psubscribe('__keyspace@0__:user:*')
        messages = listener.listen()
        equal(next(messages)['type'], 'psubscribe')
        r.set('unrelated', 'x')
        r.set('user:1', 'x')
        equal(next(messages), {'type': 'pmessage', 'pattern': b'__keyspace@0__:user:*',
                               'channel': b'__keyspace@0__:user:1', 'data': b'set'})
        r.pexpire('user:1', 100)
        claim(next(m['data'] for m in messages if m['data'] != b'set'), 'in', (b'expired', b'del'))


def the_example_follows_its_configuration_while_a_node_is_killed(c):
    put(c, 'config/workers', '8')
    with Running(c, sys.argv[3], nodes(c)[0]) as service:
        equal(service.until('workers'), ['log_level=info workers=8\n'])
        c.kill('n1')
        put(c, 'config/log_level', 'debug', '--timeout', '30s')
        service.until('log_level=debug workers=8')
        c.must('del', 'config/workers', '-c', 'strong', '--timeout', '30s')
        service.until('log_level=debug workers=4')


def watches_need_a_grant_and_end_when_it_is_revoked(c):
    add_user(c, 'ann', 'read')
    enable(c)
    c.environment.update(login(c, 'root'))
    ann = login(c, 'ann')
    equal([c.run('watch', '', **ann)[0], c.run('get', 'b', '--newer-than', 'none', **ann)[0]], [9, 9])
    put(c, 'a/kept', 'v')
    for words, wanted, misleading in (('scan --from a/ --to a0', 'the prefix alone', 'narrow'),
                                      ('del --prefix a/ --yes', 'stopped after 0', 'again'),
                                      ('config set log.level info', 'to see settings', 'CONFIG_')):
        code, _, talk = c.run(*words.split(), **ann)
        contains(talk, wanted)
        equal((words, code), (words, 9))
        claim(misleading, 'not in', talk)
    c.must('role', 'grant', 'ann', 'read', '--bucket', '5', '--prefix', 'a/')
    with (watch(c, 'a/', **ann) as w, Running(c, c.kvctl, 'get', 'a/secret', '--newer-than', 'none', **ann) as get,
          Connection(addresses(c)[1]) as r, contextlib.ExitStack() as stack):
        others = [stack.enter_context(Connection(addresses(c)[1])) for _ in range(4)]  # that it shares with
        for other in others:
            equal(other('AUTH', 'root', 'root secret'), '+OK')
            equal([other('PSUBSCRIBE', f'__keyspace@5__:{p}')[0] for p in ('*z', 'a/*z')], [b'psubscribe'] * 2)
        equal(r('AUTH', 'ann', 'ann secret'), '+OK')
        contains(r('PSUBSCRIBE', '__keyspace@5__:*'), '-NOPERM')
        equal(r('PSUBSCRIBE', '__keyspace@5__:a/*')[0], b'psubscribe')
        put(c, 'a/open', 'v')
        w.until('a/open')
        c.must('user', 'revoke', 'ann', 'ann')
        equal([w.end()[0], get.end()[0]], [9, 9])
        contains(r.read(), '-NOPERM the subscription has ended')
        equal(r.read(), None)
        equal([other('PING') for other in others], [[b'pong', b'']] * 4)
    c.must('auth', 'disable')


TESTS = [a_subscriber_whose_node_missed_the_history_is_told_so,
         events_show_the_present_state_and_then_every_kind_of_change,
         a_consumer_resumes_at_the_event_whose_command_failed, bad_input_is_refused_with_the_reason,
         runs_that_stop_at_the_limit_get_through_the_listing,
         runs_that_stop_at_the_limit_get_through_the_changes_of_all_shards,
         a_cursor_beyond_the_retention_gets_a_resync_and_the_present_state,
         get_waits_for_a_newer_version, dropping_the_bucket_ends_the_watch, subscriptions_reply_as_in_redis,
         a_subscriber_that_does_not_read_loses_nothing_and_holds_up_nobody,
         subscribers_share_a_watch_that_outlives_the_first_of_them, redis_py_follows_a_prefix,
         watches_need_a_grant_and_end_when_it_is_revoked,
         the_example_follows_its_configuration_while_a_node_is_killed]


def main(kvctl, kvd, _):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_SHARDS'] = SEVERAL_SHARDS  # polls and their replies cross between shards
    cluster.environment['KVD_REDIS_NOTIFY_WILDCARDS'] = 'true'
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
