# SPDX-License-Identifier: Apache-2.0
"""The trials of Python libraries, and of the Prometheus exporter; see libraries.py."""

import concurrent.futures
import functools
import importlib.util
import re
import subprocess
import sys
import urllib.request

from helpers.cluster import Skipped, wait_for

TRIALS = {}
TTL = 600  # seconds; longer than the whole test


class Wrong(Exception):
    pass


def expect(got, expected):
    if got != expected:
        raise Wrong(f'got {got!r}, expected {expected!r}'[:500])


def trial(name):
    return lambda function: TRIALS.setdefault(name, function)


def at_once(count, function):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(function, range(count)))


def contend(make, acquire):
    """One of four gets the lock, and another after its release. The check finds it held, and passes it on."""
    locks = [make() for _ in range(4)]
    won = at_once(4, lambda i: bool(acquire(locks[i])))
    expect(sum(won), 1)
    locks.pop(won.index(True)).release()
    expect(bool(acquire(locks[0])), True)

    def check():
        expect(bool(acquire(locks[1])), False)
        locks[0].release()
        expect(bool(acquire(locks[1])), True)
    return check


def django_settings():
    from django.conf import settings
    if not settings.configured:
        settings.configure(SECRET_KEY='test')
    return settings


@trial('django-cacheops')
def cacheops_queries(url, key):
    import django
    import redis
    from django.conf import settings
    from django.core.management import call_command
    if not importlib.util.find_spec('cacheops'):
        raise Skipped('django-cacheops is not installed')
    if not settings.configured:
        settings.configure(DATABASES={'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': ':memory:'}},
                           INSTALLED_APPS=['django.contrib.contenttypes', 'django.contrib.auth', 'cacheops'],
                           CACHEOPS_REDIS=url, CACHEOPS={'auth.user': {'ops': 'all', 'timeout': TTL}})
        django.setup()
        call_command('migrate', verbosity=0)
    from cacheops.redis import redis_client
    from django.contrib.auth.models import User
    redis_client.ping  # it connects on first use, and reads its URL only once
    redis_client.connection_pool = redis.ConnectionPool.from_url(url)

    def cached():
        return [user.first_name for user in User.objects.filter(username=key)]
    user = User.objects.create(username=key, first_name='old')
    expect(cached(), ['old'])
    if key.endswith('-0'):  # the names of more cached queries than a transaction can delete
        redis_client.sadd(f'conj:auth_user:username={key}', *(f'q:{i}' for i in range(10500)))
    user.first_name = 'new'
    user.save()
    expect(cached(), ['new'])
    User.objects.filter(username=key).update(first_name='uncached')  # this invalidates nothing
    return lambda: expect(cached(), ['new'])


@trial('django-redis')
def django_redis_cache(url, key):
    django_settings()
    from django_redis.cache import RedisCache
    cache = RedisCache(url + '/1', {})  # the database in Django's documentation
    many = {f'{key}:{i}': i for i in range(150)}
    cache.set_many(many, TTL)
    cache.set(key, 0, TTL)
    expect(sorted(at_once(12, lambda _: cache.incr(key))), list(range(1, 13)))
    expect([cache.add(key, 0), 0 < cache.ttl(key) <= TTL], [False, True])
    return lambda: expect([cache.get(key), cache.get_many(many)], [12, many])


@trial('django-sessions')
def django_sessions(url, key):
    settings = django_settings()
    from django.contrib.sessions.backends.cache import SessionStore
    settings.CACHES[key] = {'BACKEND': 'django_redis.cache.RedisCache', 'LOCATION': url + '/1'}
    settings.SESSION_CACHE_ALIAS = key
    session = SessionStore()
    session['user'] = key
    session.save()
    first = session.session_key
    session.cycle_key()
    expect(session.exists(first), False)
    return lambda: expect(session.load(), {'user': key})


def flask_app():
    import flask
    app = flask.Flask('trial')
    app.testing = True  # exceptions reach the client
    return flask, app


@trial('flask-session')
def flask_sessions(url, key):
    import flask_session
    import redis
    flask, app = flask_app()
    app.config.update(SESSION_TYPE='redis', SESSION_REDIS=redis.from_url(url))
    flask_session.Session(app)
    app.add_url_rule('/login', 'login', lambda: flask.session.setdefault('user', key))
    app.add_url_rule('/user', 'user', lambda: flask.session.get('user', 'nobody'))
    client = app.test_client()
    client.get('/login')
    expect(app.test_client().get('/user').data, b'nobody')
    return lambda: expect(client.get('/user').data, key.encode())


@trial('flask-caching')
def flask_cache(url, key):
    import flask_caching
    _, app = flask_app()
    app.config.update(CACHE_TYPE='RedisCache', CACHE_REDIS_URL=url, CACHE_KEY_PREFIX=key)
    cache = flask_caching.Cache(app)
    calls = []
    app.add_url_rule('/', 'page', cache.cached(TTL)(lambda: calls.append(1) or f'call {len(calls)}'))
    expect([app.test_client().get('/').data for _ in range(3)], [b'call 1'] * 3)
    return lambda: expect(app.test_client().get('/').data, b'call 1')


@trial('flask-limiter')
def flask_limits(url, key):
    import flask_limiter

    def limited(strategy):
        _, app = flask_app()
        app.add_url_rule('/', 'page', lambda: '')
        limiter = flask_limiter.Limiter(lambda: key + strategy, app=app, default_limits=['5 per hour'],
                                        storage_uri=url, strategy=strategy)
        app.test_client().get('/')
        expect(sorted(at_once(9, lambda _: app.test_client().get('/').status_code)), [200] * 4 + [429] * 5)
        return app, limiter

    apps = [limited(strategy) for strategy in ('fixed-window', 'moving-window')]
    return lambda: expect([app.test_client().get('/').status_code for app, _ in apps], [429] * 2)


@trial('dogpile.cache')
def dogpile_cache(url, key):
    from dogpile.cache import make_region
    arguments = {'url': url, 'distributed_lock': True, 'thread_local_lock': False, 'lock_timeout': 10}
    regions = [make_region().configure('dogpile.cache.redis', expiration_time=TTL, arguments=arguments)
               for _ in range(4)]
    values = at_once(4, lambda i: regions[i].get_or_create(key, lambda: i))
    expect(len(set(values)), 1)
    return lambda: expect(regions[0].get_or_create(key, lambda: 'again'), values[0])


@trial('redis-py')
def redis_py_lock(url, key):
    import redis
    return contend(lambda: redis.from_url(url).lock(key, timeout=TTL, thread_local=False),
                   lambda lock: lock.acquire(blocking=False) and lock.extend(1))


@trial('tooz')
def tooz_lock_and_group(url, key):
    from tooz import coordination
    members = []

    def make():
        members.append(coordination.get_coordinator(f'{url}?timeout={TTL}', f'{key}-{len(members)}'.encode()))
        members[-1].start()
        return members[-1].get_lock(key.encode())

    check = contend(make, lambda lock: lock.acquire(blocking=False))
    members[0].create_group(key.encode()).get()
    for member in members:
        member.join_group(key.encode()).get()
    expect(len(members[0].get_members(key.encode()).get()), 4)
    return check


@trial('celery')
def celery_results(url, key):
    """The result arrives as a message, because it is stored only while get() is waiting."""
    import celery
    client, worker = (celery.Celery(backend=url, broker='memory://') for _ in range(2))
    finished = []

    def finish():
        if not finished:
            finished.append(worker.backend.mark_as_done(key, 42))

    expect(client.AsyncResult(key).get(timeout=20, interval=0.05, on_interval=finish), 42)
    return lambda: expect(worker.backend.get_task_meta(key, cache=False)['result'], 42)


@functools.cache
def exporter_port(url):
    """Starts the exporter, which ends with this process group."""
    words = 'prometheus-redis-exporter', '-redis.addr', url, '-web.listen-address', '127.0.0.1:0'
    process = subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    listens = re.compile(rf'127\.0\.0\.1:(\d+) .*pid={process.pid},')
    return wait_for('its port', lambda: listens.search(subprocess.check_output(['ss', '-Hltnp'], text=True)))[1]


@trial('prometheus-redis-exporter')
def exporter(url, key):
    import redis
    with redis.from_url(url + '/9') as r:
        for i in range(5):
            r.set(i, 'value', ex=TTL if i < 2 else None)
    port = exporter_port(url)

    def scrape():
        with urllib.request.urlopen(f'http://127.0.0.1:{port}/metrics') as answer:
            lines = [line.decode().rsplit(' ', 1) for line in answer if line.startswith(b'redis_')]
        return {name.removeprefix('redis_'): float(value) for name, value in lines}

    def check():
        wait_for('the keys', lambda: scrape()['db_keys{db="db9"}'] == 5)  # INFO reuses its counts for a second
        got = scrape()
        expect([got['up'], got['db_keys{db="db9"}'], got['db_keys_expiring{db="db9"}'], got['db_keys{db="db8"}']],
               [1, 5, 2, 0])
        for name in 'memory_used_bytes', 'connected_clients', 'commands_processed_total':
            expect((name, got[name] > 0), (name, True))
        expect(any(name.startswith('commands_total{cmd="config') for name in got), True)
    return check


def main(name=None):
    checks = {}
    if not name:
        print(*TRIALS)
    for line in sys.stdin if name else []:
        verb, *words = line.split()
        try:
            if verb == 'run':
                checks[words[1]] = TRIALS[name](*words)
            else:
                checks[words[0]]()
            print('ok', flush=True)
        except Skipped as why:
            print('skip', why, flush=True)
        except Exception as why:
            print('wrong' if isinstance(why, Wrong) else 'error', repr(why), flush=True)


if __name__ == '__main__':
    main(*sys.argv[1:])
