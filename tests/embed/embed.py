# SPDX-License-Identifier: Apache-2.0
"""Build against libkvclient in each way in docs/guide/client-api.md, from a git URL outside the checkout.

The build files of the consuming projects are the page's own examples. The URL names a temporary repository with a
copy of the working tree, so uncommitted changes are tested too.

usage: embed.py ROOT      (TAP on stdout)
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

SERVER_LIBRARIES = 'rocksdb|jemalloc|libevent_extra|cmocka|nghttp2'
KVCTL_LIBRARIES = 'yaml|jansson|csv|smartcols|libedit'
UNOPTIMISED = ['--buildtype=debug', '-Dc_args=-g0']
# Valid as C and as C++. It calls into both headers, so a missing extern "C" fails to link. It opens no connection.
PROGRAM = '''#include <stdio.h>
#include <kv/admin.h>
#include <kv/client.h>
#include <kv/status.h>

int main(void)
{
    struct kv_options options = KV_OPTIONS_INIT;
    struct kv_scan_options scan = KV_SCAN_OPTIONS_INIT;
    struct kv_ledger_options ledger = KV_LEDGER_OPTIONS_INIT;
    struct kv_cluster_spec spec = KV_CLUSTER_SPEC_INIT;
    struct kv_config *config = kv_config_new();
    struct kv_client *client = NULL;
    struct kv_outcome outcome;
    puts(kv_status_name(kv_open(config, &client, &outcome.error)));
    kv_config_free(config);
    kv_plan_free(NULL);
    return !(options.size && scan.size && ledger.size && spec.size);
}
'''


class Failure(Exception):
    pass


def expect(condition, message):
    if not condition:
        raise Failure(message)


def run(*command, cwd=None, **variables):
    done = subprocess.run([str(word) for word in command], cwd=cwd, env={**os.environ, **variables}, check=False,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    expect(done.returncode == 0, f'{command} exited with {done.returncode}:\n{done.stdout}')
    return done.stdout


def expect_program_works(path, **variables):
    output = run(path, **variables)
    expect(output == 'INVALID\n', f'kv_open without endpoints should return INVALID; {path} printed {output!r}')


def expect_unused(libraries, build, setup_output):
    """The libraries are installed here, so check that the build neither looks for them nor links them."""
    lookups = [line for line in setup_output.splitlines() if re.search('dependency|library', line, re.I)]
    links = [line for line in (build / 'build.ninja').read_text().splitlines() if 'LINK_ARGS =' in line]
    expect(lookups and links, 'found no dependency lookups or no link commands')
    used = [line for line in lookups + links if re.search(libraries, line, re.I)]
    expect(not used, 'the build uses a library that it should not need:\n' + '\n'.join(used))


class Embedding:
    def __init__(self, root, work):
        self.root, self.work = root, work
        self.url = (work / 'origin').as_uri()
        self.prefix = work / 'prefix'

    def publish(self):
        origin = self.work / 'origin'
        listed = run('git', '-c', f'safe.directory={self.root}', 'ls-files', '-zco', '--exclude-standard',
                     cwd=self.root)
        for name in listed.split('\0'):
            if (self.root / name).is_file():
                (origin / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(self.root / name, origin / name)
        run('git', 'init', '-q', '-b', 'main', cwd=origin)
        run('git', 'add', '.', cwd=origin)
        run('git', '-c', 'user.name=test', '-c', 'user.email=test@example.invalid', 'commit', '-qm', 'snapshot',
            cwd=origin)

    def project(self, name, *files):
        """Create a project from the blocks of the page that are fenced as "text FILE"."""
        page = (self.root / 'docs/guide/client-api.md').read_text()
        directory = self.work / name
        for file in files:
            block = re.search(rf'^```text {re.escape(file)}\n(.*?)^```', page, re.M | re.S)
            expect(block, f'docs/guide/client-api.md has no example of {file}')
            (directory / file).parent.mkdir(parents=True, exist_ok=True)
            (directory / file).write_text(block[1].replace('KVD_GIT_URL', self.url))
        (directory / 'app.c').write_text(PROGRAM)
        return directory

    def client_only_install(self):
        source, build = self.work / 'clone', self.work / 'clone/build'
        run('git', 'clone', '-q', self.url, source)
        output = run('meson', 'setup', build, source, '-Dserver=false', f'--prefix={self.prefix}', '--libdir=lib',
                     *UNOPTIMISED)
        run('meson', 'install', '-C', build)
        expect_unused(SERVER_LIBRARIES, build, output)
        programs = os.listdir(self.prefix / 'bin')
        expect(programs == ['kvctl'], f'installed programs: {programs}')
        expect(not list(self.prefix.rglob('kvd.*')), 'files of the server are installed')
        expect('kvctl' in run(self.prefix / 'bin/kvctl', '--version'), 'kvctl does not print its version')

    def pkg_config_from_c_and_cxx(self):
        library = str(self.prefix / 'lib')
        flags = run('pkg-config', '--cflags', '--libs', 'kvclient', PKG_CONFIG_PATH=library + '/pkgconfig').split()
        for standard in 'c99', 'c23', 'c++11', 'c++23':
            compiler, name = ('c++', 'app.cc') if '++' in standard else ('cc', 'app.c')
            (self.work / name).write_text(PROGRAM)
            run(compiler, f'-std={standard}', '-Wall', '-Wextra', '-Wpedantic', '-Werror', name, *flags,
                '-o', 'app', cwd=self.work)
            expect_program_works(self.work / 'app', LD_LIBRARY_PATH=library)

    def event_loop_example_links_as_printed(self):
        command = re.search(r'^cc event_loop\.c .*', (self.root / 'docs/guide/client-api.md').read_text(), re.M)
        expect(command, 'docs/guide/client-api.md has no command that builds event_loop.c')
        shutil.copy(self.root / 'docs/examples/event_loop.c', self.work)
        run('sh', '-c', command[0], cwd=self.work, PKG_CONFIG_PATH=str(self.prefix / 'lib/pkgconfig'))

    def cmake_find_package(self):
        project = self.project('cmake', 'CMakeLists.txt')
        moved = self.prefix.rename(self.work / 'moved')
        try:
            run('cmake', '-G', 'Ninja', '-B', 'build', f'-DCMAKE_PREFIX_PATH={moved}', cwd=project)
            cache = (project / 'build/CMakeCache.txt').read_text()
            expect(f'kvclient_DIR:PATH={moved}/' in cache, 'CMake found another installation')
            run('cmake', '--build', 'build', cwd=project)
            expect_program_works(project / 'build/app')
        finally:
            moved.rename(self.prefix)

    def every_function_has_a_manual_page(self):
        for name in re.findall(r'\b(kv_\w+);', (self.root / 'client/libkvclient.map').read_text()):
            expect(f'{name}(' in (self.prefix / f'share/man/man3/{name}.3').read_text(), f'man {name} lacks it')

    def static_library_has_only_public_symbols(self):
        build, prefix = self.work / 'clone/build', self.work / 'static'
        run('meson', 'configure', build, '--default-library=static', f'--prefix={prefix}')
        run('meson', 'install', '-C', build)
        names = run('nm', '-g', '--defined-only', '--format=just-symbols', prefix / 'lib/libkvclient.a').split()
        public = re.findall(r'\b(kv_\w+);', (self.root / 'client/libkvclient.map').read_text())
        expect(set(names) == set(public), f'wrong symbols: {set(names) ^ set(public)}')
        project = self.project('static-app', 'CMakeLists.txt')
        run('sh', '-c', 'cc app.c $(pkg-config --cflags --libs kvclient) -o app', cwd=project,
            PKG_CONFIG_PATH=str(prefix / 'lib/pkgconfig'))
        expect_program_works(project / 'app')
        run('cmake', '-G', 'Ninja', '-B', 'build', f'-DCMAKE_PREFIX_PATH={prefix}', cwd=project)
        run('cmake', '--build', 'build', cwd=project)
        expect_program_works(project / 'build/app')

    def meson_subproject(self):
        project = self.project('meson', 'meson.build', 'subprojects/kvd.wrap')
        output = run('meson', 'setup', 'build', '--force-fallback-for=kvd', *UNOPTIMISED, cwd=project)
        run('ninja', '-C', 'build', cwd=project)
        expect_unused(f'{SERVER_LIBRARIES}|{KVCTL_LIBRARIES}', project / 'build', output)
        expect_program_works(project / 'build/app')
        run('meson', 'configure', 'build', '-Ddefault_library=static', '-Dkvd:default_library=static', cwd=project)
        run('ninja', '-C', 'build', cwd=project)
        expect('libkvclient' not in run('ldd', project / 'build/app'), 'the program loads the shared library')
        expect_program_works(project / 'build/app')


def main(root):
    if not (root / '.git').exists():
        print('1..0 # SKIP not a git checkout')
        return 0
    failed = False
    with tempfile.TemporaryDirectory(prefix='kvd-embed-') as work:
        for name in [name for name in os.environ if name.startswith(('GIT_', 'KVCTL_', 'KVD_', 'DESTDIR'))]:
            del os.environ[name]
        # With the temporary directory out of its keys, ccache reuses the objects of earlier runs.
        os.environ.update(CCACHE_BASEDIR=work, CCACHE_NOHASHDIR='1', GIT_CONFIG_GLOBAL=os.devnull)
        embedding = Embedding(root, Path(work))
        embedding.publish()
        cases = (embedding.client_only_install, embedding.pkg_config_from_c_and_cxx, embedding.cmake_find_package,
                 embedding.event_loop_example_links_as_printed, embedding.every_function_has_a_manual_page,
                 embedding.static_library_has_only_public_symbols, embedding.meson_subproject)
        print(f'1..{len(cases)}')
        for number, case in enumerate(cases, 1):
            try:
                case()
                print(f'ok {number} - {case.__name__}', flush=True)
            except (Failure, OSError) as error:
                failed = True
                print(f'not ok {number} - {case.__name__}')
                print('\n'.join('# ' + line for line in str(error).splitlines()[-60:]), flush=True)
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main(Path(sys.argv[1]).resolve()))
