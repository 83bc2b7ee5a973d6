# SPDX-License-Identifier: Apache-2.0
client_sources += files(
  'endpoint.c',
  'options.c',
  'reply.c',
  'report.c',
  'trace.c',
  'write_id.c',
)
