# SPDX-License-Identifier: Apache-2.0
"""Checks that links and anchors resolve, that named pages and files exist, and that the indexes are complete.

usage: links.py ROOT      (TAP on stdout)
"""

import os
import pathlib
import re
import sys

from blocks import FENCE, Tap

LINK = re.compile(r'\]\(([^)\s]+)\)')
CODE = re.compile(r'`[^`\n]*`')
NAMED = re.compile(r'\bdocs/[-\w/]+\.md(?:#[-\w]+)?')
PATH = re.compile(r'`((?:bench|cli|client|common|replication|server|storage|tests)/[-\w/.]*)`')
SOURCES = {'.c', '.h', '.cc', '.hh', '.sh', '.proto', '.py', '.md', '.build', '.yaml', '.yml', '.in', '.scd',
           '.docs'}
# tests/compat names pages of earlier releases.
SKIPPED = re.compile(r'\.|build|tests/compat')


def files(root):
    for folder, folders, names in os.walk(root):
        folders[:] = [name for name in folders if not SKIPPED.match(os.path.relpath(f'{folder}/{name}', root))]
        yield from (path for name in names if (path := pathlib.Path(folder, name)).suffix in SOURCES or
                    path.parent == root / 'scripts')


def prose(page):
    return FENCE.sub('', page.read_text(encoding='utf-8'))


def anchors(page):
    """The anchors that GitHub gives to the headings, and those that headings begin with."""
    headings = re.findall(r'^#+ (?:<a id="(\w+)"></a>)?(.*)', prose(page), re.MULTILINE)
    return {anchor or re.sub(r'[^\w\- ]', '', heading.lower()).replace(' ', '-') for anchor, heading in headings}


def links(page):
    return [link for link in LINK.findall(CODE.sub('code', prose(page))) if not re.match(r'[a-z]+:', link)]


def resolves(folder, page, link):
    name, _, anchor = link.partition('#')
    target = folder / name if name else page
    return target.exists() and (not anchor or anchor in anchors(target))


def unlisted(index, pages):
    listed = {(index.parent / link.partition('#')[0]).resolve() for link in links(index)}
    return [f'{index} lacks {page.name}' for page in pages if page != index and page not in listed]


def main(root):
    paths = sorted(files(root))
    docs = root / 'docs'
    index = docs / 'README.md'
    tap = Tap(5)
    controls = [resolves(docs, index, link) for link in ('#reference', '#no-such-heading', 'no-such-page.md')]
    tap.point(controls == [True, False, False] and index in paths, 'a wrong link is noticed')
    broken = [f'{page}: {link}' for page in paths if page.suffix == '.md' for link in links(page)
              if not resolves(page.parent, page, link)]
    tap.point(not broken, 'every link and anchor resolves', '\n'.join(broken))
    missing = [f'{path}: {name}' for path in paths for name in NAMED.findall(path.read_text(encoding='utf-8'))
               if not resolves(root, path, name)]
    tap.point(not missing, 'every page that the source names exists', '\n'.join(missing))
    gone = [f'{page}: {name}' for page in paths if page.suffix == '.md' for name in PATH.findall(prose(page))
            if not list(root.glob(name.rstrip('/') + '*'))]
    tap.point(not gone, 'every source file that a page names exists', '\n'.join(gone))
    pages = [page for part in ('.', 'guide', 'reference', 'internals') for page in (docs / part).glob('*.md')]
    absent = unlisted(index, pages) + unlisted(docs / 'decisions/README.md', docs.glob('decisions/*.md'))
    sidebar = (root / 'mkdocs.yml').read_text(encoding='utf-8').split()
    absent += [f'mkdocs.yml lacks {page}' for page in docs.rglob('*.md')
               if str(page.relative_to(docs)) not in sidebar]
    tap.point(not absent, 'the indexes list every page', '\n'.join(absent))
    return 1 if tap.failed else 0


if __name__ == '__main__':
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve()))
