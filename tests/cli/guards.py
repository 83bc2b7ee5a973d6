# SPDX-License-Identifier: Apache-2.0
"""Every opcode of the table and every Redis command, against grants, the audit log and rate limits.

A new opcode or command is expected to meet all guards. Exempting it takes a line here.

usage: guards.py KVCTL KVD OPCODES_H      (TAP on stdout)
"""

import contextlib
import hashlib
import re
import sys

from access import DENIED, OK, Wire, add_user, enable, nodes, pack
from audit import events, logged
from cluster import Cluster, contains, equal, run_tests, wait_for
from resp import Connection, addresses

THROTTLED, ALL_BUCKETS = 18, 55
FREE, LIMITED = 7, 8  # buckets

# Opcodes that any user may send. No rate limit counts the first set.
UNCOUNTED = {'HELLO', 'AUTH', 'PING', 'GOAWAY', 'ERROR', 'MAP'}
OPEN = UNCOUNTED | {'TXN_OUTCOME'}
BUCKETLESS = {'TXN_OUTCOME', 'ARCHIVE', 'CATALOG_EXPORT'}
# Redis commands that touch no key.
KEYLESS = {'ping', 'echo', 'auth', 'hello', 'select', 'kv.consistency', 'kv.order',
           'quit', 'reset', 'multi', 'exec', 'discard', 'role', 'sentinel',
           'unwatch', 'unsubscribe', 'punsubscribe', 'sunsubscribe',
           'time', 'wait', 'client', 'info', 'config', 'command', 'script', 'slowlog'}
# Channels count as keys of database 0, whichever is selected.
CHANNELS = {'publish', 'spublish', 'ssubscribe', 'pubsub'}
# Where a key followed by numbers is not valid. Several forms take several paths.
SCRIPT = "return(redis.call('get','k'))"
BY_SHA = [hashlib.sha1(SCRIPT.encode()).hexdigest() + ' 1 k']
ARGUMENTS = {'eval': [SCRIPT + ' 0', SCRIPT + ' 1 k'], 'eval_ro': [SCRIPT + ' 1 k'],
             'evalsha': BY_SHA, 'evalsha_ro': BY_SHA,
             'kv.with': ['eventual GET k', 'strong SET k 1', 'eventual any SET k 1', 'eventual any DEL k l'],
             'memory': ['USAGE k'],
             'scan': ['0', '0 MATCH k*'], 'keys': ['*', 'k*'], 'dbsize': [''], 'flushdb': [''], 'flushall': [''],
             'subscribe': ['__keyspace@{}__:k'], 'psubscribe': ['__keyspace@{}__:k*'],
             'pubsub': ['CHANNELS', 'NUMSUB k', 'NUMPAT', 'SHARDCHANNELS', 'SHARDNUMSUB k'],
             **dict.fromkeys(('blpop', 'brpop', 'bzpopmin', 'bzpopmax'), ['k 0.001', 'k l 0.001']),
             'blmove': ['k l LEFT LEFT 0.001'], 'brpoplpush': ['k l 0.001'],
             'blmpop': ['0.001 1 k LEFT'], 'bzmpop': ['0.001 1 k MIN'],
             'xread': ['STREAMS k 0', 'BLOCK 1 STREAMS k l 0 0'],
             'xreadgroup': ['GROUP 1 c STREAMS k >', 'GROUP 1 c BLOCK 1 STREAMS k l > >'],
             'xgroup': ['CREATE k new 0 MKSTREAM'], 'xinfo': ['STREAM k'],
             'bitop': ['OR k l'], 'bitfield': ['k INCRBY u8 0 1'],
             'lmove': ['k l LEFT LEFT'], 'lmpop': ['1 k LEFT'], 'zmpop': ['1 k MIN'],
             **dict.fromkeys(('sintercard', 'zdiff', 'zinter', 'zintercard', 'zunion'), ['2 k l']),
             'mset': ['k 1', 'k 1 l 2'], 'mget': ['k', 'k l'], 'del': ['k', 'k l'], 'exists': ['k', 'k l']}


def opcodes():
    """(name, number, request body, permission) of all that clients may send."""
    with open(sys.argv[3], encoding='utf-8') as file:
        rows = re.findall(r'X\((\w+), +(0x\w{4}), (\w+), +\w+, +(?:CLIENT|BOTH), +(\w+),', file.read())
    equal(len(rows) > 30, True)
    return [(name, int(number, 16), body, permission) for name, number, body, permission in rows]


def fields_of(name, body, bucket):
    if name == 'TXN':
        return {39: pack({1: 2, 2: bucket, 3: b'k'})}
    return {'REQUEST': {4: b'k', 13: bucket, 52: b'k'}, 'EXPLAIN': {4: bucket, 5: b'k'}, 'CHANGE': {4: 6},
            'CONFIG_SET': {4: b'log.level', 5: b'info'}, 'BACKUP': {4: 1}, 'CATALOG_LIST': {4: 2},
            'CATALOG_CHANGE': {4: pack({1: 10, 2: b'role'})},
            'CLUSTER_INIT': {4: b'name', 7: b'127.0.0.1:0'}}.get(body, {})


def data_requests(bucket):
    """(name, number, fields) of the requests that rate limits count."""
    return [(name, number, fields_of(name, body, bucket)) for name, number, body, permission in opcodes()
            if name not in UNCOUNTED | {'CATALOG_LIST'} and permission not in ('MONITOR', 'ADMIN', 'NOBODY')]


def session(c, user, bucket):
    redis = Connection(addresses(c)[0])
    equal(redis.pipeline([('AUTH', user, f'{user} secret'), ('SELECT', bucket)]), ['+OK'] * 2)
    redis('SCRIPT', 'LOAD', SCRIPT)
    return redis


def pipelines(redis, bucket, skipped):
    """Each command alone, and in a transaction if it has keys."""
    for row in redis('COMMAND'):
        name = row[0].decode()
        usual = ' '.join(['k'] + ['1'] * (abs(int(row[1][1:])) - 2))
        for form in ARGUMENTS.get(name, [usual]) if name not in KEYLESS | skipped else []:
            command = [name, *form.format(bucket).split()]
            yield [command]
            if row[3] == ':1' and name != 'watch':
                yield [['MULTI'], command, ['EXEC']]


def last_replies(c, user, bucket, skipped=frozenset()):
    with session(c, user, bucket) as redis:
        for commands in pipelines(redis, bucket, skipped):
            yield commands, redis.pipeline(commands)[-1]
            equal(redis('UNWATCH'), '+OK')


def run_into_debt(c, user, bucket):
    """One transaction that takes 1000 s to repay at one request a second."""
    with session(c, user, bucket) as redis:
        wait_for('the transaction', lambda: redis('MSET', *['debt', 'v'] * 1000) == '+OK')


def denials(c):
    return sum((event['event'], event['user']) == ('denied', 'nobody') for event in events(c, 'access'))


def a_user_without_roles_is_denied_every_opcode_and_each_denial_is_recorded(c):
    c.must('bucket', 'create', 'free', '--number', str(FREE), '--strong-writes')
    c.must('bucket', 'create', 'limited', '--number', str(LIMITED), '--strong-writes', '--rate', '1')
    add_user(c, 'nobody')
    enable(c)
    rows = [row for row in opcodes() if row[0] not in OPEN]
    with contextlib.closing(Wire(nodes(c)[0]).log_in('nobody')) as link:
        for name, number, body, _ in rows:
            equal((name, link.status(number, fields_of(name, body, FREE))), (name, DENIED))
    wait_for('a line for each', lambda: denials(c) == len(rows))


def a_user_without_roles_is_denied_every_command_and_each_denial_is_recorded(c):
    count = denials(c)
    for commands, reply in last_replies(c, 'nobody', FREE):
        equal((commands, reply[:7]), (commands, '-NOPERM'))
        count += 1
        wait_for(f'a line for {commands}', lambda count=count: denials(c) >= count)
        count = denials(c)


def refuses_all(c, user, bucket, limit):
    with contextlib.closing(Wire(nodes(c)[0]).log_in(user)) as link:
        for name, number, fields in data_requests(bucket):
            if limit == 'user' or name not in BUCKETLESS:
                equal((name, link.status(number, fields)), (name, THROTTLED))
            if limit == 'user' or name not in BUCKETLESS | {'SCAN', 'WATCH'}:  # these two can read all buckets
                equal((name, link.status(number, {**fields, ALL_BUCKETS: 1})), (name, THROTTLED))
    # FLUSHALL begins with a scan across buckets, and then waits at each delete.
    for commands, reply in last_replies(c, user, bucket, {'flushall'} | CHANNELS if limit == 'bucket' else set()):
        contains(f'{commands} {reply}', f'-TRYAGAIN {limit} ')


def a_user_in_debt_is_refused_everything_on_new_connections_too(c):
    add_user(c, 'debtor')
    c.must('user', 'grant', 'debtor', 'admin')
    c.must('user', 'set', 'debtor', '--rate', '1')
    run_into_debt(c, 'debtor', FREE)
    refuses_all(c, 'debtor', FREE, 'user')


def a_bucket_in_debt_refuses_everything(c):
    run_into_debt(c, 'root', LIMITED)
    refuses_all(c, 'root', LIMITED, 'bucket')


def a_login_replaces_a_cheap_hash_once_and_stays_valid(c):
    salt = bytes(range(16))
    key = hashlib.scrypt(b'old secret', salt=salt, n=1 << 15, r=8, p=1, maxmem=64 << 20, dklen=32)
    cheap = f'$scrypt$ln=15,r=8,p=1${salt.hex()}${key.hex()}'.encode()
    with contextlib.closing(Wire(nodes(c)[0]).log_in('root')) as root:
        equal(root.status(0x510, {4: pack({1: 4, 2: b'old', 12: cheap})}), OK)
    with session(c, 'old', FREE) as first:
        logged(c, 'admin', action='user.rehash', name='old', status='OK')
        with session(c, 'old', FREE) as second:
            equal([first('PING'), second('PING')], ['+PONG'] * 2)
    add_user(c, 'later')  # its hash waits behind any other
    logged(c, 'admin', action='user.add', name='later')
    equal([event['name'] for event in events(c, 'admin') if event['action'] == 'user.rehash'], ['old'])


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3], nodes=1) as cluster:
        sys.exit(run_tests([
            a_user_without_roles_is_denied_every_opcode_and_each_denial_is_recorded,
            a_user_without_roles_is_denied_every_command_and_each_denial_is_recorded,
            a_user_in_debt_is_refused_everything_on_new_connections_too, a_bucket_in_debt_refuses_everything,
            a_login_replaces_a_cheap_hash_once_and_stays_valid], cluster))
