# SPDX-License-Identifier: Apache-2.0
# storage_dep: keys and the engine in memory, without RocksDB.
storage_core_lib = static_library('storage_core', 'cache_admission.c', 'index_read.c', 'keyspace.c', 'merge_width.c', 'omap.c', 'row_read.c', 'store_mem.c',
  'throttle_policy.c', 'wal_check.c',
  include_directories: root_inc, dependencies: [base_dep, math_dep, threads_dep])
storage_dep = declare_dependency(link_with: storage_core_lib, dependencies: [base_dep, math_dep, threads_dep])

# storage_cipher_dep: encryption at rest, without RocksDB.
storage_cipher_lib = static_library('storage_cipher', 'cipher.c', 'keyring.c',
  include_directories: root_inc, dependencies: [base_dep, openssl_dep])
storage_cipher_dep = declare_dependency(link_with: storage_cipher_lib, dependencies: [base_dep, openssl_dep])

if not with_server
  subdir_done()
endif

# storage_packed_dep: compressed rows, without RocksDB.
storage_packed_lib = static_library('storage_packed', 'packed_row.c', include_directories: root_inc, dependencies: [base_dep, zstd_dep])
storage_packed_dep = declare_dependency(link_with: storage_packed_lib, dependencies: [base_dep, threads_dep, zstd_dep])

# storage_rocks_part_dep: all of those and the engine on disk, for a program that says itself how it links RocksDB. storage_rocks_dep: for all others.
storage_rocks_lib = static_library('storage_rocks', 'rocks_census.c', 'rocks_convert.c', 'rocks_dir.c', 'rocks_memtable.c', 'rocks_open.c', 'rocks_options.c',
  'rocks_pace.c', 'rocks_presence.c', 'rocks_salvage.c', 'rocks_space.c', 'rocks_starts.c', 'rocks_verify.c', 'rocks_view.c', 'rocks_write.c',
  'rocks_savings.c', 'rocks_throttle.c', 'store_rocks.c', 'sync_point.c',
  include_directories: root_inc, dependencies: [storage_dep, storage_cipher_dep, rocksdb_dep.partial_dependency(compile_args: true)])
storage_rocks_part_dep = declare_dependency(link_with: storage_rocks_lib, dependencies: [storage_dep, storage_cipher_dep, storage_packed_dep])
storage_rocks_dep = declare_dependency(dependencies: [storage_rocks_part_dep, rocksdb_dep])

# The symbol is that of rocks_crc.h. A source of the program, because an archive's member would be passed over before RocksDB asks for it.
rocks_crc_dep = declare_dependency(sources: files('rocks_crc.c'), dependencies: isal_dep)
if with_isal
  rocksdb_inside_dep = declare_dependency(dependencies: [rocksdb_inside_dep, rocks_crc_dep],
    link_args: '-Wl,--wrap=_ZN7rocksdb6crc32c6ExtendEjPKcm')
endif
