# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'args.c',
  'conflicts.c',
  'context.c',
  'ctl.c',
  'flag_types.c',
  'flags.c',
  'names.c',
  'output.c',
  'password.c',
  'policy.c',
  'progress.c',
  'rate_limit.c',
  'receipt.c',
  'session_file.c',
  'trace.c',
  'write.c',
)
