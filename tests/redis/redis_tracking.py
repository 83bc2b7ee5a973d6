# SPDX-License-Identifier: Apache-2.0
"""Client-side caching on three nodes with several shards each: no client is left with a stale entry.

usage: redis_tracking.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import itertools
import os
import pathlib
import random
import signal
import sys
import threading

from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, pause, run_tests, wait_for
from helpers.node_state import pid_of
from helpers.resp import PATIENCE, Connection, addresses, connect, encode
from helpers.users import add_user, enable

EVERYTHING = '_'
CHANNEL = b'__redis__:invalidate'
numbers = itertools.count()


class Push(list):
    """A message of RESP3."""


class Tracker(Connection):
    """A connection of RESP3. `told` has the keys that were invalidated, and `cache` the results of get() since."""

    def __init__(self, c, *options, node=0, before=()):
        super().__init__(addresses(c)[node])
        self.told, self.cache, self.others = [], {}, []
        for command in *before, ('HELLO', 3):
            self(*command)
        equal(self('CLIENT', 'TRACKING', 'ON', *options), '+OK')

    def read_any(self):
        if self.file.peek(1)[:1] != b'>':
            return super().read()
        message = Push(super(Tracker, self).read() for _ in range(int(self.file.readline()[1:])))
        if message[0] != b'invalidate':
            self.others.append(message)
        elif message[1] == EVERYTHING:
            self.told.append(EVERYTHING)
            self.cache.clear()
        else:
            for key in message[1]:
                self.told.append(key.decode())
                self.cache.pop(key.decode(), None)
        return message

    def read(self):
        while isinstance(reply := self.read_any(), Push):
            pass
        return reply

    def get(self, *keys):
        self.socket.sendall(b''.join(encode('GET', key) for key in keys))
        for key in keys:
            reply = self.read()
            if isinstance(reply, bytes) or reply == '_':
                self.cache[key] = reply

    def await_key(self, key):
        while key not in self.told:
            assert self.read_any() is not None, f'the connection ended before {key} was invalidated'

    def news(self, writer, prefix='', choice=()):
        """The keys that were invalidated, up to the event of a write that begins now."""
        marker = f'{prefix}marker{next(numbers)}'
        self.pipeline([*choice, ('GET', marker)])
        writer('SET', marker, 1)
        self.await_key(marker)
        told, self.told = self.told, []
        return {key for key in told if 'marker' not in key}

    def await_end(self):
        with contextlib.suppress(ConnectionResetError):
            while self.read_any() is not None:
                pass


def info(r, name):
    return int(r('INFO', 'everything').split(name.encode() + b':')[1].split()[0])


def a_read_key_is_invalidated_once_by_a_write_through_any_node_or_port(c):
    with Tracker(c) as t, connect(c, 1) as w:
        w.pipeline([('HSET', 'hash', 'f', 1), ('SET', 'gone', 1), ('SADD', 'set1', 'a')])
        t.news(w)
        t.pipeline([('GET', 'absent'), ('HGET', 'hash', 'f'), ('MGET', 'gone', 'native', 'same'),
                    ('SUNION', 'set1', 'set2'), ('SET', 'written', 1)])
        w.pipeline([('SET', 'absent', 1), ('HSET', 'hash', 'g', 1), ('DEL', 'gone'), ('SADD', 'set2', 'b'),
                    ('SET', 'written', 2), ('SET', 'unread', 1)])
        c.must('put', 'native', 'v', '--bucket', 'redis', '-e', c.environment['KVCTL_ENDPOINTS'].split(',')[2])
        expected = {'absent', 'hash', 'gone', 'native', 'set2'}
        for key in expected:
            t.await_key(key)
        equal(t.news(w), expected)

        w('SET', 'absent', 2)
        equal(t.news(w), set())


def an_expiry_and_a_flush_invalidate(c):
    with Tracker(c, before=[('SELECT', 3)]) as t, connect(c, 2) as w:
        w.pipeline([('SELECT', 3), ('SET', 'flushed', 1), ('SET', 'brief', 1, 'PX', 1500)])
        t.news(w)
        t.get('brief', 'flushed')
        if t.cache.get('brief') == b'1':
            t.await_key('brief')
        w('FLUSHDB')
        t.await_key('flushed')


def a_field_that_expires_invalidates_its_hash(c):
    with Tracker(c) as t, connect(c, 1) as w:
        t('HSET', 'fields', 'kept', 1, 'brief', 1)
        t('HPEXPIRE', 'fields', 1500, 'FIELDS', 1, 'brief')
        t.news(w)
        while t('HLEN', 'fields') == ':2':
            t.await_key('fields')
            t.told.clear()


def the_reads_of_blocks_and_scripts_are_tracked(c):
    with Tracker(c) as t, connect(c, 1) as w:
        t.pipeline([('MULTI',), ('GET', 'in-block'), ('EXEC',),
                    ('EVAL', 'return {redis.call("GET", KEYS[1]), redis.call("GET", "undeclared")}', 1, 'declared'),
                    ('MULTI',), ('EVAL', 'return 1', 0), ('EXISTS', 'beside-script'), ('EXEC',),
                    ('RPUSH', 'sorted', 1), ('SORT_RO', 'sorted', 'GET', 'found*')])
        keys = 'in-block', 'declared', 'undeclared', 'beside-script', 'found1'
        w.pipeline([('SET', key, 1) for key in keys])
        for key in keys:
            t.await_key(key)


def an_invalidation_does_not_overtake_the_reply_that_it_concerns(c):
    """Without order the GET ends at once, and its reply waits for the script."""
    with Tracker(c, before=[('KV.ORDER', 'key')]) as t, Tracker(c, 'BCAST', 'PREFIX', 'overtaken') as observer, \
            connect(c) as w:
        w('SET', 'overtaken', 'old')
        observer.news(w, 'overtaken')
        t.socket.sendall(encode('EVAL', 'while true do end', 1, 'other') + encode('GET', 'overtaken'))
        wait_for('the read', lambda: info(w, 'tracking_total_keys') == 1)
        w('SET', 'overtaken', 'new')
        observer.await_key('overtaken')
        wait_for('the script to end', lambda: w('SCRIPT', 'KILL') == '+OK')
        contains(t.read(), '-')
        t.read()
        equal(t.told, [])
        t.await_key('overtaken')


def an_own_write_invalidates_what_an_earlier_script_has_read(c):
    with Tracker(c) as t:
        t.pipeline([('EVAL', 'return redis.call("GET", KEYS[1])', 1, 'scripted'), ('SET', 'scripted', 1)])
        t.await_key('scripted')


def an_own_write_invalidates_before_the_next_reply(c):
    for options in (), ('BCAST', 'PREFIX', 'own'):
        with Tracker(c, *options) as t, connect(c, 1) as w:
            for value in range(20):
                t.get('own')
                t.pipeline([('SET', 'own', value), ('PING',)])
                equal(t.cache, {})
            t.news(w, 'own')
            t('SET', 'own', 'last')
            t.get('own')
            t.told.clear()
            equal(t.news(w, 'own'), set())


def noloop_spares_only_a_client_that_knows_the_whole_value(c):
    for options in (), ('BCAST', 'PREFIX', 'loop'):
        with Tracker(c, 'NOLOOP', *options) as t, connect(c, 1) as w:
            t.get('loop')
            t('SET', 'loop', 'mine')
            equal(t.news(w, 'loop'), set())
            w('SET', 'loop', 'theirs')
            t.await_key('loop')

            t('HGETALL', 'loop-hash')
            w('HINCRBY', 'loop-hash', 'theirs', 1)
            t('HINCRBY', 'loop-hash', 'mine', 1)
            t.await_key('loop-hash')


def optin_and_optout_choose_the_next_command_or_block(c):
    for mode, word, expected in ('OPTIN', 'YES', {'next', 'block'}), ('OPTOUT', 'NO', {'first', 'after', 'last'}):
        caching = 'CLIENT', 'CACHING', word
        with Tracker(c, mode) as t, connect(c, 1) as w:
            t.pipeline([('GET', mode + 'first'), caching, ('GET', mode + 'next'), ('GET', mode + 'after'),
                        caching, ('MULTI',), ('GET', mode + 'block'), ('EXEC',),
                        caching, ('NOSUCH',), ('GET', mode + 'last')])
            w.pipeline([('SET', mode + key, 1) for key in ('first', 'next', 'after', 'block', 'last')])
            for key in expected:
                t.await_key(mode + key)
            equal(t.news(w, choice=[caching] if mode == 'OPTIN' else []), {mode + key for key in expected})


def bcast_reports_every_key_under_its_prefixes(c):
    with Tracker(c, 'BCAST', 'PREFIX', 'a:') as t, connect(c, 1) as w:
        equal(t('CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', 'b:'), '+OK')
        w.pipeline([('SET', key, 1) for key in ('a:1', 'b:1', 'c:1')])
        t.await_key('b:1')
        t.await_key('a:1')
        equal(t.news(w, 'a:'), {'a:1', 'b:1'})
        contains(t('CLIENT', 'INFO'), b'flags=tB ')


def another_database_invalidates_everything_once_it_is_watched(c):
    for database, options in (4, ()), (5, ('BCAST',)):
        with Tracker(c, *options) as t, connect(c, 1) as w:
            t('SELECT', database)
            if not options:
                t.get('k')
            t.await_key(EVERYTHING)
            t.get('k')
            w.pipeline([('SELECT', database), ('SET', 'k', 1)])
            t.await_key('k')


def a_blocked_client_gets_its_invalidations(c):
    with Tracker(c) as t, connect(c) as w:
        t.get('while-blocked')
        t.socket.sendall(encode('BLPOP', 'never', 0))
        wait_for('the client to block', lambda: info(w, 'blocked_clients') == 1)
        w('SET', 'while-blocked', 1)
        t.await_key('while-blocked')


def redirect_sends_the_messages_to_a_subscriber_on_any_shard(c):
    with contextlib.ExitStack() as stack, connect(c, 1) as w:
        for listener in [stack.enter_context(connect(c)) for _ in range(2)]:
            target = listener('CLIENT', 'ID')[1:]
            listener('SUBSCRIBE', CHANNEL)
            for _ in range(2):
                t = stack.enter_context(Tracker(c, 'REDIRECT', target))
                key = f'redirected{next(numbers)}'
                t.get(key)
                w('SET', key, 1)
                equal(listener.read(), [b'message', CHANNEL, [key.encode()]])
        contains(w('CLIENT', 'TRACKING', 'ON', 'REDIRECT', target), 'must be connected to this node')
        equal(w('CLIENT', 'GETREDIR'), ':-1')

        equal(t('CLIENT', 'KILL', 'ID', target), ':1')
        t.get('broken')
        w('SET', 'broken', 1)
        equal(t.read_any(), [b'tracking-redir-broken', ':' + target])
        contains(t('CLIENT', 'TRACKINGINFO')[b'flags'], b'broken_redirect')


def a_full_table_invalidates_the_oldest_keys_and_is_freed_with_its_client(c):
    keys = [f'{i:01000}' for i in range(5000)]
    c.must('config', 'set', 'limits.memory', '64MiB', '--node', 'n3')
    with Tracker(c, node=2) as t, connect(c, 2) as r:
        for at in range(0, len(keys), 500):
            t('MGET', *keys[at:at + 500])
        t('PING')
        claim(0, '<', len(t.told), '<', len(keys))
        equal((t.told, info(r, 'tracking_total_keys')), (keys[:len(t.told)], len(keys) - len(t.told)))
        equal(info(r, 'tracking_clients'), 1)
        t('RESET')
        equal([info(r, name) for name in ('tracking_total_items', 'tracking_clients')], [0, 0])


def no_cache_stays_stale_while_writers_race_and_a_node_dies(c):
    keys = [f'race{i}' for i in range(8)]

    def write(node, until):
        with connect(c, node) as w:
            while not until.is_set():
                w('SET', random.choice(keys), next(numbers))

    def is_current(t):
        t('PING')
        return all(r('GET', key) == value for key, value in t.cache.items())

    with contextlib.ExitStack() as stack, connect(c) as r:
        r.pipeline([('SET', key, 0) for key in keys])
        modes = (), ('BCAST', 'PREFIX', 'race'), ('NOLOOP',)
        trackers = [stack.enter_context(Tracker(c, *options, node=i % 2)) for i, options in enumerate(modes)]
        trackers[0]('KV.CONSISTENCY', 'eventual')
        for number in range(20):
            until = threading.Event()
            writers = [threading.Thread(target=write, args=(node, until)) for node in (0, 1)]
            for writer in writers:
                writer.start()
            if number == 10:
                c.kill('n3')
            for step in range(6):
                if step == 5:
                    until.set()
                for t in trackers:
                    t.get(*(key for key in keys if key not in t.cache))
                    t('PING')
            for writer in writers:
                writer.join()
            for t in trackers:
                wait_for('a current cache', lambda: is_current(t), PATIENCE)
    c.start('n3')


def a_node_that_is_cut_off_invalidates_everything(c):
    with Tracker(c) as t:
        t.get('before-the-cut')
        others = [pid_of(c, node) for node in ('n2', 'n3')]
        try:
            for pid in others:
                pause(pid)
            t.await_key(EVERYTHING)
        finally:
            for pid in others:
                os.kill(pid, signal.SIGCONT)
    wait_for('a healthy cluster', lambda: c.json('status')['state'] == 'healthy', PATIENCE)


def a_dropped_bucket_closes_the_connection(c):
    c.must('bucket', 'create', 'dropped', '--number', '77')
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', 'dropped') == '+OK')
    with Tracker(c, before=[('SELECT', 'dropped')]) as t:
        t.get('k')
        c.must('bucket', 'drop', 'dropped', '--yes')
        t.await_end()
        equal(t.cache, {})


def a_node_stops_cleanly_while_its_clients_track(c):
    with Tracker(c, node=1) as t, Tracker(c, 'BCAST', node=1):
        t.get('at-the-end')
        os.kill(pid_of(c, 'n2'), signal.SIGTERM)
        t.await_end()
    log = pathlib.Path(c.dir, 'n2', 'log')
    wait_for('the node to stop', lambda: 'event=server.stopped' in log.read_text(), PATIENCE)
    wait_for('the node to start', lambda: c.run('dev', 'start', 'n2', '--dir', c.dir)[0] == 0, PATIENCE)


def grants_apply(c):
    add_user(c, 'ann', 'read', bucket='redis')
    enable(c)
    ann = 'AUTH', 'ann', 'ann secret'
    with connect(c) as w, connect(c) as r:
        wait_for('logins', lambda: w('AUTH', 'root', 'root secret') == '+OK' and r(*ann) == '+OK', PATIENCE)
        contains(r('CLIENT', 'TRACKING', 'ON', 'BCAST'), '-NOPERM')
        contains(r('CLIENT', 'TRACKING', 'ON', 'REDIRECT', w('CLIENT', 'ID')[1:]), 'as the same user')
        equal(r('SUBSCRIBE', CHANNEL)[0], b'subscribe')

        with Tracker(c, before=[ann]) as t, Tracker(c, 'BCAST', 'PREFIX', 'a/', before=[ann]) as all_of_a:
            t.get('a/1', 'secret')
            w.pipeline([('SET', 'secret', 1), ('SET', 'a/1', 1)])
            for tracker in t, all_of_a:
                tracker.await_key('a/1')
                equal(tracker.news(w, 'a/'), {'a/1'})

            t.get('a/2')
            c.must('user', 'revoke', 'ann', 'ann')
            wait_for('the revocation', lambda: '-NOPERM' in t('GET', 'a/2'))
            w('SET', 'a/2', 1)
            for tracker in t, all_of_a:
                tracker.await_end()
                equal([key for key in tracker.told if 'marker' not in key], [EVERYTHING])


TESTS = [a_read_key_is_invalidated_once_by_a_write_through_any_node_or_port,
         an_expiry_and_a_flush_invalidate,
         a_field_that_expires_invalidates_its_hash,
         the_reads_of_blocks_and_scripts_are_tracked,
         an_invalidation_does_not_overtake_the_reply_that_it_concerns,
         an_own_write_invalidates_what_an_earlier_script_has_read,
         an_own_write_invalidates_before_the_next_reply,
         noloop_spares_only_a_client_that_knows_the_whole_value,
         optin_and_optout_choose_the_next_command_or_block,
         bcast_reports_every_key_under_its_prefixes,
         another_database_invalidates_everything_once_it_is_watched,
         a_blocked_client_gets_its_invalidations,
         redirect_sends_the_messages_to_a_subscriber_on_any_shard,
         a_full_table_invalidates_the_oldest_keys_and_is_freed_with_its_client,
         no_cache_stays_stale_while_writers_race_and_a_node_dies,
         a_node_that_is_cut_off_invalidates_everything,
         a_dropped_bucket_closes_the_connection,
         a_node_stops_cleanly_while_its_clients_track,
         grants_apply]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_SHARDS'] = SEVERAL_SHARDS
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
