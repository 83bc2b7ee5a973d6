# SPDX-License-Identifier: Apache-2.0
"""What has to work while one of three nodes is down, although it involves all nodes.

usage: one_down.py KVCTL KVD      (TAP on stdout)
"""

import sys

from cluster import Cluster, equal, run_tests
from resp import Connection, addresses


def buckets(c):
    return {row['name']: row for row in c.json('bucket', 'ls')}


def the_name_of_the_redis_bucket_is_free_until_the_first_command(c):
    equal(buckets(c), {})
    c.must('bucket', 'create', 'redis', '--number', '7', '--no-index', '--ttl', '1h')
    with Connection(addresses(c)[0]) as r:
        equal(r('SET', 'k', 'v'), '+OK')
    equal(c.must('get', 'k', '--bucket', '7', '-c', 'strong'), b'v')
    c.must('bucket', 'drop', 'redis', '--yes')


def the_first_redis_commands_can_be_transactions(c):
    with Connection(addresses(c)[0]) as r:
        equal(r('MSET', 'a', 1, 'b', 2), '+OK')
        equal(r.pipeline([['MGET', 'a', 'b'], ['EXISTS', 'a', 'b', 'c'], ['DEL', 'a', 'b']]), [[b'1', b'2'], ':2', ':2'])
    equal(buckets(c)['redis']['state'], 'ready')


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        c.kill('n3')
        return run_tests([
            the_name_of_the_redis_bucket_is_free_until_the_first_command,
            the_first_redis_commands_can_be_transactions], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
