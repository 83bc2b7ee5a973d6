# SPDX-License-Identifier: Apache-2.0
"""docs/reference/commands.md holds the help of every command as kvctl prints it.

usage: doc.py KVCTL DOCUMENT           checks, as TAP
       doc.py KVCTL DOCUMENT --write   writes the document
"""

import difflib
import os
import re
import subprocess
import sys

HEAD = """<!-- Written from the table in cli/commands.c by: tests/cli/doc.py KVCTL docs/reference/commands.md --write -->
# Commands

This page has the help of every command. [kvctl](kvctl.md) describes the conventions that they share.
"""


def kvctl_help(kvctl, words):
    environment = {name: value for name, value in os.environ.items() if not name.startswith('KVCTL_')}
    return subprocess.run([kvctl, *words.split()], env=environment, stdout=subprocess.PIPE, check=True,
                          encoding='utf-8').stdout


def section(kvctl, heading, topic):
    return f'\n{heading}\n\n```text kvctl help {topic}\n{kvctl_help(kvctl, "help " + topic)}```\n'


def document(kvctl):
    """A command's name is the one or two words before its operands, and its group the heading above it."""
    listing = kvctl_help(kvctl, 'help all')
    groups = [(group, re.findall(r'^  ([a-z]+(?: [-a-z]+)?) ', lines, re.MULTILINE))
              for group, lines in re.findall(r'^(\S.*)\n((?:  .*\n)+)', listing, re.MULTILINE)]
    text = HEAD + '\n| Group | Commands |\n| --- | --- |\n'
    for group, names in groups:
        text += f'| {group} | ' + ', '.join(f'[{name}](#{name.replace(" ", "-")})' for name in names) + ' |\n'
    text += section(kvctl, '## Shared flags', 'flags')
    for group, names in groups:
        text += f'\n## {group}\n' + ''.join(section(kvctl, f'### {name}', name) for name in names)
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
