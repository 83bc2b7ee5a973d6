# SPDX-License-Identifier: Apache-2.0
"""Tests written in Python pass whatever KVCTL_* and KVD_* variables their caller has exported.

usage: environment.py KVCTL KVD
"""

import os
import subprocess
import sys

from helpers.cluster import equal, run_tests

HERE = os.path.dirname(os.path.abspath(__file__))
# Either program refuses to run with these.
SETTINGS = {'KVCTL_ENDPOINTS': ':', 'KVCTL_OUTPUT': 'nonsense', 'KVD_SHARDS': 'many'}
ROUND_TRIP = '''
import sys
from helpers.cluster import Cluster
with Cluster(*sys.argv[1:], nodes=1) as c:
    c.must('put', 'key', 'value', '-c', 'strong')
    print(c.must('get', 'key', '-c', 'strong').decode())
'''


def python(folder, program, *arguments):
    return subprocess.run([sys.executable, '-B', '-c', program, *arguments], cwd=os.path.join(HERE, '..', folder),
                          env={**os.environ, **SETTINGS}, stdout=subprocess.PIPE, text=True, check=True).stdout


def a_test_cluster_starts_and_serves(kvctl, kvd):
    equal(python('cli', ROUND_TRIP, kvctl, kvd).strip(), 'value')


def programs_started_by_a_test_inherit_no_settings(kvctl, kvd):
    os.environ.pop('KV_TEST_SHARDS', None)  # which sets KVD_SHARDS on purpose
    for folder, module in ('cli', 'helpers.cluster'), ('docs', 'blocks'):
        inherited = python(folder, f'import {module}, os; os.system("env")')
        names = {line.partition('=')[0] for line in inherited.splitlines()}
        equal(names & {'PATH', *SETTINGS}, {'PATH'})


if __name__ == '__main__':
    sys.exit(run_tests([a_test_cluster_starts_and_serves, programs_started_by_a_test_inherit_no_settings],
                       *map(os.path.abspath, sys.argv[1:3])))
