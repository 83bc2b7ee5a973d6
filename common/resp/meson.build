# SPDX-License-Identifier: Apache-2.0
resp_lib = static_library('resp', 'resp_failure.c', 'resp_glob.c', 'resp_reply.c', 'resp_text.c', dependencies: base_dep, pic: true)
resp_dep = declare_dependency(link_with: resp_lib, dependencies: base_dep)
