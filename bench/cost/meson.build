# SPDX-License-Identifier: Apache-2.0
# What bench/cost.py needs besides kvctl. The first includes a header of valgrind.
shared_module('lockstep', 'preload.c', 'turns.c', name_prefix: '', dependencies: [base_dep, dl_dep], build_by_default: false)
executable('cost_caller', 'caller.c', dependencies: [client_shared_dep, event_dep], build_by_default: false)
