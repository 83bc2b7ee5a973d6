# SPDX-License-Identifier: Apache-2.0
"""Users and roles on the Redis port.

usage: access_redis.py KVCTL KVD      (TAP on stdout)
"""

import ssl
import sys

from helpers.certificates import Encrypted
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.redis_users import log_in
from helpers.resp import Connection, addresses, encode
from helpers.users import add_user, certify_user, enable, password_file


def code(reply):
    return reply.split()[0] if isinstance(reply, str) else reply


def without_a_login_every_command_of_the_table_is_refused(c):
    with Connection(addresses(c)[0]) as redis:
        arity = {row[0]: int(row[1][1:]) for row in redis('COMMAND')}
        enable(c)
        for name in arity.keys() - {b'auth', b'quit', b'reset'}:
            words = [name] + ['2'] * (abs(arity[name]) - 1)
            equal((name, code(redis(*words))), (name, '-NOAUTH'))
        equal(c.must('bucket', 'ls', '-o', 'raw'), b'')
        redis.socket.sendall(encode('MGET', *range(100)))
        contains(redis.read(), 'Protocol error')


def auth_and_hello_log_in_and_reset_logs_out(c):
    add_user(c, 'default')
    with Connection(addresses(c)[1]) as redis:
        commands = [('AUTH', 'wrong'), ('PING',), ('AUTH', 'default secret'), ('PING',), ('SET', 'k', 'v'),
                    ('HELLO', 3, 'AUTH', 'root', 'wrong'), ('SET', 'k', 'v'), ('RESET',), ('PING',)]
        equal([code(reply) for reply in redis.pipeline(commands)],
              ['-WRONGPASS', '-NOAUTH', '+OK', '+PONG', '-NOPERM', '-WRONGPASS', '-NOPERM', '+RESET', '-NOAUTH'])
        hello, *rest = redis.pipeline([('HELLO', 3, 'AUTH', 'root', 'root secret', 'SETNAME', 'me'),
                                       ('CLIENT', 'GETNAME'), ('MSET', 'a/k', 'mine', 'b/k', 'hidden')])
        equal((hello[b'proto'], rest), (':3', [b'me', '+OK']))
    with Connection(addresses(c)[1]) as impatient:
        impatient.socket.sendall(encode('AUTH', 'nobody', 'leaves early'))


def a_role_limits_every_command_and_a_denied_one_changes_nothing(c):
    add_user(c, 'ann', 'readwrite', bucket='redis')
    with log_in(c, 'ann') as ann, log_in(c, 'root') as root:
        equal([[user in r('CLIENT', 'LIST') for user in (b' user=ann ', b' user=root ')] for r in (ann, root)],
              [[True, False], [True, True]])
        for row in root('COMMAND'):
            if row[3] == ':1':  # it has a key
                words = [row[0], 'b/k'] + ['1'] * (abs(int(row[1][1:])) - 2)
                words[1:] = {b'blmove': ['b/k', 'b/k', 'LEFT', 'LEFT', 1],
                             b'xread': ['STREAMS', 'b/k', 0]}.get(row[0], words[1:])
                equal((words, code(ann(*words))), (words, '-NOPERM'))
        for words in ('MSET a/k x b/k x', 'DEL a/k b/k', 'MGET a/k b/k', 'SCAN 0', 'KEYS *', 'KEYS a*', 'DBSIZE',
                      'FLUSHDB', 'FLUSHALL', 'BITOP OR a/k b/k', 'BITOP OR b/k a/k', 'XINFO a/k b/k',
                      'XGROUP a/k b/k', 'XREADGROUP GROUP g c STREAMS a/k b/k > >'):
            reply = ann(*words.split())
            equal((words, code(reply)), (words, '-NOPERM'))
            claim('may have been changed', 'not in', reply)
        equal(root('MGET', 'a/k', 'b/k'), [b'mine', b'hidden'])
        equal((ann('KEYS', 'a/*'), ann('INCR', 'a/n'), ann('DEL', 'a/n', 'a/m')), ([b'a/k'], ':1', ':1'))
        equal((ann('SELECT', 1), code(ann('GET', 'a/k'))), ('+OK', '-NOPERM'))


def a_writer_learns_no_value(c):
    add_user(c, 'writer', 'write', bucket='redis')
    with log_in(c, 'writer') as writer:
        equal(writer('SET', 'a/w', 1, 'EX', 100), '+OK')
        for words in 'SET a/w 2 GET', 'SET a/w 2 NX', 'SET a/w 2 IFEQ 1', 'GETDEL a/w', 'INCR a/w', 'APPEND a/w 1':
            equal((words, code(writer(*words.split()))), (words, '-NOPERM'))


def revoking_reaches_open_connections_and_a_new_password_closes_them(c):
    with log_in(c, 'ann', node=2) as ann:
        c.must('user', 'revoke', 'ann', 'ann')
        equal(code(ann('GET', 'a/k')), '-NOPERM')
        c.must('user', 'passwd', 'ann', '--password-file', password_file(c, 'next'))
        equal((code(ann('PING')), ann.read()), ('-NOAUTH', None))


def failed_logins_are_throttled(c):
    with Connection(addresses(c)[0]) as redis:
        wait_for('TRYAGAIN', lambda: code(redis('AUTH', 'writer', 'wrong')) == '-TRYAGAIN')


def a_certificate_names_the_user(_):
    with Encrypted(*sys.argv[1:3], nodes=1) as c:
        enable(c)
        add_user(c, 'ann', 'read', bucket='*')
        certify_user(c, 'ann', '-CA', c.path('ca.pem'), '-CAkey', c.path('ca.key'))
        for name, expected in ('ann', ['$-1', '-NOPERM', '+RESET', '$-1']), ('all', ['-NOAUTH']):
            tls = ssl.create_default_context(cafile=c.path('ca.pem'))
            tls.load_cert_chain(c.path(name + '.pem'), c.path(name + '.key'))
            with Connection(addresses(c)[0], tls) as redis:
                commands = [('GET', 'a/k'), ('GET', 'b/k'), ('RESET',), ('GET', 'a/k')][:len(expected)]
                equal([code(reply) for reply in redis.pipeline(commands)], expected)


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        sys.exit(run_tests([
            without_a_login_every_command_of_the_table_is_refused, auth_and_hello_log_in_and_reset_logs_out,
            a_role_limits_every_command_and_a_denied_one_changes_nothing, a_writer_learns_no_value,
            revoking_reaches_open_connections_and_a_new_password_closes_them, failed_logins_are_throttled,
            a_certificate_names_the_user], cluster))
