# SPDX-License-Identifier: Apache-2.0
"""Counts test cases in the logs of `meson test`: prints "PASSED FAILED SKIPPED", and on stderr what failing tests wrote
and why tests were skipped.

usage: testlog.py FILE...    (FILE: meson-logs/<name>.json, one JSON object a line)

A TAP test counts by its test points. A program that died, timed out or said less than it planned counts one failure more.
So does one that ran no case and gave no reason to skip.
If KV_EXPECTED_SKIPS names a file of patterns, one a line, a skip whose reason matches none counts as a failure.
"""

import collections
import fnmatch
import json
import os
import re
import sys

SHOWN_LINES_MAX = 200
NO_REASON = 'no reason given'

POINT = re.compile(r'^(not )?ok\b(?:[^#\\]|\\.)*(?:#\s*(skip|todo))?', re.IGNORECASE)
PLAN = re.compile(r'^1\.\.(\d+)(\s*#\s*skip)?', re.IGNORECASE)


def count_tap(text):
    """(passed, failed, skipped) of the test points in TEXT; None if TEXT is no TAP at all."""
    passed = failed = skipped = 0
    planned = None
    for line in text.split('\n'):
        plan = PLAN.match(line)
        if plan:
            planned = int(plan.group(1))
            skipped += bool(plan.group(2))
        point = POINT.match(line)
        if not point:
            continue
        directive = (point.group(2) or '').lower()
        if directive == 'skip':
            skipped += 1
        elif point.group(1) and directive != 'todo':
            failed += 1
        else:
            passed += 1
    if planned is None and passed + failed + skipped == 0:
        return None
    return passed, failed, skipped


def count_test(entry):
    """(passed, failed, skipped) of one test program."""
    result = entry['result']
    good = result in ('OK', 'EXPECTEDFAIL')
    tap = count_tap(entry.get('stdout') or '')
    if tap is None:
        return (int(good), int(not good and result != 'SKIP'), int(result == 'SKIP'))
    passed, failed, skipped = tap
    if not good and result != 'SKIP' and failed == 0:
        failed = 1
    if passed + failed + skipped == 0:
        failed = 1
    return passed, failed, skipped


def show(entry):
    """The end of what a failing test wrote, without the test points that passed."""
    print(f'---- {entry["name"]}: {entry["result"]}', file=sys.stderr)
    for stream in ('stdout', 'stderr'):
        lines = [line for line in (entry.get(stream) or '').rstrip().split('\n') if not line.startswith('ok ')]
        print('\n'.join(lines[-SHOWN_LINES_MAX:]), file=sys.stderr)


def skip_reasons(entry: dict[str, str], count: int) -> list[str]:
    """The reason for each of the COUNT skips of one test program."""
    reasons = []
    for line in (entry.get('stdout') or '').split('\n'):
        found = PLAN.match(line) or POINT.match(line)
        if found and (found[2] or '').lower().endswith('skip'):
            reasons.append(line[found.end():].strip() or NO_REASON)
    return reasons or [NO_REASON] * count


def report_skips(skips: dict[str, list[str]]) -> int:
    """Prints each reason with the programs that gave it. Returns the number of skips that are not expected."""
    path, patterns, unexpected = os.environ.get('KV_EXPECTED_SKIPS'), ['*'], 0
    if path:
        with open(path, encoding='utf-8') as file:
            patterns = [line.strip() for line in file if not line.startswith('#')]
    for reason, names in sorted(skips.items()):
        print(f'{len(names)} skipped in {", ".join(sorted(set(names)))}: {reason}', file=sys.stderr)
        if not any(fnmatch.fnmatchcase(reason, pattern) for pattern in patterns):
            print(f'  FAILED: provide what is missing, or add the reason to {path}', file=sys.stderr)
            unexpected += len(names)
    return unexpected


def main(paths):
    total = [0, 0, 0]
    skips = collections.defaultdict(list)
    for path in paths:
        with open(path, encoding='utf-8', errors='replace') as file:
            for line in file:
                entry = json.loads(line)
                counts = count_test(entry)
                total = [a + b for a, b in zip(total, counts)]
                if counts[1]:
                    show(entry)
                for reason in skip_reasons(entry, counts[2]):
                    skips[reason].append(entry['name'])
    unexpected = report_skips(skips)
    print(total[0], total[1] + unexpected, total[2] - unexpected)


if __name__ == '__main__':
    main(sys.argv[1:])
