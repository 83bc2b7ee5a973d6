# SPDX-License-Identifier: Apache-2.0
"""With two of five nodes down, a recipe needs a quorum only of the key that its caller has named.

Each test picks a key that keeps its quorum, while the name that release 0.11.0 gives to its helper key loses it.
Writes to those names stand for clients of that release.

usage: recipes_outage.py KVCTL KVD DRIVER      (TAP on stdout)
"""

import signal
import subprocess
import sys
import time

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, stretched, wait_for
from helpers.outages import FIVE, LOST, keeps_quorum, lose_two_of_five, names_where
from helpers.resp import PATIENCE, wait_until_serving

BUCKET, WINDOW_MS, TTL_MS = '78', 2**32 - 1, 60000
IN_BUCKET = '--bucket', BUCKET, '-c', 'strong'
CENTURY = f'{100 * 365 * 24}h'


class Outage(Cluster):
    def __init__(self, kvctl, kvd, driver):
        super().__init__(kvctl, kvd, nodes=5)
        self.driver = driver
        self.environment['DRIVER_ATTEMPTS'] = '3'  # the library's default
        self.children = []

    def __exit__(self, *why):
        for child in self.children:
            child.kill()
        super().__exit__(*why)

    def spawn(self, *words):
        self.children.append(subprocess.Popen([str(word) for word in words], env=self.environment, text=True,
                                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE))
        return self.children[-1]

    def begin(self, recipe, key, stop_step=0):
        return self.spawn(self.driver, recipe, key, self.path(key), BUCKET, TTL_MS, int(signal.SIGSTOP), stop_step)

    def drive(self, recipe, key):
        """The status of the recipe, the number of its steps, and its message."""
        return self.begin(recipe, key).communicate(timeout=stretched(PATIENCE))[0]

    def effects(self, key):
        with open(self.path(key), encoding='utf-8') as file:
            return [line.split() for line in file]

    def stranding(self, pattern, count, owner, helper):
        return names_where(pattern, count, lambda name: not keeps_quorum(self, helper.format(name)) and
                           keeps_quorum(self, owner.format(name)))


def now_ms():
    return int(time.time() * 1000)


def fixed_counter():
    return f'{{}}.kv-rate/{WINDOW_MS}/{now_ms() // WINDOW_MS * WINDOW_MS}'


def sliding_counter():
    step_ms = (WINDOW_MS + 1) // 2
    return f'{{}}.kv-rate/{WINDOW_MS}/2/{(now_ms() // step_ms + 1) * step_ms}'


def sagas(c, pattern, count):
    return c.stranding(pattern, count, 'kv-saga/{}/state/id', 'kv-saga/{}/lease/id')


def a_rate_limit_counts_the_units_of_the_last_release(c):
    counter = fixed_counter().format('shared')
    c.must('incr', counter, '3', *IN_BUCKET)
    contains(c.drive('rate', 'shared'), 'OK')
    equal([c.effects('shared'), c.must('get', counter, *IN_BUCKET)], [[['allowed', '1'], ['allowed', '0']], b'8'])


def a_saga_respects_the_lease_of_the_last_release(c):
    c.must('put', 'kv-saga/taken/lease/id', 'old:1', *IN_BUCKET)
    contains(c.drive('saga-direct', 'taken'), 'CONDITION_FAILED')
    equal(c.effects('taken'), [])


def begin_the_outage(c):
    c.spent, = c.stranding('spent{}', 1, '{}', fixed_counter())
    contains(c.drive('rate', c.spent), 'OK')
    c.resting, c.old = sagas(c, 'early{}', 2)
    for name in c.resting, c.old:
        contains(c.drive('saga-stuck', name), 'asks for a retry')
    c.must('expire', f'kv-saga/{c.old}/state/id', CENTURY, *IN_BUCKET)
    lose_two_of_five(c)


def waiters_get_a_lock_in_order_although_its_queue_has_no_quorum(c):
    key, = c.stranding('lock{}', 1, '{}', '{}.kv-queue')

    def waiters():
        rows = c.json('scan', key + '.kv-queue{', '-c', 'eventual')
        return sum(len(row['value'].split()) for row in rows)
    holder = c.spawn(c.kvctl, 'lock', key, '--ttl', '60s')
    claim(holder.stdout.readline(), '!=', '')
    others = []
    for name in 'abc':
        others.append(c.spawn(c.kvctl, 'lock', key, '--ttl', '60s',
                              '--', 'sh', '-c', f'echo {name} >> "$0"', c.path(key)))
        wait_for('it to join', lambda: waiters() == len(others))
    holder.terminate()
    equal([waiter.wait(stretched(PATIENCE)) for waiter in others], [0] * 3)
    equal(c.effects(key), [['a'], ['b'], ['c']])


def elections_and_handlers_work(c):
    for recipe in 'elect', 'once':
        key, = names_where(recipe + '{}', 1, lambda name: not keeps_quorum(c, name + '.kv-queue') and
                           keeps_quorum(c, name) and keeps_quorum(c, name + '.count'))
        contains(c.drive(recipe, key), 'OK')


def rate_limits_work_and_remember_their_units(c):
    for recipe, counter in ('rate', fixed_counter()), ('rate-sliding', sliding_counter()):
        key, = c.stranding(recipe + '{}', 1, '{}', counter)
        contains(c.drive(recipe, key), 'OK')
        equal([int(line[1]) for line in c.effects(key)], [4, 3, 2, 1, 0])
    contains(c.drive('rate', c.spent), 'OK')
    equal(len(c.effects(c.spent)), 5)


def sagas_are_run_and_resumed(c):
    new, abandoned = sagas(c, 'late{}', 2)
    for name in new, c.resting:
        contains(c.drive('saga-direct', name), 'OK')
    contains(c.drive('saga-start', abandoned), 'OK')
    contains(c.drive('saga-fails', abandoned), 'UNAVAILABLE')  # its listing may have missed others
    for name in new, c.resting, abandoned:
        equal(c.json('saga', 'show', name, 'id', '--bucket', BUCKET)['state'], 'compensated')


def a_saga_waits_for_the_lease_if_the_last_release_may_be_running_it(c):
    before = c.effects(c.old)
    contains(c.drive('saga-direct', c.old), 'a worker of 0.11.0 may be running')
    equal(c.effects(c.old), before)


def a_worker_without_the_old_lease_bars_the_last_release(c):
    name, = sagas(c, 'barred{}', 1)
    record = f'kv-saga/{name}/state/id'
    worker = c.begin('saga-direct', name, stop_step=7)  # after the start, two reads, two leases and the claim
    wait_for('the claim', lambda: b'in use by a newer release' in c.must('get', record, *IN_BUCKET))
    shown = c.json('saga', 'show', name, 'id', '--bucket', BUCKET)
    equal((shown['step'], shown['worker'].split(':')[-1]), ('a', str(worker.pid)))

    for node in LOST:
        c.start(node)
    wait_until_serving(c, FIVE)
    wait_for('a refusal', lambda: 'CONDITION_FAILED' in c.drive('saga-direct', name))
    worker.send_signal(signal.SIGCONT)
    contains(worker.communicate(timeout=stretched(PATIENCE))[0], 'OK')
    claim(b'newer release', 'not in', c.must('get', record, *IN_BUCKET))


def main():
    with Outage(*sys.argv[1:]) as c:
        c.must('bucket', 'create', 'recipes', '--strong-writes', '--number', BUCKET, '--timeout', '30s')
        wait_for('all nodes to know it', lambda: c.must('scan', *IN_BUCKET) is not None)
        return run_tests([a_rate_limit_counts_the_units_of_the_last_release,
                          a_saga_respects_the_lease_of_the_last_release, begin_the_outage,
                          waiters_get_a_lock_in_order_although_its_queue_has_no_quorum, elections_and_handlers_work,
                          rate_limits_work_and_remember_their_units, sagas_are_run_and_resumed,
                          a_saga_waits_for_the_lease_if_the_last_release_may_be_running_it,
                          a_worker_without_the_old_lease_bars_the_last_release], c)


if __name__ == '__main__':
    sys.exit(main())
