# SPDX-License-Identifier: Apache-2.0
# What each release has stored. generate.py adds a release.

stored_releases = run_command('find', 'releases', '-name', '*.tar.xz', '-printf', '%f\n', check: true)
foreach file : stored_releases.stdout().split()
  release = file.replace('.tar.xz', '')
  python_tests += {'stored_' + release: {'args': [files('stored.py'), kvctl, kvd, kvd_preload, release], 'suite': 'stored'}}
endforeach
