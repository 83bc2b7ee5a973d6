# SPDX-License-Identifier: Apache-2.0
"""The rows of what archiving costs the cluster: the nodes' CPU for a put, and the p99 of transactions."""

import contextlib
import subprocess
from collections.abc import Iterator
from typing import Any

import archives
import servers
import txns

KEYS_DIVISOR = 5  # of the plan's keys: so many that few puts overwrite a change before it is archived
TXN_CLIENTS = 8  # leaves the archiver a share of the machine, as if it had its own


@contextlib.contextmanager
def archived(kvd: Any) -> Iterator[None]:
    """Runs an archiver with the default interval, from its first mark on. It must take another by the end."""
    argv = archives.kvctl(kvd, 'archive', 'run', archives.url_of(kvd), '-o', 'jsonl')
    with subprocess.Popen(argv, stdout=subprocess.PIPE, env=kvd.environment()) as archiver:
        try:
            assert archiver.stdout
            if not archiver.stdout.readline():
                raise RuntimeError('the archiver did not start')
            kvd.companions = [archiver.pid]
            yield
            if not archiver.stdout.readline():
                raise RuntimeError('the archiver has ended')
        finally:
            archiver.terminate()


def run(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """All rows of this file. PAIR, ROW and TARGET are the functions of rows.py."""
    keys = max(bench.plan.keys // KEYS_DIVISOR, 2)
    for name, kind, options, field, what, limit in (
            ('archive_put', servers.Kvd, {}, 'cpu_us', 'CPU', 1.25),
            ('archive_txn', txns.KvdTxns, {'clients': TXN_CLIENTS}, 'p99_us', 'p99', 1.1)):
        if not bench.wants(name):
            continue
        sides = [bench.start(kind, keys=keys) for _ in range(2)]
        with archived(sides[0]):
            ours, without = pair(bench.plan, *sides, 'put_strong', keys=keys, **options)
        ratio = ours[field] / without[field]
        bench.emit(row(name, 'no archiver', ours, without, [target(f'times the {what} without it', ratio, limit)],
                       ratio=ratio, ratio_of='cost' if what == 'CPU' else 'p99', keys=keys, short=True))
        bench.stop()
