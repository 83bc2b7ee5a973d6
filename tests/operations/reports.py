# SPDX-License-Identifier: Apache-2.0
"""A healthy cluster raises nothing, and a cut, a crash loop or an ignored setting is named.

usage: reports.py KVCTL KVD

The cut needs root and nft.
"""

import os
import pathlib
import shutil
import signal
import subprocess
import sys

from helpers.certificates import KEY, Encrypted, backdate, certify, openssl
from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests, wait_for
from helpers.doctor import rules
from helpers.nodes import Nodes
from helpers.outages import metric
from helpers.resp import PATIENCE, get

NFT = '/usr/sbin/nft'
OUTER_NETWORK = os.readlink('/proc/self/ns/net')
SLOW = '--timeout', '30s'
DAY = 86400


def a_cut_between_the_others_forbids_a_stop(programs):
    groups = {'n1': 61001, 'n3': 61003}  # by which the firewall knows who dials
    with Cluster(*programs) as c:
        if os.readlink('/proc/self/ns/net') == OUTER_NETWORK or not os.path.exists(NFT):
            raise Skipped('it needs nft and a network of its own')
        for node, group in groups.items():
            c.kill(node)
            subprocess.run([c.kvctl, 'dev', 'start', node, '--dir', c.dir], env=c.environment, group=group,
                           check=True, capture_output=True)
        wait_for('approval', lambda: get(c, 'n2', '/ok-to-stop')[0] == 200, PATIENCE)

        ports = {node['name']: node['peer_address'].rpartition(':')[2] for node in c.json('node', 'ls')}
        drops = ''.join(f'meta skgid {groups[a]} tcp dport {ports[b]} drop; '
                        for a, b in (('n1', 'n3'), ('n3', 'n1')))
        subprocess.run([NFT, 'table ip cut { chain out { type filter hook output priority 0; %s }; }' % drops],
                       check=True)
        try:
            wait_for('the status', lambda: b'no further node can be lost' in c.must('status'), PATIENCE)
            wait_for("n2's page", lambda: 'no further node' in get(c, 'n2', '/status.json')[1], PATIENCE)
            wait_for('a refusal', lambda: get(c, 'n2', '/ok-to-stop')[0] == 503, PATIENCE)
            equal(c.run('node', 'ok-to-stop', 'n2')[0], 5)
            claim(c.run('repair', 'run', '--wait', '--timeout', '500ms')[0], '!=', 0)
        finally:
            subprocess.run([NFT, 'delete table ip cut'], check=True)
        wait_for('approval', lambda: get(c, 'n2', '/ok-to-stop')[0] == 200, PATIENCE)


def ignored(c):
    return {f['what'].split()[3]: f['severity'] for f in c.json('doctor', codes=(0, 10))['findings']
            if f['rule'] == 'settings.ignored'}


def settings_of_the_first_start_are_reported_when_they_change(programs):
    with Nodes(*programs) as c:
        c.form('n1')
        equal(ignored(c), {})
        c.kill('n1')
        file = pathlib.Path(c.path('kvd.yaml'))
        file.write_text('node: {zone: east, weight: 50}\nauth: {initial_password_file: password}\n'
                        'join: {cluster_name: other, initial_partitions: 64, initial_replicas: 3}')
        c.start('n1', '--config', file, KVD_NODE_NAME='renamed')
        c.retry('put', 'k', 'v')
        notes = ('node.weight', 'node.name', 'join.cluster_name', 'join.initial_partitions',
                 'join.initial_replicas', 'auth.initial_password_file')
        equal(ignored(c), {'node.zone': 'warning', **dict.fromkeys(notes, 'note')})
        contains(c.log('n1'), 'event=config.overruled key=node.zone configured=east')
        equal([c.json('config', 'get', key)[0]['value'] for key in ('node.zone', 'node.weight')], ['', '100'])
        claim('zone="east"', 'not in', get(c, 'n1', '/metrics')[1])

        c.must('node', 'zone', 'n1', 'east', *SLOW)
        c.must('cluster', 'commit', '--wait', *SLOW)
        file.write_text('node: {zone: east}')
        c.processes['n1'].send_signal(signal.SIGHUP)
        wait_for('fewer findings', lambda: set(ignored(c)) == {'node.name', 'auth.initial_password_file'})
        contains(get(c, 'n1', '/metrics')[1], 'zone="east"')

        file.write_text('node: {region: west}\njoin: {initial_regions: "west=1"}')
        c.processes['n1'].send_signal(signal.SIGHUP)
        wait_for('both', lambda: ignored(c)['node.region'] == 'warning' and ignored(c)['join.initial_regions'])
        c.must('region', 'name', 'west', *SLOW)
        wait_for('fewer findings', lambda: set(ignored(c)) == {'node.name', 'auth.initial_password_file'})


def a_crash_loop_is_reported_until_a_clean_stop(programs):
    with Nodes(*programs) as c:
        c.form('n1')
        for _ in range(5):
            c.kill('n1')
            c.start('n1')
        contains(wait_for('the finding', lambda: rules(c)['node.crash_loop'])['what'], 'n1 has crashed 5 times')
        equal(metric(c, 'kvd_consecutive_crashes'), 5)

        c.processes['n1'].terminate()
        equal(c.exit_code('n1'), 0)
        c.start('n1')
        c.retry('put', 'k', 'v')
        equal(metric(c, 'kvd_consecutive_crashes'), 0)


def encrypted(programs):
    if not shutil.which('openssl'):
        raise Skipped('openssl is not installed')
    return Encrypted(*programs, nodes=1)


def metrics_name_no_bucket_to_a_caller_without_a_certificate(programs):
    with encrypted(programs) as c:
        c.must('bucket', 'create', 'merger', '--quota', '1MiB', *SLOW)
        number = next(row['number'] for row in c.json('bucket', 'ls') if row['name'] == 'merger')
        wait_for('the quota', lambda: metric(c, 'kvd_bucket_quota_bytes{bucket="%d"}' % number) == 1 << 20)
        for page in '/metrics', '/status.json', '/cluster.json':
            claim('merger', 'not in', get(c, 'n1', page)[1])

    with Cluster(*programs, nodes=1) as plain:
        plain.must('bucket', 'create', 'merger', '--quota', '1MiB', *SLOW)
        wait_for('the name', lambda: metric(plain, 'kvd_bucket_quota_bytes{bucket="merger"}'))


def fresh_short_lived_certificates_raise_nothing(programs):
    with encrypted(programs) as c:
        certify(c, days=1)
        wait_for('the reload', lambda: metric(c, 'kvd_certificate_lifetime_seconds') < 2 * DAY, PATIENCE)
        equal([rule for rule in rules(c) if 'certificate' in rule], [])
        claim('client.certificate_ends', 'not in', pathlib.Path(c.dir, 'n1', 'log').read_text())


def a_short_lived_certificate_does_not_hide_the_end_of_its_ca(programs):
    with encrypted(programs) as c:
        backdate(c, 'ca', days=3)
        certify(c, days=1)
        wait_for('the reload', lambda: metric(c, 'kvd_certificate_lifetime_seconds') < 2 * DAY, PATIENCE)
        claim(2 * DAY, '<', metric(c, 'kvd_certificate_ending_seconds'), '<=', 3 * DAY)
        findings = {f['rule']: f['what'] for f in c.json('doctor', codes=(10,))['findings']}
        contains(findings['certificate.ends'], "n1's CA certificate expires in")
        wait_for('the warning about kvctl', lambda: 'client.certificate_ends' in rules(c), PATIENCE)


def a_renewal_ends_the_warning_and_disturbs_no_request(programs):
    with encrypted(programs) as c:
        openssl('req', '-x509', *KEY, '-subj', '/CN=shop', '-addext', 'basicConstraints=critical,CA:FALSE',
                '-keyout', c.path('shop.key'), '-out', c.path('shop.pem'))
        backdate(c, 'shop', days=3)
        shop = {**c.environment, 'KVCTL_CERT_FILE': c.path('shop.pem'), 'KVCTL_KEY_FILE': c.path('shop.key')}
        c.must('put', 'n', '0', '-c', 'strong', *SLOW)
        watcher, writer = (subprocess.Popen([c.kvctl, *words], env=shop, text=True, stdin=subprocess.PIPE,
                                            stdout=subprocess.PIPE)
                           for words in (['watch', 'n', '-o', 'jsonl'], ['shell']))
        counts = []

        def increment():
            print('incr n -o raw', *SLOW, file=writer.stdin, flush=True)
            counts.append(int(writer.stdout.readline()))
            return metric(c, 'kvd_client_certificate_overdue')

        try:
            wait_for('the warning', increment, PATIENCE)
            contains(rules(c), 'client.certificate_ends')
            backdate(c, 'shop', days=300)
            wait_for('its end', lambda: not increment(), PATIENCE)
            claim('client.certificate_ends', 'not in', rules(c))
            increment()
            equal(counts, list(range(1, len(counts) + 1)))
            equal(any(f'"value":"{counts[-1]}"' in line for line in watcher.stdout), True)
        finally:
            for process in watcher, writer:
                process.kill()
                process.communicate()


TESTS = [
    a_cut_between_the_others_forbids_a_stop,
    settings_of_the_first_start_are_reported_when_they_change,
    a_crash_loop_is_reported_until_a_clean_stop,
    metrics_name_no_bucket_to_a_caller_without_a_certificate,
    fresh_short_lived_certificates_raise_nothing,
    a_short_lived_certificate_does_not_hide_the_end_of_its_ca,
    a_renewal_ends_the_warning_and_disturbs_no_request,
]

if __name__ == '__main__':
    sys.exit(run_tests(TESTS, sys.argv[1:3]))
