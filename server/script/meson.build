# SPDX-License-Identifier: Apache-2.0
script_directory = get_option('libexecdir') / 'kvd'
script_shared_sources = files('script_message.c', 'script_source.c')
md_dep = dependency('libmd')
script_sources = files('script_pool.c', 'script_process.c', 'script_run.c', 'script_worker.c') + script_shared_sources

# The program kvd-script. It compiles its own copy of the few files that it needs of base/, without sanitizers.
script_confine_sources = files('helper/confine.c')
script_helper_sources = script_confine_sources + script_shared_sources + files(
  '../../common/base/buf.c',
  '../../common/base/decimal.c',
  '../../common/base/fd.c',
  '../../common/base/panic.c',
  'helper/channel.c',
  'helper/convert.c',
  'helper/lib_cmsgpack.c',
  'helper/lib_redis.c',
  'helper/lib_struct.c',
  'helper/main.c',
  'helper/run.c',
  'helper/sandbox.c',
)
if get_option('scripts')
  no_lua = 'scripts need @0@; install it, or build without them: -Dscripts=false -Dtests=false'
  lua_dep = dependency('lua5.1', 'lua-5.1', 'lua51', required: false)
  assert(lua_dep.found(), no_lua.format('Lua 5.1'))
  script_helper_deps = [lua_dep, md_dep, math_dep]
  # Only Debian has the modules as libraries. Elsewhere the module's own file is linked, by its path.
  foreach name, file : {'cjson': 'cjson.so', 'bitop': 'bit.so'}
    module_dep = dependency('lua5.1-' + name, required: false)
    foreach folder : [lua_dep.get_variable(pkgconfig: 'INSTALL_CMOD', default_value: '/'), '/usr/lib64/lua/5.1', '/usr/lib/lua/5.1']
      if not module_dep.found() and import('fs').exists(folder / file)
        module_dep = declare_dependency(link_args: folder / file)
      endif
    endforeach
    assert(module_dep.found(), no_lua.format('the module @0@ for Lua 5.1'.format(name)))
    script_helper_deps += module_dep
  endforeach
else
  assert(not with_tests, 'the tests need scripts; add -Dtests=false')
endif
# A sanitizer's runtime needs system calls and address space that a confined process does not get.
script_unsanitized = ['-fno-sanitize=all']
