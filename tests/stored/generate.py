#!/usr/bin/python3 -B
# SPDX-License-Identifier: Apache-2.0
"""Makes the fixture of a release with that release's own programs. fixture.py describes it.

usage: generate.py --commit COMMIT --cc COMPILER    builds the release from the git history first
       generate.py --build BUILD                    takes server/kvd and cli/kvctl from BUILD

The expected contents are what was written and acknowledged, not what the release reads back.
"""

import argparse
import concurrent.futures
import contextlib
import copy
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import tempfile
import time
from base64 import b64encode

import fixture
from fixture import (ACCOUNTS, ARCHIVE_LEVEL, AVAILABLE_LEVEL, BALANCE, CATALOG_LEVEL, HELD_LEVEL, NODES,
                     PAGES_LEVEL, PATIENCE, login, metric)
from helpers.cluster import Cluster, equal, pause, wait_for
from helpers.resp import Connection, address_of

ROOT = pathlib.Path(__file__).resolve().parents[2]
DAY_S = 86400
TRIES_MAX = 10  # a crash may leave no lock, or come after the move
SEARCH_SECONDS = 5  # for a node that runs alone to report what is on its disk
UNAVAILABLE = 5
TELLERS = [f'teller{i}' for i in range(6)]
STRONG = '-c', 'strong'
# Values that one format or another could take for something else.
AWKWARD = {'empty': '', 'tab\tand\nnewline\\': 'a\tb\r\n\\n"c",', 'formula': '=1+1', 'json': '{ "a": 1 }',
           'grüße'.encode().decode('latin-1'): '世界'.encode().decode('latin-1'), 'key': 'value', 'quoted': '"q"',
           '\xff\x00key': bytes(range(256)).decode('latin-1')}
LARGE = {'k' * 4096: 'the longest key', 'large': 'ab' * 20_000}
LEFT_OUT = shutil.ignore_patterns('log', 'pid', 'lock', 'LOG', 'LOG.old.*', 'audit')


class Missed(Exception):
    """The crash has not left what the fixture is for."""


class Story:
    """A cluster of the release, and what it must contain."""

    def __init__(self, ctl, folder):
        self.ctl, self.folder = ctl, folder
        self.level = ctl.json('upgrade', 'status')['feature_level']
        self.contents = {}
        self.facts = {'level': self.level, 'pending': []}
        folder.mkdir()

    def note(self, bucket, key, value, **more):
        self.contents.setdefault(bucket, {})[key] = {'value': value, **more}

    def load(self, bucket, rows, *flags):
        def encoded(text):
            return b64encode(text.encode('latin-1')).decode()
        lines = [json.dumps({'key_b64': encoded(k), 'value_b64': encoded(v)}) + '\n' for k, v in rows.items()]
        self.ctl.must('load', '-', '--bucket', bucket, *flags, stdin=''.join(lines).encode())
        for key, value in rows.items():
            self.note(bucket, key, value)

    def put(self, bucket, key, value, *flags, ttl_s=None):
        self.ctl.must('put', key, value, '--bucket', bucket, *flags, *(['--ttl', f'{ttl_s}s'] if ttl_s else []))
        self.note(bucket, key, value, **({'ttl_s': ttl_s} if ttl_s else {}))

    def delete(self, bucket, keys, *flags):
        self.ctl.must('del', *keys, '--bucket', bucket, *flags)
        for key in keys:
            del self.contents[bucket][key]

    def redis(self, *commands):
        """Sends the commands to n1, one at a time. None of them may fail."""
        with Connection(address_of(self.ctl, 'n1', 'redis')) as r:
            replies = [r(*command) for command in commands]
        equal([reply for reply in replies if reply is None or str(reply).startswith('-')], [])
        return replies

    def pid(self, node):
        return int(pathlib.Path(self.ctl.dir, node, 'pid').read_text())

    def crash(self, nodes):
        for node in nodes:
            pause(self.pid(node))
        for node in nodes:
            self.ctl.kill(node)

    def reports(self, name):
        """Whether n1 comes to report NAME above 0. Alone, it can have that only from its disk."""
        with contextlib.suppress(AssertionError):
            return wait_for(name, lambda: metric(self.ctl, 'n1', name) > 0, SEARCH_SECONDS)
        return False

    def write_strings(self):
        self.ctl.must('config', 'set', 'deletes.keep', '5h')
        self.load('0', dict.fromkeys([*numbered('strong'), *numbered('gone')], 'old'), *STRONG)
        self.load('0', {**numbered('strong'), **AWKWARD}, *STRONG)
        self.load('0', numbered('eventual'), '--acks', 'all')
        self.load('7', numbered('other'), *STRONG)
        self.delete('0', numbered('gone'), *STRONG)
        self.put('0', 'for a day', 'x', *STRONG, ttl_s=DAY_S)
        self.put('0', 'for years', 'x', *STRONG, ttl_s=3000 * DAY_S)
        self.put('0', 'fenced', 'x', '--fence', '9')
        self.ctl.must('incr', 'counter', '41')
        self.note('0', 'counter', '41')

    def create_buckets(self):
        self.ctl.must('bucket', 'create', 'bank', '--strong-writes', *STRONG, '--retention', '1h')
        self.load('bank', dict.fromkeys(ACCOUNTS, str(BALANCE)), *STRONG)
        wait_for('the bank', lambda: self.ctl.must('txn', '[{"op": "del", "key": "none"}]', '--bucket', 'bank'))

        self.ctl.must('bucket', 'create', 'cache', '--ttl', '24h', '--quota', '1MiB', '--rate', '5000',
                      '--no-index')
        self.ctl.must('put', 'brief', 'x', '--bucket', 'cache', *STRONG)
        self.note('cache', 'brief', 'x', ttl_s=DAY_S)

        self.redis(['SET', 'from redis', 'x'])
        self.note('redis', 'from redis', 'x')

    def write_collections(self, name, count):
        items = [f'{n:0100}' for n in range(count)]
        self.redis(['RPUSH', f'{name} list', *items], ['SADD', f'{name} set', *items],
                   ['HSET', f'{name} hash', *(word for n, item in enumerate(items) for word in (n, item))],
                   ['ZADD', f'{name} zset', *(word for n, item in enumerate(items) for word in (n, item))],
                   ['EXPIRE', f'{name} hash', DAY_S])
        self.note('redis', f'{name} list', items, type='list')
        self.note('redis', f'{name} set', items, type='set')
        self.note('redis', f'{name} hash', {str(n): item for n, item in enumerate(items)}, type='hash', ttl_s=DAY_S)
        self.note('redis', f'{name} zset', [[item, n] for n, item in enumerate(items)], type='zset')

        if self.level >= PAGES_LEVEL:
            entries = [[f'{n}-0', ['field', item]] for n, item in enumerate(items, 1)]
            self.redis(*(['XADD', f'{name} stream', number, *fields] for number, fields in entries))
            self.note('redis', f'{name} stream', entries, type='stream')
        if self.level >= HELD_LEVEL:
            self.redis(['XGROUP', 'CREATE', f'{name} stream', 'readers', 0],
                       ['XREADGROUP', 'GROUP', 'readers', 'ada', 'COUNT', 2, 'STREAMS', f'{name} stream', '>'])

    def fill(self):
        self.write_strings()
        if self.level >= CATALOG_LEVEL:
            self.create_buckets()
        if self.level >= ARCHIVE_LEVEL:
            self.write_collections('small', 3)

    def require_logins(self):
        self.ctl.must('role', 'add', 'tellers')
        self.ctl.must('role', 'grant', 'tellers', 'readwrite', '--bucket', 'bank', '--prefix', 'account')
        for user, role in ('root', 'admin'), ('teller', 'tellers'):
            self.ctl.must('user', 'add', user, '--new-password-file', login(self.ctl, user)['KVCTL_PASSWORD_FILE'])
            self.ctl.must('user', 'grant', user, role)
        self.ctl.environment.update(login(self.ctl, 'root'))
        self.ctl.must('auth', 'enable')

    def save(self, *key_flags):
        """Makes a backup and an archive. The archive has two marks, and the second one has a deletion."""
        archive = 'archive', 'run', f'file://{self.folder}/archive', '--once', *key_flags
        self.put('0', 'between marks', 'x', *STRONG)
        if self.level >= ARCHIVE_LEVEL:
            self.ctl.must(*archive)

        self.delete('0', ['between marks'], *STRONG)
        self.put('0', 'after a mark', 'x', *STRONG)
        self.ctl.must('repair', 'run', '--wait', seconds=PATIENCE)
        if self.level >= ARCHIVE_LEVEL:
            self.ctl.must(*archive)

        self.ctl.must('backup', 'create', 'nightly')  # which also flushes the log into table files
        self.facts['saved'] = copy.deepcopy(self.contents)
        self.facts['buckets'] = self.ctl.json('bucket', 'ls') if self.level >= CATALOG_LEVEL else []

    def export(self):
        """Writes exports/FORMAT/BUCKET.EXTENSION, and one file with all buckets."""
        formats = {'jsonl': [], 'tsv': ['--format', 'tsv'], 'raw': ['--raw']}
        if self.level >= CATALOG_LEVEL:
            formats['csv'] = ['--format', 'csv']
        files = {f'{name}/{bucket}.{"jsonl" if name == "raw" else name}': ['--bucket', bucket, *flags]
                 for name, flags in formats.items() for bucket in self.contents}
        if self.level >= ARCHIVE_LEVEL:
            files['whole/all.jsonl'] = STRONG

        for name, flags in files.items():
            path = self.folder / 'exports' / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(self.ctl.must('export', *flags))

    def write_to_the_log(self):
        """These stay in the write-ahead log."""
        self.load('0', numbered('logged'), *STRONG)
        self.delete('0', ['strong0'], *STRONG)
        self.facts['version'] = self.ctl.json('get', 'strong1', *STRONG)['version']

    def save_watch_cursor(self):
        with subprocess.Popen([self.ctl.kvctl, 'watch', '', '--bucket', 'bank', '--initial', '-o', 'jsonl'],
                              env=self.ctl.environment, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as watch:
            try:
                self.facts['cursor'] = next(event['cursor'] for event in map(json.loads, watch.stdout)
                                            if event['type'] == 'synced')
            finally:
                watch.kill()

    def transfer(self, name, node):
        """Moves money, and counts that under NAME, until the node is gone."""
        rng, committed = random.Random(name), self.facts['committed']
        with contextlib.suppress(OSError), Connection(address_of(self.ctl, node, 'redis')) as r:
            reply = r('SELECT', 'bank')
            while reply is not None:
                giver, *takers = rng.sample(ACCOUNTS, 3)
                amount = rng.randrange(1, 100)
                steps = (giver, -2 * amount), *((taker, amount) for taker in takers), (name, 1)
                reply = r.pipeline([['MULTI'], *(['INCRBY', *step] for step in steps), ['EXEC']])[-1]
                committed[name] += isinstance(reply, list)

    def crash_amid_transactions(self):
        committed = self.facts['committed'] = dict.fromkeys(TELLERS, 0)
        with concurrent.futures.ThreadPoolExecutor(len(TELLERS)) as pool:
            running = pool.map(self.transfer, TELLERS, NODES * 2)
            try:
                wait_for('transfers', lambda: sum(committed.values()) >= 20, PATIENCE)
            finally:
                self.crash(NODES[::-1])
            list(running)

    def crash_amid_a_move(self):
        """n4 takes its partitions a few at a time. It is stopped once the first have arrived."""
        log = pathlib.Path(self.ctl.dir, 'n1/log')  # the metrics lag behind it
        with subprocess.Popen([self.ctl.kvctl, 'dev', 'add', '--dir', self.ctl.dir], env=self.ctl.environment,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as adding:
            try:
                wait_for('a moved partition', lambda: 'event=move.ended' in log.read_text(), PATIENCE)
                os.kill(self.pid('n4'), signal.SIGSTOP)
            finally:
                adding.kill()
        self.crash([*NODES, 'n4'])

    def prepare_held_writes(self):
        self.ctl.must('bucket', 'create', 'strict', '--strong-writes', '--acks', 'any')
        self.load('strict', {'held0': 'old', 'deleted': 'old'}, *STRONG)
        if self.level >= AVAILABLE_LEVEL:
            self.ctl.must('bucket', 'create', 'shop', '-c', 'available')
            self.redis(['SELECT', 'shop'], ['INCR', 'hits'], ['HSET', 'cart', 'first', 1],
                       ['SET', 'touched', 'v', 'EX', DAY_S], ['SET', 'ended', 'v', 'EX', DAY_S])
        self.ctl.must('repair', 'run', '--wait', seconds=PATIENCE)

    def hold_writes(self):
        self.load('strict', numbered('held'), '--acks', 'any')
        self.put('strict', 'session', 'held', '--acks', 'any', ttl_s=DAY_S)
        self.delete('strict', ['deleted'], '--acks', 'any')
        if self.level >= AVAILABLE_LEVEL:
            self.hold_updates()

        equal(self.ctl.run('backup', 'create', 'alone')[0], UNAVAILABLE)
        self.facts['pending'].append('kvd_held_writes')

    def hold_updates(self):
        """These depend on what n1 reads from its own copy."""
        start = ['KV.CONSISTENCY', 'available'], ['SELECT', 'shop']
        wait_for('updates on n1', lambda: self.redis(*start, ['EXPIRE', 'absent', DAY_S]), PATIENCE)
        replies = self.redis(*start, ['INCR', 'hits'], ['HSET', 'cart', 'second', 2], ['SETNX', 'once', 'v'],
                             ['EXPIRE', 'touched', 2 * DAY_S], ['DEL', 'ended'])
        equal(replies[len(start):], [':2', ':1', ':1', ':1', ':1'])
        self.note('shop', 'hits', '2')
        self.note('shop', 'cart', {'first': '1', 'second': '2'}, type='hash')
        self.note('shop', 'once', 'v')
        self.note('shop', 'touched', 'v', ttl_s=2 * DAY_S)

    def leave_hints(self):
        self.load('0', numbered('hinted'), '--acks', '1')
        self.delete('0', ['eventual0'], '--acks', '1')
        wait_for('hints', lambda: metric(self.ctl, 'n1', 'kvd_hints_pending') >= len(numbered('hinted')), PATIENCE)
        self.put('0', 'hinted0', 'hinted 0', '--acks', '1')  # it changes nothing, but its fsync covers the hints
        self.facts['pending'].append('kvd_hints_pending')

    def keep(self):
        """Copies the killed nodes, and then has the release confirm what is pending in them."""
        kept = shutil.copytree(self.ctl.dir, self.folder / 'cluster', ignore=LEFT_OUT)
        for config in kept.glob('*/kvd.yaml'):
            config.write_text(config.read_text().replace(self.ctl.dir, fixture.CLUSTER_DIR))
        # RocksDB reads none of these, and encrypted ones do not compress.
        for store in kept.glob('*/data/store'):
            for options in sorted(store.glob('OPTIONS-*'))[:-1]:
                options.unlink()
        self.facts.update(contents=self.contents, time_s=time.time())
        (self.folder / 'facts.json').write_text(json.dumps(self.facts))

        self.ctl.start('n1')
        for name in self.facts['pending']:
            if not self.reports(name):
                raise Missed(name)


def numbered(kind):
    return {f'{kind}{i}': f'{kind} {i}' for i in range(20)}


def outage(ctl, folder):
    with ctl:
        story = Story(ctl, folder)
        story.fill()
        story.load('0', LARGE, *STRONG)
        if story.level >= ARCHIVE_LEVEL:
            story.write_collections('large', 400)  # beyond limits.collection_page_size
        story.save()
        story.export()

        story.write_to_the_log()
        if story.level >= HELD_LEVEL:
            story.prepare_held_writes()
        if story.level >= CATALOG_LEVEL:
            story.save_watch_cursor()
            story.crash_amid_transactions()
            story.facts['pending'].append('kvd_txn_locks')
        else:
            story.crash(NODES)

        ctl.start('n1')
        if story.level >= HELD_LEVEL:
            story.hold_writes()
        story.leave_hints()
        story.crash(['n1'])
        story.keep()
        return story.level


def move(ctl, folder, secured):
    ctl.partitions = fixture.MOVE_PARTITIONS
    key = os.urandom(32).hex()
    if secured:
        fixture.write_secret(ctl.path('key'), key)
        ctl.environment['KVD_STORAGE_ENCRYPTION_KEY_FILE'] = ctl.path('key')

    with ctl:
        story = Story(ctl, folder)
        story.fill()
        if secured:
            story.facts['key'] = key
            story.require_logins()
        story.save(*(['--encryption-key-file', ctl.path('key')] if secured else []))
        story.write_to_the_log()

        story.crash_amid_a_move()
        story.facts['pending'].append('kvd_moves_running')
        story.keep()


def until_it_hits(tell, build, folder, *arguments):
    for _ in range(TRIES_MAX):
        ctl = Cluster(build / 'cli/kvctl', build / 'server/kvd')
        ctl.environment['KVCTL_TIMEOUT'] = '30s'
        try:
            return tell(ctl, folder, *arguments)
        except Missed as missed:
            print(f'{folder.name}: {missed} is 0 after the crash; trying again', file=sys.stderr)
            shutil.rmtree(folder)
    sys.exit(f'{folder.name}: no crash has left what the fixture needs')


def pack(folder, path):
    def anonymous(member):
        member.uid, member.gid, member.uname, member.gname = 0, 0, '', ''
        return member
    with tarfile.open(path, 'w:xz', format=tarfile.GNU_FORMAT, preset=9) as tar:
        for cluster in sorted(folder.iterdir()):
            tar.add(cluster, cluster.name, filter=anonymous)


def compile_release(commit, compiler, source):
    source.mkdir()
    archive = subprocess.check_output(['git', '-C', ROOT, 'archive', commit])
    subprocess.run(['tar', '-x', '-C', source], input=archive, check=True)
    subprocess.run(['meson', 'setup', source / 'build', source, '--buildtype=debug', '-Dtests=false',
                    '-Dengine_inside=disabled'], env={**os.environ, 'CC': compiler}, check=True)
    subprocess.run(['ninja', '-C', source / 'build', 'server/kvd', 'cli/kvctl'], check=True)
    return source / 'build'


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    origin = parser.add_mutually_exclusive_group(required=True)
    origin.add_argument('--commit')
    origin.add_argument('--build', type=pathlib.Path)
    parser.add_argument('--cc', default='cc')
    arguments = parser.parse_args()

    if not fixture.isolate():
        sys.exit('generate.py needs a network namespace; run it as root, or allow user namespaces')
    socket.sethostname('kvd')  # RocksDB stores it in every table file
    # The nodes keep their ports. Below the default range, no outgoing connection of a test can take one.
    pathlib.Path('/proc/sys/net/ipv4/ip_local_port_range').write_text('10000 29999')

    with tempfile.TemporaryDirectory() as scratch:
        build = arguments.build or compile_release(arguments.commit, arguments.cc, pathlib.Path(scratch, 'source'))
        banner = subprocess.check_output([build / 'server/kvd', '--version'], text=True)
        version = re.search(r'\d+\.\d+\.\d+', banner)[0]
        folder = pathlib.Path(scratch, 'fixture')
        folder.mkdir()
        level = until_it_hits(outage, build, folder / 'outage')
        until_it_hits(move, build, folder / 'move', level >= CATALOG_LEVEL)

        path = fixture.RELEASES / (version + fixture.SUFFIX)
        pack(folder, path)
        print(f'{path.name}: feature level {level}, {path.stat().st_size // 1024} KiB')


if __name__ == '__main__':
    main()
