# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'admin.c',
  'greeting.c',
  'native.c',
)
