# SPDX-License-Identifier: Apache-2.0
"""Compile every C snippet of the documentation, so that the examples cannot fall behind the API.

A snippet is a block fenced as "c" in Markdown, a file in docs/examples, or a block with a statement in it that is
indented in a comment of a public header or fenced in a manual page. kv_client(3) is generated from the header.
A snippet with an #include is a whole file. Any other is a function body and may use the names in CONTEXT.

usage: snippets.py ROOT BUILD CC...      (TAP on stdout)
"""

import re
import subprocess
import sys
from pathlib import Path

from blocks import Tap, read_blocks

CONTEXT = '''#include <event2/event.h>
#include <inttypes.h>
#include <stdio.h>
#include <kv/admin.h>
#include <kv/client.h>
#include <kv/txn.h>
#include <kv/types.h>
#include <kv/watch.h>
extern struct kv_client *client;
extern struct kv_config *config;
extern struct kv_error err;
extern struct kv_slice key, value;
extern struct event_base *base;
extern kv_callback on_stored;
extern void *state;
extern uint32_t bucket;
'''
FLAGS = ['-std=c11', '-Wall', '-Wextra', '-Werror', '-fsyntax-only', '-xc', '-']
STATEMENT = re.compile(r'\w\(.*\);\s*(/\*.*)?$', re.MULTILINE)
IN_COMMENT = re.compile(r'(?:^ \* {5}.*\n)+', re.MULTILINE)
IN_MANUAL = re.compile(r'^```\n(.*?)^```$', re.MULTILINE | re.DOTALL)


def snippets(root):
    """Yield the path, first line and text of each snippet."""
    for page in sorted([*root.glob('*.md'), *root.glob('docs/**/*.md')]):
        for block in read_blocks(page):
            if block.info.split()[:1] == ['c']:
                yield page, block.line + 1, block.text
    for path in sorted(root.glob('docs/examples/*.c')):
        yield path, 1, path.read_text()
    for pattern, paths, group in (IN_COMMENT, 'client/include/kv/*.h', 0), (IN_MANUAL, 'docs/man/*.scd', 1):
        for path in sorted(root.glob(paths)):
            text = path.read_text()
            for match in pattern.finditer(text):
                if STATEMENT.search(match[group]):
                    code = re.sub(r'^ \*', '', match[group], flags=re.MULTILINE)
                    yield path, text.count('\n', 0, match.start(group)) + 1, code


def main(root, build, compiler):
    def compile_snippet(path, line, text):
        source = f'#line {line} "{path}"\n{text}'
        if '#include' not in text:
            source = f'{CONTEXT}void snippet(void)\n{{\n{source}}}\n'
        includes = [f'-I{top}/client/include' for top in (root, build)]
        return subprocess.run([*compiler, *includes, *FLAGS], input=source, capture_output=True, text=True,
                              check=False)

    found = list(snippets(root))
    tap = Tap(len(found) + 2)
    names = {path.name for path, _, _ in found}
    tap.point({'client-api.md', 'client.h', 'hello.c'} <= names, 'snippets are found', str(names))
    tap.point(compile_snippet('control', 1, 'kv_close(client);\n').returncode != 0, 'a wrong call is rejected')
    for path, line, text in found:
        done = compile_snippet(path, line, text)
        tap.point(done.returncode == 0, f'{path.relative_to(root)}:{line}', done.stderr)
    return 1 if tap.failed else 0


if __name__ == '__main__':
    sys.exit(main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3:]))
