# SPDX-License-Identifier: Apache-2.0
"""No skip goes unnoticed: scripts/testlog.py names each, and an undecided search for a seeded bug fails.

usage: skips.py ROOT
"""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from lint import Tap

LOG = [{'name': 'a', 'result': 'OK', 'stdout': '1..3\nok 1\nok 2 - b # SKIP no Redis 7\nok 3 # skip no Redis 7\n'},
       {'name': 'b', 'result': 'SKIP', 'stdout': '1..0 # SKIP no browser\n'},
       {'name': 'c', 'result': 'SKIP', 'stdout': ''}]
EMPTY_LOG = [{'name': 'd', 'result': result, 'stdout': '1..0\n'} for result in ('OK', 'SKIP')]


def lacks(done, *parts):
    said = done.stdout + done.stderr
    return [f'{part!r} is not in {said!r}' for part in parts if part not in said]


def main(root, folder):
    def run(script, *words, expected=''):
        return subprocess.run([sys.executable, '-B', root / script, *words], cwd=folder, capture_output=True,
                              text=True, env=dict(os.environ, KV_EXPECTED_SKIPS=expected), check=False)
    for name, text in {'log': '\n'.join(map(json.dumps, LOG)), 'empty': '\n'.join(map(json.dumps, EMPTY_LOG)),
                       'expected': '# a comment\n\nno Redis *\n',
                       'mutants.txt': 'G', 'sound.txt': 'G', 'model': '#!/bin/sh\nexit 4\n'}.items():
        (folder / name).write_text(text)
    (folder / 'model').chmod(0o700)
    tap = Tap()
    tap.check('skips are counted by reason',
              lacks(run('scripts/testlog.py', 'log'), '1 0 4\n', '2 skipped in a: no Redis 7', 'in b: no browser'))
    tap.check('a skip that is not expected fails',
              lacks(run('scripts/testlog.py', 'log', expected='expected'), '1 2 2\n', 'c: no reason given\n  FAIL'))
    tap.check('a program that runs no case fails', lacks(run('scripts/testlog.py', 'empty'), '0 2 0\n', '---- d'))
    run('scripts/taplog.py', 'silent', 'e', 'true')
    tap.check('a program without output fails', lacks(run('scripts/testlog.py', 'silent'), '0 1 0\n', '---- e'))
    tap.check('a seeded bug that is not found fails',
              lacks(run('tests/model/run.py', './model', 'mutants.txt', 'sound.txt'),
                    '\nnot ok 1 - G\n', '\nok 2 - G # SKIP undecided'))
    tap.finish()


if __name__ == '__main__':
    with tempfile.TemporaryDirectory(dir='.') as scratch:  # TMPDIR may forbid running programs
        main(Path(sys.argv[1]).resolve(), Path(scratch).resolve())
