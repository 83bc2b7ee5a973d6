# SPDX-License-Identifier: Apache-2.0
base_sources = files(
  'arena.c',
  'aside.c',
  'base64.c',
  'blob.c',
  'buf.c',
  'clock.c',
  'cover.c',
  'decimal.c',
  'duration.c',
  'fd.c',
  'hash.c',
  'hist.c',
  'hlc.c',
  'hmap.c',
  'iheap.c',
  'jsonw.c',
  'key_place.c',
  'klog.c',
  'machine.c',
  'mutant.c',
  'panic.c',
  'pool.c',
  'region_list.c',
  'rng.c',
  'secret.c', 'status.c',
  'striped.c',
  'utf8.c',
  'uuid.c',
)
base_objects = []
base_args = []
if host_machine.cpu_family() == 'x86_64' and cc.has_header('sys/platform/x86.h')
  base_args += '-DKV_HASH_AVX2'
  # Without link-time optimization, which could carry the flag to other code.
  base_objects += static_library('hash_avx2', 'hash_avx2.c', c_args: '-mavx2', override_options: 'b_lto=false',
    include_directories: root_inc, dependencies: xxhash_dep, pic: true).extract_objects('hash_avx2.c')
endif
base_lib = static_library('base', base_sources, objects: base_objects, c_args: base_args,
  include_directories: root_inc, dependencies: [xxhash_dep, threads_dep], pic: true)
base_dep = declare_dependency(link_with: base_lib, include_directories: root_inc)

# Apart from base, so that the client library does not link libyaml.
if with_kvctl
  yaml_tree_lib = static_library('yaml_tree', 'yaml_tree.c', dependencies: [base_dep, yaml_dep])
  yaml_tree_dep = declare_dependency(link_with: yaml_tree_lib, dependencies: [base_dep, yaml_dep])
endif
