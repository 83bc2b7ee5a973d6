# Each suite appends {name, suite, sources, deps}; one loop below builds and registers all of them. With a priority above 0 a
# test begins before others: the long ones, so that none is left over at the end when nothing runs beside it.
kv_tests = []
# With -Dfuzz=true (clang) each fuzz target appends {name, exe}: the libFuzzer program beside the test of the same name.
kv_fuzzers = []
kv_test_exes = {}
# What CI has time for besides the quick tests: a few of suite slow, and with sanitizers a few of the simulator's and of real clusters.
suites_in_ci = {}
foreach name : ['cluster_chaos', 'cluster_move_crash', 'cluster_upgrade', 'last_node', 'power', 'txn']
  suites_in_ci += {name: 'long'}
endforeach
foreach name : ['cluster_bad_input', 'cluster_failover', 'cluster_overload', 'cluster_pipeline', 'sim', 'sim_held', 'sim_port', 'sim_txn']
  suites_in_ci += {name: 'sanitized'}
endforeach
# These take minutes under a sanitizer, so there they are left to the phase soak.
foreach name : ['codec_wire', 'coll_tree', 'damage', 'exchange', 'leaving', 'merge_histories', 'placement', 'savings']
  suites_in_ci += {name: 'heavy'}
endforeach
host_lib = static_library('host', 'support/host.c', 'support/live_rows.c', 'support/upkeep.c',
  '../server/disk/diskkey.c', '../server/disk/tree_store.c', '../server/disk/unfinished_replay.c', '../server/disk/lock_replay.c',
  include_directories: root_inc,
  dependencies: [proto_dep, replication_dep, storage_dep])
host_dep = declare_dependency(link_with: host_lib, dependencies: [proto_dep, replication_dep, storage_dep, storage_packed_dep])
subdir('unit')
subdir('storage')
subdir('sim')
subdir('cluster')

# Python tests of real nodes, by subject. An entry has 'args', and may override the defaults in the loop below.
# Suites: scripts/test leaves 'slow' to the phase of that name, and repeats 'sanitized' in builds with sanitizers.
python_tests = {}
# With a sanitizer and beside other tests, some tests or their longest scripts would reach the time limit.
parallel_unless_sanitized = get_option('b_sanitize') == 'none'
subdir('access')
subdir('availability')
subdir('backup')
subdir('cli')
subdir('client')
subdir('collections')
subdir('disks')
subdir('keyspace')
subdir('operations')
subdir('redis')
subdir('stored')
system_python = find_program('/usr/bin/python3')
foreach name, t : python_tests
  test(name, system_python, args: t['args'], suite: [t.get('suite', 'cli'), suites_in_ci.get(name, [])], protocol: 'tap',
    timeout: t.get('timeout', 400), priority: t.get('priority', 0), is_parallel: t.get('is_parallel', true),
    depends: t.get('depends', []), env: {'PYTHONDONTWRITEBYTECODE': '1'} + t.get('env', {}))
endforeach

subdir('docs')
subdir('embed')
subdir('fuzz')
subdir('lint')
subdir('model')
if meson.is_cross_build()
  subdir('arm64')
endif

# Tests make and drop whole nodes all the time: the C library keeps their memory instead of giving each back to the system.
kv_test_env = {'CMOCKA_MESSAGE_OUTPUT': 'TAP', 'MALLOC_TRIM_THRESHOLD_': '268435456'}
foreach t : kv_tests
  exe = executable('test_' + t['name'], t['sources'], include_directories: root_inc, dependencies: t['deps'],
    link_args: t.get('link_args', []), install: false)
  kv_test_exes += {t['name']: exe}
  test(t['name'], exe, suite: [t['suite'], suites_in_ci.get(t['name'], [])], protocol: 'tap', timeout: t.get('timeout', 60),
    args: t.get('args', []), priority: t.get('priority', 0), env: kv_test_env)
endforeach

# A sanitizer's runtime needs system calls that the unit forbids.
if get_option('b_sanitize') == 'none'
  test('script_under_unit', python, suite: 'slow', protocol: 'tap', timeout: 120,
    args: ['-B', files('unit/server/script/under_unit.py', '../packaging/systemd/kvd.service.in'), kv_test_exes['script'],
      kvd_script, script_probe])
endif

# Seeded bugs that a unit test must notice: in the simulator they need more luck than a test has time for.
if get_option('mutants')
  unit_mutants = {
    'acceptor': 'pushstrong,prepver,wbsuper',
    'batch_read': 'batchone,batchonce,batchskip,batchweak,batchlocked,batchdirty,batchexpired,batchcold,batchgap,batchunconfirmed',
    'large_values': 'lockdeclined',
    'locks': 'lockvolatile,lockyields,lockunseen,lockunscanned,recordearly',
    'prepare': 'nohedge',
    'core_steps': 'readahead',
    'core_strong': 'noprom,nover,super,nohist,nolin,casfail,failshort,yblind,yfail,deadmixed',
    'exchange': 'treeunready,treeahead,exchangeold',
    'fate': 'twoout,lincount',
    'joint': 'noweak,nocount,noepoch,nojoint,nofloor,phasemix,pushepoch',
    'leaving': 'dropearly',
    'move': 'noxfer,nosession,earlysource,onesource,nodrop',
    'combine': 'combinelow,searchgap',
    'rescue': 'norescue,noguard,anyack,goneorigin,aheadlow',
    'origins': 'oldlock,oldballot',
    'offer': 'digestbuild,digestweak,digestfence,digeststored,digestunkeyed,offerlate,offerdirty,offerraw,offerunchecked,offerwaits,offerclock',
    'tree': 'treehalf,treetwice,treemarked',
    'update': 'ylow',
  }
  unit_mutant_args = []
  unit_mutant_tests = []
  foreach name, mutants : unit_mutants
    unit_mutant_args += [kv_test_exes[name].full_path() + '=' + mutants]
    unit_mutant_tests += kv_test_exes[name]
  endforeach
  test('unit_mutants', python, args: ['-B', files('unit/mutants.py'), unit_mutant_args], suite: 'mutants', protocol: 'tap',
    timeout: 300, depends: unit_mutant_tests)
endif

foreach t : kv_fuzzers
  test(t['name'] + '_run', find_program('fuzz/run'), args: [kv_test_exes[t['name']], t['exe'], '5'], suite: 'fuzz')
endforeach
