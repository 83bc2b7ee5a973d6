# SPDX-License-Identifier: Apache-2.0
"""The Valkey server whose replies the Redis port must give."""

import contextlib
import shutil
import subprocess

from helpers.cluster import Skipped, wait_for
from helpers.resp import Connection

VERSION = '9.1'  # as in scripts/lib.sh


@contextlib.contextmanager
def valkey_server(cluster, *flags):
    """Yields the path of its socket."""
    found = shutil.which('valkey-server')
    if not found or f' v={VERSION}.' not in subprocess.check_output([found, '--version'], text=True):
        raise Skipped(f'valkey-server {VERSION} is not in PATH; scripts/test takes it from conda-forge')
    path = cluster.path('valkey.sock')
    words = [found, '--port', '0', '--unixsocket', path, '--save', '', '--dir', cluster.base, *flags]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL) as server:
        try:
            with wait_for('valkey-server', lambda: Connection(path)):
                pass
            yield path
        finally:
            server.kill()
