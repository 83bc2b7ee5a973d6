# Manual pages. kvctl's come from its table of commands; kvd.yaml(5) and those of section 3 from the documents that are tested.
scdoc = find_program('scdoc', required: false, native: true)
# A build with sanitizers is not for installing.
can_run_kvctl = meson.can_run_host_binaries() and get_option('b_sanitize') == 'none'
man_pages = []
man_kvctl = can_run_kvctl ? ['kvctl', 'kvctl-data', 'kvctl-cluster', 'kvctl-bucket', 'kvctl-user',
  'kvctl-dev', 'kvctl-tool'] : []

if scdoc.found()
  man_sources = {}
  man_derived = {}
  foreach name : ['client', 'update', 'catalog', 'recipes', 'watch', 'txn', 'types', 'archive', 'admin']
    man_derived += {'kv_' + name + '.3': ['header', '../../client/include/kv/' + name + '.h']}
    functions = run_command(find_program('/usr/bin/python3'), '-B', files('functions.py', '../../client/include/kv/' + name + '.h'), check: true)
    foreach function : functions.stdout().split()
      if function != 'kv_' + name
        install_symlink(function + '.3', pointing_to: 'kv_' + name + '.3', install_dir: get_option('mandir') / 'man3')
      endif
    endforeach
  endforeach
  if with_server
    man_sources += {'kvd.8': files('kvd.8.scd')}
    man_derived += {'kvd.yaml.5': ['config', '../reference/configuration.md']}
  endif
  foreach page : man_kvctl
    man_sources += {page + '.1': custom_target(page + '.1.scd', output: page + '.1.scd', command: [kvctl, 'man', page],
      capture: true)}
  endforeach
  foreach page, source : man_derived
    man_sources += {page: custom_target(page + '.scd', output: page + '.scd', input: [files('scdoc.py'), files(source[1])],
      command: [find_program('/usr/bin/python3'), '-B', '@INPUT0@', source[0], '@INPUT1@'], capture: true)}
  endforeach
  foreach page, source : man_sources
    man_pages += custom_target(page, input: source, output: page, command: scdoc, feed: true, capture: true, install: true,
      install_dir: get_option('mandir') / 'man' + page.substring(-1))
  endforeach
endif

# Where each shell looks. zsh has no place of its own for packages under another prefix than /usr.
zsh_place = get_option('prefix') == '/usr' ? 'vendor-completions' : 'site-functions'
if can_run_kvctl
  foreach shell, place : {
    'bash': ['kvctl.bash', 'bash-completion/completions'],
    'zsh': ['_kvctl', 'zsh' / zsh_place],
    'fish': ['kvctl.fish', 'fish/vendor_completions.d'],
  }
    custom_target('completion-' + shell, output: place[0], command: [kvctl, 'completion', shell], capture: true, install: true,
      install_dir: get_option('datadir') / place[1])
  endforeach
endif
