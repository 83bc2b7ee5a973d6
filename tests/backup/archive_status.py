# SPDX-License-Identifier: Apache-2.0
"""What nodes show of an archive and a standby, how a standby refuses Redis clients, and the role backup.

usage: archive_status.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import glob
import http.client
import json
import os
import sys

from helpers.archive_tools import PATIENCE, SLOW, Background, once
from helpers.archives import DENIED, REFUSED, add_user, another, fails, put, url_of
from helpers.audit_log import logged
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses


def page(c, path):
    with open(os.path.join(c.dir, 'http'), encoding='ascii') as file:
        address = file.read().split()[0]
    with contextlib.closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as link:
        link.request('GET', path)
        return link.getresponse().readlines()


def metric(c, name):
    return [float(line.split()[-1]) for line in page(c, '/metrics') if line.startswith(f'{name} '.encode())]


def status(c):
    return c.json('status', *SLOW)


def a_standby_says_so_and_refuses_every_write_of_the_redis_port(c):
    equal(metric(c, 'kvd_archive_mark_age_seconds'), [])
    claim('archive', 'not in', status(c))
    c.must('bucket', 'create', 'bank', '--strong-writes', *SLOW)
    put(c, 'k', 'v', '--bucket', 'bank')
    once(c, url_of(c, 'archive'))
    with another(c) as standby:
        with Background(standby, 'archive', 'restore', url_of(c, 'archive'), '--follow') as follower:
            follower.reaches(1)
        wait_for('the mark', lambda: status(standby).get('standby', {}).get('mark_age_ms'))
        contains(standby.must('status', *SLOW).decode(), 'read-only standby; its newest mark is')
        contains(standby.run('doctor', *SLOW)[1].decode(), 'kvctl archive promote')
        wait_for('the metrics', lambda: metric(standby, 'kvd_standby_mark_age_seconds'))
        equal(metric(standby, 'kvd_standby'), [1])
        with Connection(addresses(standby)[0]) as r:
            equal(r('SELECT', 'bank'), '+OK')
            for commands in ([['SET', 'k', 'w']], [['DEL', 'k']], [['MSET', 'k', 'w', 'l', 'w']], [['FLUSHDB']],
                             [['HSET', 'h', 'f', 'v']], [['MULTI'], ['SET', 'k', 'w'], ['EXEC']],
                             [['EVAL', 'return redis.call("SET", KEYS[1], "w")', '1', 'k']]):
                contains(f'{commands} {r.pipeline(commands)[-1]}', 'READONLY this cluster is a read-only standby')
            equal(r('GET', 'k'), b'v')


def says_that_it_lacks_an_archive(c):
    words = 'is meant to be archived, but has no mark'
    wait_for('status', lambda: words in c.must('status', *SLOW).decode())
    equal(status(c)['archive']['stale'], True)
    contains(c.run('doctor', *SLOW)[1].decode(), words)
    wait_for('the metric', lambda: metric(c, 'kvd_archive_missing') == [1])
    wait_for('the page', lambda: words in json.loads(b''.join(page(c, '/status.json')))['archive']['words'])


def a_cluster_knows_that_it_needs_an_archive_before_its_first_mark(c):
    url = url_of(c, 'archive')
    c.must('backup', 'create', 'archived', *SLOW)
    parts = glob.glob(f'{c.dir}/**/archived', recursive=True)

    def promote(new):
        with Background(new, 'archive', 'restore', url, '--follow') as follower:
            follower.reaches(1)
        claim('archive', 'not in', status(new))
        new.must('archive', 'promote')
    for begin in (lambda new: new.must('archive', 'restore', url, *SLOW), promote,
                  lambda new: new.must('backup', 'restore', *parts, *SLOW),
                  lambda new: fails(new, REFUSED, 'restored or promoted', 'archive', 'run', url)):
        with another(c) as new:
            begin(new)
            says_that_it_lacks_an_archive(new)
            once(new, url_of(new, 'own'))
            wait_for('the mark', lambda: not status(new)['archive']['stale'])


def the_newest_mark_ages_until_archiving_is_ended(c):
    first = wait_for('the mark', lambda: status(c).get('archive', {}).get('mark_age_ms'))
    wait_for('it to age', lambda: metric(c, 'kvd_archive_mark_age_seconds') > [first / 1000])
    contains(c.must('status', *SLOW).decode(), 'the newest mark of the archive is')
    c.must('archive', 'end', *SLOW)
    wait_for('the end', lambda: 'archive' not in status(c) and not metric(c, 'kvd_archive_mark_age_seconds'))


def the_role_backup_exports_and_backs_up_and_is_audited(c):
    add_user(c, 'root', 'admin')
    login = add_user(c, 'keeper', 'backup')
    claim({'name': 'backup', 'built_in': True}, 'in', c.json('role', 'ls', *SLOW))
    c.must('auth', 'enable', *SLOW)
    contains(c.must('export', *SLOW, *login).decode(), '"key":"k"')
    c.must('backup', 'create', 'nightly', *SLOW, *login)
    once(c, url_of(c, 'archive'), *SLOW, *login)
    for action in 'backup.create', 'archive.lock', 'catalog.export':
        logged(c, 'admin', user='keeper', action=action, status='OK')
    fails(c, DENIED, 'write access', 'put', 'k', 'v', *SLOW, *login)
    fails(c, DENIED, 'role admin', 'backup', 'rm', 'nightly', *SLOW, *login)
    fails(c, DENIED, 'role admin', 'archive', 'end', *SLOW, *login)


def main():
    with Cluster(*sys.argv[1:3], nodes=1) as c:
        return run_tests([a_standby_says_so_and_refuses_every_write_of_the_redis_port,
                          a_cluster_knows_that_it_needs_an_archive_before_its_first_mark,
                          the_newest_mark_ages_until_archiving_is_ended,
                          the_role_backup_exports_and_backs_up_and_is_audited], c)


if __name__ == '__main__':
    sys.exit(main())
