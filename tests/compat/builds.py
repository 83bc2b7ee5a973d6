# SPDX-License-Identifier: Apache-2.0
"""The builds that the compatibility tests compare: the last release, and the present tree.

usage: builds.py CACHE      builds the last release from the git history into CACHE; a later run reuses it
"""

import collections
import functools
import os
import shutil
import subprocess
import sys

from helpers.cluster import Cluster, Skipped, run_tests

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

Release = collections.namedtuple('Release', 'version commit level')
# Only the last one counts. tests/stored has the data of the others.
RELEASES = [Release('0.11.0', '9f84f8168cd76e1b9ffdcea83e806c75a5121c60', level=11)]
PATIENCE = 120  # seconds
# No optimization and no static RocksDB, to build quickly. abidiff needs the debug information.
OPTIONS = ['--buildtype=debug', '-Dtests=false', '-Dengine_inside=disabled']
TARGETS = ['server/kvd', 'cli/kvctl', 'client/libkvclient.so.1.0.0']
GIT = ['git', '-c', f'safe.directory={ROOT}', '-C', ROOT]


class Build:
    """Where the programs, the library and its headers are. LEVEL is the feature level of a release."""

    def __init__(self, source, build, level=None):
        self.level = level
        self.source, self.build = os.path.abspath(source), os.path.abspath(build)
        self.kvd = os.path.join(self.build, 'server/kvd')
        self.kvctl = os.path.join(self.build, 'cli/kvctl')
        self.library = os.path.join(self.build, 'client/libkvclient.so.1')
        self.includes = [os.path.join(top, 'client/include') for top in (self.source, self.build)]

    def cluster(self):
        """Three nodes of this build, operated by its kvctl."""
        return Cluster(self.kvctl, self.kvd)


def release_in(cache, release):
    source = os.path.join(cache, release.commit)
    return Build(source, os.path.join(source, 'build'), release.level)


def missing_history(commit):
    """Why COMMIT cannot be built here, or None. A complete history without it is an error."""
    if not os.path.exists(os.path.join(ROOT, '.git')):
        return 'this tree has no git history'
    if subprocess.run([*GIT, 'cat-file', '-e', commit + '^{commit}'], capture_output=True).returncode == 0:
        return None
    if subprocess.check_output([*GIT, 'rev-parse', '--is-shallow-repository']).strip() == b'true':
        return f'this shallow clone lacks commit {commit[:7]}; run git fetch --unshallow'
    sys.exit(f'the git history lacks the released commit {commit}; if it was rewritten, update RELEASES')


def compiler():
    """The release was built with unions zeroed whole, as this tree is. gcc 15 and later need a flag for that."""
    command = os.environ.get('CC', 'cc')
    flagged = f'{command} -fzero-init-padding-bits=unions'
    probe = subprocess.run([*flagged.split(), '-fsyntax-only', '-xc', os.devnull], capture_output=True)
    return flagged if probe.returncode == 0 else command


def compile_tree(tree, options, targets):
    if not os.path.exists(os.path.join(tree.build, 'build.ninja')):
        shutil.rmtree(tree.build, ignore_errors=True)
        subprocess.run(['meson', 'setup', tree.build, tree.source, *options], check=True,
                       env={**os.environ, 'CC': compiler()})
    subprocess.run(['ninja', '-C', tree.build, *targets], check=True)


def build_release(cache, release, options=OPTIONS, targets=TARGETS):
    old = release_in(cache, release)
    if not os.path.exists(old.source):
        partial = old.source + '.partial'
        shutil.rmtree(partial, ignore_errors=True)
        os.makedirs(partial)
        archive = subprocess.check_output([*GIT, 'archive', release.commit])
        subprocess.run(['tar', '-x', '-C', partial], input=archive, check=True)
        os.rename(partial, old.source)
    compile_tree(old, options, targets)


def against_the_release(test):
    """TEST as a function without arguments."""
    @functools.wraps(test)
    def bound():
        why = missing_history(RELEASES[-1].commit)
        if why:
            raise Skipped(why)
        return test(release_in(sys.argv[1], RELEASES[-1]), Build(ROOT, sys.argv[2]))
    return bound


def run(tests):
    """The main function of a test program, whose arguments are CACHE BUILD."""
    return run_tests([against_the_release(test) for test in tests])


if __name__ == '__main__':
    if not missing_history(RELEASES[-1].commit):
        build_release(sys.argv[1], RELEASES[-1])
