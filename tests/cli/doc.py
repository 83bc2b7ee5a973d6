# SPDX-License-Identifier: Apache-2.0
"""docs/reference/commands.md holds the help of every command as kvctl prints it, with shared flags only once.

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

This page has the help of every command. [kvctl](kvctl.md) describes the conventions that they share.
A flag that several commands have is under [Shared flags](#shared-flags), and they name it after "Also".
The default `--timeout` is {USUAL_TIMEOUT}, unless a command names another.
"""
FLAG = re.compile(r'^  (?:-[a-z], |    )(--[-a-z]+) .*\n', re.MULTILINE)
OUTPUT = re.compile(r'^  -o, --output FORMAT +([a-z, ]+) \(default ([a-z]+)\); KVCTL_OUTPUT\n', re.MULTILINE)
OUTPUT_LINE = '  -o, --output FORMAT        a format that the command names (default: the first); KVCTL_OUTPUT\n'
CONNECTS = re.compile(r'^Connection flags: see kvctl help flags\. The default --timeout is (\w+)\.\n', re.MULTILINE)
SHARED_FROM = 3  # commands with the same line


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


def without_shared(text, shared):
    """The help of a command, with the names of its shared flags in place of their lines."""
    also = ['-o ' + '|'.join(dict.fromkeys([default, *formats.split(', ')]))
            for formats, default in OUTPUT.findall(text)]
    also += [found[1] for found in FLAG.finditer(text) if shared.get(found[1]) == found[0]]
    also += ['connection flags' + ('' if timeout == USUAL_TIMEOUT else f' (--timeout {timeout})')
             for timeout in CONNECTS.findall(text)]
    text = FLAG.sub(lambda found: '' if shared.get(found[1]) == found[0] else found[0], OUTPUT.sub('', text))
    text = CONNECTS.sub('', text).replace('\nFlags\n', '\n').rstrip('\n') + '\n'
    text = text.removeprefix('usage: ').replace(' [FLAGS]', '', 1)
    if not also:
        return text
    names = textwrap.fill('Also: ' + ', '.join(also), 100, subsequent_indent=' ' * 6, break_on_hyphens=False)
    return f'{text}\n{names}\n'


def document(kvctl):
    """A command's name is the one or two words before its operands, and its group the heading above it."""
    listing = kvctl_help(kvctl, 'help all')
    groups = [(group, re.findall(r'^  ([a-z]+(?: [-a-z]+)?) ', lines, re.MULTILINE))
              for group, lines in re.findall(r'^(\S.*)\n((?:  .*\n)+)', listing, re.MULTILINE)]
    text = HEAD + '\n| Group | Commands |\n| --- | --- |\n'
    for group, names in groups:
        text += f'| {group} | ' + ', '.join(f'[{name}](#{name.replace(" ", "-")})' for name in names) + ' |\n'
    helps = {name: kvctl_help(kvctl, 'help ' + name) for _, names in groups for name in names}
    connection = kvctl_help(kvctl, 'help flags')
    shared = shared_flags(helps.values(), connection)
    common = ''.join(line for _, line in sorted(shared.items()) if line not in connection)
    text += section('## Shared flags', f'{connection}\nFlags of the commands that name them\n{OUTPUT_LINE}{common}')
    for group, names in groups:
        text += f'\n## {group}\n'
        text += ''.join(section(f'### {name}', without_shared(helps[name], shared)) for name in names)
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
