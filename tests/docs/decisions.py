# SPDX-License-Identifier: Apache-2.0
"""The index of the design decisions has the number and title of each, in the order of the site's sidebar.

usage: decisions.py ROOT [--write]      (TAP on stdout)
"""

import pathlib
import re
import sys


def section(page):
    text = page.read_text(encoding='utf-8')
    decisions = re.findall(r'^## <a id="\d+"></a>(\d+): (.*)', text, re.MULTILINE)
    lines = [f'- [{number}]({page.name}#{number}): {title}\n' for number, title in decisions]
    subject = text.splitlines()[0].removeprefix('# Decisions: ')
    return f'\n## {subject[0].upper()}{subject[1:]}\n\n' + ''.join(lines)


def main(root, flags):
    index = root / 'docs/decisions/README.md'
    names = re.findall(r'decisions/([-a-z]+\.md)', (root / 'mkdocs.yml').read_text(encoding='utf-8'))
    introduction = index.read_text(encoding='utf-8').split('\n## ')[0]
    expected = introduction + ''.join(section(index.parent / name) for name in names)
    if flags == ['--write']:
        index.write_text(expected, encoding='utf-8')

    if index.read_text(encoding='utf-8') != expected:
        print('1..1\nnot ok 1 - the index is out of date; run tests/docs/decisions.py . --write')
        return 1
    print('1..1\nok 1 - the index lists every decision')
    return 0


if __name__ == '__main__':
    sys.exit(main(pathlib.Path(sys.argv[1]), sys.argv[2:]))
