# SPDX-License-Identifier: Apache-2.0
# The commands of the pages, run as a reader runs them.
docs_pages = {
  'buckets': files('../../docs/guide/buckets.md'),
  'comparison': files('../../docs/guide/comparison.md'),
  'concepts': files('../../docs/guide/concepts.md'),
  'encryption': files('../../docs/guide/encryption.md'),
  'kvctl': files('../../docs/reference/kvctl.md'),
  'getting_started': files('../../docs/guide/getting-started.md'),
  'deploying': files('../../docs/guide/deploying.md'),
  'redis': files('../../docs/reference/redis.md'),
  'scans': files('../../docs/guide/scans.md'),
  'security': files('../../docs/reference/security.md'),
  'transactions': files('../../docs/guide/transactions.md'),
  'watch': files('../../docs/guide/watch.md'),
  'readme': files('../../README.md'),
}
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

test('docs_benchmarks', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('benchmarks.py'), meson.project_source_root()])

test('docs_named', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap', depends: [kvctl, kvd],
  args: ['-B', files('named.py'), kvctl, kvd, meson.project_source_root()])

test('docs_demo', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap', timeout: 300, depends: [kvctl, kvd],
  args: ['-B', files('demo.py'), kvd, kvctl, meson.project_source_root()])

test('docs_snippets', find_program('/usr/bin/python3'), suite: 'docs', protocol: 'tap',
  args: ['-B', files('snippets.py'), meson.project_source_root(), meson.project_build_root(), cc.cmd_array()])
