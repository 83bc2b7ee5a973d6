# SPDX-License-Identifier: Apache-2.0
# The verdicts on a cluster, which kvd and kvctl must agree on.
health_lib = static_library('health', 'archive_health.c', 'capacity.c', 'cluster_health.c', 'first_start.c',
  'restart.c', 'skew.c',
  include_directories: root_inc, dependencies: base_dep)
health_dep = declare_dependency(link_with: health_lib, dependencies: base_dep)
