# SPDX-License-Identifier: Apache-2.0
"""Checks that the tables and the plot of docs/reference/benchmarks.md match the results in docs/reference/benchmarks.json.

usage: benchmarks.py ROOT      (TAP on stdout)
"""

import os
import sys


def main(root):
    sys.path.insert(0, os.path.join(root, 'bench'))
    import report
    made = report.made()
    failed = False
    print(f'1..{len(made) + 1}')
    for number, (path, text) in enumerate(made.items(), 1):
        with open(path, encoding='utf-8') as file:
            same = file.read() == text
        failed = failed or not same
        print(f'{"ok" if same else "not ok"} {number} - {os.path.relpath(path, root)}')
        if not same:
            print('# run scripts/bench --report')
    rows = [{'row': name, 'build': build, 'when': when} for name, build, when in (
        ('put_strong', 'a', '1'), ('put_strong_redis', 'a', '1'), ('put_strong_waitaof', 'b', '2'), ('get_eventual', 'b', '2'),
        ('echo', 'b', '2'), ('join', None, '3'))]
    one = set(report.shown_rows(rows)) == {'put_strong', 'put_strong_redis', 'get_eventual'}
    print(f'{"ok" if one else "not ok"} {len(made) + 1} - results of different builds are not mixed in a line')
    return 1 if failed or not one else 0


if __name__ == '__main__':
    sys.exit(main(os.path.abspath(sys.argv[1])))
