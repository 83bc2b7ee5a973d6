# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'cmd_verify.c',
  'verify_any.c',
  'verify_call.c',
  'verify_derived.c',
  'verify_end.c',
  'verify_example.c',
  'verify_load.c',
  'verify_nodes.c',
  'verify_parts.c',
  'verify_plan.c',
  'verify_report.c',
  'verify_request.c',
  'verify_scan.c',
  'verify_transfers.c',
  'verify_value.c',
  'verify_watch.c',
)
