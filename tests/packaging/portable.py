# SPDX-License-Identifier: Apache-2.0
"""The portable tarball, in roots that have nothing but a glibc and a shell.

usage: portable.py FOLDER ROOT...      (as root; TAP on stdout)

FOLDER has the tarball. Each ROOT is a tree with a glibc, which is copied. A copy has its trusted
certificates where Red Hat keeps them. Everything ends with this program's namespaces.
"""

import os
import pathlib
import shutil
import ssl
import subprocess
import sys

from helpers.certificates import CA, KEY, certify, openssl
from helpers.cluster import contains, equal, run_tests
from helpers.resp import Connection
from helpers.s3_server import S3Server
from packages import missing, must
from blocks import ALONE, read_blocks

SOURCE = pathlib.Path(__file__).resolve().parents[2]
HOME = '/srv/any/folder'


class Root:
    def __init__(self, tarball, source, number):
        self.top = pathlib.Path(f'/mnt/{number}')
        must('cp', '-a', source, self.top)
        self.tree = self.top / HOME[1:]
        for folder in 'proc', 'dev', 'tmp', 'work', 'shell', 'etc/pki/tls/certs', HOME[1:]:
            (self.top / folder).mkdir(parents=True, exist_ok=True)
        must('tar', '-xf', tarball, '--strip-components=1', '-C', self.tree)
        shutil.copy(shutil.which('busybox'), self.top / 'shell')
        must('chroot', self.top, '/shell/busybox', '--install', '/shell')
        must('mount', '-t', 'proc', 'proc', self.top / 'proc')
        must('mount', '--bind', '/dev', self.top / 'dev')
        shutil.rmtree(self.top / 'etc/ssl', ignore_errors=True)
        self.environment = {'PATH': f'{HOME}/bin:/shell', 'HOME': '/work'}

    def path(self, name):
        return str(self.top / 'work' / name)

    def read(self, name):
        return pathlib.Path(self.path(name)).read_text().split()[0]

    def sh(self, script, **more):
        words = [shutil.which('chroot'), self.top, '/shell/sh', '-ec', 'cd /work\n' + script]
        done = subprocess.run(words, env={**self.environment, **more}, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True)
        if done.returncode != 0:
            raise AssertionError(f'{script} failed in {self.top}:\n{done.stdout}{done.stderr}')
        return done.stdout


def the_first_cluster_of_the_readme_runs(roots):
    block = next(block for block in read_blocks(str(SOURCE / 'README.md')) if 'kvctl dev up' in block.text)
    lines = [line for line in block.text.splitlines()
             if line.startswith(('kvctl', 'export')) and 'bucket redis' not in line]
    for root in roots:
        contains(root.sh('\n'.join(lines)), '3 of 3 nodes up')
        root.environment['KVCTL_ENDPOINTS'] = root.read('kv/endpoints')


def a_script_runs(roots):
    for root in roots:
        host, port = root.read('kv/redis').rsplit(':', 1)
        with Connection((host, int(port))) as r:
            equal(r('EVAL', "return cjson.encode({bit.bor(redis.call('INCR', KEYS[1]), 2)})", 1, 'n'), b'[3]')


def a_c_program_is_built_with_the_moved_pc_file(roots):
    for root in roots:
        flags = must('pkg-config', '--cflags', '--libs', root.tree / 'lib/pkgconfig/kvclient.pc').split()
        must('cc', SOURCE / 'docs/examples/hello.c', '-o', root.path('hello'), *flags)
        (root.top / 'mnt').mkdir(exist_ok=True)
        # The program names the library's folder as it is seen from outside.
        (root.top / 'mnt' / root.top.name).symlink_to('/')
        contains(root.sh('./hello $KVCTL_ENDPOINTS'), 'strong read: world')


def the_library_brings_only_its_own_symbols_into_a_program(roots):
    library = roots[0].tree / 'lib/libkvclient.so'
    names = must('nm', '-D', '--defined-only', '--format=just-symbols', library).split()
    equal([name for name in names if not name.startswith(('kv_', 'KVCLIENT_'))], [])
    needed = [line.split()[1] for line in must('objdump', '-p', library).splitlines() if 'NEEDED' in line]
    equal([name for name in needed if not name.startswith(('libc.so', 'libm.so', 'ld-linux'))], [])


def cmake_builds_a_program_that_has_its_own_libevent(roots):
    root = roots[0]
    pathlib.Path(root.path('CMakeLists.txt')).write_text(
        'cmake_minimum_required(VERSION 4.4)\nproject(app C)\nfind_package(kvclient REQUIRED)\n'
        f'add_executable(service {SOURCE}/docs/examples/service.c)\n'
        'target_link_libraries(service kvclient::kvclient event)\n')
    must('cmake', '-G', 'Ninja', '-S', root.path(''), '-B', root.path('out'), f'-DCMAKE_PREFIX_PATH={root.tree}')
    must('cmake', '--build', root.path('out'))
    done = subprocess.run([root.path('out/service'), root.environment['KVCTL_ENDPOINTS'], 'none', '0'],
                          capture_output=True, text=True, timeout=60)
    contains(done.stderr, 'there is no bucket "none"')


def a_backup_is_taken_and_verified(roots):
    for root in roots:
        root.sh('kvctl backup create first; kvctl backup verify kv/n*/data/backups/first')


def s3_finds_the_certificates_of_the_system(roots):
    for root in roots:
        openssl('req', '-x509', *KEY, '-days', '900', *CA, '-keyout', root.path('ca.key'),
                '-out', root.path('ca.pem'))
        certify(root, 400)
        shutil.copy(root.path('ca.pem'), root.top / 'etc/pki/tls/certs/ca-bundle.crt')
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(root.path('all.pem'), root.path('all.key'))
        with S3Server() as s3:
            s3.socket = context.wrap_socket(s3.socket, server_side=True)
            root.sh('kvctl archive run s3://backups/kvd --once',
                    **{**s3.environment, 'AWS_ENDPOINT_URL': f'https://127.0.0.1:{s3.server_port}'})
            equal(any('/marks/' in name for name in s3.objects), True)
        root.sh('kvctl dev down --dir kv')
        del root.environment['KVCTL_ENDPOINTS']


def tls_finds_them_too(roots):
    for root in roots:
        own = '--cert-file /work/all.pem --key-file /work/all.key'
        root.sh(f'kvctl dev up 1 --dir tls --partitions 16 --ca-file /work/ca.pem {own}')
        put = f'kvctl put k v -e {root.read("tls/endpoints")} --timeout 2s {own}'
        root.sh(put)
        fedora = '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem'
        root.sh(f'mkdir -p {os.path.dirname(fedora)}; mv /etc/pki/tls/certs/ca-bundle.crt {fedora}; {put}')
        contains(root.sh(f'rm {fedora}; ! {put} 2>&1'), 'certificate')
        root.sh('kvctl dev down --dir tls')


def each_bundled_library_has_its_version_and_licence(roots):
    tree = roots[0].tree
    rows = [line.split('\t') for line in (tree / 'share/licenses/BUNDLED.tsv').read_text().splitlines()[1:]]
    equal({row[0] for row in rows if '.so' in row[0]}, {path.name for path in (tree / 'lib/kvd').iterdir()})
    equal([row for row in rows if not any((tree / 'share/licenses' / row[1].split()[0]).iterdir())], [])


TESTS = [the_first_cluster_of_the_readme_runs, a_script_runs, a_c_program_is_built_with_the_moved_pc_file,
         the_library_brings_only_its_own_symbols_into_a_program, cmake_builds_a_program_that_has_its_own_libevent,
         a_backup_is_taken_and_verified, s3_finds_the_certificates_of_the_system, tls_finds_them_too,
         each_bundled_library_has_its_version_and_licence]


def main(folder, *sources):
    if os.getpid() != 1:
        if missing():
            print(f'1..1\nok 1 - portable # SKIP {missing()}')
            return 0
        os.execvp('unshare', ['unshare', *ALONE, sys.executable, '-B', *sys.argv])
    tarball = next(pathlib.Path(folder).glob('kvd-*.tar.gz'))
    must('sha256sum', '--check', f'{tarball}.sha256', cwd=folder)
    must('mount', '-t', 'tmpfs', '-o', 'mode=0755', 'kvd-test', '/mnt')
    must('ip', 'link', 'set', 'lo', 'up')
    return run_tests(TESTS, [Root(tarball, source, number) for number, source in enumerate(sources)])


if __name__ == '__main__':
    sys.exit(main(*map(os.path.abspath, sys.argv[1:])))
