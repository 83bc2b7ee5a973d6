# The public headers as they will be installed: kv/client.h, kv/admin.h, kv/catalog.h and kv/status.h.
subdir('include/kv')
client_inc = include_directories('include')

client_sources = []
# Lowest first; tests/lint/layers.py says which may use which.
subdir('model')
subdir('link')
subdir('engine')
subdir('api')
subdir('recipes')
client_sources += recipes_sources

# Static, for kvctl and the tests, which look inside.
client_lib = static_library('kvclient_static', client_sources,
  include_directories: [root_inc, client_inc], dependencies: [collection_dep, net_dep, proto_dep, event_dep, threads_dep], pic: true)
client_dep = declare_dependency(link_with: client_lib, include_directories: client_inc,
  dependencies: [collection_dep, net_dep, proto_dep, event_dep, threads_dep])

# Shared, for everyone else: exports kv_* and nothing more.
client_static_only = get_option('default_library') == 'static'
client_map = meson.current_source_dir() / 'libkvclient.map'
client_shared = shared_library('kvclient', link_whole: client_lib, soversion: '1', version: '1.0.0',
  include_directories: client_inc, # for kvclient-uninstalled.pc
  dependencies: [collection_dep, net_dep, proto_dep, event_dep, threads_dep],
  link_args: ['-Wl,--version-script=' + client_map, '-Wl,-z,nodelete'],
  link_depends: 'libkvclient.map', install: not client_static_only, build_by_default: not client_static_only)
client_shared_dep = declare_dependency(link_with: client_shared, include_directories: client_inc)

if get_option('default_library') != 'shared'
  client_lto_args = get_option('b_lto') ? ['-flto', '-fPIC'] : []
  client_lto_args += get_option('b_lto') and cc.get_id() == 'gcc' ? ['-flinker-output=nolto-rel'] : []
  client_archive = custom_target('kvclient_archive', output: 'libkvclient.a', install: true, install_dir: get_option('libdir'),
    command: [find_program('make_static.sh'), '@OUTPUT@', find_program('objcopy'), find_program('ar'), cc.cmd_array(),
      get_option('c_args'), client_lto_args, '-Wl,--whole-archive', client_lib, '-Wl,--no-whole-archive',
      collection_lib, resp_lib, net_lib, proto_lib, proto_gen_lib, base_lib])
endif

client_pc = {'filebase': 'kvclient', 'name': 'kvclient', 'description': 'Client library of kvd, a replicated key-value store'}
if client_static_only
  client_needs = [openssl_dep, protobuf_c_dep, event_dep, xxhash_dep, threads_dep, math_dep]
  import('pkgconfig').generate(libraries: ['-L${libdir}', '-lkvclient', client_needs], kwargs: client_pc)
  meson.override_dependency('kvclient',
    declare_dependency(link_with: client_archive, include_directories: client_inc, dependencies: client_needs))
else
  import('pkgconfig').generate(client_shared, libraries_private: ['-lssl', '-lcrypto', '-lprotobuf-c', '-levent_core', '-lxxhash', '-lm'],
    kwargs: client_pc)
  meson.override_dependency('kvclient', client_shared_dep)
endif

# find_package(kvclient). Written from templates, so that building kvd does not need CMake.
client_cmake_dir = get_option('libdir') / 'cmake/kvclient'
client_cmake = {
  'version': meson.project_version(),
  'kind': client_static_only ? 'STATIC' : 'SHARED',
  'file': client_static_only ? 'libkvclient.a' : 'libkvclient.so',
  'needs': client_static_only ? 'ssl;crypto;protobuf-c;event_core;xxhash;pthread;m' : '',
  'pointer_size': cc.sizeof('void *'),
  'cmakedir': get_option('prefix') / client_cmake_dir,
  'includedir': get_option('prefix') / get_option('includedir'),
}
foreach name : ['kvclient-config.cmake', 'kvclient-config-version.cmake']
  configure_file(input: name + '.in', output: name, configuration: client_cmake, format: 'cmake@',
    install: true, install_dir: client_cmake_dir)
endforeach

# The programs of docs/guide/client-api.md and docs/guide/watch.md, built as a user builds them.
if with_tests
  as_a_user = '-UKV_STATUS_ATTRIBUTES'
  client_hello = executable('hello', '../docs/examples/hello.c', dependencies: client_shared_dep,
    c_args: as_a_user, install: false)
  event_loop = executable('event_loop', '../docs/examples/event_loop.c', dependencies: [client_shared_dep, event_dep],
    c_args: as_a_user, install: false)
  example_service = executable('service', '../docs/examples/service.c', dependencies: [client_shared_dep, event_dep, event_http_dep],
    c_args: as_a_user, install: false)
  follow_config = executable('follow_config', '../docs/examples/follow_config.c', dependencies: client_shared_dep,
    c_args: as_a_user, install: false)
endif
