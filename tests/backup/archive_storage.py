# SPDX-License-Identifier: Apache-2.0
"""An archive keeps what it was told to: retention, other clusters, full storage, spares, and Amazon's protocol.

usage: archive_storage.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import datetime
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import threading
from unittest import mock

from helpers.archive_tools import PATIENCE, SLOW, Background, once
from helpers.archives import DENIED, REFUSED, USAGE, another, fails, files, put, secret_file, url_of, values
from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests, wait_for
from helpers.s3_server import ACCESS_KEY, BUCKET, REGION, SECRET_KEY, SESSION_TOKEN, S3Server, error

URL = f's3://{BUCKET}/kvd'
RUN = 'archive', 'run', URL, '--interval', '100ms'
FIRST_NETWORK = os.readlink('/proc/self/ns/net')


@contextlib.contextmanager
def s3(*clusters, **variables):
    with S3Server() as server, contextlib.ExitStack() as stack:
        for c in clusters:
            stack.enter_context(mock.patch.dict(c.environment, {**server.environment, **variables}))
        yield server


def is_refused(archiver, text):
    equal((archiver.process.wait(PATIENCE), archiver.talk()), (REFUSED, archiver.talk()))
    contains(archiver.talk(), text)


def set_identity(c, name, **fields):
    text = json.dumps({'cluster': c.json('status', *SLOW)['cluster']['uuid'], **fields}).encode()
    frame = b'\x28\xb5\x2f\xfd\x20' + bytes([len(text)]) + (len(text) << 3 | 1).to_bytes(3, 'little') + text
    pathlib.Path(c.path(f'{name}/kvd-archive')).write_bytes(b'KVDA\1'.ljust(16, b'\0') + frame)


def only_a_flag_changes_the_retention_and_says_what_that_removes(c, _):
    with another(c) as old:
        url = url_of(old, 'kept')
        for _ in range(3):
            once(old, url, '--keep', '30d')
        marks = [path.rpartition('/')[0] + f'/{1:016x}-{n + 1:012}-' + stamp(days=5 * n - 20).replace(':', '-')
                 for n, path in enumerate(files(old, 'kept', 'marks')[:2])]
        for path, aged in zip(files(old, 'kept', 'marks'), marks):  # retention goes by the names
            os.rename(path, aged)
        run = 'archive', 'run', url, '--once'
        claim('retention', 'not in', old.run(*run)[2])
        equal(files(old, 'kept', 'marks')[:2], marks)
        set_identity(old, 'kept')  # as release 0.3.0 writes it
        for _ in range(2):
            fails(old, 0, 'nothing is removed; pass --keep', *run)
        fails(old, 0, 'to 30d00h; this removes no mark', *run, '--keep', '30d')
        equal(files(old, 'kept', 'marks')[:2], marks)
        fails(old, 0, 'from 30d00h to 7d00h; this removes 1 mark, from', *run, '--keep', '7d')
        equal(files(old, 'kept', 'marks')[0], marks[1])
        once(old, url, '--keep', '1ms')
        oldest = files(old, 'kept', 'marks')[0]
        wait_for('the stored retention', lambda: once(old, url) and not os.path.exists(oldest))


def of_two_clusters_that_race_for_a_url_one_wins(*clusters):
    barrier, arrived = threading.Barrier(2), []

    def collide(request, *_):
        if request.command == 'PUT' and len(arrived) < 2:
            arrived.append(request.headers['If-None-Match'])
            barrier.wait(PATIENCE)
    with s3(*clusters) as server:
        server.rule = collide
        with Background(clusters[0], *RUN, '--once') as a, Background(clusters[1], *RUN, '--once') as b:
            codes = [archiver.process.wait(PATIENCE) for archiver in (a, b)]
        equal((sorted(codes), arrived), ([0, REFUSED], ['*', '*']))
        winner = clusters[codes.index(0)]
        equal(winner.json('archive', 'verify', URL)['cluster'], winner.json('status', *SLOW)['cluster']['uuid'])


def a_store_may_refuse_the_condition_in_any_way(c, other):
    for refusal in error(400, 'InvalidArgument'), error(404, 'NoSuchKey'), (405, b''):
        with s3(c, other) as server:
            server.rule = lambda request, *_, reply=refusal: request.headers['If-None-Match'] and reply
            equal([once(c, URL)['mark'] > 0 for _ in range(2)], [True, True])
            contains(other.run(*RUN, '--once')[2], 'belongs to cluster')


def a_put_with_an_error_inside_a_200_is_repeated(c, _):
    whole = error(200, 'InternalError')[1]
    bodies, failed = [whole, b' \n<?xml version="1.0"?>' + whole, whole[:10]], set()

    def fail_once(request, key, _):
        if request.command != 'PUT' or key in failed:
            return None
        failed.add(key)
        return 200, bodies[len(failed) % len(bodies)]
    with s3(c) as server:
        server.rule = fail_once
        once(c, URL)
        claim(len(failed), '>=', len(bodies))
        c.must('archive', 'verify', URL)


def a_foreign_writer_is_noticed_later(c, other):
    with s3(c, other) as server:
        once(other, URL)
        identity = server.objects['kvd/kvd-archive']
        server.objects.clear()
        server.rule = lambda request, *_: request.headers['If-None-Match'] and error(501, 'NotImplemented')
        with Background(c, *RUN) as archiver:
            archiver.next_marks(1)
            server.objects = {}
            archiver.until('a new archive', lambda: archiver.talk().count('a mark is stored') > 1)
            server.objects['kvd/kvd-archive'] = identity
            is_refused(archiver, 'belongs to cluster')
    with Background(c, 'archive', 'run', url_of(c, 'shared'), '--interval', '100ms') as archiver:
        def token(cluster):
            return os.path.basename(files(cluster, 'shared', 'marks')[-1])[:16]
        archiver.next_marks(1)
        wait_for('a higher token', lambda: once(other, url_of(other, 'shared')) and token(other) > token(c),
                 PATIENCE)
        shutil.copy(files(other, 'shared', 'marks')[-1], c.path('shared/marks'))
        is_refused(archiver, 'writes to this archive too')
    fails(c, REFUSED, 'writes to this archive too', 'archive', 'run', url_of(c, 'shared'), '--once')


def full_storage_is_pruned(c, _):
    for refusal, flags in (error(507, 'StorageFull'), ['--once']), (error(403, 'QuotaExceeded'), []):
        with s3(c) as server:
            for _ in range(3):
                once(c, URL)
            oldest = min(name for name in server.objects if '/marks/' in name)
            server.rule = lambda request, *_: request.command == 'PUT' and oldest in server.objects and refusal
            fails(c, 7, f'HTTP {refusal[0]}', *RUN, '--once')
            equal(c.json('archive', 'verify', URL)['restorable'], 3)
            with Background(c, *RUN, '--keep', '1ms', *flags) as archiver:
                archiver.reaches(4 if flags else 5)
                (archiver.ends_well if flags else archiver.stop)()
            c.must('archive', 'verify', URL)


def an_archiver_with_an_expired_token_leaves_the_lock_to_a_spare(c, _):
    with s3(c) as server, Background(c, *RUN) as first:
        first.next_marks(1)
        server.tokens.add('newer')
        c.environment['AWS_SESSION_TOKEN'] = 'newer'
        with Background(c, *RUN) as spare:
            spare.says('a mark is stored by')
            server.rule = lambda r, *_: r.headers['x-amz-security-token'] != 'newer' and error(400, 'ExpiredToken')
            spare.next_marks(1)
            first.says('a spare has taken over')
            spare.stop()
        first.says('waiting for the storage')
        server.rule = lambda *_: None
        first.next_marks(1)
        first.stop()
        c.must('archive', 'verify', URL)


def archivers_start_while_a_node_is_cut_off(c, _):
    def rule(words):
        if subprocess.run(f'ip rule {words}', shell=True, capture_output=True, check=False).returncode != 0:
            raise Skipped('there are no routing rules')
    if os.readlink('/proc/self/ns/net') == FIRST_NETWORK:
        raise Skipped('it needs a network namespace')
    rule('add pref 9 lookup local')
    rule('del pref 0')
    with Cluster(c.kvctl, c.environment['KVD']) as three:
        put(three, 'k', 'v')
        nodes = three.json('dev', 'ls', '--dir', three.dir)
        rule(f'add pref 1 dport {nodes[2]["peer_address"].rpartition(":")[2]} blackhole')
        three.environment['KVCTL_ENDPOINTS'] = nodes[0]['client_address']
        for _ in range(2):
            with Background(three, 'archive', 'run', url_of(three, 'cut')) as archiver:
                archiver.next_marks(1)
                archiver.stop()
                claim('did not confirm in time that it is in force', 'not in', archiver.talk())
        rule('del pref 1')


def redirects_are_signed_again_and_puts_ask_for_encryption(c, _):
    seen, sse = set(), 'x-amz-server-side-encryption'
    with s3(c, KVCTL_S3_SSE='aws:kms', KVCTL_S3_SSE_KMS_KEY_ID='alias/kvd') as front, S3Server() as back:
        host = f'127.0.0.1:{back.server_port}'
        front.rule = lambda r, *_: (307, f'http://{host}{r.path}'.encode())
        back.rule = lambda r, *_: seen.add((r.command, *map(r.headers.get, ('Host', sse, sse + '-aws-kms-key-id'))))
        once(c, URL)
        c.must('archive', 'verify', URL)
        equal(seen, {('PUT', host, 'aws:kms', 'alias/kvd'), ('GET', host, None, None)})
        back.rule = front.rule
        fails(c, 1, 'too many redirects', 'archive', 'ls', URL)
        front.rule = lambda *_: (307, url_of(c, 'nothing').encode())
        fails(c, 1, 'without an https:// location', 'archive', 'ls', URL)
        fails(c, USAGE, 'must be AES256', *RUN, KVCTL_S3_SSE='yes')
        fails(c, USAGE, 'needs KVCTL_S3_SSE=aws:kms', *RUN, KVCTL_S3_SSE='AES256')


def stamp(**ahead):
    then = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(**ahead)
    return then.isoformat(timespec='milliseconds').replace('+00:00', 'Z')


def credentials(token, **life):
    return {'AccessKeyId': ACCESS_KEY, 'SecretAccessKey': SECRET_KEY, 'SessionToken': token,
            'Expiration': stamp(**life)}


def replace(c, name, text):
    os.replace(secret_file(c, 'next', text), c.path(name))
    return c.path(name)


def the_shared_files_and_their_process_are_read_again(c, _):
    def issue(token, hours=1):
        replace(c, 'the keys', json.dumps({'Version': 1, **credentials(token, hours=hours)}))
        replace(c, 'credentials', f'[default]\r\naws_access_key_id={ACCESS_KEY}\r\n'
                f'AWS_SECRET_ACCESS_KEY = {SECRET_KEY}\naws_session_token = {token}')
        server.tokens = {token}
    config = replace(c, 'config', f"""
[default]
region = {REGION}
# region = commented
s3 =
  region = nested
[profile process]
  region = {REGION}
  credential_process = cat "{c.path('the keys')}"
[profile chained]
role_arn = arn:aws:iam::1:role/other
""" + ''.join(f'[profile {name}]\ncredential_process = {name}\n' for name in ('false', 'true', 'yes', '/no/such')))
    with s3(c, AWS_ACCESS_KEY_ID='', AWS_REGION='', AWS_CONFIG_FILE=config,
            AWS_SHARED_CREDENTIALS_FILE=c.path('credentials')) as server:
        for profile in '', 'process':
            c.environment['AWS_PROFILE'] = profile
            issue('first')
            with Background(c, *RUN) as archiver:
                archiver.next_marks(1)
                issue('second')
                archiver.next_marks()
                claim('trying again', 'not in', archiver.talk())
                archiver.stop()
        issue(SESSION_TOKEN, hours=-1)
        for profile, code, text in [('process', DENIED, 'have expired'), ('false', DENIED, 'false failed'),
                                    ('true', DENIED, 'must print'), ('yes', DENIED, 'printed too much'),
                                    ('/no/such', USAGE, 'cannot start'), ('chained', USAGE, 'cannot assume'),
                                    ('absent', USAGE, 'no credentials')]:
            fails(c, code, text, 'archive', 'ls', URL, AWS_PROFILE=profile)
        fails(c, 0, '', 'archive', 'ls', URL, **server.environment)


def a_web_identity_is_renewed_without_a_refusal(c, _):
    role, used, outages = 'arn:aws:iam::1:role/kvd', set(), [error(400, 'IDPCommunicationError')]

    def sts(form):
        token = form.pop('WebIdentityToken')
        if form != {'Action': 'AssumeRoleWithWebIdentity', 'Version': '2011-06-15', 'RoleArn': role,
                    'RoleSessionName': 'kvctl'}:
            return error(403, 'AccessDenied')
        server.tokens.add(token)
        text = ''.join(f'<{name}>{value}</{name}>' for name, value in credentials(token, seconds=6).items())
        for name in 'Credentials', 'AssumeRoleWithWebIdentityResult', 'AssumeRoleWithWebIdentityResponse':
            text = f'<{name}>{text}</{name}>'
        return outages.pop() if outages else (200, text.encode())
    with S3Server() as issuer, s3(c, AWS_ACCESS_KEY_ID='', AWS_ROLE_ARN=role,
                                  AWS_ENDPOINT_URL_STS=issuer.environment['AWS_ENDPOINT_URL'],
                                  AWS_WEB_IDENTITY_TOKEN_FILE=replace(c, 'token', 'a' * 2000)) as server:
        issuer.sts, server.rule = sts, lambda r, *_: used.add(r.headers['x-amz-security-token'])
        with Background(c, *RUN) as archiver:
            archiver.next_marks(1)
            replace(c, 'token', 'next+/=\n')
            archiver.until('the renewal', lambda: 'next+/=' in used)
            archiver.stop()
        fails(c, DENIED, 'trust policy', 'archive', 'ls', URL, AWS_ROLE_ARN='another')
        fails(c, USAGE, 'set AWS_ROLE_ARN', 'archive', 'ls', URL, AWS_ROLE_ARN='')
        fails(c, DENIED, 'no web identity token', 'archive', 'ls', URL, AWS_WEB_IDENTITY_TOKEN_FILE=c.path('none'))


def a_base_continues_where_the_last_archiver_stopped(c, _):
    """First without any mark, and then while marks go on."""
    rows = {f'k{i}': random.Random(i).randbytes(4000).hex() * 25 for i in range(120)}  # two segments

    def interrupt(source, server, *flags):
        segments, released, ending, held = [], threading.Event(), threading.Event(), threading.Event()

        def hold_the_second_segment(request, key, body):
            if request.command == 'PUT' and key.startswith('kvd/marks/') and ending.is_set():
                held.set()
                released.wait(PATIENCE)
                return error(503, 'SlowDown')
            if request.command == 'PUT' and len(body) > 50000:
                segments.append(key)
                if len(segments) > 1:
                    released.wait(PATIENCE)
                    return error(503, 'SlowDown')
            return None

        server.rule = hold_the_second_segment
        with Background(source, *RUN, *flags) as archiver:
            archiver.until('a draft', lambda: 'kvd/draft' in server.objects)
            change(source, 'during')
            ending.set()  # a stop between a mark and its draft costs a new base
            if any(key.startswith('kvd/marks/') for key in list(server.objects)):
                archiver.until('the next mark', held.is_set)
            archiver.process.terminate()
            released.set()
            archiver.process.wait(PATIENCE)
        server.rule = lambda *_: None

    def change(source, value):
        for key in [key for key in rows if len(rows[key]) > 100][:3]:
            rows[key] = value
            put(source, key, value)

    with another(c) as source, s3(source) as server:
        source.must('load', '-', '--format', 'tsv', *SLOW,
                    stdin=''.join(f'{key}\t{value}\n' for key, value in rows.items()).encode())
        keys = [secret_file(source, name, name * 64) for name in 'ab']
        for files_of_keys in keys[0], f'{keys[1]},{keys[0]}':
            flags = '--encryption-key-file', files_of_keys
            interrupt(source, server, *flags)
            change(source, 'between')
            code, _, talk = source.run('archive', 'run', URL, '--once', *flags)
            contains(talk, 'continuing the base after')
            contains(talk, f'the base is complete: {len(rows)} keys')
            equal(code, 0)
            claim('taking a base', 'not in', talk)
            claim('kvd/draft', 'not in', server.objects)
            source.must('archive', 'verify', URL, *flags)
            with another(c) as target, mock.patch.dict(target.environment, server.environment):
                target.must('archive', 'restore', URL, *flags, *SLOW)
                claim(values(target, '0'), '==', rows)


def main():
    with Cluster(*sys.argv[1:3], nodes=1) as c, another(c) as other:
        return run_tests([only_a_flag_changes_the_retention_and_says_what_that_removes,
                          of_two_clusters_that_race_for_a_url_one_wins, a_foreign_writer_is_noticed_later,
                          a_store_may_refuse_the_condition_in_any_way, a_put_with_an_error_inside_a_200_is_repeated,
                          a_base_continues_where_the_last_archiver_stopped,
                          full_storage_is_pruned, an_archiver_with_an_expired_token_leaves_the_lock_to_a_spare,
                          redirects_are_signed_again_and_puts_ask_for_encryption,
                          the_shared_files_and_their_process_are_read_again,
                          a_web_identity_is_renewed_without_a_refusal, archivers_start_while_a_node_is_cut_off],
                         c, other)


if __name__ == '__main__':
    sys.exit(main())
