# SPDX-License-Identifier: Apache-2.0
# config_dep: the configuration alone, for its fuzzer.
config_lib = static_library('config', 'address.c', 'config.c', 'config_check.c', 'config_value.c', 'config_yaml.c',
  include_directories: root_inc, dependencies: [base_dep, yaml_tree_dep])
config_dep = declare_dependency(link_with: config_lib, dependencies: [base_dep, yaml_tree_dep])

# http_request_dep: the head of an HTTP request alone, for its fuzzer.
http_request_lib = static_library('http_request', 'http_request.c', include_directories: root_inc, dependencies: base_dep)
http_request_dep = declare_dependency(link_with: http_request_lib, dependencies: base_dep)

# The status page, put together from its parts.
page_data = custom_target('page_data.h', output: 'page_data.h',
  input: ['page/page.html', 'page/page.css', 'page/words.js', 'page/chart.js', 'page/map.js', 'page/page.js'],
  command: [import('python').find_installation(), '-B', files('page/embed.py'), '@OUTPUT@', '@INPUT@'])

# server_dep: everything but main, for the tests. server_part_dep: the same without RocksDB.
server_deps = [base_dep, net_dep, proto_dep, replication_dep, storage_rocks_part_dep, config_dep, http_request_dep, event_dep, event_http_dep,
  jansson_dep, threads_dep]
server_lib = static_library('server', page_data,
  'admin.c', 'backup_merge.c', 'backup_read.c', 'backups.c', 'commit.c', 'conn.c', 'conn_input.c', 'conn_set.c', 'diskkey.c', 'dispatch.c', 'doors.c', 'exporter.c', 'fatal.c',
  'files.c', 'greeting.c', 'hot_keys.c', 'http.c', 'identity.c', 'insight.c', 'join.c', 'latency_window.c', 'listener.c', 'loop.c',
  'map_log.c', 'map_store.c', 'metrics.c', 'metrics_parts.c', 'mpsc.c', 'node.c', 'node_disk.c', 'notify.c',
  'opstats.c', 'otlp.c', 'otlp_reply.c', 'outq.c', 'lives.c', 'pages.c', 'peer.c', 'reader.c', 'recovery.c', 'recovery_order.c', 'release.c', 'server.c',
  'settings.c', 'shard.c', 'shard_memory.c', 'shard_route.c', 'shard_sched.c', 'slow_ops.c', 'status.c', 'status_health.c', 'status_json.c', 'traces.c',
  'reclaim.c', 'salvage.c', 'trend.c', 'upkeep.c', 'watchdog.c',
  include_directories: root_inc, dependencies: server_deps)
server_part_dep = declare_dependency(link_with: server_lib, dependencies: server_deps)
server_dep = declare_dependency(dependencies: [server_part_dep, rocksdb_dep])

# Only the program: the tests and what is linked for them keep the C library's allocator, which sanitizers and valgrind know.
if get_option('b_sanitize') != 'none'
  jemalloc_dep = dependency('', required: false)
else
  jemalloc_dep = dependency('jemalloc', version: '>=5.2', required: get_option('jemalloc'))
endif
kvd = executable('kvd', 'main.c', include_directories: root_inc, dependencies: [server_part_dep, rocksdb_inside_dep, jemalloc_dep], install: true)
