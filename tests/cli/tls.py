# SPDX-License-Identifier: Apache-2.0
"""A cluster with certificates as people run it: flags, variables, contexts, what is said to who has none, and when one ends.

usage: tls.py KVCTL KVD      (TAP on stdout)
"""

import os
import shutil
import signal
import sys
import urllib.request

from helpers.certificates import Encrypted, backdate, certify
from helpers.cluster import Skipped, contains, equal, run_tests, wait_for


def what_is_put_is_read_and_status_says_encrypted(c):
    c.must('put', 'k', 'v', '-c', 'strong')
    equal(c.must('get', 'k'), b'v')
    equal([node['encrypted'] for node in c.json('status')['nodes']], [True] * 3)
    contains(c.must('verify', '--ops', '200').decode(), 'PASS')


def told(c, expected, part, **variables):
    """Waits until `kvctl get` says PART: on a busy machine an attempt may end before it has heard why."""
    def hears():
        code, _, talk = c.run('get', 'k', '--timeout', '20s', **variables)
        return part in talk and code == expected
    wait_for(part, hears)


def who_has_no_certificate_hears_what_to_do(c):
    none = dict.fromkeys(c.files, '')
    told(c, 9, 'this address requires TLS', **none)
    told(c, 5, 'it requires a client certificate: set cert_file and key_file', **{**none, 'KVCTL_CA_FILE': c.path('ca.pem')})
    told(c, 5, 'its certificate is signed by an untrusted CA', **{**none, 'KVCTL_TLS': 'true'})
    told(c, 2, '/nowhere: cannot be read', KVCTL_CERT_FILE='/nowhere')
    code, _, talk = c.run('dev', 'up', '--dir', c.dir, **none)
    equal(code, 9)
    contains(talk, 'n1 did not respond: ')


def a_context_keeps_certificates_wherever_it_is_used(c):
    none = dict.fromkeys(c.files, '')
    here = os.getcwd()
    os.chdir(c.base)
    try:
        c.must('ctx', 'add', 'safe', '-e', c.environment['KVCTL_ENDPOINTS'], '--ca-file', 'ca.pem', '--cert-file', 'all.pem',
               '--key-file', 'all.key')
    finally:
        os.chdir(here)
    equal(c.run('get', 'k', '--context', 'safe', **none)[:2], (0, b'v'))
    equal(c.json('ctx', 'ls')[0]['ca_file'], c.path('ca.pem'))


def findings(c):
    return {f['severity'] for f in c.json('doctor', codes=(0, 10))['findings'] if f['rule'] == 'certificate.ends'}


def renew(c, days):
    certify(c, days)
    backdate(c, 'all', days)
    for node in ('n1', 'n2', 'n3'):
        with open(os.path.join(c.dir, node, 'pid'), encoding='ascii') as file:
            os.kill(int(file.read()), signal.SIGHUP)


def doctor_tells_in_time_that_a_certificate_ends(c):
    equal(findings(c), set())
    renew(c, 20)
    wait_for('a warning', lambda: findings(c) == {'warning'})
    renew(c, 5)
    wait_for('a problem', lambda: findings(c) == {'critical'})
    with open(os.path.join(c.dir, 'http'), encoding='ascii') as file:
        url = f'http://{file.readline().strip()}/metrics'

    def left():
        with urllib.request.urlopen(url, timeout=20) as page:
            return [float(line.split()[1]) for line in page if line.startswith(b'kvd_certificate_remaining_seconds')]
    wait_for('the metric', lambda: [4 * 86400 < seconds <= 5 * 86400 for seconds in left()] == [True])
    renew(c, 400)
    wait_for('nothing to say', lambda: findings(c) == set())


def doctor_tells_in_time_that_the_ca_ends(c):
    backdate(c, 'ca', 20)
    renew(c, 400)
    wait_for('a warning', lambda: findings(c) == {'warning'})


def main(kvctl, kvd):
    tests = [what_is_put_is_read_and_status_says_encrypted, who_has_no_certificate_hears_what_to_do,
             a_context_keeps_certificates_wherever_it_is_used, doctor_tells_in_time_that_a_certificate_ends,
             doctor_tells_in_time_that_the_ca_ends]
    if not shutil.which('openssl'):
        def certificates_can_be_made():
            raise Skipped('openssl is not installed')
        return run_tests([certificates_can_be_made])
    with Encrypted(kvctl, kvd) as c:
        return run_tests(tests, c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
