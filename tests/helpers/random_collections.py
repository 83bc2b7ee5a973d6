# SPDX-License-Identifier: Apache-2.0
"""For redis_diff.py: random commands on collections, and what their replies must have in common."""

KEYS = {'h': ['h1', 'h2'], 's': ['s1', 's2', 's3'], 'z': ['z1', 'z2', 'z3'], 'l': ['l1', 'l2']}
ALL_KEYS = [key for keys in KEYS.values() for key in keys] + ['text']
MEMBERS = ['a', 'b', 'c', 'ab', 'B', '1', '10', '-2', 'nx', b'\x00\xff\r\n', 'long' * 40]
SCORES = ['0', '1', '1', '2', '-3', '0.1', '1.5', '1e3', '1e-300', '1e308', 'inf', '+inf', '-inf', 2**53]
# Valkey also refuses '0x10', and ' 1' as the end of a range. kvd takes them, as Redis does.
NOT_SCORES = ['', '1 ', 'nan', 'x', '1e999', '1e-999', '(', '((1']
NOT_TIMES = [-1, 'x', '1.5', '']
INDEXES = [0, 0, 1, 2, 3, 5, 100, -1, -1, -2, -4, -100, 2**63 - 1, -2**63 + 1]
COUNTS = [0, 1, 1, 2, 3, 100, -1, 2**63 - 1]
PATTERNS = ['*', 'a*', '?', '[a-b]*', '*0']
UNORDERED = 'HKEYS', 'HVALS', 'SMEMBERS', 'SPOP', 'SINTER', 'SUNION', 'SDIFF'
RANDOM = 'HRANDFIELD', 'SRANDMEMBER', 'ZRANDMEMBER'


class Collections:
    """Draws with the help of COMMANDS, of redis_diff.py.

    A range of members is defined only if all scores are equal, so the key "lex" serves for those alone. SPOP takes
    all or nothing, or the servers would drift apart.
    """

    def __init__(self, commands):
        self.random, self.pick, self.integer = commands.random, commands.pick, commands.integer

    def mostly(self, usual, rare):
        return self.pick(usual if self.random.random() < 0.93 else rare)

    def some(self, draw, most=4):
        return [word for _ in range(self.random.randint(1, most)) for word in draw()]

    def maybe(self, *options):
        """Some of the options, each a list of words, in any order."""
        chosen = self.random.choices(options, k=self.pick([0, 1, 1, 2, 3]))
        return [word for option in chosen for word in option]

    def key(self, kind):
        return self.mostly(KEYS[kind], ALL_KEYS)

    def keys(self, kinds):
        return self.some(lambda: [self.key(self.pick(kinds))], 3)

    def counted(self, kinds):
        keys = self.keys(kinds)
        return [self.mostly([len(keys)], [0, -1, 'x', 99, 2**63 - 1]), *keys]

    def member(self):
        return self.pick(MEMBERS)

    def members(self):
        return self.some(lambda: [self.member()], 6)

    def score(self):
        return self.mostly(SCORES, NOT_SCORES)

    def ranks(self):
        return [self.integer(INDEXES), self.integer(INDEXES)]

    def scores(self):
        return [self.pick(['', '', '(']) + str(self.score()) for _ in range(2)]

    def lex(self):
        return [self.mostly(['-', '+', '[a', '(a', '[b', '(c', '[', '[1'], ['a', '', '+a']) for _ in range(2)]

    def side(self):
        return self.mostly(['LEFT', 'right'], ['up'])

    def picks(self, option):
        count = self.integer([0, 1, 3, 100, -1, -5, -2**63])
        return self.pick([[], [count], [count, option], [2**62, option]])

    def scan(self):
        options = self.maybe(['MATCH', self.pick(PATTERNS)], ['COUNT', self.integer([0, 1000])], ['TYPE', 'set'],
                             ['NOVALUES'], ['noscores'])
        return [self.mostly([0], ['x', '0 ', 2**64]), 'COUNT', 1000, *options]

    def on_hash(self):
        key, field = self.key('h'), self.member()
        pairs = self.some(lambda: [self.member(), self.integer()])
        return self.pick([
            lambda: [self.pick(['HSET', 'HSET', 'HMSET']), key, *pairs],
            lambda: ['HSETNX', key, field, self.member()],
            lambda: [self.pick(['HDEL', 'HMGET']), key, *self.members()],
            lambda: [self.pick(['HGET', 'HEXISTS', 'HSTRLEN']), key, field],
            lambda: [self.pick(['HGETALL', 'HKEYS', 'HVALS', 'HLEN']), key],
            lambda: ['HINCRBY', key, field, self.integer()],
            lambda: ['HINCRBYFLOAT', key, field, self.mostly(SCORES, ['x', '', '1e4932'])],
            lambda: ['HRANDFIELD', key, *self.picks('WITHVALUES')],
            lambda: ['HSCAN', key, *self.scan()]])()

    def fields(self, draw):
        """Valkey 9.1.0 takes any word for FIELDS in some commands, and later releases do not."""
        each = [draw() for _ in range(self.random.randint(1, 4))]
        count = self.mostly([len(each)], [0, -1, 'x', len(each) + 1, 2**63 - 1])
        return [self.pick(['FIELDS', 'fields']), count, *[word for words in each for word in words]]

    def on_field_expiry(self):
        """The two servers read their clocks at different moments, so a time from now is only 0 or invalid."""
        key, named = self.key('h'), self.fields(lambda: [self.member()])
        times = {'EXAT': self.mostly([2**32, 2**32 + 1, 2**32 + 2, 1], NOT_TIMES + [2**62]),
                 'PXAT': self.mostly([2**42, 2**42 + 499, 2**42 + 500, 2**62, 0], NOT_TIMES),
                 'EX': self.pick([0, *NOT_TIMES, 2**62]), 'PX': self.pick([0, *NOT_TIMES, 2**63 - 1])}
        expiry = [[unit, times[unit]] for unit in ('EXAT', 'PXAT', 'PXAT', self.pick(['EX', 'PX']))]
        name, unit = self.pick([('HEXPIREAT', 'EXAT'), ('HPEXPIREAT', 'PXAT')] * 3 +
                               [('HEXPIRE', 'EX'), ('HPEXPIRE', 'PX')])
        pairs = self.fields(lambda: [self.member(), self.integer()])
        return self.pick([
            lambda: [name, key, times[unit], *self.maybe(['NX'], ['xx'], ['GT'], ['LT'], ['FNX']), *named],
            lambda: [name, key, times[unit], *self.pick([[], ['GT'], ['LT']]), *named],
            lambda: ['HSETEX', key, *self.maybe(['NX'], ['XX'], ['FNX'], ['fxx'], ['KEEPTTL'], *expiry), *pairs],
            lambda: ['HSETEX', key, *self.pick(expiry), *pairs],
            lambda: ['HGETEX', key, *self.maybe(['PERSIST'], ['KEEPTTL'], ['EX'], *expiry), *named],
            lambda: [self.pick(['HPERSIST', 'HGETDEL']), key, *named],
            lambda: [self.pick(['HEXPIRETIME', 'HPEXPIRETIME']), key, *named],
            lambda: [self.pick(['HTTL', 'HPTTL']), key, *self.fields(lambda: ['absent'])]])()

    def on_set(self):
        key = self.key('s')
        return self.pick([
            lambda: ['SADD', key, *self.members()],
            lambda: [self.pick(['SADD', 'SREM', 'SMISMEMBER']), key, *self.members()],
            lambda: ['SISMEMBER', key, self.member()],
            lambda: [self.pick(['SCARD', 'SMEMBERS']), key],
            lambda: self.pick([['SPOP', key, self.integer([0, 100, -1])], ['SRANDMEMBER', key, *self.picks('x')]]),
            lambda: ['SSCAN', key, *self.scan()],
            lambda: ['SMOVE', key, self.key('s'), self.member()],
            lambda: [self.pick(['SINTER', 'SUNION', 'SDIFF']), *self.keys('s')],
            lambda: [self.pick(['SINTERSTORE', 'SUNIONSTORE', 'SDIFFSTORE']), key, *self.keys('s')],
            lambda: ['SINTERCARD', *self.counted('s'), *self.maybe(['LIMIT', self.integer(COUNTS)])]])()

    def on_list(self):
        key, element = self.key('l'), self.pick(MEMBERS[:3])
        elements = self.some(lambda: [self.mostly(MEMBERS[:3], MEMBERS)], 6)
        return self.pick([
            lambda: [self.pick(['LPUSH', 'RPUSH']), key, *elements],
            lambda: [self.pick(['LPUSH', 'RPUSH', 'LPUSHX', 'RPUSHX']), key, *elements],
            lambda: [self.pick(['LPOP', 'RPOP']), key, *self.pick([[], [self.integer(COUNTS)]])],
            lambda: self.pick([['LLEN', key], ['LINDEX', key, self.integer(INDEXES)]]),
            lambda: [self.pick(['LRANGE', 'LRANGE', 'LTRIM']), key, *self.ranks()],
            lambda: ['LREM', key, self.integer(INDEXES), element],
            lambda: ['LSET', key, self.integer(INDEXES[:-2]), element],  # Valkey cuts an index to 32 bits
            lambda: ['LINSERT', key, self.mostly(['BEFORE', 'after'], ['at']), element, self.member()],
            lambda: ['LPOS', key, element, *self.maybe(*[[word, self.integer([0, 1, 2, 3, -1, -2])]
                                                         for word in ('RANK', 'COUNT', 'MAXLEN')])],
            lambda: self.pick([['LMOVE', key, self.key('l'), self.side(), self.side()],
                               ['RPOPLPUSH', key, self.key('l')]]),
            lambda: ['LMPOP', *self.counted('l'), self.side(), *self.maybe(['COUNT', self.integer(COUNTS)])]])()

    def on_range(self):
        offset = self.integer([*INDEXES[:7], 2**63 - 1])  # Valkey's replies to a negative one vary
        key, options = self.key('z'), self.maybe(['WITHSCORES'], ['LIMIT', offset, self.integer(INDEXES)], ['REV'])
        general = self.pick([[key, *self.ranks()], [key, *self.scores(), 'BYSCORE'], ['lex', *self.lex(), 'BYLEX']])
        return self.pick([
            lambda: ['ZRANGE', *general, *options],
            lambda: ['ZRANGESTORE', self.key('z'), *general, *options],
            lambda: ['ZREVRANGE', key, *self.ranks(), *options],
            lambda: [self.pick(['ZRANGEBYSCORE', 'ZREVRANGEBYSCORE']), key, *self.scores(), *options],
            lambda: [self.pick(['ZRANGEBYLEX', 'ZREVRANGEBYLEX']), 'lex', *self.lex(), *options],
            lambda: [self.pick(['ZCOUNT', 'ZREMRANGEBYSCORE']), key, *self.scores()],
            lambda: [self.pick(['ZLEXCOUNT', 'ZREMRANGEBYLEX']), 'lex', *self.lex()],
            lambda: ['ZREMRANGEBYRANK', key, *self.ranks()],
            lambda: ['ZADD', key, *self.some(lambda: [self.pick(SCORES), self.member()], 8)],
            lambda: ['ZADD', 'lex', *self.some(lambda: [0, self.member()], 8)]])()

    def combination(self):
        inputs = self.counted('zzs')
        options = self.maybe(['WEIGHTS', *[self.score() for _ in inputs[1:]]], ['WITHSCORES'],
                             ['AGGREGATE', self.mostly(['SUM', 'min', 'MAX'], ['avg'])])
        name = self.pick(['ZUNION', 'ZINTER', 'ZDIFF'])
        return self.pick([[name, *inputs, *options], [name + 'STORE', self.key('z'), *inputs, *options],
                          ['ZINTERCARD', *inputs, *self.maybe(['LIMIT', self.integer(COUNTS)])]])

    def on_sorted_set(self):
        key, flags = self.key('z'), self.maybe(['NX'], ['xx'], ['GT'], ['LT'], ['CH'], ['INCR'])
        return self.pick([
            lambda: ['ZADD', key, *flags, *self.some(lambda: [self.score(), self.member()], 2)],
            lambda: ['ZADD', key, *self.some(lambda: [self.pick(SCORES), self.member()], 8)],
            lambda: ['ZINCRBY', key, self.score(), self.member()],
            lambda: [self.pick(['ZREM', 'ZMSCORE']), key, *self.members()],
            lambda: self.pick([['ZCARD', key], [self.pick(['ZSCORE', 'ZRANK', 'ZREVRANK']), key, self.member()]]),
            lambda: [self.pick(['ZRANK', 'ZREVRANK']), key, self.member(), self.mostly(['WITHSCORE'], ['x'])],
            lambda: [self.pick(['ZPOPMIN', 'ZPOPMAX']), key, *self.pick([[], [self.integer(COUNTS)]])],
            lambda: self.pick([['ZRANDMEMBER', key, *self.picks('WITHSCORES')], ['ZSCAN', key, *self.scan()]]),
            lambda: ['ZMPOP', *self.counted('z'), self.mostly(['MIN', 'max'], ['up']),
                     *self.maybe(['COUNT', self.integer(COUNTS)])],
            self.combination, self.combination])()

    def draw(self):
        return self.pick([self.on_hash, self.on_field_expiry, self.on_set, self.on_list, self.on_range,
                          self.on_sorted_set])()


def unsigned_zeros(reply):
    """Whether Redis keeps the sign of a zero depends on how it has encoded the sorted set."""
    if isinstance(reply, list):
        return [unsigned_zeros(item) for item in reply]
    return {b'-0': b'0', ',-0': ',0'}.get(reply, reply)


def shape(reply):
    if isinstance(reply, list):
        return [shape(item) for item in reply]
    return bytes if isinstance(reply, bytes) else ',' if reply[0] == ',' else reply


def comparable(command, reply):
    """REPLY to COMMAND without what Valkey leaves undefined."""
    name = command[0]
    if name[0] == 'Z':
        reply = unsigned_zeros(reply)
    if name in RANDOM:
        return shape(reply)
    if not isinstance(reply, list):
        return reply
    if name in UNORDERED:
        return type(reply), sorted(reply)
    if name == 'SSCAN' or 'NOVALUES' in command or 'noscores' in command:
        return reply[0], sorted(reply[1])
    if name in ('HSCAN', 'ZSCAN'):
        return reply[0], sorted(zip(reply[1][::2], reply[1][1::2]))
    return sorted(zip(reply[::2], reply[1::2])) if name == 'HGETALL' else (type(reply), reply)
