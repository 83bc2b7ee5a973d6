# SPDX-License-Identifier: Apache-2.0
"""What the tests of kvctl archive share: a kvctl in the background, and transfers between accounts."""

import collections
import contextlib
import json
import os
import random
import subprocess
import tempfile
import threading

from helpers.cluster import equal, wait_for
from helpers.resp import Connection, addresses

CALLER = dict(os.environ)  # for installing a package
# No request may leave this machine, so the caller's endpoints, credentials and proxies reach no test.
for variable in [name for name in os.environ if name.startswith('AWS_') or name.lower().endswith('_proxy')]:
    del os.environ[variable]
os.environ['AWS_ENDPOINT_URL'] = 'http://127.0.0.1:0'
os.environ['AWS_CONFIG_FILE'] = os.environ['AWS_SHARED_CREDENTIALS_FILE'] = os.devnull

PATIENCE = 180
SLOW = '--timeout', '30s'
ACCOUNTS = [f'account{i}' for i in range(24)]
BALANCE = 1000


class Background:
    """A kvctl that prints a line of JSON for each mark. It is killed on leaving, if it still runs."""

    def __init__(self, c, *words):
        self.words = words
        out, self.out_path = tempfile.mkstemp(dir=c.base)
        talk, self.talk_path = tempfile.mkstemp(dir=c.base)
        self.process = subprocess.Popen([c.kvctl, *words, '-o', 'jsonl'], env=c.environment,
                                        stdin=subprocess.DEVNULL, stdout=out, stderr=talk)
        os.close(out)
        os.close(talk)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.process.terminate()
        self.ends_well()

    def ends_well(self):
        equal((self.process.wait(PATIENCE), self.talk()), (0, self.talk()))

    def talk(self):
        with open(self.talk_path, encoding='utf-8') as file:
            return file.read()

    def marks(self):
        with open(self.out_path, encoding='utf-8') as file:
            return [json.loads(line) for line in file.read().split('\n')[:-1]]

    def until(self, what, condition):
        try:
            wait_for(what, lambda: condition() or self.process.poll() is not None, PATIENCE)
            equal(bool(condition()), True)
        except AssertionError as failed:
            raise AssertionError(f'{what}: kvctl {" ".join(self.words)} said: {self.talk()}') from failed

    def says(self, text):
        self.until(text, lambda: text in self.talk())

    def reaches(self, number):
        self.until(f'mark {number}', lambda: any(mark['mark'] >= number for mark in self.marks()))

    def next_marks(self, count=3):
        """Returns the last. The third mark from now on has begun after this call."""
        wanted = len(self.marks()) + count
        self.until('marks', lambda: len(self.marks()) >= wanted)
        return self.marks()[wanted - 1]


def pause_briefly():
    """Between two looks at a condition that costs nothing to look at."""
    threading.Event().wait(0.02)


def once(c, url, *flags):
    return c.json('archive', 'run', url, '--once', *flags)


def open_bank(c):
    c.must('bucket', 'create', 'bank', '--strong-writes', '-c', 'strong', *SLOW)
    c.must('mput', '--bucket', 'bank', *SLOW, *(word for account in ACCOUNTS for word in (account, str(BALANCE))))


@contextlib.contextmanager
def transfers(c):
    """Yields the commits so far. A client at each node moves money, and reconnects, until the block ends."""
    commits, ended = [], threading.Event()

    def move(rng, r):
        while not ended.is_set() and r('SELECT', 'bank') == '+OK':
            giver, *takers = rng.sample(ACCOUNTS, 3)
            amount = rng.randrange(1, 1000)
            steps = [['DECRBY', giver, 2 * amount], *(['INCRBY', taker, amount] for taker in takers)]
            if isinstance(r.pipeline([['MULTI'], *steps, ['EXEC']])[-1], list):
                commits.append(amount)

    def serve(seed, address):
        rng = random.Random(seed)
        while not ended.wait(0.05):
            with contextlib.suppress(OSError), Connection(address) as r:
                move(rng, r)
    threads = [threading.Thread(target=serve, args=each) for each in enumerate(addresses(c))]
    for thread in threads:
        thread.start()
    try:
        yield commits
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def await_commits(commits, count=10):
    wanted = len(commits) + count
    wait_for('transfers', lambda: len(commits) >= wanted, PATIENCE)


def export(c, *flags):
    """{bucket: {key: row}}, where a row tells only whether it expires."""
    buckets = collections.defaultdict(dict)
    for row in map(json.loads, c.must('export', *SLOW, *flags, seconds=PATIENCE).splitlines()):
        row['ttl_ms'] = bool(row.get('ttl_ms'))
        buckets[row.pop('bucket', 0)][row.pop('key')] = row
    return dict(buckets)


def balances(rows):
    """Checks that ROWS are the accounts, and that no money was made or lost."""
    equal(sorted(rows), sorted(ACCOUNTS))
    equal(sum(int(row['value']) for row in rows.values()), BALANCE * len(ACCOUNTS))
    return tuple(rows[account]['value'] for account in ACCOUNTS)
