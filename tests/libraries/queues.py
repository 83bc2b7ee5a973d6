# SPDX-License-Identifier: Apache-2.0
"""The steps that libraries.py takes with each job queue.

jobs.py, .mjs, .php and .rb are the applications. With the arguments "work URL DIR NAME", one is a worker that runs
one job at a time. With "ask URL DIR NAME" it answers these lines with "ok", or with what is wrong:

    add JOB        the library accepts the job
    result JOB     the library has the job's result, if it keeps any
    stats COUNT    its statistics show an empty queue and, if it counts them, at least COUNT finished jobs

A job creates DIR/JOB.began and then DIR/JOB.done, so the evidence is outside of kvd. Its name gives its kind:
"delayed" is due after a second, "retry" fails the first time, and "stall" and "hold" first read the
pipe DIR/gate to its end.
"""

import contextlib
import itertools
import os
import pathlib
import signal
import subprocess
import sys

from helpers.cluster import equal, wait_for
from helpers.resp import PATIENCE

PYTHON = [sys.executable, '-B', 'jobs.py']
QUEUES = {'sidekiq': ['ruby', 'jobs.rb'], 'celery-broker': PYTHON, 'rq': PYTHON, 'channels-redis': PYTHON,
          'bullmq': ['node', 'jobs.mjs'], 'laravel-queue': ['php', 'jobs.php']}
BACKLOG = 10
POLL = 0.2  # seconds


class Queue:
    def __init__(self, name, url, home, start_client):
        self.name, self.home, self.numbers = name, pathlib.Path(home, name), itertools.count()
        self.accepted, self.gate = [], None
        self.home.mkdir()
        os.mkfifo(self.home / 'gate')
        self.words = [*QUEUES[name], 'work', url, self.home, name]
        self.client = start_client([*QUEUES[name], 'ask', url, self.home], name)
        self.start_worker()

    def start_worker(self):
        with open(self.home / 'log', 'ab') as log:
            self.worker = subprocess.Popen(self.words, cwd=os.path.dirname(__file__), stdin=subprocess.DEVNULL,
                                           stdout=log, stderr=log, start_new_session=True)

    def stop_worker(self, how=signal.SIGKILL):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.worker.pid, how)
        self.worker.wait(PATIENCE)

    def close(self):
        self.stop_worker()
        self.client.close()

    def until(self, what, answer):
        """Some workers exit when they lose a connection. This starts them again, as a service manager does."""
        def is_ok():
            if (said := answer()) != 'ok':
                with contextlib.suppress(subprocess.TimeoutExpired):
                    self.worker.wait(POLL)
                    self.stop_worker()
                    self.start_worker()
            equal(said, 'ok')
            return True
        try:
            wait_for(what, is_ok, PATIENCE)
        except AssertionError as why:
            raise AssertionError(f'{why}: {why.__cause__}: {(self.home / "log").read_bytes()[-1500:]}') from why

    def has(self, job, stage):
        return 'ok' if (self.home / f'{job}.{stage}').exists() else f'no {job}.{stage}'

    def add(self, kind):
        """Tries a new job after an error, so that a second copy cannot hide a loss."""
        jobs = []

        def attempt():
            jobs.append(f'{kind}-{next(self.numbers)}')
            return self.client.ask('add', jobs[-1])
        self.until(f'a {kind} job is accepted', attempt)
        return jobs[-1]

    def begin(self, kind):
        self.gate = os.open(self.home / 'gate', os.O_RDWR)
        job = f'{kind}-{next(self.numbers)}'
        self.until(f'{job} is accepted', lambda: self.client.ask('add', job))
        self.until(job, lambda: self.has(job, 'began'))
        return job

    def finish(self, jobs):
        for job in jobs:
            self.until(f'the result of {job}', lambda: self.client.ask('result', job))
            self.until(job, lambda: self.has(job, 'done'))

    def run_each_kind(self):
        kinds = ['plain'] if self.name == 'channels-redis' else ['plain', 'delayed', 'retry']
        self.finish([self.add(kind) for kind in kinds])

    def build_backlog(self):
        """The worker is kept busy, so these jobs are not handed out before the node has died."""
        self.begin('hold')
        if self.name == 'celery-broker':
            self.add('plain')  # it can have one more pop under way
        self.accepted = [self.add('plain') for _ in range(BACKLOG)]

    def keep_adding(self, until):
        while not until.is_set() and len(self.accepted) < 5 * BACKLOG:
            self.accepted.append(self.add('plain'))

    def drain(self):
        os.close(self.gate)
        self.finish(self.accepted)

    def recover(self):
        """Sidekiq returns a job only when it is told to stop, and Channels never does."""
        if self.name != 'channels-redis':
            job = self.begin('stall')
            self.stop_worker(signal.SIGTERM if self.name == 'sidekiq' else signal.SIGKILL)
            os.close(self.gate)
            self.start_worker()
            self.finish([job])

    def count(self):
        self.until('the statistics', lambda: self.client.ask('stats', str(BACKLOG)))
