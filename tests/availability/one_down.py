# SPDX-License-Identifier: Apache-2.0
"""What has to work while one of three nodes is down, although it involves all nodes.

usage: one_down.py KVCTL KVD      (TAP on stdout)
"""

import json
import re
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses, get


def buckets(c):
    return {row['name']: row for row in c.json('bucket', 'ls')}


def the_name_of_the_redis_bucket_is_free_until_the_first_command(c):
    equal(buckets(c), {})
    c.must('bucket', 'create', 'redis', '--number', '7', '--no-index', '--ttl', '1h')
    with Connection(addresses(c)[1]) as r:
        equal(r('SET', 'k', 'v'), '+OK')
    equal(c.must('get', 'k', '--bucket', '7', '-c', 'strong'), b'v')
    c.must('bucket', 'drop', 'redis', '--yes')


def the_first_redis_commands_can_be_transactions(c):
    with Connection(addresses(c)[1]) as r:
        equal(r('MSET', 'a', 1, 'b', 2), '+OK')
        equal(r.pipeline([['MGET', 'a', 'b'], ['EXISTS', 'a', 'b', 'c'], ['DEL', 'a', 'b']]),
              [[b'1', b'2'], ':2', ':2'])
    equal(buckets(c)['redis']['state'], 'ready')


def the_key_index_showed_that_their_bucket_was_unused(c):
    """Without it, that takes a round trip for each partition."""
    wait_for('an ordered scan',
             lambda: re.search(r'^kvd_range_pages_total [1-9]', get(c, 'n2', '/metrics')[1], re.M))


def the_ledger_of_the_other_nodes_is_listed(c):
    def lose():
        """Writers that follow each other within a second have not seen each other."""
        for value in 'mine', 'yours':
            c.must('put', 'contested', value, '--acks', 'majority')
        listed = c.run('ledger', 'ls', '-o', 'raw')
        return b'contested\tmine' in listed[1] and listed

    code, _, talk = wait_for('a value that lost', lose, seconds=60)
    equal(code, 5)
    contains(talk, 'cannot read the ledger of node n1')
    contains(talk, 'found on the nodes that responded')


def verify(c, *flags):
    code, out, talk = c.run('verify', '--ops', '300', '--timeout', '10s', '-o', 'json', *flags, seconds=200)
    report = json.loads(out)
    equal((code, report['verdict'], report['cleaned'], code and talk), (0, 'pass', True, 0))
    return report, talk


def verify_judges_what_it_could_check(c):
    report, talk = verify(c)
    equal((report['final_reads_complete'], report['copies_checked']), (False, False))
    equal({'linear', 'overlap', 'range', 'watch'} - set(report['checks']), set())
    equal([entry['check'] for entry in report['skipped']], ['serial'])
    contains(talk, 'through n1')


def verify_checks_transactions_once_their_bucket_is_confirmed(c):
    c.start('n1')
    wait_for('the confirmation', lambda: buckets(c)['kvctl-verify']['state'] == 'ready')
    c.kill('n1')
    for clients in '1', '3':
        report, _ = verify(c, '--clients', clients)
        claim('serial', 'in', report['checks'])
        equal(report['skipped'], [])


def main(kvctl, kvd):
    with Cluster(kvctl, kvd) as c:
        c.kill('n1')
        return run_tests([
            the_name_of_the_redis_bucket_is_free_until_the_first_command,
            the_first_redis_commands_can_be_transactions,
            the_key_index_showed_that_their_bucket_was_unused,
            the_ledger_of_the_other_nodes_is_listed,
            verify_judges_what_it_could_check,
            verify_checks_transactions_once_their_bucket_is_confirmed], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
