# SPDX-License-Identifier: Apache-2.0
server_sources = files(
  'adoption.c',
  'server.c',
)
config_sources = []
http_request_sources = []
resp_syntax_sources = []
budget_sources = []
resp_engine_sources = []
# Lowest first; tests/lint/layers.py says which may use which.
subdir('sys')
subdir('config')
subdir('disk')
subdir('backup')
subdir('meter')
subdir('access')
subdir('link')
subdir('script')
subdir('shard')
subdir('status')
subdir('api')
subdir('redis')

# config_dep: the configuration alone, for its fuzzer.
config_lib = static_library('config', config_sources,
  include_directories: root_inc, dependencies: [base_dep, yaml_tree_dep])
config_dep = declare_dependency(link_with: config_lib, dependencies: [base_dep, yaml_tree_dep])

# http_request_dep: the head of an HTTP request alone, for its fuzzer.
http_request_lib = static_library('http_request', http_request_sources, include_directories: root_inc, dependencies: base_dep)
http_request_dep = declare_dependency(link_with: http_request_lib, dependencies: base_dep)

# resp_syntax_dep: the syntax of the Redis protocol alone, for its fuzzer.
resp_syntax_lib = static_library('resp_syntax', resp_syntax_sources, include_directories: root_inc, dependencies: resp_dep)
resp_syntax_dep = declare_dependency(link_with: resp_syntax_lib, dependencies: resp_dep)

# budget_dep: the account of memory.
budget_lib = static_library('budget', budget_sources, include_directories: root_inc, dependencies: [proto_dep, threads_dep])
budget_dep = declare_dependency(link_with: budget_lib, dependencies: [base_dep, proto_dep, threads_dep])

# resp_engine_dep: the part of the Redis port that the simulator runs.
resp_engine_deps = [base_dep, budget_dep, proto_dep, replication_dep, threads_dep]
resp_engine_lib = static_library('resp_engine', resp_engine_sources, include_directories: root_inc, dependencies: resp_engine_deps)
resp_engine_dep = declare_dependency(link_with: resp_engine_lib, dependencies: resp_engine_deps)

# script_dep: the pool of script processes alone, for its tests and its fuzzer.
script_lib = static_library('script', script_sources, include_directories: root_inc,
  c_args: '-DKVD_LIBEXEC_DIR="@0@"'.format(get_option('prefix') / script_directory),
  dependencies: [base_dep, budget_dep, event_dep, md_dep])
script_dep = declare_dependency(link_with: script_lib, dependencies: [base_dep, budget_dep, event_dep, md_dep])

# server_dep: everything but main, for the tests. server_part_dep: the same without RocksDB.
server_deps = [base_dep, backup_dep, health_dep, net_dep, proto_dep, replication_dep, storage_rocks_part_dep, config_dep, http_request_dep, event_dep, event_http_dep,
  resp_syntax_dep, resp_engine_dep, script_dep, jansson_dep, openssl_dep, threads_dep]
server_lib = static_library('server', page_data, server_sources,
  include_directories: root_inc, dependencies: server_deps)
server_part_dep = declare_dependency(link_with: server_lib, dependencies: server_deps)
server_dep = declare_dependency(dependencies: [server_part_dep, rocksdb_dep])

# Only the program: the tests and what is linked for them keep the C library's allocator, which sanitizers and valgrind know.
if get_option('b_sanitize') != 'none'
  jemalloc_dep = dependency('', required: false)
else
  jemalloc_dep = dependency('jemalloc', version: '>=5.2', required: get_option('jemalloc'))
endif
# Next to kvd, which looks there first.
kvd_script = []
if get_option('scripts')
  kvd_script = executable('kvd-script', script_helper_sources, include_directories: root_inc, dependencies: script_helper_deps,
    c_args: script_unsanitized, link_args: script_unsanitized, install: true, install_dir: script_directory)
endif
kvd = executable('kvd', 'main.c', include_directories: root_inc, dependencies: [server_part_dep, rocksdb_inside_dep, jemalloc_dep],
  link_depends: kvd_script, install: true)
