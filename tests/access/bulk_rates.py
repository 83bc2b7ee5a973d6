# SPDX-License-Identifier: Apache-2.0
"""kvctl's bulk commands slow down to the rate limit of a bucket and of a user, and finish their jobs.

usage: bulk_rates.py KVCTL KVD      (TAP on stdout)
"""

import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess
import sys

from helpers.backups import SLOW, back_up
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests
from helpers.node_state import pid_of
from helpers.redis_source import follow, redis_server
from helpers.resp import REDIS_SERVER
from helpers.users import add_user, enable

# The rows need longer than the timeout of one request.
RATE, ROWS, TIMEOUT = '100', 200, ('--timeout', '1s')
STARVED_SECONDS, RUNNING_SECONDS = 0.1, 0.005
KEYS = [f'row/{i}' for i in range(ROWS)]
TSV = ''.join(f'{key}\tv\n' for key in KEYS).encode()


def as_ann(c):
    return '--user', 'ann', '--password-file', c.path('ann.pw')


def under_each_limit(c, name, job):
    """Runs JOB(bucket, flags to log in) twice at once: under a bucket's limit, and under a user's."""
    c.must('bucket', 'create', f'{name}-limited', '--rate', RATE, *SLOW)
    c.must('bucket', 'create', f'{name}-free', *SLOW)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(job, (f'{name}-limited', f'{name}-free'), ((), as_ann(c))))


def count(c, bucket, who):
    return int(c.must('scan', '--count', '-c', 'strong', '--bucket', bucket, *SLOW, *who))


def starve(pid, until):
    """Lets the process PID run only for moments, until the process UNTIL has ended."""
    while until.poll() is None:
        for number, seconds in (signal.SIGSTOP, STARVED_SECONDS), (signal.SIGCONT, RUNNING_SECONDS):
            os.kill(pid, number)
            with contextlib.suppress(subprocess.TimeoutExpired):
                until.wait(seconds)


def load_export_and_deletion_by_prefix_finish(c):
    def job(bucket, who):
        c.must('load', '-', '--bucket', bucket, *TIMEOUT, *who, stdin=TSV)
        equal(len(c.must('export', '--bucket', bucket, *who).splitlines()), ROWS)
        equal(c.must('del', '--prefix', 'row/1', '--yes', '--bucket', bucket, *who), b'111\n')
    under_each_limit(c, 'load', job)


def restores_and_a_dry_run_finish(c):
    def job(bucket, who):
        into = '--bucket', '0', '--into', bucket, *TIMEOUT, *who
        c.must('archive', 'restore', c.archive, *into, '--dry-run')
        c.must('backup', 'restore', c.backup, *into)
        equal(count(c, bucket, who), ROWS)
    under_each_limit(c, 'restore', job)


def commands_with_many_keys_finish_and_keep_the_order_of_a_key(c):
    def job(bucket, who):
        keys, there = KEYS[:50], ('--bucket', bucket, *who)
        c.must('mput', *[word for key in keys for word in (key, 'old', key, 'new')], *there)
        equal(c.must('mget', *keys, '-o', 'raw', *there).decode(), ''.join(f'{key}\tnew\n' for key in keys))
        c.must('del', *keys, *there)
        equal(count(c, bucket, who), 0)
    under_each_limit(c, 'keys', job)


def a_copy_that_follows_redis_completes(c):
    if not REDIS_SERVER:
        raise Skipped('no redis-server')
    c.must('bucket', 'create', 'copy', '--rate', RATE, *SLOW)
    with redis_server(c) as (source, address):
        equal(source('MSET', *[word for key in KEYS for word in (key, 'v')]), '+OK')
        with follow(c, f'redis://{address}/0', '--bucket', 'copy', *TIMEOUT):
            equal(count(c, 'copy', ()), ROWS)


def an_archiver_completes_its_mark_and_frees_its_lock(c):
    c.must('user', 'set', 'ann', '--rate', '15')
    c.must('archive', 'run', c.archive, '--once', '--unencrypted', *as_ann(c))
    c.must('archive', 'end')
    c.must('user', 'set', 'ann', '--rate', RATE)


def a_load_finishes_although_a_starved_node_lets_its_rows_time_out_repeatedly(c):
    c.must('bucket', 'create', 'starved', '--rate', RATE, *SLOW)
    rows = 600
    with open(c.path('many.tsv'), 'w', encoding='ascii') as file:
        file.writelines(f'row/{i}\tv\n' for i in range(rows))
    words = [c.kvctl, 'load', file.name, '--bucket', 'starved', '-c', 'strong', *TIMEOUT]
    pipes = {'stdout': subprocess.DEVNULL, 'stderr': subprocess.PIPE}
    with subprocess.Popen(words, env=c.environment, text=True, **pipes) as load:
        contains(next((line for line in load.stderr if 'slowing down' in line), ''), 'over its rate limit')
        starve(pid_of(c, 'n1'), until=load)
        said = load.stderr.read()
    assert load.returncode == 0, said
    equal(count(c, 'starved', ()), rows)


def ctrl_c_ends_the_wait_and_counts_the_rows_that_are_left(c):
    c.must('bucket', 'create', 'slow', '--rate', '1', *SLOW)
    with open(c.path('rows.tsv'), 'wb') as file:
        file.write(TSV)
    words = [c.kvctl, 'load', file.name, '--bucket', 'slow', '-o', 'json', *TIMEOUT]
    pipes = {'stdout': subprocess.PIPE, 'stderr': subprocess.PIPE}
    with subprocess.Popen(words, env=c.environment, text=True, **pipes) as load:
        said = next((line for line in load.stderr if 'slowing down' in line), '')
        load.send_signal(signal.SIGINT)
        summary = json.loads(load.communicate(timeout=30)[0])
    contains(said, 'bucket slow is over its rate limit of 1 requests/s')
    equal((load.returncode, summary['records'] + summary['failed']), (130, ROWS))


def prepare(c):
    c.must('load', '-', '-c', 'strong', *SLOW, stdin=TSV)
    c.backup, c.archive = back_up(c), 'file://' + c.path('archive')
    c.must('archive', 'run', c.archive, '--once', *SLOW)
    add_user(c, 'ann')
    c.must('user', 'grant', 'ann', 'admin')
    c.must('user', 'set', 'ann', '--rate', RATE)
    enable(c)
    del c.environment['KVCTL_TIMEOUT']


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3], nodes=1) as cluster:
        prepare(cluster)
        sys.exit(run_tests([
            an_archiver_completes_its_mark_and_frees_its_lock,
            load_export_and_deletion_by_prefix_finish, restores_and_a_dry_run_finish,
            commands_with_many_keys_finish_and_keep_the_order_of_a_key, a_copy_that_follows_redis_completes,
            a_load_finishes_although_a_starved_node_lets_its_rows_time_out_repeatedly,
            ctrl_c_ends_the_wait_and_counts_the_rows_that_are_left], cluster))
