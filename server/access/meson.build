# SPDX-License-Identifier: Apache-2.0
password_sources = files('password.c')
server_sources += files(
  'access.c',
  'audit.c',
  'audit_event.c',
  'audit_file.c',
  'caller.c',
  'check.c',
  'login.c',
  'password.c',
  'peer_gate.c',
  'rate.c',
)
