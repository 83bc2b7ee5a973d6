# SPDX-License-Identifier: Apache-2.0
"""The rows of what applications do through unmodified libraries, at the Redis port of one of three nodes."""

import collections
import os
import re
import subprocess
import time
import urllib.request
from typing import Any, NamedTuple

import machine
import port_cluster
import servers
from queues import HERE, MODULES

SETTLE_SECONDS = 0.3  # for the work that follows the last reply
TURN_SECONDS_MAX = 600
TURNS_MAX = 2


class Workload(NamedTuple):
    kind: str  # in applications.js
    width: int  # operations in flight
    rate: int  # operations for each second that a turn is meant to take
    order: str = ''  # for KV.ORDER


# Each also exists with the ending _old.
ROWS = {'app_add_1': Workload('add', 1, 300), 'app_add_32': Workload('add', 32, 1000),
        'app_work_1': Workload('work', 1, 200), 'app_work_32': Workload('work', 32, 500),
        'app_limiter': Workload('limiter', 32, 3000), 'app_sessions': Workload('sessions', 32, 3000),
        'app_limiter_by_key': Workload('limiter', 32, 3000, 'script-key'),
        'app_sessions_by_key': Workload('sessions', 32, 3000, 'key'),
        'app_push': Workload('push', 32, 2000), 'app_push_pool': Workload('pool', 32, 2000)}


def stored(server: Any) -> dict[str, float]:
    """The rows and bytes that the first node has committed. Redis counts neither."""
    if not isinstance(server, servers.Kvd):
        return {}
    with open(os.path.join(server.dir, 'http'), encoding='utf-8') as file:
        url = f'http://{file.readline().strip()}/metrics'
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as page:
        found = re.findall(r'kvd_commit_total{what="(rows|bytes)"} (\S+)', page.read().decode())
    return {what: float(value) for what, value in found}


def processes(*those: Any) -> list[int]:
    return [pid for server in those for parent in server.pids() for pid in machine.children(parent)]


def takes_order(server: Any) -> bool:
    """A baseline keeps the connection's order, also if it is an earlier kvd."""
    return isinstance(server, servers.Kvd) and 'KVD' not in server.variables


def turn(server: Any, bystander: Any, workload: Workload, count: int) -> dict[str, float]:
    """What COUNT operations take in all."""
    argv = ['node', os.path.join(HERE, 'applications.js'), server.address, workload.kind, str(workload.width)]
    order = workload.order if takes_order(server) else ''
    with subprocess.Popen([*argv, str(count), order], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env={**os.environ, 'NODE_PATH': MODULES}) as load:
        try:
            if not load.stdout or load.stdout.readline() != 'ready\n':
                raise RuntimeError('applications.js did not start; scripts/test libraries installs what it needs')
            time.sleep(SETTLE_SECONDS)
            before, meter = stored(server), machine.CpuMeter(processes(server))
            others, before_us = machine.Others([*processes(server, bystander), load.pid]), meter.read_us()
            seconds, _ = load.communicate('\n', TURN_SECONDS_MAX)
        finally:
            load.kill()
    if load.returncode != 0:
        raise RuntimeError(f'the workload {workload.kind} failed on {server.name}')
    time.sleep(SETTLE_SECONDS)
    meter.pids = processes(server)  # with the interpreters that have started meanwhile
    cpu_us, (foreign, steal) = meter.read_us() - before_us, others.shares()
    return {'cpu_us': cpu_us, 'seconds': float(seconds), 'count': count, 'turns': 1,
            'disturbed': foreign > machine.FOREIGN_MAX or steal > machine.STEAL_MAX,
            **{what: value - before[what] for what, value in stored(server).items()}}


def compare(plan: Any, sides: list[Any], workload: Workload) -> list[dict[str, float]]:
    """A summary of each of the two SIDES, from turns in the order A B B A."""
    sums: list[dict[str, float]] = [collections.defaultdict(float) for _ in sides]
    for at in (0, 1, 1, 0) * min(plan.turns, TURNS_MAX):
        for what, value in turn(sides[at], sides[1 - at], workload, workload.rate * plan.turn_seconds).items():
            sums[at][what] += value
    return [{**{what: one[what] / one['count'] for what in ('cpu_us', 'rows', 'bytes')}, 'count': one['count'],
             'ops': one['count'] / one['seconds'], 'disturbed': one['disturbed'] > one['turns'] / 2}
            for one in sums]


def run(bench: Any, row: Any) -> None:
    """ROW is the function of rows.py. Each row gets new servers, so that none pays for another's clean-up."""
    peers: list[Any] = [('', 'redis 1+2', port_cluster.Redis, {})]
    if bench.tools.old_kvd:
        peers.append(('_old', 'the earlier kvd', servers.KvdRedisPort, {'KVD': bench.tools.old_kvd}))
    for ending, peer, kind, options in peers:
        for name in (name for name in ROWS if bench.wants(name + ending)):
            bench.up.append(servers.KvdRedisPort(bench.tools, bench.folder))
            bench.up.append(kind(bench.tools, bench.folder, **options))
            sides = bench.up[-2:]
            for side in sides:  # creates database 0, and compiles the scripts
                turn(side, side, ROWS[name], ROWS[name].width)
            ours, theirs = compare(bench.plan, sides, ROWS[name])
            bench.emit(row(name + ending, peer, ours, theirs, node_rows=ours['rows'], node_bytes=ours['bytes'],
                           keys=None, short=False))
            bench.stop(*sides)
