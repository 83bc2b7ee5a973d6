# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'chain.c',
  'hints.c',
  'level.c',
  'local.c',
  'op.c',
  'op_forward.c',
  'op_get.c',
  'op_heard.c',
  'op_internal.c',
  'op_ledger.c',
  'op_offer.c',
  'op_put.c',
  'op_rescue.c',
  'op_row.c',
  'op_scan.c',
  'op_trace.c',
  'receipt.c',
  'staleness.c',
  'watermark.c',
)
subdir('paxos')
