# SPDX-License-Identifier: Apache-2.0
"""A rolling upgrade as an operator sees it, by kvctl upgrade: with the nodes of the next release (tests/cluster/release_next.c).

usage: upgrade.py KVCTL KVD KVD_NEXT
"""

import os
import shutil
import sys

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for

NEXT = os.path.abspath(sys.argv[3])
THIS_LEVEL = 13  # LEVEL_HIGHEST in base/feature.h
NEXT_LEVEL = THIS_LEVEL + 1


def start_next(ctl, node):
    if not os.path.exists(copy := ctl.path(os.path.basename(NEXT))):  # installed with its kvd-script
        shutil.copy(NEXT, copy)
        shutil.copy(sys.argv[2] + '-script', ctl.base)
    code, _, talk = ctl.run('dev', 'start', node, '--dir', ctl.dir, KVD=copy)
    equal((code, talk if code else ''), (0, ''))


def upgrade(ctl, node):
    ctl.kill(node)
    start_next(ctl, node)


def state(ctl):
    status = ctl.json('upgrade', 'status')
    return status['state'], status['feature_level'], [n.get('feature_level') for n in status['nodes']]


def wait_for_state(ctl, expected):
    wait_for(f'the state is {expected}', lambda: state(ctl) == expected)


def nodes_of_two_releases_serve_and_nothing_new_is_used(ctl):
    ctl.must('put', 'before', 'value', '-c', 'strong')
    equal(state(ctl), ('final', THIS_LEVEL, [THIS_LEVEL] * 3))
    upgrade(ctl, 'n1')
    wait_for_state(ctl, ('rolling', THIS_LEVEL, [NEXT_LEVEL, THIS_LEVEL, THIS_LEVEL]))
    contains(ctl.must('upgrade', 'status').decode(), 'only some nodes support a higher feature level')
    found = {f['rule']: f['what'] for f in ctl.json('doctor')['findings']}
    contains(found['versions.mixed'], 'n1 runs version next, but n2 runs version ')
    code, out, _ = ctl.run('upgrade', 'finalize', '--plan')
    equal((code, 'nothing: only some nodes support a higher feature level' in out.decode()), (11, True))
    code, _, talk = ctl.run('upgrade', 'finalize')
    equal(code, 11)
    contains(talk, 'upgrade every node first')
    equal(ctl.must('get', 'before', '-c', 'strong'), b'value')


def a_node_may_go_back_before_the_end(ctl):
    ctl.kill('n1')
    ctl.start('n1')
    wait_for_state(ctl, ('final', THIS_LEVEL, [THIS_LEVEL] * 3))
    equal(ctl.must('get', 'before', '-c', 'strong'), b'value')


def the_end_is_said_by_an_operator_and_is_for_ever(ctl):
    for node in 'n1', 'n2', 'n3':
        upgrade(ctl, node)
    wait_for_state(ctl, ('ready', THIS_LEVEL, [NEXT_LEVEL] * 3))
    contains(ctl.must('upgrade', 'status').decode(), 'kvctl upgrade finalize')
    contains(ctl.must('upgrade', 'finalize', '--plan').decode(), f'would raise the feature level from {THIS_LEVEL} to {NEXT_LEVEL};')
    contains(ctl.must('upgrade', 'status').decode(), 'kvctl upgrade finalize')  # nothing was done
    ctl.must('upgrade', 'finalize')
    wait_for_state(ctl, ('final', NEXT_LEVEL, [NEXT_LEVEL] * 3))
    contains(ctl.must('upgrade', 'finalize', '--plan').decode(), 'nothing: the cluster uses the highest feature level')
    ctl.kill('n3')
    code, _, talk = ctl.run('dev', 'start', 'n3', '--dir', ctl.dir)
    equal(code != 0, True)
    contains(talk, f'finalized at feature level {NEXT_LEVEL}')
    start_next(ctl, 'n3')
    wait_for_state(ctl, ('final', NEXT_LEVEL, [NEXT_LEVEL] * 3))
    equal(ctl.must('get', 'before', '-c', 'strong'), b'value')


def main():
    with Cluster(sys.argv[1], sys.argv[2]) as ctl:
        return run_tests([nodes_of_two_releases_serve_and_nothing_new_is_used, a_node_may_go_back_before_the_end,
                          the_end_is_said_by_an_operator_and_is_for_ever], ctl)


if __name__ == '__main__':
    sys.exit(main())
