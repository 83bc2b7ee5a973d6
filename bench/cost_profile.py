# SPDX-License-Identifier: Apache-2.0
"""Reads the instructions and system calls of programs in lockstep from callgrind's profiles.

System calls are counted as calls of their wrappers in glibc. The kernel's view would include those of the
scheduler in cost/turns.c, and lack those that cost/preload.c replaces, such as fsync.
"""

import collections
import functools
import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

PRELOAD = 'lockstep.so'
COST = re.compile(r'[-+*\d]\S* (\d+)')  # a position and its instructions
DECORATION = re.compile(r'^_+(GI_+)?(libc_)?|(64)?(_nocancel)?(@.*)?$')  # of glibc's names

NAMED_OTHERWISE = {'send', 'recv', 'fstatat', 'open', 'poll', 'epoll_wait', 'sigaction', 'pthread_sigmask',
                   'usleep', 'posix_fadvise', 'posix_fallocate', 'syscall'}
WITHOUT_KERNEL = {'clock_gettime', 'gettimeofday', 'time', 'getcpu'}


@functools.cache
def wrappers() -> set[str]:
    macros = subprocess.check_output(['gcc', '-E', '-dM', '-'], input='#include <sys/syscall.h>', text=True)
    return (set(re.findall(r'#define SYS_(\w+?)(?:64)? ', macros)) | NAMED_OTHERWISE) - WITHOUT_KERNEL


def is_wrapper(library: str, function: str) -> bool:
    return library.startswith(('libc.so', PRELOAD)) and DECORATION.sub('', function) in wrappers()


class Profile:
    """The sum of the files at PATHS."""

    def __init__(self, paths: Iterable[Path]) -> None:
        self.instructions: collections.Counter[str] = collections.Counter()  # its own, by "object function"
        self.system_calls: collections.Counter[str] = collections.Counter()
        for path in paths:
            self.add(path.read_text(errors='replace'))

    def add(self, text: str) -> None:
        library = function = called_library = called = ''
        lines = iter(text.splitlines())
        for line in lines:
            field, _, value = line.partition('=')
            if field == 'ob':
                library = called_library = value.rsplit('/', 1)[-1]
            elif field == 'cob':
                called_library = value.rsplit('/', 1)[-1]
            elif field == 'fn':
                function = value.split("'")[0]
            elif field == 'cfn':
                called = value.split("'")[0]
            elif field == 'calls':
                if is_wrapper(called_library, called) and library != PRELOAD and not is_wrapper(library, function):
                    self.system_calls[DECORATION.sub('', called)] += int(value.split()[0])
                called_library = library
                next(lines)  # the callee's share
            elif cost := COST.match(line):
                self.instructions[f'{library} {function}'] += int(cost[1])
