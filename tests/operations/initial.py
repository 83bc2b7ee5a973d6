# SPDX-License-Identifier: Apache-2.0
"""Nodes that start as pods do: from variables alone, on shared volumes, forming and joining by themselves.

usage: initial.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile

from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, Skipped, contains, equal, run_tests, wait_for

POD_USER, POD_GROUP, PATIENCE = 1000680000, 1000680001, 120


def write(path, text, mode=0o440):
    with open(path, 'w', encoding='utf-8') as file:
        file.write(text + '\n')
    os.chmod(path, mode)
    return path


class Pods(Cluster):
    """Five machines, of which the first three are initial nodes."""

    def __init__(self, kvctl, kvd):
        super().__init__(kvctl, kvd)
        self.processes = {}
        with contextlib.ExitStack() as stack:
            doors = [stack.enter_context(socket.create_server(('127.0.0.1', 0))) for _ in range(10)]
            addresses = [f'127.0.0.1:{door.getsockname()[1]}' for door in doors]
        self.clients, self.peers = addresses[:5], sorted(addresses[5:])
        self.shared = {'KVD_JOIN_INITIAL_NODES': ','.join(self.peers[2::-1]), 'KVD_JOIN_INITIAL_PARTITIONS': '16',
                       'KVD_JOIN_AUTOMATIC': 'true', 'KVD_LISTEN_HTTP': 'off', 'KVD_SHARDS': SEVERAL_SHARDS,
                       'KVD_PEER_SECRET_FILE': write(self.path('secret'), 's' * 32),
                       'KVD_AUTH_INITIAL_PASSWORD_FILE': write(self.path('password'), 'first words')}
        self.environment.update(KVCTL_ENDPOINTS=','.join(self.clients[:3]), KVCTL_USER='admin',
                                KVCTL_PASSWORD_FILE=self.path('password'), KVCTL_TIMEOUT='30s')

    def variables(self, n, **more):
        return {**self.environment, **self.shared, 'KVD_NODE_NAME': f'p{n}',
                'KVD_NODE_DATA_DIR': self.path(f'p{n}'),
                'KVD_LISTEN_CLIENT': self.clients[n], 'KVD_LISTEN_PEER': self.peers[n], **more}

    def up(self, n, user=None, **more):
        with open(self.path(f'p{n}.log'), 'w', encoding='utf-8') as log:
            self.processes[n] = subprocess.Popen([self.environment['KVD']], env=self.variables(n, **more),
                                                 stderr=log, **(user or {}))
        wait_for('its start', lambda: 'server.started' in self.log(n) or self.processes[n].poll() is not None,
                 PATIENCE)

    def stop(self, *numbers):
        for n in numbers:
            process = self.processes.pop(n)
            process.kill()
            process.wait()

    def wipe(self, *numbers):
        self.stop(*numbers)
        for n in numbers:
            shutil.rmtree(self.path(f'p{n}'), ignore_errors=True)

    def log(self, n):
        with open(self.path(f'p{n}.log'), encoding='utf-8') as file:
            return file.read()

    def await_log(self, n, words):
        wait_for(words, lambda: words in self.log(n), PATIENCE)

    def await_members(self, count):
        def whole():
            states = [node['state'] for node in self.json('node', 'ls') if node['state'] != 'removed']
            return states == ['normal'] * count
        wait_for(f'{count} members', lambda: whole() and self.json('status')['state'] == 'healthy', PATIENCE)

    def state(self, n):
        return json.loads(self.run('-e', self.clients[n], 'status', '-o', 'json')[1])['state']

    def anonymous(self, *words):
        return self.run(*words, KVCTL_USER='', KVCTL_PASSWORD_FILE='')[0]


def contradictions_are_refused(c):
    for variables, words in [({'KVD_JOIN_INITIAL_NODES': 'a:1,b:1,a:1'}, 'same address twice'),
                             ({'KVD_JOIN_INITIAL_PARTITIONS': '100'}, 'power of two'),
                             ({'KVD_JOIN_INITIAL_REPLICAS': '2'}, '1, 3, 5 or 7'),
                             ({'KVD_JOIN_INITIAL_REPLICAS': '5'}, 'list more nodes'),
                             ({'KVD_JOIN_INITIAL_REGIONS': 'east'}, 'such as east=3,west=3'),
                             ({'KVD_JOIN_INITIAL_REGIONS': 'east=3'}, 'needs a node.region'),
                             ({'KVD_JOIN_INITIAL_REGIONS': 'a=2,b=2', 'KVD_NODE_REGION': 'a'}, 'list more nodes'),
                             ({'KVD_JOIN_INITIAL_REGIONS': 'a=3', 'KVD_JOIN_INITIAL_REPLICAS': '3'}, 'remove'),
                             ({'KVD_LISTEN_PEER': 'p0:1', 'KVD_INSECURE': 'true', 'KVD_PEER_SECRET_FILE': ''},
                              'a proof')]:
        done = subprocess.run([c.environment['KVD'], '--check-config'], env=c.variables(0, **variables),
                              capture_output=True, encoding='utf-8', check=False)
        equal(done.returncode, 2)
        contains(done.stderr, words)
    for mode in 0o644, 0o660:
        c.up(0, KVD_AUTH_INITIAL_PASSWORD_FILE=write(c.path('open'), 'words', mode))
        equal(c.processes[0].wait(), 11)
        contains(c.log(0), 'other users can access this password')
        c.wipe(0)


def a_layout_is_read_in_every_form_and_must_list_the_region(c):
    def check(region, layout):
        text = f'node: {{region: {region}}}\njoin:\n  initial_regions: {layout}'
        file = write(c.path('layout.yaml'), text, 0o600)
        done = subprocess.run([c.environment['KVD'], '--config', file, '--check-config'], env=c.variables(0),
                              capture_output=True, encoding='utf-8', check=False)
        return done.returncode, done.stderr

    for layout in 'a=2, b=1', '[a=2, b=1]', '{a: 2, b: 1}', '\n    - a: 2\n    - b: 1', '[]', '':
        equal((layout, check('b', layout)), (layout, (0, '')))
    for region, layout, code, said in (('B', '{a: 2, b: 1}', 0, 'does not list node.region B'),
                                       ('b', 'b=2,B=1', 0, 'differ only in case'),
                                       ('b', '{a: [2]}', 2, 'needs regions with their replicas')):
        got, talk = check(region, layout)
        equal((got, said in talk or talk), (code, True))


def an_empty_node_already_requires_the_admin(c):
    c.up(1)
    c.up(2)
    equal(c.anonymous('-e', c.clients[1], 'cluster', 'init', c.peers[1]), 9)
    contains(c.must('-e', c.clients[1], 'auth', 'whoami').decode(), 'admin')


def no_open_cluster_is_formed_with_nodes_that_have_an_admin(c):
    c.up(0, KVD_AUTH_INITIAL_PASSWORD_FILE='')
    c.await_log(0, 'the node that forms the cluster does not')
    c.wipe(0)


def the_initial_nodes_form_a_cluster_with_users(c):
    c.up(0)
    c.await_members(3)
    equal(c.anonymous('put', 'k', 'v'), 9)
    c.must('put', '-c', 'strong', 'k', 'kept')
    equal(c.json('status')['cluster']['partitions'], 16)


def a_wiped_first_node_replaces_its_predecessor(c):
    c.wipe(0)
    c.up(0)
    wait_for('its data', lambda: c.must('-e', c.clients[0], 'get', '-c', 'strong', 'k') == b'kept', PATIENCE)
    c.await_members(3)


def a_namesake_at_another_address_replaces_nobody(c):
    c.up(3, KVD_NODE_NAME='p1')
    c.await_log(3, 'is a member at another address')
    c.wipe(3)


def a_further_node_waits_for_what_is_staged_and_then_joins(c):
    c.must('node', 'weight', 'p1', '200')
    c.up(3)
    c.await_log(3, 'other changes are staged')
    c.must('cluster', 'discard')
    c.await_members(4)


def a_node_without_the_secret_is_kept_out_of_an_open_cluster(c):
    c.must('auth', 'disable')
    c.up(4, KVD_PEER_SECRET_FILE=write(c.path('other'), 'o' * 32), KVD_AUTH_INITIAL_PASSWORD_FILE='')
    c.await_log(4, 'join.automatic needs a certificate')
    equal([node for node in c.json('node', 'ls') if node['name'] == 'p4'], [])
    c.wipe(4)


def cluster_init_brings_the_admin_too(c):
    c.up(4, KVD_JOIN_INITIAL_NODES='')
    c.must('-e', c.clients[4], 'cluster', 'init', c.peers[4], '--partitions', '16')
    wait_for('a write', lambda: c.must('-e', c.clients[4], 'put', 'k', 'v'), PATIENCE)
    equal(c.anonymous('-e', c.clients[4], 'get', 'k'), 9)
    c.wipe(4)


def wiped_nodes_remember_a_cluster_whose_survivor_is_stopped(c):
    c.wipe(0, 1, 2)
    for n in range(3):
        c.up(n, KVD_JOIN_SEEDS=c.peers[3])
    for n in range(3):
        c.await_log(n, 'this node has heard from an existing cluster')
    c.stop(3, 0, 1, 2)
    for n in range(3):
        c.up(n)
    for n in range(3):
        c.await_log(n, 'this node has heard from an existing cluster')
        equal(c.state(n), 'no_cluster')


def an_operator_may_start_again_and_doctor_reports_the_old_cluster(c):
    def rules(n):
        report = json.loads(c.run('-e', c.clients[n], 'doctor', '-o', 'json', '--timeout', '3s')[1] or '{}')
        return {finding['rule'] for finding in report.get('findings', [])}
    c.must('cluster', 'init', *c.peers[:3], '--partitions', '16')
    c.await_members(3)
    claim('cluster.foreign', 'not in', rules(0))
    c.up(3)
    for n in 0, 3:
        wait_for('the finding', lambda: 'cluster.foreign' in rules(n), PATIENCE)
    c.wipe(0, 1, 2, 3)


def a_silent_seed_of_any_initial_node_holds_up_the_forming(c):
    alias = c.peers[1].replace('127.0.0.1', 'localhost')
    for n in range(3):
        c.up(n, KVD_JOIN_SEEDS=f'{c.peers[0]},{alias},{c.peers[3]}' if n == 1 else '')
    c.up(4, KVD_JOIN_INITIAL_NODES=c.peers[4], KVD_JOIN_SEEDS=c.peers[3])
    for n in 4, 1:
        c.await_log(n, 'a node of join.seeds has not confirmed')
        equal(c.state(n), 'no_cluster')
    c.wipe(4)
    c.up(3)
    c.await_members(4)
    c.wipe(0, 1, 2, 3)


def a_permit_forms_one_cluster(c):
    alone = {'KVD_JOIN_INITIAL_NODES': c.peers[0], 'KVD_JOIN_INITIAL_PERMIT_FILE': write(c.path('permit'), '')}
    c.up(0, **alone)
    c.await_members(1)
    c.wipe(0)
    c.up(0, **alone)
    c.await_log(0, 'this is not the first installation')
    equal(c.state(0), 'no_cluster')


def the_initial_nodes_form_regions_and_a_further_region_joins(c):
    def start(wish):
        c.wipe(*c.processes)
        for n, region in enumerate(('east', 'east', 'west')):
            c.up(n, KVD_NODE_REGION=region, KVD_JOIN_INITIAL_REGIONS=wish)
    start('east=1,west=2')
    c.await_log(0, 'region west needs a node for each of its replicas (2), but would have 1; add 1 more')
    start('east=2,west=1')
    c.await_members(3)
    contains(c.log(0), 'region.changed name=west replicas=1')
    c.up(3)
    c.await_log(3, 'set its node.region')
    c.wipe(3)
    c.up(3, KVD_NODE_REGION='north')
    c.await_members(4)
    equal([(row['name'], row['replicas'], row['nodes']) for row in c.json('region', 'ls')],
          [('east', 2, ['p0', 'p1']), ('west', 1, ['p2']), ('north', 0, ['p3'])])

    c.must('user', 'add', 'watcher', '--password-file', c.path('password'))
    c.must('user', 'grant', 'watcher', 'monitor')
    for words, code in (['ls'], 0), (['name', 'east'], 9), (['replicas', 'west', '0'], 9), (['remove', 'west'], 9):
        equal(c.run('region', *words, KVCTL_USER='watcher')[0], code)


def cluster_init_names_the_region_that_lacks_nodes(c):
    c.wipe(*c.processes)
    for n, region in enumerate(('east', 'east', 'west')):
        c.up(n, KVD_NODE_REGION=region, KVD_JOIN_INITIAL_NODES='')
    init = '-e', c.clients[0], 'cluster', 'init', *c.peers[:3], '--partitions', '16'
    for words, said in ((['--regions', 'east=3,west=1'], 'region east needs a node for each of its replicas (3)'),
                        (['--regions', 'east=2'], 'region west has nodes but no replicas'),
                        (['--regions', 'east=4,west=4'], 'the limit is 7'),
                        (['--regions', 'east=2,west=1', '--replicas', '3'], 'omit --replicas'),
                        (['--re', '3'], 'several regions')):
        code, _, talk = c.run(*init, *words)
        equal((code, said in talk or talk), (2, True))
    contains(c.run(*init, '--regions', 'east=2, west=1')[2],
             'east has 2 replicas on 2 nodes, west has 1 replica on')
    c.await_members(3)
    equal([row['replicas'] for row in c.json('region', 'ls')], [2, 1])
    c.wipe(*c.processes)


def a_pod_starts_on_a_volume_and_secrets_that_belong_to_root(c):
    volume, secrets = c.path('p4'), c.path('secrets')
    os.makedirs(volume + '/lost+found')
    os.makedirs(secrets + '/..1')
    try:
        # Kubernetes lets the group write every file of a data volume.
        for path in volume, write(secrets + '/..1/key', 'a' * 64), write(volume + '/password', 'words', 0o660):
            os.chown(path, 0, POD_GROUP)
    except OSError as why:
        raise Skipped('only root can prepare the volume') from why
    os.symlink('..1', secrets + '/..data')
    os.symlink('..data/key', secrets + '/key')
    for path, mode in (c.base, 0o711), (secrets, 0o755), (secrets + '/..1', 0o755), (volume, 0o2775):
        os.chmod(path, mode)
    names = 'KVD_PEER_SECRET_FILE', 'KVD_STORAGE_ENCRYPTION_KEY_FILE'
    program = {'executable': shutil.copy(c.environment['KVD'], c.path('kvd'))}
    variables = {'KVD_JOIN_INITIAL_NODES': '', 'KVD_AUTH_INITIAL_PASSWORD_FILE': volume + '/password',
                 **{name: secrets + '/key' for name in names}}
    c.up(4, {**program, 'user': POD_USER, 'group': POD_USER, 'extra_groups': []}, KVD_PEER_SECRET_FILE='',
         KVD_AUTH_INITIAL_PASSWORD_FILE='')
    equal(c.processes[4].wait(), 11)
    contains(c.log(4), 'fsGroup')
    c.up(4, {**program, 'user': POD_USER, 'group': 0, 'extra_groups': [POD_GROUP]}, **variables)
    contains(c.log(4), 'encrypted=yes')
    equal(os.stat(volume + '/store').st_mode & 0o007, 0)


def main():
    tempfile.tempdir = '/tmp'  # the pod's user cannot enter a private TMPDIR
    c = Pods(*sys.argv[1:3])
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        return run_tests([contradictions_are_refused, a_layout_is_read_in_every_form_and_must_list_the_region,
                          an_empty_node_already_requires_the_admin,
                          no_open_cluster_is_formed_with_nodes_that_have_an_admin,
                          the_initial_nodes_form_a_cluster_with_users, a_wiped_first_node_replaces_its_predecessor,
                          a_namesake_at_another_address_replaces_nobody,
                          a_further_node_waits_for_what_is_staged_and_then_joins,
                          a_node_without_the_secret_is_kept_out_of_an_open_cluster,
                          cluster_init_brings_the_admin_too,
                          wiped_nodes_remember_a_cluster_whose_survivor_is_stopped,
                          an_operator_may_start_again_and_doctor_reports_the_old_cluster,
                          a_silent_seed_of_any_initial_node_holds_up_the_forming, a_permit_forms_one_cluster,
                          the_initial_nodes_form_regions_and_a_further_region_joins,
                          cluster_init_names_the_region_that_lacks_nodes,
                          a_pod_starts_on_a_volume_and_secrets_that_belong_to_root], c)
    finally:
        c.wipe(*c.processes)
        shutil.rmtree(c.base)


if __name__ == '__main__':
    sys.exit(main())
