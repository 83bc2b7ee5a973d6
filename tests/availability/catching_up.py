# SPDX-License-Identifier: Apache-2.0
"""The stop check while a node that has been away gets its hints.

usage: catching_up.py KVCTL KVD      (TAP on stdout)
"""

import sys

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import PATIENCE, connect, get

KEYS, VALUE = 3000, b'v' * 10000


def the_node_with_the_hints_is_not_ok_to_stop(c):
    c.must('bucket', 'create', 'plain', '--number', '2')
    c.must('config', 'set', 'limits.transfer_rate', '1MiB')
    c.kill('n3')
    with connect(c, 1) as r:
        equal(r('SELECT', 2), '+OK')
        equal(set(r.pipeline([['KV.WITH', 'eventual', 'majority', 'SET', i, VALUE] for i in range(KEYS)])), {'+OK'})

    c.start('n3')
    wait_for('n3 to count', lambda: get(c, 'n1', '/ok-to-stop')[0] == 200, PATIENCE)
    wait_for('the reason', lambda: 'n3 is still catching up' in c.run('node', 'ok-to-stop', 'n2')[1].decode(),
             PATIENCE)
    code, text = get(c, 'n2', '/ok-to-stop')
    equal(code, 503)
    contains(text, '16 of 16 partitions')


def it_is_once_they_are_delivered(c):
    c.must('config', 'set', 'limits.transfer_rate', '1GiB')
    wait_for('approval', lambda: get(c, 'n2', '/ok-to-stop')[0] == 200, PATIENCE)
    wait_for('kvctl to agree', lambda: c.run('node', 'ok-to-stop', 'n2')[0] == 0, PATIENCE)


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        return run_tests([the_node_with_the_hints_is_not_ok_to_stop, it_is_once_they_are_delivered], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
