# SPDX-License-Identifier: Apache-2.0
"""What was written for a release works unchanged: its kvctl, scripts around kvctl, C programs and dashboards.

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
from builds import CATALOG_LEVEL, PATIENCE
from helpers.claims import claim
from helpers.cluster import contains, equal

# Commands whose standard output is data, which stays the same byte for byte unless it is a table.
DATA_COMMANDS = 'get', 'put', 'cas', 'incr', 'append', 'mget', 'mput', 'del', 'ttl', 'export'
ABBREVIATIONS_LEVEL = 10  # those of earlier releases were not kept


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


def replay(old, new, kvctl):
    """Runs the commands of the released transcript against present nodes."""
    commands = transcript.blocks(read(old.source, 'tests/cli/golden.txt'))[1]
    claim(len(commands), '>', 50)
    with new.cluster(kvctl) as ctl:
        ctl.environment['KVCTL_DIR'] = ctl.dir
        transcript.prepare(ctl)
        for command, expected in commands:
            if kvctl == new.kvctl and old.level < CATALOG_LEVEL and command.split()[1] in ('bucket', 'user'):
                contains(expected, 'no command')  # it has been added since
                continue
            got = transcript.run(ctl, command)
            missing = promised(command, expected) - promised(command, got)
            if missing:
                raise AssertionError(f'{command} lacks {sorted(missing)}:\n{got}')
        contains(ctl.must('verify', '--ops', '300', '--timeout', '10s', seconds=PATIENCE).decode(), 'PASS')


def the_released_kvctl_works_with_present_nodes(old, new):
    replay(old, new, old.kvctl)


def the_present_kvctl_keeps_exit_codes_data_and_json_fields(old, new):
    replay(old, new, new.kvctl)


def the_present_scan_works_with_released_nodes_and_cursors(old, new):
    keys = [f'k{i:02}' for i in range(40)]
    for nodes in old, new:
        with nodes.cluster(new.kvctl) as ctl:
            def scan(*words):
                return ctl.must('scan', '--keys-only', '-o', 'raw', *words).decode().split()
            ctl.must('mput', '--acks', 'all', *(word for key in keys for word in (key, 'v')))
            first = subprocess.run([old.kvctl, 'scan', '--keys-only', '-o', 'raw', '--limit', '15'], check=True,
                                   env=ctl.environment, capture_output=True, text=True, timeout=PATIENCE)
            rest = scan('--cursor', first.stderr.split('--cursor ')[1].split()[0])
            equal(sorted({*first.stdout.split(), *rest}), keys)
            claim(len(rest), '<', len(keys))
            equal(sorted(scan()), keys)
            equal(scan('--from', 'k05', '--to', 'k30', '--reverse', '-c', 'strong'), keys[29:4:-1])
            equal(ctl.must('del', '--prefix', 'k1', '--yes', '-c', 'strong'), b'10\n')
            equal(scan('--count', '-c', 'strong'), ['30'])


def the_present_strong_mget_works_with_released_nodes(old, new):
    with old.cluster(new.kvctl) as ctl:
        ctl.must('mput', '-c', 'strong', *(word for key in 'abcde' for word in (key, key.upper())))
        equal([row['value'] for row in ctl.json('mget', '-c', 'strong', *'abcde')], list('ABCDE'))


def the_present_kvctl_verifies_released_nodes_and_says_what_it_skips(old, new):
    with old.cluster(new.kvctl) as ctl:
        report = ctl.json('verify', '--ops', '100', '--timeout', '10s')
        equal(report['verdict'], 'pass')
        equal([part['check'] for part in report.get('skipped', [])],
              (['range', 'watch', 'serial'] if old.level < CATALOG_LEVEL else []) + ['any'] * (old.level < 6))


def flags(program, *command, asks=('--help',)):
    text = subprocess.check_output([program, *command, *asks], text=True)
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
    everything = ['help', 'all'] if old.level >= builds.ARCHIVE_LEVEL else ['--help']
    listing = subprocess.check_output([old.kvctl, *everything], text=True)
    commands = [words.split() for words in re.findall(r'^  ([a-z]+(?: [a-z]+)?)(?:  | [A-Z\[])', listing, re.M)]
    claim(len(commands), '>', 60)
    return commands


def every_command_and_flag_is_still_there(old, new):
    for command in commands_of(old):
        equal((command, flags_lost(old.kvctl, new.kvctl, *command)), (command, set()))
    equal(flags_lost(old.kvd, new.kvd), set())


def abbreviations_lost(old, new, *command):
    """The starts of new flags that OLD took for another flag of COMMAND, and that are ambiguous or taken now."""
    def is_known(program, word):
        talk = subprocess.run([program, *command, word, 'x', '--help'], capture_output=True, text=True).stderr
        return f'unknown flag {word}' not in talk

    def listed(program):
        return flags(program, *command) | flags(program, 'help', 'flags', asks=())
    added = listed(new) - listed(old)
    starts = {flag[:end] for flag in added for end in range(len('--x'), len(flag) + 1)}
    return {word for word in starts if is_known(old, word) and (word in added or not is_known(new, word))}


@builds.at_levels(ABBREVIATIONS_LEVEL)
def every_abbreviation_of_a_flag_keeps_its_meaning(old, new):
    lost = {' '.join(command): abbreviations_lost(old.kvctl, new.kvctl, *command) for command in commands_of(old)}
    equal({command: words for command, words in lost.items() if words}, {})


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
    programs = [(f'{ours}/caller.c', [], 'all calls worked'), (f'{examples}/hello.c', [], 'strong read: world')]
    if release.level >= CATALOG_LEVEL:
        programs += [(f'{ours}/caller_catalog.c', [], 'all calls worked'),
                     (f'{examples}/elect.c', ['alice'], 'alice leads'),
                     (f'{examples}/saga.c', ['t1', 'Paris'], 't1: completed')]
    if release.level >= builds.ARCHIVE_LEVEL:
        programs += [(f'{ours}/caller_archive.c', [], 'all calls worked')]
    return programs


def programs_built_against_the_released_header_run_with_either_library(old, new):
    with tempfile.TemporaryDirectory() as folder:
        programs = [(compile_against(old, source, folder), *rest) for source, *rest in programs_for(old)]
        for library, nodes in (new, new), (old, new), (new, old):
            environment = {'LD_LIBRARY_PATH': os.path.dirname(library.library), 'LD_BIND_NOW': '1'}
            with nodes.cluster() as ctl:
                transcript.prepare(ctl)
                for program, words, expected in programs:
                    contains(subprocess.check_output(['/usr/bin/ldd', program], env=environment, text=True),
                             library.library)
                    contains(subprocess.check_output([program, ctl.environment['KVCTL_ENDPOINTS'], *words],
                                                     env=environment, text=True, timeout=PATIENCE), expected)


if __name__ == '__main__':
    sys.exit(builds.run([the_released_kvctl_works_with_present_nodes,
                         the_present_kvctl_keeps_exit_codes_data_and_json_fields,
                         the_present_scan_works_with_released_nodes_and_cursors,
                         the_present_strong_mget_works_with_released_nodes,
                         the_present_kvctl_verifies_released_nodes_and_says_what_it_skips,
                         every_command_and_flag_is_still_there, every_abbreviation_of_a_flag_keeps_its_meaning,
                         every_configuration_key_and_metric_is_still_there,
                         programs_built_against_the_released_header_run_with_either_library]))
