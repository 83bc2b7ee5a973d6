# SPDX-License-Identifier: Apache-2.0
# Other projects build against libkvclient, from a git URL.
test('embed', find_program('/usr/bin/python3'), suite: 'embed', protocol: 'tap', timeout: 600, priority: 1,
  args: ['-B', files('embed.py'), meson.project_source_root()])
