# SPDX-License-Identifier: Apache-2.0
"""The manual's site: built strictly, and then read and searched from its files in a headless Chromium.

usage: manual.py ROOT      (TAP on stdout)
"""

import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from helpers.browser import Browser, find_chromium
from helpers.cluster import contains, equal, run_tests, wait_for


def pages_of(site):
    pages = {path: path.read_text(encoding='utf-8') for path in site.rglob('*.html')}
    contains(list(pages), site / 'guide/concepts.html')
    return pages


def every_link_and_anchor_resolves(site, _):
    pages, broken = pages_of(site), []
    for path, html in pages.items():
        for name, anchor in re.findall(r'<[^>]* (?:href|src)="([^":#]*)(?:#([^"]*))?"', html):
            target = (path.parent / name).resolve() if name else path
            if not target.is_file() or (anchor and f' id="{anchor}"' not in pages[target]):
                broken.append(f'{path.relative_to(site)}: {name}#{anchor}')
    equal(broken, [])


def no_list_table_or_fence_is_left_as_text(site, _):
    """Unlike GitHub, MkDocs needs an empty line before a table, and four spaces to nest a list."""
    equal([f'{path.relative_to(site)}: {line}' for path, html in pages_of(site).items()
           for line in re.sub(r'(?s)<code.*?</code>', 'code', html).splitlines()
           if re.match(r'(<p>)? *(- |1\. |\| |```)', line)], [])


def search(site, browser, query):
    browser.open((site / 'guide/concepts.html').as_uri())
    browser.run(f'document.forms[0].q.value = {query!r}; setTimeout(() => document.forms[0].submit())')
    wait_for('the results', lambda: 'found' in browser.run('document.getElementById("count").textContent'), 120)
    return browser.run('[...document.querySelectorAll("article a")].map(a => a.getAttribute("href").split("#")[0])')


def the_search_finds_commands_functions_errors_and_flags(site, browser):
    for query, page in (('XADD', 'reference/collections'), ('kv_get', 'guide/client-api'),
                        ('indoubt', 'reference/redis'), ('kvctl --may-hold', 'guide/availability')):
        contains(search(site, browser, query)[:10], page + '.html')
    equal(search(site, browser, 'XADD no(such[word'), [])


def a_question_finds_its_guide_first(site, browser):
    for query, page in ('how to backup', 'guide/backups'), ('How do I add a node?', 'guide/membership'):
        first = search(site, browser, query)[:3]
        contains(first, page + '.html')
        equal([found for found in first if not found.startswith('guide/')], [])


def the_home_page_names_the_product_and_its_version(site, browser):
    browser.open((site / 'index.html').as_uri())
    contains(browser.run('document.querySelector("main p").textContent'), 'key-value store')
    equal(bool(re.match(r'kvd \d+\.\d+\.\d+', browser.run('document.querySelector("header a").textContent'))), True)


def a_page_has_its_sidebar_and_fits_a_phone(site, browser):
    browser.look(390, 800)
    browser.open((site / 'reference/limits.html').as_uri())
    equal(browser.run('document.querySelector("nav [aria-current]").textContent'), 'Limits')
    equal(browser.run('document.documentElement.scrollWidth'), 390)


def nothing_came_from_the_network_or_failed(_, browser):
    equal([url for url in browser.asked if not url.startswith(('file:', 'data:'))] + browser.complaints, [])


def main(root):
    if not shutil.which('mkdocs') or not find_chromium():
        print('1..0 # SKIP it needs MkDocs and Chromium')
        return 0
    with tempfile.TemporaryDirectory() as site:
        subprocess.run(['mkdocs', 'build', '--site-dir', site], cwd=root, stdout=sys.stderr, check=True)
        with Browser() as browser:
            return run_tests([every_link_and_anchor_resolves, no_list_table_or_fence_is_left_as_text,
                              the_search_finds_commands_functions_errors_and_flags,
                              a_question_finds_its_guide_first, the_home_page_names_the_product_and_its_version,
                              a_page_has_its_sidebar_and_fits_a_phone, nothing_came_from_the_network_or_failed],
                             Path(site).resolve(), browser)


if __name__ == '__main__':
    sys.exit(main(sys.argv[1]))
