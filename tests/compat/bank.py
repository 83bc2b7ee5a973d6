# SPDX-License-Identifier: Apache-2.0
"""Transfers between accounts: a workload that uses the catalog, logins, transactions and watches."""

import json
import os
import subprocess

from builds import PATIENCE
from helpers.cluster import equal, wait_for

ACCOUNTS = [f'bank/account{i}' for i in range(12)]
BALANCE = 1000
IN_BANK = '--bucket', 'bank', '--timeout', '30s'


def login(ctl, user):
    """The environment in which kvctl logs in as USER, whose password is made from the name."""
    path = ctl.path(user + '.password')
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
        file.write(password(user) + '\n')
    return {'KVCTL_USER': user, 'KVCTL_PASSWORD_FILE': path}


def password(user):
    return f'the password of {user}'


def found(ctl):
    """Creates the bucket, the accounts and two users, and requires logins. CTL goes on as the administrator."""
    ctl.must('bucket', 'create', 'bank', '--strong-writes', '-c', 'strong', '--retention', '1h')
    ctl.must('mput', *IN_BANK, *(word for account in ACCOUNTS for word in (account, str(BALANCE))))
    ctl.must('role', 'add', 'tellers')
    ctl.must('role', 'grant', 'tellers', 'readwrite', '--bucket', 'bank', '--prefix', 'bank/')
    for user, role in ('root', 'admin'), ('teller', 'tellers'):
        ctl.must('user', 'add', user, '--new-password-file', login(ctl, user)['KVCTL_PASSWORD_FILE'])
        ctl.must('user', 'grant', user, role)
    ctl.environment.update(login(ctl, 'root'), KVCTL_TIMEOUT='30s')
    ctl.must('auth', 'enable')
    wait_for('the bucket to be confirmed', lambda: ctl.must('txn', '[{"op": "del", "key": "none"}]', *IN_BANK),
             PATIENCE)


def counter(name):
    return f'bank/transfers-by-{name}'


def steps(rng, name):
    """One transfer as pairs of a key and an amount. It also counts itself under NAME."""
    giver, *takers = rng.sample(ACCOUNTS, 3)
    amount = rng.randrange(1, 100)
    return [(giver, -2 * amount), *((taker, amount) for taker in takers), (counter(name), 1)]


def transfer(rng, name):
    """One transfer as a document for kvctl txn."""
    then = [{'op': 'incr', 'key': key, 'by': by} for key, by in steps(rng, name)]
    return json.dumps({'bucket': 'bank', 'then': then})


def audit(ctl):
    """The accounts and counters, after a check that no money was made or lost. No transfer may be running."""
    state = {row['key']: row['value'] for row in ctl.json('scan', 'bank/', *IN_BANK)}
    equal(sum(int(state[account]) for account in ACCOUNTS), BALANCE * len(ACCOUNTS))
    return state


class Watcher:
    """A running kvctl watch of the bank, from the present state. It must never lose its history."""

    def __init__(self, ctl, name, kvctl):
        self.path = ctl.path(name + '.events')
        with open(self.path, 'wb') as events:
            self.process = subprocess.Popen([kvctl, 'watch', 'bank/', *IN_BANK, '-o', 'jsonl', '--initial'],
                                            env=ctl.environment, stdin=subprocess.DEVNULL, stdout=events)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def events(self):
        with open(self.path, encoding='utf-8') as file:
            return [json.loads(line) for line in file.read().split('\n')[:-1]]

    def wait_until_it_shows(self, state):
        """STATE has the last value of each key; None for a deleted one."""
        def shown():
            return {event['key']: event.get('value') for event in self.events() if 'key' in event}
        wait_for('the last events', lambda: self.process.poll() is not None or shown().items() >= state.items(),
                 PATIENCE)
        equal((self.process.poll(), [event for event in self.events() if event['type'] == 'resync']), (None, []))
