# SPDX-License-Identifier: Apache-2.0
"""Every command that a real Valkey lists either works or is refused with a reason, and the manual says which.

usage: redis_commands.py KVCTL KVD REDIS_MD
"""

import re
import sys

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests
from helpers.resp import Connection, connect
from helpers.valkey import valkey_server

REFUSAL = re.compile(r'-(ERR|UNSUPPORTED) (unknown \w+ \S+ )?kvd does not support it; \w.{8}')
ARGUMENTS = {'client reply': ['on']}


def manual():
    """The words that the table of commands has for those that work, and the names that it calls refused."""
    with open(sys.argv[3], encoding='utf-8') as file:
        section = file.read().split('\n## Commands\n')[1].split('\n## ')[0]
    served, refused = set(), set()
    for names, notes in re.findall(r'^\| (`.*?) \|(.*)\|$', section.lower(), re.MULTILINE):
        names = set(re.findall('`(.*?)`', names))
        if notes.startswith(' **refused'):
            refused |= names
        else:
            served |= names | {f'{name} {sub}' for name in names for sub in ['help', *re.findall('`(.*?)`', notes)]}
    return served, refused


def commands_of_valkey(c):
    """(name, arity, whether it writes) of each command, with a blank before a subcommand."""
    with valkey_server(c) as path, Connection(path) as valkey:
        rows = [sub for row in valkey('COMMAND') for sub in row[9] or [row]]
    claim(len(rows), '>', 350)
    return [(row[0].decode().replace('|', ' '), abs(int(row[1][1:])), '+write' in row[2]) for row in rows]


def each_command_works_or_is_refused_with_a_reason_as_the_manual_says(c):
    served, refused = manual()
    wrong, seen = [], set()
    for name, arity, writes in commands_of_valkey(c):
        words = name.split()
        with connect(c) as r:
            r('SET', 'x', 1)
            reply = str(r(*words, *ARGUMENTS.get(name, ['x'] * (arity - len(words)))))
        seen |= {name, words[0]}

        if REFUSAL.match(reply):
            # phpredis turns ERR into false, so a program would not notice that its write is lost.
            hides_write = writes and reply.startswith('-ERR') and words[0] != 'cluster'  # which Valkey refuses too
            is_right = (name in refused or words[0] in refused) and not hides_write
        else:
            is_listed = name in served or (words[0] in ('xgroup', 'xinfo') and words[0] in served)
            is_right = is_listed and not re.search('unknown (sub)?command|wrong number of arg', reply)
        if not is_right:
            wrong.append((name, reply))
    equal(wrong, [])
    equal(refused - seen, set())


def the_manual_names_the_commands_of_the_port_and_no_others(c):
    with connect(c) as r:
        equal({name for name in manual()[0] if ' ' not in name}, {name.decode() for name in r('COMMAND', 'LIST')})


def the_version_is_the_one_that_brought_fields_that_expire(c):
    with connect(c) as r:
        equal(r('HSETEX', 'h', 'EX', 5000, 'FIELDS', 1, 'f', 1), ':1')
        contains(r('INFO', 'server'), b'redis_version:7.4.')
        equal(r('HELLO', 3)[b'version'], b'7.4.0')


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3], nodes=1) as cluster:
        sys.exit(run_tests([each_command_works_or_is_refused_with_a_reason_as_the_manual_says,
                            the_manual_names_the_commands_of_the_port_and_no_others,
                            the_version_is_the_one_that_brought_fields_that_expire], cluster))
