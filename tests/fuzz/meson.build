# A target is one entry: fuzz_<name>.c with LLVMFuzzerTestOneInput and fuzz_seed (see fuzz.h), other sources, dependencies.
# Every one is a unit test over its seeds. With the option fuzz each is also built for libFuzzer and run for 5 seconds:
#   CC=clang meson setup build-fuzz -Dfuzz=true -Db_sanitize=address,undefined -Db_lundef=false
#   mkdir corpus && build-fuzz/tests/test_fuzz_codec --write corpus
#   build-fuzz/tests/fuzz/fuzz_codec corpus -max_total_time=60
fuzz_msg_sources = files('../support/msg_diff.c', '../support/msg_diff_change.c', '../support/msg_gen.c', '../support/msg_gen_change.c')
fuzz_targets = [
  {'name': 'frame', 'sources': fuzz_msg_sources, 'deps': [proto_dep]},
  {'name': 'codec', 'sources': fuzz_msg_sources, 'deps': [proto_dep]},
  {'name': 'record', 'sources': [], 'deps': [replication_dep]},
  {'name': 'read_many', 'sources': [], 'deps': [replication_dep]},
  {'name': 'catalog', 'sources': [], 'deps': [replication_dep]},
  {'name': 'collection', 'sources': [], 'deps': [collection_dep]},
  {'name': 'hyperloglog', 'sources': [], 'deps': [collection_dep]},
  {'name': 'pages', 'sources': files('../support/paged.c'), 'deps': [collection_dep]},
  {'name': 'cursor', 'sources': [], 'deps': [replication_dep]},
  {'name': 'session', 'sources': [], 'deps': [proto_dep]},
  {'name': 'tree_journal', 'sources': [], 'deps': [replication_dep]},
  {'name': 'unfinished_row', 'sources': [], 'deps': [replication_dep]},
  {'name': 'lock', 'sources': [], 'deps': [replication_dep]},
  {'name': 'backup', 'sources': [], 'deps': [backup_dep]},
  {'name': 'keyring', 'sources': [], 'deps': [storage_cipher_dep]},
  {'name': 'packed_row', 'sources': [], 'deps': [storage_packed_dep]},
  {'name': 'config', 'sources': [], 'deps': [config_dep]},
  {'name': 'rows', 'sources': [], 'deps': [cli_dep]},
  {'name': 'archive', 'sources': [], 'deps': [cli_dep]},
  {'name': 'txn_document', 'sources': [], 'deps': [cli_dep]},
  {'name': 'http', 'sources': [], 'deps': [http_request_dep]},
  {'name': 'password', 'sources': files('../../server/access/password.c'), 'deps': [base_dep, openssl_dep]},
  {'name': 'saga', 'sources': [], 'deps': [client_dep]},
  {'name': 'resp', 'sources': [], 'deps': [resp_syntax_dep]},
  {'name': 'script', 'sources': [], 'deps': [script_dep]},
]

foreach t : fuzz_targets
  sources = [files('fuzz_' + t['name'] + '.c'), t['sources']]
  kv_tests += {'name': 'fuzz_' + t['name'], 'suite': 'fuzz', 'sources': [sources, files('fuzz_main.c')], 'deps': t['deps']}
  if get_option('fuzz')
    kv_fuzzers += {'name': 'fuzz_' + t['name'], 'exe': executable('fuzz_' + t['name'], sources,
      include_directories: root_inc, dependencies: t['deps'], link_args: '-fsanitize=fuzzer')}
  endif
endforeach
