# SPDX-License-Identifier: Apache-2.0
"""The image by itself, and the compose file."""

import json
import os
import re
import shutil

import redis
import yaml

from helpers.claims import claim
from helpers.cluster import Skipped, contains, equal
from runtime import SOURCE, Container, children, must, read, write

COMPOSE = SOURCE + '/packaging/container/compose.yaml'
MIB = 1 << 20


def start_dev(engine, volume=None, mounts=None, **options):
    mounts = {'/var/lib/kvd': (volume or engine.volume(), 'rw'), **(mounts or {})}
    node = Container(engine, 'dev', options.pop('args', ['dev']), mounts=mounts, **options)
    node.wait_for('a strong write', lambda: node.succeeds('kvctl', 'put', 'ready', 'yes', '-c', 'strong'))
    return node


def names_below(pid):
    return [name for child in children(pid) for name in (read(f'/proc/{child}/comm').strip(), *names_below(child))]


def the_image_is_small_and_names_what_it_holds(w):
    size = int(must('du', '-sm', w.engine.image).split()[0])
    print(f'# {size} MiB')
    claim(size, '<', 100)
    packages = re.findall(r'^Package: (.*)$', read(w.engine.image + '/var/lib/dpkg/status'), re.M)
    equal({'kvd', 'kvctl', 'libc6', 'busybox', 'lua-cjson', 'curl'} - set(packages), set())
    equal([name for name in packages if not os.path.exists(f'{w.engine.image}/usr/share/doc/{name}/copyright')], [])
    equal(must('find', w.engine.image, '-type', 'f', '-perm', '/6000'), '')


def dev_serves_redis_as_any_user_and_says_that_it_is_open(w):
    volume = w.engine.volume()
    node = start_dev(w.engine, volume, user='54321:54321')
    contains(node.log(), 'open to all')
    equal(node.succeeds('touch', '/tmp/file'), False)
    equal(redis.Redis(node.address).eval('return redis.call("SET", KEYS[1], cjson.encode({1}))', 1, 'key'), b'OK')
    equal(node.stop(), 0)
    node = start_dev(w.engine, volume, user='54321:54321')
    equal(redis.Redis(node.address).get('key'), b'[1]')
    client = Container(w.engine, 'client',
                       ['kvctl', 'get', 'ready', '-e', node.address + ':7001', '--timeout', '30s'])
    equal((client.wait(), client.log().strip()), (0, 'yes'))


def no_other_start_is_open(w):
    certificate = {'KVD_TLS_CERT_FILE': '/run/tls.crt'}
    for env, said in (({}, 'would be open to all'),
                      ({**certificate, 'KVD_TLS_CLIENT_AUTH': 'No'}, 'would be open to all'),
                      ({**certificate, 'KVD_TLS_MODE': 'offered', 'KVD_INSECURE': 'true'}, 'would be open to all'),
                      ({'KVD_LISTEN_CLIENT': '10.99.0.9:7001'}, 'not encrypted')):
        node = Container(w.engine, 'node', env=env, mounts={'/var/lib/kvd': (w.engine.volume(), 'rw')})
        equal(node.wait(), 2)
        contains(node.log(), said)
    node = Container(w.engine, 'node', ['dev'])
    equal(node.wait(), 1)
    contains(node.log(), '/var/lib/kvd/data is read-only')


def the_first_process_reaps_and_passes_signals_on(w):
    """Also if a pod's command replaces the entry point, so that kvd itself is PID 1."""
    for entrypoint in None, ['kvd-container']:
        node = start_dev(w.engine, entrypoint=entrypoint)
        equal(redis.Redis(node.address).eval('return 7', 0), 7)
        node.must('sh', '-c', 'kill -KILL $(pidof kvd-script)')
        if not entrypoint:
            node.must('sh', '-c', 'true &')
        node.wait_for('no zombie', lambda: names_below(node.first_process()) == ([] if entrypoint else ['kvd']))
        equal(redis.Redis(node.address).eval('return 8', 0), 8)
        equal(node.stop(), 0)


def control_group(engine, files):
    """The files in which a container finds its limits. Nothing enforces them."""
    folder = engine.directory(0o755)
    for name, text in files.items():
        write(f'{folder}/{name}', f'{text}\n')
    return {'/sys/fs/cgroup': (folder, 'ro')}


def setting(node, key):
    return json.loads(node.must('kvctl', 'config', 'get', key, '-o', 'json', '--timeout', '30s'))[0]['value']


def defaults_follow_the_limits_of_both_cgroup_versions(w):
    version_1 = {'memory/memory.limit_in_bytes': 1024 * MIB, 'cpu/cpu.cfs_quota_us': 50000,
                 'cpu/cpu.cfs_period_us': 100000}
    for files, env, expected in (({'memory.max': 256 * MIB, 'cpu.max': '100000 100000'}, {},
                                  ['64MiB', '16MiB', '1']),
                                 (version_1, {}, ['128MiB', '64MiB', '1']),
                                 (version_1, {'KVD_LIMITS_MEMORY': '256MiB'}, ['256MiB', '64MiB', '1'])):
        node = start_dev(w.engine, mounts=control_group(w.engine, files), env=env)
        equal([setting(node, key) for key in ('limits.memory', 'storage.cache_size', 'shards')], expected)
        equal(node.stop(), 0)


def a_node_stays_within_its_memory_with_more_data_than_that(w):
    limit, value_size, keys = 256 * MIB, 64 << 10, 5000
    node = start_dev(w.engine, mounts=control_group(w.engine, {'memory.max': limit}), entrypoint=['kvd-container'])
    client = redis.Redis(node.address)
    for key in range(keys):
        client.set(key, os.urandom(value_size))
    equal({len(client.get(key)) for key in range(keys)}, {value_size})
    peak = int(re.search(r'VmHWM:\s*(\d+)', read(f'/proc/{node.first_process()}/status'))[1]) << 10
    print(f'# at most {peak // MIB} MiB')
    claim(peak, '<', limit)


def compose_accepts_its_file(w):
    if not shutil.which('docker-compose'):
        raise Skipped('docker-compose is not installed')
    equal(sorted(must('docker-compose', '--file', COMPOSE, 'config', '--services').split()),
          ['kvd1', 'kvd2', 'kvd3', 'secrets'])


def the_compose_file_forms_a_cluster_that_demands_a_login(w):
    compose = yaml.safe_load(read(COMPOSE).replace('$$', '$'))
    volumes = {name: w.engine.volume() for name in compose['volumes']}

    def up(name):
        service = compose['services'][name]
        mounts = [(text + ':rw').split(':') for text in service['volumes']]
        container = Container(w.engine, service.get('hostname', name), service.get('command', []),
                              service.get('environment'),
                              {mount[1]: (volumes[mount[0]], mount[2]) for mount in mounts})
        w.engine.publish({name: container.address})
        return container

    for expected in b'1', b'2':
        equal(up('secrets').wait(), 0)
        nodes = [up(name) for name in compose['services'] if name != 'secrets']
        for node in nodes:
            node.wait_for('health',
                          lambda: node.succeeds(*compose['services'][node.name]['healthcheck']['test'][1:]))
        contains(nodes[0].must('kvctl', 'node', 'ls', '--timeout', '30s'), 'kvd3:7101')
        try:
            equal(redis.Redis(nodes[1].address).get('starts'), 'a refusal')
        except redis.AuthenticationError:
            pass
        client = redis.Redis(nodes[1].address, username='admin',
                             password=nodes[0].must('cat', '/run/kvd/admin-password').strip())
        client.incr('starts')
        equal(client.get('starts'), expected)
        equal([node.stop() for node in nodes], [0, 0, 0])


TESTS = [the_image_is_small_and_names_what_it_holds, dev_serves_redis_as_any_user_and_says_that_it_is_open,
         no_other_start_is_open, the_first_process_reaps_and_passes_signals_on,
         defaults_follow_the_limits_of_both_cgroup_versions,
         a_node_stays_within_its_memory_with_more_data_than_that,
         compose_accepts_its_file, the_compose_file_forms_a_cluster_that_demands_a_login]
