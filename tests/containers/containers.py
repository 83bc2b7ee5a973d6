# SPDX-License-Identifier: Apache-2.0
"""The image, the compose file and the Helm chart, without a container engine or a kubelet.

usage: containers.py CACHE [image | manifests | statefulset]...      (as root; TAP on stdout)

CACHE holds what prepare.py left. helm, kube-apiserver and etcd must be on PATH.
"""

import functools
import os
import shutil
import sys
import types

import image
import manifests
import statefulset
from helpers.cluster import Skipped, run_tests
from runtime import SOURCE, Engine, must

sys.path.insert(0, os.path.join(SOURCE, 'tests', 'packaging'))
import packages  # noqa: E402

INSIDE = 'KV_CONTAINER_TEST_INSIDE'
GROUPS = {'image': (image, []), 'manifests': (manifests, ['helm', 'kube-apiserver', 'etcd']),
          'statefulset': (statefulset, ['helm'])}


def prepared(test, module, programs):
    """Skips TEST without its programs, and shows the containers' logs if it fails."""
    @functools.wraps(test)
    def run(w):
        for program in programs:
            if not shutil.which(program):
                raise Skipped(f'{program} is not installed')
        if module is not statefulset or test is module.TESTS[0]:
            w.engine.clear()
        try:
            test(w)
        except Skipped:
            raise
        except Exception:
            print(w.engine.logs(), file=sys.stderr)
            raise
    return run


def main(cache, groups):
    if INSIDE not in os.environ:
        why = packages.missing()
        if why:
            print(f'1..1\nok 1 - containers # SKIP {why}')
            return 0
        # No proxy, and no cluster of the caller's.
        os.execvpe('unshare', ['unshare', '--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc',
                               sys.executable, '-B', *sys.argv],
                   {INSIDE: '1', 'PATH': os.environ['PATH'], 'HOME': '/mnt', 'LC_ALL': 'C.UTF-8'})
    for folder in '/mnt', '/run':
        must('mount', '-t', 'tmpfs', '-o', 'mode=0755', 'kvd-test', folder)
    must('cp', '-a', cache + '/root', cache + '/config.json', '/mnt')  # containers link to these files
    tests = [prepared(test, *GROUPS[group]) for group in groups or GROUPS for test in GROUPS[group][0].TESTS]
    return run_tests(tests, types.SimpleNamespace(engine=Engine('/mnt')))


if __name__ == '__main__':
    sys.exit(main(os.path.abspath(sys.argv[1]), sys.argv[2:]))
