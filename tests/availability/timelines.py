# SPDX-License-Identifier: Apache-2.0
"""Runs each timeline of "How writes merge" in docs/guide/availability.md on real nodes.

Each timeline has a key of its own, and all share one outage. Side A is n1, and side B is n2 with n3. The sides run
in turns, so they never hear of each other's writes.

usage: timelines.py KVCTL KVD PAGE      (TAP on stdout)
"""

import itertools
import math
import pathlib
import re
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.outages import SHOP, selected, until_alone
from helpers.resp import PATIENCE, wait_until_serving

SIDES = {'A': ['n1'], 'B': ['n2', 'n3']}
HEADING = '| Before | During the outage | After | In the ledger | Why |'
HOUR = 3600
WAIT = 'it expires'


class Timeline:
    def __init__(self, number, row):
        self.key = f'k{number}'
        before, during, self.after, self.ledger, why = row.replace('`', '').strip('| ').split(' | ')
        self.__name__ = f'{why} ({during})'
        self.before = [] if before == 'Absent' else before.split(', ')
        self.turns = [re.fullmatch('([AB]): (.+)', turn).groups() for turn in during.split('<br>')]

    def send(self, r, commands):
        for command in commands:
            if command == WAIT:
                wait_for(f'{self.key} to expire', lambda: r('EXISTS', self.key) == ':0', PATIENCE)
            else:
                reply = r(*(self.key if word == 'k' else word for word in command.split()))
                claim(str(reply), 'does not start with', '-')

    def state(self, r):
        """In the page's words."""
        kind = r('TYPE', self.key)
        if kind == '+none':
            return 'Absent'
        if kind == '+hash':
            flat = r('HGETALL', self.key)
            items = [b'%s=%s' % pair for pair in zip(flat[::2], flat[1::2])]
        else:
            items = r('SMEMBERS', self.key) if kind == '+set' else [r('GET', self.key)]
        ttl = int(r('TTL', self.key)[1:])
        return b' '.join(sorted(items)).decode() + (f' for {math.ceil(ttl / HOUR)} h' if ttl >= 0 else '')

    def __call__(self, r, ledger):
        entries = [row for row in ledger if row['key'] == self.key]
        kinds = {'Loser' if row.get('loser') else 'Conflict' for row in entries}
        equal((self.state(r), kinds or {'Nothing'}), (self.after, {self.ledger}))


def read_timelines(page):
    section = pathlib.Path(page).read_text(encoding='utf-8').split('\n## How writes merge\n')[1].split('\n## ')[0]
    rows = [line for line in section.splitlines() if re.match(r'\| [^-]', line) and line != HEADING]
    claim(len(rows), '>', 0)
    return [Timeline(number, row) for number, row in enumerate(rows)]


def play_outage(c, timelines):
    running = SIDES['A'] + SIDES['B']
    for side in itertools.cycle('AB'):
        if not any(timeline.turns for timeline in timelines):
            break
        for node in set(running) - set(SIDES[side]):
            c.kill(node)
        for node in set(SIDES[side]) - set(running):
            c.start(node)
        running = SIDES[side]

        if side == 'A':
            until_alone(c)
        else:
            wait_until_serving(c, running)
            c.must('incr', 'probe', *SHOP)
        with selected(c, 'shop', 'AB'.index(side)) as r:
            for timeline in timelines:
                if timeline.turns and timeline.turns[0][0] == side:
                    timeline.send(r, timeline.turns.pop(0)[1].split(', '))

    for node in SIDES[side]:
        c.start(node)
    wait_until_serving(c, SIDES['A'] + SIDES['B'])
    with selected(c, 'shop') as r:
        # At the holder, a strong read waits for its keys to land.
        read = 'KV.WITH', 'strong', 'EXISTS', *(timeline.key for timeline in timelines)
        wait_for('a strong read', lambda: r(*read).startswith(':'), PATIENCE)
    wait_for('the writes to land', lambda: c.json('status')['held_writes'] == 0, PATIENCE)


def main(kvctl, kvd, page):
    timelines = read_timelines(page)
    c = Cluster(kvctl, kvd)
    c.environment.update(KVCTL_TIMEOUT='30s')
    with c:
        c.must('bucket', 'create', 'shop', '-c', 'available')
        with selected(c, 'shop') as r:
            for timeline in timelines:
                timeline.send(r, [f'KV.WITH strong {command}' for command in timeline.before])
        c.must('repair', 'run', '--wait')

        play_outage(c, timelines)
        with selected(c, 'shop') as r:
            return run_tests(timelines, r, c.json('ledger', 'ls', *SHOP))


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
