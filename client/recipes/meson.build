# SPDX-License-Identifier: Apache-2.0
recipes_sources = files('common.c', 'lease.c', 'lock.c', 'once.c', 'queue.c', 'rate.c', 'saga.c', 'saga_lease.c',
  'saga_list.c', 'saga_record.c', 'wait.c')
