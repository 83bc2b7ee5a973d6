# SPDX-License-Identifier: Apache-2.0
"""What was written for the last release works unchanged: scripts around kvctl, C programs and dashboards.

usage: programs.py CACHE BUILD
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import urllib.request

import builds
from helpers import transcript
from builds import PATIENCE
from helpers.claims import claim
from helpers.cluster import contains, equal

# Commands whose standard output is data, which stays the same byte for byte unless it is a table.
DATA_COMMANDS = 'get', 'put', 'cas', 'incr', 'append', 'mget', 'mput', 'del', 'ttl', 'export'


def read(*path):
    with open(os.path.join(*path), encoding='utf-8') as file:
        return file.read()


def fields(value, path=''):
    """The paths of all members of a JSON value."""
    if isinstance(value, list):
        return {name for entry in value for name in fields(entry, path + '[]')}
    if isinstance(value, dict):
        return {name for key, entry in value.items() for name in fields(entry, f'{path}.{key}')} | {path}
    return {path}


def promised(command, block):
    """What programs may rely on in a block of the transcript. Sentences for people are no part of it."""
    lines = [line for line in block.splitlines() if line and not line.startswith('! ')]
    found = {lines.pop() if lines and lines[-1].startswith('[exit code') else '[exit code 0]'}
    if '-o jsonl' in command:
        return found | fields([json.loads(line) for line in lines])
    if '-o json' in command:
        return found | fields(json.loads('\n'.join(lines)) if lines else [])
    if command.split()[1] in DATA_COMMANDS and '-o table' not in command:
        found.add('\n'.join(lines))
    return found


def kvctl_keeps_exit_codes_data_and_json_fields(old, new):
    """Runs the commands of the released transcript."""
    commands = transcript.blocks(read(old.source, 'tests/cli/golden.txt'))[1]
    claim(len(commands), '>', 50)
    with new.cluster() as ctl:
        ctl.environment['KVCTL_DIR'] = ctl.dir
        transcript.prepare(ctl)
        for command, expected in commands:
            got = transcript.run(ctl, command)
            missing = promised(command, expected) - promised(command, got)
            if missing:
                raise AssertionError(f'{command} lacks {sorted(missing)}:\n{got}')


def flags(program, *command):
    text = subprocess.check_output([program, *command, '--help'], text=True)
    return {flag for line in re.findall(r'^ +((?:-\w, )?--[\w-]+)', text, re.M) for flag in line.split(', ')}


def flags_lost(old, new, *command):
    """Shared flags and other spellings are not in a command's help, so the parser is asked about those."""
    def accepted(asked, value):
        words = [word for flag in asked for word in (flag, value)]
        return subprocess.run([new, *command, *words, '--help'], capture_output=True).returncode == 0
    unlisted = flags(old, *command) - flags(new, *command)
    if not unlisted or accepted(sorted(unlisted), '1s'):  # saves a process for each
        return set()
    return {flag for flag in unlisted if not accepted([flag], 'x') and not accepted([flag], '1s')}


def commands_of(old):
    listing = subprocess.check_output([old.kvctl, 'help', 'all'], text=True)
    commands = [words.split() for words in re.findall(r'^  ([a-z]+(?: [a-z]+)?)(?:  | [A-Z\[])', listing, re.M)]
    claim(len(commands), '>', 60)
    return commands


def every_command_and_flag_is_still_there(old, new):
    for command in commands_of(old):
        equal((command, flags_lost(old.kvctl, new.kvctl, *command)), (command, set()))
    equal(flags_lost(old.kvd, new.kvd), set())


def names_offered(build):
    """The configuration keys and metrics of a running node."""
    with build.cluster() as ctl:
        transcript.prepare(ctl)
        with urllib.request.urlopen(f'http://{read(ctl.dir, "http").split()[0]}/metrics') as page:
            metrics = set(re.findall(r'^# TYPE (.*)', page.read().decode(), re.M))
        return metrics | {row['key'] for row in ctl.json('config', 'get')}


def every_configuration_key_and_metric_is_still_there(old, new):
    released = names_offered(old)
    equal({'limits.memory', 'kvd_traces_total counter'} - released, set())
    equal(released - names_offered(new), set())
    subprocess.run([new.kvctl, 'config', 'check', os.path.join(old.source, 'conf/kvd.yaml')],
                   env={**os.environ, 'KVD': new.kvd}, stdout=subprocess.DEVNULL, check=True)


def compile_against(release, source, folder):
    program = os.path.join(folder, os.path.basename(source) + '.out')
    subprocess.run(['cc', '-g', '-Wall', '-Werror', source, *(f'-I{path}' for path in release.includes),
                    '-iquote', builds.ROOT, release.library, '-o', program], check=True)
    return program


def programs_for(release):
    """Their sources, their arguments after the endpoints, and what they print."""
    examples, ours = os.path.join(release.source, 'docs/examples'), os.path.join(builds.ROOT, 'tests/compat')
    callers = 'caller', 'caller_catalog', 'caller_archive'
    return [*((f'{ours}/{name}.c', [], 'all calls worked') for name in callers),
            (f'{examples}/hello.c', [], 'strong read: world'), (f'{examples}/elect.c', ['alice'], 'alice leads'),
            (f'{examples}/saga.c', ['t1', 'Paris'], 't1: completed')]


def programs_built_against_the_released_header_run_with_the_present_library(old, new):
    with tempfile.TemporaryDirectory() as folder:
        programs = [(compile_against(old, source, folder), *rest) for source, *rest in programs_for(old)]
        environment = {'LD_LIBRARY_PATH': os.path.dirname(new.library), 'LD_BIND_NOW': '1'}
        for nodes in new, old:
            with nodes.cluster() as ctl:
                transcript.prepare(ctl)
                for program, words, expected in programs:
                    contains(subprocess.check_output(['/usr/bin/ldd', program], env=environment, text=True),
                             new.library)
                    contains(subprocess.check_output([program, ctl.environment['KVCTL_ENDPOINTS'], *words],
                                                     env=environment, text=True, timeout=PATIENCE), expected)


if __name__ == '__main__':
    sys.exit(builds.run([kvctl_keeps_exit_codes_data_and_json_fields, every_command_and_flag_is_still_there,
                         every_configuration_key_and_metric_is_still_there,
                         programs_built_against_the_released_header_run_with_the_present_library]))
