# Real kvd processes on the loopback, driven through the client library. The checkers are those of the simulator.
cluster_lib = static_library('cluster_harness',
  'change.c', 'chaos.c', 'cluster.c', 'disk.c', 'fill.c', 'flow.c', 'harness.c', 'judge.c', 'latency.c', 'load.c',
  'load_ask.c', 'load_draw.c', 'plant.c', 'process.c', 'proxy.c', 'value.c', '../support/certs.c', '../support/wire.c',
  '../../cli/verify/verify_call.c',
  include_directories: root_inc, dependencies: [client_dep, openssl_dep, verify_dep, replication_dep, storage_rocks_dep])
cluster_dep = declare_dependency(link_with: cluster_lib,
  dependencies: [client_dep, verify_dep, replication_dep, storage_rocks_dep])

# Changes a record on the disk of a node that does not run, for tests through kvctl.
plant_record = executable('plant_record', 'plant_record.c', include_directories: root_inc,
  dependencies: storage_rocks_dep)

# Sorts the rows of such a node by their kind.
list_kinds = executable('list_kinds', 'list_kinds.c', include_directories: root_inc,
  dependencies: [host_dep, storage_rocks_dep])

# Loaded into nodes whose clock or disk is to fail; it goes below any sanitizer, and defines both names of calls with offsets.
kvd_preload = shared_module('kvd_preload', 'preload.c', include_directories: root_inc, name_prefix: '',
  c_args: '-U_FILE_OFFSET_BITS', override_options: ['b_sanitize=none'])

# The same server as the releases before and after this one, as far as a cluster of both can tell.
kvd_next = executable('kvd_next', '../../server/main.c', 'release_next.c', include_directories: root_inc, dependencies: server_dep,
  install: false)
kvd_before = executable('kvd_before', '../../server/main.c', 'release_before.c', include_directories: root_inc, dependencies: server_dep,
  install: false)

# What the example is built with; the last arguments are what `meson install` needs built.
example_flags = get_option('b_sanitize') == 'none' ? '' : '-fsanitize=' + get_option('b_sanitize')
example_args = [meson.project_source_root(), meson.project_build_root(), cc.cmd_array()[-1], example_flags,
  kvctl, client_shared]

cluster_tests = {
  'adoption': [kvd_before],
  'bad_input': [],
  'buckets': [],
  'catalog': [kvctl],
  'chaos': [],
  'clock_jump': [],
  'deletes': [],
  'disk': [],
  'drain': [],
  'example': example_args,
  'failover': [],
  'fork': [],
  'full_disk': [],
  'group_commit': [],
  'hot_key': [],
  'identity': [],
  'increments': [],
  'kept': [],
  'membership': [],
  'mget': [],
  'move_crash': [],
  'notify': [],
  'outcome': [],
  'overload': [],
  'partition': [],
  'pause': [],
  'pipeline': [],
  'redis': [],
  'repair': [],
  'saved_id': [],
  'shards': [],
  'slow_link': [],
  'tls': [],
  'transfers': [],
  'update': [],
  'upgrade': [kvd_before, kvd_next],
  'verify': [kvctl],
  'watch': [],
  'wrong_clock': [],
}
# What the build for the thread sanitizer runs of them.
cluster_threads = ['chaos', 'drain', 'group_commit', 'shards', 'slow_link', 'tls', 'watch']
# Those that take longest.
cluster_long = ['chaos', 'deletes', 'membership', 'move_crash', 'repair']
# Those that scripts/test leaves to its phase slow.
cluster_slow = cluster_long + ['clock_jump', 'disk', 'full_disk', 'increments', 'kept', 'partition', 'pause', 'redis',
  'shards', 'transfers', 'upgrade', 'verify', 'wrong_clock']
foreach name, args : cluster_tests
  suite = ['cluster']
  if name in cluster_slow
    suite += 'slow'
  endif
  if name in cluster_threads
    suite += 'threads'
  endif
  if name == 'verify' and get_option('mutants')
    suite += 'mutants' # where bugs can be switched on, kvctl verify has to notice some
  endif
  sources = files('test_' + name + '.c') + (name == 'transfers' ? files('../../cli/verify/verify_transfers.c') : [])
  kv_tests += {'name': 'cluster_' + name, 'suite': suite, 'sources': sources,
    'deps': [cluster_dep, cmocka_dep, jansson_dep] + (name == 'redis' ? [hiredis_dep] : []), 'args': [kvd, kvd_preload, args], 'timeout': 180,
    'priority': name in cluster_long ? 1 : 0}
endforeach
subdir('marks')
subdir('scripts')
subdir('regions')
