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


def a_disruption_shows_in_the_table_and_the_plot():
    import disruption_report as shown
    from xml.etree import ElementTree
    before, in_flight, after = shown.Request(-0.9, 500, True), shown.Request(-0.1, 1000, True), shown.Request(2.1, 10, False)
    figures = shown.summarize([before, in_flight, after, after, after])
    results = {'about': dict.fromkeys(['build', 'etcd', 'cores', 'cpu'], 'x'),
               'outcomes': {fault: dict.fromkeys(shown.COLUMNS, figures) for fault in shown.FAULTS}}
    line = '| Is killed | 1,000 ms; 25% slow; 1 failed |'
    curves = [curve.get('points') for curve in ElementTree.fromstring(shown.plot(results['outcomes'])).findall('.//{*}polyline')]
    return line in shown.section(results) and line in shown.headline(results) and curves == ['1.8,28.6 16.2,22.0 55.8,66.0'] * 16


def main(root):
    sys.path.insert(0, os.path.join(root, 'bench'))
    import report
    made = report.made()
    failed = False
    print(f'1..{len(made) + 2}')
    for number, (path, text) in enumerate(made.items(), 1):
        with open(path, encoding='utf-8') as file:
            same = file.read() == text
        failed = failed or not same
        print(f'{"ok" if same else "not ok"} {number} - {os.path.relpath(path, root)}')
        if not same:
            print('# run scripts/bench --report')
    one = only_the_same_commit_and_machine_resume()
    print(f'{"ok" if one else "not ok"} {len(made) + 1} - the page mixes neither commits nor machines')
    shows = a_disruption_shows_in_the_table_and_the_plot()
    print(f'{"ok" if shows else "not ok"} {len(made) + 2} - a disruption shows in the table and the plot')
    return 1 if failed or not one or not shows else 0


if __name__ == '__main__':
    sys.exit(main(os.path.abspath(sys.argv[1])))
