# SPDX-License-Identifier: Apache-2.0
subdir('text')
subdir('ctl')
subdir('dev')
subdir('admin')
subdir('archive')
subdir('inspect')
subdir('bench')
subdir('verify')
