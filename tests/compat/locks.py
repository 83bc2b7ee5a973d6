# SPDX-License-Identifier: Apache-2.0
"""Holders of a lock that run the released kvctl and the present one exclude each other, on nodes of either build.

usage: locks.py CACHE BUILD
"""

import signal
import subprocess
import sys

import builds
from builds import PATIENCE
from helpers.claims import claim
from helpers.cluster import contains, equal

TIMEOUT = '--timeout', '20s'
# mkdir fails if another holder is inside.
COUNT = 'mkdir "$0" && echo $KVCTL_LOCK_FENCE >> "$0.log" && "$1" get "$KVCTL_LOCK_KEY" -c strong && rmdir "$0"'


def start(ctl, build, *words):
    return subprocess.Popen([build.kvctl, words[0], *TIMEOUT, *words[1:]], env=ctl.environment, encoding='utf-8',
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def finish(process, code=0):
    out, talk = process.communicate(timeout=PATIENCE)
    equal((process.returncode, talk), (code, talk))
    return out


def hand_over(ctl, first, second, number):
    """FIRST holds the lock until it gets the signal NUMBER."""
    ttl = '3s' if number == signal.SIGKILL else '60s'
    holder = start(ctl, first, 'elect', 'office', 'alice', '--ttl', ttl)
    try:
        fence = int(holder.stdout.readline())
        if number != signal.SIGKILL:
            finish(start(ctl, second, 'lock', 'office', '--within', '100ms', 'true'), code=4)
        waiter = start(ctl, second, 'lock', 'office', '--within', '60s', '--', 'printenv', 'KVCTL_LOCK_FENCE')
        contains(waiter.stderr.readline(), 'alice')
        equal(waiter.poll(), None)
    finally:
        holder.send_signal(number)
    claim(int(finish(waiter)), '>', fence)
    holder.communicate(timeout=PATIENCE)


def contend(ctl, contenders):
    inside = ctl.path('inside')
    for process in [start(ctl, build, 'lock', 'crowd', '--ttl', '60s', '--', 'sh', '-c', COUNT, inside, ctl.kvctl)
                    for build in contenders]:
        finish(process)
    with open(inside + '.log', encoding='utf-8') as log:
        fences = [int(line) for line in log]
    equal((len(fences), fences), (len(contenders), sorted(set(fences))))


def check(old, new, nodes, killed):
    with nodes.cluster() as ctl:
        hand_over(ctl, old, new, signal.SIGKILL if killed is old else signal.SIGTERM)
        hand_over(ctl, new, old, signal.SIGKILL if killed is new else signal.SIGTERM)
        contend(ctl, [old, new] * 4)


def on_released_nodes(old, new):
    check(old, new, nodes=old, killed=new)


def on_present_nodes(old, new):
    check(old, new, nodes=new, killed=old)


if __name__ == '__main__':
    sys.exit(builds.run([on_released_nodes, on_present_nodes]))
