# SPDX-License-Identifier: Apache-2.0
"""What happens to a cluster in service: a slow disk, new certificates and passwords, a node without its key.

usage: running.py KVCTL KVD PRELOAD      (TAP on stdout)
"""

import contextlib
import mmap
import os
import shutil
import ssl
import subprocess
import sys

from helpers.certificates import Encrypted, certify
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.doctor import CONTROL_SIZE, PATIENCE, SYNC_DELAY_AT, restart, rules, wait_until_healthy
from helpers.encryption import KEY_VARIABLE, make_key
from helpers.resp import Connection, addresses
from helpers.users import add_user, enable, login, password_file


def redis(c, node=0, certified=True):
    tls = ssl.create_default_context(cafile=c.path('ca.pem'))
    if certified:
        tls.load_cert_chain(c.path('all.pem'), c.path('all.key'))
    return Connection(addresses(c)[node], tls)


def logged(c, event):
    with open(os.path.join(c.dir, 'n1', 'log'), encoding='utf-8') as file:
        return [line for line in file if f'event={event} ' in line]


def served_certificate(c):
    with redis(c) as link:
        return link.socket.getpeercert()['serialNumber']


def a_node_with_a_stalled_disk_passes_writes_on_and_each_applies_once(c):
    with open(c.path('control'), 'wb') as file:
        file.truncate(CONTROL_SIZE)
    restart(c, 'n1', LD_PRELOAD=os.path.abspath(sys.argv[3]), KVD_PRELOAD_CONTROL=c.path('control'))
    wait_until_healthy(c)
    with open(c.path('control'), 'r+b') as file, mmap.mmap(file.fileno(), CONTROL_SIZE) as block, redis(c) as link:
        def transact():
            return link.pipeline([['MULTI'], ['INCR', 'a'], ['INCR', 'b'], ['EXEC']])[-1]
        equal(transact(), [':1', ':1'])
        block[SYNC_DELAY_AT:SYNC_DELAY_AT + 4] = (12000000).to_bytes(4, sys.byteorder)
        try:
            count = 0
            while count < 20 or c.run('node', 'ok-to-stop', 'n2')[0] == 0:
                count += 1
                equal((link('INCR', 'count'), link('SET', 'last', count)), (f':{count}', '+OK'))
            equal((link('INCR', 'count'), transact()), (f':{count + 1}', [':2', ':2']))
            equal(link('GET', 'last'), str(count).encode())
        finally:
            block[SYNC_DELAY_AT:SYNC_DELAY_AT + 4] = bytes(4)
    restart(c, 'n1')
    wait_until_healthy(c)


def a_deletion_by_prefix_takes_one_batch_beside_a_slow_disk(_):
    with Cluster(*sys.argv[1:3], nodes=1) as lone:
        with open(lone.path('control'), 'wb') as file:
            file.truncate(CONTROL_SIZE)
        restart(lone, 'n1', LD_PRELOAD=os.path.abspath(sys.argv[3]), KVD_PRELOAD_CONTROL=lone.path('control'))
        wait_until_healthy(lone)
        lone.must('mput', *[word for i in range(126) for word in (f'old/{i}', 'v')], '--timeout', '30s')
        with open(lone.path('control'), 'r+b') as file, mmap.mmap(file.fileno(), CONTROL_SIZE) as block:
            block[SYNC_DELAY_AT:SYNC_DELAY_AT + 4] = (1000000).to_bytes(4, sys.byteorder)
            code, out, talk = lone.run('del', '--prefix', 'old/', '-c', 'eventual', '--yes', '--timeout', '30s')
            block[SYNC_DELAY_AT:SYNC_DELAY_AT + 4] = bytes(4)

    # A batch that takes a second gets a line of progress.
    equal((code, out), (0, b'126\n'))
    claim(talk.count('%'), '<', 3)


def a_redis_client_without_a_certificate_is_explained_in_the_log(c):
    def refused():
        with contextlib.suppress(OSError), redis(c, certified=False) as link:
            if link('PING') is not None:
                raise RuntimeError('a client without a certificate got an answer')
        return [line for line in logged(c, 'handshake.failed') if 'door=redis' in line]
    line = wait_for('a line', refused)[0]
    for part in 'from=127.0.0.1:', 'it sent no certificate', 'tls.redis_client_auth':
        contains(line, part)


def certificates_are_reloaded_through_a_swapped_link_but_not_half_written(c):
    def install(version):
        """As Kubernetes updates a secret."""
        os.mkdir(c.path(version))
        certify(c, 400)
        for name in 'all.pem', 'all.key':
            shutil.copy(c.path(name), c.path(version))
        os.symlink(version, c.path('next'))
        os.rename(c.path('next'), c.path('live'))

    install('v1')
    restart(c, 'n1', KVD_TLS_CERT_FILE=c.path('live/all.pem'), KVD_TLS_KEY_FILE=c.path('live/all.key'))
    first = served_certificate(c)
    install('v2')
    wait_for('the second certificate', lambda: served_certificate(c) != first)
    second = served_certificate(c)
    certify(c, 400)
    shutil.copy(c.path('all.pem'), c.path('live'))
    wait_for('the reason', lambda: any('live/all.key' in line for line in logged(c, 'certificate.refused')))
    equal(served_certificate(c), second)
    shutil.copy(c.path('all.key'), c.path('live'))
    wait_for('the third certificate', lambda: served_certificate(c) != second)


def a_cluster_in_which_only_some_nodes_encrypt_is_warned_about(c):
    wait_until_healthy(c)
    contains(c.must('status').decode(), 'TLS: on; encryption at rest: off')
    claim('encryption.mixed', 'not in', rules(c))
    key = {KEY_VARIABLE: make_key(c, 'key')}
    c.kill('n3')
    subprocess.run([c.environment['KVD'], '--config', os.path.join(c.dir, 'n3', 'kvd.yaml'), '--encrypt'],
                   env={**c.environment, **key}, check=True, capture_output=True)
    equal(c.run('dev', 'start', 'n3', '--dir', c.dir, **key)[0], 0)
    wait_until_healthy(c)
    status = c.json('status')
    equal([(node['encrypted'], node['tls'], node['encrypted_at_rest']) for node in status['nodes']],
          [(True, True, False), (True, True, False), (True, True, True)])
    contains(status['verdict'], 'n1 and n2 are not encrypted at rest')
    contains(rules(c)['encryption.mixed']['what'], 'stores its data in plain text')


def an_old_password_works_on_both_ports_until_its_time_is_over(c):
    def change(password, *words, **variables):
        return c.run('user', 'passwd', 'app', '--new-password-file', password_file(c, 'new', password), *words,
                     **variables)[0]

    def works(password):
        password_file(c, 'app', password)
        with redis(c, 1) as link:
            return c.run('put', 'a/k', 'v', **login(c, 'app'))[0] == 0, link('AUTH', 'app', password) == '+OK'

    add_user(c, 'app', 'readwrite', '*')
    enable(c)
    equal(change('second', '--keep-old', '31d'), 2)
    with redis(c) as first, redis(c) as second:
        equal(first('AUTH', 'app', 'app secret'), '+OK')
        equal(change('second', '--keep-old', '1h'), 0)
        equal((first('SET', 'a/k', 'v'), works('second'), works('app secret')), ('+OK', (True, True), (True, True)))
        equal(change('stolen', **login(c, 'app')), 9)
        equal(second('AUTH', 'app', 'second'), '+OK')
        equal(change('third', '--keep-old', '2s'), 0)
        contains(first('SET', 'a/k', 'v'), '-NOAUTH')
        wait_for('the login to end', lambda: second('SET', 'a/k', 'v').startswith('-NOAUTH'), PATIENCE)
    equal((works('second'), works('third')), ((False, False), (True, True)))


def a_plain_change_ends_the_kept_password_too(c):
    c.must('user', 'passwd', 'app', '--new-password-file', password_file(c, 'new', 'fourth'), '--keep-old', '1h')
    with redis(c) as link:
        equal(link('AUTH', 'app', 'third'), '+OK')
        c.must('user', 'passwd', 'app', '--new-password-file', password_file(c, 'new', 'fifth'))
        contains(link('SET', 'a/k', 'v'), '-NOAUTH')
    with redis(c) as link:
        contains(link('AUTH', 'app', 'fourth'), '-WRONGPASS')


def doctor_says_what_to_do_when_no_node_runs(c):
    for node in 'n1', 'n2', 'n3':
        c.kill(node)
    code, _, talk = c.run('doctor', '--timeout', '1s')
    equal(code, 5)
    contains(talk, 'check that kvd runs')


def main():
    with Encrypted(sys.argv[1], sys.argv[2]) as c:
        return run_tests([a_node_with_a_stalled_disk_passes_writes_on_and_each_applies_once,
                          a_deletion_by_prefix_takes_one_batch_beside_a_slow_disk,
                          a_redis_client_without_a_certificate_is_explained_in_the_log,
                          certificates_are_reloaded_through_a_swapped_link_but_not_half_written,
                          a_cluster_in_which_only_some_nodes_encrypt_is_warned_about,
                          an_old_password_works_on_both_ports_until_its_time_is_over,
                          a_plain_change_ends_the_kept_password_too, doctor_says_what_to_do_when_no_node_runs], c)


if __name__ == '__main__':
    sys.exit(main())
