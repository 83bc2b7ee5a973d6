# SPDX-License-Identifier: Apache-2.0
"""Takes the pictures of the status page in docs/images anew: three nodes under a mixed load, of which one dies.

usage: pictures.py KVCTL KVD DIRECTORY
"""

import contextlib
import os
import shutil
import subprocess
import sys

from helpers.browser import Browser
from helpers.cluster import Cluster, wait_for
from helpers.status_page import NARROW, WIDTH, address, wait_verdict

LOAD = ['bench', '--mix', 'get@eventual=50,get@strong=20,put@eventual=15,put@strong=15', '--clients', '1', '--inflight', '64', '--keys', '2000',
        '--preload', '--size', '200', '--timeout', '3s']
HEALTHY_S, DEGRADED_S = 90, 15
HEIGHT_MAX = 1800


def shoot(browser, directory, name):
    path = os.path.join(directory, name)
    browser.screenshot(path, min(browser.run('document.body.scrollHeight'), HEIGHT_MAX))
    if shutil.which('pngquant'):  # a quarter of the size
        subprocess.run(['pngquant', '--force', '--ext', '.png', '64', path], check=False)


@contextlib.contextmanager
def load(ctl, seconds):
    """The load begins SECONDS before the block and outlasts it, so that the page has clients to show."""
    with subprocess.Popen([ctl.kvctl, *LOAD, '--duration', '10m', '--rate', '400'], env=ctl.environment) as bench:
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                sys.exit(f'the load ended with {bench.wait(seconds)}')
            yield
        finally:
            bench.kill()


def main():
    kvctl, kvd, directory = sys.argv[1:]
    with Cluster(kvctl, kvd, partitions=256) as ctl, Browser() as browser:
        browser.look(WIDTH, 900)
        browser.open(f'http://{address(ctl)}/')
        for name, quota, size in ('sessions', '4MiB', 200), ('thumbnails', '1MiB', 480), ('orders', 'none', 900):
            ctl.must('bucket', 'create', name, '--quota', quota)
            rows = ''.join(f'{i}\t{"x" * size}\n' for i in range(2000))
            ctl.must('load', '-', '--format', 'tsv', '--bucket', name, stdin=rows.encode())
        ctl.must('config', 'set', 'trace.slow', '0')  # so that the page has some timelines to draw
        ctl.must('incr', 'visits', '--trace')
        ctl.must('config', 'set', 'trace.slow', '1s')
        with load(ctl, HEALTHY_S):
            wait_verdict(browser, 'Healthy')
            shoot(browser, directory, 'page.png')
        ctl.kill('n3')
        with load(ctl, DEGRADED_S):
            wait_verdict(browser, 'Degraded')
            browser.look(WIDTH, 900, 'dark')
            wait_for('the row of n3', lambda: 'down' in browser.run('document.querySelector("#nodes").innerText'))
            shoot(browser, directory, 'page-dark.png')
            browser.look(NARROW, 800)
            wait_for('it fits', lambda: browser.run('document.documentElement.scrollWidth') <= NARROW)
            shoot(browser, directory, 'page-narrow.png')


if __name__ == '__main__':
    main()
