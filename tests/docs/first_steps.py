# SPDX-License-Identifier: Apache-2.0
"""A newcomer's steps in the source tree, on the default ports of a private network: conf/, hello.c and a lost node.

usage: first_steps.py SOURCE BUILD      (TAP on stdout)
"""

import os
import sys
import tempfile

from blocks import Block, Tap, isolation, read_blocks, run_script, script

ADVICE = "grep 'no endpoints are configured'"


def steps_of(source):
    shown = read_blocks(os.path.join(source, 'docs/guide/client-api.md'))
    hello, = [block.text for block in shown if 'first_steps.py' in block.info]
    return {
        'without a node, kvctl advises -e': f'kvctl get k 2>&1 | {ADVICE}\n',
        'the files of conf/ form a cluster': '''
            for n in 1 2 3; do kvd --config conf/n$n.yaml 2>n$n.log & done
            until test -s kvd-n1/addresses -a -s kvd-n2/addresses -a -s kvd-n3/addresses; do kvctl health || :; done
            kvctl cluster init --partitions 16 127.0.0.1:7101 127.0.0.1:7102 127.0.0.1:7103
            until kvctl put k v --acks all && kvctl put k v -c strong; do :; done
        ''',
        # Other tests use the build, so ninja must not run in it. hello's timeout is short for a busy machine.
        'hello.c compiles against the build tree and runs':
            'ninja() { test -f "$2/$3"; }\nKVCTL_ENDPOINTS=127.0.0.1:7001\n'
            + hello.replace('./hello', 'until ./hello') + 'do test $? = 1; done\n',
        'a receipt does not blame the replicas that a read did not need':
            "kvctl get k -c eventual --receipt --timeout 30s 2>&1 | grep ': not needed'\n",
        'a default node that responds is not blamed for another': f'''
            kill -9 $!
            until kvctl hint ls --timeout 10s 2>&1 | tee said | grep 'n3: UNAVAILABLE'; do :; done
            if {ADVICE} said; then exit 1; fi
        ''',
        'the log names the lost node':
            "until grep 'peer.disconnected .* name=n3$' n1.log; do kvctl health || :; done\n",
    }


def main(source, build):
    alone, steps = isolation(), steps_of(source)
    if not alone:
        print('1..0 # SKIP name spaces cannot be made here')
        return 0
    with tempfile.TemporaryDirectory(prefix='kvd-docs-') as directory:
        os.symlink(build, os.path.join(directory, 'build'))
        for name in 'client', 'conf', 'docs':
            os.symlink(os.path.join(source, name), os.path.join(directory, name))
        environment = {'HOME': directory, 'PATH': f'{build}/server:{build}/cli:{os.environ["PATH"]}'}
        text = script([Block('sh', commands, 0) for commands in steps.values()], 'ip link set lo up\n')
        done, said = run_script(text, directory, [*alone, 'sh'], environment, seconds=120)
    tap = Tap(len(steps))
    for number, name in enumerate(steps):
        tap.point(number < done, name, said if number == done else '')
    return 1 if tap.failed else 0


if __name__ == '__main__':
    sys.exit(main(*map(os.path.abspath, sys.argv[1:3])))
