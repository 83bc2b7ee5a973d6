# SPDX-License-Identifier: Apache-2.0
"""Users' text stays text in bash, zsh and fish: keys that Tab completes, and the commands that kvctl advises.

usage: shells.py KVCTL KVD      (TAP on stdout)
"""

import json
import os
import shutil
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, Skipped, contains, equal, run_tests, stretched
from helpers.terminal import Terminal

# Each is completed from its first two characters.
KEYS = ['k1 $(touch RAN) `touch RAN` (touch RAN)', 'k2\'; touch RAN; \'"; touch RAN; "',
        'k3 !! ~ * {a,b} [c] # é & >RAN', 'k4\\', 'k5\\$HOME\\\\:a=b@c', "k6'"]
UNTYPABLE = [b'u\x01$(touch RAN)', b'u\xe9`touch RAN`', b'u\tone', b'u\nput', b'u\xc2\x9b', b':files', b'--yes']
STARTS = {'bash': (['--norc', '-i'], '. <(kvctl completion bash)'),
          'zsh': (['-f', '-i'], 'autoload -Uz compinit; compinit -u -D; source <(kvctl completion zsh)'),
          'fish': (['--no-config', '-i'], 'set fish_autosuggestion_enabled 0; kvctl completion fish | source')}


def program(name):
    path = shutil.which(name)
    if not path:
        raise Skipped(f'{name} is not installed')
    return path


def tab_inserts_the_key(c, shell):
    flags, start = STARTS[shell]
    path = c.path('bin') + ':' + os.environ['PATH']
    variables = {'PATH': path, 'HOME': c.base, 'LC_ALL': 'C.UTF-8', 'INPUTRC': '/dev/null'}
    with Terminal(c, *flags, program=program(shell), **variables) as t:
        def run(line):
            t.send(line + '; echo en""ded\r')
            return t.expect('ended\n', stretched(15))

        def gets(typed, number):
            """The cluster may not answer a Tab in time, which can leave a quote open."""
            said = None
            for _ in range(5):
                try:
                    said = run(f'kvctl get --bucket {typed}\t')
                except AssertionError as error:
                    said = str(error)
                    t.send('\x03')
                    continue
                if f'value-{number}' in said:
                    return True
            return said

        run(f'cd {c.base}; {start}')
        for quote in '', '"', "'":
            for number, key in enumerate(KEYS):
                equal((quote, key, gets(f'0 {quote}{key[:2]}', number)), (quote, key, True))
            equal((quote, gets(f'1 {quote}', 'of-quotes')), (quote, True))
            equal((quote, gets(f'2 {quote}', 'of-quotes')), (quote, True))
    equal(os.path.exists(c.path('RAN')), False)


def bash_inserts_keys_as_text(c):
    tab_inserts_the_key(c, 'bash')


def zsh_inserts_keys_as_text(c):
    tab_inserts_the_key(c, 'zsh')


def fish_inserts_keys_as_text(c):
    tab_inserts_the_key(c, 'fish')


def keys_that_cannot_be_typed_are_not_offered(c):
    for key in [*UNTYPABLE, b'usual']:
        c.must('put', '--bucket', '3', '-c', 'strong', '--', key, 'v')
    equal(next(filter(None, (c.must('complete', '--', 'get', '--bucket', '3', '') for _ in range(10)))), b'usual\n')


def load_advises_no_text_of_a_file(c):
    row = json.dumps({'key': 'k', 'value': 'v', 'bucket': 'shop; touch RAN'}).encode()
    code, _, talk = c.run('load', '-', stdin=row)
    contains(talk, 'no bucket can have the name')
    claim('kvctl bucket create', 'not in', talk)
    equal(code, 2)


def setup_advises_its_directory_as_one_word(c):
    folder = c.path('a b\'$(touch RAN);\\"*')
    steps = c.must('setup', folder, 'db1', '--name', 'odd') + c.must('setup', folder, '--add', 'fd00::3')
    commands = [line for line in steps.decode().splitlines() if '/deploy' in line or 'node add' in line]
    equal(len(commands), 6)
    for shell in filter(shutil.which, ['sh', *STARTS]):
        script = '\n'.join(f"printf '%s\\n' {command}" for command in commands)
        words = subprocess.run([shell, '-c', script], cwd=c.base, env={**c.environment, 'HOME': c.base},
                               stdout=subprocess.PIPE, check=True, encoding='utf-8').stdout.splitlines()
        equal((shell, words.count(folder + '/deploy'), words.count('[fd00::3]:7101')), (shell, 5, 1))
    equal(os.path.exists(c.path('RAN')), False)


def main(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as c:
        os.mkdir(c.path('bin'))
        os.symlink(os.path.abspath(kvctl), c.path('bin/kvctl'))
        for number, key in enumerate(KEYS):
            c.must('put', '-c', 'strong', key, f'value-{number}')
        for bucket, quote in ('1', "'"), ('2', '"'):
            c.must('put', '-c', 'strong', '--bucket', bucket, f'{quote}$(touch RAN){quote}', 'value-of-quotes')
        return run_tests([bash_inserts_keys_as_text, zsh_inserts_keys_as_text, fish_inserts_keys_as_text,
                          keys_that_cannot_be_typed_are_not_offered, load_advises_no_text_of_a_file,
                          setup_advises_its_directory_as_one_word], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
