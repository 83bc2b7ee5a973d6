# SPDX-License-Identifier: Apache-2.0
"""Runs one test program and adds what it said to a log as `meson test` writes them, for testlog.py. It fails if it reports no case.

usage: taplog.py LOG NAME COMMAND [ARGUMENT]...
"""

import json
import subprocess
import sys
import tempfile

from testlog import count_tap


def main(log, name, command):
    # A file, because a process that the test leaves behind would keep a pipe open.
    with tempfile.TemporaryFile('w+', encoding='utf-8', errors='replace') as errors:
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=errors, encoding='utf-8', errors='replace', check=False)
        errors.seek(0)
        failed = done.returncode != 0 or not any(count_tap(done.stdout) or ())
        entry = {'name': name, 'result': 'FAIL' if failed else 'OK', 'stdout': done.stdout, 'stderr': errors.read()}
    print(done.stdout, end='')
    with open(log, 'a', encoding='utf-8') as file:
        file.write(json.dumps(entry) + '\n')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main(sys.argv[1], sys.argv[2], sys.argv[3:]))
