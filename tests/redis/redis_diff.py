# SPDX-License-Identifier: Apache-2.0
"""Random commands give the same replies from Valkey and from random nodes of a three-node cluster.

usage: redis_diff.py KVCTL KVD [FIRST_SEED [SEEDS]]

Expiry times are either in the past or more than a day away, so no reply depends on how fast the test runs. Relative
times lie at least a day apart for the same reason.
Transactions run in database 0 only, because a numbered one has no strong writes.
"""

import contextlib
import random
import sys
import time

from helpers.cluster import Cluster, equal, run_tests, wait_for
from helpers.random_commands import FAR, CollectionCommands, Commands, DerivedCommands, agree, for_valkey
from helpers.resp import Connection, addresses
from helpers.valkey import valkey_server

ROUNDS = 60
KINDS = Commands, CollectionCommands, DerivedCommands
# States of the key k, and commands that may leave it as it is. Each runs in each state. The key o is a set.
# kvd also counts an LTRIM that removes nothing, and a SET with a time in the past, which Valkey 9 does not.
STATES = ['DEL k', 'SET k 1', f'SET k 1 EXAT {FAR}', 'HSET k a 1', 'SADD k a', 'ZADD k 1 a', 'RPUSH k a',
          'XADD k 1 a 1']
IDLE_WRITES = f'''SET k 1, SET k 1 NX, SET k 1 XX GET, SET k 1 KEEPTTL, SETNX k 1,
    MSETNX k 1 o 1, GETSET k 1, GETDEL k, GETEX k, GETEX k PERSIST, GETEX k EXAT {FAR}, PERSIST k, EXPIREAT k {FAR},
    EXPIREAT k {FAR} NX, EXPIREAT k {FAR} GT, EXPIRE k 0, DEL k, TOUCH k, INCRBY k 0, INCRBYFLOAT k 0, APPEND k _,
    SETRANGE k 0 _, SETRANGE k 0 1, RENAME k k, RENAMENX k o, RENAMENX o k, SETBIT k 0 0, SETBIT k 9 0,
    BITFIELD k GET u8 0, BITFIELD k INCRBY u8 0 0, BITOP OR k k, HSET k a 1, HSETNX k a 1, HDEL k b, HINCRBY k a 0,
    HINCRBYFLOAT k a 0, SADD k a, SREM k b, SPOP k 0, SMOVE k k a, SMOVE k o b, SMOVE o k a, SUNIONSTORE k k,
    SINTERSTORE k none, ZADD k 1 a, ZADD k XX 1 b, ZADD k GT 0 a, ZINCRBY k 0 a, ZREM k b, ZPOPMIN k 0,
    ZREMRANGEBYSCORE k 2 3, ZREMRANGEBYRANK k 2 3, ZUNIONSTORE k 1 k, ZRANGESTORE k k 0 -1, ZMPOP 1 k MIN,
    LPUSHX k a, LPOP k 0, LSET k 0 a, LREM k 0 b, LINSERT k BEFORE b a, LTRIM k 0 -2, LMOVE k k LEFT LEFT,
    LMPOP 1 k LEFT, XTRIM k MAXLEN 1, XDEL k 2, XADD k NOMKSTREAM 1 a 1, XADD k MAXLEN 0 2 a 1, RPUSH k b; RPOP k,
    SADD k b; SREM k b, HSET k b 1; DEL k, ZADD k 0 b; ZPOPMIN k, INCR k; DECR k, SET k 1 NX; GETDEL k,
    INCR k; EXPIRE k 0, SETNX k 1; RENAME k o, SMOVE o k a; SMOVE k o a, PFADD k, PFMERGE k,
    GEOADD k XX 1 1 b, COPY o k, COPY k o REPLACE, SORT none STORE k, SORT o ALPHA STORE k, MSETEX 2 k 1 o 1 NX'''


def compare(seed, kind, nodes, references):
    commands, started, history = kind(seed), time.monotonic(), []

    def run(index, batch):
        replies = nodes[index].pipeline(batch)
        expected = references[index].pipeline([for_valkey(command) for command in batch])
        queued = [command for command, reply in zip(batch, expected) if reply == '+QUEUED']
        results = list(zip(batch, replies, expected))
        if batch[-1] == ['EXEC'] and isinstance(replies[-1], list) and isinstance(expected[-1], list):
            equal(len(replies[-1]), len(queued))
            results[-1:] = zip(queued, replies[-1], expected[-1])
        for command, ours, theirs in results:
            history.append(f'node {index}: {command} -> {ours!r:.200}')
            if command[0] == 'SCAN' and isinstance(ours, list) and ours[0] != b'0':
                continue  # cut short under load; redis_port.py follows cursors
            if not agree(command, ours, theirs, time.monotonic() - started + 2):
                last = '\n'.join(history[-25:])
                raise AssertionError(f'seed {seed}: Valkey replies {theirs!r:.200} to the last of\n{last}')

    for connection in nodes + references:
        equal(connection('RESET'), '+RESET')
        connection('HELLO', 2 + seed % 2)
    equal([nodes[0]('FLUSHALL'), references[0]('FLUSHALL')], ['+OK', '+OK'])
    for _ in range(ROUNDS):
        index = commands.random.randrange(len(nodes))
        batch = [commands.draw() for _ in range(commands.pick([1, 1, 5, 30]))]
        if commands.random.random() < 0.1:
            batch.insert(commands.random.randrange(len(batch)), ['SELECT', commands.pick([0, 0, 3])])
        run(index, batch)
        for other, batch in commands.transaction() if commands.random.random() < 0.6 else ():
            run((index + other) % len(nodes), batch)


def random_commands_give_the_replies_of_valkey(cluster, seeds, kinds=KINDS):
    with valkey_server(cluster) as path, contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Connection(address)) for address in addresses(cluster)]
        references = [stack.enter_context(Connection(path)) for _ in nodes]
        for seed in seeds:
            for kind in kinds:
                compare(seed, kind, nodes, references)


def aborts_watch(watcher, writer, state, commands):
    writer.pipeline([['DEL', 'k', 'o'], ['SADD', 'o', 'a'], state.split()])
    equal(watcher('WATCH', 'k'), '+OK')
    writer.pipeline(commands)
    return watcher.pipeline([['MULTI'], ['EXEC']])[-1] == '*-1'


def a_command_aborts_a_watch_exactly_when_it_does_in_valkey(cluster, seeds):
    """Alone, and by turns in each of the ways in which commands share a commit."""
    def script(commands):
        calls = (f"redis.pcall({', '.join(map(repr, command))})" for command in commands)
        return [['EVAL', ' '.join(calls), 0]]

    ways = [lambda commands: [['EXISTS', 'k'], *commands, ['PERSIST', 'none'], ['TYPE', 'k']],
            lambda commands: [['DELIFEQ', 'k', 'other'], *commands], script,
            lambda commands: [['MULTI'], *commands, ['SADD', 'other', 1], ['EXEC']]]
    wrong, turn = [], seeds[0]
    with valkey_server(cluster) as path, contextlib.ExitStack() as stack:
        ours, theirs = ([stack.enter_context(Connection(address)) for address in pair]
                        for pair in (addresses(cluster)[:2], [path] * 2))
        for text in IDLE_WRITES.split(','):
            commands = [[word.strip('_') for word in part.split()] for part in text.split(';')]
            for state in STATES:
                expected = aborts_watch(*theirs, state, commands)
                theirs[1].pipeline([['DEL', 'k'], state.split()])
                if str(theirs[1](*commands[0])).startswith('-WRONGTYPE') and state != STATES[1]:
                    continue
                turn += 1
                wrong += [(state, sent) for sent in (commands, ways[turn % len(ways)](commands))
                          if aborts_watch(*ours, state, sent) != expected]
    equal(wrong, [])


def the_settings_of_client_tracking_get_the_replies_of_valkey(cluster, seeds):
    """No key is written, so there are no messages. Valkey sorts the prefixes, and lets the empty one overlap."""
    def command(rng):
        options = rng.sample(['OPTIN', 'OPTOUT', 'NOLOOP', 'BCAST PREFIX a', 'BCAST PREFIX ab', 'BCAST PREFIX b',
                              'PREFIX c', 'REDIRECT x', 'FAST'], rng.randrange(3))
        return rng.choice([*[f'CLIENT TRACKING ON {" ".join(options)}'] * 4, 'CLIENT TRACKING OFF', 'PING',
                           'CLIENT TRACKING MAYBE', 'CLIENT TRACKING', 'CLIENT CACHING YES', 'CLIENT CACHING NO',
                           'CLIENT CACHING X', 'CLIENT GETREDIR', *['CLIENT TRACKINGINFO'] * 3]).split()

    def sort(reply):
        parts = [*reply.keys(), *reply.values()] if isinstance(reply, dict) else reply
        return (type(reply), sorted(map(repr, map(sort, parts)))) if isinstance(parts, list) else reply

    with valkey_server(cluster) as path:
        for protocol in 2, 3:
            rng = random.Random(seeds[0] + protocol)
            with Connection(addresses(cluster)[0]) as ours, Connection(path) as theirs:
                for r in ours, theirs:
                    r('HELLO', protocol)
                for words in (command(rng) for _ in range(600)):
                    equal((words, sort(ours(*words))), (words, sort(theirs(*words))))


def so_they_do_with_a_page_for_every_few_items(_, seeds):
    cluster = Cluster(*sys.argv[1:3])
    cluster.environment.update(KVD_REDIS_FLUSHALL_DATABASES='16', KVD_LIMITS_COLLECTION_PAGE_SIZE='32B')
    with cluster:
        with Connection(addresses(cluster)[0]) as r:
            r('SADD', 'paged', *range(100))
            wait_for('the set to get pages', lambda: r('SSCAN', 'paged', 0)[0] != b'0')
        random_commands_give_the_replies_of_valkey(cluster, seeds, KINDS[1:])


def main(kvctl, kvd, first='1', count='6'):
    cluster = Cluster(kvctl, kvd)
    cluster.environment['KVD_REDIS_FLUSHALL_DATABASES'] = '16'
    with cluster:
        seeds = range(int(first), int(first) + int(count))
        return run_tests([random_commands_give_the_replies_of_valkey, so_they_do_with_a_page_for_every_few_items,
                          a_command_aborts_a_watch_exactly_when_it_does_in_valkey,
                          the_settings_of_client_tracking_get_the_replies_of_valkey], cluster, seeds)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
