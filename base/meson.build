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
  'klog.c',
  'machine.c',
  'mutant.c',
  'panic.c',
  'pool.c',
  'resp_glob.c',
  'resp_reply.c',
  'resp_text.c',
  'rng.c',
  'secret.c', 'status.c',
  'uuid.c',
)
base_lib = static_library('base', base_sources,
  include_directories: root_inc, dependencies: [xxhash_dep, threads_dep], pic: true)
base_dep = declare_dependency(link_with: base_lib, include_directories: root_inc)

# Apart from base, so that the client library does not link libyaml.
if with_kvctl
  yaml_tree_lib = static_library('yaml_tree', 'yaml_tree.c', dependencies: [base_dep, yaml_dep])
  yaml_tree_dep = declare_dependency(link_with: yaml_tree_lib, dependencies: [base_dep, yaml_dep])
endif
