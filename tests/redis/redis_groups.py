# SPDX-License-Identifier: Apache-2.0
"""Consumer groups, with pages so small that a few entries fill one.

usage: redis_groups.py KVCTL KVD [ROUNDS]      (TAP on stdout)

ROUNDS of random commands are compared with Redis on each node.
"""

import contextlib
import glob
import itertools
import json
import os
import random
import sys
import time

from helpers.archive_tools import PATIENCE, SLOW, Background, once
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.lua import CALL
from helpers.redis_faults import during, revive
from helpers.redis_source import await_round, follow, redis_server, switch
from helpers.redis_waiting import waiting
from helpers.resp import Connection, addresses, connect
from helpers.streams import HOUR, LAST, comparable
from helpers.valkey import valkey_server

WHERE = '--bucket', 'redis', *SLOW
ACTIVITY = b'inactive', b'active-time'
FILLED = 'small', 'large', 'capped', 'emptied'


def random_command(rng, now):
    """IDs lie near NOW. An entry is idle for about 0, 2 or 4 hours."""
    pick = rng.choice

    def mostly(usual, rare):
        return pick(usual if rng.random() < 0.96 else rare)

    def some(*options):
        return [word for option in options if rng.random() < 0.25 for word in option] + \
            mostly([[]], [['x'], options[0][:1]])

    def near(back=20):
        ms = max(now - rng.randrange(back), 0)
        return mostly([ms, f'{ms}-0', f'{ms}-1'], ['x', '-', '+', '$', '0', '(0-0', LAST])

    def bound(end):
        return pick([end, end, near(), f'({near()}'])

    def number():
        return mostly([1, 2, 3, 50], [0, -1, -2, 'x'])

    key = mostly('aaabc', ['text', 'none'])
    keys = [key, *rng.sample([other for other in 'abc' if other != key], pick([0, 0, 1, 2]))]
    group, consumer = mostly(['g', 'g', b'g\xff'], ['', 'h']), pick(['ann', 'an', '', b'\xff'])
    ids, idle = [near() for _ in range(rng.randint(1, 6))], mostly([0, 0, HOUR, 3 * HOUR], [-1, 'x'])
    add = ['XADD', key, *['NOMKSTREAM'] * (key == 'none'), *pick([[], [], ['MAXLEN', 30]]), f'{now}-*', 'f', now]
    read = ['XREADGROUP', 'GROUP', group, consumer, *some(['COUNT', number()], ['NOACK'], ['BLOCK', 1]), 'STREAMS',
            *keys, *[pick(['>', '>', near(), 0]) for _ in keys]]
    create = ['XGROUP', 'CREATE', key, group, pick([0, '$', near()]),
              *some(['ENTRIESREAD', number()]), *['MKSTREAM'] * (key != 'none')]
    return mostly(
        [add, add, add, add, read, read, read, create, ['XACK', key, group, *ids], ['XDEL', key, near(), near(2)],
         ['XCLAIM', key, group, consumer, idle, *ids,
          *some(['RETRYCOUNT', number()], ['IDLE', pick([2, 4, -2]) * HOUR], ['FORCE'], ['JUSTID'],
                ['TIME', pick([-5, 2**62])], ['LASTID', now // 2])],
         ['XAUTOCLAIM', key, group, consumer, idle, bound('-'), *some(['COUNT', number()], ['JUSTID'])],
         ['XPENDING', key, group, *some(['IDLE', idle]), bound('-'), bound('+'), number(), *some([consumer])],
         pick([['XPENDING', key, group], ['XINFO', 'GROUPS', key], ['XINFO', 'CONSUMERS', key, group]]),
         ['XINFO', 'STREAM', key, *pick([[], ['FULL', *some(['COUNT', number()])]])],
         pick([['XGROUP', pick(['CREATECONSUMER', 'DELCONSUMER']), key, group, consumer],
               ['XGROUP', 'SETID', key, group, near(), *some(['ENTRIESREAD', number()])],
               ['XSETID', key, f'{now}-9', *some(['ENTRIESADDED', number()], ['MAXDELETEDID', near()])],
               ['XREVRANGE', key, '+', '-', 'COUNT', 2]])],
        [['XGROUP', 'DESTROY', key, group], ['XTRIM', key, 'MAXLEN', 0], ['DEL', 'c'],
         ['XREADGROUP', 'GROUP', group, consumer, 'COUNT', 1, 'STREAMS', key, key, pick([0, '>']), '>']])


def without_progress(reply):
    """The two servers estimate differently what a group has read once entries ahead of it are removed."""
    if not isinstance(reply, (list, tuple)):
        return reply
    return [None if name in (b'entries-read', b'lag') else without_progress(each)
            for name, each in zip([None, *reply], reply)]


def introductions(command):
    """Only Valkey adds a consumer that gets nothing, so these add it on both servers first."""
    if command[0] == 'XREADGROUP':
        streams = command[command.index('STREAMS') + 1:]
        return [['XGROUP', 'CREATECONSUMER', key, *command[2:4]] for key in streams[:len(streams) // 2]]
    return [['XGROUP', 'CREATECONSUMER', *command[1:4]]] if command[0] in ('XCLAIM', 'XAUTOCLAIM') else []


def the_replies_are_those_of_valkey(c):
    rng, began = random.Random(1), int(time.time() * 1000)
    with valkey_server(c) as path, Connection(path) as redis:
        redis('CONFIG', 'SET', 'hz', 500)
        for node in range(3):
            with connect(c, node) as r:
                for client in r, redis:
                    client.pipeline([['HELLO', 2 + node % 2], ['SET', 'text', 1]])
                for now in range(c.rounds * node, c.rounds * (node + 1)):
                    commands = [random_command(rng, now) for _ in range(rng.randint(1, 8))]
                    commands = [each for command in commands for each in (*introductions(command), command)]
                    if rng.random() < 0.3:
                        commands = [['MULTI'], *commands, ['EXEC']]
                    elif rng.random() < 0.1 and 'BLOCK' not in commands[-1]:
                        commands[-1] = ['EVAL', 'return redis.pcall(unpack(ARGV))', 0, *commands[-1]]
                    for command, ours, theirs in zip(commands, r.pipeline(commands), redis.pipeline(commands)):
                        equal(*((command, without_progress(comparable(reply, began))) for reply in (ours, theirs)))
                for text in ('XGROUP x', 'XINFO x a', 'XGROUP CREATE a', 'XINFO GROUPS', 'XINFO HELP a',
                             'XREADGROUP COUNT 1 NOACK STREAMS a >'):
                    equal(r(*text.split()), redis(*text.split()))


def the_lag_is_the_number_of_entries_left_to_read(c):
    """After XDEL it may be unknown, until the group has read the last entry."""
    rng, last = random.Random(1), 0
    with connect(c) as r:
        for n in range(4 * c.rounds):
            if n % 50 == 0:
                r.pipeline([['DEL', 'lag'], ['XGROUP', 'CREATE', 'lag', 'g', '$', 'MKSTREAM']])
                deletes, added = n % 100 == 50, 0
            burst = [['XADD', 'lag', 'MAXLEN', 8, last + i + 1, 'f', 1] for i in range(rng.choice([0, 1, 3, 12]))]
            last, added = last + len(burst), added + len(burst)
            removal = ['XDEL', 'lag', last - rng.randrange(min(last, 5) + 1)] if deletes else \
                ['XTRIM', 'lag', 'MAXLEN', rng.choice([0, 2, 8, 8])]
            reading = ['XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', rng.choice([1, 2, 9]), 'STREAMS', 'lag', '>']
            *_, (fields,) = r.pipeline([*burst, *rng.sample([removal, reading], rng.randrange(3)),
                                        ['XINFO', 'GROUPS', 'lag']])
            group = dict(zip(fields[::2], fields[1::2]))
            left = len(r('XRANGE', 'lag', b'(' + group[b'last-delivered-id'], '+'))
            if group[b'last-delivered-id'] == b'%d-0' % last:
                equal((n, group[b'entries-read'], group[b'lag']), (n, f':{added}', ':0'))
            elif not deletes or group[b'lag'] != '$-1':
                equal((n, group[b'lag']), (n, f':{left}'))
        replies = r.pipeline([['XGROUP', 'SETID', 'lag', 'g', '$', 'ENTRIESREAD', 1],
                              ['XADD', 'lag', last + 1, 'f', 1], ['XINFO', 'GROUPS', 'lag'], reading,
                              ['XINFO', 'GROUPS', 'lag'], ['XDEL', 'lag', last + 1], ['XSETID', 'lag', last]])
        equal([replies[2][0][-3], replies[4][0][-1]], [':1', ':0'])
        contains(replies[-1], 'smaller than current max_deleted_entry_id')


def read(group, *keys, consumer='c', block=0):
    return 'XREADGROUP', 'GROUP', group, consumer, 'COUNT', 1, 'BLOCK', block, 'STREAMS', *keys, *'>' * len(keys)


def an_entry_wakes_one_consumer_of_each_group_and_is_not_idle_yet(c):
    def now_ms():
        seconds, microseconds = map(int, r('TIME'))
        return seconds * 1000 + microseconds // 1000
    with connect(c, 1) as r, contextlib.ExitStack() as stack:
        r.pipeline([['XGROUP', 'CREATE', key, group, '$', 'MKSTREAM'] for key in ('w', 'x') for group in 'gh'])
        waiters = [stack.enter_context(waiting(c, 1, *command))
                   for command in (read('g', 'w'), read('g', 'w'), read('h', 'x', 'w'))]
        equal(r('XREADGROUP', 'GROUP', 'g', 'c', 'BLOCK', 0, 'STREAMS', 'w', 0), [[b'w', []]])
        later = now_ms() + 200
        wait_for('some time to pass', lambda: now_ms() > later)
        r('XADD', 'w', 1, 'f', 1)
        equal(waiters.pop().read(), [[b'w', [[b'1-0', [b'f', b'1']]]]])
        r('XADD', 'w', 2, 'f', 2)
        equal(sorted(waiter.read()[0][1][0][0] for waiter in waiters), [b'1-0', b'2-0'])
        for row in r('XPENDING', 'w', 'g', '-', '+', 2):
            claim(int(row[2][1:]), '<=', now_ms() - later)


def waiters_learn_that_their_group_is_gone(c):
    with connect(c) as r:
        for end, error in (('XGROUP DESTROY end g', '-NOGROUP'), ('DEL end', '-NOGROUP'),
                           ('PEXPIRE end 50', '-NOGROUP'), ('SET end 1', '-WRONGTYPE')):
            equal(r('XGROUP', 'CREATE', 'end', 'g', '$', 'MKSTREAM'), '+OK')
            with waiting(c, 1, *read('g', 'end')) as first, waiting(c, 1, *read('g', 'end')) as second:
                r(*end.split())
                equal([first.read().split()[0], second.read().split()[0]], [error] * 2)


def no_job_is_lost_or_new_twice_while_nodes_die(c):
    added, delivered, finished = [], [], set()

    def produce(r, _):
        added.extend(reply for reply in r.pipeline([['XADD', 'jobs', '*', 'f', 1]] * 2) if isinstance(reply, bytes))

    def consume(r, node):
        if isinstance(reply := r(*read('g', 'jobs', consumer=node, block=50)), list):
            delivered.append(job := reply[0][1][0][0])
            if len(delivered) % 3:
                finished.add(job)
                r('EVAL', CALL, 0, 'XACK', 'jobs', 'g', job)

    def client(work, first):
        for node in itertools.count(first):
            with contextlib.suppress(OSError, IndexError, ValueError), Connection(addresses(c)[node % 3]) as r:
                yield work(r, node % 3)
    c.must('do', *WHERE, 'XGROUP', 'CREATE', 'jobs', 'g', '0', 'MKSTREAM')
    during([lambda: c.kill('n2'), lambda: revive(c, 'n2'), lambda: c.kill('n1'), lambda: revive(c, 'n1')],
           [client(produce, 0), *(client(consume, node) for node in range(3))])
    with connect(c, 2) as r:
        r('XREADGROUP', 'GROUP', 'g', 'last', 'STREAMS', 'jobs', '>')
        claimed = r('XAUTOCLAIM', 'jobs', 'g', 'last', 0, 0, 'COUNT', 10**6, 'JUSTID')[1]
    equal((len(set(delivered)), set(added) - finished - set(claimed)), (len(delivered), set()))
    claim(len(finished), '>', 0)
    claim(len(claimed), '>', 0)


def fill(r, count):
    """A small stream, and a large one with COUNT entries. Two more have lost entries, and have no groups."""
    for key, length in ('capped', 100), ('emptied', 0):
        r.pipeline([*(['XADD', key, 'MAXLEN', length, n + 1, 'f', 'x' * 200] for n in range(110)),
                    ['XDEL', key, 50]])
    for key, entries in ('small', 3), ('large', count):
        r.pipeline([['MULTI'], *(['XGROUP', 'CREATE', key, group, 0, 'MKSTREAM'] for group in ('g', b'\xff')),
                    *(['XADD', key, n + 1, 'f', n] for n in range(entries)),
                    *(['XREADGROUP', 'GROUP', 'g', name, 'COUNT', entries // 3, 'STREAMS', key, '>']
                      for name in ('a' * 200, b'\x00\xff')), ['XDEL', key, 1, entries], ['EXEC']])


def without_activity(reply):
    """Redis 7.0, from which keys are loaded, lacks these fields."""
    if not isinstance(reply, list):
        return reply
    return [without_activity(each) for name, each in zip([None, *reply], reply)
            if name not in ACTIVITY and each not in ACTIVITY]


def state(r, keys=FILLED):
    replies = r.pipeline([['XINFO', 'STREAM', key, 'FULL', 'COUNT', 0] for key in keys])
    equal([reply for reply in replies if not isinstance(reply, list)], [])
    return without_activity(comparable(replies))


def another(c):
    new = Cluster(c.kvctl, c.environment['KVD'], nodes=1)
    new.environment['KVD_LIMITS_VALUE_SIZE'] = '16KiB'
    return new


def groups_survive_export_backup_archive_and_standby(c):
    url = 'file://' + c.path('archive')
    with connect(c) as r, another(c) as new, another(c) as standby:
        r('FLUSHDB')
        fill(r, 150)
        first = once(c, url)['mark']
        with Background(standby, 'archive', 'restore', url, '--follow') as follower:
            follower.reaches(first)
            contains(c.must('do', *WHERE, 'XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'large', '>'), b'101-0')
            equal(r('XACK', 'large', 'g', 2, 70), ':2')
            follower.reaches(once(c, url)['mark'])
        c.must('backup', 'create', 'groups', *SLOW)
        parts = glob.glob(os.path.join(c.dir, '*', 'data', 'backups', 'groups'))
        rows = c.must('export', *WHERE, '-c', 'strong')
        for words in (['archive', 'restore', url], ['backup', 'restore', *parts], ['load', '-']):
            new.must(*words, *(SLOW if words[0] == 'archive' else WHERE), stdin=rows, seconds=PATIENCE)
            with connect(new) as copy:
                equal(state(copy), state(r))
                equal(copy('DEL', *FILLED), ':4')
        standby.must('archive', 'promote', *SLOW)
        with connect(standby) as copy:
            equal(state(copy), state(r))
            equal(copy(*read(b'\xff', 'large')), r(*read(b'\xff', 'large')))
        for old, bad in (b'"deliveries":1', b'"deliveries":-1'), (b'"seen_ms"', b'"seen"'):
            code, _, talk = new.run('load', '-', *WHERE, stdin=rows.replace(old, bad))
            equal(code, 2)
            claim('malformed', 'in', talk)
        contains(new.run('load', '-', *WHERE, stdin=rows.replace(b'added":110', b'added":-1'))[2], 'counters must')


def a_load_refuses_a_stream_whose_objects_do_not_fit_together(c):
    whole = [['1-0', ['f', 'v']], {'max_deleted': '0-0', 'entries_added': 1},
             {'group': 'g', 'last_delivered': '1-0', 'entries_read': 1},
             {'group': 'g', 'consumer': 'c', 'seen_ms': 1},
             {'group': 'g', 'consumer': 'c', 'pending': '1-0', 'delivered_ms': 1, 'deliveries': 1},
             {'group': 'g', 'consumer': 'c', 'owns': '1-0'}]

    def load(items):
        """As one row, and in parts."""
        rows = [{'key': 'edited', 'value': items}, {'key': 'parts', 'value': items[3:], 'part': 1, 'more': True},
                {'key': 'parts', 'value': items[:3], 'part': 2}]
        return c.run('load', '-', *WHERE, stdin=''.join(json.dumps({**row, 'type': 'stream'}) + '\n'
                                                        for row in rows).encode())

    with connect(c) as r:
        edits = [(whole[:at] + whole[at + 1:], why)
                 for at, why in enumerate(['entries_added', 'last_delivered', 'seen_ms', 'owns', 'owns'], 1)]
        for items, why in [*edits, (whole[:-1] + [{**whole[-1], 'owns': '2-0'}], 'owns')]:
            code, _, talk = load(items)
            equal((code, talk.count(f'"{why}"'), r('EXISTS', 'edited', 'parts')), (2, 2, ':0'))
        equal([load(whole)[0], r('XACK', 'edited', 'g', 1), r('XACK', 'parts', 'g', 1)], [0, ':1', ':1'])
        r('DEL', 'edited', 'parts')


def a_follower_sees_the_changes_that_redis_does_not_announce(c):
    with redis_server(c) as (source, address), another(c) as new, connect(new) as copy:
        fill(source, 7500)  # its groups span two parts
        source('XADD', 'bare', 1, 'f', 1)
        with follow(new, f'redis://{address}') as follower:
            for commands in ([read('g', 'small', 'large'), ['XACK', 'large', 'g', 5, 4000]],
                             [['XGROUP', 'CREATE', 'bare', 'g', 0], ['XGROUP', 'DESTROY', 'large', b'\xff']],
                             [['XADD', 'capped', 'MAXLEN', 90, 200, 'f', 1], ['XADD', 'emptied', 200, 'f', 1]],
                             [['XDEL', 'capped', 200], ['XGROUP', 'CREATE', 'emptied', 'g', 0]],
                             [['XADD', 'large', 'MINID', 20, 9000, 'f', 1], read('g', 'bare')]):
                source.pipeline(commands)
                await_round(new, follower, source, 0)
                equal(*(state(r, [*FILLED, 'bare']) for r in (copy, source)))
            source('XCLAIM', 'small', 'g', 'other', 0, 2)
            equal(switch(follower)[0]['equal'], True)
        equal(state(copy), state(source))


TESTS = [the_replies_are_those_of_valkey,
         the_lag_is_the_number_of_entries_left_to_read,
         an_entry_wakes_one_consumer_of_each_group_and_is_not_idle_yet,
         waiters_learn_that_their_group_is_gone,
         groups_survive_export_backup_archive_and_standby,
         a_load_refuses_a_stream_whose_objects_do_not_fit_together,
         a_follower_sees_the_changes_that_redis_does_not_announce,
         no_job_is_lost_or_new_twice_while_nodes_die]


def main(kvctl, kvd, rounds='150'):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_LIMITS_COLLECTION_PAGE_SIZE'] = '1KiB'
    cluster.rounds = int(rounds)
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
