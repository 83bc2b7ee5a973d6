# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'cursor.c',
  'expiry.c',
  'feed.c',
  'follow.c',
  'journal.c',
  'journal_serve.c',
  'journal_trim.c',
  'key_read.c',
  'wait.c',
  'watch.c',
  'watch_keys.c',
  'watch_late.c',
  'watch_list.c',
  'watch_mark.c',
  'watch_nodes.c',
  'watch_page.c',
)
