# SPDX-License-Identifier: Apache-2.0
"""Held writes on real nodes: the library finds the last node, and they pass every guard and tool.

The tests are the steps of one outage, in which n1 is the last of five nodes.

usage: held_tools.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import json
import os
import signal
import sys

from helpers.archive_tools import Background, once
from helpers.archives import fails, url_of
from helpers.audit_log import logged
from helpers.backups import contents
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, pause, run_tests, wait_for
from helpers.encryption import ROWS, data, encrypted_cluster, rows_of, run_kvd, showing, succeeds
from helpers.outages import metric
from helpers.users import add_user, enable, login

PATIENCE = 60
OTHERS = 'n2', 'n3', 'n4', 'n5'
ANY, BANK = ('--acks', 'any'), ('--bucket', 'bank')
UNAVAILABLE, NO_ROOM, DENIED, CHECK_FAILED, REFUSED = 5, 7, 9, 10, 11
EXPECTED = {**ROWS, 'a/k': 'by ann', 'changed': 'new'}


def until(what, condition):
    return wait_for(what, condition, PATIENCE)


@contextlib.contextmanager
def paused(c, nodes):
    with contextlib.ExitStack() as stack:
        for node in nodes:
            with open(os.path.join(c.dir, node, 'pid'), encoding='ascii') as file:
                pid = int(file.read())
            stack.callback(os.kill, pid, signal.SIGCONT)
            pause(pid)
        yield


def status(c):
    return c.json('status', codes=(0, UNAVAILABLE))


def is_held(c, *words):
    result = c.json(*words, '--receipt')
    return (result[0] if isinstance(result, list) else result)['receipt']['held']


def archive(c):
    return url_of(c, 'archive'), '--encryption-key-file', c.path('key')


def foreign_key(c):
    """A key of which n1 is no replica."""
    return next(key for key in ROWS if b'n1' not in c.must('partition', 'locate', key))


def a_bucket_with_strong_writes_needs_the_policy_and_keeps_its_default(c):
    c.must('bucket', 'create', 'bank', '--strong-writes', '-c', 'strong')
    fails(c, REFUSED, 'any', 'put', 'changed', 'old', *BANK, *ANY)
    c.must('bucket', 'set', 'bank', *ANY)
    equal([row['acks'] for row in c.json('bucket', 'ls')], ['any'])
    c.must('put', 'changed', 'old', *BANK, *ANY)
    equal(c.json('put', 'deleted', 'old', *BANK, '--receipt')['receipt']['achieved'], 'strong')


def the_library_finds_the_last_node_among_silent_ones(c):
    c.must('bucket', 'create', 'cache', '-c', 'available')
    key = foreign_key(c)
    with Background(c, 'bench', '--bucket', '7', *ANY, '--mix', 'put=1', '--rate', '20', '--timeout', '6s',
                    '--duration', '10m', '--interval', '200ms') as connected:
        connected.next_marks()
        with paused(c, OTHERS):
            equal(is_held(c, 'put', key, 'v', '--bucket', 'cache', '--timeout', '6s'), True)
            connected.next_marks(35)
        equal({name for line in connected.marks() for name in line['statuses']}, {'OK'})
    until('the landing', lambda: status(c)['state'] == 'healthy')
    equal(contents(c, 'cache'), {key: 'v'})


def the_last_node_holds_any_key_and_shows_it(c):
    for name, *limit in ('small', '--quota', '1KiB'), ('slow', '--rate', '1'):
        c.must('bucket', 'create', name, '--strong-writes', *ANY, *limit)
    add_user(c, 'ann', 'readwrite', 'bank')
    enable(c)
    once(c, *archive(c))
    c.watcher = c.stack.enter_context(Background(c, 'watch', 'changed', *BANK, '--initial'))
    c.watcher.until('the watch', c.watcher.marks)
    for node in OTHERS:
        c.kill(node)
    code, _, talk = c.run('mput', *BANK, *ANY, *(word for row in ROWS.items() for word in row))
    equal(code, 0)
    contains(talk, f'{len(ROWS)} writes are held')
    session = '--session-file', c.path('session')
    equal(is_held(c, 'put', 'changed', 'new', *BANK, *ANY, *session), True)
    equal(is_held(c, 'del', 'deleted', *BANK, *ANY), True)
    equal(c.json('get', 'changed', *BANK, *session)['value'], 'new')
    key = foreign_key(c)
    equal(c.json('get', key, *BANK, '-c', 'eventual')['value'], ROWS[key])
    equal(c.run('get', 'deleted', *BANK, '-c', 'eventual')[0], 3)


def grants_apply_and_denials_are_audited(c):
    equal(c.run('put', 'a/k', 'by ann', *BANK, *ANY, **login(c, 'ann'))[0], 0)
    for words in ('put', 'b/k', 'v', *ANY), ('del', 'changed', *ANY), ('get', 'changed', '-c', 'eventual'):
        equal(c.run(*words, *BANK, **login(c, 'ann'))[0], DENIED)
    logged(c, 'access', event='denied', user='ann', action='put', key='b/k')


def operators_see_them(c):
    count = len(EXPECTED) + 1
    until('the count', lambda: status(c)['held_writes'] == count)
    contains(status(c)['verdict'], f'{count} held writes')
    contains(c.run('doctor')[1].decode(), f'n1 holds {count} writes')
    report = c.json('explain', foreign_key(c), *BANK, codes=(UNAVAILABLE,))
    equal([(row['node'], row['role'], row['hints']) for row in report['nodes'] if 'held' in row],
          [('n1', 'none', [])])
    contains(' '.join(report['notes']), 'n1 has held a write')
    for kind, name in ('bucket', 'bank'), ('user', 'ann'), ('role', 'ann'):
        code, out, talk = c.run(kind, 'ls', '--timeout', '1s')
        equal(code, 0)
        claim(name, 'in', out.decode())
        contains(talk, "one node's own catalog")


def backups_and_salvage_have_them_and_no_file_shows_a_value(c):
    equal(c.run('backup', 'create', 'b')[0], UNAVAILABLE)
    c.kill('n1')
    key = '--encryption-key-file', c.path('key')
    succeeds(run_kvd(c, '--salvage', data(c), c.path('salvaged'), *key))
    c.start('n1')
    for part in data(c, 'n1', 'backups', 'b'), c.path('salvaged'):
        lines = succeeds(run_kvd(c, '--read-backup', part, '--yes', *key)).splitlines()
        bank, = {row['bucket'] for row in map(json.loads, lines) if row['key'] == 'changed'}
        equal(rows_of('\n'.join(line for line in lines if json.loads(line).get('bucket') == bank)), EXPECTED)
    equal(showing(c.base), set())


def quotas_and_rate_limits_apply(c):
    small = '--bucket', 'small', *ANY
    until('the restart', lambda: c.run('put', 'k', 'v' * 600, *small)[0] == 0)
    equal(c.run('put', 'l', 'v' * 2000, *small)[0], NO_ROOM)
    contains([c.run('put', key, 'v' * 600, *small)[0] for key in 'mno'], NO_ROOM)

    def is_throttled():
        runs = [c.run('put', key, 'v', '--bucket', 'slow', *ANY, '--timeout', '300ms') for key in 'abc']
        return any(code == NO_ROOM and 'rate' in talk for code, _, talk in runs)

    until('the rate limit', is_throttled)


def a_dead_holder_is_missed_by_the_archive_and_its_removal_warns(c):
    c.kill('n1')
    for node in OTHERS:
        c.start(node)
    until('the warning', lambda: 'if n1 holds writes' in c.run('node', 'remove', 'n1', '--gone')[2])
    c.must('cluster', 'discard')
    contains(c.run('archive', 'run', *archive(c), '--once', seconds=PATIENCE)[2], 'n1')
    equal(contents(c, 'bank'), {'changed': 'old', 'deleted': 'old'})


def they_land_before_a_drain_ends_and_a_watch_sees_them(c):
    c.start('n1')
    c.must('node', 'drain', 'n1', seconds=PATIENCE)
    c.run('dev', 'kill', 'n1', '--dir', c.dir)
    equal(contents(c, 'bank'), EXPECTED)
    c.watcher.until('the event', lambda: any(event.get('value') == 'new' for event in c.watcher.marks()))


def a_standby_gets_them_from_the_archive_and_holds_none_itself(c):
    mark = once(c, *archive(c))['mark']
    with encrypted_cluster(c.kvctl, c.environment['KVD'], 1) as standby:
        standby.environment.update(login(c, 'root'), KVCTL_TIMEOUT='30s')
        with Background(standby, 'archive', 'restore', *archive(c), '--follow') as follower:
            follower.reaches(mark)
            equal(contents(standby, 'bank'), EXPECTED)
            equal([row['acks'] for row in standby.json('bucket', 'ls') if row['name'] == 'bank'], ['any'])
            equal([row['name'] for row in standby.json('bucket', 'ls') if row.get('available')], ['cache'])
            fails(standby, REFUSED, 'standby', 'put', 'k', 'v', *BANK, *ANY)


def verify_passes_through_an_outage_and_a_restart_of_the_holder(c):
    with Cluster(c.kvctl, c.environment['KVD']) as c:
        c.must('bucket', 'create', 'kvctl-verify', '--strong-writes', '--timeout', '30s')
        with Background(c, 'verify', '--duration', '10s', '--clients', '3', '--timeout', '10s') as verify:
            until('writes', lambda: b'/any/' in c.run('scan', '--bucket', 'kvctl-verify')[1])
            c.kill('n2')
            with paused(c, ['n3']):
                verify.until('held writes', lambda: metric(c, 'kvd_held_age_seconds') > 1)
                # Paused, it cannot reach its final reads before the nodes are back, however slow they are.
                pause(verify.process.pid)
                c.kill('n1')
            c.start('n1')
            c.start('n2')
            until('the nodes', lambda: status(c)['nodes_up'] == 3)
            verify.process.send_signal(signal.SIGCONT)
            verify.process.wait(PATIENCE)
            report, = verify.marks()
            equal((report['verdict'], report.get('failure'), verify.talk()), ('pass', None, verify.talk()))
            claim('any', 'in', report['checks'])
            claim(report['any_held'], '>', 0)
            claim('available', 'in', report['checks'])
            claim(report['available_writes'], '>', 0)


def verify_fails_if_acknowledged_writes_vanish(c):
    with Cluster(c.kvctl, c.environment['KVD'], nodes=1) as c:
        there = '--bucket', 'kvctl-verify', '-c', 'strong', '--timeout', '30s'
        for check in 'any', 'available':
            with Background(c, 'verify', '--duration', '3s', '--clients', '5', '--timeout', '10s') as verify:
                verify.says('bucket')
                prefix = verify.talk().split('bucket ')[1].split()[0] + f'/{check}/'
                while verify.process.poll() is None:
                    c.run('del', '--prefix', prefix, '--yes', *there)
                equal((verify.process.returncode, verify.marks()[0]['failure']['check']), (CHECK_FAILED, check))


def main(kvctl, kvd):
    with encrypted_cluster(kvctl, kvd, 5) as c, contextlib.ExitStack() as c.stack:
        c.environment['KVCTL_TIMEOUT'] = '30s'
        return run_tests([a_bucket_with_strong_writes_needs_the_policy_and_keeps_its_default,
                          the_library_finds_the_last_node_among_silent_ones,
                          the_last_node_holds_any_key_and_shows_it,
                          grants_apply_and_denials_are_audited,
                          operators_see_them,
                          backups_and_salvage_have_them_and_no_file_shows_a_value,
                          quotas_and_rate_limits_apply,
                          a_dead_holder_is_missed_by_the_archive_and_its_removal_warns,
                          they_land_before_a_drain_ends_and_a_watch_sees_them,
                          a_standby_gets_them_from_the_archive_and_holds_none_itself,
                          verify_passes_through_an_outage_and_a_restart_of_the_holder,
                          verify_fails_if_acknowledged_writes_vanish], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
