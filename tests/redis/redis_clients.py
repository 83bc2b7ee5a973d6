# SPDX-License-Identifier: Apache-2.0
"""Debian's Redis clients, unmodified, on the Redis port of three nodes.

usage: redis_clients.py KVCTL KVD      (TAP on stdout)
"""

import csv
import shutil
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests
from helpers.resp import PATIENCE, addresses, encode, module

RUBY = """
r = Redis.new(url: ARGV[0], timeout: 60)
p [r.set('a', 'x', ex: 500, nx: true), r.set('a', 'y', nx: true), r.get('a'), r.ttl('a').between?(1, 500)]
p r.pipelined { |pipe| pipe.incr('n'); pipe.incrby('n', 4); pipe.mget('a', 'none') }
p [r.scan_each.sort, r.del('a', 'none'), r.exists?('a'), r.flushdb, r.dbsize]
"""


def url(c, node, database):
    return 'redis://%s:%d/%d' % (*addresses(c)[node], database)


def run(*words, stdin=b''):
    if not shutil.which(words[0]):
        raise Skipped(f'{words[0]} is not installed')
    done = subprocess.run(words, input=stdin, capture_output=True, timeout=PATIENCE, check=False)
    equal((done.returncode, done.stderr.decode()), (0, ''))
    return done.stdout.decode()


def redis_cli_works_in_its_modes(c):
    def cli(node, *words, stdin=b''):
        return run('redis-cli', '-u', url(c, node, 0), *words, stdin=stdin)

    equal(cli(0, 'SET', 'greeting', 'hello'), 'OK\n')
    equal(cli(1, '-3', 'GET', 'greeting'), 'hello\n')
    equal(c.must('get', 'greeting', '--bucket', 'redis'), b'hello')
    contains(cli(2, '--pipe', stdin=b''.join(encode('SET', f'piped{i}', i) for i in range(200))),
             'errors: 0, replies: 200')
    equal(sorted(cli(0, '--scan', '--pattern', 'piped19?').split()), [f'piped19{i}' for i in range(10)])
    equal(cli(1, stdin=b'INCR n\nINCR n\nFLUSHDB\nDBSIZE\n'), '1\n2\nOK\n0\n')


def redis_benchmark_runs_the_string_commands(c):
    host, port = addresses(c)[1]
    out = run('redis-benchmark', '-h', host, '-p', str(port), '--dbnum', '1', '-t', 'ping,set,get,incr,mset',
              '-n', '160', '-c', '4', '-P', '8', '--csv')
    equal([row['test'].split()[0] for row in csv.DictReader(out.splitlines())],
          ['PING_INLINE', 'PING_MBULK', 'SET', 'GET', 'INCR', 'MSET'])
    claim(int(c.must('get', 'counter:__rand_int__', '--bucket', '1', '-c', 'strong')), '>=', 160)


def redis_py_works(c):
    redis = module('redis')
    r = redis.Redis.from_url(url(c, 2, 2), client_name='test', health_check_interval=1)
    equal((r.set('a', 'x', nx=True, ex=500), r.set('a', 'y', nx=True), r.getex('a', persist=True), r.ttl('a')),
          (True, None, b'x', -1))
    equal(r.pipeline(transaction=False).incr('n').incrbyfloat('n', 0.5).mget('a', 'none').execute(),
          [1, 1.5, [b'x', None]])
    equal((sorted(r.scan_iter()), r.info()['redis_mode']), ([b'a', b'n'], 'standalone'))
    equal(r.pipeline().set('a', 'in a numbered database').execute(), [True])
    equal(r.getdel('a'), b'in a numbered database')


def redis_py_runs_transactions(c):
    redis = module('redis')
    r, other = (redis.Redis.from_url(url(c, node, 0)) for node in (0, 1))
    equal(r.pipeline().set('a', 'x').incr('n').expire('n', 500).rename('a', 'b').mget('a', 'b').execute(),
          [True, 1, True, True, [None, b'x']])
    failed, count = r.pipeline().incr('b').incr('n').execute(raise_on_error=False)
    equal((type(failed), count), (redis.ResponseError, 2))
    seen = []

    def double(pipe):
        seen.append(int(pipe.get('n')))
        if len(seen) == 1:
            other.incr('n')
        pipe.multi()
        pipe.set('n', 2 * seen[-1])

    r.transaction(double, 'n')
    equal((seen, r.get('n'), r.flushdb()), ([2, 3], b'6', True))


def django_caches_work(c):
    module('django_redis')
    module('django.conf').settings.configure(CACHES={
        'default': {'BACKEND': 'django_redis.cache.RedisCache', 'LOCATION': url(c, 0, 0)}})
    cache = module('django.core.cache').cache
    cache.set('user', {'name': 'Ada'}, timeout=500)
    equal((cache.get('user'), cache.add('user', 1), cache.add('n', 1)), ({'name': 'Ada'}, False, True))
    equal((cache.incr('n'), cache.decr('n', 5), cache.get_or_set('lazy', lambda: 7)), (2, -3, 7))
    claim(0, '<', cache.ttl('user'), '<=', 500)
    equal((cache.persist('user'), cache.ttl('user')), (True, None))
    equal((cache.touch('user', 900), cache.has_key('user'), cache.delete('lazy')), (True, True, True))
    cache.set_many({'m1': 1, 'm2': [2]})
    equal(dict(cache.get_many(['m1', 'm2', 'none'])), {'m1': 1, 'm2': [2]})
    equal((cache.delete_pattern('m*'), sorted(cache.keys('*'))), (2, ['n', 'user']))
    cache.clear()
    equal(cache.get('user'), None)


def ruby_redis_works(c):
    if not shutil.which('ruby') or subprocess.run(['ruby', '-rredis', '-e', ''], check=False).returncode != 0:
        raise Skipped('ruby-redis is not installed')
    equal(run('ruby', '-rredis', '-e', RUBY, url(c, 1, 4)).splitlines(),
          ['[true, false, "x", true]', '[1, 5, ["x", nil]]', '[["a", "n"], 1, false, "OK", 0]'])


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as cluster:
        return run_tests([redis_cli_works_in_its_modes, redis_benchmark_runs_the_string_commands, redis_py_works,
                          redis_py_runs_transactions, django_caches_work, ruby_redis_works], cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
