# SPDX-License-Identifier: Apache-2.0
"""Checks that the tables of docs/reference/benchmarks.md match the results in docs/reference/benchmarks.json.

usage: benchmarks.py ROOT      (TAP on stdout)
"""

import os
import sys
import tempfile
from pathlib import Path


def only_the_same_commit_and_machine_resume():
    from draft import Draft
    about = {'build': 'a', 'cpu': 'x'}
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, 'page.json')
        Draft(path, about).add({'row': 'join'})
        return ['join' in Draft(path, about | change).missing() for change in ({}, {'build': 'b'}, {'cpu': 'y'})] == [False, True, True]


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
    one = only_the_same_commit_and_machine_resume()
    print(f'{"ok" if one else "not ok"} {len(made) + 1} - the page mixes neither commits nor machines')
    return 1 if failed or not one else 0


if __name__ == '__main__':
    sys.exit(main(os.path.abspath(sys.argv[1])))
