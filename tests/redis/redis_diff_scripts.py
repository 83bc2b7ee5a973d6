# SPDX-License-Identifier: Apache-2.0
"""Random scripts give the same replies, and leave the same keys, on Valkey and on random nodes of a cluster.

usage: redis_diff_scripts.py KVCTL KVD [FIRST_SEED [SEEDS]]

A script calls commands that redis_diff.py draws. It skips some, depending on what it has read, and returns an
index and a reply for each of the others. It may end early with an error, which leaves its writes in place.
"""

import contextlib
import hashlib
import re
import sys
import time

from helpers.cluster import Cluster, equal, run_tests
from helpers.random_commands import NOT_QUEUED, CollectionCommands, Commands, DerivedCommands, agree
from helpers.resp import Connection, addresses
from helpers.valkey import valkey_server

ROUNDS = 120
SHA_IN_ERROR = re.compile('(?<= script: )[0-9a-f]{40}, ')  # which Valkey leaves out
CONDITIONS = ['true'] * 4 + ["redis.call('exists', KEYS[1] or 'a') == 1", "redis.call('ttl', KEYS[2] or 'b') == -1",
                             '#replies % 2 == 0']


def draw_command(commands):
    while True:
        command = commands.pick([commands.draw] * 8 + [commands.across_keys])()
        if command[0] not in (*NOT_QUEUED, 'CONFIG'):
            return command


def draw_script(commands):
    """Its commands, its source, and its arguments."""
    body = [draw_command(commands) for _ in range(commands.pick([1, 1, 2, 5, 12]))]
    lines, first = ['local replies = {}', commands.pick(['', '', 'redis.setresp(3)'])], 1
    for index, command in enumerate(body):
        call = f"redis.{commands.pick(['pcall'] * 5 + ['call'])}(unpack(ARGV, {first}, {first + len(command) - 1}))"
        lines.append(f'if {commands.pick(CONDITIONS)} then table.insert(replies, {{{index}, {call}}}) end')
        first += len(command)
    lines.append(commands.pick(['return replies'] * 15 + ["error('stop')", "return redis.error_reply('MINE no')"]))
    keys = commands.pick([[], commands.keys(), body[0][1:2]])
    return body, '\n'.join(lines), [len(keys), *keys, *[word for command in body for word in command]]


def as_on_x86(reply):
    """No Lua number is 2**63 - 1. Redis on ARM64 returns that for larger ones, and kvd does as Redis on x86-64."""
    return f':{-2**63}' if reply == f':{2**63 - 1}' else reply


def differs(body, ours, theirs, drift_s):
    if not isinstance(ours, list) or not isinstance(theirs, list):
        return (SHA_IN_ERROR.sub('', ours) if isinstance(ours, str) else ours) != theirs
    if [(pair[0], len(pair)) for pair in ours] != [(pair[0], len(pair)) for pair in theirs]:  # nil ends a Lua table
        return True
    return not all(len(mine) == 1 or agree(body[int(mine[0][1:])], mine[1], as_on_x86(other[1]), drift_s)
                   for mine, other in zip(ours, theirs))


def compare(seed, kind, nodes, redis):
    commands, started, history = kind(seed), time.monotonic(), []
    for connection in nodes + [redis]:
        connection('HELLO', 2 + seed % 2)
    equal([nodes[0]('FLUSHDB'), redis('FLUSHDB')], ['+OK'] * 2)
    for _ in range(ROUNDS):
        body, source, arguments = draw_script(commands)
        ending, form = commands.pick([''] * 7 + ['_RO']), commands.pick(['EVAL', 'EVAL', 'EVALSHA', 'MULTI'])
        if any(command[0] == 'PFCOUNT' for command in body):
            ending = ''  # Valkey counts it as a write
        batch = [['EVAL' + ending, source, *arguments]]
        if form == 'EVALSHA':
            sha = hashlib.sha1(source.encode()).hexdigest()
            equal({r('SCRIPT', 'LOAD', source) for r in (commands.pick(nodes), redis)}, {sha.encode()})
            batch = [['EVALSHA' + ending, sha, *arguments]]
        elif form == 'MULTI':
            batch = [['MULTI'], ['SETNX', commands.key(), 1], *batch, ['EXEC']]
        ours, theirs = (r.pipeline(batch)[-1] for r in (commands.pick(nodes), redis))
        if form == 'MULTI':
            equal(ours[0], theirs[0])
            ours, theirs = ours[1], theirs[1]
        history.append(f'{form}{ending} {body}\n  -> {ours!r:.600}')
        if differs(body, ours, theirs, time.monotonic() - started + 2):
            last = '\n'.join(history[-6:])
            raise AssertionError(f'seed {seed}: Valkey replies {theirs!r:.600} to the last of\n{last}\n{source}')
    equal(sorted(nodes[1]('KEYS', '*')), sorted(redis('KEYS', '*')))


def random_scripts_give_the_replies_of_valkey(cluster, seeds):
    with valkey_server(cluster) as path, Connection(path) as redis, contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Connection(address)) for address in addresses(cluster)]
        for seed in seeds:
            for kind in Commands, CollectionCommands, DerivedCommands:
                compare(seed, kind, nodes, redis)


def main(kvctl, kvd, first='1', count='2'):
    with Cluster(kvctl, kvd) as cluster:
        seeds = range(int(first), int(first) + int(count))
        return run_tests([random_scripts_give_the_replies_of_valkey], cluster, seeds)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
