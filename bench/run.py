# SPDX-License-Identifier: Apache-2.0
"""
Runs benchmarks one after the other, prints their figures, and saves those that are parts of the manual's page.

usage: run.py BUILD (--page | --only NAME,NAME [--save]) [--brief] [--json] [--dir DIR]
       run.py BUILD --report

BUILD is a build directory with -Dbench=true. Run through scripts/bench, which makes it and fetches the baselines.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import applications
import archives
import capacity
import commands
import disruption
import failover
import growth
import kvrocks
import large_hash
import machine
import others
import report
import servers
import sizing
import stalls
from harness import BRIEF, Bench, Plan, Result


class Benchmark(NamedTuple):
    measure: Callable[[Bench], Result]
    peers: tuple[str, ...] = ()  # of servers.PEERS
    needs_root: bool = False


# Those that report.PARTS names are on the page.
BENCHMARKS = {
    'disruption': Benchmark(disruption.measure, ('etcd',), needs_root=True),
    'failover': Benchmark(failover.measure, ('Redis',), needs_root=True),
    'port': Benchmark(sizing.beside_valkey, ('Valkey',)),
    'applications': Benchmark(applications.measure, ('Redis',)),
    'hash': Benchmark(large_hash.measure, ('Redis',)),
    'kvrocks': Benchmark(kvrocks.measure, ('Kvrocks',)),
    'etcd': Benchmark(sizing.beside_etcd, ('etcd',)),
    'others': Benchmark(others.measure, ('etcd',)),
    'growth': Benchmark(growth.measure, ('Redis',)),
    'capacity': Benchmark(capacity.measure),
    'commands': Benchmark(commands.measure, ('Valkey',)),
    'encryption': Benchmark(others.encryption),
    'queue_stall': Benchmark(stalls.measure),
    'archive_rate': Benchmark(archives.strong_puts),
    'archive_rate_peak': Benchmark(archives.bulk_load),
}

PRODUCT = ['client', 'common', 'replication', 'server', 'storage', 'meson.build']


def say(text: str) -> None:
    print(f'bench: {text}', file=sys.stderr, flush=True)


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog='scripts/bench', description='Measures kvd, and its peers beside it.',
                                     epilog='scripts/bench --prepare only builds kvd and fetches the peers. bench/README.md describes the benchmarks.')
    parser.add_argument('build', help=argparse.SUPPRESS)
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument('--page', action='store_true', help='measure and save all parts of docs/reference/benchmarks.md')
    what.add_argument('--only', metavar='NAME,...', help=f'measure these, in this order: {", ".join(BENCHMARKS)}')
    what.add_argument('--report', action='store_true', help='measure nothing: rewrite the page and the README from the saved results')
    parser.add_argument('--save', action='store_true', help='rewrite each part of the page as soon as it is measured')
    parser.add_argument('--brief', action='store_true', help='only show that a benchmark runs: few keys and short turns')
    parser.add_argument('--json', action='store_true', help='print one JSON object for each benchmark')
    parser.add_argument('--dir', metavar='DIR', help='where data goes: the disk to measure')
    options = parser.parse_args(words)

    options.save |= options.page
    options.names = options.only.split(',') if options.only else [name for name in BENCHMARKS if options.page and name in report.PARTS]
    if options.save and options.brief:
        parser.error('the figures of --brief mean nothing, so they cannot be saved')

    for name in options.names:
        if name not in BENCHMARKS:
            parser.error(f'there is no benchmark "{name}"; choose from {", ".join(BENCHMARKS)}')
        if options.save and name not in report.PARTS:
            parser.error(f'{name} is not on the page; leave out --save')
        if BENCHMARKS[name].needs_root and os.geteuid() != 0:
            parser.error(f'{name} makes network namespaces; run it as root')
        for peer in BENCHMARKS[name].peers:
            if not servers.Tools(options.build).find(peer):
                parser.error(f'{name} compares with {peer}; put {servers.PEERS[peer]} into PATH, or install micromamba, which then fetches it')
    return options


def commit() -> str:
    """The last one that changed the server or its client, so that a commit of results or docs does not count."""
    def git(*words: str) -> str:
        return subprocess.run(['git', '-C', report.ROOT, *words, '--', *PRODUCT], capture_output=True, text=True).stdout.strip()

    if not (report.ROOT / '.git').exists():
        return 'unknown'
    return git('log', '-1', '--format=%h', '--abbrev=8') + ('-dirty' if git('status', '--porcelain') else '')


def handicap(tools: servers.Tools) -> str:
    """What makes the build slower than the package, if anything does."""
    options = {one['name']: one['value'] for one in json.loads(Path(tools.path('meson-info/intro-buildoptions.json')).read_text())}
    if options['verify_asserts']:
        return 'a test build'
    if options.get('b_pgo') != 'use':
        return 'no profile-guided optimization'
    return ''


def measure(benchmark: Benchmark, options: argparse.Namespace) -> dict[str, Any]:
    """A part as benchmarks.json has it."""
    tools = servers.Tools(options.build)
    about = {'commit': commit(), 'handicap': handicap(tools), **machine.settings(), 'peers': [tools.version(peer) for peer in benchmark.peers]}

    with tempfile.TemporaryDirectory(prefix='bench-', dir=os.path.abspath(options.dir or tools.build)) as folder:
        bench = Bench(BRIEF if options.brief else Plan(), tools, folder)
        try:
            result = benchmark.measure(bench)
        finally:
            bench.stop()
    return {'about': about | {'note': result.note}, 'rows': result.rows}


def main(words: list[str]) -> int:
    options = parse(words)
    if options.report:
        report.write()
        return 0

    failed = []
    for name in options.names:
        say(f'{name} starts')
        began = time.monotonic()
        try:
            part = measure(BENCHMARKS[name], options)
        except (RuntimeError, OSError, subprocess.SubprocessError) as error:
            say(f'{name} failed: {error}')
            failed.append(name)
            continue

        say(f'{name} took {time.monotonic() - began:.0f} s')
        if options.json:
            print(json.dumps({'name': name, **part}), flush=True)
        else:
            print(report.section(name, part) if name in report.PARTS else json.dumps(part['rows'], indent=1), flush=True)
        if options.save:
            report.save(name, part)

    if failed:
        say(f'to repeat what failed, use --only {",".join(failed)}{" --save" if options.save else ""}')
    return 1 if failed else 0


if __name__ == '__main__':
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main(sys.argv[1:]))
    except KeyboardInterrupt:
        sys.exit(130)
