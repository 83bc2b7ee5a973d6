# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'archive_rules.c',
  'catalog.c',
  'catalog_entry.c',
  'catalog_image.c',
  'catalog_rules.c',
  'cluster_map.c',
  'deletion_list.c',
  'held_row.c',
  'intent.c',
  'page_set.c',
  'record.c',
  'rewrite.c',
  'splice.c',
  'tenure.c',
  'txn_record.c',
  'write.c',
)
