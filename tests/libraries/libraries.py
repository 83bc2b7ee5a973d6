# SPDX-License-Identifier: Apache-2.0
"""Libraries that use Redis, unmodified, on three nodes: directly, and through HAProxy while each node is killed.

A trial does its library's main job under a new key, and leaves something behind: a session, a held lock, a limit
that is used up. It returns a check that this is still so, which runs after a node has died.

Each trial is a process of trials.py, .mjs, .php or .rb, which lists its trials if it is given no name. It reads the
lines "run URL KEY" and "check KEY". It answers each with "ok", "wrong TEXT", "error TEXT" after an exception, or
"skip TEXT" if the library is not installed. Job queues have their own steps; see queues.py. The trial
"failover" is that of failover.py, and "outage" that of outage.py.

usage: libraries.py KVCTL KVD MODULES [--redis] [TRIAL...]      (TAP on stdout)

MODULES is where `npm ci` has installed package.json. --redis tests the trials themselves, on redis-server.
"""

import concurrent.futures
import contextlib
import itertools
import os
import select
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time

from failover import by_sentinel, cut_off
from helpers.cluster import Cluster, Skipped, equal, own_network, run_tests, wait_for
from helpers.redis_faults import during, five_nodes, kill_with_writes_in_flight, revive
from helpers.resp import PATIENCE, REDIS_SERVER, Connection, address_of, addresses, wait_until_serving
from outage import APPS, through_outages
from queues import QUEUES, Queue

HERE = os.path.dirname(os.path.abspath(__file__))

PROGRAMS = [[sys.executable, '-B', 'trials.py'], ['node', 'trials.mjs'],
            ['php', 'trials.php'], ['ruby', 'trials.rb']]
NODES = 'n1', 'n2', 'n3'
HAPROXY = """
global
    maxconn 4000
defaults
    mode tcp
    timeout connect 10s
    timeout client 1h
    timeout server 1h
    retries 3
    option redispatch 1
listen kvd
    bind fd@{fd}
    balance roundrobin
    option httpchk GET /readyz?level=strong
    default-server check inter 500ms fall 1 rise 1 on-marked-down shutdown-sessions
    timeout check 10s
"""


class Trial:
    def __init__(self, program, name):
        self.name, self.numbers, self.key = name, itertools.count(), None
        self.process = subprocess.Popen([*program, name], cwd=HERE, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        bufsize=0, start_new_session=True)

    def close(self):
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()

    def ask(self, *words):
        self.process.stdin.write(' '.join(words).encode() + b'\n')
        if not select.select([self.process.stdout], [], [], PATIENCE)[0]:
            raise TimeoutError(f'{self.name} hangs')
        return self.process.stdout.readline().decode().strip() or 'wrong: the process has ended'

    def attempt(self, url):
        key = f'{self.name}-{next(self.numbers)}'.replace('.', '-')
        return key, self.ask('run', url, key)

    def run(self, url):
        self.key, answer = self.attempt(url)
        if answer.startswith('skip '):
            raise Skipped(answer.removeprefix('skip '))
        equal(answer, 'ok')

    def check(self):
        """A library may raise an error for each connection that has died, but may not give a wrong result."""
        for _ in range(10):
            answer = self.ask('check', self.key)
            if not answer.startswith('error'):
                break
        equal(answer, 'ok')

    def keep_busy(self, url, until):
        """These runs may fail: a library that loses a reply raises an error, or sends the command again."""
        while not until.is_set():
            self.attempt(url)


class Trials:
    """Runs a step in all trials at once. One that has failed takes no further steps."""

    def __init__(self, trials):
        self.trials, self.failures, self.last = trials, {}, None
        self.pool = concurrent.futures.ThreadPoolExecutor(len(trials))

    def start(self, what, step):
        def guarded(trial):
            try:
                step(trial)
                self.last = trial.name
            except Skipped as why:
                self.failures[trial.name] = why
            except (AssertionError, OSError) as why:
                self.failures[trial.name] = AssertionError(f'{trial.name}: {what}: {why}')
        return [self.pool.submit(guarded, trial) for trial in self.trials if trial.name not in self.failures]

    def finish(self, what, running):
        began = time.monotonic()
        for future in running:
            future.result()
        print(f'# {what}: {time.monotonic() - began:.1f} s; last was {self.last}', flush=True)

    def all(self, what, step):
        self.finish(what, self.start(what, step))

    def verdicts(self, text):
        """A test for each trial, which reports how it has fared so far."""
        def verdict(name, failure):
            def test():
                if failure:
                    raise failure
            test.__name__ = f'{name} {text}'
            return test
        return [verdict(trial.name, self.failures.get(trial.name)) for trial in self.trials]


@contextlib.contextmanager
def running(*words, **options):
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def url_of(address):
    return 'redis://%s:%d' % address


@contextlib.contextmanager
def balancer(c):
    wait_until_serving(c, NODES)
    with socket.create_server(('127.0.0.1', 0), backlog=1024) as door:
        with open(c.path('haproxy.cfg'), 'w', encoding='ascii') as file:
            file.write(HAPROXY.format(fd=door.fileno()))
            file.writelines(f'    server {node} {host}:{port} port {address_of(c, node, "http")[1]}\n'
                            for node, (host, port) in zip(NODES, addresses(c)))
        with running(shutil.which('haproxy', path=os.environ['PATH'] + ':/usr/sbin'), '-db', '-f', file.name,
                     pass_fds=[door.fileno()]):
            yield url_of(door.getsockname())


def directly(trials, url):
    trials.all('the job', lambda trial: trial.run(url))
    trials.all('the check', Trial.check)
    return trials.verdicts('does its job')


def kill_during(trials, c, node, step):
    killed = threading.Event()
    busy = trials.start(f'while {node} dies', lambda trial: step(trial, killed))
    try:
        c.kill(node)
    finally:
        killed.set()
    trials.finish(f'the jobs that met the death of {node}', busy)


def while_nodes_die(trials, c, url):
    trials.all('the job', lambda trial: trial.run(url))
    for node in NODES:
        kill_during(trials, c, node, lambda trial, killed: trial.keep_busy(url, killed))
        trials.all(f'the check without {node}', Trial.check)
        trials.all(f'the job without {node}', lambda trial: trial.run(url))
        c.start(node)
        wait_for('a healthy cluster', lambda: c.json('status')['state'] == 'healthy', PATIENCE)
    return trials.verdicts('survives the loss of each node behind a load balancer')


def on_kvd(trials, kvctl, kvd):
    with Cluster(kvctl, kvd) as c, balancer(c) as url:
        return directly(trials, url_of(addresses(c)[0])) + while_nodes_die(trials, c, url)


def job_queues(names, kvctl, kvd):
    with Cluster(kvctl, kvd) as c, balancer(c) as url, contextlib.ExitStack() as stack:
        queues = Trials([stack.enter_context(contextlib.closing(Queue(name, url, c.base, Trial)))
                         for name in names])
        queues.all('each kind of job', Queue.run_each_kind)
        queues.all('a stalled job', Queue.recover)
        tests = queues.verdicts('runs each kind of job that it has')
        for node in NODES:
            queues.all('a backlog', Queue.build_backlog)
            kill_during(queues, c, node, Queue.keep_adding)
            queues.all(f'the backlog without {node}', Queue.drain)
            queues.all(f'each kind of job without {node}', Queue.run_each_kind)
            c.start(node)
            wait_for('a healthy cluster', lambda: c.json('status')['state'] == 'healthy', PATIENCE)
        queues.all('the statistics', Queue.count)
        return tests + queues.verdicts('loses no waiting job while each node is killed')


def on_five_nodes(kvctl, kvd):
    def rounds(producer, worker):
        with contextlib.closing(Trial(['node', 'order.mjs', url_of(producer)], url_of(worker))) as queue:
            for number in itertools.count():
                yield equal(queue.ask(str(number)), 'ok')

    def automatic_pipelines_of_ioredis_keep_their_order_and_replies_while_other_nodes_die():
        with five_nodes(kvctl, kvd) as c:
            during([lambda: kill_with_writes_in_flight(c, 'n2'), lambda: revive(c, 'n2'), lambda: c.kill('n3')],
                   [rounds(addresses(c)[4], addresses(c)[0])])
    return [automatic_pipelines_of_ioredis_keep_their_order_and_replies_while_other_nodes_die]


def by_health_check(kvctl, kvd):
    def is_served(url):
        with Connection(('127.0.0.1', int(url.split(':')[2]))) as r:
            return r('SET', 'k', 'v') == '+OK'

    def haproxy_sends_no_client_to_a_node_that_is_cut_off():
        with Cluster(kvctl, kvd) as c, balancer(c) as url, cut_off(c):
            wait_for('ten clients in a row', lambda: all(is_served(url) for _ in range(10)), PATIENCE)
    return [haproxy_sends_no_client_to_a_node_that_is_cut_off]


def cache_tags(kvctl, kvd):
    def tags_of_several_pages_are_invalidated_and_flushed():
        cluster = Cluster(kvctl, kvd)
        cluster.environment['KVD_LIMITS_VALUE_SIZE'] = '128KiB'  # less than a chunk of a deletion list
        with cluster as c:
            for library, count in ('laravel', '2000'), ('symfony-sets', '12000'), ('symfony-versions', '2000'):
                subprocess.run(['php', 'tags.php', library, url_of(addresses(c)[0]), count], cwd=HERE, check=True)
    return [tags_of_several_pages_are_invalidated_and_flushed]


def on_redis(trials):
    with socket.create_server(('127.0.0.1', 0)) as door:
        address = door.getsockname()
    words = 'redis-server', '--bind', address[0], '--port', str(address[1])
    with tempfile.TemporaryDirectory() as home, running(*words, executable=REDIS_SERVER, cwd=home):
        with wait_for('redis-server', lambda: Connection(address)):
            return directly(trials, url_of(address))


def listed():
    """The program of each trial, by name."""
    return {name: program for program in PROGRAMS
            for name in subprocess.check_output(program, cwd=HERE, text=True).split()}


def the_reference_lists_the_trials():
    with open(os.path.join(HERE, '../../docs/reference/redis.md'), encoding='utf-8') as file:
        tables = file.read().split('## Libraries')[1].split('\n## ')[0].split('\n### ')
    equal([sorted(table.split('`')[1::2]) for table in tables], [sorted([*listed(), *QUEUES]), sorted(APPS)])


def main(kvctl, kvd, modules, *words):
    os.environ['KV_NODE_MODULES'] = os.path.abspath(modules)
    programs = listed()
    names = [word for word in words if word != '--redis'] or [*programs, *QUEUES]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    own_network()
    with contextlib.ExitStack() as stack:
        tests = []
        if trials := [stack.enter_context(contextlib.closing(Trial(programs[name], name)))
                      for name in names if name not in (*QUEUES, 'failover', 'outage')]:
            tests = on_redis(Trials(trials)) if '--redis' in words else on_kvd(Trials(trials), kvctl, kvd)
    if '--redis' not in words and (queues := [name for name in names if name in QUEUES]):
        tests += job_queues(queues, kvctl, kvd)
    if not words or 'failover' in words:
        tests += by_sentinel(kvctl, kvd, Trial, Trials) + by_health_check(kvctl, kvd)
    if not words or 'outage' in words:
        tests += through_outages(kvctl, kvd, Trial, Trials)
    if not words:
        tests += on_five_nodes(kvctl, kvd) + cache_tags(kvctl, kvd)
    return run_tests([*tests, the_reference_lists_the_trials])


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
