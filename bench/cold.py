# SPDX-License-Identifier: Apache-2.0
"""Measures requests whose keys are not cached, against a cluster that has all its keys in memory."""

import contextlib
import glob
import os
import shutil
import sys
import threading
from collections.abc import Iterator
from typing import Any

import servers
from sides import let_rest

CACHED_KEYS = 100000
ROWS = ('cold_get', 'cold_put', 'cold_ten_times', 'cold_disk')
EVICT_SECONDS = 0.01


class SmallKvrocks(servers.Kvrocks):
    """With as much cache as kvd's two together. It serves only gets, so it is loaded without fsyncs."""

    def spawn(self, argv: list[str], **options: Any) -> Any:
        return super().spawn([*argv, '--rocksdb.block_cache_size', '64', '--rocksdb.write_options.sync', 'no'],
                             **options)


def caches(size: str) -> dict[str, str]:
    return {'KVD_STORAGE_CACHE_SIZE': size, 'KVD_STORAGE_RECORD_CACHE_SIZE': size}


@contextlib.contextmanager
def kept_out_of_the_page_cache(folder: str) -> Iterator[None]:
    """Evicts the table files under FOLDER again and again, as a machine with little memory would."""
    done = threading.Event()

    def evict() -> None:
        while not done.wait(EVICT_SECONDS):
            for name in glob.glob(f'{folder}/*/data/store/*.sst'):
                with contextlib.suppress(FileNotFoundError), open(name, 'rb') as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    thread = threading.Thread(target=evict)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def warm_up(bench: Any, kvd: Any, keys: int) -> None:
    """Reads as many keys as there are, and waits for the compaction that such reads bring."""
    kvd.run(kvd.bench('get@strong=1', '--ops', keys, '--clients', 4, '--inflight', 64, '--keys', keys))
    let_rest(bench.plan, kvd)


def three_nodes(bench: Any) -> None:
    if not bench.wants(*ROWS):
        return
    keys = 2 * bench.plan.keys
    cached = bench.start(servers.Kvd, keys=CACHED_KEYS)
    cold = bench.start(servers.Kvd, keys=keys, **caches('32MiB'))

    def measure(name: str, operation: str, limit: float | None) -> None:
        bench.growth(name, 'all keys cached', operation, cold, cached, limit, keys=keys, peer_keys=CACHED_KEYS)
    warm_up(bench, cold, keys)
    measure('cold_get', 'get_strong', 2.5)
    with kept_out_of_the_page_cache(cold.dir):
        measure('cold_disk', 'get_strong', None)
    measure('cold_put', 'put_strong', 1.7)
    if bench.wants('cold_ten_times'):
        cold.variables.update(caches('8MiB'))
        for node in ('n1', 'n2', 'n3'):
            cold.restart(node, bench.tools)
        warm_up(bench, cold, keys)
        measure('cold_ten_times', 'get_strong', None)
    bench.stop(cached, cold)


def one_node(bench: Any) -> None:
    if not bench.wants('cold_kvrocks'):
        return
    if not shutil.which('kvrocks'):
        print('bench: cold_kvrocks is left out: kvrocks is not in PATH', file=sys.stderr)
        return
    keys = 2 * bench.plan.keys
    kvd = bench.start(servers.Kvd, keys=keys, nodes=1, **caches('32MiB'))
    kvrocks = bench.start(SmallKvrocks, keys=keys)
    warm_up(bench, kvd, keys)
    bench.growth('cold_kvrocks', 'kvrocks', 'get', kvd, kvrocks, 1, keys=keys)
    bench.stop(kvd, kvrocks)
