# SPDX-License-Identifier: Apache-2.0
"""Applications of Celery, RQ and Django Channels; see queues.py."""

import asyncio
import datetime
import os
import pathlib
import sys
import time

ROLE, URL, HOME, NAME = sys.argv[1:]
TTL = 3600  # seconds; longer than the whole test


def perform(job):
    began, done = (pathlib.Path(HOME, f'{job}.{stage}') for stage in ('began', 'done'))
    first = not began.exists()
    with open(f'{HOME}/gate' if first and job.startswith(('hold', 'stall')) else os.devnull, 'rb') as gate:
        began.touch()
        gate.read()
    if first and job.startswith('stall'):
        os._exit(1)  # RQ runs a job in its own process group, which outlives a killed worker
    if first and job.startswith('retry'):
        raise ValueError('the first attempt')
    done.touch()
    return job.upper()


class Celery:
    def __init__(self):
        import celery
        self.app = celery.Celery(broker=URL, backend=URL)
        self.app.conf.update(task_acks_late=True, worker_prefetch_multiplier=1, worker_enable_remote_control=False,
                             broker_transport_options={'visibility_timeout': 0.1, 'unacked_mutex_expire': 1})
        self.task = self.app.task(name='perform', autoretry_for=[ValueError], default_retry_delay=1)(perform)

    def work(self):
        self.app.worker_main(['worker', '--pool=solo', '--without-gossip', '--without-mingle',
                              '--without-heartbeat'])

    def add(self, job):
        self.task.apply_async([job], task_id=job, countdown=1 if job.startswith('delayed') else None)

    def result(self, job):
        assert self.app.backend.get_task_meta(job)['result'] == job.upper()

    def stats(self, _):
        with self.app.connection() as connection:
            assert connection.default_channel.queue_declare('celery').message_count == 0


class Rq:
    def __init__(self):
        import redis
        import rq.scheduler
        self.rq, self.redis = rq, redis.Redis.from_url(URL)
        self.queue = rq.Queue(connection=self.redis)
        self.scheduler = rq.scheduler.RQScheduler([self.queue], connection=self.redis)

    def work(self):
        self.rq.Worker([self.queue], connection=self.redis).work()

    def add(self, job):
        options = {'job_id': job, 'result_ttl': TTL, 'retry': self.rq.Retry(3, interval=1)}
        if job.startswith('delayed'):
            self.queue.enqueue_in(datetime.timedelta(seconds=1), 'jobs.perform', job, **options)
        else:
            self.queue.enqueue('jobs.perform', job, **options)

    def result(self, job):
        """The scheduler and the cleanup run here, since a new worker waits minutes to take them over."""
        if job.startswith('stall') and not pathlib.Path(HOME, f'{job}.cleaned').exists():
            self.queue.started_job_registry.cleanup(time.time() + TTL)
            pathlib.Path(HOME, f'{job}.cleaned').touch()
        if not job.startswith('plain') and (self.scheduler.acquired_locks or self.scheduler.acquire_locks()):
            self.scheduler.enqueue_scheduled_jobs()
            self.scheduler.heartbeat()
        assert job.upper() in [result.return_value for result in self.queue.fetch_job(job).results()]

    def stats(self, count):
        assert self.queue.count == 0 and self.queue.finished_job_registry.count >= int(count)
        assert any(worker.successful_job_count and worker.ip_address.startswith('127.')
                   for worker in self.rq.Worker.all(queue=self.queue))


class Channels:
    def __init__(self):
        from channels_redis.core import RedisChannelLayer
        loop = asyncio.new_event_loop()
        asyncio.set_event_loop(loop)
        self.run, self.layer = loop.run_until_complete, RedisChannelLayer([URL], expiry=TTL, capacity=1000)

    def work(self):
        while True:
            perform(self.run(self.layer.receive('jobs'))['job'])

    def add(self, job):
        self.run(self.layer.group_add('workers', 'jobs'))
        self.run(self.layer.group_send('workers', {'type': 'job', 'job': job}))

    def result(self, job):
        assert pathlib.Path(HOME, f'{job}.done').exists()

    def stats(self, count):
        """It has no statistics. This is the kind of channel that a WebSocket gets."""
        channel = self.run(self.layer.new_channel())
        self.run(self.layer.send(channel, {'type': count}))
        assert self.run(self.layer.receive(channel)) == {'type': count}


def main():
    application = {'celery-broker': Celery, 'rq': Rq, 'channels-redis': Channels}[NAME]()
    if ROLE == 'work':
        application.work()
    for verb, word in map(str.split, sys.stdin):
        try:
            getattr(application, verb)(word)
            print('ok', flush=True)
        except Exception as why:
            print('error', repr(why), flush=True)


if __name__ == '__main__':
    main()
