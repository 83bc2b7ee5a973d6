# SPDX-License-Identifier: Apache-2.0
"""The commands of a connection take effect in order and lose no reply, on five nodes with two shards each.

usage: redis_order.py KVCTL KVD      (TAP on stdout)
"""

import collections
import contextlib
import itertools
import sys
import time

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.lua import CALL, UNLOCK
from helpers.metrics import node_metrics
from helpers.redis_faults import NODES, during, five_nodes, kill_with_writes_in_flight, revive
from helpers.resp import PATIENCE, connect, encode, together


def is_error(reply):
    return isinstance(reply, str) and reply[0] == '-'


def number(reply):
    return 0 if reply == '$-1' else int(reply)


def a_lock_is_released_after_the_writes_before_it(c):
    def client(node):
        with connect(c, node) as r:
            for i in range(24):
                while r('SET', 'lock', node, 'NX') != '+OK':
                    pass
                count = number(r('HGET', 'guarded', 'n')) + 1
                writes = [['HSET', 'guarded', *pair] for pair in (('by', node), ('at', i), ('n', count))]
                if i % 3 == 0:
                    writes = [['MULTI'], *writes, ['SET', 'by', node], ['EXEC']]
                release = ['EVAL', UNLOCK, 1, 'lock', node] if i % 2 else ['DEL', 'lock']
                equal(r.pipeline([*writes, release])[-1], ':1')
    together([lambda node=node: client(node) for node in range(3)])
    with connect(c) as r:
        equal(r('HGET', 'guarded', 'n'), b'72')


def commands_on_one_key_share_their_commits(c):
    def commits():
        return node_metrics(c, b'kvd_commit_total{what="batches"}')
    for order in 'connection', 'key':
        with connect(c) as r:
            equal(r('KV.ORDER', order), '+OK')
            before = commits()
            equal(r.pipeline([['RPUSH', order, i] for i in range(2000)]), [f':{i + 1}' for i in range(2000)])
            equal(r('LRANGE', order, 0, -1), [b'%d' % i for i in range(2000)])
            equal([now - then for now, then in zip(commits(), before) if now - then > 400], [])


def a_command_that_fails_does_not_fail_its_neighbours(c):
    c.must('bucket', 'create', 'small', '--strong-writes', '--quota', '64KiB')
    failing = [('-WRONGTYPE', 'LPUSH', 'n', 1), ('-ERR', 'INCR', 'text'), ('-ERR', 'SET', 'n', 0, 'EX', 0),
               ('-ERR', 'NOSUCH'), ('-ERR', 'RENAME', 'none', 'n'), ('-NOSCRIPT', 'EVALSHA', '0' * 40, 0),
               ('-ERR', 'EVAL', 'error()', 0), ('-OOM', 'SET', 'large', 'x' * 100000),
               ('-OOM', 'APPEND', 'n', '0' * 100000), ('-TOOLARGE', 'SET', 'k' * 4097, 1)]
    with connect(c) as r:
        wait_for('the bucket', lambda: r('SELECT', 'small') == '+OK')
        commands, expected = [['SET', 'text', 'x']], ['+OK']
        for i, (code, *words) in enumerate(failing, 1):
            commands += [['INCR', 'n'], words, ['RPUSH', 'list', i]]
            expected += [f':{i}', code, f':{i}']
        equal([reply.split()[0] for reply in r.pipeline(commands)], expected)


def a_hot_key_in_many_pipelines_stalls_none(c):
    took = []

    def client(index):
        counts = []
        with connect(c, index % len(NODES)) as r:
            for i in range(1, 16):
                began = time.monotonic()
                first, count, last = r.pipeline([['INCR', f'own{index}'], ['INCR', 'hot'], ['GET', f'own{index}']])
                took.append(time.monotonic() - began)
                equal((first, last), (f':{i}', b'%d' % i))
                counts.append(count)
        return counts
    counts = sum(together([lambda i=i: client(i) for i in range(40)]), [])
    equal(set(counts) ^ {f':{i + 1}' for i in range(len(counts))}, set())
    print(f'# a pipeline took {sorted(took)[len(took) // 2]:.3f} s, and at most {max(took):.3f} s')


class Chain:
    """One connection writes 1, 2, 3... to each key in turn. Others read the keys backwards."""

    def __init__(self, c, name, writes):
        self.c, self.writes, self.keys = c, writes, [f'{name}{i}' for i in range(8)]
        self.acknowledged, self.failed, self.seen = {}, set(), []

    def write(self, node):
        with connect(self.c, node) as r, contextlib.suppress(ConnectionError):
            for n in itertools.count(1):
                r.socket.sendall(b''.join(encode(*write(key, n))
                                          for key, write in zip(self.keys, itertools.cycle(self.writes))))
                for key in self.keys:
                    reply = r.read()
                    if reply is None:
                        return
                    if is_error(reply):
                        self.failed.add((key, n))
                    else:
                        self.acknowledged[key] = n
                yield

    def look(self, r):
        least = dict(self.acknowledged)
        replies = r.pipeline([['GET', key] for key in self.keys[::-1]])
        found = [(key, number(reply)) for key, reply in zip(self.keys[::-1], replies) if not is_error(reply)]
        stale = [(key, n) for key, n in found if n < least.get(key, 0)]
        if stale:  # wait_for would take an AssertionError for "not yet"
            raise RuntimeError(f'older than acknowledged: {stale}')
        self.seen.append(found)
        return len(found) == len(self.keys)

    def read(self, node):
        with connect(self.c, node) as r:
            while True:
                yield self.look(r)

    def check(self):
        with connect(self.c) as r:
            wait_for('every key', lambda: self.look(r), PATIENCE)
        equal(len(self.acknowledged), len(self.keys))
        for found in self.seen:
            for (later, n), (earlier, m) in itertools.combinations(found, 2):
                if m < n and (earlier, n) not in self.failed:
                    raise AssertionError(f'{later} was {n}, and then {earlier} was {m}')


def no_observer_and_no_crash_shows_a_later_command_without_an_earlier_one(c):
    writes = [lambda key, n: ['SET', key, n], lambda key, n: ['GETSET', key, n],
              lambda key, n: ['MSET', key, n, key + 'twin', n], lambda key, n: ['EVAL', CALL, 0, 'SET', key, n]]
    chains = [Chain(c, f'chain{i}:', writes if i < 2 else writes[:1]) for i in range(4)]
    writers = [chain.write(i % 2) for i, chain in enumerate(chains)]  # those at n2 die with it
    readers = [chain.read(3 + i % 2) for i, chain in enumerate(chains)]
    during([lambda: c.kill('n2'), lambda: revive(c, 'n2'),
            lambda: kill_with_writes_in_flight(c, 'n3'), lambda: revive(c, 'n3')], writers + readers)
    for chain in chains:
        chain.check()


def no_reply_is_lost_when_another_node_dies(c):
    """Each pair of commands stores an item and takes it out again."""
    kinds = [('RPUSH @ #', 'LPOP @'), ('SADD @ #', 'SPOP @'), ('ZADD @ 1 #', 'ZPOPMIN @'), ('SET @ #', 'GETDEL @'),
             ('SET @ #', 'GETSET @ none'), ('SET @ #', 'SET @ none GET'), ('RPUSH @ #', 'RPOPLPUSH @ @:done')]
    errors = collections.Counter()

    def client(index, kind, order, depth):
        def send(r, form, items):
            """TRYAGAIN says that nothing was changed."""
            commands = [form.replace('@', key).replace('#', item).split() for key, item in items.items()]
            for words, reply in zip(commands, r.pipeline(commands)):
                while str(reply).startswith('-TRYAGAIN') and errors[index] < 100:
                    errors[index] += 1
                    reply = r(*words)
                yield reply[0] if isinstance(reply, list) else reply
        with connect(c) as r:
            r('KV.ORDER', order)
            for n in itertools.count():
                items = {f'box{index}:{(n + i) % 16}': f'the-item-of-round-{n}-{i}' for i in range(depth)}
                equal(list(filter(is_error, send(r, kind[0], items))), [])
                equal(list(send(r, kind[1], items)), [item.encode() for item in items.values()])
                yield
    ways = [('connection', 1), ('connection', 8), ('key', 8)]
    clients = [client(i, kind, *way) for i, (kind, way) in enumerate(itertools.product(kinds, ways))]
    during([lambda: kill_with_writes_in_flight(c, 'n2'), lambda: revive(c, 'n2'),
            lambda: kill_with_writes_in_flight(c, 'n4'), lambda: revive(c, 'n4')], clients)


def each_block_of_a_shared_commit_is_applied_as_its_reply_says(c):
    replies = []

    def client():
        with connect(c) as r:
            while True:
                blocks = [[['MULTI'], ['INCR', 'jobs:count'], ['RPUSH', 'jobs', len(replies) + i], ['EXEC']]
                          for i in range(8)]
                replies.extend(r.pipeline(sum(blocks, []))[3::4])
                yield
    victim = max(c.json('partition', 'locate', 'jobs')['nodes'])
    during([lambda: kill_with_writes_in_flight(c, victim)], [client()])
    revive(c, victim)
    with connect(c) as r:
        count, jobs = r.pipeline([['MULTI'], ['GET', 'jobs:count'], ['LRANGE', 'jobs', 0, -1], ['EXEC']])[-1]
    places = {int(job): [f':{at}'] * 2 for at, job in enumerate(jobs, 1)}
    equal((int(count), len(places)), (len(jobs), len(jobs)))
    for job, reply in enumerate(replies):
        if not str(reply).startswith('-INDOUBT'):
            equal(places.get(job), None if is_error(reply) else reply)


def a_partition_without_a_quorum_fails_only_its_own_commands(c):
    def replicas(key):
        return set(c.json('partition', 'locate', key)['nodes'])
    down = set(sorted(replicas('lost') - {'n1'})[:2])
    first, last = itertools.islice((key for key in map('kept{}'.format, range(200)) if down - replicas(key)), 2)
    for node in down:
        c.kill(node)
    with connect(c) as r:
        replies = r.pipeline([['INCR', first], ['INCR', last], ['INCR', 'lost'], ['INCR', last], ['GET', first]])
        equal((is_error(replies.pop(2)), replies), (True, [':1', ':1', ':2', b'1']))


def the_order_can_be_relaxed_by_a_connection_or_the_configuration(c):
    with connect(c) as r:
        equal(r.pipeline([['KV.ORDER'], ['KV.ORDER', 'key'], ['KV.ORDER'], ['RESET'], ['KV.ORDER']]),
              [b'connection', '+OK', b'key', '+RESET', b'connection'])
        contains(r('KV.ORDER', 'none'), '-ERR')
    relaxed = Cluster(c.kvctl, c.environment['KVD'], nodes=1)
    relaxed.environment['KVD_REDIS_ORDERED'] = 'false'
    with relaxed, connect(relaxed) as r:
        equal(r.pipeline([['KV.ORDER'], ['KV.ORDER', 'connection'], ['KV.ORDER']]), [b'key', '+OK', b'connection'])


TESTS = [the_order_can_be_relaxed_by_a_connection_or_the_configuration,
         commands_on_one_key_share_their_commits,
         a_lock_is_released_after_the_writes_before_it,
         a_command_that_fails_does_not_fail_its_neighbours,
         a_hot_key_in_many_pipelines_stalls_none,
         no_observer_and_no_crash_shows_a_later_command_without_an_earlier_one,
         no_reply_is_lost_when_another_node_dies,
         each_block_of_a_shared_commit_is_applied_as_its_reply_says,
         a_partition_without_a_quorum_fails_only_its_own_commands]


if __name__ == '__main__':
    with five_nodes(*sys.argv[1:]) as cluster:
        sys.exit(run_tests(TESTS, cluster))
