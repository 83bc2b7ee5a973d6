# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'archive_reports.c',
  'catalog_calls.c',
  'catalog_confirm.c',
  'catalog_copy.c',
  'catalog_list.c',
  'catalog_spare.c',
  'catalog_view.c',
)
