# SPDX-License-Identifier: Apache-2.0
"""What kvctl doctor finds, brought about on real nodes: by settings, limits, a slow disk, too much load, nodes that are gone, time that passes.

Others of its rules are in look.py, and that about versions is in upgrade.py.

usage: doctor.py KVCTL KVD PRELOAD
"""

import contextlib
import json
import mmap
import os
import shutil
import signal
import socket
import subprocess
import sys

from helpers.cluster import Cluster, Skipped, contains, equal, run_tests, wait_for
from helpers.doctor import CONTROL_SIZE, PASSED_AT, PATIENCE, SYNC_DELAY_AT, restart, rules, wait_until_healthy
from helpers.membership import Node
from helpers.node_state import stall_moves_to

PRELOAD = None


def found(ctl, rule, seconds=PATIENCE):
    """The finding, as soon as there is one."""
    return wait_for(f'the doctor tells {rule}', lambda: rules(ctl).get(rule), seconds)


@contextlib.contextmanager
def load(ctl, *words):
    """Requests that go on meanwhile; what becomes of them does not matter."""
    work = subprocess.Popen([ctl.kvctl, 'bench', '--duration', '10m', *words], env=ctl.environment, stdout=subprocess.DEVNULL,
                            stderr=subprocess.DEVNULL)
    try:
        yield
        equal(work.poll(), None)
    finally:
        work.send_signal(signal.SIGINT)
        work.wait(60)


@contextlib.contextmanager
def cluster_in_which_time_passes(ctl):
    """Another cluster, and a function that lets so many seconds pass for all its nodes at once."""
    cluster = Cluster(ctl.kvctl, ctl.environment['KVD'])
    control = cluster.path('control')
    with open(control, 'wb') as file:
        file.truncate(CONTROL_SIZE)
    faults = {'LD_PRELOAD': PRELOAD, 'KVD_PRELOAD_CONTROL': control}
    cluster.environment.update(faults)  # the nodes have them from kvctl dev up
    with cluster, open(control, 'r+b') as file, mmap.mmap(file.fileno(), CONTROL_SIZE) as block:
        for name in faults:
            del cluster.environment[name]

        def let_pass(seconds):
            block[PASSED_AT:PASSED_AT + 8] = (seconds * 1000000).to_bytes(8, sys.byteorder)
        yield cluster, let_pass


def settings_that_are_for_tests_or_trusted_networks_are_told(ctl):
    restart(ctl, 'n2', 'ulimit -n 4096', KVD_INSECURE='true', KVD_TEST_COMPARE_INTERVAL='2s')
    told = wait_for('n2 answers', lambda: [r for r in [rules(ctl)] if 'files.limit' in r])[0]
    contains(told['files.limit']['what'], 'n2 may open only 4096 files, enough for 3072 of its 12000 configured connections')
    contains(told['settings.insecure']['what'], 'n2 has insecure: true')
    contains(told['settings.test']['what'], 'n2 has test.compare_interval=2s set')
    restart(ctl, 'n2')


def a_node_that_waits_for_its_clock_is_not_ready(ctl):
    ctl.kill('n2')
    start = subprocess.Popen([ctl.kvctl, 'dev', 'start', 'n2', '--dir', ctl.dir], stderr=subprocess.DEVNULL,
                             env={**ctl.environment, 'KVD_TEST_WALL_OFFSET_MS': '-20000'})
    try:
        told = found(ctl, 'node.not_ready')
        equal(told['subject'], 'n2')
        contains(told['what'], 'refuses requests that write')
    finally:
        start.wait(60)
    restart(ctl, 'n2')
    wait_until_healthy(ctl)


def a_node_with_a_slow_disk_falls_behind(ctl):
    control = ctl.path('control')
    with open(control, 'wb') as file:
        file.truncate(CONTROL_SIZE)
    restart(ctl, 'n3', LD_PRELOAD=PRELOAD, KVD_PRELOAD_CONTROL=control)
    wait_until_healthy(ctl)
    with open(control, 'r+b') as file, mmap.mmap(file.fileno(), CONTROL_SIZE) as block:
        block[SYNC_DELAY_AT:SYNC_DELAY_AT + 4] = (2000000).to_bytes(4, sys.byteorder)
        with load(ctl, '--mix', 'put=100', '--keys', '100000', '--clients', '4'):
            equal(found(ctl, 'hints.growing')['subject'], 'n3')
            told = found(ctl, 'disk.slow')
        equal(told['subject'], 'n3')
        contains(told['what'], "n3's disk is slow: the p99 latency of writes with fsync is ")
        block[SYNC_DELAY_AT:SYNC_DELAY_AT + 4] = bytes(4)
    wait_for('the disk is well again', lambda: 'disk.slow' not in rules(ctl), PATIENCE)
    restart(ctl, 'n3')


def requests_that_are_refused_are_told(ctl):
    ctl.must('config', 'set', 'limits.operations', '16')
    with load(ctl, '--mix', 'put@strong=100', '--clients', '4', '--inflight', '100'):
        contains(found(ctl, 'load.refused')['what'], 'is overloaded')
    ctl.must('config', 'set', 'limits.operations', '4096')


def values_that_lose_all_the_time_do_not_fit_into_the_ledger(ctl):
    def write():
        rows = ''.join(f'contested\t{os.urandom(8).hex()}\n' for _ in range(5000)).encode()
        writers = [subprocess.Popen([ctl.kvctl, 'load', '-', '--format', 'tsv', '-c', 'eventual'], env=ctl.environment, stdin=subprocess.PIPE,
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for _ in range(3)]
        for writer in writers:
            writer.stdin.write(rows)
            writer.stdin.close()
        for writer in writers:
            writer.wait(60)
        return rules(ctl).get('ledger.dropped')
    contains(wait_for('values are dropped from the ledger', write, PATIENCE)['next'], '-c strong')


def ip(*words):
    subprocess.run(['ip', *words], check=True, stderr=subprocess.PIPE, timeout=60)


def a_port_that_only_clients_reach_is_told(ctl):
    """As a firewall would do it: nothing comes through to the port of n3 for other nodes."""
    if os.readlink('/proc/self/ns/net') == os.readlink(f'/proc/{os.getppid()}/ns/net') or not shutil.which('ip'):
        raise Skipped('a network of its own and the program ip are needed')
    port = next(n['peer_address'] for n in ctl.json('node', 'ls') if n['name'] == 'n3').rpartition(':')[2]
    ip('rule', 'add', 'pref', '9', 'lookup', 'local')
    ip('rule', 'del', 'pref', '0', 'lookup', 'local')
    tcp = str(int(socket.IPPROTO_TCP))  # ip looks names up in /etc/protocols, which a bare system lacks
    ip('rule', 'add', 'pref', '1', 'ipproto', tcp, 'dport', port, 'blackhole')
    try:  # n3, which hears no answers, doubts the others
        wait_for('n3 alone is told', lambda: [
            f['subject'] for f in ctl.json('doctor', codes=(0, 10))['findings'] if f['rule'] == 'link.bad'] == ['n3'], PATIENCE)
        contains(rules(ctl)['link.bad']['what'], 'n3 responds to kvctl, but 2 other nodes cannot reach it')
    finally:
        ip('rule', 'del', 'pref', '1')
    wait_until_healthy(ctl)


def old_deletions_wait_for_a_node_that_is_down(ctl):
    ctl.must('config', 'set', 'deletes.keep', '1s')
    ctl.must('put', 'key', 'value', '-c', 'strong')
    ctl.kill('n3')
    ctl.must('del', 'key', '-c', 'strong', '--timeout', '10s')
    contains(found(ctl, 'purge.blocked')['what'], 'waiting for n3')
    ctl.start('n3')
    wait_for('they are removed', lambda: 'purge.blocked' not in rules(ctl), PATIENCE)
    ctl.must('config', 'set', 'deletes.keep', '4h')


def a_node_that_misses_more_than_hints_hold_is_compared_as_a_whole(ctl):
    ctl.must('config', 'set', 'limits.hints', '10')
    ctl.kill('n3')
    rows = {f'missed{i}': str(i) for i in range(200)}
    ctl.must('load', '-', '--format', 'tsv', '--acks', 'majority', stdin=''.join(f'{k}\t{v}\n' for k, v in rows.items()).encode())
    told = found(ctl, 'hints.overflowed')
    equal((told['subject'], told['severity']), ('n3', 'note'))
    contains(told['what'], 'n3 may have missed writes in ')
    contains(told['next'], 'start the node')
    ctl.start('n3')
    wait_for('it is compared', lambda: 'hints.overflowed' not in rules(ctl), PATIENCE)
    wait_until_healthy(ctl)
    out = ctl.must('scan', 'missed', '--replica', 'n3', '-o', 'raw').decode()
    equal(dict(line.split('\t')[:2] for line in out.splitlines()), rows)
    ctl.must('config', 'set', 'limits.hints', '1000000')


def a_replica_that_was_not_compared_for_an_hour_is_told(ctl):
    with cluster_in_which_time_passes(ctl) as (cluster, let_pass):
        cluster.kill('n3')
        let_pass(3700)
        told = wait_for('it is told', lambda: [f for f in [rules(cluster).get('repair.late')] if f and 'with n3' in f['what']],
                        PATIENCE)[0]
        contains(told['what'], 'has not been compared with n3 for 1h0')
        contains(told['next'], 'kvctl repair run')


def a_move_of_which_nothing_is_heard_is_told(ctl):
    with cluster_in_which_time_passes(ctl) as (cluster, let_pass):
        node = Node(cluster, 'n4')
        try:
            cluster.must('node', 'add', node.peer())
            stall_moves_to(cluster, node, 'n4')
            wait_for('moves begin', lambda: cluster.json('move', 'ls')['moves'])
            equal('moves.stuck' in rules(cluster), False)
            let_pass(90)
            told = found(cluster, 'moves.stuck')
            equal((told['subject'], told['severity']), ('n4', 'warning'))
            contains(told['what'], 'to n4 is stalled: no progress report for ')
        finally:
            node.process.kill()
            node.process.wait(60)
            node.log.close()


def moves_that_are_paused_are_told(ctl):
    ctl.must('cluster', 'pause')
    contains(found(ctl, 'moves.paused')['next'], 'kvctl cluster resume')
    ctl.must('cluster', 'resume')


def uneven_zones_cannot_be_balanced(ctl):
    code, _, talk = ctl.run('dev', 'add', '--dir', ctl.dir, seconds=PATIENCE, KVD_NODE_ZONE='z3')
    equal((code, talk if code else ''), (0, ''))
    ctl.find_nodes()
    told = found(ctl, 'ownership.unbalanced')
    contains(told['next'], 'if the zones differ in size')


def one_copy_is_few(ctl):
    with Cluster(ctl.kvctl, ctl.environment['KVD'], nodes=1) as alone:
        contains(found(alone, 'copies.few')['what'], 'the replication factor is 1: the cluster cannot tolerate a node failure')


def clocks_that_were_ahead_are_told_with_the_way_out(ctl):
    with Cluster(ctl.kvctl, ctl.environment['KVD']) as ahead:
        def shift(offset_ms):
            """Starts the nodes directly: kvctl dev start would wait until they are ready."""
            environment = {**ahead.environment, 'KVD_TEST_WALL_OFFSET_MS': str(offset_ms)}
            return [subprocess.Popen([environment['KVD'], '--config', f'{ahead.dir}/{node}/kvd.yaml'],
                                     env=environment, stderr=subprocess.DEVNULL) for node in nodes]

        def stop(processes):
            for process in processes:
                process.kill()
                process.wait()

        def set_offset(value):
            code, _, talk = ahead.run('config', 'set', 'clock.offset', value)
            return code, talk

        def writes(value):
            return ahead.run('put', 'k', value, '--acks', 'all', '--ttl', '10m')[0] == 0
        nodes = 'n1', 'n2', 'n3'
        contains(set_offset('1h')[1], 'values would expire early')
        for node in nodes:
            ahead.kill(node)
        processes = shift(3600 * 1000)
        try:
            wait_for('a write an hour ahead', lambda: writes('old'), PATIENCE)
            stop(processes)
            processes = shift(0)
            wait_for('status tells', lambda: b'n1, n2 and n3 have clocks that went back and serve only reads for '
                     in ahead.run('status')[1], PATIENCE)
            contains(ahead.run('put', 'k', 'lost', '-c', 'eventual')[2], 'refuses writes for ')
            equal(ahead.must('get', 'k', '-c', 'eventual'), b'old')
            equal(ahead.must('get', 'k', '-c', 'strong'), b'old')
            verdict = ahead.run('status')[1].decode()
            contains(verdict, 'writes are refused until the clocks catch up')
            equal('strong requests' in verdict, False)
            offset = found(ahead, 'quorum.lost')['next'].split('kvctl config set clock.offset ')[1]
            contains(set_offset('2h')[1], 'values would expire early')
            equal(set_offset(offset)[0], 0)
            wait_for('writes resume', lambda: writes('new'), PATIENCE)
            equal(ahead.must('get', 'k', '-c', 'strong'), b'new')
            equal(0 < int(ahead.must('ttl', 'k')) <= 600 * 1000 + 1000, True)
            equal(0 < json.loads(ahead.must('export', '--format', 'jsonl'))['ttl_ms'] <= 600 * 1000 + 1000, True)
            contains(set_offset('0s')[1], 'pauses all writes')
        finally:
            stop(processes)


def a_missing_script_program_is_reported(ctl):
    with Cluster(ctl.kvctl, shutil.copy(ctl.environment['KVD'], ctl.base), nodes=1) as alone:
        contains(found(alone, 'script.missing')['what'], 'n1 cannot find the program kvd-script')
        shutil.copy(ctl.environment['KVD'] + '-script', ctl.base)
        equal('script.missing' in rules(alone), False)


def main():
    global PRELOAD
    PRELOAD = os.path.abspath(sys.argv[3])
    tests = [settings_that_are_for_tests_or_trusted_networks_are_told, a_node_that_waits_for_its_clock_is_not_ready,
             a_node_with_a_slow_disk_falls_behind, requests_that_are_refused_are_told,
             values_that_lose_all_the_time_do_not_fit_into_the_ledger, a_port_that_only_clients_reach_is_told,
             old_deletions_wait_for_a_node_that_is_down, a_node_that_misses_more_than_hints_hold_is_compared_as_a_whole,
             a_replica_that_was_not_compared_for_an_hour_is_told, a_move_of_which_nothing_is_heard_is_told,
             moves_that_are_paused_are_told, uneven_zones_cannot_be_balanced, one_copy_is_few,
             a_missing_script_program_is_reported,
             clocks_that_were_ahead_are_told_with_the_way_out]
    with Cluster(sys.argv[1], sys.argv[2]) as ctl:
        return run_tests(tests, ctl)


if __name__ == '__main__':
    sys.exit(main())
