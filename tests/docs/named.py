# SPDX-License-Identifier: Apache-2.0
"""Commands of kvctl and kvd that pages show without running them, or name in their text, and those that messages name, are there, with the
flags that they are given. So are the decisions that pages and comments name by their number, one each, and the tests of the rules for retries.

usage: named.py KVCTL KVD ROOT      (TAP on stdout)
"""

import functools
import glob
import os
import re
import subprocess
import sys

from blocks import FENCE, Tap

SPAN = re.compile(r'`(kvctl\s[^`]*|kvd --[^`|]*)`')
SHOWN = re.compile(r'^(?:\$ )?(kvctl [^#\n]*)', re.MULTILINE)
# In a message prose may follow at once: the words of the command, then flags, operands and what is filled in.
NAMED = re.compile(r'\bkvctl(?: [a-z][-a-z]*){1,3}(?: (?:-[-a-z]+|%s|[A-Z]+\b))*')
DECISION = re.compile(r'<a id="(0\d{3})"></a>\1: ')
SOURCES = ('cli', 'client', 'common/collection', 'common/backup', 'common/health', 'replication', 'server', 'storage')


class Commands:
    def __init__(self, kvctl, kvd):
        self.kvctl = kvctl
        self.flags_of_kvd = set(re.findall(r'--?[a-z][-a-z]*', subprocess.run([kvd, '--help'], stdout=subprocess.PIPE, encoding='utf-8',
                                                                               check=True, timeout=60).stdout))
        self.names = set(re.findall(r'^  ([a-z]+(?: [-a-z]+)?)(?=  | [A-Z\[])', self.help('all'), re.MULTILINE))
        self.nouns = {name.split()[0] for name in self.names}

    @functools.cache
    def help(self, *words):
        text = subprocess.run([self.kvctl, 'help', *words], stdout=subprocess.PIPE, encoding='utf-8', check=True, timeout=60).stdout
        return text + self.help('flags') if 'Connection flags:' in text else text

    def mistake(self, text):
        """What is wrong with a command; None if it could be given."""
        words = [word.rstrip('.,;:)') for word in text.split()[1:]]
        if text.startswith('kvd '):
            unknown = [word for word in words if word.startswith('-') and word not in self.flags_of_kvd]
            return f'it has no {unknown[0]}' if unknown else None
        if words[0] == 'help':
            if words[1:2] in (['all'], ['flags']):
                return None
            words = words[1:] or ['get']
        if words[0].startswith('-'):  # a flag of many commands
            return None if any(words[0] in self.help(*name.split()) for name in self.names) else f'no command has {words[0]}'
        name = next((n for n in (' '.join(words[:2]), words[0]) if n in self.names), None)
        if not name:
            return None if words[0] in self.nouns and len(words) == 1 else 'there is no such command'
        flags = re.findall(r'(?<!\S)--?[a-z][-a-z]*', self.help(*name.split()))
        for word in words[:words.index('--')] if '--' in words else words:
            if re.match(r'--?[a-z]', word) and word.partition('=')[0] not in flags:
                return f'it has no {word}'
        return None


def named_in_page(text, _):
    def shown(fence):  # blocks.py runs the commands of the others
        return fence[0] if fence[1].startswith('console') else '\n' * fence[0].count('\n')
    page = FENCE.sub(shown, text)
    return [(page.count('\n', 0, named.start()) + 1, named[1]) for pattern in (SPAN, SHOWN) for named in pattern.finditer(page)]


def named_in_source(text, nouns):
    """Literals that stand side by side are one. Where no first word of a command follows, it is kvctl that is spoken of."""
    found = []
    for literal in re.finditer(r'"(?:[^"\\\n]|\\.)*"(?:\s*"(?:[^"\\\n]|\\.)*")*', text):
        whole = re.sub(r'"\s*"', '', literal[0]).replace('\\n', ' ')
        found += [(text.count('\n', 0, literal.start()) + 1, named[0]) for named in NAMED.finditer(whole)
                  if named[0].split()[1] in nouns]
    return found


def mistakes_of_decisions(paths, root):
    """Each number stands for one section, whose anchor it is, and to which the index leads. Whoever names a number finds one."""
    mistakes, numbers = [], set()
    folder = os.path.join(root, 'docs', 'decisions')
    with open(os.path.join(folder, 'README.md'), encoding='utf-8') as file:
        index = file.read()
    for page in sorted(set(glob.glob('*.md', root_dir=folder)) - {'README.md'}):
        with open(os.path.join(folder, page), encoding='utf-8') as file:
            headings = re.findall(r'^## (.*)', file.read(), re.MULTILINE)
        for heading in headings:
            found = DECISION.match(heading)
            if not found or found[1] in numbers:
                mistakes.append(f'docs/decisions/{page}: {heading}: the number is missing or taken, or its anchor has another')
                continue
            numbers.add(found[1])
            if f'[{found[1]}]({page}#{found[1]})' not in index:
                mistakes.append(f'docs/decisions/README.md does not lead to {page}#{found[1]}')
    for path in paths:
        with open(path, encoding='utf-8') as file:
            mistakes += [f'{os.path.relpath(path, root)}: there is no decision {number}'
                         for number in re.findall(r'(?:[Dd]ecisions?[ /]|\()(0\d{3})\b', file.read()) if number not in numbers]
    return mistakes if numbers else ['no decision was found']


def missing_tests(root):
    with open(f'{root}/docs/reference/retry-rules.md', encoding='utf-8') as file:
        cells = re.findall(r'\| ((?:`\w+`(?:, )?)+) \|$', file.read(), re.MULTILINE)
    words = set()
    for path in (f'{root}/tests/progress/scenarios.py', f'{root}/tests/progress/stories.py',
                 *glob.glob(f'{root}/tests/unit/client/*.c')):
        with open(path, encoding='utf-8') as file:
            words.update(re.findall(r'\w+', file.read()))
    return sorted(set(re.findall(r'\w+', ' '.join(cells))) - words) if cells else ['the page names no test']


def main(kvctl, kvd, root):
    commands = Commands(kvctl, kvd)
    pages = [os.path.join(root, name) for name in ('README.md', 'CONTRIBUTING.md', 'CHANGELOG.md')]
    pages += glob.glob(os.path.join(root, 'docs', '**', '*.md'), recursive=True)
    sources = [path for folder in SOURCES for path in glob.glob(f'{root}/{folder}/**/*.c', recursive=True)]
    tap = Tap(4)
    for paths, find, name in ((pages, named_in_page, 'the pages'), (sources, named_in_source, 'messages')):
        count, mistakes = 0, []
        for path in sorted(paths):
            with open(path, encoding='utf-8') as file:
                for line, text in find(file.read(), commands.nouns):
                    count += 1
                    mistake = commands.mistake(text)
                    if mistake:
                        mistakes.append(f'{os.path.relpath(path, root)}:{line}: {" ".join(text.split())}: {mistake}')
        tap.point(count > 0 and not mistakes, f'commands that {name} name are there', '\n'.join(mistakes))
    everything = pages + [path for end in 'ch' for path in glob.glob(os.path.join(root, '[!.]*', '**', f'*.{end}'), recursive=True)
                          if not path.startswith(os.path.join(root, 'build'))]
    mistakes = mistakes_of_decisions(everything, root)
    tap.point(not mistakes, 'decisions that are named are there', '\n'.join(mistakes))
    mistakes = missing_tests(root)
    tap.point(not mistakes, 'the tests of the rules for retries are there', '\n'.join(mistakes))
    return 1 if tap.failed else 0


if __name__ == '__main__':
    sys.exit(main(*map(os.path.abspath, sys.argv[1:4])))
