# SPDX-License-Identifier: Apache-2.0
"""Keeps a cluster's keys out of its caches, and compares its gets then with those of Kvrocks."""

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

EVICT_SECONDS = 0.01


class SmallKvrocks(servers.Kvrocks):
    """With as much cache as kvd's two together. It serves only gets, so it is loaded without fsyncs."""

    def spawn(self, argv: list[str], **options: Any) -> Any:
        return super().spawn([*argv, '--rocksdb.block_cache_size', '64', '--rocksdb.write_options.sync', 'no'],
                             **options)


def caches(size: str) -> dict[str, str]:
    return {'KVD_STORAGE_CACHE_SIZE': size, 'KVD_STORAGE_RECORD_CACHE_SIZE': size}


def table_files(folder: str) -> list[str]:
    return glob.glob(f'{folder}/*/data/store/*.sst')


def read_into_the_page_cache(folder: str) -> None:
    for name in table_files(folder):
        with contextlib.suppress(FileNotFoundError), open(name, 'rb') as file:
            file.read()


@contextlib.contextmanager
def kept_out_of_the_page_cache(folder: str) -> Iterator[None]:
    """Evicts the table files under FOLDER again and again, as a machine with little memory would."""
    done = threading.Event()

    def evict() -> None:
        while not done.wait(EVICT_SECONDS):
            for name in table_files(folder):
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
