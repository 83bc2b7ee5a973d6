# SPDX-License-Identifier: Apache-2.0
"""Input and messages of kvctl that are easy to get wrong: address lists, singular nouns, advice after a refusal.

usage: messages.py KVCTL KVD
"""

import contextlib
import os
import re
import shutil
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for


def talk_of(ctl, *words):
    code, out, talk = ctl.run(*words)
    if code != 0:
        raise AssertionError(f'kvctl {" ".join(words)} exited with {code}: {talk}')
    return out.decode() + talk


def start_empty_node(stack, ctl, name):
    """Starts a node that is in no cluster, and returns its addresses."""
    data, config = ctl.path(name), ctl.path(f'{name}.yaml')
    with open(config, 'w', encoding='utf-8') as file:
        file.write(f'node: {{name: {name}, data_dir: "{data}"}}\n'
                   'listen: {client: "127.0.0.1:0", peer: "127.0.0.1:0", http: "127.0.0.1:0"}\n')
    node = stack.enter_context(subprocess.Popen([ctl.environment['KVD'], '--config', config],
                                                stderr=subprocess.DEVNULL))
    stack.callback(node.kill)
    path = os.path.join(data, 'addresses')
    wait_for(f'{name} listens', lambda: os.path.exists(path))
    with open(path, encoding='utf-8') as file:
        return dict(line.strip().split('=') for line in file)


def cluster_init_gives_the_name_that_kvctl_expects(kvctl, kvd):
    ctl = Cluster(kvctl, kvd)
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, ctl.base)
        node = start_empty_node(stack, ctl, 'a')
        there = ['-e', node['client'], '--cluster', 'prod']

        ctl.must('cluster', 'init', node['peer'], '--partitions', '16', *there)
        equal([row['name'] for row in ctl.json('node', 'ls', *there)], ['a'])


def cluster_init_accepts_commas(kvctl, kvd):
    ctl = Cluster(kvctl, kvd)
    with contextlib.ExitStack() as stack:
        stack.callback(shutil.rmtree, ctl.base)
        a, b, c = (start_empty_node(stack, ctl, name) for name in 'abc')
        for words, says in [([], 'the peer address of each node'), ([','], 'the peer address of each node'),
                            ([f'{a["peer"]},{b["peer"]}', '--replicas', '3'], 'you listed 2'),
                            ([','.join([a['peer']] * 257)], 'at most 256 nodes')]:
            code, _, talk = ctl.run('cluster', 'init', *words, '-e', a['client'])
            equal(code, 2)
            contains(talk, says)
        talk = talk_of(ctl, 'cluster', 'init', f'{a["peer"]},{b["peer"]},', c['peer'], '--partitions', '16',
                       '-e', a['client'])
        equal(talk, 'kvctl cluster init: formed a cluster of 3 nodes\n')
        equal(sorted(node['name'] for node in ctl.json('node', 'ls', '-e', a['client'])), ['a', 'b', 'c'])


def a_count_of_one_is_singular(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as ctl:
        talk = ''.join(talk_of(ctl, *words) for words in [
            ['dev', 'up', '--dir', ctl.dir], ['put', 'k', 'v', '--receipt'], ['explain', 'k'],
            ['repair', 'run', '--wait'], ['backup', 'create', 'b'], ['backup', 'rm', 'b'],
            ['bench', '--ops', '1', '--inflight', '1'], ['dev', 'down', '--dir', ctl.dir]])
    for part in ['1 node running', '1 attempt', 'the only replica', 'removed from 1 node',
                 '1 client with 1 request', 'stopped 1 node']:
        contains(talk, part)
    equal(re.findall(r'\b1 (?:node|replica|partition|round|attempt|client|request|key)s\b', talk), [])


def purged_is_no_duration_when_no_tombstone_waits(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as ctl:
        wait_for('no tombstone waits', lambda: ctl.json('repair', 'status')[0]['purge_age_ms'] == 0)
        contains(talk_of(ctl, 'repair', 'status'), 'up to date')


def a_refused_restore_does_not_advise_a_retry(kvctl, kvd):
    with Cluster(kvctl, kvd) as old, Cluster(kvctl, kvd, nodes=1) as new:
        old.must('backup', 'create', 'b')
        code, _, talk = new.run('backup', 'restore', os.path.join(old.dir, 'n1', 'data', 'backups', 'b'))
    equal(code, 11)
    contains(talk, '--yes')
    contains(talk, 'nothing was restored')
    claim('run it again', 'not in', talk)


def a_failed_condition_is_named(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as ctl:
        contains(ctl.run('put', 'k', 'v', '--if-present')[2], 'absent')
        ctl.must('put', 'k', 'v', '--fence', '2')
        contains(ctl.run('put', 'k', 'v', '--fence', '1')[2], 'fencing token')


if __name__ == '__main__':
    sys.exit(run_tests([cluster_init_accepts_commas, cluster_init_gives_the_name_that_kvctl_expects,
                        a_count_of_one_is_singular,
                        purged_is_no_duration_when_no_tombstone_waits, a_refused_restore_does_not_advise_a_retry,
                        a_failed_condition_is_named],
                       *sys.argv[1:3]))
