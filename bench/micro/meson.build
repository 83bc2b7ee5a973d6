# The core with a million keys: what waiting for memory costs, which instructions do not tell. Run by hand.
executable('core_alone', 'core_alone.c', include_directories: root_inc, dependencies: [replication_dep, jemalloc_dep], build_by_default: false)
