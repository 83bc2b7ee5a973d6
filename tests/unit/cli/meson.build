# SPDX-License-Identifier: Apache-2.0
subdir('text')
subdir('ctl')
subdir('dev')
subdir('admin')
subdir('inspect')
subdir('bench')
subdir('verify')
