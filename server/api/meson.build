# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'admin.c',
  'auth.c',
  'catalog_export.c',
  'client_admin.c',
  'greeting.c',
  'native.c',
)
