# SPDX-License-Identifier: Apache-2.0
# The folders mirror the source tree.
subdir('base')
subdir('common')
subdir('net')
subdir('verify')
subdir('proto')
subdir('replication')
subdir('storage')
subdir('server')
subdir('client')
subdir('cli')
