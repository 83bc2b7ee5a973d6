# SPDX-License-Identifier: Apache-2.0
"""Subsystems call each other only in the order of layers.SUBSYSTEMS. Includes alone do not show that: a header may
include another, or declare a function that a higher subsystem defines. So this checks the archives' symbols.

usage: calls.py ROOT NM FOLDER=ARCHIVE...
"""

import os
import re
import sys

from layers import order_problem
from lint import Tap, c_files
from pure import run_nm

MEMBER = re.compile(r'(?:.*\[)?(.*\.o)\]?:')


def problems(folder, paths, nm_output):
    """The uses that run against the order. PATHS are the sources of FOLDER, NM_OUTPUT is that of its archives."""
    source_of = {os.path.relpath(path, folder).replace('/', '_') + '.o': path for path in paths}
    defined_in, uses, path = {}, [], None
    for line in nm_output.split('\n'):
        member, words = MEMBER.fullmatch(line), line.split()
        if member:
            path = source_of.get(os.path.basename(member[1]))
            if not path:
                return [f'{member[1]}: no tracked file of {folder}/ is its source']
        elif len(words) > 1 and words[1] == 'U':
            uses.append((path, words[0]))
        elif len(words) > 1 and words[1] in ('B', 'D', 'R', 'T'):
            defined_in[words[0]] = path
    if not defined_in:
        return ['no symbols']
    return [f'{user} uses {name} of {defined_in[name]}: {problem}' for user, name in uses
            if name in defined_in and (problem := order_problem(user, defined_in[name]))]


def main(root, nm, *archives):
    tap = Tap()
    outputs = {}
    for folder, archive in (argument.split('=', 1) for argument in archives):
        outputs[folder] = outputs.get(folder, '') + run_nm(nm, archive)
    files = c_files(root)
    for folder, output in outputs.items():
        paths = [path for path in files if path.startswith(folder + '/')]
        tap.check(f'calls in {folder}/ follow the order of its subsystems', problems(folder, paths, output))
    tap.finish()


if __name__ == '__main__':
    main(*sys.argv[1:])
