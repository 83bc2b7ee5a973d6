# SPDX-License-Identifier: Apache-2.0
"""Runs the cost gate (bench/cost.py), or the comparison of programs, on the last release and the present tree.

usage: costs.py --prepare CACHE     builds both into CACHE, with one compiler and the same options
       costs.py CACHE TOOLS         TOOLS is a build directory with kvctl and the programs of bench/cost
       costs.py --compare CACHE TOOLS ARGUMENT...       the arguments are for tests/progress/compare.py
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


def judge(program, *arguments):
    why = builds.missing_history(LAST.commit)
    if why:
        print(f'1..1\nok 1 - costs # SKIP {why}')
        return 0
    return subprocess.call([sys.executable, '-B', os.path.join(builds.ROOT, program), *arguments])


def compare_costs(cache, tools):
    return judge('bench/cost.py', '--limits', os.path.join(builds.ROOT, 'bench/cost/limits.txt'), tools,
                 builds.release_in(cache, LAST).build, present_in(cache).build)


def compare_programs(cache, tools, *arguments):
    return judge('tests/progress/compare.py', tools, builds.release_in(cache, LAST).build, *arguments)


if __name__ == '__main__':
    modes = {'--prepare': prepare, '--compare': compare_programs}
    sys.exit(modes[sys.argv[1]](*sys.argv[2:]) if sys.argv[1] in modes else compare_costs(*sys.argv[1:]))
