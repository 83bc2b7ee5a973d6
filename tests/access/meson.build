# SPDX-License-Identifier: Apache-2.0
# Users, grants, rate limits and the audit log.

# kvctl as if the nodes were on another machine.
kvctl_remote = executable('kvctl_remote', '../../cli/main.c', 'remote.c', include_directories: root_inc, dependencies: cli_dep,
  link_args: '-Wl,--wrap=getpeername', install: false)

python_tests += {
  'access': {'args': [files('access.py'), kvctl, kvd, kvctl_remote]},
  'access_http': {'args': [files('access_http.py'), kvctl, kvd]},
  'access_ids': {'args': [files('access_ids.py'), kvctl, kvd]},
  'access_peers': {'args': [files('access_peers.py'), kvctl, kvd]},
  'access_redis': {'args': [files('access_redis.py'), kvctl, kvd]},
  'audit': {'args': [files('audit.py'), kvctl, kvd]},
  'bulk_rates': {'args': [files('bulk_rates.py'), kvctl, kvd]},
  'clients': {'args': [files('clients.py'), kvctl, kvd]},
  'guards': {'args': [files('guards.py'), kvctl, kvd, files('../../common/proto/opcodes.h')]},
  'rates': {'args': [files('rates.py'), kvctl, kvd]},
}
