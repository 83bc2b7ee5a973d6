# SPDX-License-Identifier: Apache-2.0
"""kvctl archive against real nodes: what a mark carries, damage, retention, gaps, standbys, and S3.

usage: archive.py KVCTL KVD      (TAP on stdout)
"""

import collections
import contextlib
import os
import random
import shutil
import sys
import urllib.request

from helpers.archive_tools import SLOW, Background, export, once
from helpers.archives import (CHECK_FAILED, CONDITION_FAILED, DENIED, HOUR_MS, NOT_FOUND, REFUSED, USAGE, add_user,
                              another, fails, files, policies, put, secret_file, set_clock, url_of, values)
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses
from helpers.s3_server import BUCKET, S3Server


def delete(c, *words):
    c.must('del', *words, '-c', 'strong', *SLOW)


def redis(c, *words):
    with Connection(addresses(c)[0]) as r:
        return r(*words)


def a_mistake_is_undone_from_the_mark_before_it(c):
    url = url_of(c, 'undo')
    c.must('bucket', 'create', 'shop', *SLOW)
    for key in 'order/1', 'order/2', 'order/3', 'user/1':
        put(c, key, 'first', '--bucket', 'shop')
    oldest = once(c, url)
    put(c, 'order/1', 'second', '--bucket', 'shop')
    delete(c, 'order/3', '--bucket', 'shop')
    before = once(c, url)
    delete(c, '--prefix', 'order/', '--bucket', 'shop', '--yes')
    put(c, 'order/2', 'later', '--bucket', 'shop')
    once(c, url)
    restore = 'archive', 'restore', url, '--at', before['time'], '--bucket', 'shop', *SLOW
    dry = c.json(*restore, '--prefix', 'order/', '--dry-run')
    equal((dry['records'], dry['kept'], dry['time']), (1, 1, before['time']))
    equal(values(c, 'shop'), {'order/2': 'later', 'user/1': 'first'})
    c.must(*restore, '--prefix', 'order/')
    equal(values(c, 'shop'), {'order/1': 'second', 'order/2': 'later', 'user/1': 'first'})
    c.must(*restore, '--overwrite')
    equal(values(c, 'shop')['order/2'], 'first')
    c.must('bucket', 'drop', 'shop', '--yes', *SLOW)
    once(c, url)
    fails(c, NOT_FOUND, 'has no bucket "shop"', 'archive', 'restore', url, '--at', '-0s', '--bucket', 'shop')
    c.must('archive', 'restore', url, '--at', oldest['time'], '--bucket', 'shop', '--into', 'then', *SLOW)
    equal(values(c, 'then'), dict.fromkeys(['order/1', 'order/2', 'order/3', 'user/1'], 'first'))
    c.must('bucket', 'drop', 'then', '--yes', *SLOW)
    fails(c, NOT_FOUND, 'no mark before', 'archive', 'restore', url, '--at', '-1h', '--bucket', '0')
    fails(c, REFUSED, 'cannot restore everything', 'archive', 'restore', url)
    fails(c, REFUSED, 'its own archive', 'archive', 'restore', url, '--follow')


def rounds(c):
    """Of strong writes, without and with a prepare. The metrics lag a little."""
    with open(os.path.join(c.dir, 'http'), encoding='utf-8') as file:
        node = file.read().split()[0]
    with urllib.request.urlopen(f'http://{node}/metrics', timeout=20) as page:
        lines = page.read().decode().splitlines()
    return collections.Counter({kind: int(line.split()[1]) for kind in ('fast', 'full') for line in lines
                                if line.startswith(f'kvd_strong_rounds_total{{kind="{kind}"')})


def only_a_bucket_that_the_restore_invents_is_written_without_conditions(c):
    url, keys = url_of(c, 'blind'), [f'key{i}' for i in range(200)]
    c.must('bucket', 'create', 'many', *SLOW)
    c.must('mput', '--bucket', 'many', *SLOW, *(word for key in keys for word in (key, 'old')))
    once(c, url)
    c.must('bucket', 'drop', 'many', '--yes', *SLOW)
    restore = 'archive', 'restore', url, '--bucket', 'many', *SLOW
    for into, kind in ('copy', 'fast'), ('many', 'full'):
        before = rounds(c)
        c.must(*restore, '--into', into)
        wait_for(f'{kind} rounds', lambda: (rounds(c) - before)[kind] > len(keys) / 2)
    for into in 'copy', 'many':
        put(c, keys[0], 'new', '--bucket', into)
        c.must(*restore, '--into', into)
        equal(values(c, into), {**dict.fromkeys(keys, 'old'), keys[0]: 'new'})
        c.must('bucket', 'drop', into, '--yes', *SLOW)


def mistakes_in_the_command_are_explained(c):
    url = url_of(c, 'mistakes')
    once(c, url)
    for code, text, *words in [
            (USAGE, 'not the URL of an archive', 'run', 'backup/dir'),
            (USAGE, 'not the URL of an archive', 'ls', 'file://relative'),
            (USAGE, 'not like s3://bucket/prefix', 'ls', 's3://bucket/a b'),
            (USAGE, 'not like s3://bucket/prefix', 'ls', 's3://bucket/../other'),
            (USAGE, 'set AWS_ACCESS_KEY_ID', 'ls', 's3://bucket'),
            (USAGE, '--interval must be', 'run', url, '--interval', '1ms'),
            (USAGE, 'a time with its zone', 'restore', url, '--at', '2026-03-01T12:00:00'),
            (USAGE, 'cannot be combined with --bucket', 'restore', url, '--follow', '--bucket', 'b'),
            (NOT_FOUND, 'there is no archive', 'verify', url_of(c, 'nothing')),
            (1, 'No such file', 'run', url_of(c, 'not/mounted')),
            (CONDITION_FAILED, 'not a standby', 'promote'),
            (REFUSED, 'is not encrypted', 'run', url, '--encryption-key-file', secret_file(c, 'other'))]:
        fails(c, code, text, 'archive', *words)


def a_mark_carries_types_expiry_tokens_buckets_users_and_settings(c):
    with another(c) as source, another(c) as target:
        url = url_of(source, 'all')
        source.must('bucket', 'create', 'cache', '--ttl', '1h', '--quota', '1GiB', *SLOW)
        source.must('bucket', 'create', 'gone', *SLOW)
        for when in 'base', 'changes':
            put(source, when, 'expires', '--bucket', 'cache')
            put(source, when, 'is dropped', '--bucket', 'gone')
            put(source, when, 'unnamed', '--bucket', '77', '--fence', '5')
            put(source, f'{when}/deleted', 'x', '--fence', '9')
            delete(source, f'{when}/deleted')
            equal(redis(source, 'HSET', when, 'field', 'value'), ':1')
            once(source, url)
        fails(c, REFUSED, 'belongs to cluster', 'archive', 'run', url)
        source.must('bucket', 'drop', 'gone', '--yes', *SLOW)
        source.must('config', 'set', 'limits.value_size', '2MiB', *SLOW)
        root, archiver = add_user(source, 'root', 'admin'), add_user(source, 'archiver', 'backup')
        watcher = add_user(source, 'watcher', 'monitor')
        source.must('auth', 'enable', *SLOW)
        fails(source, DENIED, 'DENIED', 'archive', 'run', url, '--once', *watcher)
        once(source, url, *archiver)
        target.must('archive', 'restore', url, *SLOW)
        fails(target, DENIED, 'DENIED', 'get', 'base')
        equal(export(target, *root), export(source, *root))
        equal(policies(target, *root), policies(source, *root))
        equal(target.json('user', 'ls', *root), source.json('user', 'ls', *root))
        equal(target.json('config', 'get', 'limits.value_size', *root)[0]['value'], '2MiB')
        for when in 'base', 'changes':
            fails(target, CONDITION_FAILED, 'fenc', 'put', f'{when}/deleted', 'x', '--fence', '8', *root)


def a_repeated_restore_does_not_mix_two_marks(c):
    with another(c) as target:
        url = url_of(c, 'again')
        put(c, 'again', 'first')
        mark = once(c, url)
        with spoiled(files(c, 'again', 'data')[0], flip):
            fails(target, CHECK_FAILED, 'incomplete', 'archive', 'restore', url, *SLOW)
        put(target, 'again', 'first')  # as if the restore had got so far
        put(c, 'again', 'second')
        once(c, url)
        fails(target, REFUSED, 'would be mixed', 'archive', 'restore', url)
        fails(target, REFUSED, 'would be mixed', 'archive', 'restore', url, '--at', '-0s')
        fails(target, REFUSED, 'in the future', 'archive', 'restore', url, '--at', '2200-01-01T00:00:00Z')
        done = target.json('archive', 'restore', url, '--at', mark['time'], *SLOW)
        equal((done['mark'], done['kept']), (mark['mark'], 1))


def an_encrypted_cluster_needs_a_key_and_the_storage_sees_nothing(c):
    source = another(c)
    source.environment['KVD_STORAGE_ENCRYPTION_KEY_FILE'] = old = secret_file(source, 'old')
    new, text = secret_file(source, 'new'), random.Random(1).randbytes(32).hex()
    with source:
        url = url_of(source, 'sealed')
        put(source, text[:32], text[32:])
        fails(source, REFUSED, 'would be in plain text', 'archive', 'run', url)
        equal(os.path.exists(source.path('sealed')), False)
        once(source, url_of(source, 'plain'), '--unencrypted')
        once(source, url, '--encryption-key-file', old)
        for name, sealed in ('plain', 0), ('sealed', 1):
            for path in files(source, name, '*'):
                with open(path, 'rb') as file:
                    data = file.read()
                equal((data[5], b'\x28\xb5\x2f\xfd' in data[:64]), (sealed, not sealed))  # a frame of Zstandard
        fails(source, REFUSED, 'pass its key', 'archive', 'verify', url)
        fails(source, REFUSED, 'another key', 'archive', 'restore', url, '--encryption-key-file', new)
        for _ in range(3):  # a new base, a mark after it, and one that retires the older marks
            once(source, url, '--encryption-key-file', f'{new},{old}', '--keep', '1ms')
        source.must('archive', 'verify', url, '--encryption-key-file', new)
        source.must('archive', 'restore', url, '--bucket', '0', '--into', '5', '--encryption-key-file', new)
        equal(values(source, '5'), {text[:32]: text[32:]})


def flip(path):
    with open(path, 'r+b') as file:
        file.seek(-5, os.SEEK_END)
        byte = file.read(1)[0]
        file.seek(-5, os.SEEK_END)
        file.write(bytes([byte ^ 1]))


@contextlib.contextmanager
def spoiled(path, spoil):
    shutil.copy(path, path + '.kept')
    spoil(path)
    yield
    os.replace(path + '.kept', path)


def every_changed_missing_or_swapped_object_is_detected(c):
    for name, key in ('plain', ()), ('sealed', ('--encryption-key-file', secret_file(c, 'key'))):
        url = url_of(c, name)
        marks = []
        for i in range(3):
            put(c, f'damage{i}', name)
            marks.append(once(c, url, *key))
        data, stored = files(c, name, 'data'), files(c, name, 'marks')
        for paths in data, stored:
            for i, path in enumerate(paths):
                for spoil in flip, os.remove, lambda path: shutil.copy(paths[i - 1], path):
                    if (path, spoil) != (stored[-1], os.remove):  # that is the archive as it was a mark earlier
                        with spoiled(path, spoil):
                            equal((path, c.run('archive', 'verify', url, *key)[0]), (path, CHECK_FAILED))
        restore = 'archive', 'restore', url, *key, '--bucket', '0', '--into', '8', '--dry-run'
        with spoiled(c.path(f'{name}/kvd-archive'), flip):
            fails(c, CHECK_FAILED, 'kvd-archive', 'archive', 'verify', url, *key)
            c.must(*restore)
        with spoiled(data[0], flip):
            fails(c, CHECK_FAILED, 'the archive is damaged', *restore)
        with spoiled(stored[1], os.remove):
            fails(c, CHECK_FAILED, 'are missing', *restore, '--at', marks[1]['time'])
            equal(c.json('archive', 'ls', url, *key)[1]['reason'], 'marks are missing')
        equal(c.json('archive', 'verify', url, *key)['restorable'], 3)
        os.remove(data[0])
        fails(c, CHECK_FAILED, 'nothing was restored', *restore)
        fails(c, 0, 'the last mark is damaged', 'archive', 'run', url, '--once', *key)
        equal(c.json('archive', 'verify', url, *key, codes=[CHECK_FAILED])['restorable'], 1)


def retention_removes_old_bases_and_keeps_every_mark_whole(c):
    url = url_of(c, 'short')
    with Background(c, 'archive', 'run', url, '--interval', '100ms', '--keep', '1s') as archiver:
        archiver.next_marks(1)
        oldest = files(c, 'short', 'data')[0]

        def change():
            put(c, 'counter', str(len(archiver.marks())))
            c.must('archive', 'verify', url)
            return not os.path.exists(oldest)
        archiver.until('the first base to go', change)
        fails(c, CONDITION_FAILED, '', 'archive', 'end')
        archiver.next_marks()
        archiver.stop()
    spans = c.json('archive', 'ls', url)
    claim(spans[0]['from'], '>', archiver.marks()[0]['time'])
    c.must('archive', 'restore', url, '--bucket', '0', '--into', '9', *SLOW)
    equal(values(c, '9'), values(c, '0'))


def a_clock_that_jumps_ahead_expires_no_mark(c):
    with another(c) as source:
        url = url_of(source, 'jump')
        marks = [once(source, url) for _ in range(2)]
        set_clock(source, 'n1', HOUR_MS)
        marks += [once(source, url, '--keep', '30m') for _ in range(2)]
        equal(source.json('archive', 'ls', url)[0]['from'], marks[0]['time'])


def a_running_archiver_notices_that_its_base_is_gone(c):
    url = url_of(c, 'emptied')
    put(c, 'emptied', 'x')
    with Background(c, 'archive', 'run', url, '--interval', '100ms', '--keep', '2s') as archiver:
        archiver.next_marks(1)
        os.remove(files(c, 'emptied', 'data')[0])
        archiver.says('after a gap')
        archiver.stop()
    c.must('archive', 'restore', url, '--bucket', '0', '--into', '11', *SLOW)
    equal(values(c, '11'), values(c, '0'))


def has_fallen_behind(c, name, *login):
    """Tries on a copy, so that the archive does not catch up."""
    shutil.rmtree(c.path('copy'), ignore_errors=True)
    shutil.copytree(c.path(name), c.path('copy'))
    return 'gap' in c.run('archive', 'run', url_of(c, 'copy'), '--once', '--backlog-size', '1', *login)[2]


def a_standby_follows_everything_through_a_gap_and_is_promoted(c):
    with another(c) as source, another(c) as standby:
        url = url_of(source, 'standby')
        follow = 'archive', 'restore', url, '--follow'
        source.must('bucket', 'create', 'b', '--quota', '1GiB', *SLOW)
        source.must('role', 'add', 'app', *SLOW)
        source.must('role', 'grant', 'app', 'read', '--bucket', 'b', *SLOW)
        root, app = add_user(source, 'root', 'admin'), add_user(source, 'app', 'app')
        add_user(source, 'leaver', 'app')
        for key in 'stays', 'deleted', 'expires', 'deleted in the gap':
            put(source, key, 'first')
        put(source, 'old', 'x', '--bucket', 'b')
        mark = once(source, url)
        put(c, 'in use', 'yes')
        fails(c, REFUSED, 'holds keys', *follow)
        with Background(standby, *follow) as follower:
            follower.reaches(mark['mark'])
            fails(standby, REFUSED, 'standby', 'put', 'k', 'v')
            delete(source, 'deleted', '--fence', '3')
            put(source, 'expires', 'second', '--ttl', '1ms')
            source.must('bucket', 'drop', 'b', '--yes', *SLOW)
            source.must('bucket', 'create', 'b', '--quota', '2GiB', '--ttl', '1h', *SLOW)
            source.must('role', 'grant', 'app', 'read', '--bucket', 'b', *SLOW)
            put(source, 'new', 'y', '--bucket', 'b')
            source.must('user', 'rm', 'leaver', *SLOW)
            source.must('user', 'passwd', 'app', '--new-password-file', secret_file(source, 'app', 'a longer one'))
            source.must('auth', 'enable', *SLOW)
            follower.reaches(once(source, url, *root)['mark'])
            equal(export(standby, *root), export(source, *root))
            equal(standby.must('get', 'new', '--bucket', 'b', *app), b'y')
            follower.stop()
        once(source, url, '--backlog-size', '1', *root)
        delete(source, 'deleted in the gap', *root)
        wait_for('the nodes to forget the change', lambda: has_fallen_behind(source, 'standby', *root), 120)
        fails(source, 0, 'no longer has all changes', 'archive', 'run', url, '--once', *root)
        equal(source.json('archive', 'ls', url)[-2]['reason'], 'changes were lost')
        with Background(standby, *follow) as follower:
            follower.until('a mark', follower.marks)
            contains(follower.talk(), 'lacks changes')
            put(source, 'last', 'z', *root)
            newest = once(source, url, *root)
            equal(standby.json('archive', 'promote')['mark'], newest['mark'])
            follower.ends_well()
        equal(export(standby, *root), export(source, *root))
        equal(policies(standby, *root), policies(source, *root))
        equal(standby.json('user', 'ls', *root), source.json('user', 'ls', *root))
        put(standby, 'k', 'v', *root)
        fails(standby, REFUSED, 'holds keys', *follow, *root)


def a_standby_outlives_its_mark_and_needs_consent_without_its_archive(c):
    with another(c) as standby:
        url = url_of(c, 'lost')
        c.must('role', 'add', 'brief', *SLOW)
        put(c, 'brief', 'x')
        once(c, url)
        with Background(standby, 'archive', 'restore', url, '--follow') as follower:
            follower.reaches(1)
        c.must('role', 'rm', 'brief', *SLOW)
        delete(c, 'brief')
        for _ in range(2):
            newest = once(c, url, '--keep', '1ms')
        with Background(standby, 'archive', 'restore', url, '--follow') as follower:
            follower.reaches(newest['mark'])
            contains(follower.talk(), 'filling the standby')
        equal(export(standby), export(c))
        claim(b'brief', 'not in', standby.must('role', 'ls'))
        shutil.rmtree(c.path('lost'))
        fails(standby, NOT_FOUND, '--without-archive', 'archive', 'promote')
        fails(standby, 0, 'part of a mark', 'archive', 'promote', '--without-archive')
        put(standby, 'k', 'v')


def a_standby_keeps_nothing_that_was_removed_and_refuses_a_stale_archive(c):
    with another(c) as standby:
        url = url_of(c, 'fresh')
        put(c, 'doomed', 'x', '--bucket', '78')
        c.must('bucket', 'create', 'named', *SLOW)
        once(c, url)
        shutil.copytree(c.path('fresh'), c.path('stale'))
        add_user(standby, 'local', 'monitor')
        with Background(standby, 'archive', 'restore', url, '--follow') as follower:
            follower.reaches(1)
            c.must('bucket', 'create', 'briefly', '--number', '78', *SLOW)
            for name in 'briefly', 'named':
                c.must('bucket', 'drop', name, '--yes', *SLOW)
            follower.reaches(once(c, url)['mark'])
            follower.stop()
        equal((export(standby), policies(standby)), (export(c), policies(c)))
        fails(standby, REFUSED, 'ends before', 'archive', 'promote', url_of(c, 'stale'))
        add_user(c, 'visitor', 'monitor')
        put(c, 'visit', 'x')
        earlier = set(files(c, 'fresh', 'data'))
        once(c, url)
        with spoiled(min(set(files(c, 'fresh', 'data')) - earlier), flip):  # the step ends after the catalog
            fails(standby, CHECK_FAILED, 'not promoted', 'archive', 'promote')
        contains(standby.must('user', 'ls'), b'visitor')
        c.must('user', 'rm', 'visitor', *SLOW)
        once(c, url)
        equal(standby.json('archive', 'promote')['mark'], 4)
        equal([user['name'] for user in standby.json('user', 'ls')], ['local'])


def s3_requests_are_signed_retried_and_paged(c):
    with S3Server() as server:
        c.environment.update(server.environment)
        url = f's3://{BUCKET}/some/prefix'
        server.objects['some/prefix/marks/not a mark'] = server.objects['some/prefix2/data/x'] = b'foreign'
        server.faults.extend([503, 'cut', None, 'cut', None, 503, 'cut'])
        for i in range(4):
            put(c, 'in S3', str(i))
            once(c, url)
        server.faults.extend(['stall', None, 'cut'])
        equal(c.json('archive', 'verify', url, '--timeout', '500ms')['restorable'], 4)
        c.must('archive', 'restore', url, '--bucket', '0', '--into', '10', *SLOW)
        equal(values(c, '10'), values(c, '0'))
        once(c, url, '--keep', '1ms')
        claim(c.json('archive', 'verify', url)['marks'], '<=', 4)
        equal(list(server.objects.values()).count(b'foreign'), 2)
        fails(c, DENIED, 'SignatureDoesNotMatch', 'archive', 'ls', url, AWS_SECRET_ACCESS_KEY='wrong')
        fails(c, 1, 'create the bucket', 'archive', 'run', 's3://other')
        fails(c, USAGE, 'AWS_ENDPOINT_URL must be', 'archive', 'ls', url, AWS_ENDPOINT_URL='file:///')


def main():
    with Cluster(*sys.argv[1:3], nodes=1) as c:
        return run_tests([a_mistake_is_undone_from_the_mark_before_it, mistakes_in_the_command_are_explained,
                          only_a_bucket_that_the_restore_invents_is_written_without_conditions,
                          a_mark_carries_types_expiry_tokens_buckets_users_and_settings,
                          a_repeated_restore_does_not_mix_two_marks,
                          an_encrypted_cluster_needs_a_key_and_the_storage_sees_nothing,
                          every_changed_missing_or_swapped_object_is_detected,
                          retention_removes_old_bases_and_keeps_every_mark_whole,
                          a_clock_that_jumps_ahead_expires_no_mark,
                          a_running_archiver_notices_that_its_base_is_gone,
                          a_standby_follows_everything_through_a_gap_and_is_promoted,
                          a_standby_outlives_its_mark_and_needs_consent_without_its_archive,
                          a_standby_keeps_nothing_that_was_removed_and_refuses_a_stale_archive,
                          s3_requests_are_signed_retried_and_paged], c)


if __name__ == '__main__':
    sys.exit(main())
