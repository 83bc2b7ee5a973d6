# SPDX-License-Identifier: Apache-2.0
"""Creating users, and logging in as them."""

from helpers.certificates import KEY, openssl
from helpers.wire import NOBODY

# A hash takes half a second of a processor, which a busy machine gives out slowly.
HASH_TIMEOUT = '--timeout', '50s'


def password_file(c, name, password=None):
    with open(c.path(name + '.pw'), 'w', encoding='utf-8') as file:
        file.write((password or f'{name} secret') + '\r\n')
    return c.path(name + '.pw')


def login(c, name):
    return {'KVCTL_USER': name, 'KVCTL_PASSWORD_FILE': c.path(name + '.pw')}


def add_user(c, name, access=None, bucket='0'):
    c.must('user', 'add', name, '--password-file', password_file(c, name), *HASH_TIMEOUT)
    if access:
        c.must('role', 'add', name)
        c.must('role', 'grant', name, access, '--bucket', bucket, '--prefix', 'a/')
        c.must('user', 'grant', name, name)


def enable(c):
    add_user(c, 'root')
    c.must('user', 'grant', 'root', 'admin')
    c.must('auth', 'enable')
    c.environment.update(login(c, 'root'), KVCTL_TIMEOUT='30s')


def certify_user(c, name, *extra):
    openssl('req', '-x509', *KEY, '-subj', '/CN=ann', '-keyout', c.path(name + '.key'),
            '-out', c.path(name + '.pem'), '-addext', 'basicConstraints=critical,CA:FALSE', *extra)
    return {**NOBODY, 'KVCTL_CERT_FILE': c.path(name + '.pem'), 'KVCTL_KEY_FILE': c.path(name + '.key')}
