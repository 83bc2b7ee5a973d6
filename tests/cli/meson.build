# kvctl as if the nodes were on another machine.
kvctl_remote = executable('kvctl_remote', '../../cli/main.c', 'remote.c', include_directories: root_inc, dependencies: cli_dep,
  link_args: '-Wl,--wrap=getpeername', install: false)

# The recipes with their requests renamed, so that the driver can stop at each. Linked with the shared library, they can
# use nothing but its public calls.
recipes_stepped_args = []
foreach call : ['kv_get', 'kv_put', 'kv_del', 'kv_cas', 'kv_get_newer_async', 'kv_txn_commit']
  recipes_stepped_args += '-D@0@=stepped_@0@'.format(call)
endforeach
recipes_stepped = static_library('recipes_stepped', recipes_sources, include_directories: [root_inc, client_inc],
  c_args: [recipes_stepped_args, '-Dkv_update(...)=stepped_kv_update(__VA_ARGS__)'], dependencies: threads_dep)
collection_driver = executable('collection_driver', 'collection_driver.c', include_directories: root_inc,
  dependencies: [client_shared_dep, collection_dep, base_dep, threads_dep], install: false)
recipes_programs = [executable('recipes_driver', 'recipes_driver.c', include_directories: root_inc, link_whole: recipes_stepped,
  dependencies: [client_shared_dep, base_dep, threads_dep], install: false)]
foreach name : ['elect', 'lock', 'once', 'rate', 'saga']
  recipes_programs += executable('example_' + name, '../../docs/examples/' + name + '.c', dependencies: client_shared_dep,
    install: false)
endforeach

# kvctl as people run it: alone, and against real nodes.
cli_tests = {
  'kvctl_doc': [files('doc.py'), kvctl, files('../../docs/reference/commands.md')],
  'kvctl_usage': [files('usage.py'), kvctl, kvd],
  'kvctl_golden': [files('golden.py'), kvctl, kvd, files('golden.txt')],
  'kvctl_messages': [files('messages.py'), kvctl, kvd],
  'kvctl_environment': [files('environment.py'), kvctl, kvd],
  'kvctl_shell': [files('shell.py'), kvctl, kvd],
  'kvctl_scripting': [files('scripting.py'), kvctl, kvd],
  'kvctl_terminal': [files('terminal.py'), kvctl, kvd],
  'kvctl_lock': [files('lock.py'), kvctl, kvd],
  'recipes': [files('recipes.py'), kvctl, kvd, recipes_programs],
  'kvctl_buckets': [files('buckets.py'), kvctl, kvd],
  'kvctl_data': [files('data.py'), kvctl, kvd],
  'kvctl_export': [files('export.py'), kvctl, kvd],
  'kvctl_scan': [files('scan.py'), kvctl, kvd],
  'kvctl_backup_txn': [files('backup_txn.py'), kvctl, kvd],
  'kvctl_restore_state': [files('restore_state.py'), kvctl, kvd],
  'kvctl_restore_shares': [files('restore_shares.py'), kvctl, kvd],
  'kvctl_restore_expired': [files('restore_expired.py'), kvctl, kvd],
  'standby': [files('standby.py'), kvctl, kvd, files('../../proto/opcodes.h')],
  'kvctl_restore': [files('restore.py'), kvctl, kvd],
  'kvctl_archive': [files('archive.py'), kvctl, kvd],
  'kvctl_archive_storage': [files('archive_storage.py'), kvctl, kvd],
  'kvctl_archive_status': [files('archive_status.py'), kvctl, kvd],
  'kvctl_replaced': [files('replaced.py'), kvctl, kvd],
  'kvctl_load': [files('load.py'), kvctl, kvd],
  'access': [files('access.py'), kvctl, kvd, kvctl_remote],
  'access_ids': [files('access_ids.py'), kvctl, kvd],
  'access_peers': [files('access_peers.py'), kvctl, kvd],
  'access_redis': [files('access_redis.py'), kvctl, kvd],
  'access_http': [files('access_http.py'), kvctl, kvd],
  'audit': [files('audit.py'), kvctl, kvd],
  'clients': [files('clients.py'), kvctl, kvd],
  'guards': [files('guards.py'), kvctl, kvd, files('../../proto/opcodes.h')],
  'life_cycle': [files('life_cycle.py'), kvctl, kvd, files('../../proto/opcodes.h')],
  'running_out': [files('running_out.py'), kvctl, kvd],
  'rates': [files('rates.py'), kvctl, kvd],
  'encryption': [files('encryption.py'), kvctl, kvd],
  'disks': [files('disks.py'), kvctl, kvd],
  'power': [files('power.py'), kvctl, kvd],
  'one_read': [files('one_read.py'), kvctl, kvd],
  'revert': [files('revert.py'), kvctl, kvd],
  'kvctl_tls': [files('tls.py'), kvctl, kvd],
  'kvctl_updates': [files('updates.py'), kvctl, kvd],
  'watch': [files('watch.py'), kvctl, kvd, follow_config],
  'event_loop': [files('event_loop.py'), kvctl, kvd, event_loop],
  'service': [files('service.py'), kvctl, kvd, example_service],
  'held_tools': [files('held_tools.py'), kvctl, kvd],
  'shop': [files('shop.py'), kvctl, kvd],
  'wire_retry': [files('wire_retry.py'), kvctl, kvd],
  'txn': [files('txn.py'), kvctl, kvd],
  'distant': [files('distant.py'), kvctl, kvd],
  'readiness': [files('readiness.py'), kvctl, kvd],
  'one_down': [files('one_down.py'), kvctl, kvd],
  'quota': [files('quota.py'), kvctl, kvd],
  'kvctl_load_redis': [files('load_redis.py'), kvctl, kvd],
  'kvctl_follow_redis': [files('follow_redis.py'), kvctl, kvd],
  'stored_kinds': [files('stored_kinds.py'), kvctl, kvd, list_kinds],
  'stalled_readers': [files('stalled_readers.py'), kvctl, kvd],
  'available': [files('available.py'), kvctl, kvd],
  'merging': [files('merging.py'), kvctl, kvd],
  'held_guards': [files('held_guards.py'), kvctl, kvd],
  'slow_link': [files('slow_link.py'), kvctl, kvd],
  'last_node': [files('last_node.py'), kvctl, kvd],
  'large_collections': [files('large_collections.py'), kvctl, kvd, collection_driver],
  'typed': [files('typed.py'), kvctl, kvd],
  'databases': [files('databases.py'), kvctl, kvd],
  'working_memory': [files('working_memory.py'), kvctl, kvd],
  'page_upkeep': [files('page_upkeep.py'), kvctl, kvd],
  'lost_pages': [files('lost_pages.py'), kvctl, kvd],
  'kvctl_trace': [files('trace.py'), kvctl, kvd],
  'idle': [files('idle.py'), kvctl, kvd],
  'insight': [files('insight.py'), kvctl, kvd, meson.project_source_root()],
  'kvctl_shape': [files('shape.py'), kvctl, kvd],
  'kvctl_zones': [files('zones.py'), kvctl, kvd],
  'kvctl_members': [files('members.py'), kvctl, kvd],
  'kvctl_plans': [files('plans.py'), kvctl, kvd],
}
# Those whose stories take other paths through kvctl than each other, for builds with sanitizers.
cli_sanitized = ['life_cycle', 'redis_blocking', 'redis_large', 'redis_port', 'redis_scripts', 'redis_collections', 'redis_channels', 'kvctl_shell', 'kvctl_usage']
# Those that scripts/test leaves to its phase slow.
cli_slow = ['slow_link', 'service', 'stalled_readers', 'stored_kinds', 'held_tools', 'kvctl_zones', 'databases', 'recipes', 'kvctl_restore', 'kvctl_restore_state', 'kvctl_backup_txn', 'redis_clients', 'txn', 'disks', 'power', 'one_read', 'idle', 'insight', 'kvctl_export',
  'kvctl_members', 'kvctl_plans', 'kvctl_trace', 'redis_deletions', 'redis_info', 'distant', 'readiness', 'redis_stranded', 'available', 'merging', 'last_node', 'shop', 'lost_pages']
# With a sanitizer and beside other tests, they or their longest scripts reach the time limit.
cli_alone = get_option('b_sanitize') == 'none' ? [] : ['life_cycle', 'redis_large', 'redis_scripts']
cli_tests += redis_tests
foreach name, args : cli_tests
  suite = ['cli'] + (name in cli_sanitized ? ['sanitized'] : []) + (name in cli_slow ? ['slow'] : [])
  test(name, find_program('/usr/bin/python3'), args: args, suite: suite, protocol: 'tap', timeout: 400,
    is_parallel: name not in cli_alone,
    depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1'})
endforeach

# What does not need a second run under the sanitizers.
test('kvctl_look', find_program('/usr/bin/python3'), priority: 1, args: [files('look.py'), kvctl, kvd, plant_record], suite: 'insight',
  protocol: 'tap', timeout: 300, depends: [kvctl, kvd, plant_record], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('running', find_program('/usr/bin/python3'), args: [files('running.py'), kvctl, kvd, kvd_preload], suite: ['insight', 'slow'],
  protocol: 'tap', timeout: 400, depends: [kvctl, kvd, kvd_preload], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('mistakes', find_program('/usr/bin/python3'), args: [files('mistakes.py'), kvctl, kvd, kvd_preload], suite: ['insight', 'slow'],
  protocol: 'tap', timeout: 400, depends: [kvctl, kvd, kvd_preload], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('platforms', find_program('/usr/bin/python3'), args: [files('platforms.py'), kvctl, kvd, meson.project_source_root()],
  suite: 'insight', protocol: 'tap', timeout: 300, depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('kvctl_doctor', find_program('/usr/bin/python3'), args: [files('doctor.py'), kvctl, kvd, kvd_preload], suite: 'insight',
  protocol: 'tap', timeout: 300, depends: [kvctl, kvd, kvd_preload], env: {'PYTHONDONTWRITEBYTECODE': '1'})
# Filling the disks six times takes minutes, so the quick tests follow one way out.
foreach run : [['full_disks_backup', 'cli', 'removing_*'], ['full_disks_ways_out', 'slow', '*']]
  test(run[0], find_program('/usr/bin/python3'), args: [files('full_disks.py'), kvctl, kvd], suite: run[1], protocol: 'tap',
    timeout: 900, priority: 2, depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1', 'KV_TEST_FILTER': run[2]})
endforeach
# It keeps every core busy, so it runs alone, and in one phase only.
test('txn_large', find_program('/usr/bin/python3'), args: [files('txn_large.py'), kvctl, kvd, kvd_third],
  suite: 'slow', protocol: 'tap', timeout: 400, is_parallel: false, priority: -1, depends: [kvctl, kvd, kvd_third],
  env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('kvctl_archive_faults', find_program('/usr/bin/python3'), args: [files('archive_faults.py'), kvctl, kvd],
  suite: 'slow', protocol: 'tap', timeout: 900, priority: 1, depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('kvctl_upgrade', find_program('/usr/bin/python3'), args: [files('upgrade.py'), kvctl, kvd, kvd_next, kvd_first],
  suite: 'insight', protocol: 'tap', timeout: 200, depends: [kvctl, kvd, kvd_next, kvd_first], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('kvctl_backup', find_program('/usr/bin/python3'), priority: 1, args: [files('backup.py'), kvctl, kvd, kvd_before], suite: 'insight',
  protocol: 'tap', timeout: 400, depends: [kvctl, kvd, kvd_before], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('kvctl_tools', find_program('/usr/bin/python3'), args: [files('tools.py'), kvctl, kvd, meson.project_source_root()],
  suite: 'insight', protocol: 'tap', timeout: 300, depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('dashboards', find_program('/usr/bin/python3'), args: [files('dashboards.py'), meson.project_source_root()], suite: 'insight',
  protocol: 'tap', env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('page', find_program('/usr/bin/python3'), priority: 1, args: [files('page.py'), kvctl, kvd], suite: ['insight', 'browser'], protocol: 'tap', timeout: 300,
  depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('bench', find_program('/usr/bin/python3'), args: [files('bench.py'), meson.project_source_root() / 'bench',
  meson.project_build_root()], suite: ['cli', 'slow'], protocol: 'tap', timeout: 120, depends: [kvctl, kvd, counters, rocks_alone],
  env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('kvctl_setup', find_program('/usr/bin/python3'), args: [files('setup.py'), kvctl, kvd], suite: 'insight',
  protocol: 'tap', timeout: 120, depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('initial', find_program('/usr/bin/python3'), args: [files('initial.py'), kvctl, kvd], suite: 'insight',
  protocol: 'tap', timeout: 400, depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1'})
test('kvctl_views', find_program('/usr/bin/python3'), args: [files('views.py'), kvctl, kvd], suite: 'insight',
  protocol: 'tap', timeout: 120, depends: [kvctl, kvd], env: {'PYTHONDONTWRITEBYTECODE': '1'})
