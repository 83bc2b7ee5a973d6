# SPDX-License-Identifier: Apache-2.0
"""The chart before Helm and a real API server, on loopback. No controller runs, so no pod is ever created."""

import contextlib
import json
import os
import shutil
import ssl
import subprocess
import urllib.error
import urllib.request

import yaml

from helpers.cluster import contains, equal, wait_for
from kubelet import CHART, NAMESPACE, expand, find, flags_of, refusal, render
from runtime import PATIENCE, SOURCE, Container, must, read, write

PLAIN = {'tls.enabled': 'false'}
EVERYTHING = {'tls.secretName': 'tls', 'encryption.secretName': 'disk', 'archiver.enabled': 'true', 'replicas': 5,
              'archiver.url': 's3://backups/kvd', 'archiver.envSecretName': 's3', 'archiver.keySecretName': 'key',
              'spread.zoneFromNode': 'true', 'env.KVD_LIMITS_HINTS': 1000000, 'env.KVD_LISTEN_HTTP': '[::]:7201',
              'podLabels.team': 'a', 'podAnnotations.note': 'b', 'nodeSelector.disk': 'ssd',
              'redis.serviceType': 'NodePort', 'updateStrategy': 'OnDelete',
              'tolerations[0].operator': 'Exists', 'image.pullSecrets[0].name': 'pull'}
PORT = 6443  # the network namespace is the test's own


class ApiServer:
    def __init__(self, folder):
        self.ca, self.token = folder + '/apiserver.crt', os.urandom(16).hex()
        key = folder + '/accounts.key'
        must('openssl', 'genrsa', '-out', key)
        with open(folder + '/log', 'wb') as log:
            self.processes = [subprocess.Popen(words, stdout=log, stderr=log) for words in (
                ['etcd', '--data-dir', folder + '/etcd', '--listen-client-urls', 'http://127.0.0.1:2379',
                 '--advertise-client-urls', 'http://127.0.0.1:2379', '--listen-peer-urls', 'http://127.0.0.1:2380'],
                ['kube-apiserver', '--etcd-servers=http://127.0.0.1:2379', f'--cert-dir={folder}',
                 f'--secure-port={PORT}',
                 '--bind-address=127.0.0.1', '--advertise-address=127.0.0.1', '--endpoint-reconciler-type=none',
                 '--service-cluster-ip-range=10.98.0.0/24', '--authorization-mode=RBAC',
                 '--token-auth-file=' + write(folder + '/tokens', f'{self.token},admin,1,system:masters\n'),
                 f'--service-account-key-file={key}', f'--service-account-signing-key-file={key}',
                 '--service-account-issuer=test'])]
        os.environ['KUBECONFIG'] = write(folder + '/kubeconfig', json.dumps({
            'apiVersion': 'v1', 'kind': 'Config', 'current-context': 'test',
            'clusters': [{'name': 'test',
                          'cluster': {'server': f'https://127.0.0.1:{PORT}', 'certificate-authority': self.ca}}],
            'users': [{'name': 'test', 'user': {'token': self.token}}],
            'contexts': [{'name': 'test', 'context': {'cluster': 'test', 'user': 'test'}}]}))

    def call(self, path, body=None, method=None):
        request = urllib.request.Request(f'https://127.0.0.1:{PORT}{path}', body and json.dumps(body).encode(),
                                         {'Authorization': 'Bearer ' + self.token,
                                          'Content-Type': 'application/json'}, method=method)
        try:
            with urllib.request.urlopen(request, timeout=PATIENCE,
                                        context=ssl.create_default_context(cafile=self.ca)) as reply:
                equal(reply.headers.get_all('Warning'), None)
                return reply.read()
        except urllib.error.HTTPError as error:
            raise AssertionError(f'{path}: {error.read().decode()}') from None

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()


def the_chart_passes_its_lint_and_refuses_what_cannot_work(w):
    must('helm', 'lint', '--strict', CHART, *flags_of(EVERYTHING))
    for values, said in (({}, 'tls.secretName'), ({**PLAIN, 'image.tag': ''}, 'scripts/image'),
                         ({**PLAIN, 'replicas': 2}, 'below replicationFactor'),
                         ({**PLAIN, 'replica': 5}, 'replica'),
                         ({**PLAIN, 'replicationFactor': 2}, 'replicationFactor'),
                         ({**PLAIN, 'region.seeds': '{a:7101}'}, 'needs region.name'),
                         ({**PLAIN, 'region.seeds': '{a:7101}', 'region.name': 'west'}, 'auth.secretName'),
                         ({**PLAIN, 'region.name': 'far east'}, 'region'),
                         ({**PLAIN, 'archiver.enabled': 'true'}, 'archiver.url'),
                         ({**EVERYTHING, 'archiver.url': 'file:///tmp/a'}, 'archiver.claimName'),
                         ({**EVERYTHING, 'archiver.keySecretName': ''}, 'encrypted at rest')):
        contains(refusal(values), said)


def the_first_region_forms_the_cluster_and_the_next_joins_it(w):
    def variables(objects):
        container, = find(objects, 'StatefulSet')['spec']['template']['spec']['containers']
        return {entry['name']: entry.get('value') for entry in container['env']}

    def job_arguments(objects):
        return [word for job in objects if job['kind'] == 'Job'
                for word in job['spec']['template']['spec']['containers'][0]['args']]
    east = render({**PLAIN, 'region.name': 'east', 'replicationFactor': 2})
    equal(variables(east)['KVD_NODE_REGION'], 'east')
    contains(job_arguments(east), '--regions=east=2')

    north = render({**PLAIN, 'region.name': 'north', 'replicas': 1, 'replicationFactor': 1,
                    'region.seeds': '{a:7101,b:7101}', 'auth.secretName': 'copy'})
    equal(variables(north)['KVD_JOIN_SEEDS'].split(',')[:2], ['a:7101', 'b:7101'])
    # No Job forms a cluster, and the one before an upgrade checks the quorums.
    equal([word for word in job_arguments(north) if word in ('form-cluster.sh', 'true')], ['true'])
    for values in PLAIN, {**PLAIN, 'region': 'null'}:  # the latter are the reused values of an earlier chart
        equal('KVD_NODE_REGION' in variables(render(values)), False)


def the_rules_are_those_of_the_packages(w):
    equal(find(render({**PLAIN, 'prometheus.rules': 'true'}), 'PrometheusRule')['spec'],
          yaml.safe_load(read(SOURCE + '/conf/prometheus/kvd.rules.yml')))


def a_copy_of_the_chart_works_as_a_dependency(w):
    parent = w.engine.directory(0o700)
    shutil.copytree(CHART, parent + '/charts/kvd', symlinks=True)
    write(parent + '/Chart.yaml', '{apiVersion: v2, name: shop, version: 1.0.0, '
                                  'dependencies: [{name: kvd, version: "*", condition: kvd.enabled}]}')
    write(parent + '/values.yaml', 'kvd: {image: {repository: kvd, tag: a}, tls: {enabled: false}, '
                                   'prometheus: {rules: true}}')
    contains(must('helm', 'template', 'shop', parent, '--set=kvd.enabled=true'), 'alert: Kvd')
    equal(must('helm', 'template', 'shop', parent, '--set=kvd.enabled=false').strip(), '')


def the_certificate_can_have_shared_names(w):
    spec = find(render({'tls.certManager.enabled': 'true', 'tls.certManager.issuerRef.name': 'ca',
                        'tls.certManager.sharedNames': '{kv.example,10.0.0.9}'}), 'Certificate')['spec']
    equal((spec['dnsNames'][-1], spec['ipAddresses']), ('kv.example', ['10.0.0.9']))


def only_the_inner_service_leads_redis_clients_to_a_pod_without_a_quorum(w):
    def redis_services(values):
        return {each['metadata']['name']: (each['spec'].get('type'), each['spec'].get('publishNotReadyAddresses'))
                for each in render({**PLAIN, **values})
                if each['kind'] == 'Service' and any(p['targetPort'] == 'redis' for p in each['spec']['ports'])}
    equal(redis_services({'redis.serviceType': 'NodePort'}), {'kvd': (None, True), 'kvd-redis': ('NodePort', None)})
    equal(redis_services({'redis.enabled': 'false'}), {})


def the_archiver_can_have_a_web_identity(w):
    archiver = find(render({**EVERYTHING, 'archiver.serviceAccountName': 'backup'}), 'Deployment')
    equal(archiver['spec']['template']['spec']['serviceAccountName'], 'backup')


def check_pods(api, objects):
    """The API server checks a pod more strictly than a template, and against the restricted security standard."""
    for each in objects:
        if 'template' in each.get('spec', {}):
            pod = json.loads(json.dumps(each['spec']['template']))
            pod['metadata']['name'] = 'pod'
            pod['spec']['volumes'] += [{'name': claim['metadata']['name'],
                                        'persistentVolumeClaim': {'claimName': 'claim'}}
                                       for claim in each['spec'].get('volumeClaimTemplates', [])]
            api.call(f'/api/v1/namespaces/{NAMESPACE}/pods?dryRun=All&fieldValidation=Strict', pod)
        if each['kind'] == 'Job':  # Helm is told to leave hooks out
            each['metadata']['name'] += '-x'
            api.call(f'/apis/batch/v1/namespaces/{NAMESPACE}/jobs?dryRun=All&fieldValidation=Strict', each)


def check_zone(w, api):
    """The init container, with the token of the chart's service account."""
    (init,) = find(render(EVERYTHING), 'StatefulSet')['spec']['template']['spec']['initContainers']
    account, zone = w.engine.directory(0o755), w.engine.directory(0o777)
    write(account + '/ca.crt', read(api.ca))
    write(account + '/token', json.loads(api.call(f'/api/v1/namespaces/{NAMESPACE}/serviceaccounts/kvd/token',
                                                  {'spec': {}}))['status']['token'])
    for node, labels, expected in ('a', {'topology.kubernetes.io/zone': 'west-1'}, 'west-1\n'), ('b', {}, ''):
        api.call('/api/v1/nodes', {'metadata': {'name': node, 'labels': labels}})
        env = {'NODE_NAME': node, 'KUBERNETES_SERVICE_HOST': '127.0.0.1', 'KUBERNETES_SERVICE_PORT': str(PORT)}
        container = Container(w.engine, 'read-zone', [expand(word, env) for word in init['args']], env,
                              {'/run/kubernetes': (account, 'ro'), '/run/zone': (zone, 'rw')}, host_network=True)
        equal((container.wait(), read(zone + '/name')), (0, expected))


def check_forming(api):
    """Upgrades keep the Job that forms the cluster only until it has succeeded."""
    def forming():
        return [job for job in json.loads(api.call(jobs))['items'] if '-form-' in job['metadata']['name']]
    jobs = f'/apis/batch/v1/namespaces/{NAMESPACE}/jobs'
    (job,) = forming()
    api.call(f'{jobs}/{job["metadata"]["name"]}/status', {**job, 'status': {'succeeded': 1}}, 'PUT')
    for _ in range(2):
        must('helm', 'upgrade', '--no-hooks', 'kvd', CHART, *flags_of(EVERYTHING))
        equal(forming(), [])


def an_api_server_accepts_an_installation_and_an_upgrade_that_keeps_the_passwords(w):
    with contextlib.closing(ApiServer(w.engine.directory(0o700))) as api:
        wait_for('the API server', lambda: api.call('/readyz'), PATIENCE)
        labels = {'pod-security.kubernetes.io/enforce': 'restricted'}
        api.call('/api/v1/namespaces', {'metadata': {'name': NAMESPACE, 'labels': labels}})
        api.call(f'/api/v1/namespaces/{NAMESPACE}/serviceaccounts', {'metadata': {'name': 'default'}})
        passwords = []
        for values in PLAIN, EVERYTHING:
            must('helm', 'upgrade', '--install', '--no-hooks', 'kvd', CHART, *flags_of(values))
            check_pods(api, render(values))
            passwords.append(json.loads(api.call(f'/api/v1/namespaces/{NAMESPACE}/secrets/kvd-auth'))['data'])
        check_zone(w, api)
        check_forming(api)
        must('helm', 'uninstall', 'kvd', '--namespace', NAMESPACE, '--no-hooks')
        must('helm', 'install', 'kvd', CHART, *flags_of(PLAIN))
        passwords.append(json.loads(api.call(f'/api/v1/namespaces/{NAMESPACE}/secrets/kvd-auth'))['data'])
        equal(passwords, [passwords[0]] * 3)


TESTS = [the_chart_passes_its_lint_and_refuses_what_cannot_work, the_rules_are_those_of_the_packages,
         only_the_inner_service_leads_redis_clients_to_a_pod_without_a_quorum,
         the_first_region_forms_the_cluster_and_the_next_joins_it,
         a_copy_of_the_chart_works_as_a_dependency, the_certificate_can_have_shared_names,
         the_archiver_can_have_a_web_identity,
         an_api_server_accepts_an_installation_and_an_upgrade_that_keeps_the_passwords]
