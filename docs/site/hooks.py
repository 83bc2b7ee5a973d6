# SPDX-License-Identifier: Apache-2.0
# mypy: disable-error-code="import"
"""MkDocs hooks that make a self-contained site of pages that are written to be read in the repository.

Headings get GitHub's anchors. The public headers, and every source file that a page links to, become pages under
source/. The search index becomes a script, because a page that is opened from a file may not fetch JSON.
"""

import os
import re
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File

ROOT = Path(__file__).resolve().parents[2]
PUBLISHED = {'.md', '.png', '.svg', '.json'}
# The path of a relative link. The first two alternatives pass over code.
LINK = re.compile(r'^```.*?^```|`[^`\n]*`|(?<=\]\()(?P<path>[-\w./]+)(?=[#)])', re.MULTILINE | re.DOTALL)


def source_of(file: Any) -> Path:
    return Path(file.abs_src_path).resolve()


def linked_from(page: Path) -> list[Path]:
    text = page.read_text(encoding='utf-8') if page.suffix == '.md' else ''
    return [(page.parent / link['path']).resolve() for link in LINK.finditer(text) if link['path']]


def github_anchor(heading: str, separator: str) -> str:
    return re.sub(r'[^\w\- ]', '', heading.lower()).replace(' ', separator)


def from_github(markdown: str) -> str:
    """Python-Markdown allows only one word after a fence, and needs an empty line before a list."""
    lines, in_code, in_list = [], False, False
    for line in markdown.splitlines():
        if line.startswith('```'):
            line, in_code = line.split()[0], not in_code
        elif not line:
            in_list = False
        elif line.startswith(('- ', '1. ')) and not in_code and not in_list:
            line, in_list = '\n' + line, True
        lines.append(line)
    return '\n'.join(lines)


def on_config(config: Any) -> None:
    config['mdx_configs']['toc']['slugify'] = github_anchor

    # Unlike meson.build, the packages' changelog tells a release from the work after it.
    version = (ROOT / 'packaging/debian/changelog').read_text(encoding='utf-8').split()[1].strip('()')
    config['site_name'] += ' ' + version.replace('~', '-')


def on_files(files: Any, config: Any) -> None:
    for file in list(files):
        if Path(config['docs_dir'], file.src_path).exists() and source_of(file).suffix not in PUBLISHED:
            files.remove(file)
    known = {source_of(file) for file in files}
    wanted = sorted({*ROOT.glob('client/include/kv/*.h'), *(path for page in known for path in linked_from(page))})
    while wanted:
        path = wanted.pop()
        if path in known or not path.is_file():  # MkDocs reports a broken link
            continue
        name = str(path.relative_to(ROOT)).removesuffix('.md')
        file = File(f'source/{name}.md', str(ROOT), config['site_dir'], config['use_directory_urls'])
        file.abs_src_path = str(path)
        files.append(file)
        known.add(path)
        wanted += linked_from(path)


def on_page_markdown(markdown: str, page: Any, files: Any, **_: Any) -> str:
    source = source_of(page.file)
    if source.suffix != '.md':
        page.title = str(source.relative_to(ROOT))
        return f'# {page.title}\n\n````\n{source.read_text(encoding="utf-8")}````\n'
    places: dict[Path, str] = {source_of(file): file.src_path for file in files}

    def relocate(link: re.Match[str]) -> str:
        place = link['path'] and places.get((source.parent / link['path']).resolve())
        return os.path.relpath(place, Path(page.file.src_path).parent) if place else link[0]
    return LINK.sub(relocate, from_github(markdown))


def on_page_content(html: str, **_: Any) -> str:
    """GitHub drops the backslash of a \\| in a table's code, and Python-Markdown keeps it."""
    return re.sub(r'<td.*</td>', lambda cell: cell[0].replace('\\|', '|'), html)


def on_post_build(config: Any) -> None:
    index = Path(config['site_dir'], 'search/search_index.json')
    index.with_suffix('.js').write_bytes(b'const INDEX = ' + index.read_bytes() + b';\n')
    index.unlink()
