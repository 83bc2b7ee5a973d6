# SPDX-License-Identifier: Apache-2.0
"""Nodes that read one disk work beside the last release that does not, and after a rollback to it.

usage: offers.py CACHE BUILD
"""

import sys

import builds
from helpers.resp import assert_trees_match_records
from helpers.uncached import NODES, Data, uncached


@builds.at_levels(8, below=9)
def reads_are_right_among_mixed_releases_and_after_a_rollback(old, new):
    with uncached(old.cluster(new.kvctl)) as ctl:
        data = Data(ctl)
        for build in new, old, new:
            for node in NODES[:2]:
                builds.restart(ctl, node, build)
                data.change(node)
            data.change('n3')
            data.read(NODES)

        builds.restart(ctl, 'n3', new)
        data.check(NODES)
        data.change('n3')
        builds.restart(ctl, 'n1', old)
        data.change('n1')
        data.read(NODES)

        ctl.kill('n1')
        data.check(NODES[1:])
        ctl.start('n1')
        assert_trees_match_records(ctl, NODES)


if __name__ == '__main__':
    sys.exit(builds.run([reads_are_right_among_mixed_releases_and_after_a_rollback]))
