# SPDX-License-Identifier: Apache-2.0
# What scripts/bench runs beside kvd and kvctl. Nothing here is installed, nor built without being asked for.
executable('rocks_alone', 'rocks_alone.c', include_directories: root_inc,
  dependencies: [storage_rocks_part_dep, rocksdb_inside_dep, jemalloc_dep], build_by_default: false)
shared_module('slow_reads', 'slow_reads.c', name_prefix: '', build_by_default: false)
executable('counters', 'counters.c', include_directories: root_inc, dependencies: client_dep, build_by_default: false)
executable('pages', 'pages.c', include_directories: root_inc, dependencies: [client_dep, base_dep], build_by_default: false)
executable('open_load', 'open_load.c', include_directories: root_inc, dependencies: [client_dep, base_dep, math_dep],
  build_by_default: false)
executable('txns', 'txns.c', include_directories: root_inc, dependencies: [client_dep, base_dep], build_by_default: false)
if get_option('bench')
  executable('peerload', 'dial.c', 'load.c', 'load_etcd.c', 'load_redis.c', include_directories: root_inc,
    dependencies: [base_dep, dependency('libnghttp2')], build_by_default: false)
endif
