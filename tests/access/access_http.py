# SPDX-License-Identifier: Apache-2.0
"""TLS and users on the HTTP port.

usage: access_http.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import http.client
import ssl
import subprocess
import sys

from helpers.certificates import Encrypted
from helpers.claims import claim
from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.http_port import address, basic, get
from helpers.users import add_user, certify_user, enable, password_file

GUARDED, OPEN = ('/', '/metrics', '/status.json', '/cluster.json'), ('/healthz', '/readyz')


def connect(c, certificate=None):
    tls = ssl.create_default_context(cafile=c.path('ca.pem'))
    if certificate:
        tls.load_cert_chain(c.path(certificate + '.pem'), c.path(certificate + '.key'))
    return contextlib.closing(http.client.HTTPSConnection(address(c), context=tls, timeout=60))


def codes(link, paths, authorization=None):
    return {get(link, path, authorization).status for path in paths}


def without_users_a_client_needs_a_certificate_as_on_the_other_ports(c):
    with connect(c) as link:
        wait_for('readiness', lambda: get(link, '/readyz').status == 200)
        equal((codes(link, GUARDED), codes(link, OPEN)), ({403}, {200}))
    with connect(c, 'all') as link:
        equal(codes(link, GUARDED), {200})
    with contextlib.closing(http.client.HTTPConnection(address(c), timeout=60)) as link:
        answer = get(link, '/status.json')
        equal((answer.status, answer.text), (400, 'this address requires TLS 1.3; use https://\n'))


def with_users_every_page_needs_a_monitor(c):
    add_user(c, 'ann', 'readwrite')
    add_user(c, 'watch')
    c.must('user', 'grant', 'watch', 'monitor')
    enable(c)
    with connect(c) as link:
        c.must('put', 'a/payroll', 'v')
        wait_for('the put to be listed', lambda: '"op":"PUT"' in get(link, '/status.json', basic('watch')).text)
        equal(codes(link, OPEN), {200})
        for authorization, code in ((None, 401), (basic('ann'), 403), (basic('watch'), 200), (None, 401),
                                    (basic('root'), 200), ('Basic !', 401), ('Basic d2F0Y2g=', 401),
                                    ('Bearer x', 401)):
            for answer in (get(link, path, authorization) for path in GUARDED):
                equal((authorization, answer.status), (authorization, code))
                equal(answer.getheader('WWW-Authenticate', '').startswith('Basic '), code == 401)
                claim('payroll', 'not in', answer.text)
                if code != 200:
                    equal((answer.text, len(answer.text.splitlines())), (answer.text, 1))
        equal([get(link, '/', basic('watch', word)).status for word in (None, 'wrong', None)], [200, 401, 200])


def a_certificate_logs_in_and_a_revocation_reaches_open_connections(c):
    certify_user(c, 'watch', '-CA', c.path('ca.pem'), '-CAkey', c.path('ca.key'),
                 '-addext', 'subjectAltName=URI:kvd-user:watch')
    with connect(c, 'watch') as certified, connect(c) as link:
        equal(codes(certified, GUARDED) | codes(link, GUARDED, basic('watch')), {200})
        c.must('user', 'passwd', 'watch', '--password-file', password_file(c, 'new', 'a:b'))
        wait_for('the old password to end', lambda: get(link, '/', basic('watch')).status == 401)
        equal(get(link, '/', basic('watch', 'a:b')).status, 200)
        c.must('user', 'revoke', 'watch', 'monitor')
        wait_for('the role to end', lambda: get(certified, '/').status == 403)
        equal(get(link, '/', basic('watch', 'a:b')).status, 403)


def guessing_is_throttled(c):
    with connect(c) as link:
        wait_for('429', lambda: get(link, '/metrics', basic('ann', 'wrong')).status == 429)


def tls_on_the_port_needs_a_certificate_and_allows_a_public_address(c):
    def check(text):
        with open(c.path('kvd.yaml'), 'w', encoding='utf-8') as file:
            file.write(f'node: {{data_dir: {c.path("unused")}}}\nlisten: {{http: "0.0.0.0:7201"}}\n{text}\n')
        return subprocess.run([c.environment['KVD'], '--check-config', '--config', c.path('kvd.yaml')],
                              capture_output=True, text=True, timeout=60, check=False)
    files = f'ca_file: {c.path("ca.pem")}, cert_file: {c.path("all.pem")}, key_file: {c.path("all.key")}'
    contains(check('tls: {http: true}').stderr, 'tls.http: TLS needs ca_file')
    contains(check(f'tls: {{{files}}}').stderr, 'set tls.http')
    equal(check(f'tls: {{http: true, {files}}}').returncode, 0)


if __name__ == '__main__':
    cluster = Encrypted(*sys.argv[1:3], nodes=1)
    cluster.environment.update(KVD_TLS_HTTP='true', KVD_TRACE_SLOW='0s')
    with cluster:
        sys.exit(run_tests([
            without_users_a_client_needs_a_certificate_as_on_the_other_ports, with_users_every_page_needs_a_monitor,
            a_certificate_logs_in_and_a_revocation_reaches_open_connections, guessing_is_throttled,
            tls_on_the_port_needs_a_certificate_and_allows_a_public_address], cluster))
