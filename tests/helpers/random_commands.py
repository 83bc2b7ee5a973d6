# SPDX-License-Identifier: Apache-2.0
"""Random commands, and the comparison of their replies with those of Valkey."""

import random

from helpers.random_collections import ALL_KEYS, Collections, comparable
from helpers.random_derived import DERIVED_KEYS, Derived, comparable_places

DAY = 86400
FAR = 4_000_000_000  # an absolute time, in seconds
KEYS = [b'a', b'b', b'ab', b'n', b'{t}1', b'{t}2', b'k\x00\xff\r\n', b'a*', b'[x]']
INTEGERS = [0, 1, -1, 2, 7, -5, 100, 2**63 - 1, 2**63 - 2, -2**63, -2**63 + 1, -2**63 + 2]
NOT_INTEGERS = ['', ' 1', '1 ', '+1', '01', '-0', '1.0', 'x', 2**63, -2**63 - 1]
FLOATS = ['0.1', '-1.5', '3e3', '1e-17', '5.0', '.5', '0x10', 'inf', '-inf', 'nan', '1e5000', '1e4932']
PATTERNS = ['*', 'a*', '?', '*b', '[a-b]*', '[^a]*', '{t}?', 'a\\*', '\\[x\\]', '*\x00*', 'a', '', '[',
            '[b-a]', '**?*']
NOT_QUEUED = ('DBSIZE', 'KEYS', 'SCAN', 'RANDOMKEY', 'WAITAOF', 'FLUSHDB', 'FLUSHALL', 'HELLO', 'AUTH', 'EXEC',
              'WAIT', 'CLIENT')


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

    def set_several(self):
        pairs = [word for key in self.keys() for word in (key, self.value())]
        count = self.pick([len(pairs) // 2] * 9 + [0, 'x', 9])
        return ['MSETEX', count, *pairs, *self.options('NX', 'XX', 'KEEPTTL', 'GET')]

    def rare(self):
        return self.pick([
            ['DBSIZE'], ['KEYS', self.pick(PATTERNS)], ['KEYS', self.pick(PATTERNS)], ['PING'], ['ping', 'x'],
            ['SCAN', 0, 'COUNT', 1000, 'MATCH', self.pick(PATTERNS)], ['SCAN', 'x'], ['SCAN', 0, 'COUNT', 0],
            ['SCAN', 0, 'MATCH'], ['FLUSHDB', self.pick(['SYNC', 'async', 'now'])], ['FLUSHALL'],
            ['ECHO', self.value()], ['NOSUCH', 'x' * 100, 'y' * 100, 'z'], ['CLIENT', 'GETNAME'],
            ['CLIENT', 'SETNAME'], ['CLIENT', 'SETNAME', self.pick(['me', 'a b', ''])],
            ['HELLO', self.pick([1, 4, 'x'])], ['HELLO', 2, 'AUTH'],
            ['AUTH', 'secret'], ['AUTH', 'nobody', 'secret'], ['AUTH', 'default', 'x'], ['AUTH', 1, 2, 3], ['EXEC'],
            ['WAIT', 'x', 0], ['WAIT', 0, -1], ['WAIT', 0, 'x'], ['WAITAOF', 2, 0, 0], ['WAITAOF', 0, -1, 0],
            ['WAITAOF', 0, 0, -1], ['CONFIG', 'SET', 'notify-keyspace-events', 'K?'], ['SELECT', -1],
            ['CONFIG', 'GET', 'databases']])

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
            lambda: ['SUBSTR', key, self.integer(small), self.integer(small)],
            lambda: ['COPY', key, self.key(), *self.pick([[], ['replace'], ['DB', self.pick([0, 3, -1, 'x'])]])],
            lambda: ['MOVE', key, self.pick([0, 3, -1, 'x'])],
            self.set_several, self.expire, self.expire, self.rare])()

    def draw(self):
        command = self.valid()
        if command[0] not in ('HELLO', 'CONFIG', 'SCAN') and self.random.random() < 0.04:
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
                ['UNWATCH'], ['WATCH'], ['SELECT', 0], ['SELECT', -1]])])()
            if command[0] not in NOT_QUEUED:
                return command

    def transaction(self):
        """Batches for the connection that runs it (0) and for another one (1)."""
        watch = [['WATCH', *self.keys()] for _ in range(self.pick([0, 1, 1, 2]))]
        between = [self.pick([self.queued, self.across_keys])() for _ in range(self.pick([0, 1, 3]))]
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
        pops_at_random = command[0] == 'SPOP' and len(command) == 2
        return self.draw() if pops_at_random else command


class DerivedCommands(Commands):
    """Draws commands on HyperLogLogs and places, and SORT."""

    def __init__(self, seed):
        super().__init__(seed)
        self.derived = Derived(self)

    def key(self):
        return self.pick(DERIVED_KEYS)

    def valid(self):
        return self.derived.draw()

    def across_keys(self):
        return self.derived.draw()


def for_valkey(command):
    if command == ['DBSIZE']:  # that of Valkey includes expired keys until it happens to remove them
        return ['EVAL', "return #redis.call('keys', '*')", 0]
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
    if name.startswith('GEO') or command[:2] == ['ZRANGE', 'found']:
        return comparable_places(command, ours) == comparable_places(command, theirs)
    return comparable(command, ours) == comparable(command, theirs)
