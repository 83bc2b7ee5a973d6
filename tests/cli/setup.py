# SPDX-License-Identifier: Apache-2.0
"""The files that kvctl setup writes, without a cluster. tests/hosts/production.py runs one from them.

usage: setup.py KVCTL KVD      (TAP on stdout)
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests

LONG = 'n1.' + 'x' * 63 + '.example'
HOSTS = {'db1.example': '-verify_hostname', '10.0.0.2': '-verify_ip', 'fd00::3': '-verify_ip',
         LONG: '-verify_hostname'}


def files(c):
    paths = pathlib.Path(c.base).rglob('*')
    return {str(path.relative_to(c.base)): path.read_bytes() for path in paths if path.is_file()}


def changed_by(c, *words):
    before = files(c)
    c.must('setup', c.path('prod'), *words)
    after = files(c)
    return {name.removeprefix('prod/') for name in before | after if before.get(name) != after.get(name)}


def verifies(c, certificate, *checks):
    words = ['openssl', 'verify', '-x509_strict', '-check_ss_sig', '-CAfile', c.path('prod/ca.pem'), *checks]
    return subprocess.run([*words, c.path('prod/' + certificate)], capture_output=True, check=False).returncode == 0


def check_node(c, host, check):
    folder = c.path(f'prod/nodes/{host}/')
    for purpose in 'sslserver', 'sslclient':
        equal(verifies(c, f'nodes/{host}/node.pem', '-purpose', purpose, check, host), True)
    for shared in ('-verify_hostname', 'kv.example'), ('-verify_ip', '10.0.0.9'):
        equal(verifies(c, f'nodes/{host}/node.pem', *shared), True)
    equal(verifies(c, f'nodes/{host}/admin/client.pem', '-purpose', 'sslclient'), True)
    for line in '\n  redis: "', '\n  redis_client_auth: false\n':
        contains(pathlib.Path(folder, 'kvd.yaml').read_text(), line)
    here = {'KVD_TLS_CA_FILE': 'ca.pem', 'KVD_TLS_CERT_FILE': 'node.pem', 'KVD_TLS_KEY_FILE': 'node.key',
            'KVD_STORAGE_ENCRYPTION_KEY_FILE': 'storage.key', 'KVD_AUTH_INITIAL_PASSWORD_FILE': 'admin.password',
            'KVD_NODE_DATA_DIR': c.path('data'), 'KVD_AUDIT_DIR': 'off'}
    done = subprocess.run([c.environment['KVD'], '--config', 'kvd.yaml', '--check-config'], cwd=folder,
                          env={**c.environment, **here}, capture_output=True, check=False)
    equal((done.returncode, done.stderr), (0, b''))


def every_node_gets_valid_private_files(c):
    steps = c.must('setup', c.path('prod') + '/', *HOSTS, '--partitions', '64', '--replicas', '3', '--redis',
                   '--shared-name', 'kv.example,10.0.0.9').decode()
    contains(steps, 'deploy node db1.example 10.0.0.2')
    equal(verifies(c, 'ca.pem'), True)
    for host, check in HOSTS.items():
        check_node(c, host, check)
    equal([path for path in pathlib.Path(c.path('prod')).rglob('*') if path.stat().st_mode & 0o077], [])
    context, = c.json('ctx', 'ls')
    equal((context['name'], context['current']), ('prod', True))
    contains(context['endpoints'], '10.0.0.2:7001,[fd00::3]:7001')
    for host, listen in ('db1.example', '[::]'), ('10.0.0.2', '0.0.0.0'), ('fd00::3', '[::]'):
        contains(files(c)[f'prod/nodes/{host}/kvd.yaml'].decode(), f'peer: "{listen}:7101"')


def a_client_cannot_pose_as_a_node(c):
    equal(changed_by(c, '--client', 'shop'),
          {f'clients/shop/{name}' for name in ('ca.pem', 'client.pem', 'client.key')})
    equal(verifies(c, 'clients/shop/client.pem', '-purpose', 'sslclient'), True)
    equal(verifies(c, 'clients/shop/client.pem', '-purpose', 'sslserver'), False)


def renewal_changes_only_certificates(c):
    equal(changed_by(c, '--renew', '10.0.0.2'), {'nodes/10.0.0.2/node.pem', 'nodes/10.0.0.2/admin/client.pem'})
    check_node(c, '10.0.0.2', '-verify_ip')
    equal(changed_by(c, '--renew', '--client', 'shop'), {'clients/shop/client.pem'})
    equal(changed_by(c, '--renew'),
          {f'nodes/{host}/{name}.pem' for host in HOSTS for name in ('node', 'admin/client')} |
          {f'clients/{user}/client.pem' for user in ('admin', 'archiver', 'prometheus', 'shop')})


def renewal_replaces_the_script_of_an_earlier_release(c):
    script = pathlib.Path(c.path('prod/deploy'))
    current = script.read_text()
    for words in ['10.0.0.2'], ['--client', 'archiver']:
        script.write_text('earlier')
        contains(changed_by(c, '--renew', *words), 'deploy')
        equal((script.read_text(), script.stat().st_mode & 0o777), (current, 0o700))
        equal(script.with_suffix('.old').read_text(), 'earlier')


def an_added_host_shares_the_keys_and_forms_nothing(c):
    equal({name for name in changed_by(c, '--add', 'db5') if not name.startswith('nodes/db5/')},
          {'clients/prometheus/targets.json'})
    check_node(c, 'db5', '-verify_hostname')
    now = files(c)
    equal(now['prod/nodes/db5/storage.key'], now['prod/storage.key'])
    claim(b'initial_nodes', 'not in', now['prod/nodes/db5/kvd.yaml'])


def an_added_host_gets_the_settings_that_most_others_have(c):
    for host in HOSTS:
        path = pathlib.Path(c.path(f'prod/nodes/{host}/kvd.yaml'))
        text = re.sub('http: ".*', 'http: 127.0.0.1:9000', path.read_text()).replace('#  zone', '  zone')
        text += 'shards: 3\nredis: {bucket: shop}\naudit: {dir: \'/a "b"\'}\n'
        path.write_text(text.replace(':6379', ':6380') + ('log: {level: debug}\n' if host == '10.0.0.2' else ''))
    code, _, talk = c.run('setup', c.path('prod'), '--add', 'fd00::7')
    equal(code, 0)
    check_node(c, 'fd00::7', '-verify_ip')
    text = files(c)['prod/nodes/fd00::7/kvd.yaml'].decode()
    for part in ('\nshards: 3\n', 'redis:\n  bucket: shop\n', 'redis: "[::]:6380"', 'http: "127.0.0.1:9000"',
                 'peer: "[fd00::7]:7101"', 'name: "fd00__7"', r'dir: "/a \"b\""'):
        contains(text, part)
    equal(re.findall('debug|\n  zone|join', text), [])
    equal([key in talk for key in ('node.zone', 'log.level', 'advertise')], [True, True, False])
    good = path.read_text()
    path.write_text(good + 'log: [')
    contains(c.run('setup', c.path('prod'), '--add', 'db8')[2], 'kvd.yaml:')
    equal(os.path.exists(c.path('prod/nodes/db8')), False)
    path.write_text(good)


def renewal_gives_an_earlier_directory_shared_names_and_logins(c):
    os.remove(c.path('prod/shared-names'))
    shutil.rmtree(c.path('prod/nodes/db5/admin'))
    contains(changed_by(c, '--renew'), 'nodes/db5/admin/client.key')
    for words, named in (['--shared-name', 'new.example'], True), ([], True), (['--shared-name', ''], False):
        changed_by(c, '--renew', *words)
        equal(verifies(c, 'nodes/db5/node.pem', '-verify_hostname', 'new.example'), named)


def mistakes_change_nothing(c):
    before, prod, new = files(c), c.path('prod'), c.path('new')
    for words, code, says in [([prod, 'a', 'b', 'c'], 11, 'already holds'),
                              ([c.path('kvctl'), 'a'], 11, 'already exists'),
                              ([new, 'a', '--name', 'prod'], 2, 'it exists'),
                              ([c.path('no/where'), 'a'], 1, 'cannot create'),
                              ([new], 2, 'name the hosts'), ([new, 'a', 'A'], 2, 'each host once'),
                              *(([new, host], 2, 'is not a host')
                                for host in ('a:7001', 'a,b', '..', '0.0.0.0', '1.2.3')),
                              ([new, *(f'h{n}' for n in range(17))], 2, 'at most 16'),
                              ([new, 'a', '--replicas', '3'], 2, 'number of hosts'),
                              ([new, 'a', '--partitions', '100'], 2, 'power of two'),
                              ([prod, '--client', 'shop'], 11, '--renew'),
                              ([prod, '--client', '../x'], 2, 'user name'),
                              ([prod, '--client', 'x,URI:kvd-node:*'], 2, 'user name'),
                              ([prod, '--add', 'db6', 'db5'], 2, 'each host once'),
                              ([prod, '--renew', 'db5', 'db6'], 2, 'no host db6'),
                              ([new, 'a', '--shared-name', 'b,URI:kvd-node:*'], 2, 'is not a host'),
                              ([new, 'a', '--shared-name', 'b', '--shared-name', 'c'], 2, 'commas'),
                              ([prod, '--renew', '--shared-name', 'b:6379'], 2, 'is not a host'),
                              ([prod, '--renew', 'db5', '--shared-name', 'b'], 2, 'all hosts'),
                              ([prod, '--add', 'db6', '--redis'], 2, 'listen.redis'),
                              ([new, '--renew'], 1, 'kvctl setup has written')]:
        got, _, talk = c.run('setup', *words)
        equal((words, got), (words, code))
        contains(talk, says)
    equal(files(c), before)
    equal(sorted(os.listdir(c.base)), ['kvctl', 'prod'])


def a_wrong_ca_key_signs_nothing(c):
    shutil.copy(c.path('prod/nodes/db5/node.key'), c.path('prod/ca.key'))
    before = files(c)
    for words in ['--renew'], ['--client', 'other']:
        contains(c.run('setup', c.path('prod'), *words)[2], 'ca.key is not')
    equal(files(c), before)


def a_local_cluster_warns_of_the_context(c):
    local = c.path('local')
    contains(c.run('dev', 'down', '--dir', local)[2], 'there is no local cluster')
    try:
        contains(c.run('dev', 'up', '1', '--partitions', '16', '--dir', local)[2], 'run kvctl ctx use default')
    finally:
        c.run('dev', 'down', '--dir', local)


def hosts_get_their_regions(c):
    site, hosts = c.path('far'), ('east=db1,db2,db3', 'west=db4,db5')
    for words, said in (([*hosts, 'db6'], 'db6 has no region'), (['far east=db1'], 'is not a region'),
                        ([*hosts, '--regions', 'east=3,west=3'], 'region west needs a host for each'),
                        ([*hosts, '--regions', 'east=3'], 'region west has hosts but no replicas'),
                        ([*hosts, 'West=db6'], 'west and West differ only in case'),
                        ([*hosts, '--replicas', '3'], 'several regions'),
                        (['a=a1,a2,a3', 'b=b1,b2,b3', 'c=c1,c2,c3'], 'the limit is 7')):
        code, _, talk = c.run('setup', site, *words)
        equal((code, said in talk or talk, os.path.exists(site)), (2, True, False))
    steps = c.must('setup', site, *hosts, '--regions', 'east=3,west=2').decode()
    contains(steps, 'deploy node db1 db2 db3 db4 db5\n')
    contains(steps, 'east has 3 replicas on 3 nodes, west has 2 replicas on 2 nodes')
    for part in '\n  region: "west"\n', '\n  initial_regions: "east=3,west=2"\n':
        contains(files(c)['far/nodes/db4/kvd.yaml'].decode(), part)

    contains(c.run('setup', site, '--add', 'db6')[2], 'REGION=db6')
    for words in ['West=db6'], ['north=db6', 'North=db7']:
        contains(c.run('setup', site, '--add', *words)[2], 'differ only in case')
    contains(c.run('dev', 'up', '--regions', 'a=1,A=1', '--dir', c.path('typo'))[2], 'differ only in case')
    contains(c.must('setup', site, '--add', 'north=db6').decode(), 'deploy node db6\n')
    equal(re.findall('.*region.*', files(c)['far/nodes/db6/kvd.yaml'].decode()), ['  region: "north"'])


def main():
    c = Cluster(sys.argv[1], sys.argv[2])
    try:
        return run_tests([every_node_gets_valid_private_files, a_client_cannot_pose_as_a_node,
                          renewal_changes_only_certificates, an_added_host_shares_the_keys_and_forms_nothing,
                          renewal_replaces_the_script_of_an_earlier_release,
                          an_added_host_gets_the_settings_that_most_others_have,
                          renewal_gives_an_earlier_directory_shared_names_and_logins,
                          mistakes_change_nothing, a_wrong_ca_key_signs_nothing,
                          a_local_cluster_warns_of_the_context, hosts_get_their_regions], c)
    finally:
        shutil.rmtree(c.base)


if __name__ == '__main__':
    sys.exit(main())
