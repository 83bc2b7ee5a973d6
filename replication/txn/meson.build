# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'admit.c',
  'call.c',
  'claim.c',
  'hold.c',
  'look.c',
  'release.c',
  'response.c',
  'search.c',
  'steps.c',
  'txn.c',
  'txns.c',
)
