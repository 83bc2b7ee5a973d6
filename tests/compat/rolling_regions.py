# SPDX-License-Identifier: Apache-2.0
"""Two regions roll from the last release to the present build, back, and forth again under load, and lose nothing.

usage: rolling_regions.py CACHE BUILD
"""

import signal
import sys

import builds
from helpers.cluster import Cluster
from roll import Roll, Writer, writing

EAST, WEST = ('n1', 'n2', 'n3'), ('n4', 'n5', 'n6')


class LocalWriter(Writer):
    """One client that stays in its region."""

    def __init__(self, ctl, region, kvctl):
        super().__init__(ctl, region, kvctl)
        self.ctl.environment = {**ctl.environment, 'KVCTL_REGION': region}
        self.levels = [*self.levels, ['--acks', 'local'], ['--acks', 'each']]


def regions_roll_forth_and_back_under_load(old, new):
    with Cluster(old.kvctl, old.kvd, regions='east=3,west=3') as ctl:
        writers = [LocalWriter(ctl, 'east', old.kvctl), LocalWriter(ctl, 'west', new.kvctl)]
        roll = Roll(ctl, writers)
        with writing(writers):
            for build, how in (new, signal.SIGTERM), (old, signal.SIGKILL), (new, signal.SIGTERM):
                for region in WEST, EAST:
                    for node in region:
                        roll.restart(node, how, build)
                    roll.verify()
        print(f'# {sum(writer.rounds for writer in writers)} rounds of writes')


if __name__ == '__main__':
    sys.exit(builds.run([regions_roll_forth_and_back_under_load]))
