# SPDX-License-Identifier: Apache-2.0
"""Users and roles against real nodes: through kvctl, and through a client that sends frames of its own.

usage: access.py KVCTL KVD KVCTL_REMOTE      (TAP on stdout)
"""

import contextlib
import os
import pty
import resource
import select
import socket
import ssl
import struct
import subprocess
import sys

from helpers.certificates import Encrypted
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, or_skip, run_tests, wait_for
from helpers.users import add_user, certify_user, enable, login, password_file
from helpers.wire import (AUTH, CLIENT, DENIED, GET, GOAWAY, MAP, NOBODY, OK, OUTCOME, PEER, REPLICA_READ, SCAN,
                          Wire, decode, nodes, xxh3)

RANGE = 0x110
LONG = ('--timeout', '30s')


def credentials_change_nothing_until_an_admin_enables_users(c):
    equal(c.run('auth', 'enable')[0], 11)
    c.must('user', 'add', 'locked-out')
    c.must('user', 'grant', 'locked-out', 'admin')
    contains(c.run('auth', 'enable')[2], 'no admin has a password')
    c.must('user', 'rm', 'locked-out')
    password_file(c, 'ghost')
    equal(c.run('put', 'a/k', 'mine', '--acks', 'all', *LONG, **login(c, 'ghost'))[0], 0)
    equal(c.run('auth', 'whoami', *LONG, **login(c, 'ghost'))[0], 9)
    with contextlib.closing(Wire(nodes(c)[1])) as early:
        equal(early.status(GET, {4: b'a/k'}), OK)
        enable(c)
        equal(early.status(GET, {4: b'a/k'}), DENIED)
    equal(c.json('auth', 'whoami'), {'user': 'root', 'login': 'password', 'roles': ['admin'], 'auth_enabled': True})
    equal(c.run('get', 'a/k', **login(c, 'ghost'))[0], 9)
    equal(c.run('user', 'rm', 'root')[0], 11)


def every_denied_command_exits_with_9_and_shows_no_value(c):
    c.must('put', 'b/k', 'hidden', '--acks', 'all')
    add_user(c, 'ann', 'readwrite')
    for words in ('get b/k', 'get a/k --bucket 1', 'mget b/k', 'put b/k v', 'del b/k', 'incr b/k', 'append b/k v',
                  'put b/k v --if-absent', 'scan', 'scan -c strong', 'scan --replica n1 --raw', 'export',
                  'ledger ls', 'explain b/k', 'status', 'top', 'trace ls', 'backup create b', 'backup ls',
                  'health', 'doctor', 'hint ls', 'repair status', 'upgrade status', 'lock b/k -- true',
                  'config get', 'cluster token', 'user ls', 'role ls', 'user grant ann admin', 'auth disable'):
        for who in NOBODY, login(c, 'ann'):
            code, out, talk = c.run(*words.split(), **who)
            equal((words, code), (words, 9))
            claim(b'hidden', 'not in', out)
            claim('hidden', 'not in', talk)
    for words in 'get a/k', 'incr a/n', 'scan a/', 'scan a/ -c strong', 'explain a/k', 'lock a/lock -- true':
        equal((words, c.run(*words.split(), **login(c, 'ann'))[0]), (words, 0))


def a_denial_names_what_is_missing_and_nothing_else(c):
    for words, wanted, misleading in (('scan -c strong', 'may not read these keys', 'quorum'),
                                      ('export', 'may not read these keys', 'quorum'),
                                      ('export', 'may not read these keys', 'eventual'),
                                      ('bucket create b', 'needs the role admin to create bucket b', 'read'),
                                      ('user grant ann admin', 'needs the role admin to grant roles', 'CATALOG'),
                                      ('role ls', 'needs the role monitor to see roles', 'CATALOG'),
                                      ('verify --duration 1h', "readwrite on bucket '*'", 'could not delete')):
        code, _, talk = c.run(*words.split(), **login(c, 'ann'))
        contains(talk, wanted)
        equal((words, code), (words, 9))
        claim(misleading, 'not in', talk)
    contains(c.run('bucket', 'create', 'b', **NOBODY)[2], 'requires a login')


def verify_skips_transactions_until_an_admin_has_made_their_bucket(c):
    add_user(c, 'tester')
    c.must('role', 'add', 'tester')
    c.must('role', 'grant', 'tester', 'readwrite', '--bucket', '*')
    c.must('user', 'grant', 'tester', 'tester')
    code, out, talk = c.run('verify', '--ops', '50', **login(c, 'tester'))
    contains(talk, 'transactions were not checked (this user may not create a bucket')
    equal((code, talk), (0, talk))
    claim(b'range, watch, any\n', 'in', out)
    c.must(*talk.split('an admin can run: kvctl ')[1].split(')')[0].split())
    code, out, talk = c.run('verify', '--ops', '50', **login(c, 'tester'))
    equal(code, 0)
    claim(b'range, watch, serial, any\n', 'in', out)
    claim('not checked', 'not in', talk)


def a_byte_order_mark_is_no_part_of_a_password(c):
    password_file(c, 'marked', '\ufeffann secret')
    equal(c.run('get', 'a/k', **{**login(c, 'marked'), 'KVCTL_USER': 'ann'})[0], 0)


def a_writer_learns_no_value_and_a_monitor_reads_none(c):
    add_user(c, 'writer', 'write')
    equal(c.run('put', 'a/w', '1', '-c', 'strong', **login(c, 'writer'))[0], 0)
    for words in 'get a/w', 'incr a/w', 'put a/w 2 --if-value 0', 'put a/w 2 --get', 'del a/w --get', 'ttl a/w':
        equal((words, c.run(*words.split(), **login(c, 'writer'))[0]), (words, 9))
    with contextlib.closing(Wire(nodes(c)[0]).log_in('writer')) as writer:
        equal(writer.status(OUTCOME, {4: b'a/w', 8: [1], 9: 1, 10: [1]}), DENIED)
    c.must('user', 'grant', 'writer', 'monitor')
    for words, code in ('user ls', 0), ('repair status', 0), ('repair run', 9), ('get a/w', 9), ('explain a/w', 9):
        equal((words, c.run(*words.split(), **login(c, 'writer'))[0]), (words, code))


def raw_pages_and_their_cursors_name_no_other_key(c):
    rows = b''.join(b'other/%d\tv\n' % i for i in range(200))
    c.must('load', '-', '--format', 'tsv', '--acks', 'all', stdin=rows)
    with contextlib.closing(Wire(nodes(c)[0]).log_in('ann')) as ann:
        for partition in range(16):
            ann.send(SCAN, {50: partition, 52: b'a/', 53: 1, 54: 1})
            meta = ann.receive()[1]
            equal(decode(meta)['status'], OK)
            claim(b'other', 'not in', meta)
        equal(ann.status(SCAN, {52: b'a/', 55: 1}), DENIED)
        equal(ann.status(GET, {4: b'b/k', 15: 1}), DENIED)  # claims to be forwarded
        equal(ann.status(REPLICA_READ, {4: b'b/k'}), DENIED)


def no_page_depends_on_keys_that_its_user_cannot_read(c):
    """The keys of one hash tag share a leaf. The cursors point before, between and after them."""
    partition, leaf = xxh3(b't') >> 60, xxh3(b't') >> 50 & 1023
    names = b'A{t}1', b'A{t}5', b'a/{t}1', b'a/{t}3', b'b{t}1', b'b{t}5'
    places = [struct.pack('<HI', at, bucket) + name for at in (0, leaf) for bucket in (0, 7) for name in names]
    scans = [(SCAN, {**how, 51: place}) for how in ({5: 1}, {5: 1, 54: 1}, {5: 4}) for place in [b'', *places]]
    ranges = [(RANGE, {5: 4, 47: reverse, 51: name}) for reverse in (0, 1) for name in names]

    def pages():
        with contextlib.closing(Wire(nodes(c)[0]).log_in('ann')) as ann:
            for opcode, fields in scans + ranges:
                ann.send(opcode, {**fields, 50: partition, 52: b'a/{t}', 53: 1, 7: 30000})
                meta = ann.receive()[1]
                equal(decode(meta)['status'], OK)
                yield meta[9:]  # all but the clock
    c.must('mput', 'a/{t}1', 'v', 'a/{t}2', 'v', 'a/{t}3', 'v', '--acks', 'all')
    before = list(pages())
    rows = b''.join(b'%s%d\tv\n' % (name, i) for name in (b'A{t}', b'b{t}', b'b/') for i in range(100))
    for bucket in '0', '7':
        c.must('load', '-', '--format', 'tsv', '--acks', 'all', '--bucket', bucket, stdin=rows)
    equal(list(pages()), before)
    contains(before[0], b'a/{t}1')


def no_reply_shows_a_password_hash(c):
    add_user(c, 'newest')  # the map carries the last change of the catalog
    with contextlib.closing(Wire(nodes(c)[0]).log_in('ann')) as ann:
        ann.send(MAP, {})
        meta = ann.receive()[1]
    contains(meta, nodes(c)[0].encode())
    for shown in meta, c.must('user', 'ls', '-o', 'json'), c.must('cluster', 'plan', '-o', 'json'):
        claim(b'scrypt', 'not in', shown)


def revoking_reaches_open_connections_on_every_node(c):
    add_user(c, 'bob', 'read')
    links = [Wire(node).log_in('bob') for node in nodes(c)]
    for verb, status in ('revoke', DENIED), ('grant', OK):
        c.must('role', verb, 'bob', 'read', '--bucket', '0', '--prefix', 'a/')
        equal([link.status(GET, {4: b'a/k'}) for link in links], [status] * 3)
    c.must('user', 'rm', 'bob')
    for link in links:
        equal(link.receive()[0], GOAWAY)
        link.send(GET, {4: b'a/k'})
        equal([decode(link.receive()[1])['status'] for _ in range(2)], [DENIED] * 2)
        link.close()


def a_running_client_follows_a_new_password_in_its_file(c):
    add_user(c, 'eve', 'read')
    with subprocess.Popen([c.kvctl, 'shell'], env={**c.environment, **login(c, 'eve')}, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, bufsize=0) as shell:
        shell.stdin.write(b'get a/k\n')
        equal(shell.stdout.read(4), b'mine')
        c.must('user', 'passwd', 'eve', '--password-file', password_file(c, 'next'), '--user', 'eve',
               '--password-file', c.path('eve.pw'))
        equal(c.run('get', 'a/k', **login(c, 'eve'))[0], 9)
        os.replace(c.path('next.pw'), c.path('eve.pw'))
        equal(shell.communicate(b'get a/k\n', 60)[0], b'mine')


def a_thousand_clients_log_in_at_once_while_requests_are_served(c):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    add_user(c, 'fleet', 'read')
    with contextlib.ExitStack() as stack:
        ann, *fleet = (stack.enter_context(contextlib.closing(Wire(nodes(c)[0]))) for _ in range(1001))
        ann.log_in('ann')
        for link in fleet:
            link.send(AUTH, {4: b'fleet', 5: b'fleet secret'})
            link.send(GET, {4: b'a/k'})  # pipelined behind the login
        equal(ann.status(GET, {4: b'a/k'}), OK)
        equal({(link.receive()[0], link.receive()[2]) for link in fleet}, {(AUTH, b'mine')})


def error_of_an_unanswered_login(c, command='get a/k --timeout 1s'):
    """A relay passes on the two greetings and nothing after them."""
    host, port = nodes(c)[0].split(':')
    with socket.create_server((host, 0)) as relay, socket.create_connection((host, int(port)), 60) as node:
        relay.settimeout(10)
        words = [sys.argv[1], *command.split(), '-e', f'{host}:{relay.getsockname()[1]}']
        with subprocess.Popen(words, env=c.environment, stderr=subprocess.PIPE, text=True) as kvctl:
            with contextlib.suppress(OSError), relay.accept()[0] as client:
                node.sendall(client.recv(65536))
                client.sendall(node.recv(65536))
                return kvctl.communicate(timeout=60)[1]
    return ''


def a_slow_login_is_not_reported_as_a_missing_connection(c):
    # On a busy machine kvctl may give up before the relay has passed on the greeting.
    wait_for('the error names the login', lambda: 'has not checked the password' in error_of_an_unanswered_login(c))


def a_login_has_time_of_its_own_unless_a_timeout_is_set(c):
    """A relay holds back the password for longer than the default timeout."""
    host, port = nodes(c)[0].split(':')
    environment = {name: value for name, value in c.environment.items() if name != 'KVCTL_TIMEOUT'}

    def relay_slowly(client):
        with contextlib.suppress(OSError), client, socket.create_connection((host, int(port)), 60) as node:
            node.sendall(client.recv(65536))
            client.sendall(node.recv(65536))
            login_frame = client.recv(65536)
            if select.select([client], [], [], 1.5)[0]:
                return  # kvctl has given up
            node.sendall(login_frame)
            while True:
                source = select.select([client, node], [], [])[0][0]
                data = source.recv(65536)
                if not data:
                    return
                (node if source is client else client).sendall(data)

    def succeeds(*words):
        with socket.create_server((host, 0)) as relay:
            relay.settimeout(30)
            command = [sys.argv[1], *words, '-e', f'{host}:{relay.getsockname()[1]}']
            with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL) as kvctl:
                relay_slowly(relay.accept()[0])
                return kvctl.wait(60) == 0

    # On a busy machine kvctl may give up before the relay has passed on the greeting.
    for words in ('put', 'a/slow', '1'), ('get', 'a/slow', '-c', 'strong'), ('node', 'ls'):
        wait_for(f'{words[0]} outlasts the login', lambda words=words: succeeds(*words))
    equal(succeeds('get', 'a/slow', '--timeout', '1s'), False)


def the_timeout_covers_the_lookups_that_a_command_begins_with(c):
    for command in 'node ls', 'bucket create slow':
        contains(error_of_an_unanswered_login(c, command + ' --timeout 1100ms'), 'after 1100 ms')


def failed_logins_are_throttled(c):
    password_file(c, 'wrong')
    wrong = {**login(c, 'wrong'), 'KVCTL_USER': 'ann', 'KVCTL_ENDPOINTS': nodes(c)[0]}
    equal(c.run('get', 'a/k', **wrong)[0], 9)
    wait_for('exit code 7', lambda: c.run('get', 'a/k', **wrong)[0] == 7)


def no_password_is_sent_over_an_open_network(c):
    def remote(*words, **variables):
        return subprocess.run([sys.argv[3], *words], env={**c.environment, **variables}, capture_output=True,
                              stdin=subprocess.DEVNULL, timeout=60).returncode
    equal(remote('get', 'a/k'), 11)
    equal(remote('user', 'add', 'x', '--password-file', c.path('ann.pw'), **NOBODY), 11)
    equal(remote('get', 'a/k', '--insecure'), 0)


def a_context_keeps_the_login(c):
    c.must('ctx', 'add', 'ann', '--user', 'ann', '--password-file', c.path('ann.pw'))
    equal(c.run('auth', 'whoami', '-o', 'raw', **NOBODY)[:2], (0, b'ann\n'))
    code, _, talk = c.run('get', 'a/k', '--user', 'root', **NOBODY)
    equal(code, 2)
    contains(talk, 'needs --password-file')
    c.must('ctx', 'rm', 'ann')


def the_prompt_does_not_echo(c):
    ours, theirs = or_skip(pty.openpty)
    with subprocess.Popen([c.kvctl, 'get', 'a/k', '--user', 'ann'], env={**c.environment, **NOBODY}, stdin=theirs,
                          stdout=subprocess.PIPE, stderr=theirs) as kvctl:
        contains(os.read(ours, 100), b'Password for ann')
        os.write(ours, b'ann secret\n')
        equal(kvctl.communicate(timeout=60)[0], b'mine')
    equal(os.read(ours, 100).strip(), b'')


def a_node_that_loads_its_catalog_is_not_said_to_be_in_no_cluster(_):
    with Cluster(*sys.argv[1:3]) as c:
        c.must('bucket', 'create', 'b', *LONG)
        for name in 'n1', 'n2', 'n3':
            c.kill(name)
        first, said = nodes(c)[0], []

        def has_started():
            for words in ['health'], ['status'], ['health', '--node', first]:
                said.append(c.run(*words, '-e', first)[1])
            return b'quorum_lost' in said[-3]
        # Alone, the node waits a moment to hear of a newer catalog.
        with subprocess.Popen([c.kvctl, 'dev', 'start', 'n1', '--dir', c.dir], env=c.environment,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
            wait_for('n1 has started', has_started)
        equal([text for text in said if b'no cluster' in text or b'responding (NOT_READY)' in text], [])


def a_certificate_names_a_user_and_does_not_open_the_peer_port(plain):
    with Encrypted(*sys.argv[1:3], nodes=1) as c:
        enable(c)
        add_user(c, 'ann', 'read')
        signed = '-CA', c.path('ca.pem'), '-CAkey', c.path('ca.key')
        ann, unsigned = certify_user(c, 'ann', *signed), certify_user(c, 'unsigned')
        root = certify_user(c, 'uri', *signed, '-addext', 'subjectAltName=URI:kvd-user:root')
        equal([c.run('get', key, **ann)[0] for key in ('a/k', 'b/k')], [3, 9])
        equal(c.run('auth', 'whoami', '-o', 'raw', **root)[1], b'root\n')
        equal(c.run('get', 'a/k', **NOBODY)[0], 9)

        tls = ssl.create_default_context(cafile=c.path('ca.pem'))
        tls.load_cert_chain(c.path('ann.pem'), c.path('ann.key'))
        with open(os.path.join(c.dir, 'n1', 'data', 'addresses'), encoding='utf-8') as file:
            peer = dict(line.strip().split('=') for line in file)['peer']
        for kind, why in (CLIENT, b'this is the peer address'), (PEER, b'lacks URI:kvd-node'):
            with contextlib.closing(Wire(peer, kind, tls)) as link:
                contains(link.hello, why)

        c.kill('n1')
        c.environment['KVD_TLS_CLIENT_AUTH'] = 'false'
        c.must('dev', 'up', '--dir', c.dir)
        bare = {'KVCTL_CERT_FILE': '', 'KVCTL_KEY_FILE': ''}
        equal([c.run('get', 'a/k', **who)[0] for who in (ann, bare, unsigned)], [3, 3, 9])


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        sys.exit(run_tests([
            credentials_change_nothing_until_an_admin_enables_users,
            every_denied_command_exits_with_9_and_shows_no_value, a_writer_learns_no_value_and_a_monitor_reads_none,
            a_denial_names_what_is_missing_and_nothing_else, a_byte_order_mark_is_no_part_of_a_password,
            verify_skips_transactions_until_an_admin_has_made_their_bucket,
            raw_pages_and_their_cursors_name_no_other_key, revoking_reaches_open_connections_on_every_node,
            no_page_depends_on_keys_that_its_user_cannot_read,
            no_reply_shows_a_password_hash, a_running_client_follows_a_new_password_in_its_file,
            a_thousand_clients_log_in_at_once_while_requests_are_served, failed_logins_are_throttled,
            a_slow_login_is_not_reported_as_a_missing_connection,
            a_login_has_time_of_its_own_unless_a_timeout_is_set,
            the_timeout_covers_the_lookups_that_a_command_begins_with,
            no_password_is_sent_over_an_open_network, a_context_keeps_the_login, the_prompt_does_not_echo,
            a_node_that_loads_its_catalog_is_not_said_to_be_in_no_cluster,
            a_certificate_names_a_user_and_does_not_open_the_peer_port], cluster))
