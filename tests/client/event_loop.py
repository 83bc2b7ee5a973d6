# SPDX-License-Identifier: Apache-2.0
"""The manual's libevent program against a real node.

usage: event_loop.py KVCTL KVD EVENT_LOOP      (TAP on stdout)
"""

import subprocess
import sys

from helpers.cluster import Cluster, contains, equal, run_tests


def run(c, bucket):
    return subprocess.run([sys.argv[3], c.environment['KVCTL_ENDPOINTS'], bucket], capture_output=True, text=True,
                          timeout=60, check=False)


def it_finds_a_bucket_commits_a_transaction_and_scans(c):
    c.must('bucket', 'create', 'bank', '--strong-writes', '--timeout', '30s')
    done = run(c, 'bank')
    equal((done.returncode, done.stdout, done.stderr), (0, 'alice\nbob\n', ''))
    equal(c.json('get', 'bob', '--bucket', 'bank', '-c', 'strong', '--timeout', '30s')['value'], '10')


def an_unknown_name_reaches_the_callback(c):
    contains(run(c, 'none').stderr, 'there is no bucket "none"')


def the_error_for_a_collection_names_the_option(c):
    c.must('do', '--bucket', 'bank', '--timeout', '30s', 'SADD', 'customers', 'alice')
    contains(run(c, 'bank').stderr, 'types=true')


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3], nodes=1) as cluster:
        sys.exit(run_tests([it_finds_a_bucket_commits_a_transaction_and_scans, an_unknown_name_reaches_the_callback,
                            the_error_for_a_collection_names_the_option], cluster))
