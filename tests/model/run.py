# SPDX-License-Identifier: Apache-2.0
"""Runs lists of scenarios, one at a time, and reports as TAP.

usage: run.py KVMODEL LIST...

A scenario in a list whose name ends in mutants.txt must end in a violation, any other in none.
One that reaches KV_MODEL_STATES states (default 20 million) is undecided: a mutant fails, any other is skipped.
A search is deterministic, so one that has passed is not run again with the same program and arguments.
"""

import contextlib
import hashlib
import os
import subprocess
import sys
from pathlib import Path

PASSED = Path(os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache') / 'kvd/model'
OK, VIOLATION, CUT = 0, 1, 4


def scenarios(path):
    with open(path, encoding='utf-8') as lines:
        return [line.strip() for line in lines if line.strip() and not line.startswith('#')]


def search(command, digest, expected):
    verdict = PASSED / hashlib.sha256(repr([digest, command[1:], expected]).encode()).hexdigest()
    if verdict.exists():
        return subprocess.CompletedProcess(command, expected, 'passed before, with the same program')
    run = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if run.returncode == expected:
        with contextlib.suppress(OSError):  # a cache that cannot be written only costs time
            PASSED.mkdir(parents=True, exist_ok=True)
            verdict.touch()
    return run


def main(program, paths):
    digest = hashlib.sha256(Path(program).read_bytes()).hexdigest()
    cases = [(line, VIOLATION if path.endswith('mutants.txt') else OK)
             for path in paths for line in scenarios(path)]
    bound = os.environ.get('KV_MODEL_STATES', '20000000')
    print(f'1..{len(cases)}')
    failed = False
    for number, (line, expected) in enumerate(cases, 1):
        run = search([program, '-max', bound, *line.split()], digest, expected)
        undecided = run.returncode == CUT
        passed = run.returncode == expected or (undecided and expected == OK)
        failed |= not passed
        skip = f' # SKIP undecided after {bound} states' if undecided and passed else ''
        print(f'{"ok" if passed else "not ok"} {number} - {line}{skip}')
        if undecided and not passed:
            print(f'# the bug was not found in {bound} states; shrink the scenario, or raise KV_MODEL_STATES')
        for output in run.stdout.splitlines()[:1 if passed else None]:
            print(f'# {output}', flush=True)
    return int(failed)


if __name__ == '__main__':
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1], sys.argv[2:]))
