# SPDX-License-Identifier: Apache-2.0
script_directory = get_option('libexecdir') / 'kvd'
script_shared_sources = files('script_message.c', 'script_source.c')
md_dep = dependency('libmd')
script_sources = files('script_pool.c', 'script_process.c', 'script_run.c', 'script_worker.c') + script_shared_sources

# The program kvd-script. It compiles its own copy of the few files that it needs of base/, without sanitizers.
script_confine_sources = files('helper/confine.c')
script_helper_sources = script_confine_sources + script_shared_sources + files(
  '../../base/buf.c',
  '../../base/decimal.c',
  '../../base/fd.c',
  '../../base/panic.c',
  'helper/channel.c',
  'helper/convert.c',
  'helper/lib_cmsgpack.c',
  'helper/lib_redis.c',
  'helper/lib_struct.c',
  'helper/main.c',
  'helper/run.c',
  'helper/sandbox.c',
)
script_helper_deps = [dependency('lua5.1'), dependency('lua5.1-cjson'), dependency('lua5.1-bitop'), md_dep, math_dep]
# A sanitizer's runtime needs system calls and address space that a confined process does not get.
script_unsanitized = ['-fno-sanitize=all']
