#The model checker of the register protocol.It shares no code with kvd, and is too slow without optimization.
add_languages('cpp', native: false)
model_args = ['-std=c++23'] # which the option cpp_std of Meson 1.0 does not know
model_link_args = ['-static-libstdc++'] # the system's may be older than the compiler
model_options = ['optimization=2', 'b_sanitize=none', 'b_coverage=false']
kvmodel = executable('kvmodel',
  files('combine.cc', 'coordinator.cc', 'decide.cc', 'faults.cc', 'gc.cc', 'invoke.cc', 'main.cc', 'membership.cc',
    'region.cc', 'replica.cc', 'rescue.cc', 'search.cc', 'spec.cc', 'state.cc', 'step.cc'),
  include_directories: root_inc, dependencies: xxhash_dep, install: false,
  cpp_args: model_args, link_args: model_link_args, override_options: model_options)

foreach name : ['short', 'short_mutants', 'short_combine', 'short_combine_mutants', 'short_regions', 'short_regions_mutants']
  test('model_' + name, python, args: ['-B', files('run.py'), kvmodel, files('scenarios' / name + '.txt')],
    suite: 'model', protocol: 'tap', timeout: 180)
endforeach

foreach name : ['even', 'faults', 'gc', 'kept', 'members', 'mutants', 'regions', 'retry', 'walks']
  test('model_' + name, python, args: ['-B', files('run.py'), kvmodel, files('scenarios' / name + '.txt')],
    suite: 'model_long', protocol: 'tap', timeout: 7200)
endforeach

#Transactions, as a layer above an atomic register.
foreach model : ['txn', 'link', 'chain', 'mark', 'base', 'pages', 'batch', 'offer', 'held', 'derived', 'foreign', 'merge', 'deletions', 'locks']
  exe = executable('kvmodel_' + model, files(model + '.cc'), include_directories: root_inc, install: false,
    cpp_args: model_args, link_args: model_link_args, override_options: model_options)
  foreach name : [model, model + '_mutants']
    test('model_' + name, python, args: ['-B', files('run.py'), exe, files('scenarios' / name + '.txt')],
      suite: 'model', protocol: 'tap', timeout: 180)
  endforeach
  if model == 'locks'
    test('model_locks_long', python, args: ['-B', files('run.py'), exe, files('scenarios/locks_long.txt')],
      suite: 'model_long', protocol: 'tap', timeout: 7200)
  endif
endforeach
