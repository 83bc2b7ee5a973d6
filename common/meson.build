# SPDX-License-Identifier: Apache-2.0
# What kvd and kvctl share.
common_sources = files(
  'archive_health.c',
  'backup_dir.c',
  'backup_list.c',
  'backup_parts.c',
  'cluster_health.c',
  'skew.c',
)
common_lib = static_library('common', common_sources, include_directories: root_inc, dependencies: base_dep)
common_dep = declare_dependency(link_with: common_lib, dependencies: base_dep)
