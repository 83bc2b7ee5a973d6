# SPDX-License-Identifier: Apache-2.0
"""The audit log of a real node, for all its ports.

usage: audit.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import glob
import http.client
import os
import signal
import subprocess
import sys

from helpers.audit_log import events, logged, path
from helpers.certificates import Encrypted
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.http_port import address, basic, get
from helpers.resp import Connection, addresses
from helpers.users import add_user, certify_user, enable, login
from helpers.wire import GET, GOAWAY, REPLICA_READ, Wire, nodes

CATALOG_CHANGE = 0x510


def every_kind_of_act_is_recorded_with_its_user_and_outcome(c):
    add_user(c, 'ann', 'read')
    c.must('user', 'add', 'locked-out')
    c.must('user', 'grant', 'locked-out', 'admin')
    equal(c.run('auth', 'enable')[0], 11)
    contains(logged(c, 'admin', action='auth.enable', status='REFUSED')[0]['message'], 'no admin has a password')
    enable(c)
    logged(c, 'admin', action='cluster.init', user=None, node='n1', event='admin', status='OK')
    logged(c, 'admin', action='user.add', name='ann', status='OK', port='native')
    logged(c, 'admin', action='role.grant', name='ann', access='read', bucket_number=0, prefix='a/', status='OK')
    for words, fields in (
            ('user rm nobody', {'action': 'user.remove', 'name': 'nobody', 'status': 'NOT_FOUND'}),
            ('bucket create shop --rate 5', {'action': 'bucket.create', 'name': 'shop', 'rate': 5}),
            ('config set log.level info', {'action': 'config.set', 'name': 'log.level', 'value': 'info'}),
            ('config set log.level loud', {'action': 'config.set', 'value': 'loud', 'status': 'INVALID'}),
            ('config set deletes.keep 5h', {'action': 'config.set', 'name': 'deletes.keep'}),
            ('backup create one', {'action': 'backup.create', 'name': 'one'}),
            ('cluster replicas 3', {'action': 'cluster.replicas', 'replicas': 3, 'status': 'REFUSED'}),
            ('region replicas east 2',
             {'action': 'region.replicas', 'region': 'east', 'replicas': 2, 'status': 'REFUSED'}),
            ('region remove east --gone', {'action': 'region.gone', 'region': 'east', 'status': 'REFUSED'}),
            ('repair run', {'action': 'repair'})):
        c.run(*words.split())
        logged(c, 'admin', **{'user': 'root', 'status': 'OK', **fields})
    with Connection(addresses(c)[0]) as redis:
        equal(redis.pipeline([('AUTH', 'root', 'root secret'), ('FLUSHDB',)]), ['+OK', '+OK'])
    logged(c, 'admin', action='bucket.create', name='redis', user='root', port='redis', status='OK')
    logged(c, 'admin', action='flushdb', bucket='redis', user='root', port='redis', status='OK')
    equal([event for event in events(c, 'admin') if event['action'] in ('backup.list', 'status')], [])


def acts_of_other_users_stay_out_of_the_file_of_the_admins(c):
    add_user(c, 'bob')
    c.must('role', 'add', 'flusher')
    c.must('role', 'grant', 'flusher', 'readwrite', '--bucket', 'redis')
    c.must('user', 'grant', 'bob', 'flusher')
    with Connection(addresses(c)[0]) as redis:
        equal(redis.pipeline([('AUTH', 'bob', 'bob secret'), ('FLUSHDB',)]), ['+OK', '+OK'])
    with contextlib.closing(Wire(nodes(c)[0]).log_in('bob')) as bob:
        bob.status(CATALOG_CHANGE, {4: b'\x08\x06\x12\x03bob\x62\x01h', 5: b'new'})  # a hash and a password
    c.must('user', 'passwd', 'bob', '--password-file', c.path('ann.pw'), '--user', 'bob',
           '--password-file', c.path('bob.pw'))
    for action, status in ('flushdb', 'OK'), ('user.password', 'INVALID'), ('user.password', 'OK'):
        logged(c, 'access', event='act', user='bob', action=action, status=status)
    equal([event for event in events(c, 'admin') if event['user'] == 'bob'], [])


def logins_and_denials_are_recorded_on_every_port(c):
    name = 'x"\n{"user":"root"}\u2028'
    equal(c.run('put', 'b/k', 'secret value', **login(c, 'ann'))[0], 9)
    equal(c.run('user', 'rm', 'root', **login(c, 'ann'))[0], 9)
    with contextlib.closing(Wire(nodes(c)[0])) as link:
        link.status(REPLICA_READ, {4: b'k'})
    with Connection(addresses(c)[0]) as redis:
        redis.pipeline([('PING',), ('AUTH', name, 'secret guess'), ('AUTH', 'ann', 'ann secret'), ('GET', b'\xff')])
    with contextlib.closing(http.client.HTTPConnection(address(c), timeout=60)) as link:
        equal(get(link, '/metrics', basic('ann')).status, 403)
    for port in 'native', 'redis', 'http':
        logged(c, 'access', event='login', user='ann', method='password', port=port, status='OK')
        logged(c, 'access', event='denied', user='ann', port=port, status='DENIED')
    logged(c, 'access', event='denied', user='ann', action='put', key='b/k', bucket_number=0)
    logged(c, 'access', event='denied', user='ann', action='user.remove', name='root')
    logged(c, 'access', event='denied', user='ann', action='get', key_b64='/w==', bucket='redis')
    logged(c, 'access', event='denied', user=None, action='ping', port='redis')
    logged(c, 'access', event='denied', user=None, action='read', port='native')
    logged(c, 'access', event='login_failed', user=name, status='DENIED')


def a_reset_is_recorded_and_no_secret_is(c):
    token = c.must('cluster', 'token').strip()
    with open(os.open(os.path.join(c.dir, 'n1/data/reset-admin'), os.O_CREAT | os.O_WRONLY, 0o600), 'wb') as file:
        file.write(b'root\nroot secret\n')
    logged(c, 'admin', action='cluster.token', status='OK')
    c.kill('n1')
    c.start('n1')
    logged(c, 'admin', action='admin.reset', name='root', port='file', status='OK')
    for name in glob.glob(path(c, '*')):
        with open(name, 'rb') as file:
            text = file.read()
        equal([secret for secret in (b'secret', b'scrypt', token) if secret in text], [])


def an_act_that_cannot_be_written_goes_to_the_log_of_the_node(c):
    os.rename(path(c, 'admin.jsonl'), path(c, 'moved'))
    os.mkdir(path(c, 'admin.jsonl'))
    c.must('role', 'add', 'unwritten')

    def is_in_log():
        with open(os.path.join(c.dir, 'n1', 'log'), encoding='utf-8') as file:
            return any('audit.unwritten' in line and 'role.add' in line for line in file)
    wait_for('the line in the log', is_in_log)
    os.rmdir(path(c, 'admin.jsonl'))
    c.must('role', 'add', 'written')
    logged(c, 'admin', action='role.add', name='written')


def a_certificate_login_is_recorded(_):
    with Encrypted(*sys.argv[1:3], nodes=1) as c:
        c.must('user', 'add', 'ann')
        c.run('auth', 'whoami', **certify_user(c, 'ann', '-CA', c.path('ca.pem'), '-CAkey', c.path('ca.key')))
        logged(c, 'access', event='login', user='ann', method='certificate')


def an_act_that_a_stopping_node_refuses_is_recorded(_):
    c = Cluster(*sys.argv[1:3], nodes=1)
    c.environment.update(KVD_LIMITS_DRAIN='5m', KVD_LIMITS_VALUE_SIZE='16MiB')
    with c, contextlib.closing(Wire(nodes(c)[0])) as admin, contextlib.closing(Wire(nodes(c)[0])) as slow:
        c.must('put', 'big', '-', '--timeout', '60s', stdin=b'x' * 2**24)
        slow.send(GET, {4: b'big', 7: 60000})
        slow.link.recv(1)  # the rest is more than the sockets take, and keeps the node draining
        with open(os.path.join(c.dir, 'n1', 'pid'), encoding='ascii') as file:
            os.kill(int(file.read()), signal.SIGTERM)
        equal(admin.receive()[0], GOAWAY)
        admin.status(CATALOG_CHANGE, {4: b'\x08\x0a\x12\x04late'})
        logged(c, 'admin', action='role.add', name='late', status='CLOSED')


def a_directory_that_cannot_be_made_is_refused_at_the_start(c):
    with open(c.path('kvd.yaml'), 'w', encoding='utf-8') as file:
        file.write(f'node: {{data_dir: {c.path("other")}}}\naudit: {{dir: {c.path("root.pw/audit")}}}\n'
                   'listen: {client: "127.0.0.1:0", peer: "127.0.0.1:0", http: "off"}\n')
    done = subprocess.run([c.environment['KVD'], '--config', c.path('kvd.yaml')], capture_output=True, text=True,
                          timeout=60, check=False)
    claim(done.returncode, '!=', 0)
    contains(done.stderr, 'audit.dir: cannot write to')
    contains(done.stderr, 'ReadWritePaths')


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3], nodes=1) as cluster:
        sys.exit(run_tests([
            every_kind_of_act_is_recorded_with_its_user_and_outcome,
            acts_of_other_users_stay_out_of_the_file_of_the_admins, logins_and_denials_are_recorded_on_every_port,
            a_reset_is_recorded_and_no_secret_is, an_act_that_cannot_be_written_goes_to_the_log_of_the_node,
            a_certificate_login_is_recorded, an_act_that_a_stopping_node_refuses_is_recorded,
            a_directory_that_cannot_be_made_is_refused_at_the_start], cluster))
