# SPDX-License-Identifier: Apache-2.0
net_lib = static_library('net', 'tls.c', 'tls_flaws.c', 'transport.c', include_directories: root_inc, dependencies: [base_dep, openssl_dep, threads_dep],
  pic: true)
net_dep = declare_dependency(link_with: net_lib, include_directories: root_inc, dependencies: [base_dep, openssl_dep])
