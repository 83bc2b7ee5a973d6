# SPDX-License-Identifier: Apache-2.0
"""Transfers run while nodes and the archiver are killed, and every mark that is restored conserves the money.

usage: archive_faults.py KVCTL KVD      (TAP on stdout)

SeaweedFS is the program in $WEED or on the PATH, or else micromamba installs it from conda-forge.
"""

import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import urllib.request

from helpers.archive_tools import (CALLER, PATIENCE, SLOW, Background, await_commits, balances, export, once,
                                   open_bank, transfers)
from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, own_network, pause, run_tests, wait_for
from helpers.s3_server import BUCKET, S3Server

FIRST_BUCKET = 1000


@contextlib.contextmanager
def clusters(programs, environment):
    with Cluster(*programs[:2], nodes=4) as c, Cluster(*programs[:2], nodes=1) as target:
        c.environment.update(environment)
        target.environment.update(environment)
        open_bank(c)
        with open(os.open(c.path('key'), os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
            file.write(os.urandom(32).hex())
        yield c, target, ('--encryption-key-file', c.path('key'))


def archive_through_kills(c, url, flags, meanwhile=lambda archiver: None):
    """Returns the marks that the archivers reported. The last one follows the last transfer."""
    run = 'archive', 'run', url, '--interval', '300ms', *flags
    with Background(c, *run) as first, contextlib.ExitStack() as stack:
        with transfers(c) as commits:
            first.next_marks(2)
            spare = stack.enter_context(Background(c, *run))
            spare.says('waiting as a spare')
            for node in 'n1', 'n3':
                c.kill(node)
                await_commits(commits)
                first.next_marks(2)
                c.start(node)
                await_commits(commits)
            meanwhile(first)
            equal(spare.marks(), [])
            first.kill()
            spare.next_marks(2)
            contains(spare.talk(), 'continuing from the mark')
            await_commits(commits)
        spare.next_marks()
        spare.stop()
        claim('taking a base', 'not in', spare.talk())
        return first.marks() + spare.marks()


def check_marks(c, target, url, flags, marks):
    for mark in marks:
        done = target.json('archive', 'restore', url, '--at', mark['time'], '--bucket', 'bank',
                           '--into', str(FIRST_BUCKET + mark['mark']), *flags, *SLOW)
        equal(done['mark'], mark['mark'])
    restored = export(target)
    states = [balances(restored[FIRST_BUCKET + mark['mark']]) for mark in marks]
    equal(states[-1], balances(export(c)['bank']))
    claim(len(set(states)), '>=', 4)
    report = target.json('archive', 'verify', url, *flags)
    equal(report['problems'], [])
    claim(report['restorable'], '>=', len(marks))


def every_mark_in_a_directory_conserves_the_money(*programs):
    def move_partitions(archiver):
        c.must('dev', 'add', '--dir', c.dir, seconds=PATIENCE)
        archiver.next_marks(2)
    with clusters(programs, {}) as (c, target, _):
        url = 'file://' + c.path('archive')
        check_marks(c, target, url, (), archive_through_kills(c, url, (), move_partitions))


def every_mark_on_a_server_that_misbehaves_conserves_the_money(*programs):
    def refuse_for_a_while(archiver):
        server.standing = 403
        archiver.says('HTTP 403 AccessDenied')
        server.standing = None
        server.faults.extend([503] * 9)  # more than one request's attempts
        archiver.next_marks(2)
        server.faults.extend(['cut', None, 'stall', None, 503, 'cut'])
        archiver.until('faults', lambda: not server.faults)
        archiver.next_marks(2)
    own_network()
    with S3Server() as server, clusters(programs, server.environment) as (c, target, key):
        url = f's3://{BUCKET}/prod/kvd'
        marks = archive_through_kills(c, url, (*key, '--timeout', '3s'), refuse_for_a_while)
        server.faults.extend([503, 'cut', None, 'cut', 503, None, None, None] * len(marks))
        check_marks(c, target, url, key, marks)
        equal([server.seen[fault] > 0 for fault in (503, 403, 'stall', 'cut', 'page')], [True] * 5)
        equal([name for name, data in server.objects.items() if data[:6] != b'KVDA\1\1'], [])


def free_ports(count):
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(('127.0.0.1', 0))).getsockname()[1] for _ in range(count)]


@contextlib.contextmanager
def seaweedfs(weed):
    """Yields the variables for a server with the bucket BUCKET. Only signed requests may touch its objects."""
    names = [f'-{part}.port{kind}' for part in ('master', 'volume', 'filer', 's3') for kind in ('', '.grpc')]
    ports = dict(zip(names, free_ports(len(names))))
    with tempfile.TemporaryDirectory() as folder, open(f'{folder}/log', 'wb') as log:
        with open(f'{folder}/s3.json', 'w', encoding='ascii') as file:
            json.dump({'identities': [
                {'name': 'kvd', 'credentials': [{'accessKey': 'access', 'secretKey': 'secret'}],
                 'actions': ['Admin', 'Read', 'Write', 'List']}]}, file)
        server = subprocess.Popen(
            [weed, 'server', f'-dir={folder}', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false',
             '-master.volumeSizeLimitMB=64', '-volume.max=32', '-s3', f'-s3.config={folder}/s3.json',
             '-s3.port.iceberg=0', f'-s3.localSocket={folder}/s3.sock', f'-filer.localSocket={folder}/filer.sock',
             *(f'{name}={port}' for name, port in ports.items())], cwd=folder, stdout=log, stderr=log)
        try:
            create = urllib.request.Request(f'http://127.0.0.1:{ports["-filer.port"]}/buckets/{BUCKET}/',
                                            method='POST')
            wait_for('the filer', lambda: urllib.request.urlopen(create).close() or True, 120)
            s3 = '127.0.0.1', ports['-s3.port']
            wait_for('S3', lambda: socket.create_connection(s3).close() or True, 120)
            yield {'AWS_ENDPOINT_URL': f'http://127.0.0.1:{s3[1]}', 'AWS_ACCESS_KEY_ID': 'access',
                   'AWS_SECRET_ACCESS_KEY': 'secret'}
        finally:
            server.kill()
            server.wait()


def every_mark_in_seaweedfs_conserves_the_money(*programs):
    if not programs[2]:
        raise Skipped('weed is not installed, and micromamba is missing or could not install it')
    own_network()
    with seaweedfs(programs[2]) as environment, clusters(programs, environment) as (c, target, key):
        url = f's3://{BUCKET}/prod/kvd'
        check_marks(c, target, url, key, archive_through_kills(c, url, key))
        equal(c.run('archive', 'ls', url, *key, AWS_SECRET_ACCESS_KEY='wrong')[0], 9)
        once(c, url, *key, '--keep', '1ms')
        claim(c.json('archive', 'verify', url, *key)['marks'], '<=', 4)


def a_standby_that_is_killed_is_promoted_at_a_mark(*programs):
    with clusters(programs, {}) as (c, standby, _):
        url = 'file://' + c.path('archive')
        follow = 'archive', 'restore', url, '--follow', '--inflight', '1'
        # New bases come all the time, and the follower crosses them.
        with Background(c, 'archive', 'run', url, '--interval', '200ms', '--keep', '3s') as archiver:
            with transfers(c):
                archiver.next_marks(1)
                for _ in range(3):
                    with Background(standby, *follow) as follower:
                        follower.next_marks(3)
                    archiver.next_marks(3)
                archiver.says('older than --keep')
                with Background(standby, *follow) as follower:
                    follower.next_marks(1)
                    pause(follower.process.pid)
                    archiver.next_marks(2)
                    archiver.kill()
                    standby.must('archive', 'promote', *SLOW, seconds=PATIENCE)
                    promoted = balances(export(standby)['bank'])
                    follower.process.send_signal(signal.SIGCONT)
                    follower.ends_well()
        equal(balances(export(standby)['bank']), promoted)
        standby.must('archive', 'restore', url, '--bucket', 'bank', '--into', 'newest', *SLOW)
        equal(balances(export(standby)['newest']), promoted)
        with transfers(standby) as commits:
            await_commits(commits)
        balances(export(standby)['bank'])


def an_archiver_that_was_paused_gives_way_to_its_spare(*programs):
    with clusters(programs, {}) as (c, target, _):
        url = 'file://' + c.path('archive')
        run = 'archive', 'run', url, '--interval', '300ms'
        with Background(c, *run) as first:
            with transfers(c) as commits:
                first.next_marks()
                await_commits(commits)
                pause(first.process.pid)
                with Background(c, *run) as spare:
                    spare.next_marks()
                    first.process.send_signal(signal.SIGCONT)
                    first.says('waiting as a spare')
                    stale = len(first.marks())
                    spare.next_marks()
                    spare.stop()
                first.next_marks()
            first.next_marks()
            first.stop()
        check_marks(c, target, url, (), spare.marks() + first.marks()[stale:])


def large_values_span_segments_and_cause_a_new_base(*programs):
    with Cluster(*programs[:2], nodes=1) as c:
        url = 'file://' + c.path('archive')
        once(c, url)
        rows = ''.join(f'k{i}\t' + f'{i:08}' * 125000 + '\n' for i in range(70))
        c.must('load', '-', '--format', 'tsv', '--inflight', '4', *SLOW, stdin=rows.encode(), seconds=PATIENCE)
        contains(c.run('archive', 'run', url, '--once', seconds=PATIENCE)[2], 'the changes have outgrown')
        claim(c.json('archive', 'verify', url)['rows'], '>=', 140)
        c.must('archive', 'restore', url, '--bucket', '0', '--prefix', 'k6', '--into', '1', *SLOW)
        restored = export(c, '--prefix', 'k6')
        equal(len(restored[1]), 11)
        claim(restored[1], '==', restored[0])


def find_weed(folder):
    """Before the tests leave the machine's network. None if it cannot be had."""
    found = os.environ.get('WEED') or shutil.which('weed')
    if found or not shutil.which('micromamba'):
        return found
    done = subprocess.run(['micromamba', 'create', '-y', '-q', '-p', f'{folder}/env', '-c', 'conda-forge',
                           'seaweedfs'], env=CALLER, stdout=sys.stderr, check=False)
    return f'{folder}/env/bin/weed' if done.returncode == 0 else None


def main():
    with tempfile.TemporaryDirectory() as folder:
        return run_tests([every_mark_in_a_directory_conserves_the_money,
                          every_mark_on_a_server_that_misbehaves_conserves_the_money,
                          every_mark_in_seaweedfs_conserves_the_money,
                          a_standby_that_is_killed_is_promoted_at_a_mark,
                          an_archiver_that_was_paused_gives_way_to_its_spare,
                          large_values_span_segments_and_cause_a_new_base], *sys.argv[1:3], find_weed(folder))


if __name__ == '__main__':
    sys.exit(main())
