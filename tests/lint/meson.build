# Checks of the source tree itself. Debian's own Python, which meson runs on too; another may come first in PATH.
python = find_program('/usr/bin/python3')
nm = find_program('nm')
# Other versions lay some code out differently, so without this one the check of the format is skipped.
clang_format = find_program('clang-format-22', required: false)
clang_format_path = clang_format.found() ? clang_format.full_path() : ''
root_path = meson.project_source_root()

lints = {
  'lint_selftest': [files('selftest.py'), root_path, clang_format_path],
  'lint_layers': [files('layers.py'), root_path],
  'lint_logging': [files('logging.py'), root_path],
  'lint_skips': [files('skips.py'), root_path],
  'lint_style': [files('style.py'), root_path],
  'lint_format': [files('format.py'), root_path, clang_format_path],
}
if is_variable('replication_lib')
  lints += {'lint_pure': [files('pure.py'), nm.full_path(), replication_lib, base_lib, collection_lib, resp_lib]}
  lints += {'lint_port': [files('port.py'), root_path, nm.full_path(), resp_engine_lib, budget_lib, replication_lib, proto_lib, base_lib, collection_lib, resp_lib]}
endif
foreach name, args : lints
  test(name, python, args: args, suite: 'lint', protocol: 'tap', timeout: 120, env: {'PYTHONDONTWRITEBYTECODE': '1'})
endforeach

test('lint_calls', python, suite: 'lint', protocol: 'tap', timeout: 120, env: {'PYTHONDONTWRITEBYTECODE': '1'},
  depends: [replication_lib, server_lib, config_lib, script_lib, resp_engine_lib, client_lib, cli_lib],
  args: [files('calls.py'), root_path, nm.full_path(), 'replication=' + replication_lib.full_path(),
    'server=' + server_lib.full_path(), 'server=' + config_lib.full_path(), 'cli=' + cli_lib.full_path(),
    'server=' + script_lib.full_path(), 'server=' + resp_engine_lib.full_path(), 'client=' + client_lib.full_path()])

# clang-tidy reads generated headers, which the programs bring with them. On C++ it takes several times as long.
linters = [files('../../scripts/lint'), '--build', meson.project_build_root()]
last_release = '9f84f816'
test('linters', python, suite: 'linters', protocol: 'tap', timeout: 600, priority: 2, depends: [kvd, kvctl],
  args: [linters, '--language', 'python', '--language', 'shell'])
test('linters_c', python, suite: 'tidy', protocol: 'tap', timeout: 1500, priority: 2, depends: [kvd, kvctl],
  args: [linters, '--language', 'c', '--language', 'c++', '--changed', last_release, '--quick'])
test('analyzer', python, suite: 'analyze', protocol: 'tap', timeout: 3000, depends: [kvd, kvctl],
  args: [linters, '--language', 'c', '--language', 'c++', '--changed', last_release])
test('linters_selftest', python, suite: 'linters', protocol: 'tap', timeout: 120, args: ['-B', files('linters.py'), root_path])
