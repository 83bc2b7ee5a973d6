# SPDX-License-Identifier: Apache-2.0
"""Runs the compatibility tests side by side, in one process for each program and release, since they mostly wait.

usage: together.py LOG CACHE BUILD      adds the results to LOG, as scripts/taplog.py does

With KV_COMPAT_SHORT=1, as in CI, the programs of SHORTENED run only with the first and the last of their releases.
With KV_SHARE=TURN/SHARES, the others run with their last release and a share of the earlier ones.
"""

import concurrent.futures
import os
import subprocess
import sys

from builds import ROOT

# The longest come first, so that none is left to run alone at the end.
PROGRAMS = ('stored expiring held rolling leftovers programs archives locks encrypted channels typed deletions '
            'offers local_quorums rolling_regions').split()
# The others open the data directories, held writes, backups, exports and archives of every release.
SHORTENED = 'rolling programs locks encrypted channels local_quorums rolling_regions'.split()
AT_ONCE = 4


def versions_of(program):
    listing = [sys.executable, '-B', f'{ROOT}/tests/compat/{program}.py', '--releases']
    versions = subprocess.check_output(listing, text=True).split()
    if not versions:
        sys.exit(f'{program}.py applies to no release')

    if os.environ.get('KV_COMPAT_SHORT') == '1' and program in SHORTENED:
        return sorted({versions[0], versions[-1]})

    turn, shares = map(int, os.environ.get('KV_SHARE', '0/1').split('/'))
    return versions[:-1][turn % shares::shares] + versions[-1:]


def run(job):
    program, version = job
    log, *directories = sys.argv[1:]
    logged = [sys.executable, '-B', f'{ROOT}/scripts/taplog.py', log, f'compat_{program}_{version}']
    test = [sys.executable, '-B', f'{ROOT}/tests/compat/{program}.py', *directories, f'{version}:']
    return subprocess.run(logged + test).returncode


if __name__ == '__main__':
    jobs = [(program, version) for program in PROGRAMS for version in versions_of(program)]
    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        codes = list(pool.map(run, jobs))
    sys.exit(any(codes))
