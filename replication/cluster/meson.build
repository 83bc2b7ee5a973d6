# SPDX-License-Identifier: Apache-2.0
replication_sources += files(
  'driver.c',
  'form.c',
  'founding.c',
  'map_acceptor.c',
  'map_register.c',
  'membership.c',
  'move_status.c',
  'newcomer.c',
  'prediction.c',
  'relocation.c',
)
