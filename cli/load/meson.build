# SPDX-License-Identifier: Apache-2.0
cli_sources += files(
  'cmd_load.c',
  'repeats.c',
)
