# SPDX-License-Identifier: Apache-2.0
"""Runs the cost gate (bench/cost.py) on the last release and the present tree.

usage: costs.py --prepare CACHE     builds both into CACHE, with one compiler and the same options
       costs.py CACHE TOOLS         TOOLS is a build directory with kvctl and the programs of bench/cost
"""

import os
import subprocess
import sys

import builds

LAST = builds.RELEASES[-1]
OPTIONS = ['-Dtests=false', '-Dc_args=-g1']
TARGETS = ['server/kvd', 'client/libkvclient.so.1.0.0']


def present_in(cache):
    return builds.Build(builds.ROOT, os.path.join(cache, 'present'))


def prepare(cache):
    os.makedirs(os.path.join(cache, 'meson-logs'), exist_ok=True)
    if not builds.missing_history(LAST.commit):
        builds.build_release(cache, LAST, OPTIONS, TARGETS)
        builds.compile_tree(present_in(cache), OPTIONS, TARGETS)


def compare(cache, tools):
    why = builds.missing_history(LAST.commit)
    if why:
        print(f'1..1\nok 1 - costs # SKIP {why}')
        return 0

    bench = os.path.join(builds.ROOT, 'bench')
    return subprocess.call([sys.executable, '-B', f'{bench}/cost.py', '--limits', f'{bench}/cost/limits.txt', tools,
                            builds.release_in(cache, LAST).build, present_in(cache).build])


if __name__ == '__main__':
    sys.exit(prepare(sys.argv[2]) if sys.argv[1] == '--prepare' else compare(*sys.argv[1:]))
