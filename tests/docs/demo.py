# SPDX-License-Identifier: Apache-2.0
"""Runs scripts/demo, what it says to try afterwards, and what it says to stop it with.

usage: demo.py KVD KVCTL ROOT      (TAP on stdout)
"""

import os
import sys
import tempfile

from blocks import Block, Tap, isolation, run_script, script

# The lines of the demo's last words between two of them, without their indentation.
SAID = "sed -n '/^%s:$/,/^%s:$/s/^  //p' said"
STEPS = (('the demo ends well', '"$ROOT/scripts/demo" >said || { cat said >&2; false; }\n'),
         ('the cluster is reached as it says', f'{SAID % ("Connect to it", "Try")} >reach; test -s reach; . ./reach; kvctl health\n'),
         ('all that it says to try works', f'{SAID % ("Try", "Stop it")} >try; test -s try; . ./try\n'),
         ('it ends with the Redis address', 'test "$(redis-cli -u $(tail -n 1 said) INCR visits)" = 1\n'),
         ('it stops and leaves nothing', '"$ROOT/scripts/demo" --stop; test ! -e "$KVD_DEMO_DIR"\n'))


def main(kvd, kvctl, root):
    tap, alone = Tap(len(STEPS)), isolation()
    if not alone:
        for number, (name, _) in enumerate(STEPS, 1):
            print(f'ok {number} - {name} # SKIP name spaces cannot be made here')
        return 0
    with tempfile.TemporaryDirectory(prefix='kvd-demo-') as directory:
        environment = dict(os.environ)
        environment.update(LC_ALL='C.UTF-8', HOME=directory, ROOT=root, KVD=kvd, KVD_DEMO_KVCTL=kvctl,
                           KVD_DEMO_DIR=os.path.join(directory, 'demo'))
        blocks = [Block('sh', text, 0) for _, text in STEPS]
        done, said = run_script(script(blocks, 'ip link set lo up\n'), directory, [*alone, 'sh'], environment)
        for number, (name, _) in enumerate(STEPS):
            tap.point(number < done, name, said if number == done else '')
    return 1 if tap.failed else 0


if __name__ == '__main__':
    sys.exit(main(*map(os.path.abspath, sys.argv[1:4])))
