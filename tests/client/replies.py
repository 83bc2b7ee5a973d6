# SPDX-License-Identifier: Apache-2.0
"""Eventual reads of several replicas, through the library, kvctl and the Redis port.

A writer next to n2 and n3 keeps raising a counter. The readers are at n1, which each write reaches 200 ms later,
so its copy is older than the last acknowledged one whenever a read begins.

usage: replies.py KVCTL KVD DRIVER      (TAP on stdout)
"""

import contextlib
import functools
import json
import re
import subprocess
import sys
import threading

from helpers.archives import another, fails, url_of
from helpers.backups import back_up
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.metrics import metric
from helpers.resp import connect, together

PLAIN, DEFAULTED = 2, 3  # buckets, and databases of the Redis port
DEFAULT, ONE, MAJORITY, ALL = range(4)  # enum kv_replies
USAGE, UNAVAILABLE = 2, 5
LIBRARY_CALLS = 'get', 'mget', 'hget', 'scan', 'range'
KVCTL_READS = (('get', 'counter'), ('mget', 'counter', '-o', 'raw'), ('do', 'HGET', 'hash', 'field'),
               ('scan', 'counter', '-o', 'raw'),
               ('export', '--prefix', 'counter', '--format', 'tsv', '-c', 'eventual'))
REDIS_READS = ('GET', 'counter'), ('MGET', 'counter', 'absent'), ('HGET', 'hash', 'field')


class Distant(Cluster):
    def __init__(self, kvctl, kvd, driver):
        super().__init__(kvctl, kvd)
        self.driver, self.acknowledged = driver, 0

    def must(self, *words, **more):
        distance = ('--rtt', '400,400,2') if words[:2] == ('dev', 'up') else ()
        return super().must(*words, *distance, **more)

    def find_nodes(self):
        super().find_nodes()
        first = self.environment['KVCTL_ENDPOINTS'].split(',')[0]
        self.environment.update(KVCTL_ENDPOINTS=first, KVCTL_TIMEOUT='30s')


@contextlib.contextmanager
def writing(c):
    stop, failures = threading.Event(), []

    def write():
        with connect(c, 1) as r:
            while not stop.wait(0.03):
                value = c.acknowledged + 1
                for bucket in PLAIN, DEFAULTED:
                    replies = r.pipeline([['SELECT', bucket],
                                          ['KV.WITH', 'eventual', 'majority', 'SET', 'counter', value],
                                          ['HSET', 'hash', 'field', value]])
                    failures.extend(reply for reply in replies if reply.startswith('-'))
                c.acknowledged = value

    writer = threading.Thread(target=write)
    writer.start()
    try:
        before = c.acknowledged
        wait_for('some writes', lambda: c.acknowledged > before + 10)
        yield
    finally:
        stop.set()
        writer.join()
    equal(failures, [])


def library(c, bucket, call, option=DEFAULT, setting='none'):
    words = c.driver, c.environment['KVCTL_ENDPOINTS'], str(bucket), call, str(option), setting
    return subprocess.run(words, stdout=subprocess.PIPE, timeout=120, check=False).stdout.decode()


def kvctl(c, bucket, *words):
    return c.must(words[0], '--bucket', str(bucket), *words[1:]).decode()


def redis(c, bucket, *commands):
    with connect(c) as r:
        reply = r.pipeline([['SELECT', bucket], *commands])[-1]
    reply = reply[0] if isinstance(reply, list) else reply
    return reply.decode() if isinstance(reply, bytes) else reply


def lag(c, read, *arguments):
    """By how many acknowledged writes the counter that READ returns is behind."""
    floor = c.acknowledged
    text = read(c, *arguments)
    number = re.search(r'(?:^|\t|\n)(\d+)\s*$', text)
    assert number, f'{read.__name__}{arguments} returned {text!r}'
    return max(floor - int(number[1]), 0)


def assert_fresh(c, reads):
    with writing(c):
        lags = together([functools.partial(lag, c, *read) for read in reads])
    equal([read for read, behind in zip(reads, lags) if behind], [])


def reads_of_one_replica_are_stale_here(c):
    reads = [(library, PLAIN, 'get'), (library, PLAIN, 'scan'), (library, DEFAULTED, 'get', ONE),
             (kvctl, PLAIN, 'get', 'counter'), (kvctl, PLAIN, 'scan', 'counter', '-o', 'raw'),
             (kvctl, DEFAULTED, 'scan', 'counter', '-o', 'raw', '--replica', 'n1'),
             (redis, PLAIN, ['KV.WITH', 'eventual', 'majority', 'GET', 'counter']),
             (redis, DEFAULTED, ['KV.WITH', 'eventual', 'REPLIES', 'one', 'GET', 'counter'])]
    with writing(c):
        together([functools.partial(wait_for, f'a stale result of {read}', functools.partial(lag, c, *read))
                  for read in reads])


def every_client_reads_a_majority_or_all_on_request(c):
    reads = [(library, PLAIN, call, option) for call in LIBRARY_CALLS for option in (MAJORITY, ALL)]
    reads += [(library, PLAIN, call, DEFAULT, 'majority') for call in ('get', 'scan')]
    reads += [(kvctl, PLAIN, words[0], '--replies', 'majority', *words[1:]) for words in KVCTL_READS]
    reads += [(redis, PLAIN, ['KV.WITH', 'eventual', 'REPLIES', 'majority', *words]) for words in REDIS_READS]
    reads += [(redis, PLAIN, ['KV.CONSISTENCY', 'eventual', 'one', 'REPLIES', 'all'], words)
              for words in REDIS_READS]
    assert_fresh(c, reads)


def every_client_takes_the_default_of_the_bucket(c):
    reads = [(library, DEFAULTED, call) for call in LIBRARY_CALLS]
    reads += [(kvctl, DEFAULTED, *words) for words in KVCTL_READS]
    reads += [(redis, DEFAULTED, ['KV.WITH', 'eventual', *words]) for words in REDIS_READS]
    assert_fresh(c, reads)


def a_redis_scan_lists_a_key_that_a_majority_has(c):
    with connect(c, 1) as writer, connect(c) as reader:
        equal([writer('SELECT', PLAIN), reader('SELECT', PLAIN)], ['+OK', '+OK'])
        equal(writer('KV.WITH', 'eventual', 'majority', 'SET', 'new', 1), '+OK')
        equal(reader('KV.WITH', 'eventual', 'REPLIES', 'majority', 'KEYS', 'new*'), [b'new'])


def receipts_traces_and_metrics_show_what_was_asked(c):
    row = c.json('get', 'counter', '--bucket', str(DEFAULTED), '--receipt', '--trace')
    equal((row['receipt']['replies'], row['timeline']['replies']), ('majority', 'majority'))
    claim(sum(replica['status'] == 'OK' for replica in row['receipt']['replicas']), '>=', 2)
    claim(metric(c, b'kvd_eventual_quorum_reads_total{replies="all"}'), '>', 0)
    in_force = redis(c, DEFAULTED, ['KV.CONSISTENCY', 'eventual'], ['KV.CONSISTENCY', 'reads'])
    equal(in_force, 'eventual replies majority')


def other_reads_refuse_replies_but_ignore_a_default(c):
    why = 'applies only to eventual reads'
    contains(library(c, PLAIN, 'strong', MAJORITY), why)
    equal(library(c, PLAIN, 'strong', DEFAULT, 'all'), f'{c.acknowledged}\n')
    for words in ('get', 'k', '-c', 'bounded=1s'), ('scan', '-c', 'available'), ('get', 'k', '--bucket', 'strict'):
        fails(c, USAGE, why, *words, '--replies', 'majority')
    fails(c, USAGE, 'one replica', 'scan', '--replica', 'n1', '--replies', 'all')
    equal(c.run('get', 'counter', '--bucket', str(PLAIN), '-c', 'strong', KVCTL_REPLIES='all')[0], 0)
    contains(redis(c, PLAIN, ['KV.WITH', 'strong', 'REPLIES', 'all', 'GET', 'counter']), why)
    contains(redis(c, PLAIN, ['KV.CONSISTENCY', 'available', 'REPLIES', 'all']), why)


def without_a_quorum_only_reads_of_one_replica_work(c):
    c.kill('n3')
    contains(library(c, PLAIN, 'get', ALL), 'replies=all needs')
    equal(library(c, PLAIN, 'range', MAJORITY), f'{c.acknowledged}\n')

    c.kill('n2')
    for words in ('get', 'counter'), ('scan', 'counter'):
        fails(c, UNAVAILABLE, 'replies=majority needs', *words, '--bucket', str(DEFAULTED))
        contains(kvctl(c, DEFAULTED, *words, '-c', 'available'), str(c.acknowledged))
    equal(redis(c, DEFAULTED, ['KV.WITH', 'available', 'GET', 'counter']), str(c.acknowledged))
    equal(redis(c, DEFAULTED, ['KV.WITH', 'eventual', 'any', 'DEL', 'counter']), ':1')


def backups_and_archives_keep_the_default(c):
    def defaults(cluster):
        return {row['name']: row.get('replies') for row in json.loads(cluster.must('bucket', 'ls', '-o', 'json'))}

    with another(c) as source, another(c) as from_backup, another(c) as from_archive:
        source.must('bucket', 'create', 'kept', '--replies', 'all')
        source.must('bucket', 'set', 'kept', '--ttl', '1h', '--acks', 'all')
        source.must('bucket', 'create', 'cleared', '--replies', 'majority')
        source.must('bucket', 'set', 'cleared', '--replies', 'none')
        source.must('archive', 'run', url_of(source, 'archive'), '--once')
        from_backup.must('backup', 'restore', back_up(source) + '/n1')
        from_archive.must('archive', 'restore', url_of(source, 'archive'))
        for cluster in source, from_backup, from_archive:
            equal(defaults(cluster), {'kept': 'all', 'cleared': None})


def main(*programs):
    with Distant(*programs) as c:
        c.must('bucket', 'create', 'plain', '--number', str(PLAIN))
        c.must('bucket', 'create', 'defaulted', '--number', str(DEFAULTED), '--replies', 'majority')
        c.must('bucket', 'create', 'strict', '--number', '4', '-c', 'strong')
        return run_tests([
            reads_of_one_replica_are_stale_here,
            every_client_reads_a_majority_or_all_on_request,
            every_client_takes_the_default_of_the_bucket,
            a_redis_scan_lists_a_key_that_a_majority_has,
            receipts_traces_and_metrics_show_what_was_asked,
            other_reads_refuse_replies_but_ignore_a_default,
            without_a_quorum_only_reads_of_one_replica_work,
            backups_and_archives_keep_the_default], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
