# SPDX-License-Identifier: Apache-2.0
"""What runs out or expires shows in the metrics, in kvctl doctor and in the log, until its cause is gone.

usage: running_out.py KVCTL KVD
"""

import contextlib
import os
import pathlib
import shutil
import ssl
import subprocess
import sys

from helpers.certificates import CA, KEY, backdate, certify, openssl
from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.nodes import Nodes
from helpers.resp import PATIENCE, Connection, address_of, get

DAY = 86400
CHART_HOOK = pathlib.Path(__file__).resolve().parents[2] / 'packaging/helm/kvd/files/check-replicas.sh'


def metric(c, name):
    lines = get(c, 'n1', '/metrics')[1].splitlines()
    return next((float(line.split()[-1]) for line in lines if line.startswith(name + ' ')), None)


def finding(c, rule):
    return next((f['what'] for f in c.json('doctor', codes=(0, 10))['findings'] if f['rule'] == rule), None)


def found(c, rule):
    return wait_for(rule, lambda: finding(c, rule), PATIENCE)


def connect(c, certificate='all'):
    tls = ssl.create_default_context(cafile=c.path('ca.pem'))
    tls.load_cert_chain(c.path(f'{certificate}.pem'), c.path(f'{certificate}.key'))
    return Connection(address_of(c, 'n1', 'redis'), tls)


def write_secret(path, text):
    pathlib.Path(path).touch(0o600)
    pathlib.Path(path).write_text(text)


def a_quota_is_reported_before_it_is_reached(c):
    c.must('bucket', 'create', 'carts', '--quota', '100KiB')
    wait_for('a write', lambda: c.run('put', 'k', 'x' * 95000, '--bucket', 'carts')[0] == 0, PATIENCE)
    contains(found(c, 'bucket.quota'), 'bucket carts holds')
    label = '{bucket="%d"}' % next(row['number'] for row in c.json('bucket', 'ls') if row['name'] == 'carts')
    wait_for('the metric', lambda: metric(c, 'kvd_bucket_used_bytes' + label) == 95001, PATIENCE)
    equal(metric(c, 'kvd_bucket_quota_bytes' + label), 102400)
    c.must('bucket', 'set', 'carts', '--quota', '1MiB')
    wait_for('no finding', lambda: not finding(c, 'bucket.quota'), PATIENCE)


def the_limit_on_backups_is_reported_before_it_is_reached(c):
    c.must('backup', 'create', 'first')
    backups = c.data('n1') / 'backups'
    for i in range(59):
        shutil.copytree(backups / 'first', backups / f'copy{i}', copy_function=os.link)
    wait_for('the metric', lambda: metric(c, 'kvd_capacity_used{resource="backups"}') == 60, PATIENCE)
    equal(found(c, 'limit.near'), 'n1 uses 60 of 64 local backups')
    size = sum(file.stat().st_size for file in (backups / 'first').iterdir())
    wait_for('each file to count once',
             lambda: metric(c, 'kvd_disk_backup_bytes') + metric(c, 'kvd_disk_shared_bytes') == size)


def the_certificate_of_an_idle_client_is_reported_until_it_leaves(c):
    def left():
        return metric(c, 'kvd_client_certificate_remaining_seconds') or 400 * DAY

    openssl('req', '-x509', '-CA', c.path('ca.pem'), '-CAkey', c.path('ca.key'), *KEY, '-days', '1',
            '-subj', '/CN=shop', '-addext', 'basicConstraints=critical,CA:FALSE',
            '-keyout', c.path('shop.key'), '-out', c.path('shop.pem'))
    backdate(c, 'shop', 1)
    with connect(c, 'shop') as link:
        number = link('CLIENT', 'ID')[1:]
        wait_for('the metric', lambda: DAY / 2 < left() <= DAY, PATIENCE)
        contains(found(c, 'client.certificate_ends'), f'client {number} at n1 expires in')
        contains(c.log('n1'), 'event=client.certificate_ends name=shop')
    wait_for('the metric to recover', lambda: left() > DAY, PATIENCE)


@contextlib.contextmanager
def replaced(path, text):
    before = pathlib.Path(path).read_text()
    write_secret(path, text)
    try:
        yield
    finally:
        write_secret(path, before)


def a_node_that_could_not_start_again_is_not_ok_to_stop(c):
    mistakes = [('n1.yaml', 'limits: {memory: much}', 'configuration file'), ('n1.pem', '', 'TLS files'),
                ('data.key', 'b' * 64, 'encryption key')]
    wait_for('approval', lambda: get(c, 'n1', '/ok-to-stop')[0] == 200, PATIENCE)
    for file, text, reason in mistakes:
        with replaced(c.path(file), text):
            wait_for(reason, lambda: reason in get(c, 'n1', '/ok-to-stop')[1], PATIENCE)
            equal(get(c, 'n1', '/ok-to-stop')[0], 503)
            equal(metric(c, 'kvd_state{state="restart_blocked"}'), 1)
            equal(c.json('node', 'ok-to-stop', 'n1', codes=(5,))['ok_to_stop'], False)
            contains(found(c, 'restart.blocked'), reason)
    c.retry('node', 'ok-to-stop', 'n1')


def the_chart_allows_an_upgrade_that_may_replace_bad_files(c):
    def warns():
        hook = subprocess.run(['sh', CHART_HOOK, 'kvd', '3', 'localhost'], capture_output=True, text=True,
                              env={**c.environment, 'PATH': f'{os.path.dirname(c.kvctl)}:{os.environ["PATH"]}'})
        return hook.returncode == 0 and 'warning: n1 is not ok to stop' in hook.stderr

    with replaced(c.path('n1.pem'), ''):
        wait_for('a warning', warns, PATIENCE)


def a_hinted_handoff_is_logged(c):
    c.kill('n3')
    with connect(c) as link:
        wait_for('a write', lambda: link('SET', 'missed', 'v') == '+OK', PATIENCE)
    wait_for('its beginning', lambda: 'event=hints.kept target=n3' in c.log('n1'), PATIENCE)
    c.start('n3', **c.tls)
    wait_for('its end', lambda: 'event=hints.delivered target=n3' in c.log('n1'), PATIENCE)


def a_login_with_a_replaced_password_is_reported(c):
    write_secret(c.path('old'), 'the old password')
    write_secret(c.path('new'), 'the new password')
    c.must('user', 'add', 'all', '--new-password-file', c.path('old'))
    c.must('user', 'grant', 'all', 'admin')
    c.must('auth', 'enable')
    with connect(c) as link:
        wait_for('a login', lambda: link('AUTH', 'all', 'the old password') == '+OK', PATIENCE)
        c.must('user', 'passwd', 'all', '--new-password-file', c.path('new'), '--keep-old', '1h')
        contains(found(c, 'client.password_ends'), 'at n1 expires in')
        equal(link('AUTH', 'all', 'the new password'), '+OK')
        wait_for('no finding', lambda: not finding(c, 'client.password_ends'), PATIENCE)


TESTS = [
    a_quota_is_reported_before_it_is_reached,
    the_limit_on_backups_is_reported_before_it_is_reached,
    the_certificate_of_an_idle_client_is_reported_until_it_leaves,
    a_node_that_could_not_start_again_is_not_ok_to_stop,
    the_chart_allows_an_upgrade_that_may_replace_bad_files,
    a_hinted_handoff_is_logged,
    a_login_with_a_replaced_password_is_reported,
]


def main():
    if not shutil.which('openssl'):
        print('1..0 # SKIP openssl is not installed')
        return 0
    with Nodes(*sys.argv[1:3]) as c:
        openssl('req', '-x509', *KEY, '-days', '900', *CA, '-keyout', c.path('ca.key'), '-out', c.path('ca.pem'))
        certify(c, 400)
        files = {'CA_FILE': c.path('ca.pem'), 'CERT_FILE': c.path('all.pem'), 'KEY_FILE': c.path('all.key')}
        c.environment.update({f'KVCTL_{name}': path for name, path in files.items()})
        c.tls = {f'KVD_TLS_{name}': path for name, path in files.items()}
        write_secret(c.path('data.key'), 'a' * 64)
        write_secret(c.path('n1.yaml'), 'storage: {encryption_key_file: %s}' % c.path('data.key'))
        own_certificate = shutil.copy(c.path('all.pem'), c.path('n1.pem'))
        c.start('n1', '--config', c.path('n1.yaml'), **{**c.tls, 'KVD_TLS_CERT_FILE': own_certificate})
        c.form('n1', 'n2', 'n3', **c.tls)
        return run_tests(TESTS, c)


if __name__ == '__main__':
    sys.exit(main())
