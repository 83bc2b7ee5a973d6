# SPDX-License-Identifier: Apache-2.0
"""Plays the chart's manifests: what a kubelet does with a pod's spec, and the controller with a StatefulSet."""

import base64
import http.client
import os
import re
import ssl
import subprocess

import yaml

from helpers.cluster import equal
from runtime import SOURCE, Container, must, write

CHART = SOURCE + '/packaging/helm/kvd'
NAMESPACE = 'shop'
IMAGE = {'image.repository': 'localhost/kvd', 'image.tag': 'latest'}


def flags_of(values):
    return ['--namespace', NAMESPACE, *(f'--set={key}={value}' for key, value in {**IMAGE, **values}.items())]


def render(values):
    return [each for each in yaml.safe_load_all(must('helm', 'template', 'kvd', CHART, *flags_of(values))) if each]


def refusal(values):
    done = subprocess.run(['helm', 'template', 'kvd', CHART, *flags_of(values)], capture_output=True, text=True)
    equal(done.returncode, 1)
    return done.stderr


def find(objects, kind, prefix='kvd'):
    return next(each for each in objects if each['kind'] == kind and each['metadata']['name'].startswith(prefix))


def expand(text, env):
    """$(NAME) is replaced if that variable exists, and $$ is a dollar."""
    return re.sub(r'\$\$|\$\(([^)]*)\)', lambda found: env.get(found[1], found[0]) if found[1] else '$', text)


class Release:
    """The rendered objects with their secrets and claims, and the pods of the StatefulSet by ordinal."""

    def __init__(self, engine, values, secrets):
        self.engine, self.values, self.secrets = engine, values, secrets
        self.claims, self.pods, self.templates = {}, {}, {}
        self.objects = render(values)
        for each in self.objects:
            if each['kind'] == 'Secret':
                secrets[each['metadata']['name']] = {key: base64.b64decode(text).decode()
                                                     for key, text in each['data'].items()}

    def upgrade(self, **values):
        """Runs the hook, and takes the new objects if it succeeds. Gives the hook's container."""
        hook = self.run(find(render({**self.values, **values}), 'Job', 'kvd-check-replicas'))
        if hook.wait() == 0:
            self.apply(**values)
        return hook

    def apply(self, **values):
        """An upgrade with --no-hooks."""
        self.values = {**self.values, **values}
        self.objects = render(self.values)

    def form(self):
        return self.run(find(self.objects, 'Job', 'kvd-form'))

    def claim(self, name, group):
        """An empty file system after fsGroup was applied."""
        if name not in self.claims:
            self.claims[name] = self.engine.directory(0o2775, group)
            os.mkdir(self.claims[name] + '/lost+found', 0o770)
        return self.claims[name]

    def secret(self, source, group):
        """Root's files behind two links, as a kubelet writes them."""
        folder = self.engine.directory(0o3777, group)
        for item in source['items']:
            path = write(f'{folder}/..1/{item["path"]}', self.secrets[source['secretName']][item['key']])
            os.chmod(path, source['defaultMode'])
            os.symlink(f'..data/{item["path"]}', f'{folder}/{item["path"]}')
        os.symlink('..1', folder + '/..data')
        return folder

    def run(self, owner, name=None, zone=''):
        """Starts the container of an object's pod template."""
        spec, name = owner['spec']['template']['spec'], name or owner['metadata']['name']
        (container,), context = spec['containers'], spec['securityContext']
        group = context['fsGroup']
        equal(context['runAsGroup'], group)  # Container has no supplementary groups
        volumes = {each['metadata']['name']: self.claim(f'{each["metadata"]["name"]}-{name}', group)
                   for each in owner['spec'].get('volumeClaimTemplates', [])}
        for each in spec['volumes']:
            volumes[each['name']] = (self.secret(each['secret'], group) if 'secret' in each
                                     else self.claim(each['persistentVolumeClaim']['claimName'], group))
        fields = {'metadata.name': name, "metadata.labels['topology.kubernetes.io/zone']": zone}
        env = {}
        for each in container['env']:
            env[each['name']] = (expand(each['value'], env) if 'value' in each
                                 else fields[each['valueFrom']['fieldRef']['fieldPath']])
        mounts = {each['mountPath']: (volumes[each['name']], 'ro' if each.get('readOnly') else 'rw')
                  for each in container['volumeMounts']}
        return Container(self.engine, name, [expand(word, env) for word in container.get('args', [])], env, mounts,
                         f'{context["runAsUser"]}:{group}')

    def spec(self):
        return find(self.objects, 'StatefulSet')['spec']

    def container(self):
        return self.spec()['template']['spec']['containers'][0]

    def host(self, ordinal):
        return f'kvd-{ordinal}.{self.spec()["serviceName"]}.{NAMESPACE}.svc.cluster.local'

    def start(self, ordinal, named=True):
        self.pods[ordinal] = self.run(find(self.objects, 'StatefulSet'), f'kvd-{ordinal}', f'zone-{ordinal % 3}')
        self.templates[ordinal] = self.spec()['template']
        if named:
            self.name(ordinal)

    def name(self, ordinal):
        peers = find(self.objects, 'Service', self.spec()['serviceName'])['spec']
        equal((peers['clusterIP'], peers['publishNotReadyAddresses']), ('None', True))
        self.engine.publish({self.host(ordinal): self.pods[ordinal].address})

    def passes(self, ordinal, probe):
        get = self.container()[probe]['httpGet']
        port = next(each['containerPort'] for each in self.container()['ports'] if each['name'] == get['port'])
        address = self.pods[ordinal].address
        link = (http.client.HTTPSConnection(address, port, timeout=30, context=ssl._create_unverified_context())
                if get['scheme'] == 'HTTPS' else http.client.HTTPConnection(address, port, timeout=30))
        try:
            link.request('GET', get['path'])
            return link.getresponse().status == 200
        finally:
            link.close()

    def wait(self, ordinal, probe='readinessProbe'):
        self.pods[ordinal].wait_for(probe, lambda: self.passes(ordinal, probe))

    def has_crashed(self, ordinal):
        """Such a pod still exists, and a kubelet would restart it from its old template."""
        return self.pods[ordinal].outer.poll() is not None

    def roll(self):
        """One pass of a rolling update that ignores minReadySeconds. Gives the pod that it replaced."""
        if self.spec()['updateStrategy']['type'] == 'OnDelete':
            return None
        for ordinal in sorted(self.pods, reverse=True):
            if self.templates[ordinal] != self.spec()['template']:
                self.delete(ordinal)
                self.start(ordinal)
                return ordinal
            if self.has_crashed(ordinal) or not self.passes(ordinal, 'readinessProbe'):
                break
        return None

    def scale(self):
        """Starts the missing pods at once, and waits until all are ready."""
        equal(self.spec()['podManagementPolicy'], 'Parallel')
        for ordinal in set(range(self.spec()['replicas'])) - set(self.pods):
            self.start(ordinal)
        for ordinal in self.pods:
            self.wait(ordinal)

    def pre_stop(self, ordinal):
        command = self.container()['lifecycle']['preStop']['exec']['command']
        return subprocess.Popen(self.pods[ordinal].enter(*command))

    def delete(self, ordinal):
        if not self.has_crashed(ordinal):
            equal(self.pre_stop(ordinal).wait(), 0)
            equal(self.pods[ordinal].stop(), 0)
        self.lose(ordinal)

    def lose(self, ordinal):
        """The pod is gone, so its successor gets the newest template."""
        self.pods.pop(ordinal).kill()
        self.engine.publish({self.host(ordinal): None})
