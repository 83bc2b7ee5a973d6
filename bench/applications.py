# SPDX-License-Identifier: Apache-2.0
"""What applications do through unmodified libraries, at the Redis port of one of three nodes."""

import collections
import dataclasses
import os
import re
import subprocess
import time
import urllib.request
from typing import Any, NamedTuple

import machine
import servers
from harness import Bench, Figures, Plan, Result

SETTLE_SECONDS = 0.3  # for the work that follows the last reply
TURN_SECONDS_MAX = 600
WIDTH = 32  # operations in flight
HERE = os.path.dirname(os.path.abspath(__file__))


class Workload(NamedTuple):
    kind: str  # in applications.js
    operations: int  # in a turn
    order: str = ''  # for KV.ORDER


ROWS = {'add': Workload('add', 3000), 'work': Workload('work', 1500), 'limiter': Workload('limiter', 9000),
        'sessions': Workload('sessions', 9000), 'sessions_by_key': Workload('sessions', 9000, 'key')}


def stored(server: Any) -> dict[str, float]:
    """The bytes that the first node has committed. Redis does not count them."""
    if not isinstance(server, servers.Kvd):
        return {}
    with open(os.path.join(server.dir, 'http'), encoding='utf-8') as file:
        url = f'http://{file.readline().strip()}/metrics'
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as page:
        found = re.findall(r'kvd_commit_total{what="(bytes)"} (\S+)', page.read().decode())
    return {what: float(value) for what, value in found}


def processes(server: Any) -> list[int]:
    """With the interpreters of scripts."""
    return [pid for parent in server.pids() for pid in machine.children(parent)]


def turn(server: Any, bystanders: list[int], workload: Workload, count: int) -> dict[str, float]:
    """What COUNT operations take in all."""
    argv = ['node', os.path.join(HERE, 'applications.js'), server.address, workload.kind, str(WIDTH)]
    order = workload.order if isinstance(server, servers.Kvd) else ''
    modules = os.environ.get('NODE_PATH', server.tools.path('peers/npm/node_modules'))
    with subprocess.Popen([*argv, str(count), order], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env={**os.environ, 'NODE_PATH': modules}) as load:
        try:
            if not load.stdout or load.stdout.readline() != 'ready\n':
                raise RuntimeError('applications.js did not start; scripts/bench --prepare installs what it needs')
            time.sleep(SETTLE_SECONDS)
            before, meter = stored(server), machine.CpuMeter(processes(server))
            others, before_us = machine.Others([*processes(server), *bystanders, load.pid]), meter.read_us()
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


def summary(sums: Figures) -> Figures:
    return {**{what: round(sums[what] / sums['count'], 1) for what in ('cpu_us', 'bytes') if what in sums},
            'ops': round(sums['count'] / sums['seconds']), 'disturbed': sums['disturbed'] > sums['turns'] / 2}


def compare(plan: Plan, sides: dict[str, Any], workload: Workload) -> dict[str, Figures]:
    """One round is enough, because its turns are long and count in full."""
    sums: dict[str, Figures] = {name: collections.defaultdict(float) for name in sides}
    for name in dataclasses.replace(plan, rounds=1).turns(sides):
        bystanders = [pid for other in sides if other != name for pid in processes(sides[other])]
        for what, value in turn(sides[name], bystanders, workload, plan.scaled(workload.operations)).items():
            sums[name][what] += value
    return {name: summary(one) for name, one in sums.items()}


def measure(bench: Bench) -> Result:
    """Each row gets new servers, so that none pays for another's clean-up."""
    rows = {}
    for name, workload in ROWS.items():
        sides = {'kvd': bench.start(servers.KvdRedisPort), **bench.start_baselines(servers.Redis)}
        for server in sides.values():  # creates database 0, and compiles the scripts
            turn(server, [], workload, WIDTH)

        rows[name] = compare(bench.plan, sides, workload)
        bench.stop()
    return Result(rows)
