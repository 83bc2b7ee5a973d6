# SPDX-License-Identifier: Apache-2.0
"""Certificates, and a cluster that uses TLS."""

import os
import pathlib
import subprocess

from helpers.cluster import Cluster

KEY = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes']
# From 3.13 on, Python rejects a CA without keyUsage.
CA = ['-subj', '/CN=ca', '-addext', 'keyUsage=critical,keyCertSign,cRLSign']


def openssl(*words):
    subprocess.run(['openssl', *words], check=True, capture_output=True)


def certify(c, days):
    """Nodes and kvctl share one, as with kvctl dev."""
    openssl('req', '-x509', '-CA', c.path('ca.pem'), '-CAkey', c.path('ca.key'), *KEY, '-days', str(days),
            '-subj', '/CN=all', '-addext', 'basicConstraints=critical,CA:FALSE',
            '-addext', 'subjectAltName=IP:127.0.0.1,URI:kvd-node:*',
            '-keyout', c.path('all.key'), '-out', c.path('all.pem'))


def backdate(c, name, days):
    """Issues NAME.pem again, as a certificate of many years that has DAYS left."""
    pathlib.Path(c.path('issued')).write_text('')
    pathlib.Path(c.path('ca.cnf')).write_text(
        f'[ca]\ndefault_ca = ca\ndatabase = {c.path("issued")}\nserial = {c.path("serial")}\ndefault_md = sha256\n'
        'copy_extensions = copy\npolicy = names\n[names]\ncommonName = supplied\n')
    openssl('x509', '-x509toreq', '-copy_extensions', 'copy', '-in', c.path(f'{name}.pem'),
            '-key', c.path(f'{name}.key'), '-out', c.path('request'))
    openssl('ca', '-batch', '-notext', '-rand_serial', '-config', c.path('ca.cnf'), '-outdir', c.base,
            '-cert', c.path('ca.pem'), '-keyfile', c.path('ca.key'), '-startdate', '20200101000000Z',
            '-days', str(days), '-in', c.path('request'), '-out', c.path('backdated'))
    os.replace(c.path('backdated'), c.path(f'{name}.pem'))


class Encrypted(Cluster):
    def __enter__(self):
        openssl('req', '-x509', *KEY, '-days', '900', *CA, '-keyout', self.path('ca.key'),
                '-out', self.path('ca.pem'))
        certify(self, 400)
        self.files = {'KVCTL_CA_FILE': self.path('ca.pem'), 'KVCTL_CERT_FILE': self.path('all.pem'),
                      'KVCTL_KEY_FILE': self.path('all.key')}
        self.environment.update(self.files)
        return super().__enter__()
