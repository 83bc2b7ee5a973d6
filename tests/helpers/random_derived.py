# SPDX-License-Identifier: Apache-2.0
"""For redis_diff.py: random commands on HyperLogLogs and places, and SORT, and what their replies must share."""

from helpers.random_collections import Collections

COUNTERS, MAPS, SORTED = ['p1', 'p2', 'p3'], ['g1', 'g2'], ['list', 'set', 'zset']
DERIVED_KEYS = COUNTERS + MAPS + SORTED
PLACES = [f'place{i}' for i in range(30)]
ELEMENTS = ['1', '2', '3', '10', '-4', '2.5', '1e2']
PATTERNS = ['w:*', 'w:*', 'h:*->f', 'h:*->none', 'h:*->', 'h:*', '#', '*', 'fixed']


class Derived(Collections):
    """Each kind of command has keys of its own, since the two servers may encode one HyperLogLog differently."""

    def __init__(self, commands):
        super().__init__(commands)
        self.centre = self.pick([(13.4, 52.5), (-70.6, -33.4), (0, 0), (25, 70)])

    def of(self, keys):
        return self.mostly(keys, ['text', 'none', 'h:1'])

    def on_counter(self):
        key, many = self.of(COUNTERS), self.pick([0, 1, 1, 5, 30, 900])
        others = [self.of(COUNTERS) for _ in range(self.pick([0, 0, 1, 3]))]
        elements = [self.random.randbytes(self.random.randrange(20)) for _ in range(many)]
        return self.pick([['PFADD', self.mostly(COUNTERS, ['text']), *elements], ['PFCOUNT', key, *others],
                          ['PFMERGE', self.pick(COUNTERS), *others], ['PFCOUNT', key]])

    def point(self):
        usual = [f'{angle + self.random.uniform(-3, 3):.7f}' for angle in self.centre]
        return usual if self.random.random() < 0.98 else self.pick([[181, 0], [0, -86], ['x', 0], [0, 'inf']])

    def place(self):
        return self.pick(PLACES)

    def lengths(self, count):
        unit, per_km = self.mostly([('m', 1000), ('KM', 1), ('ft', 3280), ('mi', 0.6)], [('yd', 1)])
        return [*(self.mostly([self.random.uniform(0, 500) * per_km], [0, -1, 'x']) for _ in range(count)), unit]

    def area(self):
        centre = self.mostly([['FROMLONLAT', *self.point()], ['frommember', self.place()]], [[], ['FROMMEMBER']])
        shape = self.mostly([['BYRADIUS', *self.lengths(1)], ['bybox', *self.lengths(2)]], [[], ['BYBOX', 1]])
        corners = [self.point() for _ in range(self.pick([3, 4, 7]))]
        polygon = ['BYPOLYGON', self.mostly([len(corners)], [2, 9, 'x']), *sum(corners, [])]
        return self.mostly([centre + shape, shape + centre, polygon], [centre + polygon, polygon + shape])

    def search(self):
        key, stores = self.of(MAPS), self.random.random() < 0.3
        order = self.maybe(['ASC'], ['desc'], ['COUNT', self.integer([1, 3, 0, 50])])
        order += self.mostly([[]], [['COUNT', 99, 'ANY'], ['WITHHASH']])
        radius = self.pick([['GEORADIUS', key, *self.point()], ['GEORADIUSBYMEMBER', key, self.place()]])
        radius += self.lengths(1) + order
        if stores:
            return self.pick([['GEOSEARCHSTORE', 'found', key, *self.area(), *order, *self.maybe(['STOREDIST'])],
                              [*radius, self.pick(['STORE', 'storedist']), 'found']])
        details = self.maybe(['WITHDIST'], ['withcoord'], ['WITHHASH'])
        return self.pick([['GEOSEARCH', key, *self.area(), *order, *details]] * 2 +
                         [radius + details, [radius[0] + '_RO', *radius[1:], *details]])

    def on_map(self):
        key, places = self.of(MAPS), self.some(lambda: [*self.point(), self.place()], 8)
        return self.pick([
            lambda: ['GEOADD', self.mostly(MAPS, ['h:1']), *self.maybe(['NX'], ['xx'], ['CH']), *places],
            lambda: ['GEOADD', self.pick(MAPS), *places],
            lambda: [self.pick(['GEOPOS', 'GEOHASH']), key, *self.some(lambda: [self.place()])],
            lambda: ['GEODIST', key, self.place(), self.place(), *self.lengths(0)[:self.pick([0, 1])]],
            lambda: ['ZRANGE', 'found', 0, -1, 'WITHSCORES'], self.search, self.search, self.search])()

    def sort(self):
        """Valkey leaves open the order of equal texts that BY gives, and that of a set which is not sorted."""
        key = self.of(SORTED)
        by = self.pick([[], ['ALPHA'], ['BY', self.pick(PATTERNS[:4])], ['by', 'name:*', 'ALPHA'],
                        ['BY', 'nosort'] * (key != 'set')])
        limit = ['LIMIT', self.integer([0, 1, 3, -1, 99]), self.pick([0, 2, -1, 99])]
        options = self.maybe(['DESC'], ['asc'], limit, ['GET', self.pick(PATTERNS)], ['GET', self.pick(PATTERNS)],
                             ['STORE', 'sorted'])
        if 'name:*' in by:
            return ['SORT', key, *by, 'GET', 'name:*']
        return [self.mostly(['SORT'], ['SORT_RO']), key, *by, *options]

    def on_sortable(self):
        element, elements = self.pick(ELEMENTS), self.some(lambda: [self.pick(ELEMENTS)])
        return self.pick([
            lambda: self.pick([['RPUSH', 'list', *elements], ['SADD', 'set', *elements],
                               ['ZADD', 'zset', self.pick([1, 2, 3]), self.mostly(ELEMENTS, ['word'])]]),
            lambda: self.pick([['SET', f'w:{element}', self.mostly(ELEMENTS, ['x', ''])], ['SET', 'text', 'x'],
                               ['HSET', f'h:{element}', 'f', self.pick(ELEMENTS)],
                               ['SET', f'name:{element}', self.member()]]),
            lambda: self.pick([['LRANGE', 'sorted', 0, -1], ['DEL', self.pick(DERIVED_KEYS)],
                               ['COPY', *self.random.sample(self.pick([COUNTERS, MAPS]), 2), 'REPLACE']]),
            self.sort, self.sort])()

    def draw(self):
        return self.pick([self.on_counter, self.on_map, self.on_map, self.on_sortable, self.on_sortable])()


def comparable_places(command, reply):
    """A search without an order may have any. A stored distance may differ in its last digit."""
    if not isinstance(reply, list):
        return reply
    if command[0] == 'ZRANGE' and 'WITHSCORES' in command:
        words = sum(reply, []) if reply and isinstance(reply[0], list) else reply
        scores = [float(word[1:] if isinstance(word, str) else word) for word in words[1::2]]
        return words[::2], [score if score > 2**32 else f'{score:.7g}' for score in scores]
    is_ordered = 'ASC' in command or 'desc' in command or ('COUNT' in command and 'ANY' not in command)
    return reply if is_ordered or command[0] in ('GEOPOS', 'GEOHASH', 'ZRANGE') else sorted(reply)
