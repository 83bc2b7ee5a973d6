# SPDX-License-Identifier: Apache-2.0
"""Random commands give the same replies from redis-server and from random nodes of a three-node cluster.

usage: redis_diff.py KVCTL KVD [FIRST_SEED [SEEDS]]

Expiry times are either in the past or more than a day away, so no reply depends on how fast the test runs. Relative
times lie at least a day apart for the same reason. Redis 7 lacks IFEQ and DELIFEQ, which a script provides.
Transactions run in database 0 only, because a numbered one has no strong writes.
"""

import contextlib
import random
import shutil
import subprocess
import sys
import time

import shared_helpers  # noqa: F401
from cluster import Cluster, Skipped, equal, run_tests, wait_for
from redis_diff_collections import ALL_KEYS, Collections, comparable
from resp import REDIS_SERVER, Connection, addresses

ROUNDS = 60
DAY = 86400
FAR = 4_000_000_000  # an absolute time, in seconds
KEYS = [b'a', b'b', b'ab', b'n', b'{t}1', b'{t}2', b'k\x00\xff\r\n', b'a*', b'[x]']
INTEGERS = [0, 1, -1, 2, 7, -5, 100, 2**63 - 1, 2**63 - 2, -2**63, -2**63 + 1, -2**63 + 2]
NOT_INTEGERS = ['', ' 1', '1 ', '+1', '01', '-0', '1.0', 'x', 2**63, -2**63 - 1]
FLOATS = ['0.1', '-1.5', '3e3', '1e-17', '5.0', '.5', '0x10', 'inf', '-inf', 'nan', '1e5000', '1e4932']
PATTERNS = ['*', 'a*', '?', '*b', '[a-b]*', '[^a]*', '{t}?', 'a\\*', '\\[x\\]', '*\x00*', 'a', '', '[',
            '[b-a]', '**?*']
NOT_QUEUED = 'DBSIZE', 'KEYS', 'SCAN', 'FLUSHDB', 'FLUSHALL', 'HELLO', 'AUTH', 'EXEC', 'WAIT', 'CLIENT'
# States of the key k, and commands that may leave it as it is. Each runs in each state. The key o is a set.
STATES = ['DEL k', 'SET k 1', f'SET k 1 EXAT {FAR}', 'HSET k a 1', 'SADD k a', 'ZADD k 1 a', 'RPUSH k a',
          'XADD k 1 a 1']
IDLE_WRITES = f'''SET k 1, SET k 1 NX, SET k 1 XX GET, SET k 1 KEEPTTL, SET k 1 NX PXAT 1, SETNX k 1,
    MSETNX k 1 o 1, GETSET k 1, GETDEL k, GETEX k, GETEX k PERSIST, GETEX k EXAT {FAR}, PERSIST k, EXPIREAT k {FAR},
    EXPIREAT k {FAR} NX, EXPIREAT k {FAR} GT, EXPIRE k 0, DEL k, TOUCH k, INCRBY k 0, INCRBYFLOAT k 0, APPEND k _,
    SETRANGE k 0 _, SETRANGE k 0 1, RENAME k k, RENAMENX k o, RENAMENX o k, SETBIT k 0 0, SETBIT k 9 0,
    BITFIELD k GET u8 0, BITFIELD k INCRBY u8 0 0, BITOP OR k k, HSET k a 1, HSETNX k a 1, HDEL k b, HINCRBY k a 0,
    HINCRBYFLOAT k a 0, SADD k a, SREM k b, SPOP k 0, SMOVE k k a, SMOVE k o b, SMOVE o k a, SUNIONSTORE k k,
    SINTERSTORE k none, ZADD k 1 a, ZADD k XX 1 b, ZADD k GT 0 a, ZINCRBY k 0 a, ZREM k b, ZPOPMIN k 0,
    ZREMRANGEBYSCORE k 2 3, ZREMRANGEBYRANK k 2 3, ZUNIONSTORE k 1 k, ZRANGESTORE k k 0 -1, ZMPOP 1 k MIN,
    LPUSHX k a, LPOP k 0, LSET k 0 a, LREM k 0 b, LINSERT k BEFORE b a, LTRIM k 0 -1, LMOVE k k LEFT LEFT,
    LMPOP 1 k LEFT, XTRIM k MAXLEN 1, XDEL k 2, XADD k NOMKSTREAM 1 a 1, XADD k MAXLEN 0 2 a 1, RPUSH k b; RPOP k,
    SADD k b; SREM k b, HSET k b 1; DEL k, ZADD k 0 b; ZPOPMIN k, INCR k; DECR k, SET k 1 NX; GETDEL k,
    INCR k; EXPIRE k 0, SETNX k 1; RENAME k o, SMOVE o k a; SMOVE k o a'''
SET_IF_EQUAL = "if redis.call('get', KEYS[1]) == ARGV[2] then return redis.call('set', KEYS[1], ARGV[1]) end"
DELETE_IF_EQUAL = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0"


class Commands:
    """Draws commands, most of them valid."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.pick = self.random.choice
        self.days = self.random.sample(range(1, 5000), 4999)

    def key(self):
        return self.pick(KEYS)

    def keys(self):
        return [self.key() for _ in range(self.random.randint(1, 4))]

    def integer(self, good=INTEGERS):
        return self.pick(good if self.random.random() < 0.85 else NOT_INTEGERS)

    def value(self):
        return self.pick([self.integer(), self.integer(), self.pick(FLOATS), 'text', self.random.randbytes(20)])

    def time(self, unit):
        if self.random.random() < 0.2:
            return self.integer([0, -1, -2**63] + ([2**63 - 1] if unit != 'PXAT' else []))
        if unit.endswith('AT'):
            seconds = self.pick([1000, FAR, FAR + 1, FAR + 2])
        else:
            seconds = self.days.pop() * DAY
        return seconds * 1000 + self.pick([0, 499, 500]) if unit[0] == 'P' else seconds

    def options(self, *names):
        words = []
        for name in self.random.choices(names + ('EX', 'PX', 'EXAT', 'PXAT'), k=self.pick([0, 1, 1, 1, 2, 2, 3])):
            words += [self.pick([name, name.lower()])] + ([] if name in names else [self.time(name)])
        return words

    def expire(self):
        name, unit = self.pick([('EXPIRE', 'EX'), ('PEXPIRE', 'PX'), ('EXPIREAT', 'EXAT'), ('PEXPIREAT', 'PXAT')])
        flags = self.random.choices(['NX', 'XX', 'GT', 'lt', 'what'], [3, 3, 3, 3, 1], k=self.pick([0, 0, 1, 1, 2]))
        return [name, self.key(), self.time(unit), *flags]

    def rare(self):
        return self.pick([
            ['DBSIZE'], ['KEYS', self.pick(PATTERNS)], ['KEYS', self.pick(PATTERNS)], ['PING'], ['ping', 'x'],
            ['SCAN', 0, 'COUNT', 1000, 'MATCH', self.pick(PATTERNS)], ['SCAN', 'x'], ['SCAN', 0, 'COUNT', 0],
            ['SCAN', 0, 'MATCH'], ['FLUSHDB', self.pick(['SYNC', 'async', 'now'])], ['FLUSHALL'],
            ['ECHO', self.value()], ['NOSUCH', 'x' * 100, 'y' * 100, 'z'], ['CLIENT', 'GETNAME'],
            ['CLIENT', 'SETNAME'], ['CLIENT', 'SETNAME', self.pick(['me', 'a b', ''])],
            ['HELLO', self.pick([1, 4, 'x'])], ['HELLO', 2, 'AUTH'],
            ['AUTH', 'secret'], ['AUTH', 'nobody', 'secret'], ['AUTH', 'default', 'x'], ['AUTH', 1, 2, 3], ['EXEC'],
            ['WAIT', 'x', 0], ['WAIT', 0, -1], ['WAIT', 0, 'x'], ['SELECT', -1], ['CONFIG', 'GET', 'databases']])

    def valid(self):
        key, small = self.key(), [0, 1, 2, 5, 30, -1, -2, -30]
        return self.pick([
            lambda: ['SET', key, self.value()],
            lambda: ['SET', key, self.value(), *self.options('NX', 'XX', 'GET', 'KEEPTTL')],
            lambda: ['SET', key, self.value(), *self.options('NX', 'XX', 'GET', 'KEEPTTL', 'PERSIST')],
            lambda: ['SET', key, self.value(), 'IFEQ', self.pick(['text', 1, 0, ''])],
            lambda: ['DELIFEQ', key, self.pick(['text', 1, 0, ''])],
            lambda: ['GETEX', key, *self.options('PERSIST')],
            lambda: [self.pick(['GET', 'get', 'STRLEN', 'TYPE', 'INCR', 'DECR', 'PERSIST', 'GETDEL']), key],
            lambda: [self.pick(['TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME']), key],
            lambda: [self.pick(['SETNX', 'GETSET', 'APPEND']), key, self.value()],
            lambda: self.pick([['SETEX', key, self.time('EX'), 'v'], ['PSETEX', key, self.time('PX'), 'v']]),
            lambda: [self.pick(['INCRBY', 'DECRBY']), key, self.integer()],
            lambda: ['INCRBYFLOAT', key, self.pick([self.integer(), self.pick(FLOATS)])],
            lambda: ['GETRANGE', key, self.integer(small + INTEGERS), self.integer(small + INTEGERS)],
            lambda: ['SETRANGE', key, self.integer(small + [2**29]), self.pick(['', 'xy', '1'])],
            lambda: [self.pick(['MGET', 'MGET', 'EXISTS', 'TOUCH', 'DEL', 'UNLINK']), *self.keys()],
            lambda: ['MSET', *[word for key in self.keys() for word in (key, self.value())]],
            self.expire, self.expire, self.rare])()

    def draw(self):
        command = self.valid()
        is_comparable = command[0] not in ('DELIFEQ', 'HELLO', 'CONFIG', 'SCAN') and 'IFEQ' not in command
        if is_comparable and self.random.random() < 0.04:
            return self.pick([command[:self.random.randint(1, len(command))], command + ['x']])
        return command

    def across_keys(self):
        pairs = [word for key in self.keys() for word in (key, self.value())]
        return self.pick([['RENAME', self.key(), self.key()], ['RENAMENX', self.key(), self.key()],
                          ['MSETNX', *pairs], ['MSETNX', *pairs[:-1]]])

    def queued(self):
        """A command that both servers queue, or refuse alike."""
        while True:
            command = self.pick([self.draw] * 12 + [self.across_keys] * 3 + [lambda: self.pick([
                ['MULTI'], ['WATCH', 'a'], ['UNWATCH'], ['WATCH'], ['SELECT', 0], ['SELECT', -1]])])()
            if for_redis(command) == command and command[0] not in NOT_QUEUED:
                return command

    def transaction(self):
        """Batches for the connection that runs it (0) and for another one (1)."""
        watch = [['WATCH', *self.keys()] for _ in range(self.pick([0, 1, 1, 2]))]
        between = [self.pick([self.queued, self.across_keys])() for _ in range(self.pick([0, 1, 3]))]
        between = [command for command in between if command[0] not in ('MULTI', 'WATCH')]
        body = [self.queued() for _ in range(self.pick([0, 1, 3, 8, 15]))]
        end = self.pick([['EXEC']] * 12 + [['DISCARD'], ['EXEC', 'x']])
        return [(0, [['SELECT', 0]] + watch), (self.pick([0, 1, 1]), [['SELECT', 0]] + between),
                (0, [['MULTI']] + body + [end])]


class CollectionCommands(Commands):
    """Draws commands on collections, and a few others on the same keys."""

    def key(self):
        return self.pick(ALL_KEYS)

    def valid(self):
        return Collections(self).draw() if self.random.random() < 0.9 else super().valid()

    def draw(self):
        command = super().draw()
        is_emulated = command[0] == 'DELIFEQ' or 'IFEQ' in command  # a script words WRONGTYPE differently
        pops_at_random = command[0] == 'SPOP' and len(command) == 2
        return self.draw() if is_emulated or pops_at_random else command


def for_redis(command):
    if command == ['DBSIZE']:  # that of Redis includes expired keys until it happens to remove them
        return ['EVAL', "return #redis.call('keys', '*')", 0]
    if command[0] == 'DELIFEQ':
        return ['EVAL', DELETE_IF_EQUAL, 1, *command[1:]]
    if command[3:4] == ['IFEQ']:
        return ['EVAL', SET_IF_EQUAL, 1, command[1], command[2], command[4]]
    return command


def agree(command, ours, theirs, drift_s):
    """DRIFT_S bounds how far apart the two servers can have run any command."""
    name = command[0]
    if name == 'KEYS' and isinstance(ours, list):
        return sorted(ours) == sorted(theirs)
    if name == 'SCAN' and isinstance(ours, list):
        return sorted(ours[1]) == sorted(theirs[1])
    if name.endswith(('TTL', 'EXPIRETIME')) and ours[0] == theirs[0] == ':' and \
            min(int(ours[1:]), int(theirs[1:])) > 0:
        unit = 1000 if name[0] == 'P' else 1
        is_exact = name.endswith('TIME') and int(theirs[1:]) >= FAR * unit
        return abs(int(ours[1:]) - int(theirs[1:])) <= (0 if is_exact else drift_s * unit)
    return comparable(name, ours) == comparable(name, theirs)


def compare(seed, kind, nodes, references):
    commands, started, history = kind(seed), time.monotonic(), []

    def run(index, batch):
        replies = nodes[index].pipeline(batch)
        expected = references[index].pipeline([for_redis(command) for command in batch])
        queued = [command for command, reply in zip(batch, expected) if reply == '+QUEUED']
        results = list(zip(batch, replies, expected))
        if batch[-1] == ['EXEC'] and isinstance(replies[-1], list) and isinstance(expected[-1], list):
            equal(len(replies[-1]), len(queued))
            results[-1:] = zip(queued, replies[-1], expected[-1])
        for command, ours, theirs in results:
            history.append(f'node {index}: {command} -> {ours!r:.200}')
            if command[0] == 'SCAN' and isinstance(ours, list) and ours[0] != b'0':
                continue  # cut short under load; redis_port.py follows cursors
            if not agree(command, ours, theirs, time.monotonic() - started + 2):
                last = '\n'.join(history[-25:])
                raise AssertionError(f'seed {seed}: Redis replies {theirs!r:.200} to the last of\n{last}')

    for connection in nodes + references:
        equal(connection('RESET'), '+RESET')
        connection('HELLO', 2 + seed % 2)
    equal([nodes[0]('FLUSHALL'), references[0]('FLUSHALL')], ['+OK', '+OK'])
    for _ in range(ROUNDS):
        index = commands.random.randrange(len(nodes))
        batch = [commands.draw() for _ in range(commands.pick([1, 1, 5, 30]))]
        if commands.random.random() < 0.1:
            batch.insert(commands.random.randrange(len(batch)), ['SELECT', commands.pick([0, 0, 3])])
        run(index, batch)
        for other, batch in commands.transaction() if commands.random.random() < 0.6 else ():
            run((index + other) % len(nodes), batch)


@contextlib.contextmanager
def redis_server(cluster):
    """Yields the path of its socket."""
    if not shutil.which(REDIS_SERVER):
        raise Skipped('redis-tools is not installed')
    path = cluster.path('redis.sock')
    words = ['redis-server', '--port', '0', '--unixsocket', path, '--save', '', '--dir', cluster.base]
    with subprocess.Popen(words, executable=REDIS_SERVER, stdout=subprocess.DEVNULL) as server:
        try:
            with wait_for('redis-server', lambda: Connection(path)) as redis:
                if b'redis_version:7.0.' not in redis('INFO', 'server'):
                    raise Skipped('the replies are those of Redis 7.0, and another version is installed')
            yield path
        finally:
            server.kill()


def random_commands_give_the_replies_of_redis(cluster, seeds, kinds=(Commands, CollectionCommands)):
    with redis_server(cluster) as path, contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Connection(address)) for address in addresses(cluster)]
        references = [stack.enter_context(Connection(path)) for _ in nodes]
        for seed in seeds:
            for kind in kinds:
                compare(seed, kind, nodes, references)


def aborts_watch(watcher, writer, state, commands):
    writer.pipeline([['DEL', 'k', 'o'], ['SADD', 'o', 'a'], state.split()])
    equal(watcher('WATCH', 'k'), '+OK')
    writer.pipeline(commands)
    return watcher.pipeline([['MULTI'], ['EXEC']])[-1] == '*-1'


def a_command_aborts_a_watch_exactly_when_it_does_in_redis(cluster, seeds):
    """Alone, and by turns in each of the ways in which commands share a commit."""
    def script(commands):
        calls = (f"redis.pcall({', '.join(map(repr, command))})" for command in commands)
        return [['EVAL', ' '.join(calls), 0]]

    ways = [lambda commands: [['EXISTS', 'k'], *commands, ['PERSIST', 'none'], ['TYPE', 'k']],
            lambda commands: [['DELIFEQ', 'k', 'other'], *commands], script,
            lambda commands: [['MULTI'], *commands, ['SADD', 'other', 1], ['EXEC']]]
    wrong, turn = [], seeds[0]
    with redis_server(cluster) as path, contextlib.ExitStack() as stack:
        ours, theirs = ([stack.enter_context(Connection(address)) for address in pair]
                        for pair in (addresses(cluster)[:2], [path] * 2))
        for text in IDLE_WRITES.split(','):
            commands = [[word.strip('_') for word in part.split()] for part in text.split(';')]
            for state in STATES:
                expected = aborts_watch(*theirs, state, commands)
                theirs[1].pipeline([['DEL', 'k'], state.split()])
                if str(theirs[1](*commands[0])).startswith('-WRONGTYPE') and state != STATES[1]:
                    continue
                turn += 1
                wrong += [(state, sent) for sent in (commands, ways[turn % len(ways)](commands))
                          if aborts_watch(*ours, state, sent) != expected]
    equal(wrong, [])


def so_they_do_with_a_page_for_every_few_items(_, seeds):
    cluster = Cluster(*sys.argv[1:3])
    cluster.environment.update(KVD_REDIS_FLUSHALL_DATABASES='16', KVD_LIMITS_COLLECTION_PAGE_SIZE='32B')
    with cluster:
        with Connection(addresses(cluster)[0]) as r:
            r('SADD', 'paged', *range(100))
            wait_for('the set to get pages', lambda: r('SSCAN', 'paged', 0)[0] != b'0')
        random_commands_give_the_replies_of_redis(cluster, seeds, [CollectionCommands])


def main(kvctl, kvd, first='1', count='6'):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_REDIS_FLUSHALL_DATABASES'] = '16'
    with cluster:
        seeds = range(int(first), int(first) + int(count))
        return run_tests([random_commands_give_the_replies_of_redis, so_they_do_with_a_page_for_every_few_items,
                          a_command_aborts_a_watch_exactly_when_it_does_in_redis], cluster, seeds)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
