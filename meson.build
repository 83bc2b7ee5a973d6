# SPDX-License-Identifier: Apache-2.0
project('kvd', 'c',
  version: '0.11.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: ['warning_level=2', 'buildtype=debugoptimized', 'b_ndebug=false', 'b_pie=true'])

cc = meson.get_compiler('c')
# clang is for libFuzzer and ARM64.
if not cc.version().version_compare(cc.get_id() == 'clang' ? '>=22' : '>=16')
  error('kvd needs GCC 16, but CC is @0@ @1@. Set CC to it, or run scripts/build, which gets it.'.format(cc.get_id(), cc.version()))
endif
add_project_arguments('-std=gnu23', language: 'c') # which the option c_std of Meson 1.0 does not know
add_project_arguments(
  '-Wshadow', '-Wconversion', '-Wno-sign-conversion', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wvla',
  '-Wimplicit-fallthrough', '-Wpointer-arith', '-Wwrite-strings', '-Wno-unused-parameter', '-Wformat=2',
  '-fstack-protector-strong', '-fvisibility=hidden', language: 'c')
if cc.get_id() == 'gcc'
  add_project_arguments('-Wlogical-op', '-Wflex-array-member-not-at-end', language: 'c')
  # An initializer of one member of a union zeroes the rest.
  add_project_arguments('-fzero-init-padding-bits=unions', language: 'c')
endif
# Within this tree, no status may be dropped without a cast to void. Programs that use the library are not held to that.
add_project_arguments('-DKV_STATUS_ATTRIBUTES=[[nodiscard]]', language: 'c')
# Calls into libraries without a detour, and structures copied by memcpy, not by `rep movs` (docs/internals/performance.md).
add_project_arguments(cc.get_supported_arguments('-fno-plt', '-mstringop-strategy=libcall'), language: 'c')
add_project_arguments('-D_GNU_SOURCE', '-DKVD_VERSION="@0@"'.format(meson.project_version()), language: 'c')
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none'
  add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=3', language: 'c')
endif
# scripts/train. Code that the simulator does not run is optimized as without a profile, not for size.
if get_option('b_pgo') == 'use'
  add_project_arguments('-fprofile-partial-training', '-Wno-missing-profile', language: 'c')
endif
if get_option('verify_asserts')
  add_project_arguments('-DKV_VERIFY', language: 'c')
endif
if get_option('mutants')
  add_project_arguments('-DKV_MUTANTS', language: 'c')
endif

if get_option('fuzz')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

# A subproject builds only libkvclient unless it is asked for the server. The tests need the server.
with_server = get_option('server') == 'auto' ? not meson.is_subproject() : get_option('server') == 'true'
with_kvctl = with_server or not meson.is_subproject()
with_tests = with_server and get_option('tests')

root_inc = include_directories('.', 'common')
threads_dep = dependency('threads')
math_dep = cc.find_library('m', required: false)
openssl_dep = dependency('openssl', version: '>=3.0')
xxhash_dep = dependency('libxxhash')
protobuf_c_dep = dependency('libprotobuf-c', version: '>=1.4.1')
event_dep = dependency('libevent_core', version: '>=2.1.12')
if with_kvctl
  yaml_dep = dependency('yaml-0.1')
  jansson_dep = dependency('jansson', version: '>=2.14')
  csv_dep = cc.find_library('csv', has_headers: ['csv.h'])
  zlib_dep = dependency('zlib')
  smartcols_dep = dependency('smartcols')
  edit_dep = dependency('libedit')
  hiredis_dep = dependency('hiredis', version: '>=0.14')
  zstd_dep = dependency('libzstd')
  expat_dep = dependency('expat')
  curl_dep = dependency('libcurl', version: '>=7.88')
  dl_dep = dependency('dl')
endif
if with_server
  rocksdb_dep = dependency('rocksdb', version: '>=7.8')
  # What kvd itself is linked with: the archive, where there is one (docs/internals/performance.md).
  rocksdb_inside_dep = cc.find_library('rocksdb', static: true,
    required: get_option('engine_inside').disable_auto_if(get_option('b_sanitize') != 'none'))
  isal_dep = dependency('libisal', required: get_option('isal'))
  with_isal = isal_dep.found() and rocksdb_inside_dep.found()
  if rocksdb_inside_dep.found()
    foreach name : ['bz2', 'lz4', 'snappy', 'stdc++', 'z', 'zstd']
      rocksdb_inside_dep = declare_dependency(dependencies: [rocksdb_inside_dep, cc.find_library(name)])
    endforeach
    rocksdb_inside_dep = declare_dependency(dependencies: [rocksdb_inside_dep, math_dep])
  else
    rocksdb_inside_dep = rocksdb_dep
  endif
  event_http_dep = dependency('libevent_extra', version: '>=2.1.12')
endif
if with_tests
  cmocka_dep = dependency('cmocka')
endif

# Each folder adds its library and a declared dependency of the same name; the order is the architecture.
subdir('common/base')
subdir('common/resp')
subdir('common/collection')
subdir('common/backup')
subdir('common/health')
subdir('common/net')
subdir('common/proto')
subdir('client')
if not with_kvctl
  subdir_done()
endif
subdir('common/verify')
subdir('storage')
if with_server
  subdir('replication')
  subdir('server')
  subdir('packaging')
endif
subdir('cli')
subdir('docs/man')
if not with_tests
  subdir_done()
endif
subdir('bench/compare')
subdir('bench/cost')
subdir('tests')
subdir('tests/progress')
subdir('bench/micro')

# The simulator is shipped as well, unless it can switch bugs on.
kvsim = executable('kvsim', kvsim_sources, include_directories: root_inc, dependencies: kvsim_deps, link_with: sim_lib,
  install: not get_option('mutants'), install_tag: 'simulator')
if get_option('mutants')
  test('mutants', find_program('python3'), suite: 'mutants', protocol: 'tap', timeout: 900, is_parallel: false,
    args: ['-B', files('tests/sim/mutants.py'), kvsim, '--quick', '--seeds', '2000'])
  test('gc_mutants', kv_test_exes['gc'], suite: 'mutants', protocol: 'tap', timeout: 300, args: ['--mutants'])
  test('held_mutants', kv_test_exes['held_writes'], suite: 'mutants', protocol: 'tap', timeout: 300, args: ['--mutants'])
endif
