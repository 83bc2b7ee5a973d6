# SPDX-License-Identifier: Apache-2.0
"""Each check, --plan and --wait is compared with what then happens. For backups, see backup_checks.py.

usage: checks.py KVCTL KVD
"""

import json
import os
import pathlib
import shlex
import socket
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests, wait_for
from helpers.nodes import Nodes, closed_port
from helpers.resp import PATIENCE, get

UNAVAILABLE, DAMAGED = 5, 10
KEYS = 2000
SLOW = '--timeout', '30s'
ABSENT = '192.0.2.1:0'  # reserved for documentation, so no machine can listen on it


def single(c):
    return Nodes(c.kvctl, c.environment['KVD'])


def check_config_warns_of_what_stops_a_start(c):
    with single(c) as one:
        pathlib.Path(one.path('file')).touch()
        for variables, starts in (({'KVD_AUDIT_DIR': one.path('file/audit')}, False),
                                  ({'KVD_PEER_SECRET_FILE': one.path('missing')}, False),
                                  ({'KVD_NODE_DATA_DIR': one.path('file/data')}, False),
                                  ({'KVD_AUDIT_DIR': one.path('new/audit')}, True)):
            talk = one.run('config', 'check', one.path('file'), **{'KVD_NODE_DATA_DIR': one.dir, **variables})[2]
            one.start('n1', **variables)
            equal(('would not start' not in talk, 'server.started' in one.log('n1')), (starts, starts))
            one.kill('n1')


def start_in_sandbox(one, kvd, *writable):
    """As under ProtectSystem=strict: the folder log is read-only, except for WRITABLE."""
    opened = ''.join(f'mount --bind {path} {path}; mount -o remount,bind,rw {path}; ' for path in writable)
    inside = shlex.quote(f'mount --bind -o ro log log; {opened}exec {shlex.quote(kvd)} --config kvd.yaml')
    pathlib.Path(one.path('sandbox')).touch(0o700)
    pathlib.Path(one.path('sandbox')).write_text(f'#!/bin/sh\nexec unshare -m sh -ec {inside}\n')
    one.environment['KVD'] = one.path('sandbox')
    one.start('n1')
    return 'server.started' in one.log('n1')


def the_stop_check_allows_for_the_sandbox_of_the_next_start(c):
    def move_audit(folder):
        pathlib.Path(one.path('new.yaml')).write_text('audit: {dir: %s}' % one.path(folder))
        os.replace(one.path('new.yaml'), one.path('kvd.yaml'))

    if subprocess.run(['unshare', '-m', 'true'], capture_output=True).returncode != 0:
        raise Skipped('it needs a mount namespace')
    kvd = c.environment['KVD']
    with single(c) as one:
        os.makedirs(one.path('log/prepared'))
        move_audit('audit')
        start_in_sandbox(one, kvd)
        move_audit('log/forgotten')
        wait_for('a refusal', lambda: 'restart.blocked' in one.log('n1'), PATIENCE)
        move_audit('log/prepared')
        wait_for('approval', lambda: 'restart.possible' in one.log('n1'), PATIENCE)
        for folder, starts in ('log/forgotten', False), ('log/prepared', True):
            one.kill('n1')
            move_audit(folder)
            equal(start_in_sandbox(one, kvd, 'log/prepared'), starts)


def configure(one, client='127.0.0.1:0', peer='127.0.0.1:0', redis='127.0.0.1:0', http='127.0.0.1:0', advertise=''):
    listen = {'client': client, 'peer': peer, 'redis': redis, 'http': http}
    text = json.dumps({'insecure': True, 'listen': listen, 'advertise': {'peer': advertise}})
    pathlib.Path(one.path('new.yaml')).write_text(text)
    os.replace(one.path('new.yaml'), one.path('kvd.yaml'))


def start_from_file(one):
    unset = {f'KVD_LISTEN_{port}': None for port in ('CLIENT', 'PEER', 'HTTP', 'REDIS')}
    one.start('n1', '--config', 'kvd.yaml', **unset)
    return 'server.started' in one.log('n1')


def the_stop_check_refuses_addresses_at_which_a_start_fails(c):
    with single(c) as one, socket.create_server(('127.0.0.1', 0)) as stranger, closed_port() as free:
        configure(one)
        start_from_file(one)
        one.form('n1')
        client, peer = one.address('n1'), one.address('n1', 'peer')
        mistakes = [({'client': ABSENT}, 'Cannot assign'),
                    ({'redis': peer}, 'given twice'),
                    ({'redis': client.replace('127.0.0.1', '0.0.0.0')}, 'given twice'),
                    ({'redis': '%s:%d' % stranger.getsockname()}, 'already in use'),
                    ({'peer': '127.0.0.2:0'}, '--moved'),
                    ({'advertise': free}, '--moved')]
        for addresses, reason in mistakes:
            configure(one, **addresses)
            wait_for(f'a refusal of {addresses}', lambda: 'restart.blocked' in one.log('n1'), PATIENCE)
            contains(one.log('n1'), reason)
            wait_for('the page', lambda: 'configuration file' in get(one, 'n1', '/ok-to-stop')[1], PATIENCE)
            one.kill('n1')
            equal(start_from_file(one), False)
            one.kill('n1')
            configure(one)
            equal(start_from_file(one), True)


def the_stop_check_approves_of_addresses_at_which_a_start_succeeds(c):
    def approves_and_starts(**addresses):
        os.remove(one.path('kvd.yaml'))
        wait_for('a refusal', lambda: 'restart.blocked' in one.log('n1'), PATIENCE)
        configure(one, **addresses)
        wait_for(f'approval of {addresses}', lambda: 'restart.possible' in one.log('n1'), PATIENCE)
        one.kill('n1')
        equal(start_from_file(one), True)

    with single(c) as one:
        configure(one)
        start_from_file(one)
        approves_and_starts(peer='127.0.0.2:0')  # no cluster knows it yet
        one.form('n1')
        client, peer, redis, http = (one.address('n1', port) for port in ('client', 'peer', 'redis', 'http'))
        approves_and_starts(client=redis, redis=client, peer=peer)
        approves_and_starts(client=http, redis=http.replace('127.0.0.1', '127.0.0.2'), peer='127.0.0.2:0',
                            http=ABSENT)
        # Like a name, this goes to the resolver. A bare Debian 12 cannot resolve localhost.
        approves_and_starts(client='127.1:0', peer=peer.replace('127.0.0.2', '0.0.0.0'), advertise=peer)


def check_config_warns_of_addresses_but_not_of_ports_in_use(c):
    def talk(**addresses):
        configure(one, **addresses)
        code, _, said = one.run('config', 'check', one.path('kvd.yaml'), KVD_NODE_DATA_DIR=str(one.data('n1')))
        equal(code, 0)
        return said

    with single(c) as one:
        one.start('n1')
        client, peer = one.address('n1'), one.address('n1', 'peer')
        contains(talk(client=ABSENT), 'would not start here: listen.client')
        contains(talk(client=client, redis=client), 'would not start here: listen.redis')
        claim('would not start', 'not in', talk(client=client, peer=peer))
        claim('would not start', 'not in', talk())


def scrubbed(c):
    return [row['scrubbed'] for row in c.json('repair', 'status', *SLOW)]


def waiting_for_a_scrub_ends_when_every_record_is_verified(c):
    before = scrubbed(c)
    c.must('repair', 'run', '--scrub', '--wait', *SLOW, seconds=PATIENCE)
    for then, now in zip(before, scrubbed(c)):
        claim(now - then, '>=', KEYS)


def placement(c):
    return {node['name']: node['partitions'] for node in c.json('node', 'ls') if node['partitions']}


def planned(plan):
    return {node['name']: node['partitions_after'] for node in plan['nodes'] if node['partitions_after']}


def a_plan_changes_nothing_and_foretells_the_placement(c):
    before = placement(c)
    c.must('node', 'weight', 'n4', '50', *SLOW)
    plan = c.json('cluster', 'plan', *SLOW)
    for command in 'commit', 'discard', 'pause', 'resume':
        c.must('cluster', command, '--plan', *SLOW)
        equal((c.json('cluster', 'plan')['staged'], c.json('move', 'ls')['paused']), (True, False))
        equal(placement(c), before)
    c.must('cluster', 'commit', '--wait', *SLOW, seconds=PATIENCE)
    wait_for('the planned placement on every node', lambda: placement(c) == planned(plan))

    plan = c.json('node', 'drain', 'n4', '--plan', *SLOW)
    c.must('node', 'drain', 'n4', *SLOW, seconds=PATIENCE)
    wait_for('the planned placement on every node', lambda: placement(c) == planned(plan))


def a_plan_is_refused_if_its_change_is(c):
    for words in ('node', 'drain', 'n3'), ('node', 'drain', 'n9'), ('upgrade', 'finalize'), ('cluster', 'commit'):
        equal((words, c.run(*words, '--plan', *SLOW)[0]), (words, c.run(*words, *SLOW)[0]))

    c.must('node', 'weight', 'n1', '50', *SLOW)
    outdated = 'cluster', 'commit', '--epoch', str(c.json('cluster', 'plan')['map_epoch']), *SLOW
    c.must('node', 'weight', 'n2', '50', *SLOW)
    claim(0, '!=', c.run(*outdated, '--plan')[0], '==', c.run(*outdated)[0])
    c.must('cluster', 'discard', *SLOW)


def waiting_for_a_scrub_fails_on_damage(c):
    c.must('backup', 'create', 'flush', *SLOW)
    table = max(pathlib.Path(c.dir, 'n3/data/store').glob('*.sst'), key=os.path.getsize)
    equal(get(c, 'n3', '/healthz')[0], 200)
    with open(table, 'r+b') as file:
        file.seek(os.path.getsize(table) // 2)
        file.write(b'x' * 16)
    code, _, talk = c.run('repair', 'run', '--scrub', '--wait', '--timeout', '3s', seconds=PATIENCE)
    claim(code, 'in', (UNAVAILABLE, DAMAGED))
    contains(talk, 'n3')
    claim('in sync', 'not in', talk)


TESTS = [
    check_config_warns_of_what_stops_a_start,
    the_stop_check_allows_for_the_sandbox_of_the_next_start,
    the_stop_check_refuses_addresses_at_which_a_start_fails,
    the_stop_check_approves_of_addresses_at_which_a_start_succeeds,
    check_config_warns_of_addresses_but_not_of_ports_in_use,
    a_plan_changes_nothing_and_foretells_the_placement,
    a_plan_is_refused_if_its_change_is,
    waiting_for_a_scrub_ends_when_every_record_is_verified,
    waiting_for_a_scrub_fails_on_damage,
]


def main():
    with Cluster(*sys.argv[1:3], nodes=4) as c:
        rows = ''.join(f'k{i}\t{os.urandom(100).hex()}\n' for i in range(KEYS))
        c.must('load', '-', '--format', 'tsv', '--acks', 'all', *SLOW, stdin=rows.encode())
        return run_tests(TESTS, c)


if __name__ == '__main__':
    sys.exit(main())
