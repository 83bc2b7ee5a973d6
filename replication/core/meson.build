# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'actions.c',
  'call.c',
  'core.c',
  'disk_call.c',
  'disk_watch.c',
  'pace.c',
  'page.c',
  'page_loss.c',
  'setback.c',
  'timeline.c',
)
