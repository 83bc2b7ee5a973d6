# SPDX-License-Identifier: Apache-2.0
"""Prints the targets that the tests of some suites need, one a line, as ninja names them.

usage: meson introspect --targets --tests BUILD | targets.py [--names] BUILD TURN/SHARES SUITE...

-SUITE leaves its tests out. The long programs are dealt into SHARES shares, and TURN, which may be any number, selects one of them.
With --names it prints the names of the selected tests instead.
"""

import json
import os
import sys

ALWAYS_RUN = {'kvd:unit', 'kvd:server', 'kvd:fuzz'}


def main(build, rotation, suites, prints_names):
    told = json.load(sys.stdin)
    files = {target['id']: target['filename'] for target in told['targets']}
    wanted = {f'kvd:{suite}' for suite in suites}
    unwanted = {f'kvd:{suite[1:]}' for suite in suites if suite.startswith('-')}
    tests = [test for test in told['tests'] if wanted & set(test['suite']) and not unwanted & set(test['suite'])]

    # Neighbours in this order take about equally long, so the shares do too.
    turn, shares = map(int, rotation.split('/'))
    long = sorted((test for test in tests if not ALWAYS_RUN & set(test['suite'])),
                  key=lambda test: (test['suite'], test['timeout'], test['name']))
    tests = [test for test in tests if test not in long] + long[turn % shares::shares]

    if prints_names:
        # Meson runs them in this order, and a name stands for all tests that have it.
        print('\n'.join(dict.fromkeys(test['name'] for test in sorted(tests, key=lambda test: -test['priority']))))
        return

    needed = {name for test in tests for name in test['depends']}
    if not needed:
        sys.exit(f'targets.py: no test of {" ".join(suites)} needs anything built')
    print('\n'.join(sorted(os.path.relpath(file, build) for name in needed for file in files[name])))


if __name__ == '__main__':
    words = [word for word in sys.argv[1:] if word != '--names']
    main(words[0], words[1], words[2:], '--names' in sys.argv)
