# SPDX-License-Identifier: Apache-2.0
"""Each step in the path of a request (docs/internals/architecture.md) names a function that its file defines.

usage: functions.py ROOT      (TAP on stdout)
"""

import pathlib
import re
import sys

from blocks import Tap

PATH = re.compile(r'^## (The path of [^\n]*)\n(.*?)(?=^## |\Z)', re.MULTILINE | re.DOTALL)
STEP = re.compile(r'^\| \d+ \| (.*?) \| (.*?) \|', re.MULTILINE)


def defines(source, function):
    """A definition begins in the first column, and its brace is on a line of its own."""
    return bool(re.search(rf'^\w[^\n(]*\b{re.escape(function)}\([^;{{]*\)\n{{', source, re.MULTILINE))


def missing(root, steps):
    mistakes = []
    for function, name in steps:
        file = root / name.strip('`')
        if not file.is_file() or not defines(file.read_text(encoding='utf-8'), function.strip('`')):
            mistakes.append(f'{name} does not define {function}')
    return mistakes


def main(root):
    paths = PATH.findall((root / 'docs/internals/architecture.md').read_text(encoding='utf-8'))
    tap = Tap(2 + len(paths))

    source = 'void declared(void);\nstatic int *defined(int a,\n\tint b)\n{\n\tif (called(a))\n{\n'
    found = [name for name in ('declared', 'defined', 'fined', 'called') if defines(source, name)]
    tap.point(found == ['defined'], 'only a definition counts', f'found {found}')
    tap.point(bool(paths), 'the page has paths')

    for title, text in paths:
        steps = STEP.findall(text)
        mistakes = missing(root, steps) if steps else ['it has no steps']
        tap.point(not mistakes, f'{title}: the functions exist', '\n'.join(mistakes))
    return 1 if tap.failed else 0


if __name__ == '__main__':
    sys.exit(main(pathlib.Path(sys.argv[1])))
