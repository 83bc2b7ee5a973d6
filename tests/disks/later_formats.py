# SPDX-License-Identifier: Apache-2.0
"""The offline tools refuse a store of a later release, instead of dropping what they cannot read.

usage: later_formats.py KVCTL KVD KVD_NEXT PLANT_RECORD
"""

import glob
import json
import os
import pathlib
import subprocess
import sys

from helpers.cluster import contains, equal, run_tests
from helpers.encryption import make_key, run_kvd, succeeds, use_key
from helpers.nodes import Nodes


def write_store(c):
    c.form('n1')
    c.must('put', 'key', 'value')
    c.processes['n1'].terminate()
    equal(c.exit_code('n1'), 0)


def assert_refuses(c, words, reason):
    done = run_kvd(c, *words)
    equal(done.returncode, 11)
    contains(done.stderr, reason)
    equal(glob.glob(c.path('out*')), [])


def a_later_feature_level_is_refused_by_each_tool(kvctl, kvd, kvd_next, _):
    with Nodes(kvctl, kvd_next) as c:
        write_store(c)
        config = pathlib.Path(c.path('n1.yaml'))
        config.write_text(json.dumps({'node': {'data_dir': str(c.data('n1'))}}))
        salvage = ['--salvage', c.data('n1'), c.path('out')]
        reason = 'finalized at feature level 14'

        c.environment['KVD'] = os.path.abspath(kvd)
        assert_refuses(c, salvage, reason)
        assert_refuses(c, ['--config', config, '--unsafe-recover', '--survivors', 'n1', '--cluster', 'any'], reason)
        use_key(c, make_key(c, 'key'))
        assert_refuses(c, ['--config', config, '--encrypt'], reason)

        c.environment['KVD'] = os.path.abspath(kvd_next)
        succeeds(run_kvd(c, *salvage))


def a_salvage_refuses_later_records_and_tables_whatever_map_it_finds(kvctl, kvd, _, plant_record):
    for what, reason in ('format', 'a record in a later format'), ('table', 'the table "later"'):
        with Nodes(kvctl, kvd) as c:
            write_store(c)
            subprocess.run([plant_record, c.data('n1'), 'key', what], check=True)
            assert_refuses(c, ['--salvage', c.data('n1'), c.path('out')], reason)


TESTS = [
    a_later_feature_level_is_refused_by_each_tool,
    a_salvage_refuses_later_records_and_tables_whatever_map_it_finds,
]

if __name__ == '__main__':
    sys.exit(run_tests(TESTS, *sys.argv[1:5]))
