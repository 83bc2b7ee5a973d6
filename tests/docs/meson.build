# SPDX-License-Identifier: Apache-2.0
# The commands of the pages, run as a reader runs them.
docs_pages = {
  'kvctl': files('../../docs/reference/kvctl.md'),
  'readme': files('../../README.md'),
}
foreach name : ['archive', 'availability', 'backups', 'buckets', 'collections', 'concepts', 'deploying', 'encryption', 'getting-started', 'loading',
    'membership', 'monitoring', 'recipes', 'recovery', 'redis', 'regions', 'scans', 'security', 'transactions', 'troubleshooting', 'upgrading', 'watch']
  docs_pages += {name.underscorify(): files('../../docs/guide' / name + '.md')}
endforeach
foreach name, page : docs_pages
  test('docs_' + name, find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap', timeout: 300, depends: [kvctl, kvd],
    args: ['-B', files('blocks.py'), kvd, kvctl, page])
endforeach

docs_run = []
foreach name, page : docs_pages
  docs_run += page
endforeach
test('docs_fences', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('fences.py'), meson.project_source_root(), docs_run])

test('docs_links', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('links.py'), meson.project_source_root()])

test('docs_decisions', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('decisions.py'), meson.project_source_root()])

test('docs_functions', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('functions.py'), meson.project_source_root()])

test('docs_diagrams', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('../../docs/site/diagrams.py')])

test('docs_site', find_program('/usr/bin/python3'), suite: 'browser', protocol: 'tap', timeout: 300,
  args: ['-B', files('manual.py'), meson.project_source_root()])

test('docs_benchmarks', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('benchmarks.py'), meson.project_source_root()])

test('docs_named', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap', depends: [kvctl, kvd],
  args: ['-B', files('named.py'), kvctl, kvd, meson.project_source_root()])

test('docs_demo', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap', timeout: 300, depends: [kvctl, kvd],
  args: ['-B', files('demo.py'), kvd, kvctl, meson.project_source_root()])

test('docs_snippets', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('snippets.py'), meson.project_source_root(), meson.project_build_root(), cc.cmd_array()])

# The page's command line has no flags for a sanitizer's runtime.
if get_option('b_sanitize') == 'none'
  test('docs_first_steps', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap', timeout: 300,
    depends: [kvctl, kvd, client_shared], args: ['-B', files('first_steps.py'), meson.project_source_root(), meson.project_build_root()])
endif
