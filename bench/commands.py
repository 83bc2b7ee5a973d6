# SPDX-License-Identifier: Apache-2.0
"""The rows of scripts and hashes on the Redis port of three nodes, beside a plain command and beside Redis."""

import copy
import hashlib
import socket
from typing import Any, NamedTuple

import machine
import servers

KEYS = 20000
FIELDS = 20
# Each reads its key and writes it, as the scripts of locks and rate limiters do.
SWAP = "if redis.call('get', KEYS[1]) then return redis.call('set', KEYS[1], ARGV[1]) end"
LIMIT = "local n = redis.call('incr', KEYS[1]); if n == 1 then redis.call('expire', KEYS[1], 3600) end; return n"


class Row(NamedTuple):
    command: str  # as peerload's --command takes it
    plain: str
    keys: int
    limit: float  # of the CPU of `plain`; with one key, the least share of its rate


def evalsha(script: str) -> str:
    return f'EVALSHA {hashlib.sha1(script.encode()).hexdigest()} 1'


# Each also exists with the ending _redis.
ROWS = {'script': Row(f'{evalsha(SWAP)} {{key}} {{value}}', 'SET {key} {value}', KEYS, 2),
        'script_hot': Row(f'{evalsha(LIMIT)} limit:{{key}}', 'INCR count:{key}', 1, 0.5),
        'hset': Row('HSET hash:{key} field10 {value}', 'SET {key} {value}', KEYS, 1.2)}


def sending(server: Any, command: str) -> Any:
    """SERVER under a load of COMMAND. Its CPU includes the script processes, which a warm-up starts."""
    def load(_: str, clients: int, depth: int, keys: int, size: int, seconds: int, interval_ms: int) -> Any:
        argv = server.peerload('redis', 'put', [server.address], '--command', command, '--clients', clients,
                               '--depth', depth, '--keys', keys, '--size', size)
        if command.startswith('EVALSHA'):
            server.run([*argv[:-1], '--seconds', '1', argv[-1]])
        return [*argv[:-1], '--seconds', str(seconds), '--interval-ms', str(interval_ms), argv[-1]]
    loaded = copy.copy(server)
    loaded.load = load
    loaded.pids = lambda: [one for pid in server.pids() for one in machine.children(pid)]
    return loaded


def prepared(bench: Any, kind: Any, **options: Any) -> Any:
    server = bench.start(kind, keys=KEYS, **options)
    host, port = server.address.split(':')
    with socket.create_connection((host, int(port)), 30) as link, link.makefile('rb') as replies:
        for script in SWAP, LIMIT:
            link.sendall(f'SCRIPT LOAD "{script}"\r\n'.encode())
            if replies.readline() != b'$40\r\n' or not replies.readline():
                raise RuntimeError(f'{kind.name} did not load a script')
    fields = ' '.join(f'field{i:02} {"v" * 16}' for i in range(FIELDS))
    server.run(server.peerload('redis', 'preload', [server.address], '--command', f'HSET hash:{{key}} {fields}',
                               '--clients', 4, '--depth', 64, '--keys', KEYS))
    return server


def run(bench: Any, pair: Any, row: Any, target: Any) -> None:
    if not bench.wants(*ROWS, *(name + '_redis' for name in ROWS)):
        return
    kvd = prepared(bench, servers.KvdRedisPort)
    redis = prepared(bench, servers.Redis) if bench.wants(*(name + '_redis' for name in ROWS)) else None
    plan = copy.copy(bench.plan)
    plan.puts = 0
    for name, one in ROWS.items():
        if bench.wants(name):
            ours, plain = pair(plan, sending(kvd, one.command), sending(kvd, one.plain), 'put', keys=one.keys)
            is_hot, word = one.keys == 1, one.plain.split()[0]
            ratio = ours['ops'] / plain['ops'] if is_hot else ours['cpu_us'] / plain['cpu_us']
            goal = target(f'times the {"rate" if is_hot else "CPU"} of {word}', ratio, one.limit, at_least=is_hot)
            ratio_of = 'throughput' if is_hot else 'cost'
            bench.emit(row(name, word, ours, plain, [goal], ratio=ratio, ratio_of=ratio_of))
        if redis and bench.wants(name + '_redis'):
            ours, theirs = pair(plan, sending(kvd, one.command), sending(redis, one.command), 'put', keys=one.keys)
            bench.emit(row(name + '_redis', 'redis', ours, theirs))
    bench.stop(kvd, *([redis] if redis else []))
