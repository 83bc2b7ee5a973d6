# SPDX-License-Identifier: Apache-2.0
"""A cluster of real kvd processes for tests, run through kvctl dev, and the test driver: TAP on stdout, one line a test."""

import ctypes
import fcntl
import fnmatch
import functools
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import traceback


# The caller's settings for kvctl and kvd reach no test that imports this file, nor the programs that it starts.
for variable in [name for name in os.environ if name.startswith(('KVCTL_', 'KVD_'))]:
    del os.environ[variable]

# The phase shards sets the number for every node whose test needs no particular one.
SEVERAL_SHARDS = os.environ.get('KV_TEST_SHARDS', '2')
if 'KV_TEST_SHARDS' in os.environ:
    os.environ['KVD_SHARDS'] = SEVERAL_SHARDS

CLONE_NEWNET, SIOCSIFFLAGS, IFF_UP = 0x40000000, 0x8914, 1
POLL_PAUSE_MAX = 0.05  # seconds


def stretched(seconds):
    """An upper bound on time, times KV_TEST_TIME_SCALE, which allows for a busy machine or a sanitizer."""
    return seconds * int(os.environ.get('KV_TEST_TIME_SCALE', '1'))


@functools.cache
def own_network():
    """
    A network of its own, where that may be had: a node that comes back finds its ports free, whatever runs beside this program. To be
    called before anything that listens is made; later calls change nothing.
    """
    if ctypes.CDLL(None).unshare(CLONE_NEWNET) == 0:
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as door:
            fcntl.ioctl(door, SIOCSIFFLAGS, struct.pack('16sh14x', b'lo', IFF_UP))


# With these, kvctl load reads any TSV export.
TSV_EXPORT = tuple('--format tsv --header no --quotes no --escapes yes --ttl-column yes --encoding binary'.split())


class Cluster:
    """Three nodes in a temporary directory, stopped and removed on leaving."""

    def __init__(self, kvctl, kvd, nodes=3, partitions=16, regions=None):
        own_network()
        self.kvctl, self.nodes, self.partitions = os.path.abspath(kvctl), nodes, partitions
        self.dev_regions = regions  # such as east=3,west=3, in place of NODES
        self.base = tempfile.mkdtemp(prefix='kvctl-test-')
        self.dir = os.path.join(self.base, 'cluster')
        self.environment = dict(os.environ)
        # What the user of this machine keeps for kvctl is not for tests.
        self.environment.update(KVD=os.path.abspath(kvd), LC_ALL='C.UTF-8', XDG_CONFIG_HOME=self.base, XDG_STATE_HOME=self.base)

    def __enter__(self):
        # Whoever ends a test that takes too long leaves no nodes behind: they are not its children.
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        layout = ['--regions', self.dev_regions] if self.dev_regions else [str(self.nodes)]
        self.must('dev', 'up', *layout, '--dir', self.dir, '--partitions', str(self.partitions))
        self.find_nodes()
        return self

    def __exit__(self, *_):
        self.run('dev', 'down', '--dir', self.dir)
        shutil.rmtree(self.base)

    def run(self, *words, stdin=b'', seconds=60, **variables):
        """Runs kvctl; gives its exit code, output and talk."""
        done = subprocess.run([self.kvctl, *words], input=stdin, env={**self.environment, **variables},
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=stretched(seconds))
        return done.returncode, done.stdout, done.stderr.decode('utf-8', 'replace')

    def must(self, *words, stdin=b'', seconds=60):
        """Its output; an error unless it ends with 0."""
        code, out, talk = self.run(*words, stdin=stdin, seconds=seconds)
        if code != 0:
            raise AssertionError(f'kvctl {" ".join(words)} ended with {code}: {talk}')
        return out

    def json(self, *words, codes=(0,)):
        code, out, talk = self.run(*words, '-o', 'json')
        if code not in codes:
            raise AssertionError(f'kvctl {" ".join(words)} ended with {code}: {talk}')
        return json.loads(out)

    def path(self, name):
        return os.path.join(self.base, name)

    def find_nodes(self):
        """After nodes came or went: where to ask from now on."""
        with open(os.path.join(self.dir, 'endpoints'), encoding='utf-8') as file:
            self.environment['KVCTL_ENDPOINTS'] = file.read().strip()

    def kill(self, node):
        self.must('dev', 'kill', node, '--dir', self.dir)

    def start(self, node):
        self.must('dev', 'start', node, '--dir', self.dir)


class Skipped(Exception):
    """A test that cannot run here, and why."""


def or_skip(open_terminal):
    """What OPEN_TERMINAL gives; a machine without terminals skips the test."""
    try:
        return open_terminal()
    except OSError as why:
        raise Skipped(f'no terminal can be had here: {why}') from why


def wait_for(what, condition, seconds=30):
    """Asks until CONDITION gives something true, which it returns. What cannot be asked yet, or is not told yet, is not true yet."""
    began = time.monotonic()
    while True:
        why = None
        try:
            result = condition()
        except (AssertionError, LookupError, OSError) as failed:
            result, why = None, failed
        if result:
            return result
        waited = time.monotonic() - began
        if waited > stretched(seconds):
            raise AssertionError(f'not within {stretched(seconds)} s: {what}') from why
        # Polling without a pause takes a core from the nodes. This one makes a wait at most a tenth longer.
        threading.Event().wait(min(waited / 10, POLL_PAUSE_MAX))


def pause(pid):
    """Stops a process. The signal stops the thread that takes it first, and that one the others: until all stand, they go on."""
    def stands(thread):
        with open(f'/proc/{pid}/task/{thread}/stat', encoding='utf-8') as file:
            return file.read().rpartition(')')[2].split()[0] == 'T'
    os.kill(pid, signal.SIGSTOP)
    wait_for(f'all threads of {pid} to stand', lambda: all(stands(thread) for thread in os.listdir(f'/proc/{pid}/task')))


def equal(got, expected):
    if got != expected:
        raise AssertionError(f'got {got!r}, expected {expected!r}')


def contains(text, part):
    if part not in text:
        raise AssertionError(f'{part!r} is not in {text!r}')


def run_tests(tests, *arguments):
    """Runs functions whose names are sentences; one that gives a text was skipped, and why. Gives the exit code.

    KV_TEST_FILTER, a pattern with * and ?, runs only the functions whose names match.
    """
    pattern = os.environ.get('KV_TEST_FILTER')
    if pattern:
        tests = [test for test in tests if fnmatch.fnmatchcase(test.__name__, pattern)]
        if not tests:
            sys.exit(f'no test matches KV_TEST_FILTER={pattern}; names have underscores between their words')
    print(f'1..{len(tests)}')
    failures = 0
    for number, test in enumerate(tests, 1):
        name = test.__name__.replace('_', ' ')
        try:
            skipped = test(*arguments)
            print(f'ok {number} - {name}' + (f' # SKIP {skipped}' if skipped else ''), flush=True)
        except Skipped as why:
            print(f'ok {number} - {name} # SKIP {why}', flush=True)
        except Exception:
            failures += 1
            print(f'not ok {number} - {name}', flush=True)
            traceback.print_exc(file=sys.stderr)
    return 1 if failures else 0
