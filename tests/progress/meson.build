# SPDX-License-Identifier: Apache-2.0
# What check.py needs besides kvd and the library. The first includes a header of valgrind.
simulated = shared_module('simulated', 'sockets.c', '../../bench/cost/preload.c', '../../bench/cost/turns.c', name_prefix: '',
  dependencies: [base_dep, dl_dep], build_by_default: false)
progress_caller = executable('progress_caller', 'caller/bystanders.c', 'caller/collections.c', 'caller/conditions.c',
  'caller/keys.c', 'caller/main.c', 'caller/recipes.c', 'caller/redis_port.c', 'caller/registers.c',
  'caller/transactions.c', 'setup.c', include_directories: root_inc,
  dependencies: [get_option('mutants') ? client_dep : client_shared_dep, event_dep, hiredis_dep, verify_dep],
  build_by_default: false)
executable('progress_program', 'program.c', 'setup.c', include_directories: root_inc,
  dependencies: [client_shared_dep, base_dep, threads_dep], build_by_default: false)

if get_option('mutants')
  test('progress_mutants', python, suite: 'mutants', protocol: 'tap', timeout: 300,
    args: ['-B', files('check.py'), meson.project_build_root(), 'minority_transfers', '--mutant', 'txnanywhere'],
    depends: [kvd, simulated, progress_caller])
endif
