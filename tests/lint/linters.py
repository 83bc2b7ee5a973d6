# SPDX-License-Identifier: Apache-2.0
"""Tests of scripts/lint, in a small tree made for them: each linter sees the files that it should, and no others.

usage: linters.py ROOT
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from lint import Tap

BAD_C = 'int same(int x);\nint same(int x) { return x == x; }\n'
UNTYPED = 'def same(x):\n    return x\n'
BAD_SHELL = '#!/bin/sh\necho $1\n'
EXEMPT = {'base/old.c': BAD_C, 'base/old.h': BAD_C, 'scripts/old.py': 'import os\n', 'scripts/old': BAD_SHELL}
CLEAN = {'base/good.c': '#include "base/old.h"\n', 'tests/untyped.py': UNTYPED}
# What must be reported, and the content of that file.
FAULTS = {
    'clang-tidy base/new.c': BAD_C,
    'clang-tidy base/new.h': BAD_C,
    'clang-tidy tests/new.c': BAD_C,
    'clang-tidy tests/new.cc': BAD_C,
    'flake8 tests/new.py': 'import os\n',
    'mypy scripts/new.py': UNTYPED,
    'shellcheck scripts/new': BAD_SHELL,
}


def write(tree, files):
    for name, text in files.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text)


def differences(tree, arguments, expected):
    """Runs the tree's scripts/lint, and compares the checks that failed with EXPECTED."""
    done = subprocess.run([tree / 'scripts/lint', *arguments], cwd=tree, capture_output=True, text=True)
    failed = {line.partition(' - ')[2].replace('-22 ', ' ') for line in done.stdout.split('\n')
              if line.startswith('not ok')}
    if failed == set(expected) and done.returncode == bool(expected):
        return []
    return [f'expected {sorted(expected)}', *(done.stdout + done.stderr).split('\n')]


def main(root, tree):
    tap = Tap()
    os.environ['XDG_CACHE_HOME'] = str(tree / 'build')
    database = [{'file': '../base/good.c', 'command': 'gcc -std=gnu23 -mstringop-strategy=libcall'}]
    write(tree, {**EXEMPT, **CLEAN, 'tests/lint/exempt.txt': '\n'.join(EXEMPT), '.gitignore': 'build\n',
                 'build/compile_commands.json': json.dumps(database)})
    for name in 'scripts/lint', '.clang-tidy', '.flake8':
        shutil.copy(root / name, tree / name)
    tap.check('exempt files and untyped tests pass', differences(tree, ['base', 'tests', *EXEMPT], []))

    for words in ['init'], ['add', '.'], ['-c', 'user.name=test', '-c', 'user.email=test', 'commit', '-m', 'start']:
        subprocess.run(['git', *words], cwd=tree, env={'PATH': '/usr/bin:/bin'}, capture_output=True, check=True)
    write(tree, {check.split()[1]: text for check, text in FAULTS.items()})
    tap.check('each linter finds a fault in a changed file', differences(tree, ['--changed', 'HEAD'], FAULTS))
    tap.check('only named files are checked', differences(tree, ['tests/new.py'], ['flake8 tests/new.py']))

    write(tree, {'base/user.c': '#include "base/used.h"\nint quotient(int x) { return x / DIVISOR; }\n'})
    for divisor, expected in (1, []), (1, []), (0, ['clang-tidy base/user.c']), (0, ['clang-tidy base/user.c']):
        write(tree, {'base/used.h': f'#define DIVISOR {divisor}\n'})
        tap.check(f'a verdict holds only for the headers that it saw: {divisor}',
                  differences(tree, ['base/user.c'], expected))

    (tree / 'scripts/old').rename(tree / 'scripts/moved')
    tap.check('an exempt file that moved without its entry is noticed', differences(
        tree, ['--language', 'shell'],
        ['every exempt file exists', 'shellcheck scripts/moved', 'shellcheck scripts/new']))
    tap.finish()


if __name__ == '__main__':
    with tempfile.TemporaryDirectory() as folder:
        main(Path(sys.argv[1]), Path(folder))
