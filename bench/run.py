# SPDX-License-Identifier: Apache-2.0
"""
Measures kvd and its peers.

usage: run.py BUILD [--quick] [--json] [--page | --only ROW,ROW] [--keys N] [--seconds N] [--turns N] [--dir DIR]
       run.py BUILD --report

BUILD is a build directory with -Dbench=true. Run through scripts/bench, which makes it.
"""

import argparse
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import machine
import report
import rows
from draft import Draft


class Tools:
    """Where programs are."""

    def __init__(self, build, old_kvd=None):
        self.old_kvd = old_kvd and os.path.abspath(old_kvd)
        self.build = os.path.abspath(build)

    def path(self, name):
        return os.path.join(self.build, name)

    def etcd(self):
        return shutil.which('etcd') or self.path('peers/usr/bin/etcd')

    def redis(self):
        return self.path('peers/redis-server')

    def versions(self) -> list[str]:
        programs = {'etcd': self.etcd(), 'Redis': self.redis(), 'Valkey': 'valkey-server'}
        told = {name: subprocess.run([path, '--version'], capture_output=True, text=True).stdout for name, path in programs.items() if shutil.which(path)}
        return [' '.join([name, *re.findall(r'\d+\.\d+\.\d+', text)[:1]]) for name, text in told.items()]


def parse(words):
    parser = argparse.ArgumentParser(prog='scripts/bench', description='Measures kvd, and its peers beside it.',
                                     epilog='scripts/bench --disruption measures one node in trouble, and has a --help of its own.')
    parser.add_argument('build', help=argparse.SUPPRESS)
    parser.add_argument('--quick', action='store_true', help='the main rows only, briefly: under five minutes')
    parser.add_argument('--json', action='store_true', help='one JSON object a row, as soon as it is known')
    parser.add_argument('--page', action='store_true', help='the rows of docs/reference/benchmarks.md, which it rewrites; resumes an interrupted run')
    parser.add_argument('--only', metavar='ROW,...', help='these rows only, with * for any text')
    parser.add_argument('--keys', type=int, metavar='N', help='different keys')
    parser.add_argument('--seconds', type=int, metavar='N', help='of each run')
    parser.add_argument('--turns', type=int, metavar='N', help='a short row: A B B A so many times, without waiting for a compaction')
    parser.add_argument('--dir', metavar='DIR', help='where data goes: the disk to measure')
    parser.add_argument('--old-kvd', metavar='PROGRAM', help='the kvd of an earlier release, for the rows that compare with it')
    parser.add_argument('--report', action='store_true', help='measure nothing: write docs/reference/benchmarks.md from docs/reference/benchmarks.json')
    options = parser.parse_args(words)
    if options.page and (options.quick or options.only or options.keys or options.seconds or options.turns):
        parser.error('--page has fixed rows and sizes, which its text describes; choose others with --only')
    if options.page and not shutil.which('valkey-server'):
        parser.error('--page compares with Valkey; put valkey-server into PATH, or install micromamba, which then fetches it')
    if options.page and os.geteuid() != 0:
        parser.error('--page cuts off a server in a network namespace; run it as root')
    return options


def build_name():
    """The last commit that changed the server or its client, so that a commit of results or docs starts no new build."""
    def git(*words):
        paths = ['base', 'client', 'collection', 'backup', 'health', 'net', 'proto', 'replication', 'resp', 'server', 'storage', 'meson.build']
        return subprocess.run(['git', '-C', report.ROOT, *words, '--', *paths], capture_output=True, text=True).stdout.strip()
    commit = git('log', '-1', '--format=%h', '--abbrev=8') if shutil.which('git') else ''
    return commit + ('-dirty' if git('status', '--porcelain') else '') if commit else 'unknown'


def show(row):
    """A row for people."""
    def number(value):
        return '-' if value is None else f'{value:.1f}' if isinstance(value, float) and value < 1000 else f'{value:.0f}'
    print(f'{row["row"]:<18} {row["peer"] or "":<28} cpu us/op {number(row["kvd_cpu_us"]):>7} / {number(row["peer_cpu_us"]):<7} '
          f'ratio {number(row["ratio"]):>6}  ops/s {number(row["kvd_ops"]):>7} / {number(row["peer_ops"]):<7} '
          f'p50 {number(row["kvd_p50_us"])} p99 {number(row["kvd_p99_us"])}'
          f'{"  DISTURBED" if row["disturbed"] else ""}', flush=True)


def main(words):
    options = parse(words)
    plan = rows.Plan(**{**(rows.QUICK if options.quick else rows.FULL),
                        **({'keys': options.keys} if options.keys else {}),
                        **({'seconds': options.seconds, 'turn_seconds': options.seconds} if options.seconds else {}),
                        **({'turns': options.turns, 'puts': 0, 'rest_seconds': 2} if options.turns else {})})
    if options.report:
        report.write()
        return 0
    tools = Tools(options.build, options.old_kvd)
    build = build_name()
    about = {'build': build, **machine.settings(), 'peers': tools.versions()}
    draft = Draft(Path(options.dir or tools.build, 'page.json'), about) if options.page else None
    only = draft.missing() if draft else options.only.split(',') if options.only else None
    folder = tempfile.mkdtemp(prefix='bench-', dir=options.dir or tools.build)
    results = []

    def emit(row):
        row.setdefault('keys', plan.keys)
        row.setdefault('short', bool(options.turns))
        row['build'] = build
        row['when'] = time.strftime('%Y-%m-%d %H:%M', time.gmtime())
        results.append(row)
        if options.json:
            print(json.dumps(row), flush=True)
        else:
            show(row)
        if draft:
            draft.add(row)

    def end(*_):
        raise KeyboardInterrupt

    signal.signal(signal.SIGTERM, end)
    bench = rows.Bench(plan, tools, folder, emit, only)
    began = time.monotonic()
    try:
        good = bench.run(options.quick and not only)
    except KeyboardInterrupt:
        return 130
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        bench.stop()
        shutil.rmtree(folder, ignore_errors=True)
    rows.say(f'{len(results)} rows in {time.monotonic() - began:.0f} s')
    if draft and draft.missing():
        rows.say(f'the page is unchanged, because {", ".join(draft.missing())} failed; run --page again for those')
        return 1
    signal.signal(signal.SIGTERM, end)  # the nodes would inherit SIG_IGN
    if draft and subprocess.call([sys.executable, '-B', Path(__file__).with_name('disruption.py'), tools.build, '--save'], stdout=sys.stderr) != 0:
        rows.say('the page is unchanged, because the benchmark of a node in trouble failed; run --page again for that')
        return 1
    if draft:
        draft.publish()
        return 0
    return 0 if good and results else 1


if __name__ == '__main__':
    sys.exit(main(sys.argv[1:]))
