# SPDX-License-Identifier: Apache-2.0
"""Moves the table files of a cluster into the page cache, or keeps them out of it."""

import contextlib
import glob
import os
import threading
from collections.abc import Iterator

EVICT_SECONDS = 0.01


def table_files(folder: str) -> list[str]:
    return glob.glob(f'{folder}/*/data/store/*.sst')


def fill(folder: str) -> None:
    for name in table_files(folder):
        with contextlib.suppress(FileNotFoundError), open(name, 'rb') as file:
            file.read()


@contextlib.contextmanager
def evicted(folder: str) -> Iterator[None]:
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
