# The simulator over the real core: the same objects that the server links.
sim_lib = static_library('sim',
  'admin.c', 'aim.c', 'arguments.c', 'buckets.c', 'catalog.c', 'check_cache.c', 'check_ledger.c', 'check_settled.c', 'costs.c', 'cover.c', 'disk.c', 'draw.c', 'faults.c',
  'faults_disk.c', 'faults_net.c', 'faults_node.c', 'hot.c', 'link.c', 'maps.c', 'mix.c', 'net.c', 'node.c',
  'txn/clients.c', 'txn/request.c', 'txn/run.c', 'txn/token.c', 'txn/watcher.c',
  'node_disk.c', 'node_life.c', 'options.c', 'options_change.c', 'ranges.c', 'runner.c', 'session.c', 'shrink.c', 'sim.c', 'sim_end.c',
  'trace.c', 'update.c', 'value.c', 'watch/watchers.c', 'wire.c', 'workload.c', '../../client/engine/cluster_clock.c', '../../server/shard/dispatch.c',
  include_directories: root_inc, dependencies: [base_dep, proto_dep, replication_dep, storage_dep, verify_dep])
sim_dep = declare_dependency(link_with: sim_lib,
  dependencies: [base_dep, proto_dep, replication_dep, storage_dep, verify_dep, cmocka_dep])

# Built at the top of the build directory, where the other programs' users look for it; see the root file.
kvsim_sources = files('kvsim_main.c')
kvsim_deps = [base_dep, proto_dep, replication_dep, storage_dep, verify_dep]

kv_tests += {'name': 'checkers', 'suite': 'sim', 'sources': files('test_checkers.c'), 'deps': [sim_dep]}
kv_tests += {'name': 'sim_shrink', 'suite': 'sim', 'sources': files('test_shrink.c'), 'deps': [sim_dep]}
kv_tests += {'name': 'sim_costs', 'suite': 'sim', 'sources': files('test_costs.c'), 'deps': [sim_dep]}
# Where rules can be broken the stories show what they are for.
kv_tests += {'name': 'stories', 'suite': get_option('mutants') ? 'mutants' : 'sim', 'sources': files('test_stories.c', 'story.c'),
  'deps': [sim_dep], 'timeout': 180}
kv_tests += {'name': 'sim_parts', 'suite': 'sim', 'sources': files('test_parts.c'), 'deps': [sim_dep]}
kv_tests += {'name': 'sim', 'suite': ['sim', 'seeds'], 'sources': files('test_sim.c', 'batch.c'), 'deps': [sim_dep], 'timeout': 900,
  'priority': 2}
kv_tests += {'name': 'sim_membership', 'suite': ['sim', 'seeds'], 'sources': files('test_sim_membership.c', 'batch.c'), 'deps': [sim_dep],
  'timeout': 900, 'priority': 3}
kv_tests += {'name': 'sim_large', 'suite': ['sim', 'slow'], 'sources': files('test_sim_large.c', 'batch.c'), 'deps': [sim_dep],
  'timeout': 300}
kv_tests += {'name': 'sim_hot', 'suite': ['sim', 'seeds'], 'sources': files('test_sim_hot.c', 'batch.c'), 'deps': [sim_dep], 'timeout': 900}
foreach name : ['linear', 'version', 'once', 'reads', 'honest', 'kept']
  kv_tests += {'name': 'check_' + name, 'suite': 'sim', 'sources': files('test_check_' + name + '.c', 'script.c'),
    'deps': [verify_dep, cmocka_dep]}
endforeach
kv_tests += {'name': 'check_range', 'suite': 'sim', 'sources': files('checkers/test_check_range.c', 'script.c'),
  'deps': [verify_dep, cmocka_dep]}
kv_tests += {'name': 'check_watch', 'suite': 'sim', 'sources': files('checkers/test_check_watch.c', 'script.c'),
  'deps': [verify_dep, cmocka_dep]}
kv_tests += {'name': 'check_serial', 'suite': 'sim', 'sources': files('checkers/test_check_serial.c'), 'deps': [verify_dep, cmocka_dep]}
kv_tests += {'name': 'watch_steps', 'suite': get_option('mutants') ? 'mutants' : 'sim', 'sources': files('watch/test_watch.c'),
  'deps': [sim_dep], 'timeout': 180}
kv_tests += {'name': 'sim_watch', 'suite': ['sim', 'seeds'], 'sources': files('watch/test_sim_watch.c', 'batch.c'), 'deps': [sim_dep],
  'timeout': 900}
kv_tests += {'name': 'sim_txn', 'suite': ['sim', 'seeds'], 'sources': files('txn/test_sim_txn.c', 'batch.c'), 'deps': [sim_dep],
  'timeout': 900}
