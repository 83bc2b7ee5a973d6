# SPDX-License-Identifier: Apache-2.0
replication_sources = files(
  'explain.c',
  'hello.c',
  'inbox.c',
  'invariants.c',
  'node_core.c',
  'request.c',
)
# Lowest first; tests/lint/layers.py says which may use which.
subdir('model')
subdir('plan')
subdir('core')
subdir('peers')
subdir('tree')
subdir('index')
subdir('replica')
subdir('op')
subdir('bucket')
subdir('held')
subdir('repair')
subdir('handoff')
subdir('gc')
subdir('range')
subdir('move')
subdir('cluster')
subdir('catalog')
subdir('txn')
subdir('pages')
subdir('feed')

replication_lib = static_library('replication', replication_sources,
  include_directories: root_inc, dependencies: [base_dep, collection_dep], pic: true)
replication_dep = declare_dependency(link_with: replication_lib, include_directories: root_inc, dependencies: [base_dep, collection_dep])
