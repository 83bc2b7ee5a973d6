# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/guide/production.md with the packages, and checks the cluster that they leave.

usage: production.py DEBS CACHE      (as root; TAP on stdout. machines.py fills CACHE)

If DEBS has the portable tarball, that is installed instead.

The operator, who is not root, sits at the machine `desk` and reaches four hosts by ssh. Only S3 is a stand-in: a
server in this process. Everything ends with this program's PID namespace.
"""

import concurrent.futures
import contextlib
import ctypes
import glob
import json
import os
import shutil
import ssl
import subprocess
import sys
import urllib.error
import urllib.request

import redis

from helpers.claims import claim
from helpers.cluster import CLONE_NEWNET, Skipped, contains, equal, run_tests, wait_for
from helpers.s3_server import S3Server
from machines import ENVIRONMENT, PATIENCE, USER, Network, packages
from blocks import ALONE, read_blocks

HOSTS = ['db1', 'db2', 'db3', 'db4']
PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), '../../docs/guide/production.md')


class World:
    def __init__(self, machines, debs):
        self.machines, self.home = machines, machines['desk'].root / 'home' / USER
        tarballs = glob.glob(os.path.join(debs, 'kvd-*.tar.gz'))
        self.blocks = [block for block in read_blocks(PAGE)
                       if block.info == 'sh hosts' and ('.deb' if tarballs else '.tar.gz') not in block.text]
        self.install = next(block.text for block in self.blocks if 'scp kvd' in block.text).splitlines()[-1]
        for file in tarballs or [packages.package(debs, name) for name in ('kvd', 'kvctl')]:
            shutil.copy(file, self.home)
        self.s3 = S3Server()
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            list(thread.map(self.serve_s3, machines.values()))

    def serve_s3(self, machine):
        """Moves this thread to a machine's network, and serves the same bucket on its loopback."""
        with open(machine.network, 'rb') as network:
            equal(ctypes.CDLL(None).setns(network.fileno(), CLONE_NEWNET), 0)
        S3Server(self.s3.server_port).objects = self.s3.objects

    def play(self, *phrases):
        """Runs, for each phrase, the first block that has it and has not run yet. Gives the number of lines."""
        lines = 0
        for phrase in phrases:
            block = next(block for block in self.blocks if phrase in block.text)
            self.blocks.remove(block)
            self.must('set -e\n' + block.text)
            lines += len(block.text.splitlines())
        return lines

    def start(self, command):
        words = ['runuser', '-u', USER, '--', 'timeout', str(2 * PATIENCE), 'sh', '-c', 'cd\n' + command]
        return subprocess.Popen(self.machines['desk'].enter() + words, env={**ENVIRONMENT, **self.s3.environment},
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                encoding='utf-8')

    def run(self, command):
        process = self.start(command)
        output = process.communicate()
        return subprocess.CompletedProcess(command, process.returncode, *output)

    def must(self, command):
        done = self.run(command)
        if done.returncode != 0:
            raise AssertionError(f'{command} ended with {done.returncode}:\n{done.stdout[-2000:]}{done.stderr}')
        return done.stdout

    def fails(self, command, text):
        done = self.run(command)
        contains(done.stderr, text)
        equal((done.returncode, done.stdout), (1, ''))

    def path(self, host, name):
        return self.machines[host].root / name

    def log(self, host):
        return self.machines[host].must('journalctl -o cat -u kvd')

    def unit(self, host, name):
        return self.machines[host].must(f'systemctl show --value --property {name} kvd').strip()

    def wait(self, what, condition):
        wait_for(what, condition, PATIENCE)

    def wait_until_healthy(self):
        self.wait('a healthy cluster', lambda: self.must('kvctl health').startswith('healthy'))

    def findings(self, rule):
        found = json.loads(self.run('kvctl doctor -o json').stdout)['findings']
        return [each['what'] for each in found if each['rule'] == rule]

    def redis(self, host, login=True):
        password = (self.home / 'shop.password').read_text().strip()
        return redis.from_url(f'rediss://{f"shop:{password}@" if login else ""}{host}', socket_timeout=PATIENCE,
                              ssl_ca_certs=self.home / 'prod/ca.pem', ssl_check_hostname=True)

    def scrape(self, target, login=True):
        """As Prometheus on db3 would, but with strict checks of the certificates."""
        folder = self.path('db3', 'etc/prometheus/kvd')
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
        return json.loads(self.path('db3', 'etc/prometheus/kvd/targets.json').read_text())[0]['targets']


def fewer_than_ten_commands_set_it_up(w):
    equal(w.play('scp kvd', 'kvctl setup', 'deploy prometheus'), 9)
    equal(any('/marks/' in name for name in w.s3.objects.copy()), True)
    equal(json.loads(w.must('kvctl status -o json'))['nodes_up'], 3)


def it_has_tls_users_and_encryption_at_rest(w):
    w.play('--client shop')
    shop = 'kvctl --cert-file prod/clients/shop/client.pem --key-file prod/clients/shop/client.key'
    equal(w.run(shop + ' get salary/ann').returncode, 9)
    contains(w.must(shop + ' --user admin --password-file prod/admin.password auth whoami'), 'admin')
    claim(w.run('kvctl --context default -e db1:7001 --timeout 1s get cart/17').returncode, 'not in', (0, 3))
    w.must('kvctl put -c strong secret ' + 'conspicuous' * 3)
    equal([w.run(f'ssh {host} sudo grep -r conspicuous /var/lib/kvd').returncode for host in HOSTS[:3]], [1] * 3)
    contains(w.log('db1'), 'encrypted=yes')


def it_is_archived_and_monitored(w):
    archive = 's3://backups/kvd --encryption-key-file prod/clients/archiver/archive.key'
    wait_for('a mark', lambda: w.must('kvctl archive ls ' + archive), PATIENCE)
    w.must('kvctl archive verify ' + archive)
    equal(w.targets(), ['db1:7201', 'db2:7201', 'db3:7201'])
    for target in w.targets():
        contains(w.scrape(target), 'kvd_certificate_remaining_seconds')
        equal(w.scrape(target, login=False), 401)
    w.wait('three targets', lambda: w.machines['db3'].must(
        'promtool query instant http://localhost:9090 "up == 1"').count('=>') == 3)


def a_url_with_a_password_reaches_the_redis_port(w):
    w.play('shop.password')
    equal((w.redis('db1').set('cart', 'pears'), w.redis('db2').get('cart')), (True, b'pears'))
    with contextlib.suppress(redis.AuthenticationError):
        equal(w.redis('db1', login=False).get('cart'), 'a refusal')
    done = w.run('kvctl --context default -e db1:7001 --ca-file prod/ca.pem --user shop '
                 '--password-file shop.password get cart/17')
    contains(done.stderr, 'certificate')
    equal(w.findings('settings.insecure'), [])
    w.must('kvctl auth disable')
    try:
        w.wait('a warning', lambda: len(w.findings('settings.insecure')) == 3)
    finally:
        w.must('kvctl auth enable')


def kvctl_works_on_a_node_for_root_alone(w):
    w.must('kvctl user passwd admin --new-password-file shop.password')
    contains(w.must('ssh db2 sudo kvctl status'), 'db3')
    contains(w.run('ssh db2 cat /etc/kvd/admin/client.key').stderr, 'Permission denied')


def a_rolling_restart_applies_a_setting_and_fails_no_strong_write(w):
    w.wait_until_healthy()
    bench = w.start('echo $$ >bench.pid; exec kvctl bench --mix put@strong=1 --rate 30 --threads 1 --duration 1h '
                    '--timeout 10s -o json')
    try:
        w.play('deploy restart')
    finally:
        w.must('kill -INT $(cat bench.pid)')
    statuses = json.loads(bench.communicate()[0])['statuses']
    print('#', statuses)
    equal(list(statuses), ['OK'])
    equal({row['value'] for row in json.loads(w.must('kvctl config get shards -o json'))}, {'2'})


def a_restart_takes_no_quorum_away(w):
    pid = w.unit('db1', 'MainPID')
    w.must('ssh db3 sudo systemctl stop kvd')
    contains(w.run('ssh db3 sudo kvctl status').stdout, 'db1')
    w.fails('WAIT=1 prod/deploy restart db1 db2', 'the node was not restarted: db1 is not')
    interrupted = w.start('echo $PPID >deploy.pid; exec prod/deploy restart db1')
    contains(interrupted.stderr.readline(), 'waiting: ')
    w.must('kill -INT $(cat deploy.pid)')  # timeout passes it to its group, as a terminal would
    interrupted.communicate()
    w.must('prod/deploy restart db3')
    w.wait('no keys left behind', lambda: not w.machines['db1'].must('find /tmp -name storage.key'))
    w.machines['db1'].must('echo "shrads: 1" >>/etc/kvd/kvd.yaml')
    w.fails('prod/deploy restart db1', 'shrads')
    w.must('prod/deploy node db1')
    equal(w.unit('db1', 'MainPID'), pid)


def doctor_finds_a_node_that_was_configured_by_hand(w):
    w.machines['db2'].must('sed -i "/^  redis:/d" /etc/kvd/kvd.yaml')
    w.must('prod/deploy restart db2')
    equal(w.findings('settings.differ'), ['the nodes differ in listen.redis: on (db1, db3), off (db2)'])
    contains(w.run('prod/deploy node db2').stderr, 'only after deploy restart')
    w.must('prod/deploy restart db2')
    equal(w.findings('settings.differ'), [])


def certificates_are_renewed_without_a_restart(w):
    pid, before = w.unit('db1', 'MainPID'), ssl.get_server_certificate(('db1', 7201))
    w.play('--renew')
    wait_for('the new certificate', lambda: ssl.get_server_certificate(('db1', 7201)) != before, PATIENCE)
    equal(w.unit('db1', 'MainPID'), pid)


def deploy_keeps_what_it_is_not_given(w):
    path = w.path('db1', 'etc/kvd/archive.env')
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
    path = w.path('db1', 'etc/kvd/archive.env')
    before = path.read_text()
    w.fails('AWS_SECRET_ACCESS_KEY=wrong prod/deploy archiver s3://backups/moved db1 db2', 'SignatureDoesNotMatch')
    equal(path.read_text(), before)
    w.fails('AWS_ACCESS_KEY_ID= prod/deploy archiver s3://backups/moved db3', 'no credentials')
    w.must('cp -r prod/clients/archiver copy && cp prod/deploy copy && env | grep ^AWS_ >>copy/archive.env &&'
           'echo ARCHIVE_URL=s3://backups/unused >>copy/archive.env && scp copy/* db3:')
    w.must('ssh db3 sudo sh deploy --here archiver_files')  # a spare, while the holder writes elsewhere
    w.fails('ssh db3 sudo WAIT=1 sh deploy --here archiver_mark', 'no mark is stored')
    w.must('kvctl user revoke prometheus monitor')
    w.wait('a denial', lambda: all(w.scrape(target) == 403 for target in w.targets()))
    w.wait('the last scrape to be past', lambda: w.run('WAIT=0 prod/deploy prometheus db3').returncode)
    w.fails('WAIT=0 prod/deploy prometheus db3', 'scrapes no node')
    w.must('kvctl user grant prometheus monitor')
    w.must('ssh db3 sudo chmod 700 /etc/kvd')
    w.fails('prod/deploy node db3', 'certificate.refused')
    w.must('ssh db3 sudo chmod 755 /etc/kvd && prod/deploy node db3')


def an_added_host_is_like_the_others(w):
    w.must(w.install.replace('db1 db2 db3', 'db4'))
    w.play('--add')
    equal(w.blocks, [])
    equal(json.loads(w.must('ssh db4 sudo kvctl status -o json'))['nodes_up'], 4)
    contains(w.targets(), 'db4:7201')
    equal((w.redis('db4').get('cart'), w.findings('settings.differ')), (b'pears', []))


def a_data_directory_outside_the_sandbox_is_explained(w):
    db4 = w.machines['db4']
    db4.must('systemctl stop kvd; mount -t tmpfs -o size=1g,mode=755 disk /srv; cp -a /var/lib/kvd /srv;'
             'rm /var/lib/kvd/store/KEYRING')  # as in the store that the package leaves there
    for place in '/home/kvd', '/var/tmp/kvd', '/opt/missing/kvd', '/srv/kvd':
        w.must(f'sed -i "s,data_dir: .*,data_dir: {place}," prod/nodes/db4/kvd.yaml')
        w.fails('prod/deploy node db4', f'{place} is read-only for kvd; under systemd')
    db4.must('systemctl stop kvd; cd /etc/systemd/system; mkdir kvd.service.d;'
             r'printf "[Service]\nReadWritePaths=/srv/kvd\n" >kvd.service.d/override.conf; systemctl daemon-reload')
    w.must('prod/deploy node db4')
    pid = w.unit('db4', 'MainPID')
    w.must('prod/deploy node db4')
    equal(w.unit('db4', 'MainPID'), pid)
    w.wait_until_healthy()


def a_node_returns_by_itself_after_its_disk_was_full(w):
    w.machines['db4'].must('systemctl stop kvd; mount -o remount,size=$(du -sk /srv | cut -f 1)k /srv;'
                           'systemctl start --no-block kvd')
    w.wait('many starts', lambda: w.log('db4').count('No space left') > 6)
    w.machines['db4'].must('mount -o remount,size=1g /srv')
    w.wait_until_healthy()


def the_keys_of_another_cluster_replace_none(w):
    w.must('kvctl setup other db1')
    for words in 'node db1', 'archiver s3://backups/other db1':
        done = w.run('other/deploy ' + words)
        equal(done.returncode, 1)
        contains(done.stderr, 'is another key')
    equal(w.path('db1', 'etc/kvd/ca.pem').read_text(), (w.home / 'prod/ca.pem').read_text())


def hosts_that_are_installed_again_form_no_second_cluster(w):
    equal(list(w.home.glob('prod/nodes/*/first-*')), [])
    for host in HOSTS:
        equal(w.path(host, 'var/lib/kvd/first-installation').exists(), False)
        w.machines[host].must('systemctl stop kvd && rm -r /var/lib/kvd/* /etc/kvd/storage.key')
    w.must('prod/deploy node db1 db2 db3')
    wait_for('the reason', lambda: 'not the first installation' in w.log('db1'), PATIENCE)
    contains(w.run('kvctl status').stdout, 'no cluster yet')
    w.must('kvctl cluster init db1:7101 db2:7101 db3:7101 --partitions 16')


TESTS = [fewer_than_ten_commands_set_it_up, it_has_tls_users_and_encryption_at_rest, it_is_archived_and_monitored,
         a_url_with_a_password_reaches_the_redis_port, kvctl_works_on_a_node_for_root_alone,
         a_rolling_restart_applies_a_setting_and_fails_no_strong_write, a_restart_takes_no_quorum_away,
         doctor_finds_a_node_that_was_configured_by_hand, certificates_are_renewed_without_a_restart,
         deploy_keeps_what_it_is_not_given, deploy_fails_unless_the_service_does_its_job,
         an_added_host_is_like_the_others, a_data_directory_outside_the_sandbox_is_explained,
         a_node_returns_by_itself_after_its_disk_was_full, the_keys_of_another_cluster_replace_none,
         hosts_that_are_installed_again_form_no_second_cluster]


def skip(why):
    print(f'1..1\nok 1 - hosts # SKIP {why}')
    return 0


def main(debs, cache):
    if os.getpid() != 1:
        if packages.missing():
            return skip(packages.missing())
        os.execvp('unshare', ['unshare', *ALONE, sys.executable, '-B', *sys.argv])
    os.umask(0o022)
    with contextlib.closing(Network()) as machines:
        try:
            machines.boot([*HOSTS, 'desk'], cache)
        except Skipped as why:
            return skip(why)
        return run_tests(TESTS, World(machines, debs))


if __name__ == '__main__':
    sys.exit(main(*map(os.path.abspath, sys.argv[1:3])))
