# SPDX-License-Identifier: Apache-2.0
"""Runs the compatibility tests side by side, in one process for each program, since they mostly wait.

usage: together.py LOG CACHE BUILD      adds the results to LOG, as scripts/taplog.py does
"""

import concurrent.futures
import subprocess
import sys

from builds import ROOT

PROGRAMS = 'rolling_regions', 'held', 'rolling', 'programs'


def run(program):
    log, *directories = sys.argv[1:]
    logged = [sys.executable, '-B', f'{ROOT}/scripts/taplog.py', log, f'compat_{program}']
    test = [sys.executable, '-B', f'{ROOT}/tests/compat/{program}.py', *directories]
    return subprocess.run(logged + test).returncode


if __name__ == '__main__':
    with concurrent.futures.ThreadPoolExecutor(len(PROGRAMS)) as pool:
        codes = list(pool.map(run, PROGRAMS))
    sys.exit(any(codes))
