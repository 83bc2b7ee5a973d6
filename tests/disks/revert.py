# SPDX-License-Identifier: Apache-2.0
"""A running node's data directory is copied, and later put back, as when a machine is reverted to a snapshot.

usage: revert.py KVCTL KVD
"""

import os
import re
import shutil
import signal
import subprocess
import sys
import urllib.request

from helpers.cluster import Cluster, contains, equal, pause, run_tests, wait_for

PATIENCE = 120
REFUSED = 11


def path(ctl, node, *names):
    return os.path.join(ctl.dir, node, *names)


def read(name):
    with open(name, encoding='utf-8') as file:
        return file.read()


def address(directory, port):
    return dict(line.split('=') for line in read(os.path.join(directory, 'addresses')).split())[port]


def strong(ctl, *words):
    return wait_for(f'{words} to succeed', lambda: [ctl.must(*words, '-c', 'strong')], PATIENCE)[0]


def marks_of(ctl, node):
    with urllib.request.urlopen(f'http://{address(path(ctl, node, "data"), "http")}/metrics', timeout=20) as answer:
        return int(re.search(r'^kvd_progress_marks_total (\d+)$', answer.read().decode(), re.MULTILINE)[1])


def advance(ctl, node, marks=3):
    """Writes until the node has announced so many more marks. Each holds what the node knew when it began."""
    goal = marks_of(ctl, node) + marks
    wait_for(f'{node} to advance', lambda: ctl.run('put', 'filler', 'x')[0] == 0 and marks_of(ctl, node) >= goal,
             PATIENCE)


def lose_a_write_on_n3(ctl):
    """Only n1 has the last write, and has seen n3 go on. Leaves n2 and n3 down, and n3 reverted."""
    strong(ctl, 'put', 'balance', '100')
    pid = int(read(path(ctl, 'n3', 'pid')))
    pause(pid)
    shutil.copytree(path(ctl, 'n3', 'data'), ctl.path('snapshot'))
    ctl.kill('n2')
    os.kill(pid, signal.SIGCONT)
    strong(ctl, 'put', 'balance', '0')
    advance(ctl, 'n3')
    advance(ctl, 'n1')
    ctl.kill('n3')
    shutil.rmtree(path(ctl, 'n3', 'data'))
    shutil.copytree(ctl.path('snapshot'), path(ctl, 'n3', 'data'))


def start_n3_in_vain(ctl):
    done = subprocess.run([ctl.environment['KVD'], '--config', path(ctl, 'n3', 'kvd.yaml')], stderr=subprocess.PIPE,
                          timeout=PATIENCE, check=False)
    equal(done.returncode, REFUSED)
    return done.stderr.decode()


def a_reverted_node_is_refused_and_replaced_as_its_message_says(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        lose_a_write_on_n3(ctl)
        ctl.kill('n1')
        ctl.start('n1')
        log = start_n3_in_vain(ctl)
        contains(log, 'the data directory was reverted')
        assert 'event=peer.connected' not in log, log
        contains(start_n3_in_vain(ctl), 'the cluster rejected this directory')
        ctl.start('n2')
        findings = ctl.json('doctor', codes=(10,))['findings']
        advice = {f['subject']: f['next'] for f in findings if f['rule'] == 'node.down'}
        contains(advice['n3'], 'with an empty data directory')
        equal(strong(ctl, 'get', 'balance'), b'0')

        for text in log, advice['n3']:
            contains(text, "check that 'kvctl health' passes without it; move its data directory aside")
        wait_for('the check', lambda: ctl.must('health'), PATIENCE)
        os.rename(path(ctl, 'n3', 'data'), ctl.path('aside'))
        with subprocess.Popen([kvd, '--config', path(ctl, 'n3', 'kvd.yaml')], stderr=subprocess.DEVNULL) as empty:
            try:
                peer = wait_for('its address', lambda: address(path(ctl, 'n3', 'data'), 'peer'), PATIENCE)
                wait_for('the replacement', lambda: [ctl.must('node', 'replace', 'n3', peer)], PATIENCE)
                ctl.must('cluster', 'commit', '--wait', seconds=PATIENCE)
                wait_for('three replicas', lambda: b'all 3 replicas agree' in ctl.must('explain', 'balance'),
                         PATIENCE)
                ctl.kill('n1')
                equal(strong(ctl, 'get', 'balance'), b'0')
            finally:
                empty.kill()


def a_node_that_heard_of_it_second_hand_refuses_it_too(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        lose_a_write_on_n3(ctl)
        ctl.start('n2')
        strong(ctl, 'put', 'both', 'are connected')
        advance(ctl, 'n1')
        advance(ctl, 'n2')
        ctl.kill('n1')
        contains(start_n3_in_vain(ctl), 'the data directory was reverted')


def it_is_found_when_the_witness_returns_however_far_it_has_come(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        lose_a_write_on_n3(ctl)
        lost = marks_of(ctl, 'n1')
        ctl.kill('n1')
        ctl.start('n2')
        ctl.start('n3')
        advance(ctl, 'n3', 2 * lost)
        ctl.kill('n3')
        ctl.start('n3')
        advance(ctl, 'n3')
        ctl.start('n1')
        wait_for('n3 to stop', lambda: os.path.exists(path(ctl, 'n3', 'data', 'IDENTITY.rejected')), PATIENCE)
        contains(read(path(ctl, 'n3', 'log')), 'the data directory was reverted')
        strong(ctl, 'put', 'n1 and n2', 'go on')


def copies_of_a_stopped_cluster_start_together(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        strong(ctl, 'put', 'balance', '100')
        advance(ctl, 'n3')
        ctl.must('dev', 'down', '--dir', ctl.dir)
        shutil.copytree(ctl.dir, ctl.path('copy'))
        ctl.must('dev', 'up', '--dir', ctl.dir)
        strong(ctl, 'put', 'balance', '0')
        advance(ctl, 'n3')
        ctl.must('dev', 'down', '--dir', ctl.dir)
        shutil.rmtree(ctl.dir)
        shutil.copytree(ctl.path('copy'), ctl.dir)
        ctl.must('dev', 'up', '--dir', ctl.dir)
        wait_for('a write to all nodes', lambda: ctl.run('put', 'all', 'here', '--acks', 'all')[0] == 0, PATIENCE)
        equal(strong(ctl, 'get', 'balance'), b'100')


def a_copy_from_a_drill_stops_no_healthy_node(kvctl, kvd):
    """The drill and the real cluster take turns at the same addresses. The drill has more restarts."""
    def run(ctl):
        ctl.must('dev', 'up', '--dir', ctl.dir)
        wait_for('a write to all nodes', lambda: ctl.run('put', 'all', 'here', '--acks', 'all')[0] == 0, PATIENCE)
        for node in 'n1', 'n2', 'n3':
            advance(ctl, node)

    with Cluster(kvctl, kvd) as ctl:
        ctl.must('dev', 'down', '--dir', ctl.dir)
        shutil.copytree(ctl.dir, ctl.path('real'))
        for _ in range(2):
            run(ctl)
            ctl.must('dev', 'down', '--dir', ctl.dir)
        os.rename(ctl.dir, ctl.path('drill'))
        os.rename(ctl.path('real'), ctl.dir)
        run(ctl)
        ctl.kill('n3')
        ctl.kill('n2')  # so the copy lives long enough for n1 to dial it
        data = path(ctl, 'n3', 'data')
        os.rename(data, ctl.path('original'))
        os.rename(ctl.path('drill/n3/data'), data)
        ctl.start('n3')
        logs = path(ctl, 'n1', 'log'), path(ctl, 'n3', 'log')
        wait_for('both to refuse', lambda: all(re.search('hello.refused.*histories', read(log)) for log in logs),
                 PATIENCE)
        ctl.start('n2')
        wait_for('the copy to stop', lambda: re.search('(?s)rejected.*server.stopped', read(logs[1])), PATIENCE)
        ctl.run('dev', 'kill', 'n3', '--dir', ctl.dir)
        shutil.rmtree(data)
        os.rename(ctl.path('original'), data)
        run(ctl)


if __name__ == '__main__':
    sys.exit(run_tests([a_reverted_node_is_refused_and_replaced_as_its_message_says,
                        a_node_that_heard_of_it_second_hand_refuses_it_too,
                        it_is_found_when_the_witness_returns_however_far_it_has_come,
                        a_copy_from_a_drill_stops_no_healthy_node,
                        copies_of_a_stopped_cluster_start_together], *map(os.path.abspath, sys.argv[1:3])))
