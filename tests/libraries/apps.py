# SPDX-License-Identifier: Apache-2.0
"""Sessions and caches in Python, and the replayed commands of Spring Session and ASP.NET; see outage.py."""

import concurrent.futures
import functools
import json
import sys
import time
import urllib.parse
import uuid

from helpers.cluster import Skipped
from helpers.resp import Connection

TTL = 600  # seconds; longer than the whole test
BUILT_IN, DJANGO_REDIS = 'django.core.cache.backends.redis.RedisCache', 'django_redis.cache.RedisCache'


def django_alias(backend, url):
    import django
    from django.conf import settings
    if backend == BUILT_IN and django.VERSION < (4,):
        raise Skipped(f'Django {django.__version__} has no backend for Redis')
    if not settings.configured:
        settings.configure(SECRET_KEY='test')
    alias = uuid.uuid4().hex
    settings.CACHES[alias] = {'BACKEND': backend, 'LOCATION': url, 'TIMEOUT': TTL}
    return alias


class DjangoCache:
    def __init__(self, backend, url):
        from django.core.cache import caches
        self.cache = caches[django_alias(backend, url)]

    def set(self, value, *keys):
        self.cache.set_many(dict.fromkeys(keys, value))

    def get(self, *keys):
        return list(map(self.cache.get_many(keys).get, keys))

    def add(self, value, key):
        return bool(self.cache.add(key, value))

    def touch(self, key):
        return self.cache.touch(key, 2 * TTL)

    def increment(self, key, times):
        self.cache.add(key, 0)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            return sorted(pool.map(self.cache.incr, [key] * int(times)))

    def delete(self, *keys):
        self.cache.delete_many(keys)

    def delete_prefix(self, prefix):
        self.cache.delete_pattern(prefix + '*')

    def clear(self):
        self.cache.clear()


class DjangoSessions:
    def __init__(self, backend, url):
        self.alias = django_alias(backend, url)

    def request(self, cookie, view):
        """Returns the result of VIEW, and the browser's cookie afterwards."""
        from django.conf import settings
        from django.contrib.sessions.middleware import SessionMiddleware
        from django.http import HttpRequest, HttpResponse
        settings.SESSION_ENGINE, settings.SESSION_CACHE_ALIAS = 'django.contrib.sessions.backends.cache', self.alias
        request = HttpRequest()
        request.COOKIES['sessionid'] = cookie
        response = SessionMiddleware(lambda request: HttpResponse(json.dumps(view(request.session))))(request)
        return json.loads(response.content), request.session.session_key

    def login(self, user):
        _, cookie = self.request(None, lambda session: session.update({'form': 'shown'}))
        return self.request(cookie, lambda session: session.cycle_key() or session.update({'user': user}))[1]

    def view(self, cookie):
        return self.request(cookie, lambda session: session.get('user'))[0]

    def change(self, cookie, user):
        self.request(cookie, lambda session: session.update({'user': user}) if 'user' in session else None)

    def logout(self, cookie):
        self.request(cookie, lambda session: session.flush())


class FlaskSessions:
    def __init__(self, url):
        import flask
        import flask_session
        import redis
        self.app, self.session = flask.Flask('app'), flask.session
        self.app.config.update(SESSION_TYPE='redis', SESSION_REDIS=redis.from_url(url))
        flask_session.Session(self.app)

    def request(self, cookie, view):
        with self.app.test_request_context(headers={'Cookie': f'session={cookie}'} if cookie else {}):
            result = view(self.session)
            self.app.process_response(self.app.response_class())
            return result

    def login(self, user):
        return self.request(None, lambda session: session.update(user=user) or session.sid)

    def view(self, cookie):
        return self.request(cookie, lambda session: session.get('user'))

    def change(self, cookie, user):
        self.request(cookie, lambda session: 'user' in session and session.update(user=user))

    def logout(self, cookie):
        self.request(cookie, lambda session: session.clear())


class Replay:
    def __init__(self, url):
        parts = urllib.parse.urlsplit(url)
        self.connection = Connection((parts.hostname, parts.port))
        self.send(['SELECT', parts.path[1:]])

    def send(self, *commands):
        replies = self.connection.pipeline(commands)
        if errors := [reply for reply in replies if reply is None or str(reply).startswith('-')]:
            raise RuntimeError(f'{commands}: {errors}')
        return replies[-1]


class SpringSessions(Replay):
    """The commands of RedisSessionRepository. Spring Security changes the ID at the login."""

    def save(self, key, *fields):
        now = time.time_ns() // 10**6
        self.send(['HMSET', key, 'lastAccessedTime', now, *fields])
        self.send(['PEXPIREAT', key, now + TTL * 1000])

    def find(self, key):
        fields = self.send(['HGETALL', key])
        if fields and b'creationTime' not in fields:
            raise RuntimeError(f'a part of a session: {fields}')
        return dict(zip(fields[::2], fields[1::2]))

    def require(self, key):
        if self.send(['EXISTS', key]) != ':1':
            raise RuntimeError('the session was invalidated')

    def login(self, user):
        first, key = (f'spring:session:sessions:{uuid.uuid4()}' for _ in range(2))
        self.save(first, 'creationTime', time.time_ns() // 10**6, 'maxInactiveInterval', TTL)
        self.find(first)
        self.require(first)
        self.send(['RENAME', first, key])
        self.save(key, 'sessionAttr:user', user)
        return key

    def view(self, key, *changes):
        if session := self.find(key):
            self.require(key)
            self.save(key, *changes)
            return session[b'sessionAttr:user'].decode()

    def change(self, key, user):
        self.view(key, 'sessionAttr:user', user)

    def logout(self, key):
        self.send(['DEL', key])


class AspNetSessions(Replay):
    """The commands of RedisCache, with a sliding expiry. Its older versions write with a script, and its newer ones
    with a pipeline. Here a login uses the former, and a change the latter."""
    TICKS = TTL * 10**7
    SCRIPT = """redis.call('HSET', KEYS[1], 'absexp', ARGV[1], 'sldexp', ARGV[2], 'data', ARGV[4])
                if ARGV[3] ~= '-1' then redis.call('EXPIRE', KEYS[1], ARGV[3]) end return 1"""

    def __init__(self, url):
        super().__init__(url)
        self.digest = self.send(['SCRIPT', 'LOAD', self.SCRIPT])

    def login(self, user):
        key = str(uuid.uuid4())
        self.view(key)
        self.send(['EVALSHA', self.digest, 1, key, -1, self.TICKS, TTL, user])
        return key

    def view(self, key):
        data = self.send(['HMGET', key, 'absexp', 'sldexp', 'data'])[2]
        if isinstance(data, bytes):
            self.send(['EXPIRE', key, TTL])
            return data.decode()

    def change(self, key, user):
        if self.view(key):
            self.send(['HMSET', key, 'absexp', -1, 'sldexp', self.TICKS, 'data', user], ['EXPIRE', key, TTL])

    def logout(self, key):
        self.send(['UNLINK', key])


APPS = {'django-redis': functools.partial(DjangoCache, DJANGO_REDIS),
        'django-sessions': functools.partial(DjangoSessions, DJANGO_REDIS),
        'django-builtin': functools.partial(DjangoCache, BUILT_IN),
        'django-builtin-sessions': functools.partial(DjangoSessions, BUILT_IN),
        'flask-session': FlaskSessions, 'spring-session': SpringSessions, 'aspnet-cache': AspNetSessions}


def main(name):
    app_at = functools.cache(lambda url: APPS[name](url.partition('#')[0]))
    for line in sys.stdin:
        url, verb, *words = line.split()
        try:
            print('ok', json.dumps(getattr(app_at(url), verb)(*words)), flush=True)
        except Skipped as why:
            print('skip', why, flush=True)
        except Exception as why:
            print('error', repr(why), repr(why.__context__), flush=True)


if __name__ == '__main__':
    main(*sys.argv[1:])
