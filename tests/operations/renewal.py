# SPDX-License-Identifier: Apache-2.0
"""A reload and the stop check accept only certificates that peers and clients will accept.

usage: renewal.py KVCTL KVD
"""

import datetime
import os
import pathlib
import shutil
import ssl
import sys

from helpers.certificates import CA, KEY, openssl
from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.nodes import Nodes
from helpers.resp import PATIENCE, Connection, address_of, get

NAMES = 'IP:127.0.0.1,URI:kvd-node:*'


def issue(c, file, names=NAMES, ca='ca', starts_in=-3600, usage='serverAuth,clientAuth'):
    """Replaces FILE in one step. All certificates have the same key. Returns the new one as DER."""
    start = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=starts_in)
    openssl('req', '-new', '-key', c.path('all.key'), '-subj', '/CN=all', '-addext', f'subjectAltName={names}',
            '-addext', f'extendedKeyUsage={usage}', '-out', c.path('request'))
    openssl('ca', '-batch', '-notext', '-rand_serial', '-config', c.path('ca.cnf'), '-outdir', c.base,
            '-cert', c.path(f'{ca}.pem'), '-keyfile', c.path(f'{ca}.key'), '-days', '300',
            '-startdate', start.strftime('%y%m%d%H%M%SZ'), '-in', c.path('request'), '-out', c.path('issued.pem'))
    os.replace(c.path('issued.pem'), c.path(file))
    return ssl.PEM_cert_to_DER_cert(pathlib.Path(c.path(file)).read_text())


def shown(c, node='n1', checks_host=True):
    tls = ssl.create_default_context(cafile=c.path('ca.pem'))
    tls.check_hostname = checks_host
    tls.load_cert_chain(c.path('all.pem'), c.path('all.key'))
    with Connection(address_of(c, node, 'redis'), tls) as link:
        return link.socket.getpeercert(binary_form=True)


def has_logged(c, node, event, text):
    return any(f'event={event}' in line and text in line for line in c.log(node).splitlines())


def renew(c):
    good = issue(c, 'n1.pem')
    wait_for('the good certificate', lambda: shown(c) == good, PATIENCE)
    wait_for('approval', lambda: get(c, 'n1', '/ok-to-stop')[0] == 200, PATIENCE)
    return good


def a_certificate_that_cannot_work_is_refused_and_blocks_a_stop(c):
    for flaw, reason in (({'starts_in': 8 * 3600}, 'not valid yet'),
                         ({'ca': 'other'}, 'no CA of ca_file'),
                         ({'names': 'DNS:other.example,URI:kvd-node:*'}, 'lacks 127.0.0.1'),
                         ({'names': 'IP:127.0.0.1,URI:kvd-node:n2'}, 'lacks URI:kvd-node:n1'),
                         ({'usage': 'serverAuth'}, 'does not allow clientAuth')):
        good = renew(c)
        issue(c, 'n1.pem', **flaw)
        for event in 'certificate.refused', 'restart.blocked':
            wait_for(f'{event}: {reason}', lambda: has_logged(c, 'n1', event, reason), PATIENCE)
        equal(shown(c), good)
        wait_for('the stop check', lambda: 'TLS files' in get(c, 'n1', '/ok-to-stop')[1], PATIENCE)
    contains([finding['rule'] for finding in c.json('doctor', codes=(10,))['findings']], 'restart.blocked')


def an_early_certificate_is_taken_once_it_is_valid(c):
    early = issue(c, 'n1.pem', starts_in=5)
    wait_for('the certificate', lambda: shown(c) == early, PATIENCE)
    wait_for('approval', lambda: get(c, 'n1', '/ok-to-stop')[0] == 200, PATIENCE)


def a_flaw_that_the_node_lives_with_does_not_prevent_a_renewal(c):
    names = 'DNS:db.example'  # no peers, and clients that set server_name
    issue(c, 'alone.pem', names)
    c.start('alone', **{**c.tls, 'KVD_TLS_CERT_FILE': c.path('alone.pem')})
    renewed = issue(c, 'alone.pem', names)
    wait_for('the renewal', lambda: shown(c, 'alone', checks_host=False) == renewed, PATIENCE)
    equal('restart.blocked' in c.log('alone'), False)


def check_config_warns_of_a_certificate_that_peers_refuse(c):
    pathlib.Path(c.path('empty.yaml')).touch()
    for ca, warns in ('ca', False), ('other', True):
        issue(c, 'checked.pem', ca=ca)
        variables = {**c.tls, 'KVD_TLS_CERT_FILE': c.path('checked.pem'), 'KVD_NODE_DATA_DIR': c.path('checked')}
        equal('would refuse' in c.run('config', 'check', c.path('empty.yaml'), **variables)[2], warns)


TESTS = [
    a_certificate_that_cannot_work_is_refused_and_blocks_a_stop,
    an_early_certificate_is_taken_once_it_is_valid,
    a_flaw_that_the_node_lives_with_does_not_prevent_a_renewal,
    check_config_warns_of_a_certificate_that_peers_refuse,
]


def main():
    if not shutil.which('openssl'):
        print('1..0 # SKIP openssl is not installed')
        return 0
    with Nodes(*sys.argv[1:3]) as c:
        pathlib.Path(c.path('index')).touch()
        pathlib.Path(c.path('ca.cnf')).write_text(
            f'[ca]\ndefault_ca = ca\ndatabase = {c.path("index")}\nserial = {c.path("serial")}\n'
            'unique_subject = no\ndefault_md = sha256\ncopy_extensions = copy\n'
            'policy = names\n[names]\ncommonName = supplied\n')
        for ca in 'ca', 'other':
            openssl('req', '-x509', *KEY, '-days', '900', *CA, '-keyout', c.path(f'{ca}.key'),
                    '-out', c.path(f'{ca}.pem'))
        openssl('genpkey', '-algorithm', 'EC', '-pkeyopt', 'ec_paramgen_curve:P-256', '-out', c.path('all.key'))
        issue(c, 'all.pem')
        issue(c, 'n1.pem')

        files = {'CA_FILE': c.path('ca.pem'), 'CERT_FILE': c.path('all.pem'), 'KEY_FILE': c.path('all.key')}
        c.environment.update({f'KVCTL_{name}': path for name, path in files.items()})
        c.tls = {f'KVD_TLS_{name}': path for name, path in files.items()}
        c.start('n1', **{**c.tls, 'KVD_TLS_CERT_FILE': c.path('n1.pem')})
        c.form('n1', 'n2', 'n3', **c.tls)
        return run_tests(TESTS, c)


if __name__ == '__main__':
    sys.exit(main())
