# SPDX-License-Identifier: Apache-2.0
"""The life of one release, with TLS, users and encryption at rest. Each test continues the one before."""

import json
import os
import shutil
import signal
import threading

import redis

from helpers.claims import claim
from helpers.cluster import contains, equal, wait_for
from kubelet import NAMESPACE, Release, find, render
from runtime import PATIENCE, Container, must, read

VALUES = {'tls.certManager.enabled': 'true', 'partitions': 16, 'encryption.secretName': 'disk',
          'archiver.enabled': 'true',
          'archiver.url': 'file:///archive/kvd', 'archiver.claimName': 'archive',
          'archiver.keySecretName': 'archive',
          'archiver.flags': '{--interval,1s}', 'prometheus.podMonitor': 'true'}


def issue(folder):
    """The Secret that the chart's Certificate asks cert-manager for."""
    spec = [each for each in render(VALUES) if each['kind'] == 'Certificate' and 'uris' in each['spec']][0]['spec']
    names = ','.join([f'URI:{name}' for name in spec['uris']] + [f'DNS:{name}' for name in spec['dnsNames']])
    request = ['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes']
    must(*request, '-subj', '/CN=ca', '-addext', 'keyUsage=keyCertSign', '-keyout', 'ca.key', '-out', 'ca.crt',
         cwd=folder)
    must(*request, '-subj', '/CN=' + spec['commonName'], '-CA', 'ca.crt', '-CAkey', 'ca.key', '-keyout', 'tls.key',
         '-out', 'tls.crt', '-addext', 'basicConstraints=CA:FALSE', '-addext', 'subjectAltName=' + names,
         cwd=folder)
    return {spec['secretName']: {name: read(f'{folder}/{name}') for name in ('ca.crt', 'tls.crt', 'tls.key')}}


def kvctl(w, *words):
    return w.release.pods[0].must('kvctl', *words, '--timeout', '30s')


def members(w):
    nodes = map(json.loads, kvctl(w, 'node', 'ls', '-o', 'jsonl').splitlines())
    return {each['name']: each for each in nodes if each['state'] != 'removed'}


def settle(w, count):
    def settled():
        nodes = members(w)
        return (sorted(nodes) == [f'kvd-{ordinal}' for ordinal in range(count)] and not kvctl(w, 'move', 'ls') and
                all(each['state'] == 'normal' and each['partitions'] and not each['down']
                    for each in nodes.values()))
    wait_for(f'{count} nodes that hold their partitions', settled, PATIENCE)


def connect(w, ordinal):
    return redis.Redis(w.release.pods[ordinal].address, username='admin', ssl=True, ssl_cert_reqs='required',
                       ssl_ca_data=w.release.secrets['kvd-tls']['ca.crt'], ssl_check_hostname=False,
                       password=w.release.secrets['kvd-auth']['admin-password'], socket_timeout=PATIENCE)


def all_is_there(w):
    claim(len(w.written), '>', 0)
    for ordinal in w.release.pods:
        equal(connect(w, ordinal).mget(w.written), w.written)


class Load(threading.Thread):
    """Strong writes through each pod that the Redis Service would use. None is retried."""

    def __init__(self, w):
        super().__init__(daemon=True)
        self.w, self.failures, self.lock, self.ended = w, [], threading.Lock(), threading.Event()
        self.clients = {ordinal: connect(w, ordinal) for ordinal in w.release.pods}
        self.start()

    def run(self):
        while not self.ended.wait(0.02):
            with self.lock:
                for client in self.clients.values():
                    key = b'key%d' % len(self.w.written)
                    try:
                        client.set(key, key)
                        self.w.written.append(key)
                    except redis.RedisError as error:
                        self.failures.append(repr(error))

    def route(self, ordinal, ready):
        with self.lock:
            if ready:
                self.clients[ordinal] = connect(self.w, ordinal)
            else:
                self.clients.pop(ordinal).close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.join()


def a_cluster_forms_although_its_names_resolve_late(w):
    secrets = {**issue(w.engine.directory(0o700)),
               **{name: {'key': os.urandom(32).hex()} for name in ('disk', 'archive')}}
    w.release, w.written = Release(w.engine, VALUES, secrets), [b'first']
    forming = w.release.form()
    w.users = w.release.run(find(w.release.objects, 'Job', 'kvd-users'))
    for ordinal in range(3):
        w.release.start(ordinal, named=False)
    for ordinal in 2, 0, 1:
        for each in range(3):
            w.release.wait(each, 'startupProbe')
            equal((w.release.passes(each, 'livenessProbe'), w.release.passes(each, 'readinessProbe')),
                  (True, False))
        w.release.name(ordinal)
    w.release.scale()
    equal({name: each['zone'] for name, each in members(w).items()}, {f'kvd-{n}': f'zone-{n}' for n in range(3)})
    equal(forming.wait(), 0)
    connect(w, 1).set('first', 'first')
    all_is_there(w)


def a_client_needs_a_login_and_reaches_the_cluster_through_its_service(w):
    service = f'kvd.{NAMESPACE}.svc'
    w.engine.publish({service: w.release.pods[1].address})
    equal(kvctl(w, 'get', 'first', '--bucket', 'redis', '-e', service + ':7001'), 'first')
    anonymous = 'unset KVCTL_USER KVCTL_PASSWORD_FILE; kvctl get first --timeout 30s; echo $?'
    equal(w.release.pods[0].must('sh', '-c', anonymous), '9\n')


def the_archiver_and_prometheus_work_with_the_users_that_the_job_adds(w):
    equal(w.users.wait(), 0)
    equal(w.release.run(find(w.release.objects, 'Job', 'kvd-users')).wait(), 0)
    archiver = w.release.run(find(w.release.objects, 'Deployment'))
    archiver.wait_for('a mark', lambda: archiver.succeeds('kvctl', 'archive', 'ls', VALUES['archiver.url'],
                                                          '--encryption-key-file', '/etc/kvd/archive/key'))
    equal((archiver.must('ls', '/etc/kvd/auth'), archiver.must('ls', '/etc/kvd/tls')),
          ('archiver-password\n', 'ca.crt\n'))
    equal(archiver.stop(), 0)
    scrape = find(w.release.objects, 'PodMonitor')['spec']['podMetricsEndpoints'][0]
    login = ':'.join(w.release.secrets[ref['name']][ref['key']]
                     for ref in map(scrape['basicAuth'].get, ('username', 'password')))
    host = scrape['tlsConfig']['serverName']
    w.engine.publish({host: w.release.pods[2].address})
    contains(w.release.pods[0].must('curl', '-fsS', '--cacert', '/etc/kvd/tls/ca.crt', '--user', login,
                                    f'{scrape["scheme"]}://{host}:7201{scrape["path"]}'), 'kvd_uptime_seconds')


def a_rolling_restart_fails_no_strong_write(w):
    mounts = {'/etc/kvd/' + volume['name']: (w.release.secret(volume['secret'], 10001), 'ro')
              for volume in w.release.spec()['template']['spec']['volumes']}
    bench = Container(w.engine, 'bench',
                      'kvctl bench --mix put@strong=1 --rate 20 --threads 1 --duration 1h --interval 1s '
                      '--timeout 10s -o jsonl'.split(), w.release.pods[0].env, mounts)
    bench.wait_for('its first writes', lambda: '{' in bench.log())
    w.release.apply(**{'podAnnotations.restarted': 'once'})
    with Load(w) as load:
        for ordinal in 2, 1, 0:
            load.route(ordinal, False)
            equal(w.release.roll(), ordinal)
            w.release.wait(ordinal)
            load.route(ordinal, True)
    os.kill(bench.first_process(), signal.SIGINT)
    bench.wait()
    total = json.loads([line for line in bench.log().splitlines() if line.startswith('{')][-1])
    print(f'# {len(w.written)} writes through the Redis port, and natively {total["statuses"]},',
          f'the slowest in {total["operations"][0]["max_us"] // 1000} ms')
    equal((load.failures, list(total['statuses']), total['in_doubt']), ([], ['OK'], 0))
    all_is_there(w)


def a_pod_does_not_stop_while_another_is_missing(w):
    w.release.lose(2)
    pod = w.release.pods[1]
    pod.wait_for('the loss to be known',
                 lambda: not pod.succeeds('curl', '-fk', 'https://127.0.0.1:7201/ok-to-stop'))
    hook = w.release.pre_stop(1)
    # Its first pause is longer; this one is between two questions.
    pod.wait_for('the hook to wait', lambda: 'sleep 1' in pod.must('ps', '-o', 'args').splitlines() or
                 hook.poll() is not None)
    equal(hook.poll(), None)
    w.release.scale()
    equal(hook.wait(PATIENCE), 0)


def an_upgrade_is_refused_if_it_would_replace_a_pod_while_another_is_down(w):
    for ordinal, code in (1, 1), (2, 0):
        settle(w, 3)
        w.release.lose(ordinal)
        wait_for('the loss to be known', lambda: members(w)[f'kvd-{ordinal}']['down'], PATIENCE)
        equal(w.release.upgrade(updateStrategy='OnDelete').wait(), 0)
        equal(w.release.spec()['updateStrategy'], {'type': 'OnDelete'})
        hook = w.release.upgrade(updateStrategy='RollingUpdate')
        equal((hook.wait(), 'refused: kvd-2 is not' in hook.log()), (code, bool(code)))
        w.release.scale()


def a_pod_without_a_quorum_leaves_only_the_redis_service(w):
    for ordinal in 1, 2:
        w.release.lose(ordinal)
    w.release.pods[0].wait_for('its probe to fail', lambda: not w.release.passes(0, 'readinessProbe'))
    equal(w.release.passes(0, 'livenessProbe'), True)
    equal([each['metadata']['name'] for each in w.release.objects
           if each['kind'] == 'Service' and not each['spec'].get('publishNotReadyAddresses')], ['kvd-redis'])
    kvctl(w, 'put', 'eventual', 'value', '-c', 'eventual')
    w.release.scale()


def all_pods_return_at_new_addresses(w):
    before = {name: each['uuid'] for name, each in members(w).items()}
    for ordinal in range(3):
        w.release.lose(ordinal)
    w.release.scale()
    equal({name: each['uuid'] for name, each in members(w).items()}, before)
    all_is_there(w)


def pods_that_all_crash_are_repaired_by_deleting_them_and_not_by_a_rolling_update(w):
    repair = {'env.KVD_LOG_LEVEL': 'info'}
    w.release.apply(**{'env.KVD_LOG_LEVEL': 'wrong'})
    for ordinal in range(3):
        w.release.lose(ordinal)
        w.release.start(ordinal)
        wait_for('the crash', lambda: w.release.has_crashed(ordinal), PATIENCE)
    hook = w.release.upgrade(**repair)
    equal(hook.wait(), 1)
    contains(hook.log(), 'upgrade with updateStrategy=OnDelete, delete all pods')

    w.release.apply(**repair)
    equal(w.release.roll(), 2)
    w.release.wait(2, 'startupProbe')
    equal((w.release.roll(), w.release.has_crashed(1)), (None, True))

    equal(w.release.upgrade(updateStrategy='OnDelete').wait(), 0)
    for ordinal in range(3):
        w.release.lose(ordinal)
    w.release.scale()
    wait_for('the upgrade', lambda: w.release.upgrade(updateStrategy='RollingUpdate').wait() == 0, PATIENCE)
    equal(w.release.roll(), None)
    all_is_there(w)


def a_pod_that_lost_its_volume_replaces_its_predecessor(w):
    before = members(w)['kvd-0']['uuid']
    w.release.lose(0)
    shutil.rmtree(w.release.claims.pop('data-kvd-0'))
    w.release.scale()
    settle(w, 3)
    claim(members(w)['kvd-0']['uuid'], '!=', before)
    all_is_there(w)


def more_replicas_add_nodes_and_restart_none(w):
    template = w.release.spec()['template']
    equal(w.release.upgrade(replicas=5).wait(), 0)
    equal(w.release.spec()['template'], template)
    with Load(w) as load:
        w.release.scale()
        settle(w, 5)
    equal(load.failures, [])
    all_is_there(w)


def fewer_replicas_are_refused_until_the_nodes_are_drained(w):
    hook = w.release.upgrade(replicas=4)
    equal(hook.wait(), 1)
    contains(hook.log(), 'kubectl exec kvd-0 -- kvctl node drain kvd-4')
    password = w.release.secrets['kvd-auth']['admin-password']
    w.release.secrets['kvd-auth']['admin-password'] = 'outdated'
    hook = w.release.upgrade(replicas=4)
    w.release.secrets['kvd-auth']['admin-password'] = password
    equal(hook.wait(), 1)
    contains(hook.log(), 'may still hold data')

    kvctl(w, 'node', 'drain', 'kvd-4')
    equal(w.release.pods[4].wait(), 0)
    w.release.start(4)  # as a kubelet would; the node must not join again
    equal(w.release.pods[4].wait(), 11)
    equal(w.release.upgrade(replicas=3).wait(), 1)
    equal(w.release.upgrade(replicas=4).wait(), 0)
    w.release.lose(4)
    settle(w, 4)
    all_is_there(w)


def a_drained_pod_joins_again_with_a_new_volume(w):
    shutil.rmtree(w.release.claims.pop('data-kvd-4'))
    equal(w.release.upgrade(replicas=5).wait(), 0)
    w.release.scale()
    settle(w, 5)
    all_is_there(w)


def pods_that_lost_their_volumes_form_nothing_even_if_the_chart_is_installed_again(w):
    for ordinal in range(5):
        w.release.lose(ordinal)
    for ordinal in range(3):
        shutil.rmtree(w.release.claims.pop(f'data-kvd-{ordinal}'))
        w.release.start(ordinal)
        w.release.wait(ordinal, 'startupProbe')
    forming = w.release.form()
    forming.wait_for('several rounds', lambda: forming.log().count('waiting for https://kvd-4') > 3)
    w.release.start(3)
    equal(forming.wait(), 0)
    contains(forming.log(), 'exists already')
    contains(w.release.pods[0].must('curl', '-sk', 'https://127.0.0.1:7201/readyz'), 'not in a cluster')


def one_replica_without_tls_starts_and_stops(w):
    w.engine.clear()
    w.release = Release(w.engine, {'tls.enabled': 'false', 'replicas': 1, 'replicationFactor': 1, 'partitions': 16,
                                   'env.KVD_ADVERTISE_REDIS': 'kv.example:30379'}, {})
    w.release.pods[0] = w.release.run(find(w.release.objects, 'StatefulSet'), 'kvd-0')  # without a zone
    w.release.name(0)
    equal(w.release.form().wait(), 0)
    w.release.scale()
    kvctl(w, 'put', 'key', 'value', '-c', 'strong')
    sentinel = redis.Redis(w.release.pods[0].address, username='admin', socket_timeout=PATIENCE,
                           password=w.release.secrets['kvd-auth']['admin-password'])
    equal(sentinel.execute_command('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'kvd'), [b'kv.example', b'30379'])
    w.release.delete(0)


TESTS = [a_cluster_forms_although_its_names_resolve_late,
         a_client_needs_a_login_and_reaches_the_cluster_through_its_service,
         the_archiver_and_prometheus_work_with_the_users_that_the_job_adds, a_rolling_restart_fails_no_strong_write,
         a_pod_does_not_stop_while_another_is_missing,
         an_upgrade_is_refused_if_it_would_replace_a_pod_while_another_is_down,
         a_pod_without_a_quorum_leaves_only_the_redis_service,
         all_pods_return_at_new_addresses,
         pods_that_all_crash_are_repaired_by_deleting_them_and_not_by_a_rolling_update,
         a_pod_that_lost_its_volume_replaces_its_predecessor, more_replicas_add_nodes_and_restart_none,
         fewer_replicas_are_refused_until_the_nodes_are_drained, a_drained_pod_joins_again_with_a_new_volume,
         pods_that_lost_their_volumes_form_nothing_even_if_the_chart_is_installed_again,
         one_replica_without_tls_starts_and_stops]
