# SPDX-License-Identifier: Apache-2.0
"""The rows of kvctl archive: whether it keeps up, how fast a restore is, and how large the archive gets."""

import base64
import datetime
import json
import os
import random
import subprocess
import time
from typing import Any

import machine
import servers

VALUE_SIZE = 100
KEYS_MAX = 200000
LOAD_SECONDS_MIN = 3
INTERVAL_SECONDS = 1
# Row -> the operation, the clients, and the requests that each has in flight.
LOADS = {'archive_rate': ('put_strong', 64, 1), 'archive_rate_peak': ('put_eventual', 16, 64)}


def kvctl(kvd: Any, *words: str) -> list[str]:
    return [kvd.tools.path('cli/kvctl'), *words, '-e', kvd.addresses]


def url_of(kvd: Any) -> str:
    return 'file://' + os.path.join(os.path.abspath(kvd.dir), 'archive')


def key_flags(kvd: Any) -> list[str]:
    path = os.path.join(kvd.dir, 'key')
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
        file.write(os.urandom(32).hex())
    return ['--encryption-key-file', path]


def write_rows(kvd: Any, keys: int, seed: int) -> str:
    """Returns the path of a file for kvctl load, with values that do not compress."""
    rng, path = random.Random(seed), os.path.join(kvd.dir, 'rows.jsonl')
    with open(path, 'w', encoding='ascii') as file:
        for i in range(keys):
            value = base64.b64encode(rng.randbytes(VALUE_SIZE)).decode()
            file.write(json.dumps({'key': f'{i:0{servers.KEY_SIZE}}', 'value_b64': value}) + '\n')
    return path


def keeping_up(bench: Any, row: Any, target: Any, name: str) -> None:
    """A mark ends only when the archiver has all changes before it, so the time between marks shows any lag."""
    kvd = bench.start(servers.Kvd, keys=1)
    seconds = max(LOAD_SECONDS_MIN, 2 * bench.plan.seconds)
    argv = kvctl(kvd, 'archive', 'run', url_of(kvd), '--interval', f'{INTERVAL_SECONDS}s', '-o', 'jsonl',
                 *key_flags(kvd))
    with subprocess.Popen(argv, stdout=subprocess.PIPE, env=kvd.environment()) as archiver:
        try:
            assert archiver.stdout
            marks = [archiver.stdout.readline()]
            meters = machine.CpuMeter([archiver.pid]), machine.CpuMeter(kvd.pids())
            before = [meter.read_us() for meter in meters]
            puts = servers.answered(kvd.run(kvd.load(*LOADS[name], bench.plan.keys, VALUE_SIZE, seconds,
                                                     bench.plan.interval_ms)))
            ended = time.time()
            while marks[-1] and time_of(marks[-1]) < ended:
                marks.append(archiver.stdout.readline())
            if not marks[-1]:
                raise RuntimeError('the archiver has ended')
            ours, nodes = ({'cpu_us': (meter.read_us() - start) / puts, 'ops': puts / seconds}
                           for meter, start in zip(meters, before))
            memory = machine.peak_resident_mib(archiver.pid)
        finally:
            archiver.terminate()
    longest = max(time_of(later) - time_of(earlier) for earlier, later in zip(marks, marks[1:]))
    bench.emit(row(name, 'the nodes', ours, nodes, [
        target('longest s between marks', longest, 3 * INTERVAL_SECONDS),
        target('MiB of the archiver', memory, 256)], short=True))


def time_of(line: bytes) -> float:
    return datetime.datetime.fromisoformat(json.loads(line)['time']).timestamp()


def restore_and_size(bench: Any, row: Any, target: Any) -> None:
    """The archive has a base and one change of every key. Each turn fills a new bucket."""
    kvd, keys = bench.start(servers.Kvd, keys=1), min(bench.plan.keys, KEYS_MAX)
    key = key_flags(kvd)
    for seed in range(2):
        path = write_rows(kvd, keys, seed)
        kvd.run(kvctl(kvd, 'load', path, '--bucket', '1', '-c', 'strong'))
        kvd.run(kvctl(kvd, 'archive', 'run', url_of(kvd), '--once', *key))
    kvd.run(kvctl(kvd, 'archive', 'end'))
    if bench.wants('archive_size'):
        stored = sum(os.path.getsize(os.path.join(folder, name))
                     for folder, _, names in os.walk(os.path.join(kvd.dir, 'archive')) for name in names)
        ratio = stored / (2 * keys * (servers.KEY_SIZE + VALUE_SIZE))
        bench.emit(row('archive_size', 'the data and its changes', None, None,
                       [target('times their size', ratio, 1)], ratio=ratio, ratio_of='size', keys=keys, short=True))
    if not bench.wants('archive_restore'):
        return
    restore = ['archive', 'restore', url_of(kvd), *key, '--bucket', '1']
    # A restore creates a named bucket, so the load that it is compared with is charged for a creation too.
    commands = (([*restore, '--into'], 'new{}'), ([*restore, '--into'], '{}'), (['bucket', 'create'], 'empty{}'),
                (['load', path, '-c', 'strong', '--bucket'], '{}'))
    turns, took = (0, 1, 2, 3, 3, 2, 1, 0) * min(bench.plan.turns, 2), [0.0] * len(commands)
    for bucket, side in enumerate(turns, 2):
        (words, name), began = commands[side], time.monotonic()
        kvd.run(kvctl(kvd, *words, name.format(bucket)))
        took[side] += time.monotonic() - began
    new, existing, creating, loading = took
    ours, load = ({'ops': keys * turns.count(0) / seconds} for seconds in (new, creating + loading))
    ratio = ours['ops'] / load['ops']
    bench.emit(row('archive_restore', 'kvctl load -c strong', ours, load, [
        target('times the rate of load', ratio, 1, at_least=True)],
        ratio=ratio, ratio_of='ops', existing_bucket_ratio=loading / existing, keys=keys, short=True))


def run(bench: Any, row: Any, target: Any) -> None:
    """All rows of this file. ROW and TARGET are the functions of rows.py."""
    for name in filter(bench.wants, LOADS):
        keeping_up(bench, row, target, name)
        bench.stop()
    if bench.wants('archive_restore', 'archive_size'):
        restore_and_size(bench, row, target)
        bench.stop()
