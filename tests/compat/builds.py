# SPDX-License-Identifier: Apache-2.0
"""The two builds that the compatibility tests compare: the released commit, and the present tree.

usage: builds.py CACHE      builds the release from the git history into CACHE; a later run reuses it
"""

import os
import shutil
import subprocess
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, 'tests', 'cli'))

from cluster import Cluster, Skipped, run_tests  # noqa: E402

RELEASE = 'fe6841b9319cf483b2167f917f9c90746cbe8ce2'
RELEASE_LEVEL = 2
PATIENCE = 120
# No optimization and no static RocksDB, to build quickly. abidiff needs the debug information.
OPTIONS = ['--buildtype=debug', '-Dtests=false', '-Dengine_inside=disabled']
TARGETS = ['server/kvd', 'cli/kvctl', 'client/libkvclient.so.1.0.0']
GIT = ['git', '-c', f'safe.directory={ROOT}', '-C', ROOT]


class Build:
    """Where the programs, the library and its headers are."""

    def __init__(self, source, build):
        self.source, self.build = os.path.abspath(source), os.path.abspath(build)
        self.kvd = os.path.join(self.build, 'server/kvd')
        self.kvctl = os.path.join(self.build, 'cli/kvctl')
        self.library = os.path.join(self.build, 'client/libkvclient.so.1')
        self.includes = [os.path.join(top, 'client/include') for top in (self.source, self.build)]

    def cluster(self, kvctl=None):
        """Three nodes of this build, operated by its own kvctl unless KVCTL is given."""
        return Cluster(kvctl or self.kvctl, self.kvd)


def release_in(cache):
    return Build(os.path.join(cache, RELEASE), os.path.join(cache, RELEASE, 'build'))


def missing_history():
    """Why the release cannot be built here, or None. A complete history without the release is an error."""
    if not os.path.exists(os.path.join(ROOT, '.git')):
        return 'this tree has no git history'
    if subprocess.run([*GIT, 'cat-file', '-e', RELEASE + '^{commit}'], capture_output=True).returncode == 0:
        return None
    if subprocess.check_output([*GIT, 'rev-parse', '--is-shallow-repository']).strip() == b'true':
        return f'this shallow clone lacks commit {RELEASE[:7]}; run git fetch --unshallow'
    sys.exit(f'the git history lacks the released commit {RELEASE}; if it was rewritten, update RELEASE')


def build_release(cache):
    release = release_in(cache)
    if not os.path.exists(release.source):
        partial = release.source + '.partial'
        shutil.rmtree(partial, ignore_errors=True)
        os.makedirs(partial)
        archive = subprocess.check_output([*GIT, 'archive', RELEASE])
        subprocess.run(['tar', '-x', '-C', partial], input=archive, check=True)
        os.rename(partial, release.source)
    if not os.path.exists(os.path.join(release.build, 'build.ninja')):
        shutil.rmtree(release.build, ignore_errors=True)
        subprocess.run(['meson', 'setup', release.build, release.source, *OPTIONS], check=True)
    subprocess.run(['ninja', '-C', release.build, *TARGETS], check=True)


def run(tests):
    """The main function of a test program, whose arguments are CACHE and the present build directory."""
    why = missing_history()
    if why:
        def the_release_can_be_built():
            raise Skipped(why)
        return run_tests([the_release_can_be_built])
    return run_tests(tests, release_in(sys.argv[1]), Build(ROOT, sys.argv[2]))


if __name__ == '__main__' and not missing_history():
    build_release(sys.argv[1])
