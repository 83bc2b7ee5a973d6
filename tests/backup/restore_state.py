# SPDX-License-Identifier: Apache-2.0
"""Backups, archives and standbys give exactly one state, by the same rules, and say what it lacks.

usage: restore_state.py KVCTL KVD      (TAP on stdout)
"""

import json
import re
import subprocess
import sys
import time

from helpers.archive_tools import PATIENCE, SLOW, Background, once
from helpers.archives import HOUR_MS, REFUSED, another, fails, policies, put, set_clock, url_of, values
from helpers.backups import back_up
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses
from helpers.users import add_user, enable, login

CHECK_FAILED = 10


def sources(c, name):
    """The commands that restore the present state from an archive and from a backup."""
    url = url_of(c, 'archive')
    return [('archive', 'restore', url, '--at', once(c, url)['time'], *SLOW),
            ('backup', 'restore', back_up(c, name), *SLOW)]


def copies(c, name):
    """Yields a new cluster with the present state for each way to make one."""
    for restore in sources(c, name):
        with another(c) as target:
            for _ in range(2):
                target.must(*restore)
            yield target
    with another(c) as target:
        with Background(target, 'archive', 'restore', url_of(c, 'archive'), '--follow') as follower:
            follower.reaches(1)
        target.must('archive', 'promote', *SLOW)
        fails(target, REFUSED, 'would be mixed', *restore)
        yield target


def a_cluster_takes_one_state_only(c):
    put(c, 'ada', '100')
    firsts = sources(c, 'first')
    put(c, 'ada', '60')
    put(c, 'bob', '40')
    seconds = sources(c, 'second')
    for first, second in zip(firsts, seconds):
        with another(c) as target:
            target.must('bucket', 'create', 'kvctl-verify', *SLOW)
            put(target, 'left by verify', 'v', '--bucket', 'kvctl-verify')
            target.must(*second, '--dry-run')
            target.must(*first)
            target.kill('n1')
            target.start('n1')
            for other in set(firsts + seconds) - {first}:
                fails(target, REFUSED, 'would be mixed', *other)
            fails(target, REFUSED, 'would be mixed', *second, '--overwrite')
            fails(target, REFUSED, 'new cluster', 'archive', 'restore', url_of(c, 'archive'), '--follow', '--yes')
            target.must(*first)
            equal(values(target, '0'), {'ada': '100'})
            fails(target, 0, 'a mix of two states', *second, '--yes')
    with another(c) as target:
        put(target, 'probe', 'v')
        for first in firsts:
            fails(target, REFUSED, 'holds keys', *first)
        fails(target, 0, 'warning: this cluster holds keys', *firsts[1], '--yes')
    with another(c) as target, Background(target, *firsts[0]) as one, Background(target, *seconds[0]) as other:
        done = [restore.process.wait(PATIENCE) == 0 for restore in (one, other)]
        equal((sum(done), values(target, '0')), (1, {'ada': '100'} if done[0] else {'ada': '60', 'bob': '40'}))


def a_bucket_takes_one_state_only(shared):
    with another(shared) as c:
        put(c, 'a', '100')
        firsts = sources(c, 'first')
        c.must('del', 'a', '-c', 'strong', *SLOW)
        put(c, 'b', '100')
        seconds = sources(c, 'second')
        for first, second, name in zip(firsts, seconds, ('look', '7')):
            into = '--bucket', '0', '--into', name
            c.must(*second, *into, '--dry-run')
            c.must(*first, *into)
            for flags in [], ['--overwrite'], ['--prefix', 'b']:
                fails(c, REFUSED, 'would be mixed', *second, *into, *flags)
            code, _, talk = c.run(*first, *into)
            equal(code, 0)
            claim('warning', 'not in', talk)
            equal(values(c, name), {'a': '100'})
            c.must('del', 'a', '--bucket', name, '-c', 'strong', *SLOW)
            c.must(*second, *into)
            fails(c, 0, 'a mix of two states', *first, *into, '--yes')
            fails(c, 0, 'a mix of two states', *second, *into)
        fails(c, 0, 'a mix of two states', *firsts[0], '--bucket', '0')
        into = '--bucket', '0', '--into', '8'
        with Background(c, *firsts[0], *into) as one, Background(c, *seconds[0], *into) as other:
            done = [restore.process.wait(PATIENCE) == 0 for restore in (one, other)]
            equal((sum(done), values(c, '8')), (1, {'a' if done[0] else 'b': '100'}))


def a_time_in_the_future_is_refused(c):
    local = time.strftime('%FT%H:%M', time.gmtime(time.time() + 3600))
    restore = 'archive', 'restore', url_of(c, 'archive'), '--bucket', '0', '--into', 'before'
    fails(c, REFUSED, 'in the future', *restore, '--at', local + 'Z')
    equal(policies(c), {})


def in_database_3(c, *command):
    with Connection(addresses(c)[0]) as r:
        equal(r('SELECT', 3), '+OK')
        return r.pipeline([['WATCH', 'k'], ['MULTI'], command, ['EXEC']])[-1]


def a_dropped_redis_database_comes_back(c):
    put(c, 'k', 'v', '--bucket', '3')
    unnamed = sources(c, 'unnamed')
    equal(in_database_3(c, 'SET', 'l', 'w'), ['+OK'])
    named = sources(c, 'named')
    for restore in unnamed + named:
        for bucket in '3', 'redis-db3':
            c.must('bucket', 'drop', 'redis-db3', '--yes', *SLOW)
            c.must(*restore, '--bucket', bucket)
            equal(in_database_3(c, 'GETSET', 'k', 'later'), [b'v'])
    with Connection(addresses(c)[0]) as r:
        contains(r.pipeline([['SELECT', 3], ['CLIENT', 'INFO']])[1], b' db=3 ')
        wait_for('its keys to be counted', lambda: b'db3:' in r('INFO', 'keyspace'))
    for target in copies(c, 'restored'):
        equal(in_database_3(target, 'GET', 'k'), [b'later'])
    with another(c) as target:
        target.must('archive', 'restore', url_of(c, 'archive'), '--bucket', '3', *SLOW)
        equal(in_database_3(target, 'GET', 'k'), [b'later'])


def a_clock_offset_prolongs_no_key(c):
    with another(c) as source:
        set_clock(source, 'n1', HOUR_MS)
        put(source, 'k', 'v')
        source.kill('n1')
        start, setting = [c.kvctl, 'dev', 'start', 'n1', '--dir', source.dir], ('config', 'set', 'clock.offset')
        with subprocess.Popen(start, env=source.environment, stdout=subprocess.DEVNULL):  # it waits for the offset
            limit = wait_for('the limit', lambda: re.search(r'at most (\w+)', source.run(*setting, '6h')[2]))
            source.must(*setting, limit[1], *SLOW)

        def is_ahead():
            put(source, 'k', 'v', '--ttl', '1h')
            return source.json('get', 'k')['expires_ms'] > time.time() * 1000 + 1.5 * HOUR_MS
        wait_for('the offset', is_ahead)
        for target in copies(source, 'ahead'):
            equal(round(json.loads(target.must('export'))['ttl_ms'] / HOUR_MS), 1)

        # A user who may not see the nodes' clocks knows the offset too.
        put(source, 'a/k', 'v', '--ttl', '1h')
        add_user(source, 'ann', 'read')
        enable(source)
        code, row, talk = source.run('export', '--prefix', 'a/', '--bucket', '0', **login(source, 'ann'))
        assert code == 0 and 'clock' not in talk, talk
        claim(json.loads(row)['ttl_ms'], '<', HOUR_MS)


def a_mark_names_the_nodes_that_it_lacks(c):
    with Cluster(c.kvctl, c.environment['KVD']) as old, another(c) as new:
        url, rows = url_of(old, 'archive'), {f'k{i}': 'v' for i in range(100)}
        wait_for('a mark of all nodes', lambda: once(old, url)['lacks'] == '', PATIENCE)
        with Background(new, 'archive', 'restore', url, '--follow') as follower:
            follower.reaches(1)
        old.kill('n2')
        old.kill('n3')
        old.must('load', '-', '--format', 'tsv', '-c', 'eventual', *SLOW,
                 stdin=''.join(f'{key}\tv\n' for key in rows).encode())
        old.kill('n1')
        old.start('n2')
        old.start('n3')
        wait_for('a quorum', lambda: once(old, url), PATIENCE)
        restore = 'archive', 'restore', url, '--bucket', '0', *SLOW
        for cluster, *words in (old, 'archive', 'run', url, '--once'), (new, 'archive', 'promote'), (new, *restore):
            fails(cluster, CHECK_FAILED, 'without some nodes', *words, '--strict')
            _, out, talk = cluster.run(*words, '-o', 'json')
            contains(talk, 'taken without n1,')
            equal(json.loads(out)['lacks'], 'n1, n2, n3')  # the others have crashed, and cannot be compared with n1
        old.start('n1')
        wait_for('a mark of all nodes', lambda: once(old, url)['lacks'] == '', PATIENCE)
        new.must(*restore, '--strict')
        equal(values(new, '0'), rows)


def a_strict_mark_has_the_writes_of_both_sides_of_a_split(c):
    def write(side):
        rows.update(written := {f'{side}{i}': 'v' * 20000 for i in range(150)})
        lines = ''.join(f'{key}\t{value}\n' for key, value in written.items()).encode()
        wait_for('the writes',
                 lambda: old.must('load', '-', '--format', 'tsv', '-c', 'eventual', *SLOW, stdin=lines),
                 PATIENCE)

    def hint_count():
        return sum(row['hints_pending'] for row in old.json('hint', 'ls', codes=(0, 5)))

    old, rows = Cluster(c.kvctl, c.environment['KVD']), {}
    old.environment['KVD_LIMITS_TRANSFER_RATE'] = '1MiB'  # so that the hints last
    with old, another(c) as new:
        url = url_of(old, 'archive')
        old.kill('n1')
        old.kill('n2')
        wait_for('n3 to be alone', lambda: sum(node['down'] for node in old.json('node', 'ls')) == 2, PATIENCE)
        write('right')
        wait_for('a warning', lambda: 'n3 is still handing over' in old.run('export')[2], PATIENCE)

        # A shard that has yet to see the others as down stores its hints after it has responded.
        wait_for('a hint of each write for both nodes', lambda: hint_count() == 2 * len(rows), PATIENCE)
        old.kill('n3')
        old.start('n1')
        old.start('n2')
        write('left')
        equal(wait_for('a base without n3', lambda: once(old, url), PATIENCE)['lacks'], 'n1, n2, n3')
        old.start('n3')
        wait_for('three nodes', lambda: old.json('status')['nodes_up'] == 3, PATIENCE)
        old.must('backup', 'create', 'split', *SLOW)
        wait_for('a mark of all nodes', lambda: once(old, url)['lacks'] == '', PATIENCE)
        parts = [f'{old.dir}/n{n}/data/backups/split' for n in (1, 2, 3)]
        equal(len(subprocess.check_output([c.environment['KVD'], '--read-backup', *parts]).splitlines()), len(rows))
        new.must('archive', 'restore', url, '--strict', *SLOW)
        equal(len(values(new, '0')), len(rows))


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3], nodes=1) as shared:
        sys.exit(run_tests([a_cluster_takes_one_state_only, a_bucket_takes_one_state_only,
                            a_time_in_the_future_is_refused,
                            a_dropped_redis_database_comes_back, a_clock_offset_prolongs_no_key,
                            a_strict_mark_has_the_writes_of_both_sides_of_a_split,
                            a_mark_names_the_nodes_that_it_lacks],  shared))
