# SPDX-License-Identifier: Apache-2.0
# Programs that use the C library or the wire protocol, and the manual's examples.

# The recipes with their requests renamed, so that the driver can stop at each. Linked with the shared library, they can
# use nothing but its public calls.
recipes_stepped_args = []
foreach call : ['kv_get', 'kv_put', 'kv_del', 'kv_cas', 'kv_get_newer_async', 'kv_txn_commit']
  recipes_stepped_args += '-D@0@=stepped_@0@'.format(call)
endforeach
recipes_stepped = static_library('recipes_stepped', recipes_sources, include_directories: [root_inc, client_inc],
  c_args: [recipes_stepped_args, '-Dkv_update(...)=stepped_kv_update(__VA_ARGS__)'], dependencies: threads_dep)
recipes_programs = [executable('recipes_driver', 'recipes_driver.c', include_directories: root_inc, link_whole: recipes_stepped,
  dependencies: [client_shared_dep, base_dep, threads_dep], install: false)]
foreach name : ['elect', 'lock', 'once', 'rate', 'saga']
  recipes_programs += executable('example_' + name, '../../docs/examples/' + name + '.c', dependencies: client_shared_dep,
    c_args: as_a_user, install: false)
endforeach

levels_driver = executable('levels_driver', 'levels_driver.c', dependencies: client_shared_dep, install: false)

python_tests += {
  'default_level': {'args': [files('default_level.py'), kvctl, kvd, levels_driver]},
  'event_loop': {'args': [files('event_loop.py'), kvctl, kvd, event_loop]},
  'levels': {'args': [files('levels.py'), kvctl, kvd, levels_driver, files('../../docs/reference/levels.md')],
    'is_parallel': false, 'priority': -1}, # its five clusters take each other for dead beside other work
  'recipes': {'args': [files('recipes.py'), kvctl, kvd, recipes_programs], 'suite': ['cli', 'slow']},
  'local_quorums': {'args': [files('local_quorums.py'), kvctl, kvd, levels_driver]},
  'replies': {'args': [files('replies.py'), kvctl, kvd]},
  'service': {'args': [files('service.py'), kvctl, kvd, example_service], 'suite': ['cli', 'slow']},
  'session_crash': {'args': [files('session_crash.py'), kvctl, kvd, levels_driver]},
  'recipes_outage': {'args': [files('recipes_outage.py'), kvctl, kvd, recipes_programs[0]], 'suite': ['cli', 'slow']},
  'wire_retry': {'args': [files('wire_retry.py'), kvctl, kvd]},
}
