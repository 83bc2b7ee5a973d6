# SPDX-License-Identifier: Apache-2.0
executable('kvd-script', 'unconfined.c', objects: kvd_script.extract_all_objects(recursive: false),
  include_directories: root_inc, dependencies: script_helper_deps, link_args: '-Wl,--wrap=confine_process',
  build_by_default: false)
