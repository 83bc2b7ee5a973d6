# The simulator over the real core: the same objects that the server links.
#   run/       options, seeds, traces, coverage and shrinking      workload/, txn/, watch/   clients and the operator
#   node/      machines, disks and the network                     checkers/                 what judges a run
#   faults/    what goes wrong, and when                           stories/                  scripted counterexamples
#   regions/   distances, lost regions, and latency in round trips
#   layouts/   regions in the map, local requests, and the procedures that change regions
#   pages/     clients and checks of large collections
#   held/      clients and checks of writes with acks=any
#   founding/  nodes that form and join the cluster by themselves
#   port/      the engine of the Redis port, and its connections
sim_lib = static_library('sim',
  'sim.c', 'sim_end.c',
  'run/arguments.c', 'run/costs.c', 'run/cover.c', 'run/hot.c', 'run/options.c', 'run/options_change.c', 'run/runner.c',
  'run/shrink.c', 'run/trace.c', 'run/workloads.c',
  'node/link.c', 'node/net.c', 'node/node.c', 'node/node_disk.c', 'node/node_life.c', 'node/wire.c',
  'faults/aim.c', 'faults/faults.c', 'faults/faults_disk.c', 'faults/faults_net.c', 'faults/faults_node.c', 'faults/revert.c',
  'workload/admin.c', 'workload/buckets.c', 'workload/catalog.c', 'workload/draw.c', 'workload/mix.c', 'workload/ranges.c',
  'workload/session.c', 'workload/update.c', 'workload/value.c', 'workload/workload.c',
  'port/clients.c', 'port/command.c', 'port/host.c', 'port/plan.c', 'port/record.c', 'port/run.c', 'port/workers.c',
  'pages/clients.c', 'pages/run.c',
  'regions/regions.c',
  'layouts/layout.c', 'layouts/procedures.c',
  'held/judge.c', 'held/run.c',
  'txn/archiver.c', 'txn/clients.c', 'txn/request.c', 'txn/run.c', 'txn/token.c', 'txn/watcher.c',
  'watch/repeats.c',
  'watch/watchers.c',
  'checkers/check_cache.c', 'checkers/check_invariants.c', 'checkers/check_ledger.c', 'checkers/check_marks.c',
  'checkers/check_live.c', 'checkers/check_offers.c',
  'checkers/check_origins.c', 'checkers/check_settled.c', 'checkers/maps.c',
  '../../client/engine/cluster_clock.c', '../../server/shard/dispatch.c',
  include_directories: root_inc, dependencies: [host_dep, verify_dep, resp_engine_dep])
sim_dep = declare_dependency(link_with: sim_lib,
  dependencies: [host_dep, verify_dep, cmocka_dep])

# Built at the top of the build directory, where the other programs' users look for it; see the root file.
kvsim_sources = files('kvsim_main.c')
kvsim_deps = [host_dep, verify_dep]

kv_tests += {'name': 'checkers', 'suite': 'sim', 'sources': files('checkers/test_checkers.c'), 'deps': [sim_dep]}
kv_tests += {'name': 'sim_invariants', 'suite': 'sim', 'sources': files('checkers/test_invariants.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 180}
kv_tests += {'name': 'sim_shrink', 'suite': 'sim', 'sources': files('run/test_shrink.c'), 'deps': [sim_dep]}
kv_tests += {'name': 'sim_costs', 'suite': 'sim', 'sources': files('run/test_costs.c'), 'deps': [sim_dep]}
# Where rules can be broken the stories show what they are for.
kv_tests += {'name': 'stories', 'suite': get_option('mutants') ? 'mutants' : 'sim', 'sources': files('stories/test_stories.c', 'stories/story.c'),
  'deps': [sim_dep], 'timeout': 180}
kv_tests += {'name': 'stories_marks', 'suite': get_option('mutants') ? 'mutants' : 'sim', 'sources': files('stories/test_marks.c', 'stories/story.c'),
  'deps': [sim_dep], 'timeout': 180}
kv_tests += {'name': 'sim_parts', 'suite': 'sim', 'sources': files('test_parts.c'), 'deps': [sim_dep]}
kv_tests += {'name': 'sim', 'suite': ['sim', 'seeds'], 'sources': files('test_sim.c', 'run/batch.c'), 'deps': [sim_dep], 'timeout': 900,
  'priority': 2}
kv_tests += {'name': 'sim_membership', 'suite': ['sim', 'seeds'], 'sources': files('test_sim_membership.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900, 'priority': 3}
kv_tests += {'name': 'sim_large', 'suite': ['sim', 'slow'], 'sources': files('test_sim_large.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 300}
kv_tests += {'name': 'sim_tenure', 'suite': 'slow', 'sources': files('test_sim_tenure.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 300}
kv_tests += {'name': 'sim_hot', 'suite': ['sim', 'seeds'], 'sources': files('test_sim_hot.c', 'run/batch.c'), 'deps': [sim_dep], 'timeout': 900}
kv_tests += {'name': 'sim_chains', 'suite': get_option('mutants') ? 'mutants' : ['sim', 'seeds'],
  'sources': files('test_sim_chains.c', 'run/batch.c'), 'deps': [sim_dep], 'timeout': 900}
kv_tests += {'name': 'sim_revert', 'suite': ['sim', 'seeds'], 'sources': files('test_sim_revert.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900}
foreach name : ['linear', 'version', 'once', 'reads', 'honest', 'kept']
  kv_tests += {'name': 'check_' + name, 'suite': 'sim', 'sources': files('checkers/test_check_' + name + '.c', 'checkers/script.c'),
    'deps': [verify_dep, cmocka_dep]}
endforeach
kv_tests += {'name': 'check_range', 'suite': 'sim', 'sources': files('checkers/test_check_range.c', 'checkers/script.c'),
  'deps': [verify_dep, cmocka_dep]}
kv_tests += {'name': 'check_watch', 'suite': 'sim', 'sources': files('checkers/test_check_watch.c', 'checkers/script.c'),
  'deps': [verify_dep, cmocka_dep]}
kv_tests += {'name': 'check_serial', 'suite': 'sim', 'sources': files('checkers/test_check_serial.c'), 'deps': [verify_dep, cmocka_dep]}
kv_tests += {'name': 'watch_steps', 'suite': get_option('mutants') ? 'mutants' : 'sim', 'sources': files('watch/test_watch.c'),
  'deps': [sim_dep], 'timeout': 180}
kv_tests += {'name': 'sim_watch', 'suite': ['sim', 'seeds'], 'sources': files('watch/test_sim_watch.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900}
kv_tests += {'name': 'sim_txn', 'suite': ['sim', 'seeds'], 'sources': files('txn/test_sim_txn.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900}
kv_tests += {'name': 'sim_groups', 'suite': ['sim', 'seeds'], 'sources': files('port/test_sim_groups.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900}
kv_tests += {'name': 'sim_port', 'suite': ['sim', 'seeds'], 'sources': files('port/test_sim_port.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900}
kv_tests += {'name': 'sim_deletions', 'suite': get_option('mutants') ? 'mutants' : ['sim', 'seeds'],
  'sources': files('port/test_sim_deletions.c', 'run/batch.c'),
  'deps': [sim_dep], 'timeout': 900}
kv_tests += {'name': 'sim_available', 'suite': get_option('mutants') ? 'mutants' : ['sim', 'seeds'],
  'sources': files('port/test_sim_available.c', 'run/batch.c'), 'deps': [sim_dep], 'timeout': 900}
kv_tests += {'name': 'sim_merge', 'suite': get_option('mutants') ? 'mutants' : ['sim', 'seeds'],
  'sources': files('port/test_sim_merge.c', 'run/batch.c'), 'deps': [sim_dep], 'timeout': 900}
kv_tests += {'name': 'sim_stalls', 'suite': 'sim', 'sources': files('port/test_sim_stalls.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900}
kv_tests += {'name': 'sim_return', 'suite': 'sim', 'sources': files('port/test_sim_return.c'), 'deps': [sim_dep]}
kv_tests += {'name': 'sim_session', 'suite': 'sim', 'sources': files('port/test_sim_session.c'), 'deps': [sim_dep]}
kv_tests += {'name': 'sim_pages', 'suite': ['sim', 'seeds'], 'sources': files('pages/test_sim_pages.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900, 'priority': 3}
kv_tests += {'name': 'sim_held', 'suite': ['sim', 'seeds'], 'sources': files('held/test_sim_held.c', 'run/batch.c'), 'deps': [sim_dep],
  'timeout': 900}
kv_tests += {'name': 'sim_redo_log', 'suite': 'sim', 'deps': [sim_dep], 'timeout': 300,
  'sources': files('pages/test_sim_redo_log.c', 'run/batch.c', '../../cli/archive/redo_log.c')}
kv_tests += {'name': 'sim_regions', 'suite': ['sim', 'seeds'], 'deps': [sim_dep], 'timeout': 900,
  'sources': files('regions/test_sim_regions.c', 'regions/stopwatch.c', 'run/batch.c')}
kv_tests += {'name': 'sim_layouts', 'suite': ['sim', 'seeds'], 'deps': [sim_dep], 'timeout': 900,
  'sources': files('layouts/test_sim_layouts.c', 'regions/stopwatch.c', 'run/batch.c')}
kv_tests += {'name': 'sim_founding', 'suite': 'sim', 'deps': [sim_dep], 'timeout': 300,
  'sources': files('founding/test_sim_founding.c', 'run/batch.c')}
kv_tests += {'name': 'sim_backup', 'suite': ['sim', 'seeds'], 'deps': [sim_dep, server_dep], 'timeout': 900,
  'sources': files('test_sim_backup.c', 'run/batch.c')}
