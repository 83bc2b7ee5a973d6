#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what clients see while one node of three is in trouble, in kvd and in etcd.

It needs root, and runs in namespaces of its own, which take all its processes along when it ends.
docs/reference/benchmarks.md has the method. Run this file itself to measure only some faults or sides.
"""

import argparse
import contextlib
import json
import os
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import disruption_load
import disruption_report
import servers
from disruption_clusters import PATIENCE_SECONDS, Cluster, Etcd, Kvd
from disruption_faults import FAULTS, Fault, sleep_until
from disruption_network import Machine
from disruption_report import LAST_SECOND, Figures, Outcomes, Request
from harness import Bench, Result

SIDES = ['kvd', 'leader', 'follower']
PROGRAMS = ['server/kvd', 'cli/kvctl', 'bench/compare/open_load']
WARM_SECONDS = 1.5
TRIES = 3  # of one fault, if a load takes longer than that to start


def read_requests(path: Path, began: float) -> list[Request]:
    rows = (map(int, line.split()) for line in path.read_text().splitlines())
    return [Request(due_us / 1e6 - began, took_us / 1000, bool(failed)) for due_us, took_us, failed in rows]


def run_fault(cluster: Cluster, fault: Fault) -> dict[str, list[Request]]:
    cluster.wait_for_all(cluster.is_healthy)
    victim, commands = cluster.plan()
    began = time.monotonic() + WARM_SECONDS

    loads = {}
    for column, command in commands.items():
        with open(column, 'wb') as output:
            end_us = round((began + LAST_SECOND) * 1e6)
            loads[column] = subprocess.Popen([*map(str, command), str(end_us)], stdout=output)

    sleep_until(began)
    fault.inflict(cluster, victim)

    for column, load in loads.items():
        if load.wait(PATIENCE_SECONDS) != 0:
            raise RuntimeError(f'the load "{column}" failed; see its message above')
    return {column: read_requests(Path(column), began) for column in loads}


def was_under_way(requests: list[Request]) -> bool:
    return any(request.due < 0 and not request.failed for request in requests)


def measure_fault(cluster: Cluster, fault: Fault) -> dict[str, Figures]:
    for _ in range(TRIES):
        loads = run_fault(cluster, fault)
        if all(map(was_under_way, loads.values())):
            return {column: disruption_report.summarize(requests) for column, requests in loads.items()}
    raise RuntimeError('a load had no success before the fault; use a machine that is less busy')


def measure_all(arguments: argparse.Namespace) -> Outcomes:
    # Each request that waits has a connection.
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))

    # On one disk, the fsyncs of a node that recovers would delay the others.
    subprocess.run(['mount', '-t', 'tmpfs', '-o', 'mode=700', 'none', arguments.inside], check=True)
    machines = [Machine(number) for number in (1, 2, 3)]

    outcomes: Outcomes = {name: {} for name in arguments.faults}
    for side in arguments.sides:
        os.chdir(tempfile.mkdtemp(dir=arguments.inside))
        cluster = Kvd(machines, arguments.build) if side == 'kvd' else Etcd(machines, arguments.etcd, side)
        with contextlib.closing(cluster):
            for name in arguments.faults:
                for column, figures in measure_fault(cluster, FAULTS[name]).items():
                    outcomes[name][column] = figures
                    print(f'{column}, {name}: {disruption_report.cell(figures)}', file=sys.stderr)
    return outcomes


def measure_in_namespaces(*words: str) -> Outcomes:
    """WORDS are the arguments of this program."""
    with tempfile.TemporaryDirectory(prefix='kvd-disruption-') as home:
        done = subprocess.run(['setpriv', '--pdeathsig', 'KILL', 'unshare', '--net', '--pid', '--mount-proc',
                               '--kill-child', sys.executable, '-B', __file__, *words, '--inside', home],
                              env={'PATH': os.environ['PATH'], 'HOME': home}, stdout=subprocess.PIPE)
    if done.returncode != 0:
        raise RuntimeError('the benchmark did not finish')

    outcomes: Outcomes = json.loads(done.stdout)
    return outcomes


def measure(bench: Bench) -> Result:
    faults = FAULTS if bench.plan.share == 1 else ['freeze']
    return Result(measure_in_namespaces(bench.tools.build, '--faults', *faults), disruption_load.POLICY)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('build', type=Path, help=f'a build directory with {", ".join(PROGRAMS)}')
    parser.add_argument('--etcd', metavar='PROGRAM', help='by default from PATH, or where scripts/bench puts it')
    parser.add_argument('--faults', nargs='+', choices=FAULTS, default=list(FAULTS))
    parser.add_argument('--sides', nargs='+', choices=SIDES, default=SIDES, help="kvd, or etcd's troubled member")
    parser.add_argument('--inside', help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    arguments.build = arguments.build.resolve()
    arguments.etcd = Path(arguments.etcd or servers.Tools(arguments.build).find('etcd') or 'etcd').resolve()

    if os.geteuid() != 0 or not shutil.which('ip') or not shutil.which('nft'):
        parser.error('it makes network namespaces; run it as root, with iproute2 and nftables installed')
    if not all((arguments.build / program).exists() for program in PROGRAMS):
        parser.error(f'a program is missing; run: ninja -C {arguments.build} {" ".join(PROGRAMS)}')
    if arguments.sides != ['kvd'] and not arguments.etcd.exists():
        parser.error(f'there is no {arguments.etcd}; name one with --etcd, or measure only --sides kvd')
    if arguments.inside and os.getpid() != 1:
        parser.error('--inside changes routes and the firewall, so it is only for the namespaces of this program')
    return arguments


def main() -> None:
    arguments = parse()
    if arguments.inside:
        print(json.dumps(measure_all(arguments)))
        return

    print(disruption_report.table(measure_in_namespaces(*sys.argv[1:])), end='')


if __name__ == '__main__':
    try:
        main()
    except (RuntimeError, subprocess.SubprocessError) as error:
        sys.exit(str(error))
    except KeyboardInterrupt:
        sys.exit(130)
