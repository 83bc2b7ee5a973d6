# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'cmd_verify.c',
  'verify_end.c',
  'verify_example.c',
  'verify_load.c',
  'verify_plan.c',
  'verify_report.c',
  'verify_request.c',
  'verify_value.c',
)
