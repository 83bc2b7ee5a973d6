# SPDX-License-Identifier: Apache-2.0
"""Released clients work in a cluster with regions, and released nodes refuse the quorums local and each clearly.

usage: local_quorums.py CACHE BUILD
"""

import subprocess
import sys

import builds
from builds import PATIENCE
from helpers.cluster import contains, equal, wait_for
from helpers.nodes import Nodes

REGIONS = {'n1': 'east', 'n2': 'east', 'n3': 'east', 'n4': 'west', 'n5': 'west', 'n6': 'west'}
LOCAL, EACH = ('--bucket', '2'), ('--bucket', '3')
ADVICE = 'kvctl upgrade finalize'


def released(old, c, *words):
    """The exit code and all that it prints."""
    done = subprocess.run([old.kvctl, *words, '--timeout', '10s'], env=c.environment, text=True, timeout=PATIENCE,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    return done.returncode, done.stdout


def the_released_kvctl_works_with_regions_and_gets_their_defaults(old, new):
    with Nodes(new.kvctl, new.kvd) as c:
        def must(*words):
            code, text = released(old, c, *words)
            equal((words, code, text), (words, 0, text))
            return text

        def fails_for(region, *words):
            wait_for(f'{words} to need {region}',
                     lambda: f'region {region} has no majority' in released(old, c, *words)[1], PATIENCE)

        for node, region in REGIONS.items():
            c.start(node, KVD_NODE_REGION=region, KVD_SHARDS='1')
        c.form(*REGIONS)
        c.retry('bucket', 'create', 'local', '--number', LOCAL[1], '--acks', 'local', '--replies', 'local')
        c.retry('bucket', 'create', 'each', '--number', EACH[1], '--acks', 'each')

        must('put', 'strong', 'v', '-c', 'strong')
        equal(must('get', 'strong', '-c', 'strong').strip(), 'v')
        contains(must('node', 'ls'), 'n6')
        if old.level < builds.CATALOG_LEVEL:
            return

        contains(must('scan', '-c', 'strong'), 'strong')
        contains(must('bucket', 'ls'), 'local')
        must('put', 'k', 'v', *EACH)

        for node in 'n4', 'n5', 'n6':
            c.kill(node)
        fails_for('west', 'put', 'k', 'v', *EACH)
        wait_for('a local write', lambda: must('put', 'k', 'local', *LOCAL), PATIENCE)
        equal(must('get', 'k', *LOCAL).strip(), 'local')

        for node in 'n2', 'n3':
            c.kill(node)
        fails_for('east', 'put', 'k', 'v', *LOCAL)
        fails_for('east', 'get', 'k', *LOCAL)
        must('put', 'k', 'v', *LOCAL, '-c', 'eventual', '--acks', '1')


@builds.at_levels(10, below=11)
def released_nodes_and_an_unfinalized_cluster_refuse(old, new):
    def assert_refusals():
        for words in (['put', 'k', 'v', '--acks', 'local'], ['put', 'k', 'v', '--acks', 'each'],
                      ['get', 'k', '--replies', 'local'], ['bucket', 'create', 'b', '--acks', 'local']):
            contains(ctl.run(*words, '--timeout', '10s')[2], ADVICE)
        ctl.must('put', 'k', 'v', '--region', 'east', '--timeout', '10s')

    with old.cluster(new.kvctl) as ctl:
        assert_refusals()
        for node in 'n1', 'n2', 'n3':
            builds.restart(ctl, node, new)
        assert_refusals()


if __name__ == '__main__':
    sys.exit(builds.run([the_released_kvctl_works_with_regions_and_gets_their_defaults,
                         released_nodes_and_an_unfinalized_cluster_refuse]))
