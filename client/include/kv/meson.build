kv_status_header = configure_file(input: '../../../common/base/status_codes.h', output: 'status.h',
  command: ['cp', '@INPUT@', '@OUTPUT@'],
  install: true, install_dir: get_option('includedir') / 'kv')
install_headers('client.h', 'admin.h', 'archive.h', 'update.h', 'catalog.h', 'recipes.h', 'watch.h', 'txn.h', 'types.h', subdir: 'kv')
