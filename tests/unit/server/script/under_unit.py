# SPDX-License-Identifier: Apache-2.0
"""Runs a program under the restrictions of the systemd unit that a process can impose on itself, without systemd.

These are the system call filter, MemoryDenyWriteExecute, RestrictAddressFamilies, NoNewPrivileges and LimitCORE.
Where user namespaces are available, they also include the loss of all capabilities.

usage: under_unit.py UNIT PROGRAM ARGUMENT...
"""

import ctypes
import errno
import mmap
import os
import resource
import shutil
import socket
import subprocess
import sys

# From seccomp.h and sched.h.
ACT_ALLOW, ACT_ERRNO = 0x7FFF0000, 0x00050000
CMP_EQ, CMP_MASKED_EQ = 4, 7
CLONE_NEWUSER = 0x10000000
ADDRESS_FAMILIES = 46


class Comparison(ctypes.Structure):
    _fields_ = [('argument', ctypes.c_uint), ('op', ctypes.c_int), ('a', ctypes.c_uint64), ('b', ctypes.c_uint64)]


def values(unit, key):
    return [line.split('=', 1)[1] for line in unit if line.startswith(key + '=')]


def system_call_groups():
    groups = {}
    for line in subprocess.check_output(['systemd-analyze', 'syscall-filter'], text=True,
                                        stderr=subprocess.DEVNULL).split('\n'):
        if line.startswith('@'):
            members = groups[line] = []
        elif line.strip() and not line.strip().startswith('#'):
            members.append(line.strip())
    return groups


def expand(names, groups):
    return {call for name in names for call in (expand(groups[name], groups) if name in groups else [name])}


def allowed_calls(unit):
    groups, allowed = system_call_groups(), set()
    for value in values(unit, 'SystemCallFilter'):
        calls = expand(value.lstrip('~').split(), groups)
        allowed = allowed - calls if value.startswith('~') else allowed | calls
    return allowed


def load_filter(default, rules):
    """RULES are (action, system call, comparisons). Loading also sets no_new_privs."""
    library = ctypes.CDLL('libseccomp.so.2')
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(ctypes.c_uint32(default)))
    for action, name, comparisons in rules:
        number = library.seccomp_syscall_resolve_name(name.encode())
        if number >= 0:
            array = (Comparison * len(comparisons))(*comparisons)
            assert library.seccomp_rule_add_array(context, ctypes.c_uint32(action), number, len(array), array) == 0
    assert library.seccomp_load(context) == 0


def main(unit_path, *command):
    if not shutil.which('systemd-analyze'):
        print('1..0 # SKIP systemd-analyze is not installed')
        return
    with open(unit_path, encoding='utf-8') as file:
        unit = file.read().split('\n')
    allowed = allowed_calls(unit)
    families = {getattr(socket, name) for name in values(unit, 'RestrictAddressFamilies')[0].split()}
    refuse = ACT_ERRNO | getattr(errno, values(unit, 'SystemCallErrorNumber')[0])
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    # A user without a mapping loses the namespace's capabilities at exec.
    if ctypes.CDLL(None).unshare(CLONE_NEWUSER) != 0:
        print('# no user namespace', flush=True)
    code = mmap.PROT_WRITE | mmap.PROT_EXEC
    load_filter(ACT_ALLOW, [(refuse, 'mmap', [(2, CMP_MASKED_EQ, code, code)]),
                            (refuse, 'mprotect', [(2, CMP_MASKED_EQ, mmap.PROT_EXEC, mmap.PROT_EXEC)])] +
                [(ACT_ERRNO | errno.EAFNOSUPPORT, 'socket', [(0, CMP_EQ, family, 0)])
                 for family in range(ADDRESS_FAMILIES) if family not in families])
    load_filter(refuse, [(ACT_ALLOW, name, []) for name in sorted(allowed)])
    os.execv(command[0], command)


if __name__ == '__main__':
    main(*sys.argv[1:])
