# SPDX-License-Identifier: Apache-2.0
"""docs/reference/commands.md holds the help of every command as kvctl prints it, without what the manual says elsewhere.

usage: doc.py KVCTL DOCUMENT           checks, as TAP
       doc.py KVCTL DOCUMENT --write   writes the document
"""

import collections
import difflib
import os
import re
import subprocess
import sys
import textwrap

USUAL_TIMEOUT = '10s'
HEAD = f"""<!-- Written from the table in cli/commands.c by: tests/cli/doc.py KVCTL docs/reference/commands.md --write -->
# Commands

This page has every command with its flags, and [kvctl](kvctl.md) has the conventions that they share. Where another page explains a command, a link
replaces its description. `kvctl help` and `man kvctl` have all descriptions, with their exit codes.

A flag that several commands have is under [Shared flags](#shared-flags), and they name it after "Also".
Every command takes the connection flags, unless it is marked "Local". The default `--timeout` is {USUAL_TIMEOUT}, unless a command names another.
"""
# A link to a page, and the commands that it explains.
EXPLAINED = {
    '[Collections outside Redis](../guide/collections.md)': ('do',),
    '[Concepts](../guide/concepts.md#strong)': ('cas', 'append', 'outcome'),
    '[Many keys](../guide/concepts.md#many-keys)': ('mget', 'mput'),
    '[Recipes](../guide/recipes.md)': ('elect', 'saga show'),
    '[Monitoring](../guide/monitoring.md#routine-checks)': ('status', 'top', 'doctor', 'repair status'),
    '[Shell](kvctl.md#shell)': ('shell',),
    '[Transaction documents](transactions.md)': ('txn',),
    '[Scanning keys](../guide/scans.md)': ('scan',),
    '[Losers](../guide/availability.md#look-after-losers)': ('ledger restore', 'ledger dismiss'),
    '[Watching for changes](../guide/watch.md)': ('watch',),
    '[Loading and exporting](../guide/loading.md)': ('load', 'export'),
    '[Tracing](tracing.md#stored-traces)': ('trace ls', 'trace show'),
    '[Connected clients](clients.md#listing-and-closing)': ('client ls', 'client kill'),
    '[Setup](setup.md)': ('setup',),
    '[Getting started](../guide/getting-started.md#form-a-cluster)': ('cluster init',),
    '[Membership](../guide/membership.md)': ('cluster replicas', 'cluster plan', 'cluster commit', 'cluster pause', 'node add', 'node remove',
                                             'node ls', 'move ls', 'node drain', 'node keep',
                                             'node weight', 'node zone'),
    '[Regions](../guide/regions.md)': ('region ls', 'region name', 'region replicas', 'region remove'),
    '[The stop check](http.md#the-stop-check)': ('node ok-to-stop',),
    '[Hinted handoff](../internals/replication.md#hinted-handoff)': ('hint ls',),
    '[Lost pages](large-collections.md#lost-pages)': ('repair collections',),
    '[Backups](../guide/backups.md)': ('backup create', 'backup ls'),
    '[Restore rules](restores.md)': ('backup verify', 'backup restore'),
    '[Continuous backup](../guide/archive.md)': ('archive run', 'archive restore', 'archive promote', 'archive end'),
    '[Archives](archive.md)': ('archive ls', 'archive verify'),
    '[Upgrading](../guide/upgrading.md)': ('upgrade status', 'upgrade finalize'),
    '[Configuration](configuration.md#changing-settings-while-a-node-runs)': ('config get', 'config set',
                                                                              'config diff', 'log level'),
    '[Recovery](../guide/recovery.md#unsafe-recovery)': ('unsafe recover',),
    '[Buckets](../guide/buckets.md)': ('bucket create', 'bucket set', 'bucket ls', 'bucket drop'),
    '[Users and access](../guide/security.md)': ('user add', 'user passwd', 'user set', 'user grant', 'role grant',
                                                 'auth enable'),
    '[Troubleshooting](../guide/troubleshooting.md#a-key-looks-wrong)': ('explain', 'repair run'),
    '[Incomplete restores](restores.md#incomplete-restores)': ('backup abandon',),
    '[Contexts](kvctl.md#contexts)': ('ctx add',),
}
PAGE_OF = {name: page for page, names in EXPLAINED.items() for name in names}
# Flags that come together. A command that has all of a set names the set.
FLAG_SETS = {
    'conditions': ('--if-absent', '--if-present', '--if-version', '--if-value', '--if-hash', '--fence'),
    'request flags': ('--bucket', '--consistency', '--receipt', '--session-file', '--trace', '--traceparent'),
}
FLAG = re.compile(r'^  (?:-[a-z], |    )(--[-a-z]+) .*\n', re.MULTILINE)
OUTPUT = re.compile(r'^  -o, --output FORMAT +([a-z, ]+) \(default ([a-z]+)\); KVCTL_OUTPUT\n', re.MULTILINE)
OUTPUT_LINE = '  -o, --output FORMAT        a format that the command names (default: the first); KVCTL_OUTPUT\n'
CONNECTS = re.compile(r'^Connection flags: see kvctl help flags\. The default --timeout is (\w+)\.\n', re.MULTILINE)
AFTER_DESCRIPTION = re.compile(r'^(?:Flags$|Connection flags:)', re.MULTILINE)
SHARED_FROM = 2  # commands with the same line


def kvctl_help(kvctl, words):
    environment = {name: value for name, value in os.environ.items() if not name.startswith('KVCTL_')}
    return subprocess.run([kvctl, *words.split()], env=environment, stdout=subprocess.PIPE, check=True,
                          encoding='utf-8').stdout


def section(heading, text):
    return f'\n{heading}\n\n```text\n{text}```\n'


def shared_flags(helps, connection):
    """The most common line of each flag, if enough commands have it. Its other lines stay where they are."""
    counts = collections.Counter((found[1], found[0]) for found in FLAG.finditer(OUTPUT.sub('', ''.join(helps))))
    shared = {}
    for (flag, line), count in counts.most_common():
        if count >= SHARED_FROM or line in connection:
            shared.setdefault(flag, line)
    return shared


def without_description(text: str) -> str:
    """The first two paragraphs, which are the usage and the summary, and the flags."""
    usage, summary, _ = text.split('\n\n', 2)
    return f'{usage}\n\n{summary}\n\n' + text[AFTER_DESCRIPTION.search(text).start():]


def with_sets(flags: list[str]) -> list[str]:
    for name, members in FLAG_SETS.items():
        if set(members) <= set(flags):
            flags = [name, *(flag for flag in flags if flag not in members)]
    return flags


def without_shared(text, shared):
    """The help of a command, with the names of its shared flags in place of their lines."""
    also = ['-o ' + '|'.join(dict.fromkeys([default, *formats.split(', ')]))
            for formats, default in OUTPUT.findall(text)]
    also += with_sets([found[1] for found in FLAG.finditer(text) if shared.get(found[1]) == found[0]])
    also += [f'--timeout {timeout}' for timeout in CONNECTS.findall(text) if timeout != USUAL_TIMEOUT]
    text = FLAG.sub(lambda found: '' if shared.get(found[1]) == found[0] else found[0], OUTPUT.sub('', text))
    text = CONNECTS.sub('', text).replace('\nFlags\n', '\n').rstrip('\n') + '\n'
    text = text.removeprefix('usage: ').replace(' [FLAGS]', '', 1)
    if not also:
        return text
    names = textwrap.fill('Also: ' + ', '.join(also), 100, subsequent_indent=' ' * 6, break_on_hyphens=False)
    return f'{text}\n{names}\n'


def command_section(name: str, text: str, shared: dict[str, str]) -> str:
    notes = [] if CONNECTS.search(text) else ['Local.']
    if name in PAGE_OF:
        text = without_description(text)
        notes.append(f'See {PAGE_OF[name]}.')
    return section(f'### {name}', without_shared(text, shared)) + (f'\n{" ".join(notes)}\n' if notes else '')


def document(kvctl):
    """A command's name is the one or two words before its operands, and its group the heading above it."""
    listing = kvctl_help(kvctl, 'help all')
    groups = [(group, re.findall(r'^  ([a-z]+(?: [-a-z]+)?) ', lines, re.MULTILINE))
              for group, lines in re.findall(r'^(\S.*)\n((?:  .*\n)+)', listing, re.MULTILINE)]
    helps = {name: kvctl_help(kvctl, 'help ' + name) for _, names in groups for name in names}
    assert PAGE_OF.keys() <= helps.keys()
    connection = kvctl_help(kvctl, 'help flags')
    shared = shared_flags(helps.values(), connection)
    common = ''.join(line for _, line in sorted(shared.items()) if line not in connection)
    sets = ''.join(f'  {name}: {", ".join(members)}\n' for name, members in FLAG_SETS.items())
    flags = f'{connection}\nFlags of the commands that name them\n{OUTPUT_LINE}{common}\nSets of those flags\n{sets}'
    text = HEAD + section('## Shared flags', flags)
    for group, names in groups:
        text += f'\n## {group}\n'
        text += ''.join(command_section(name, helps[name], shared) for name in names)
    return text


def main(kvctl, path, write):
    made = document(kvctl)
    if write:
        with open(path, 'w', encoding='utf-8') as file:
            file.write(made)
        return 0
    with open(path, encoding='utf-8') as file:
        difference = list(difflib.unified_diff(file.read().splitlines(), made.splitlines(), lineterm='', n=1))
    good = not difference and '\n### get\n' in made
    print(f'1..1\n{"ok" if good else "not ok"} 1 - the document has the help of every command')
    if not good:
        print(''.join(f'# {line}\n' for line in difference[:60]), end='')
        print(f'# tests/cli/doc.py KVCTL {path} --write brings the document up to date')
    return 0 if good else 1


if __name__ == '__main__':
    sys.exit(main(sys.argv[1], sys.argv[2], '--write' in sys.argv[3:]))
