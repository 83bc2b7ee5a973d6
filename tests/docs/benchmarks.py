# SPDX-License-Identifier: Apache-2.0
"""Checks that the tables of docs/reference/benchmarks.md match the results in docs/reference/benchmarks.json.

usage: benchmarks.py ROOT      (TAP on stdout)
"""

import json
import os
import shutil
import sys
import tempfile
from pathlib import Path
from unittest import mock


def a_saved_part_names_its_commit_and_leaves_the_others():
    import report
    before = json.loads(report.RESULTS.read_text())
    part = {'about': before['capacity']['about'] | {'commit': 'new'}, 'rows': dict.fromkeys(report.CAPACITY, 7)}

    with tempfile.TemporaryDirectory() as folder, mock.patch.object(report, 'write'), \
            mock.patch.object(report, 'RESULTS', Path(shutil.copy(report.RESULTS, folder))):
        report.save('capacity', part)
        after, page = json.loads(report.RESULTS.read_text()), report.made()[report.DOCUMENT]
    return after == before | {'capacity': part} and page.count('Commit new') == 1


def a_disruption_shows_in_the_table_and_the_plot():
    import disruption_report as shown
    from xml.etree import ElementTree
    before, in_flight, after = shown.Request(-0.9, 500, True), shown.Request(-0.1, 1000, True), shown.Request(2.1, 10, False)
    figures = shown.summarize([before, in_flight, after, after, after])
    outcomes = {fault: dict.fromkeys(shown.COLUMNS, figures) for fault in shown.FAULTS}
    line = '| Is killed | 1,000 ms; 25% slow; 1 failed |'
    curves = [curve.get('points') for curve in ElementTree.fromstring(shown.plot(outcomes)).findall('.//{*}polyline')]
    return line in shown.section(outcomes) and curves == ['2.2,28.6 19.8,22.0 68.2,66.0'] * 20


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
    one = a_saved_part_names_its_commit_and_leaves_the_others()
    print(f'{"ok" if one else "not ok"} {len(made) + 1} - a saved part names its commit and leaves the others')
    shows = a_disruption_shows_in_the_table_and_the_plot()
    print(f'{"ok" if shows else "not ok"} {len(made) + 2} - a disruption shows in the table and the plot')
    return 1 if failed or not one or not shows else 0


if __name__ == '__main__':
    sys.exit(main(os.path.abspath(sys.argv[1])))
