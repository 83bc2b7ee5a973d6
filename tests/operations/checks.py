# SPDX-License-Identifier: Apache-2.0
"""Each check, --plan and --wait is compared with what then happens. For backups, see backup_checks.py.

usage: checks.py KVCTL KVD
"""

import os
import pathlib
import shlex
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests, wait_for
from helpers.nodes import Nodes
from helpers.resp import PATIENCE, get

UNAVAILABLE, DAMAGED = 5, 10
KEYS = 2000
SLOW = '--timeout', '30s'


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
