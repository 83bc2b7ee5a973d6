# SPDX-License-Identifier: Apache-2.0
"""Only the follower changes a standby: every opcode, catalog change and Redis command of the tables, and passwords.

usage: standby.py KVCTL KVD OPCODES_H      (TAP on stdout)
"""

import contextlib
import os
import re
import sys

from helpers.archive_tools import SLOW, Background, export, once
from helpers.archives import (CONDITION_FAILED, DENIED, REFUSED, add_user, another, fails, policies, put,
                              secret_file, url_of)
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.every_request import ARGUMENTS, CHANNELS, KEYLESS, fields_of, opcodes
from helpers.resp import Connection, addresses, get
from helpers.wire import OK, Wire, nodes, pack

CATALOG_CHANGE, STANDBY_BEGIN = 0x510, 20
# One database for each type, in which the keys k, l and 1 exist.
FILLS = {2: 'SET {} 1', 3: 'RPUSH {} 1 2', 4: 'SADD {} 1 2', 5: 'ZADD {} 1 1 2 2', 6: 'HSET {} 1 1',
         7: 'XADD {0} 1 f 1;XADD {0} 2 f 1;XGROUP CREATE {0} 1 1;XCLAIM {0} 1 c 0 1 FORCE'}
FORMS = {**ARGUMENTS, 'lmpop': ['1 k LEFT', '2 none k LEFT'], 'zmpop': ['1 k MIN', '2 none k MIN'],
         'linsert': ['k BEFORE 1 x'], 'getex': ['k EX 100'], 'eval': ["return(redis.call('del','k')) 0"],
         'evalsha': [], 'copy': ['k new'], 'renamenx': ['k new'], 'msetex': ['2 k 1 l 2'], 'move': ['k 9'],
         'pfmerge': ['new'], 'sort': ['k STORE l'], 'georadius': ['k 1 1 1 m STORE l'],
         'georadiusbymember': ['k 1 1 m STORE l'], 'geosearchstore': ['l k FROMMEMBER 1 BYRADIUS 1 m']}


def follow(standby, source, *login):
    return Background(standby, 'archive', 'restore', url_of(source, 'a'), '--follow', *login)


def mark(source, *login):
    return once(source, url_of(source, 'a'), *login)['mark']


def state(c):
    return export(c), policies(c), c.json('user', 'ls'), c.json('role', 'ls')


def header(name):
    with open(os.path.join(os.path.dirname(sys.argv[3]), name), encoding='utf-8') as file:
        return file.read()


def reads_create_no_bucket(source, standby):
    put(source, 'k', 'v', '--bucket', '1')
    mark(source)
    with follow(standby, source) as follower, Connection(addresses(standby)[0]) as r:
        follower.reaches(1)
        for database, value in (1, b'v'), (0, '$-1'):
            equal(r.pipeline([['SELECT', database], ['GET', 'k']]), ['+OK', value])
            equal(r.pipeline([['MULTI'], ['GET', 'k'], ['GET', 'l'], ['EXEC']])[-1], [value, '$-1'])
            equal(r('EVAL', "redis.call('get', 'l') return redis.call('get', 'k')", 0), value)
            contains(r('SET', 'k', 'w'), '-READONLY')
        equal(policies(standby), {})
        wait_for('the check of writes to fail', lambda: standby.run('health', '--writes')[0] == REFUSED)
        equal([c.run('health', *flags)[0] for c, flags in ((standby, []), (source, ['--writes']))], [0, 0])
        wait_for('the probe too', lambda: 'standby' in get(standby, 'n1', '/readyz?writes=1')[1])
        source.must('bucket', 'create', 'sessions', '--number', '1', '--strong-writes', *SLOW)
        with Connection(addresses(source)[0]) as writer:
            equal(writer('SET', 'k', 'in 0'), '+OK')
        follower.reaches(mark(source))
        equal(r('GET', 'k'), b'in 0')


def no_opcode_changes_it(source, standby):
    writes = re.findall(r'X\((\w+),.* (?:BOTH|CLIENT),.*(?:KEY_WRITE|KEY_UPDATE|HAS_STEPS)', header('opcodes.h'))
    claim(len(writes), '>=', 7)
    for name, number, body, permission in opcodes():
        if permission == 'ANYONE' or name in ('WAIT', 'WATCH'):
            continue
        fields = {39: pack({1: 3, 2: 1, 3: b'k', 5: 1})} if name == 'TXN' else fields_of(name, body, 1)
        with contextlib.closing(Wire(nodes(standby)[0])) as link:
            link.send(number, fields)
            equal((name, b'read-only standby' in link.receive()[1]), (name, name in writes + ['CATALOG_CHANGE']))
    equal(state(standby), state(source))


def no_change_of_the_catalog_is_accepted(source, standby):
    table = header('msg_catalog.h').partition('CATALOG_KINDS')[0]
    kinds = re.findall(r'\tCATALOG_(?!ARCHIVE|STANDBY)(\w+) =\s+(\d+)', table)
    claim(len(kinds), '>=', 19)
    with contextlib.closing(Wire(nodes(standby)[0])) as link:
        for name, kind in kinds:
            item = {1: int(kind), 2: b'sessions', 3: 2, 4: 4, 8: 1, 12: b'hash', 14: b'admin', 15: 1, 18: b'p'}
            link.send(CATALOG_CHANGE, {4: pack(item)})
            contains(name.encode() + link.receive()[1], b'standby')
    fails(standby, REFUSED, 'standby', 'user', 'add', 'u', '--new-password-file', secret_file(standby, 'u'))
    for flags in ['--yes'], ['--bucket', '1', '--into', 'aside']:
        fails(standby, REFUSED, 'standby', 'archive', 'restore', url_of(source, 'a'), *flags)
    equal(state(standby), state(source))


def no_redis_command_changes_it(source, standby):
    with Connection(addresses(source)[0]) as r:
        for database, fill in FILLS.items():
            steps = [step.split() for key in ('k', 'l', '1') for step in fill.format(key).split(';')]
            equal(type(r.pipeline([['SELECT', database], ['MULTI'], *steps, ['EXEC']])[-1]), list)
    with follow(standby, source) as follower:
        follower.reaches(mark(source))
    with Connection(addresses(standby)[0]) as r:
        for row in r('COMMAND'):
            name = row[0].decode()
            if name in KEYLESS | CHANNELS | {'subscribe', 'psubscribe', 'watch'}:
                continue
            for form in FORMS.get(name, [' '.join(['k'] + ['1'] * (abs(int(row[1][1:])) - 2))]):
                command, replies = [name, *form.split()], []
                for database in FILLS:
                    replies += r.pipeline([['SELECT', database], command, ['MULTI'], command, ['EXEC'],
                                           ['EVAL', 'return redis.call(unpack(ARGV))', 0, *command]])[1:2]
                if '+write' in row[2]:
                    contains(f'{command} {replies}', 'READONLY')
    equal(state(standby), state(source))


def a_follower_that_sends_no_token_with_its_changes_still_works(source, standby):
    with another(source) as c, contextlib.closing(Wire(nodes(c)[0])) as link:
        equal(link.status(CATALOG_CHANGE, {4: pack({1: STANDBY_BEGIN, 3: 1, 18: b'source'})}), OK)
        equal(link.status(CATALOG_CHANGE, {4: pack({1: 10, 2: b'role'})}), OK)
        fails(c, REFUSED, 'standby', 'put', 'k', 'v')


def buckets_of_its_own_never_stop_it_later(source, _):
    with another(source) as c:
        for name, flags, text in ('sessions', [], 'of that name'), ('mine', ['--number', '99'], 'another name'):
            c.must('bucket', 'create', name, *flags, *SLOW)
            fails(c, CONDITION_FAILED, text, 'archive', 'restore', url_of(source, 'a'), '--follow')
            c.must('bucket', 'drop', name, '--yes', *SLOW)
        c.must('bucket', 'create', 'later', *SLOW)
        put(c, 'left by verify', 'v', '--bucket', str(0xF0000001))
        with follow(c, source) as follower:
            follower.reaches(1)
            source.must('bucket', 'create', 'later', *SLOW)
            follower.reaches(mark(source))
        equal(state(c), state(source))


def an_old_password_lasts_as_long_as_in_the_source(source, standby):
    def change(password, *flags):
        path = secret_file(source, password, password + ' secret')
        source.must('user', 'passwd', 'root', '--new-password-file', path, *flags, *SLOW, *boss)
        return '--user', 'root', '--password-file', path

    def codes(*logins):
        return [standby.run('bucket', 'ls', *SLOW, *login)[0] for login in logins]
    first, boss = add_user(source, 'root', 'admin'), add_user(source, 'boss', 'admin')
    source.must('auth', 'enable', *SLOW)
    with follow(standby, source, *first) as follower:
        follower.reaches(mark(source, *boss))
        second = change('second', '--keep-old', '1h')
        follower.reaches(mark(source, *boss))
        equal(codes(first, second), [0, 0])
        third = change('third')
        newest = mark(source, *boss)
        follower.says('--password-file')
        os.replace(third[-1], first[-1])
        follower.reaches(newest)
    missed, last = change('missed'), change('last', '--keep-old', '1h')
    with follow(standby, source, *boss) as follower:
        follower.reaches(mark(source, *boss))
    equal(codes(missed, last, second), [0, 0, DENIED])


def a_lost_password_does_not_prevent_the_promotion(_, standby):
    standby.kill('n1')
    secret_file(standby, 'cluster/n1/data/reset-admin', 'rescuer\na new secret\n')
    standby.start('n1')
    wait_for('the reset', lambda: not os.path.exists(standby.path('cluster/n1/data/reset-admin')))
    login = '--user', 'rescuer', '--password-file', secret_file(standby, 'rescuer', 'a new secret'), *SLOW
    fails(standby, REFUSED, 'standby', 'bucket', 'create', 'mine', *login)
    standby.must('archive', 'promote', *login)
    standby.must('bucket', 'create', 'mine', *login)


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3], nodes=1) as primary, another(primary) as secondary:
        sys.exit(run_tests([reads_create_no_bucket, no_opcode_changes_it, no_change_of_the_catalog_is_accepted,
                            no_redis_command_changes_it,
                            a_follower_that_sends_no_token_with_its_changes_still_works,
                            buckets_of_its_own_never_stop_it_later, an_old_password_lasts_as_long_as_in_the_source,
                            a_lost_password_does_not_prevent_the_promotion], primary, secondary))
