# SPDX-License-Identifier: Apache-2.0
"""Session and cache libraries at level available: on the last node, on a node that is cut off, and afterwards.

Each library runs in a process of apps.py, .mjs, .php or .rb. To a line "URL VERB WORD..." it replies "ok JSON",
"error TEXT" or "skip TEXT". It keeps a client for each URL, so a new fragment in the URL opens new connections.
"""

import contextlib
import itertools
import json
import os
import sys
import time

from failover import cut_off
from helpers.cluster import Cluster, Skipped, equal, wait_for
from helpers.outages import metric
from helpers.resp import PATIENCE, Connection, addresses, get, wait_until_serving

NODES = 'n1', 'n2', 'n3'
PYTHON = [sys.executable, '-B', 'apps.py']
NEW_DJANGO = [os.environ.get('KV_DJANGO_PYTHON', sys.executable), '-B', 'apps.py']  # Redis is built in since 4.0
NODE, PHP, RUBY = ['node', 'apps.mjs'], ['php', 'apps.php'], ['ruby', 'apps.rb']


def contents(address, database):
    """The value and the expiry time of each key, as that node shows them."""
    with Connection(address) as r:
        equal(r('SELECT', database), '+OK')
        keys = r('KEYS', '*')
        equal(type(keys), list)
        replies = r.pipeline([[verb, key] for key in keys for verb in ('GET', 'HGETALL', 'PEXPIRETIME')])
        return {key: replies[3 * i:3 * i + 3] for i, key in enumerate(keys)}


class Client:
    """An instance of the application, with its own connections to one node. Its methods are the verbs."""
    numbers = itertools.count()

    def __init__(self, process, address, database):
        self.process, self.address, self.database = process, address, database
        self.url = 'redis://%s:%d/%d#%d' % (*address, database, next(self.numbers))

    def __getattr__(self, verb):
        def call(*words):
            outcome, _, text = self.process.ask(self.url, verb, *map(str, words)).partition(' ')
            if outcome == 'skip':
                raise Skipped(text)
            if outcome != 'ok':
                raise AssertionError(f'{verb}: {text}')
            return json.loads(text)
        return call

    def extends(self, action):
        """ACTION has to make some key expire later."""
        def expiries():
            return {key: int(row[2][1:]) for key, row in contents(self.address, self.database).items()}
        before, then = expiries(), time.time()
        wait_for('another millisecond', lambda: time.time() > then + 0.002)
        action()
        equal(any(at > before.get(key, at) for key, at in expiries().items()), True)


class App:
    """A library with two databases, of which it clears the second. `expected` is what it must find in the first."""

    def __init__(self, name, process, traits, c, databases):
        self.name, self.process, self.traits, self.c, self.databases = name, process, traits, c, databases
        self.expected, self.numbers = {}, itertools.count()
        self.first = self.client('n1')  # it connects while all nodes are up
        self.held = None

    def client(self, node, spare=False):
        return Client(self.process, addresses(self.c)[NODES.index(node)], self.databases[spare])

    def contents(self, node):
        return [contents(addresses(self.c)[NODES.index(node)], database) for database in self.databases]

    def settle(self):
        """Reads are eventual."""
        wait_for('nodes that agree', lambda: self.contents('n1') == self.contents('n2') == self.contents('n3'))

    def on_the_last_node(self):
        for client in self.first, self.client('n1'):
            self.work(client)
        self.clear('n1')

    def after_its_restart(self):
        self.first = self.client('n1')
        self.check(self.first)
        self.work(self.first)
        self.clear('n1')
        self.held = self.contents('n1')

    def after_the_outage(self):
        self.settle()
        landed = self.contents('n2')
        for before, after in zip(self.held, landed):
            equal({key: (before.get(key), after.get(key)) for key in before | after
                   if before.get(key) != after.get(key)}, {})
        self.check(self.client('n2'))

    def after_the_partition(self):
        self.settle()
        for node in 'n1', 'n3':
            self.check(self.client(node))


class Sessions(App):
    """Traits: a page view `touches` the session, or `rewrites` it; the library `clears` them."""

    def login(self, client):
        user = f'user{next(self.numbers)}'
        cookie = client.login(user)
        self.expected[cookie] = user
        return cookie

    def view(self, client, cookie):
        equal(client.view(cookie), self.expected[cookie])

    def change(self, client, cookie):
        self.expected[cookie] += '+'
        client.change(cookie, self.expected[cookie])

    def logout(self, client, cookie):
        client.logout(cookie)
        self.expected[cookie] = None

    def check(self, client):
        equal({cookie: client.view(cookie) for cookie in self.expected}, self.expected)

    def prepare(self):
        self.old = [self.login(self.first) for _ in range(14)]
        self.cleared = self.client('n1', spare=True).login('early')
        self.settle()

    def work(self, client):
        for viewed, changed, ended in [self.old.pop() for _ in range(3)], [self.login(client) for _ in range(3)]:
            for cookie in viewed, viewed, changed, ended:
                self.view(client, cookie)
            if self.traits & {'touches', 'rewrites'}:
                client.extends(lambda: self.view(client, viewed))
            self.change(client, changed)
            self.logout(client, ended)
            for cookie in changed, ended:
                self.view(client, cookie)

    def clear(self, node):
        if 'clears' in self.traits:
            client = self.client(node, spare=True)
            cookie = client.login('late')
            client.clear()
            equal([client.view(self.cleared), client.view(cookie), self.contents(node)[1]], [None, None, {}])

    def on_both_sides(self):
        alone, quorum = self.first, self.client('n2')
        for one, other in (alone, quorum), (quorum, alone):
            ended = self.old.pop()
            self.view(one, ended)
            self.change(one, ended)
            self.logout(other, ended)
            self.view(one, self.login(one))

        for (one, other), changes in itertools.product([(alone, quorum), (quorum, alone)], [False, True]):
            ended = self.old.pop()
            user = self.expected[ended]
            self.logout(other, ended)
            equal(one.view(ended), user)  # that side cannot know, but must not bring the session back
            if changes:
                one.change(ended, 'revived')
                one.view(ended)

        changed = self.old.pop()
        self.view(alone, changed)
        self.change(quorum, changed)
        if 'rewrites' not in self.traits:
            alone.view(changed)
        self.clear('n1')

    def after_the_partition(self):
        super().after_the_partition()
        if 'clears' in self.traits:
            equal(self.contents('n2')[1], {})


class Cache(App):
    """Traits: the library `counts` and adds, `touches` a key, and deletes by `patterns`."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.counts = {}

    def keys(self, count):
        prefix = f'group{next(self.numbers)}:'
        return [f'{prefix}{i}' for i in range(count)]

    def set(self, client, value, keys):
        client.set(value, *keys)
        self.expected |= dict.fromkeys(keys, value)
        return keys

    def delete(self, client, keys):
        client.delete(*keys)
        self.expected |= dict.fromkeys(keys)

    def increment(self, client, key, times):
        count = self.counts.get(key, 0)
        equal(client.increment(key, times), list(range(count + 1, count + times + 1)))
        self.counts[key] = count + times

    def check(self, client):
        found = dict(zip(self.expected, client.get(*self.expected)))
        equal({key: value for key, value in found.items() if value != self.expected[key]}, {})
        for key in self.counts:
            self.increment(client, key, 1)

    def prepare(self):
        self.old = [self.set(self.first, 'old', self.keys(4)) for _ in range(8)]
        self.client('n1', spare=True).set('old', 'early')
        for key in ('shared', 'steady') if 'counts' in self.traits else ():
            self.increment(self.first, key, 5)
        self.settle()

    def work(self, client):
        for keys in self.old.pop(), self.set(client, 'new', self.keys(150 if client is self.first else 4)):
            self.set(client, 'changed', keys[:2])
            self.delete(client, keys[1:3])
            if 'touches' in self.traits:
                client.extends(lambda: equal([client.touch(keys[1]), client.touch(keys[3])], [False, True]))
            if 'counts' in self.traits:
                equal([client.add('added', keys[i]) for i in (0, 1, 1, 3)], [False, True, False, False])
                self.expected[keys[1]] = 'added'
        if 'counts' in self.traits:
            for key in 'shared', *self.keys(1):
                self.increment(client, key, 8)
        if 'patterns' in self.traits:
            keys = self.old.pop()
            keys += self.set(client, 'new', [key + 'b' for key in keys])
            client.delete_prefix(keys[0][:-1])
            self.expected |= dict.fromkeys(keys)
        self.check(client)

    def clear(self, node):
        client = self.client(node, spare=True)
        client.set('new', 'late', 'later')
        client.clear()
        equal([client.get('early', 'late', 'later'), self.contents(node)[1]], [[None] * 3, {}])

    def on_both_sides(self):
        alone, quorum = self.first, self.client('n2')
        for one, other in (alone, quorum), (quorum, alone):
            keys = self.set(one, 'first', self.old.pop() + self.keys(2))
            self.set(other, 'second', keys[::2])
            self.delete(other, keys[1::4])

        keys = self.old.pop()
        self.delete(quorum, keys)
        if 'touches' in self.traits:
            equal(alone.touch(keys[0]), True)
        if 'counts' in self.traits:
            added, counter = self.keys(2)
            equal([quorum.add('quorum', added), alone.add('alone', added)], [True, True])
            self.expected[added] = 'quorum'
            for key in 'shared', counter:
                count = self.counts.get(key, 0)
                equal(alone.increment(key, 1), [count + 1])
                self.increment(quorum, key, 10)
                equal(alone.increment(key, 2), [count + 2, count + 3])
                self.counts[key] += 3
            self.increment(alone, 'steady', 3)
        self.clear('n1')

    def after_the_partition(self):
        super().after_the_partition()
        equal(self.contents('n2')[1], {})


APPS = {'phpredis-sessions': (Sessions, PHP, 'touches'),
        'phpredis-locking': (Sessions, PHP, 'touches'),
        'django-sessions': (Sessions, PYTHON, ''),
        'django-builtin-sessions': (Sessions, NEW_DJANGO, ''),
        'flask-session': (Sessions, PYTHON, 'rewrites'),
        'connect-redis': (Sessions, NODE, 'touches clears'),
        'spring-session': (Sessions, PYTHON, 'touches'),
        'aspnet-cache': (Sessions, PYTHON, 'touches'),
        'django-redis': (Cache, PYTHON, 'counts touches patterns'),
        'django-builtin': (Cache, NEW_DJANGO, 'counts touches'),
        'rails-cache': (Cache, RUBY, 'counts patterns'),
        'keyv': (Cache, NODE, '')}


def wait_until_alone(c):
    wait_for('a node that knows it is alone', lambda: get(c, 'n1')[0] != 200, PATIENCE)


def wait_until_landed(c):
    wait_until_serving(c, NODES)
    wait_for('the held writes to land', lambda: metric(c, 'kvd_held_writes') == 0, PATIENCE)


def two_nodes_die(c, apps):
    apps.all('with all nodes', lambda app: app.prepare())
    c.kill('n2')
    c.kill('n3')
    wait_until_alone(c)
    apps.all('on the last node', App.on_the_last_node)
    c.kill('n1')
    c.start('n1')
    apps.all('after its restart', App.after_its_restart)
    tests = apps.verdicts('works on the last node, also after its restart')
    c.start('n2')
    c.start('n3')
    wait_until_landed(c)
    lost = [metric(c, 'kvd_held_conflicts_total'), metric(c, 'kvd_held_dropped_total')]
    apps.all('after the outage', App.after_the_outage)

    def an_outage_causes_no_conflict():
        equal(lost, [0, 0])
    return [*tests, *apps.verdicts('has lost nothing when the other nodes return'), an_outage_causes_no_conflict]


def one_node_is_cut_off(c, apps):
    apps.all('with all nodes again', lambda app: app.prepare())
    try:
        with cut_off(c):
            wait_until_alone(c)
            apps.all('on both sides', lambda app: app.on_both_sides())
    except Skipped as why:
        apps.failures = {**dict.fromkeys(APPS, why), **apps.failures}
    tests = apps.verdicts('works on both sides of a partition')
    wait_until_landed(c)
    apps.all('after the partition', lambda app: app.after_the_partition())
    return tests + apps.verdicts('keeps the deletions and increments of both sides, and the updates of the quorum')


def through_outages(kvctl, kvd, start_process, group):
    """The last two are the classes Trial and Trials."""
    with Cluster(kvctl, kvd) as c, contextlib.ExitStack() as stack:
        apps = []
        for i, (name, (kind, program, traits)) in enumerate(APPS.items()):
            process = stack.enter_context(contextlib.closing(start_process(program, name)))
            apps.append(kind(name, process, set(traits.split()), c, (2 * i + 1, 2 * i + 2)))
            for number in apps[-1].databases:
                c.must('bucket', 'create', f'app{number}', '--number', str(number), '-c', 'available')
        wait_until_serving(c, NODES)
        apps = group(apps)
        return two_nodes_die(c, apps) + one_node_is_cut_off(c, apps)
