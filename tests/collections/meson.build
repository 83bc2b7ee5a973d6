# SPDX-License-Identifier: Apache-2.0
# Hashes, lists, sets and streams outside the Redis port, and the pages of large ones.

collection_driver = executable('collection_driver', 'collection_driver.c', include_directories: root_inc,
  dependencies: [client_shared_dep, collection_dep, base_dep, threads_dep], install: false)

python_tests += {
  'field_expiry': {'args': [files('field_expiry.py'), kvctl, kvd]},
  'large_collections': {'args': [files('large_collections.py'), kvctl, kvd, collection_driver]},
  'lost_pages': {'args': [files('lost_pages.py'), kvctl, kvd, kvd_before], 'suite': ['cli', 'slow']},
  'page_upkeep': {'args': [files('page_upkeep.py'), kvctl, kvd]},
  'typed': {'args': [files('typed.py'), kvctl, kvd]},
  'working_memory': {'args': [files('working_memory.py'), kvctl, kvd]},
}
