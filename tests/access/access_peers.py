# SPDX-License-Identifier: Apache-2.0
"""With users enabled, the peer port admits only nodes; and a lost admin password is recovered.

usage: access_peers.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import os
import re
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests, wait_for
from helpers.users import add_user, enable, password_file
from helpers.wire import PEER, Wire, nodes

REFUSAL = b'a node must prove that it is one'
MAP_PUSH, NOBODY_UID = 0x301, 65534


def data_file(c, node, name):
    return os.path.join(c.dir, node, 'data', name)


def as_node(c, node='n1', **options):
    with open(data_file(c, node, 'addresses'), encoding='utf-8') as file:
        return contextlib.closing(Wire(dict(line.strip().split('=') for line in file)['peer'], PEER, **options))


def write_private(path, *lines):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), 'w', encoding='utf-8') as file:
        file.write('\n'.join(lines) + '\n')
    return path


def restart(c, node, **variables):
    """Returns when both other nodes have accepted its HELLO."""
    c.kill(node)
    before = len(log_of(c, node))
    equal(c.run('dev', 'start', node, '--dir', c.dir, **variables)[0], 0)
    wait_for('its links', lambda: len(set(re.findall(r'peer.connected node=(\d+)', log_of(c, node)[before:]))) == 2)


def log_of(c, node):
    with open(os.path.join(c.dir, node, 'log'), encoding='utf-8') as file:
        return file.read()


def reaches_all(c):
    wait_for('a write to every replica', lambda: c.run('put', 'k', 'v', '--acks', 'all', '--timeout', '2s')[0] == 0)


def users_are_not_enabled_while_a_node_has_another_secret(c):
    add_user(c, 'first')
    c.must('user', 'grant', 'first', 'admin')
    for secret in write_private(c.path('other'), 'o' * 32), '':
        restart(c, 'n3', KVD_PEER_SECRET_FILE=secret)
        reaches_all(c)
        code, _, talk = c.run('auth', 'enable')
        equal(code, 11)
        contains(talk, 'the same peer.secret_file')
    restart(c, 'n3')


def a_client_cannot_pose_as_a_node(c):
    with as_node(c) as early:
        claim(REFUSAL, 'not in', early.hello)
        enable(c)
        early.send(MAP_PUSH, {})
        equal(early.stream.read(), b'')
    with as_node(c) as late:
        contains(late.hello, REFUSAL)
        claim(b'secret:', 'not in', late.hello)
    with as_node(c, hello={22: b'secret:' + b'0' * 64}) as guessing:
        contains(guessing.hello, REFUSAL)
    with contextlib.closing(Wire(nodes(c)[0])) as client:
        claim(b'secret:', 'not in', client.hello)


def the_secret_is_replaced_by_rolling_restarts(c):
    path = os.path.join(c.dir, 'peer.secret')
    with open(path, encoding='utf-8') as file:
        old = file.read().strip()
    write_private(path, old, 'n' * 64)
    for node in 'n1', 'n2':
        restart(c, node)
    write_private(path, 'n' * 64, old)
    restart(c, 'n3')
    reaches_all(c)


def a_node_with_the_secret_joins_and_requires_a_login(c):
    c.must('dev', 'add', '--dir', c.dir)
    c.find_nodes()
    equal(c.run('get', 'k', KVCTL_ENDPOINTS=nodes(c)[3], KVCTL_USER='', KVCTL_PASSWORD_FILE='')[0], 9)
    with as_node(c, 'n4') as link:
        contains(link.hello, REFUSAL)


def a_bad_secret_file_stops_the_start(c):
    os.chmod(write_private(c.path('open'), 'o' * 32), 0o644)
    for path, why in ((c.path('open'), 'chmod 600'), (c.path('missing'), 'No such file'),
                      (write_private(c.path('short'), 'short'), 'one or two lines'),
                      (write_private(c.path('three'), *['x' * 32] * 3), 'one or two lines')):
        done = subprocess.run([sys.argv[2], '--config', os.path.join(c.dir, 'n1', 'kvd.yaml')], timeout=60,
                              env={'KVD_PEER_SECRET_FILE': path, 'KVD_NODE_DATA_DIR': c.path('unused')},
                              capture_output=True, text=True)
        claim(done.returncode, '!=', 0)
        contains(done.stderr, why)


def a_private_file_resets_the_admin_password(c):
    reset = write_private(data_file(c, 'n2', 'reset-admin'), 'root', 'found again')
    os.chmod(reset, 0o644)
    restart(c, 'n2')
    contains(log_of(c, 'n2'), 'admin.reset_failed')
    c.must('user', 'ls')
    os.chmod(reset, 0o600)
    restart(c, 'n2')
    wait_for('the reset', lambda: not os.path.exists(reset))
    equal(c.run('user', 'ls')[0], 9)
    password_file(c, 'root', 'found again')
    equal(c.json('auth', 'whoami')['roles'], ['admin'])
    claim('found again', 'not in', log_of(c, 'n2'))


def without_a_secret_only_the_same_unix_user_is_a_node(_):
    c = Cluster(*sys.argv[1:3], nodes=2)
    c.environment['KVD_PEER_SECRET_FILE'] = ''
    with c:
        enable(c)
        reaches_all(c)
        with as_node(c) as link:
            claim(REFUSAL, 'not in', link.hello)
        if os.geteuid() != 0:
            raise Skipped('only root can connect as another user')
        with as_node(c, uid=NOBODY_UID) as link:
            contains(link.hello, REFUSAL)


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        sys.exit(run_tests([
            users_are_not_enabled_while_a_node_has_another_secret, a_client_cannot_pose_as_a_node,
            the_secret_is_replaced_by_rolling_restarts, a_private_file_resets_the_admin_password,
            a_node_with_the_secret_joins_and_requires_a_login, a_bad_secret_file_stops_the_start,
            without_a_secret_only_the_same_unix_user_is_a_node], cluster))
