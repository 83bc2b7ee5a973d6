# SPDX-License-Identifier: Apache-2.0
"""Everyday mistakes with addresses, names and disks, and what the nodes and kvctl say about them.

usage: mistakes.py KVCTL KVD PRELOAD      (TAP on stdout)
"""

import contextlib
import ctypes
import mmap
import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import sys

from helpers.claims import claim
from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.disks import probes
from helpers.nodes import Nodes, closed_port
from helpers.resp import PATIENCE, get

USAGE, UNAVAILABLE, CHECK_FAILED, REFUSED = 2, 5, 10, 11
SYNC_HANGS_AT, ACCESS_HANGS_AT, CONTROL_SIZE = 20, 36, 8192  # of struct preload_control in tests/cluster/preload.h
SLOW = '--timeout', '30s'


def fails(c, code, text, *words):
    got, out, talk = c.run(*words)
    contains(out.decode() + talk, text)
    equal(got, code)


def await_states(c, *states):
    """A busy machine may add remarks on speed to the state of a node that answers."""
    def now():
        return tuple(re.sub(', (slow|short|bad).*', '', node['state']) for node in c.json('status')['nodes'])
    wait_for(f'the states {states}', lambda: now() == states, PATIENCE)


def findings(c, *flags):
    return {(f['rule'], f['subject']): f for f in c.json('doctor', *flags, codes=(0, CHECK_FAILED))['findings']}


def one_node_in_reach_is_enough_for_data_status_and_doctor(*programs):
    with Nodes(*programs) as c, contextlib.ExitStack() as stack:
        hidden = {f'n{i}': stack.enter_context(closed_port()) for i in range(1, 5)}
        for node, address in hidden.items():
            c.start(node, KVD_ADVERTISE_CLIENT=address)
        c.form(*hidden)
        c.must('load', '-', '--format', 'tsv', '--acks', 'all', *SLOW,
               stdin=''.join(f'k{i}\tv\n' for i in range(99)).encode())
        for level in 'strong', 'eventual':
            equal(len(c.must('export', '-c', level, *SLOW).splitlines()), 100)
        found = findings(c)
        equal({rule for rule, _ in found} & {'quorum.lost', 'voters.lost', 'node.down'}, set())
        equal(found['node.out_of_reach', 'n2']['severity'], 'note')
        fails(c, UNAVAILABLE, f'cannot reach it at {hidden["n2"]}', 'health', '--node', 'n2')
        fails(c, UNAVAILABLE, f'cannot reach it at {hidden["n2"]}', 'node', 'ok-to-stop', 'n1')
        fails(c, UNAVAILABLE, hidden['n2'], 'config', 'set', 'log.level', 'info')
        for words in ('backup', 'create', 'b'), ('explain', 'k1'):
            fails(c, UNAVAILABLE, f'cannot reach it at {hidden["n2"]}', *words)
        c.kill('n4')
        await_states(c, 'up', 'up, out of reach', 'up, out of reach', 'down')


def no_node_answers_for_another_at_its_address(*programs):
    with Nodes(*programs) as c:
        c.start('n1')
        c.form('n1', 'n2', 'n3', KVD_ADVERTISE_CLIENT=c.address('n1'))
        c.kill('n3')
        fails(c, UNAVAILABLE, 'n3', 'health', '--node', 'n3')
        fails(c, UNAVAILABLE, 'leads to another node', 'config', 'set', 'log.level', 'warn', '--node', 'n2', *SLOW)
        claim(b'warn', 'not in', c.retry('config', 'get', 'log.level', '--node', 'n1', '-o', 'raw'))
        await_states(c, 'up', 'up, out of reach', 'down')


def an_unmounted_disk_is_named_whichever_node_is_asked_first(*programs):
    with Nodes(*programs) as c:
        c.form('n1', 'n2', 'n3')
        c.kill('n1')
        empty, other = c.address('n1'), c.address('n2')
        c.data('n1').rename(c.path('disk'))
        c.start('n1', KVD_LISTEN_CLIENT=empty)
        for endpoints in f'{empty},{other}', f'{other},{empty}':
            contains(findings(c, '-e', endpoints, *SLOW)['node.down', 'n1']['next'], 'disk is mounted')
        contains(c.run('doctor', *SLOW)[2], 'disk is mounted')


def a_name_stands_for_one_node(*programs):
    with Nodes(*programs) as c:
        c.start('n4')
        c.start('twin', KVD_NODE_NAME='n4')
        twin = c.address('twin', 'peer')
        fails(c, REFUSED, 'its own node.name', 'cluster', 'init', twin, c.address('n4', 'peer'),
              '-e', c.address('twin'), *SLOW)
        c.kill('n4')  # which ends its reservation
        c.form('n1', 'n2', 'n3', 'n4')
        fails(c, REFUSED, 'n4 already has that name', 'node', 'add', twin, *SLOW)
        # A removal frees the name, so taking it back leads to what earlier releases allowed.
        c.kill('n4')
        for words in 'cluster pause', 'node remove n4 --gone', f'node add {twin}', 'node keep n4', 'cluster commit':
            c.retry(*words.split())
        for words in 'node remove n4', 'node ok-to-stop n4', 'health --node n4', 'config get --node n4':
            fails(c, USAGE, '2 nodes are named "n4"', *words.split(), *SLOW)
        dead = (c.data('n4') / 'IDENTITY').read_text().strip()
        c.retry('node', 'remove', dead, '--gone')
        equal([node['uuid'] for node in c.json('node', 'ls') if node.get('change')], [dead])


def a_peer_address_on_loopback_is_named(*programs):
    with Nodes(*programs) as c, socket.create_server(('127.0.0.1', 0)) as silent:
        # This spelling stays on the machine, but the nodes take it for another one.
        elsewhere = f'[::ffff:127.0.0.1]:{silent.getsockname()[1]}'
        c.start('n2', KVD_ADVERTISE_PEER=elsewhere)
        contains(c.log('n2'), 'event=listen.loopback port=peer')
        fails(c, REFUSED, 'list every node', 'cluster', 'init', '127.0.0.1:1', '-e', c.address('n2'), *SLOW)
        c.start('n1')
        claim('listen.loopback', 'not in', c.log('n1'))
        fails(c, REFUSED, 'it is on loopback', 'cluster', 'init', elsewhere, '-e', c.address('n1'), *SLOW)


def a_node_stops_when_its_files_are_gone(*programs):
    def swap(data):
        shutil.copytree(data.rename(data.with_name('moved')), data)

    def unlink(pattern):
        return lambda data: [file.unlink() for file in data.glob(pattern)]
    mishaps = {'deleted': lambda data: shutil.rmtree(data, ignore_errors=True), 'swapped': swap,
               'logs': unlink('store/*.log'), 'tables': unlink('store/*.sst')}
    with Nodes(*programs) as c:
        c.start('tables')
        c.kill('tables')  # the next start turns its log into a table
        for node, mishap in mishaps.items():
            c.start(node)
            mishap(c.data(node))
        for node in mishaps:
            equal(c.exit_code(node), -signal.SIGABRT)
            contains(c.log(node), 'event=store.gone')


def the_checks_of_writes_fail_while_writes_stall(*programs):
    with Nodes(*programs) as c, open(c.path('control'), 'w+b') as file:
        file.truncate(CONTROL_SIZE)
        c.form('n1', LD_PRELOAD=os.path.abspath(sys.argv[3]), KVD_PRELOAD_CONTROL=file.name)
        with mmap.mmap(file.fileno(), CONTROL_SIZE) as control:
            control[SYNC_HANGS_AT] = 1
            wait_for('the checks to fail', lambda: probes(c) == [0, UNAVAILABLE, UNAVAILABLE, 200, 503, 503])
            control[SYNC_HANGS_AT] = 0
        wait_for('the checks to pass', lambda: probes(c) == [0, 0, 0, 200, 200, 200], PATIENCE)


def a_node_with_a_mount_that_hangs_says_so_and_can_be_stopped(*programs):
    with Nodes(*programs) as c, open(c.path('control'), 'w+b') as file:
        file.truncate(CONTROL_SIZE)
        secret = pathlib.Path(c.path('secret'))
        secret.touch(0o600)
        secret.write_text('s' * 64)
        c.form('n1', LD_PRELOAD=os.path.abspath(sys.argv[3]), KVD_PRELOAD_CONTROL=file.name,
               KVD_PEER_SECRET_FILE=str(secret))
        with mmap.mmap(file.fileno(), CONTROL_SIZE) as control:
            control[ACCESS_HANGS_AT] = 1
            secret.touch()  # the node then checks all its files
            wait_for('the reason', lambda: 'reading its files hangs' in get(c, 'n1', '/ok-to-stop')[1], PATIENCE)
            c.processes['n1'].terminate()
            equal(c.exit_code('n1'), 0)


def a_fatal_signal_leaves_a_last_line_with_its_priority_for_the_journal(*programs):
    with Nodes(*programs) as c:
        log = pathlib.Path(c.dir, 'n1', 'log')
        log.parent.mkdir(parents=True)
        log.touch()
        for stream, info, error in ('0:0', '', ''), (f'{log.stat().st_dev}:{log.stat().st_ino}', '<6>', '<3>'):
            c.start('n1', JOURNAL_STREAM=stream)
            # Any other thread may be one that has only just started, with no frame of kvd on its stack.
            pid = c.processes['n1'].pid
            equal(ctypes.CDLL(None).tgkill(pid, pid, signal.SIGSEGV), 0)
            equal(c.exit_code('n1'), -signal.SIGSEGV)
            contains(c.log('n1'), f'\n{info}ts=')
            pattern = rf'{error}ts=\S+ level=error event=server.crashed signal=SIGSEGV version=\d.* kvd\+0x'
            assert re.match(pattern, c.log('n1').splitlines()[-1]), c.log('n1')


if __name__ == '__main__':
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    sys.exit(run_tests([one_node_in_reach_is_enough_for_data_status_and_doctor,
                        no_node_answers_for_another_at_its_address,
                        an_unmounted_disk_is_named_whichever_node_is_asked_first, a_name_stands_for_one_node,
                        a_peer_address_on_loopback_is_named, a_node_stops_when_its_files_are_gone,
                        the_checks_of_writes_fail_while_writes_stall,
                        a_node_with_a_mount_that_hangs_says_so_and_can_be_stopped,
                        a_fatal_signal_leaves_a_last_line_with_its_priority_for_the_journal], *sys.argv[1:3]))
