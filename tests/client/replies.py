# SPDX-License-Identifier: Apache-2.0
"""What surrounds eventual reads of several replicas: receipts, errors and defaults. levels.py checks their results.

usage: replies.py KVCTL KVD      (TAP on stdout)
"""

import json
import sys
import time

from helpers.archives import another, fails, url_of
from helpers.backups import back_up
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests
from helpers.metrics import metric
from helpers.outages import selected

DEFAULTED = '--bucket', 'defaulted'
USAGE, UNAVAILABLE = 2, 5
REDIS_TIMEOUT_SECONDS = 10


def redis(c, *commands):
    with selected(c, 'defaulted') as r:
        return r.pipeline(commands)[-1]


def receipts_traces_and_metrics_show_what_was_asked(c):
    row = c.json('get', 'k', *DEFAULTED, '--receipt', '--trace')
    equal((row['receipt']['replies'], row['timeline']['replies']), ('majority', 'majority'))
    claim(sum(replica['status'] == 'OK' for replica in row['receipt']['replicas']), '>=', 2)

    c.must('get', 'k', *DEFAULTED, '--replies', 'all')
    claim(metric(c, b'kvd_eventual_quorum_reads_total{replies="all"}'), '>', 0)
    equal(redis(c, ['KV.CONSISTENCY', 'eventual'], ['KV.CONSISTENCY', 'reads']), b'eventual replies majority')


def replies_is_refused_where_it_cannot_apply(c):
    why = 'applies only to eventual reads'
    fails(c, USAGE, why, 'get', 'k', '--bucket', 'strict', '--replies', 'majority')
    fails(c, USAGE, why, 'scan', '-c', 'available', '--replies', 'majority')
    fails(c, USAGE, 'one replica', 'scan', '--replica', 'n1', '--replies', 'all')
    contains(redis(c, ['KV.CONSISTENCY', 'available', 'REPLIES', 'all']), why)


def an_error_names_the_replies_that_are_missing(c):
    c.kill('n3')
    fails(c, UNAVAILABLE, 'replies=all needs', 'get', 'k', *DEFAULTED, '--replies', 'all')
    fails(c, UNAVAILABLE, 'without -c a quorum', 'del', '--prefix', 'k', '--bucket', 'all', '-c', 'eventual')

    for command in ['GET', 'k'], ['MGET', 'k', 'l'], ['SCAN', '0']:
        began = time.monotonic()
        contains(redis(c, ['KV.WITH', 'eventual', 'REPLIES', 'all', *command]), '-TRYAGAIN')
        claim(time.monotonic() - began, '<', REDIS_TIMEOUT_SECONDS / 2)

    c.kill('n2')
    for read in 'get', 'scan':
        fails(c, UNAVAILABLE, 'replies=majority needs', read, 'k', *DEFAULTED)


def the_default_does_not_stop_the_last_node(c):
    equal(c.must('scan', 'k', *DEFAULTED, '-o', 'raw', '--replica', 'n1'), b'k\tv\n')
    equal(redis(c, ['KV.WITH', 'eventual', 'any', 'DEL', 'k']), ':1')


def backups_and_archives_keep_the_default(c):
    def defaults(cluster):
        return {row['name']: (row.get('acks'), row.get('replies'))
                for row in json.loads(cluster.must('bucket', 'ls', '-o', 'json'))}

    with another(c) as source, another(c) as from_backup, another(c) as from_archive:
        source.must('bucket', 'create', 'kept', '--replies', 'all')
        source.must('bucket', 'set', 'kept', '--ttl', '1h', '--acks', 'all')
        source.must('bucket', 'create', 'cleared', '--replies', 'majority')
        source.must('bucket', 'set', 'cleared', '--replies', 'none')
        source.must('bucket', 'create', 'regional', '--acks', 'each', '--replies', 'local')
        source.must('archive', 'run', url_of(source, 'archive'), '--once')
        from_backup.must('backup', 'restore', back_up(source) + '/n1')
        from_archive.must('archive', 'restore', url_of(source, 'archive'))
        for cluster in source, from_backup, from_archive:
            equal(defaults(cluster),
                  {'kept': ('all', 'all'), 'cleared': (None, None), 'regional': ('each', 'local')})


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        c.environment['KVCTL_TIMEOUT'] = '30s'
        c.must('bucket', 'create', 'defaulted', '--replies', 'majority')
        c.must('bucket', 'create', 'all', '--replies', 'all')
        c.must('bucket', 'create', 'strict', '-c', 'strong')
        c.must('put', 'k', 'v', *DEFAULTED, '--acks', 'all')
        return run_tests([
            receipts_traces_and_metrics_show_what_was_asked,
            replies_is_refused_where_it_cannot_apply,
            an_error_names_the_replies_that_are_missing,
            the_default_does_not_stop_the_last_node,
            backups_and_archives_keep_the_default], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
