# SPDX-License-Identifier: Apache-2.0
"""Every opcode of the table and every Redis command, against grants, the audit log and rate limits.

A new opcode or command is expected to meet all guards. Exempting it takes a line here.

usage: guards.py KVCTL KVD OPCODES_H      (TAP on stdout)
"""

import contextlib
import hashlib
import sys

from helpers.audit_log import events, logged
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.every_request import CHANNELS, SCRIPT, fields_of, opcodes, pipelines
from helpers.resp import Connection, addresses
from helpers.users import add_user, enable
from helpers.wire import DENIED, OK, Wire, nodes, pack

THROTTLED, ALL_BUCKETS = 18, 55
FREE, LIMITED = 7, 8  # buckets

# Opcodes that any user may send. No rate limit counts the first set.
UNCOUNTED = {'HELLO', 'AUTH', 'PING', 'GOAWAY', 'ERROR', 'MAP'}
OPEN = UNCOUNTED | {'TXN_OUTCOME'}
BUCKETLESS = {'TXN_OUTCOME', 'ARCHIVE', 'CATALOG_EXPORT'}


def data_requests(bucket):
    """(name, number, fields) of the requests that rate limits count."""
    return [(name, number, fields_of(name, body, bucket)) for name, number, body, permission in opcodes()
            if name not in UNCOUNTED | {'CATALOG_LIST'} and permission not in ('MONITOR', 'ADMIN', 'NOBODY')]


def session(c, user, bucket):
    redis = Connection(addresses(c)[0])
    equal(redis.pipeline([('AUTH', user, f'{user} secret'), ('SELECT', bucket)]), ['+OK'] * 2)
    redis('SCRIPT', 'LOAD', SCRIPT)
    return redis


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
