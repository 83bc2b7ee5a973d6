# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/guide/production.md against four hosts, and checks the cluster that they leave.

usage: hosts.py KVD KVCTL SOURCE      (TAP on stdout)

Each host is a network and mount namespace with its own /etc and /var/lib, on a bridge that leads nowhere.
host_tools.py stands in for ssh, apt-get and systemd, and S3 is a server in this process. Everything ends with this
program's PID namespace.
"""

import concurrent.futures
import ctypes
import json
import os
import pathlib
import shutil
import ssl
import subprocess
import sys
import tempfile
import urllib.error
import urllib.request

from blocks import ALONE, read_blocks, run_script, script
from host_tools import TOOLS

sys.path.insert(0, os.path.join(os.path.dirname(__file__), '..', 'cli'))
from cluster import CLONE_NEWNET, contains, equal, run_tests, wait_for  # noqa: E402
from s3_server import S3Server  # noqa: E402

HOSTS, OWN_ADDRESS, PATIENCE = {f'db{n}': f'10.77.0.{n}' for n in range(1, 5)}, '10.77.0.100', 200


def shell(text):
    subprocess.run(['sh', '-ec', text], check=True)


class World:
    def __init__(self, kvd, kvctl, source, root):
        self.root, self.home, self.holders = root, root / 'home', []
        page = read_blocks(f'{source}/docs/guide/production.md')
        self.blocks = [block for block in page if block.info == 'sh hosts']
        for folder in self.home, root / 'bin':
            folder.mkdir()
        for folder in 'conf', 'packaging':
            shutil.copytree(f'{source}/{folder}', root / 'source' / folder)
        for program in kvd, kvctl, f'{source}/tests/docs/host_tools.py':
            shutil.copy(program, root / 'bin')
        for tool in TOOLS:
            (root / 'bin' / tool).symlink_to('host_tools.py')
        for package in 'kvd', 'kvctl':
            (self.home / f'{package}_1_all.deb').touch()
        names = {'localhost': '127.0.0.1', **HOSTS}
        (root / 'hosts').write_text(''.join(f'{address} {name}\n' for name, address in names.items()))
        shell(f'mount --bind {root}/hosts /etc/hosts; ip link set lo up; ip link add lan up type bridge;'
              f'ip address add {OWN_ADDRESS}/24 dev lan')
        for name, address in HOSTS.items():
            self.add_host(name, address)
        self.s3 = S3Server()
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            list(thread.map(self.serve_s3, self.holders))
        self.environment = {'PATH': f'{root}/bin:/usr/sbin:/usr/bin:/sbin:/bin', 'HOME': str(self.home),
                            'LC_ALL': 'C.UTF-8', **self.s3.environment}

    def add_host(self, name, address):
        own = self.root / name
        shell(f'mkdir -p {own}/etc {own}/lib {own}/share;'
              f'cp -aL /etc/hosts /etc/passwd /etc/group {own}/etc;'
              f'for f in nsswitch.conf ld.so.cache pam.d security login.defs alternatives; do'
              f'  [ ! -e /etc/$f ] || cp -a /etc/$f {own}/etc; done')
        holder = subprocess.Popen(['unshare', '--net', '--mount', '--uts', 'sh', '-ec',
                                   f'hostname {name}; mount --bind {own}/lib /var/lib;'
                                   f'mount --bind {own}/share /usr/share; mount --bind {own}/etc /etc;'
                                   'echo; exec cat'],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        equal(holder.stdout.readline(), b'\n')
        self.holders.append(holder)
        (own / 'pid').write_text(str(holder.pid))
        shell(f'ip link add {name} up master lan type veth peer name eth0 netns {holder.pid};'
              f'nsenter -t {holder.pid} --net sh -ec "ip link set lo up; ip link set eth0 up;'
              f'ip address add {address}/24 dev eth0"')

    def serve_s3(self, holder):
        """Moves this thread to a host's network, and serves the same bucket on its loopback."""
        with open(f'/proc/{holder.pid}/ns/net', 'rb') as network:
            equal(ctypes.CDLL(None).setns(network.fileno(), CLONE_NEWNET), 0)
        S3Server(self.s3.server_port).objects = self.s3.objects

    def play(self, blocks):
        done, said = run_script(script(blocks), self.home, ['sh'], self.environment, PATIENCE)
        if done < len(blocks):
            logs = ''.join(f'\n{path}:\n{path.read_text()[-1500:]}' for path in self.root.glob('db*/*.log'))
            raise AssertionError(f'line {blocks[done].line} failed: {said[-3000:]}{logs}')

    def run(self, command):
        return subprocess.run(['sh', '-c', command], cwd=self.home, env=self.environment, capture_output=True,
                              encoding='utf-8', check=False)

    def must(self, command):
        done = self.run(command)
        equal((done.returncode, done.stderr if done.returncode else ''), (0, ''))
        return done.stdout

    def scrape(self, target, login=True):
        """As Prometheus on db3 would, but with strict checks of the certificates."""
        folder = self.root / 'db3/etc/prometheus/kvd'
        context = ssl.create_default_context(cafile=folder / 'ca.pem')
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        if login:
            context.load_cert_chain(folder / 'client.pem', folder / 'client.key')
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=context))
        try:
            with opener.open(f'https://{target}/metrics') as response:
                return response.read().decode()
        except urllib.error.HTTPError as refusal:
            return refusal.code

    def targets(self):
        return json.loads((self.root / 'db3/etc/prometheus/kvd/targets.json').read_text())[0]['targets']


def fewer_than_ten_commands_set_it_up(w):
    contains(w.blocks[2].text, 'deploy prometheus')
    equal(sum(len(block.text.splitlines()) for block in w.blocks[:3]), 9)
    w.play(w.blocks[:3])
    equal(any('/marks/' in name for name in w.s3.objects.copy()), True)
    equal(json.loads(w.must('kvctl status -o json'))['nodes_up'], 3)


def it_has_tls_users_and_encryption_at_rest(w):
    w.play(w.blocks[3:4])
    shop = 'kvctl --cert-file prod/clients/shop/client.pem --key-file prod/clients/shop/client.key'
    equal(w.run(shop + ' get salary/ann').returncode, 9)
    contains(w.must(shop + ' --user admin --password-file prod/admin.password auth whoami'), 'admin')
    equal(w.run('kvctl --context default -e db1:7001 --timeout 1s get cart/17').returncode in (0, 3), False)
    w.must('kvctl put -c strong secret ' + 'conspicuous' * 3)
    equal(w.run(f'grep -rl conspicuous {w.root}/db?/lib').stdout, '')
    contains((w.root / 'db1/kvd.log').read_text(), 'encrypted=yes')


def it_is_archived_and_monitored(w):
    archive = 's3://backups/kvd --encryption-key-file prod/clients/archiver/archive.key'
    wait_for('a mark', lambda: w.must('kvctl archive ls ' + archive), PATIENCE)
    w.must('kvctl archive verify ' + archive)
    equal(w.targets(), ['db1:7201', 'db2:7201', 'db3:7201'])
    for target in w.targets():
        contains(w.scrape(target), 'kvd_certificate_remaining_seconds')
        equal(w.scrape(target, login=False), 401)
    w.must('ssh db3 "runuser -u prometheus -- cat $(grep -o \'/etc/prometheus/kvd/[a-z.]*\' '
           f'{w.root}/db3/etc/prometheus/prometheus.yml | xargs)"')


def certificates_are_renewed_without_a_restart(w):
    pid, before = (w.root / 'db1/kvd.pid').read_text(), ssl.get_server_certificate(('db1', 7201))
    w.play(w.blocks[4:5])
    wait_for('the new certificate', lambda: ssl.get_server_certificate(('db1', 7201)) != before, PATIENCE)
    equal((w.root / 'db1/kvd.pid').read_text(), pid)


def deploy_keeps_what_it_is_not_given(w):
    path = w.root / 'db1/etc/kvd/archive.env'
    edited = path.read_text().replace('ARCHIVE_FLAGS=', 'ARCHIVE_FLAGS=--keep 30d ') + 'KVCTL_TIMEOUT=20s\n'
    path.write_text(edited)
    command = f'unset {" ".join(w.s3.environment.keys() - {"AWS_ENDPOINT_URL"})}; prod/deploy archiver '
    contains(w.must(command + 's3://backups/moved db1 db2'), 'db2: the archiver is installed, and a mark is stored')
    equal(any(name.startswith('moved/marks/') for name in w.s3.objects.copy()), True)
    equal(path.read_text(), edited.replace('s3://backups/kvd', 's3://backups/moved'))
    path.write_text(path.read_text() + 'AWS_PROFILE=last')
    w.must('sed -i "s/^ARCHIVE_FLAGS=/&--keep 60d /" prod/clients/archiver/archive.env')
    w.must(command + 's3://backups/moved db1')
    contains(path.read_text(), 'ARCHIVE_FLAGS=--keep 60d --enc')
    contains(path.read_text(), '\nAWS_PROFILE=last\n')


def deploy_fails_unless_the_service_does_its_job(w):
    def fails(command, text):
        done = w.run(command)
        contains(done.stderr, text)
        equal((done.returncode, done.stdout), (1, ''))
    path = w.root / 'db1/etc/kvd/archive.env'
    before = path.read_text()
    fails('AWS_SECRET_ACCESS_KEY=wrong prod/deploy archiver s3://backups/moved db1 db2', 'SignatureDoesNotMatch')
    equal(path.read_text(), before)
    fails('AWS_ACCESS_KEY_ID= prod/deploy archiver s3://backups/moved db3', 'no credentials')
    w.must('cp prod/deploy prod/clients/archiver/* ../db3')
    w.must('echo ARCHIVE_URL=s3://backups/unused >>../db3/archive.env; env | grep ^AWS_ >>../db3/archive.env')
    w.must('ssh db3 "sh deploy --here archiver_files"')  # a spare, while the holder writes elsewhere
    fails('ssh db3 "WAIT=1 sh deploy --here archiver_mark"', 'no mark is stored')
    (w.root / 'no-scrapes').touch()
    fails('WAIT=0 prod/deploy prometheus db3', 'scrapes no node')
    (w.root / 'no-scrapes').unlink()
    w.must('ssh db3 "chmod 700 /etc/kvd"')
    fails('prod/deploy node db3', 'certificate.refused')
    w.must('ssh db3 "chmod 755 /etc/kvd" && prod/deploy node db3')


def a_host_is_added(w):
    w.must('scp kvd_*.deb db4: && ssh db4 "apt-get install ./kvd_*.deb"')
    w.play(w.blocks[5:])
    equal(json.loads(w.must('kvctl status -o json'))['nodes_up'], 4)
    contains(w.targets(), 'db4:7201')


def the_keys_of_another_cluster_replace_none(w):
    w.must('kvctl setup other db1')
    for words in 'node db1', 'archiver s3://backups/other db1':
        done = w.run('other/deploy ' + words)
        equal(done.returncode, 1)
        contains(done.stderr, 'is another key')
    equal((w.root / 'db1/etc/kvd/ca.pem').read_text(), (w.home / 'prod/ca.pem').read_text())


def hosts_that_are_installed_again_form_no_second_cluster(w):
    equal([*w.root.glob('db*/lib/kvd/first-*'), *w.home.glob('prod/nodes/*/first-*')], [])
    for host in HOSTS:
        w.must(f'ssh {host} "systemctl stop kvd && rm -r /var/lib/kvd/* /etc/kvd/storage.key"')
    w.must('prod/deploy node db1 db2 db3')
    wait_for('the reason', lambda: 'not the first installation' in (w.root / 'db1/kvd.log').read_text(), PATIENCE)
    contains(w.run('kvctl status').stdout, 'no cluster yet')
    w.must('kvctl cluster init db1:7101 db2:7101 db3:7101 --partitions 16')


def main(kvd, kvctl, source):
    if os.getpid() != 1:
        probe = 'ip link add lan type bridge && ip link add type veth && setpriv --reuid 64901 true'
        if subprocess.run(['unshare', *ALONE, 'sh', '-c', probe], capture_output=True, check=False).returncode != 0:
            print('1..0 # SKIP hosts need root, and namespaces with a bridge')
            return 0
        os.execvp('unshare', ['unshare', *ALONE, sys.executable, '-B', *sys.argv])
    os.umask(0o022)
    with tempfile.TemporaryDirectory(prefix='kvd-hosts-', dir='/var/tmp', ignore_cleanup_errors=True) as root:
        os.chmod(root, 0o755)
        try:
            world = World(kvd, kvctl, source, pathlib.Path(root))
            return run_tests([fewer_than_ten_commands_set_it_up, it_has_tls_users_and_encryption_at_rest,
                              it_is_archived_and_monitored, certificates_are_renewed_without_a_restart,
                              deploy_keeps_what_it_is_not_given, deploy_fails_unless_the_service_does_its_job,
                              a_host_is_added, the_keys_of_another_cluster_replace_none,
                              hosts_that_are_installed_again_form_no_second_cluster], world)
        finally:
            for pid_file in pathlib.Path(root).glob('db*/*.pid'):
                subprocess.run(['sh', '-c', f'kill -9 {pid_file.read_text()}'], capture_output=True, check=False)


if __name__ == '__main__':
    sys.exit(main(*map(os.path.abspath, sys.argv[1:4])))
