# SPDX-License-Identifier: Apache-2.0
"""The builds that the compatibility tests compare: each released commit, and the present tree.

usage: builds.py CACHE      builds the releases from the git history into CACHE; a later run reuses them
"""

import collections
import functools
import os
import shutil
import subprocess
import sys

from helpers.cluster import Cluster, Skipped, equal, run_tests, wait_for

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

Release = collections.namedtuple('Release', 'version commit level')
RELEASES = [Release('0.1.0', 'fe6841b9319cf483b2167f917f9c90746cbe8ce2', level=2),
            Release('0.2.0', '2709c1d06641fbe5b7dfb0a037777e2fd560d3cf', level=3),
            Release('0.3.0', '87e9559e9e4e7fab762ee493cd5e62d2f43f5b92', level=4),
            Release('0.4.0', 'b1e315547369027fd2f478253892e6752b6468d6', level=5),
            Release('0.5.0', 'ec3c46b555a1c1b8ec66519e99ea1c49e4359e8d', level=6),
            Release('0.6.0', '2dd74d9eb4be13ba3374e752ef22328031230d82', level=7),
            Release('0.7.0', '00ba53ae41b69065b64f809f7bfe6cf3d6186b9d', level=8),
            Release('0.8.0', 'd9c8e63b661a2a0719fb6d481faa316b95b50934', level=9),
            Release('0.9.0', '69f6970a89134726238a20c54d948bb95c99ee38', level=10),
            Release('0.10.0', '37783a7320aa399e6db146126ee46bcc25e0aefe', level=11)]
PRESENT_LEVEL = 11
# The feature level that brought the catalog, the key index, transactions and watches.
CATALOG_LEVEL = 3
# The one that brought collections, channels, archives, standbys and the reuse of node indexes.
ARCHIVE_LEVEL = 4
KEYS = int(os.environ.get('KV_COMPAT_KEYS', 2000))  # in the store of expiring.py
PATIENCE = max(120, KEYS // 1000)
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

    def cluster(self, kvctl=None):
        """Three nodes of this build, operated by its own kvctl unless KVCTL is given."""
        return Cluster(kvctl or self.kvctl, self.kvd)


def pid_of(ctl, node):
    with open(os.path.join(ctl.dir, node, 'pid'), encoding='ascii') as file:
        return int(file.read())


def restart(ctl, node, build):
    ctl.kill(node)
    equal(ctl.run('dev', 'start', node, '--dir', ctl.dir, KVD=build.kvd)[0], 0)
    wait_for('a healthy cluster', lambda: ctl.json('status')['state'] == 'healthy', PATIENCE)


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
    """The releases were built with unions zeroed whole, as this tree is. gcc 15 and later need a flag for that."""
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


def at_levels(first=0, below=sys.maxsize):
    """A decorator that restricts a test to the releases of these feature levels."""
    def restrict(test):
        test.applies = lambda release: first <= release.level < below
        return test
    return restrict


with_catalog, before_catalog = at_levels(CATALOG_LEVEL), at_levels(below=CATALOG_LEVEL)
with_archives, before_archives = at_levels(ARCHIVE_LEVEL), at_levels(below=ARCHIVE_LEVEL)


def against(release, test):
    """TEST as a function without arguments, named after RELEASE."""
    @functools.wraps(test)
    def bound():
        why = missing_history(release.commit)
        if why:
            raise Skipped(why)
        return test(release_in(sys.argv[1], release), Build(ROOT, sys.argv[2]))
    bound.__name__ = f'{release.version}: {test.__name__}'
    return bound


def run(tests):
    """The main function of a test program. Arguments: CACHE BUILD [TEXT], where TEXT picks tests by name.

    With the one argument --releases, it prints the versions that it has tests for.
    """
    pairs = [(release, test) for release in RELEASES for test in tests
             if not hasattr(test, 'applies') or test.applies(release)]
    if sys.argv[1:] == ['--releases']:
        print(*dict.fromkeys(release.version for release, _ in pairs))
        return 0

    bound = [against(release, test) for release, test in pairs]
    return run_tests([test for test in bound if ''.join(sys.argv[3:]) in test.__name__])


if __name__ == '__main__':
    for each in RELEASES:
        if not missing_history(each.commit):
            build_release(sys.argv[1], each)
