# SPDX-License-Identifier: Apache-2.0
"""The recipes of <kv/recipes.h>: a process is killed or paused at each of its steps, and another one takes over.

usage: recipes.py KVCTL KVD DRIVER EXAMPLE...
"""

import collections
import concurrent.futures
import functools
import itertools
import os
import re
import signal
import subprocess
import sys
import urllib.request

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for

SHORT_TTL_MS, LONG_TTL_MS, PATIENCE = 2000, 60000, 120
STRONG_BUCKET = 78
SIGNALS = signal.SIGKILL, signal.SIGSTOP

# Lines of the log, each split into words: by the victim, then by its successor, then by the victim once it goes on.
Story = collections.namedtuple('Story', 'key before successor after')


class Recipes(Cluster):
    def __init__(self, kvctl, kvd, driver, *examples):
        super().__init__(kvctl, kvd)
        self.driver = driver
        self.examples = {os.path.basename(path).removeprefix('example_'): path for path in examples}
        self.children = []
        # A story mostly waits for a lease to expire, so many run at once.
        self.pool = concurrent.futures.ThreadPoolExecutor(64)

    def __exit__(self, *why):
        self.pool.shutdown(cancel_futures=True)
        for child in self.children:
            child.kill()
        super().__exit__(*why)

    def spawn(self, *words):
        child = subprocess.Popen([str(word) for word in words], env=self.environment, stdin=subprocess.DEVNULL,
                                 stdout=subprocess.PIPE, encoding='utf-8')
        self.children.append(child)
        return child

    def drive(self, recipe, key, bucket=0, ttl_ms=LONG_TTL_MS, number=0, step=0):
        bucket = STRONG_BUCKET if recipe == 'rate-sliding' else bucket
        return self.spawn(self.driver, recipe, key, self.path(key), bucket, ttl_ms, int(number), step)

    def example(self, name, *words):
        return finish(self.spawn(self.examples[name], self.environment['KVCTL_ENDPOINTS'], *words))

    def log(self, key):
        with open(self.path(key), encoding='utf-8') as file:
            return [line.split() for line in file]

    def story(self, recipe, number, step):
        key = f'{recipe}-{number.name}-{step}'
        victim = self.drive(recipe, key, ttl_ms=SHORT_TTL_MS, number=number, step=step)
        os.waitid(os.P_PID, victim.pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
        before = self.log(key)
        steps_of(self.drive(recipe, key))
        both = self.log(key)
        victim.send_signal(signal.SIGCONT)
        victim.communicate(timeout=PATIENCE)
        claim((key, victim.returncode), 'in', [(key, 0), (key, -signal.SIGKILL)])
        return Story(key, before, both[len(before):], self.log(key)[len(both):])

    @functools.cache
    def stories(self, recipe):
        """Begins one story for each step that the recipe takes undisturbed, and for each signal."""
        count = steps_of(self.drive(recipe, recipe))
        claim(count, '>=', 5)
        return [self.pool.submit(self.story, recipe, number, step)
                for number in SIGNALS for step in range(1, count + 1)]

    def check_stories(self, recipe, check):
        stories = [future.result() for future in self.stories(recipe)]
        for story in stories:
            try:
                check(story)
            except AssertionError as why:
                raise AssertionError(story) from why
        return stories


def finish(child):
    out = child.communicate(timeout=PATIENCE)[0]
    equal((child.returncode, out), (0, out))
    return out


def steps_of(driver):
    words = finish(driver).split()
    equal(words[:1] + words[2:], ['OK'])
    return int(words[1])


def begin_all_stories(ctl):
    for recipe in 'lock', 'elect', 'saga', 'saga-fails', 'once', 'rate':
        ctl.stories(recipe)


def check_holders(ctl, recipe):
    def check(story):
        equal([line[:2] for line in story.successor], [['counted', 'held']])
        lines = story.before + story.successor + story.after
        equal([line for line in lines if line[:2] == ['refused', 'held']], [])
        fences = [int(line[2]) for line in lines if line[0] == 'counted']
        equal(fences, sorted(set(fences)))
        equal(counts[story.key + '.count'], '+' * len(fences))
    concurrent.futures.wait(ctl.stories(recipe))
    counts = {row['key']: row['value'] for row in ctl.json('scan', recipe, '-c', 'strong')}
    stories = ctl.check_stories(recipe, check)
    equal(any(line[:2] == ['refused', 'lost'] for story in stories for line in story.after), True)


def a_lock_passes_on_and_fences_its_old_holder(ctl):
    begin_all_stories(ctl)
    check_holders(ctl, 'lock')


def leadership_passes_on_and_fences_the_old_leader(ctl):
    check_holders(ctl, 'elect')


def check_rate_limit(ctl, recipe):
    """A process that is killed between the two requests of a decision has used its unit up."""
    def check(story):
        number, step = story.key.split('-')[-2:]
        wasted = [4 - int(step) // 2 + 1] if number == 'SIGKILL' and int(step) % 2 == 0 else []
        left = sorted(int(line[1]) for line in story.before + story.successor + story.after)
        equal(len(left + wasted), 5)
        if int(step) % 2 == 1 or wasted:
            equal(sorted(left + wasted), [0, 1, 2, 3, 4])
    equal(len(ctl.check_stories(recipe, check)), 2 * 5 * len(SIGNALS))


def a_rate_limit_is_shared_and_takes_one_request_a_decision_with_a_tag(ctl):
    check_rate_limit(ctl, 'rate')
    equal(steps_of(ctl.drive('rate', '{tagged}')), 5)


def a_sliding_window_never_has_more_than_the_limit(ctl):
    window_ms, limit = 1000, 5
    ctl.must('bucket', 'create', 'limits', '--strong-writes', '--number', str(STRONG_BUCKET))
    wait_for('all nodes know it', lambda: ctl.must('scan', '--bucket', 'limits', '-c', 'strong') is not None)
    steps_of(ctl.drive('sliding', 'sliding', bucket=STRONG_BUCKET))
    for driver in [ctl.drive('greedy', 'greedy', bucket=STRONG_BUCKET, ttl_ms=window_ms) for _ in range(2)]:
        steps_of(driver)
    units = [(int(before), int(after)) for before, after in ctl.log('greedy')]
    equal(len(units), 4 * limit)
    for start, _ in units:
        within = [unit for unit in units if start <= unit[0] and unit[1] <= start + window_ms]
        equal((within, len(within) <= limit), (within, True))
    check_rate_limit(ctl, 'rate-sliding')


def all_callers_of_a_handler_get_one_result(ctl):
    def check(story):
        lines = story.before + story.successor + story.after
        stored = [line[1] for line in story.before + story.successor if line[0] == 'ran'][-1]
        equal({line[1] for line in lines if line[0] == 'got'}, {stored})
        claim(sum(line[0] == 'ran' for line in lines), '<=', 2)
    stories = ctl.check_stories('once', check)
    equal({len(story.successor) for story in stories}, {1, 2})
    for driver in [ctl.drive('once', 'crowd') for _ in range(6)]:
        steps_of(driver)
    equal(sorted(line[0] for line in ctl.log('crowd')), ['got'] * 6 + ['ran'])
    equal(len({line[1] for line in ctl.log('crowd')}), 1)


def check_sagas(ctl, recipe, state, effects):
    def check(story):
        lines = story.before + story.successor
        equal([effect for effect, _ in itertools.groupby(line[0] for line in lines)], effects)
        claim(len(lines) + len(story.after), '<=', len(effects) + 1)
        for late, line in itertools.product(story.after, story.successor):
            claim(int(late[1]), '<', int(line[1]))
    stories = ctl.check_stories(recipe, check)
    equal(any(story.after for story in stories), True)
    equal([row for row in ctl.json('saga', 'ls') if row['type'] in {story.key for story in stories}], [])
    equal({ctl.json('saga', 'show', story.key, 'id')['state'] for story in stories if story.after}, {state})


def another_worker_completes_a_saga(ctl):
    check_sagas(ctl, 'saga', 'completed', ['do-a()', 'do-b(x)', 'do-c(x)'])


def another_worker_compensates_a_saga(ctl):
    check_sagas(ctl, 'saga-fails', 'compensated', ['do-a()', 'do-b(x)', 'undo-b(x)', 'undo-a(x)'])


def kvctl_finds_a_stuck_saga_which_outlives_the_ttl_of_its_bucket(ctl):
    ctl.must('bucket', 'create', 'brief', '--ttl', '1h', '--strong-writes', '--number', '77')
    wait_for('all nodes know the bucket', lambda: ctl.must('scan', '--bucket', 'brief', '-c', 'strong') is not None)
    for _ in range(2):
        contains(finish(ctl.drive('saga-stuck', 'order', bucket=77)), 'the compensation of "a" asks for a retry')
    [row] = ctl.json('saga', 'ls', '--bucket', 'brief')
    equal([row[field] for field in ('type', 'id', 'state', 'step', 'attempts', 'worker', 'error', 'failed_step')],
          ['order', 'id', 'compensating', 'a', 2, None, 'out of stock', 'b'])
    steps = ctl.json('saga', 'show', 'order', 'id', '--bucket', 'brief')['steps']
    equal([(step['state'], step['output']) for step in steps],
          [('compensating', 'x'), ('compensated', ''), ('skipped', '')])
    contains(ctl.must('saga', 'show', 'order', 'id', '--bucket', 'brief').decode(), 'Failed at b: out of stock')
    claim(int(ctl.must('ttl', 'kv-saga/order/state/id', '--bucket', 'brief')), '>', 365 * 86400 * 1000)
    equal(ctl.run('saga', 'show', 'order', 'id')[0], 3)
    ctl.must('put', 'kv-saga/order/state/alien', 'data', '--bucket', 'brief')
    code, out, talk = ctl.run('saga', 'ls', 'order', '--bucket', 'brief', '-o', 'raw')
    equal((code, out), (1, b'order\tid\tcompensating\ta\n'))
    contains(talk, 'alien" is not a saga')
    for recipe in 'lock', 'once', 'rate':
        steps_of(ctl.drive(recipe, 'named-' + recipe, bucket=77))
    equal(ctl.json('scan', 'named-', '-c', 'strong'), [])


def parked_watches(ctl):
    with open(os.path.join(ctl.dir, 'http'), encoding='utf-8') as file:
        pages = [urllib.request.urlopen(f'http://{node}/metrics').read().decode() for node in file.read().split()]
    return sum(int(count) for page in pages for count in re.findall(r'^kvd_waits\S* (\d+)$', page, re.M))


def waiters_are_served_in_order_and_a_dead_one_is_passed(ctl):
    holder = ctl.spawn(ctl.kvctl, 'lock', 'fifo', '--ttl', '60s', '--timeout', '20s')
    holder.stdout.readline()
    waiters, known = [], set()
    for name in 'a', 'dead', 'b', 'leaves', 'c':
        ttl = '2s' if name == 'dead' else '60s'
        waiters.append(ctl.spawn(ctl.kvctl, 'lock', 'fifo', '--ttl', ttl, '--timeout', '20s',
                                 '--', 'sh', '-c', f'echo {name} >> "$0"', ctl.path('fifo')))
        known |= wait_for('it has joined',
                          lambda: set(ctl.must('get', 'fifo.kv-queue', '-c', 'strong').split()) - known)
        if name == 'dead':
            waiters[-1].kill()
    wait_for('each live waiter watches', lambda: parked_watches(ctl) >= 4)
    waiters[3].terminate()
    equal(waiters[3].wait(PATIENCE), 130)
    holder.terminate()
    for process in holder, *waiters[::2]:
        finish(process)
    equal(ctl.log('fifo'), [['a'], ['b'], ['c']])
    equal(ctl.json('scan', 'fifo', '-c', 'strong'), [])


def a_lock_does_without_a_queue_whose_key_holds_other_data(ctl):
    ctl.must('put', 'plain.kv-queue', 'mine', '-c', 'strong')
    steps_of(ctl.drive('lock', 'plain'))
    equal(ctl.must('get', 'plain.kv-queue', '-c', 'strong'), b'mine')


def an_observer_sees_each_leader(ctl):
    observer = ctl.drive('observe', 'office')
    for name in 'first', 'last':
        leader = ctl.spawn(ctl.kvctl, 'elect', 'office', name, '--timeout', '20s')
        leader.stdout.readline()
        equal(observer.stdout.readline(), name + '\n')
        leader.terminate()
        finish(leader)
        contains(observer.stdout.readline(), 'nobody' if name == 'first' else 'OK')


def bad_input_is_refused_and_a_lost_lock_calls_back(ctl):
    steps_of(ctl.drive('refusals', 'refusals'))
    equal(ctl.must('get', 'refusals/lock', '-c', 'strong'), b'taken')


def a_child_does_not_release_the_lock_of_its_parent(ctl):
    steps_of(ctl.drive('fork', 'family'))


def on_lost_waits_until_the_caller_has_the_lock(ctl):
    steps_of(ctl.drive('early-loss', 'early'))


def a_handler_that_did_not_run_is_not_in_doubt(ctl):
    equal(finish(ctl.drive('doubt', 'doubt')).split()[0], 'UNAVAILABLE')
    steps_of(ctl.drive('once', 'doubt'))
    equal([line[0] for line in ctl.log('doubt')], ['ran', 'got'])


def a_saga_refuses_outputs_that_its_record_cannot_hold(ctl):
    steps_of(ctl.drive('large', 'large'))
    equal(ctl.log('large'), [['taken']] * 14 + [['refused']])


def a_finished_saga_has_no_fence_that_would_keep_it_on_disk(ctl):
    steps_of(ctl.drive('saga', 'purged'))
    copies = ctl.must('explain', 'kv-saga/purged/state/id', '-o', 'json')
    claim(b'"lineage"', 'in', copies)
    claim(b'"fence"', 'not in', copies)


def the_examples_run(ctl):
    contains(ctl.example('lock'), 'wrote the report')
    equal(ctl.example('elect', 'alice'), 'alice leads\n')
    equal(ctl.example('rate', 'alice'), 'allowed, 2 left\n')
    equal(ctl.example('once', 'order-17'), 'charging for order-17\n' + ctl.example('once', 'order-17'))
    equal(ctl.example('saga', 't1', 'Paris'), 't1: flight booked\nt1: hotel booked\nt1: completed\n')
    equal([line.split()[1:3] for line in ctl.example('saga', 't2', 'Atlantis').splitlines()],
          [['flight', 'booked'], ['hotel', 'cancelled,'], ['flight', 'cancelled,'], ['compensated']])


def main():
    tests = [the_examples_run, a_lock_passes_on_and_fences_its_old_holder,
             leadership_passes_on_and_fences_the_old_leader, another_worker_completes_a_saga,
             another_worker_compensates_a_saga, all_callers_of_a_handler_get_one_result,
             a_rate_limit_is_shared_and_takes_one_request_a_decision_with_a_tag,
             a_sliding_window_never_has_more_than_the_limit,
             kvctl_finds_a_stuck_saga_which_outlives_the_ttl_of_its_bucket,
             waiters_are_served_in_order_and_a_dead_one_is_passed,
             a_lock_does_without_a_queue_whose_key_holds_other_data, an_observer_sees_each_leader,
             bad_input_is_refused_and_a_lost_lock_calls_back, a_child_does_not_release_the_lock_of_its_parent,
             on_lost_waits_until_the_caller_has_the_lock, a_handler_that_did_not_run_is_not_in_doubt,
             a_saga_refuses_outputs_that_its_record_cannot_hold,
             a_finished_saga_has_no_fence_that_would_keep_it_on_disk]
    with Recipes(*sys.argv[1:]) as ctl:
        return run_tests(tests, ctl)


if __name__ == '__main__':
    sys.exit(main())
