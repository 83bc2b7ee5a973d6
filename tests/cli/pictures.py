# SPDX-License-Identifier: Apache-2.0
"""Takes the pictures of the status page in docs/images anew: three nodes under a mixed load, of which one dies.

usage: pictures.py KVCTL KVD DIRECTORY
"""

import os
import shutil
import signal
import subprocess
import sys
import time

from browser import Browser
from cluster import Cluster, pause, wait_for
from page import NARROW, WIDTH, address, wait_verdict

LOAD = ['bench', '--mix', 'get@eventual=50,get@strong=20,put@eventual=15,put@strong=15', '--clients', '4', '--keys', '2000',
        '--preload', '--size', '200', '--timeout', '3s']
HEALTHY_S, DEGRADED_S, STALL_S, REFRESH_S = 130, 20, 0.15, 2.5


def shoot(browser, directory, name):
    path = os.path.join(directory, name)
    browser.screenshot(path, browser.run('document.body.scrollHeight'))
    if shutil.which('pngquant'):  # a quarter of the size
        subprocess.run(['pngquant', '--force', '--ext', '.png', '64', path], check=False)


def make_slow_operation(ctl, browser):
    """Stops n2 and n3 for a moment, so that a strong put at n1 waits for its quorum and the page draws its timeline."""
    def pid(node):
        with open(os.path.join(ctl.dir, node, 'pid'), encoding='ascii') as file:
            return int(file.read())
    keys = (f'order/{i}' for i in range(100))
    while not browser.run('document.querySelectorAll("#slow .timeline").length'):
        with subprocess.Popen([ctl.kvctl, 'shell'], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, env=ctl.environment) as shell:
            def put():
                shell.stdin.write(f'put {next(keys)} paid -c strong\n'.encode())
                shell.stdin.flush()
                time.sleep(STALL_S)
            put()  # connects
            pause(pid('n2'))
            pause(pid('n3'))
            put()
            for node in 'n2', 'n3':
                os.kill(pid(node), signal.SIGCONT)
        time.sleep(REFRESH_S)


def main():
    kvctl, kvd, directory = sys.argv[1:]
    with Cluster(kvctl, kvd, partitions=256) as ctl, Browser() as browser:
        browser.look(WIDTH, 900)
        browser.open(f'http://{address(ctl)}/')
        make_slow_operation(ctl, browser)
        ctl.must(*LOAD, '--duration', f'{HEALTHY_S}s', '--rate', '400', seconds=HEALTHY_S + 60)
        wait_verdict(browser, 'Healthy')
        shoot(browser, directory, 'page.png')
        ctl.kill('n3')
        ctl.run(*LOAD, '--duration', f'{DEGRADED_S}s', '--rate', '400', seconds=DEGRADED_S + 60)
        wait_verdict(browser, 'Degraded')
        browser.look(WIDTH, 900, 'dark')
        wait_for('the row of n3', lambda: 'down' in browser.run('document.querySelector("#nodes").innerText'))
        shoot(browser, directory, 'page-dark.png')
        browser.look(NARROW, 800)
        wait_for('it fits', lambda: browser.run('document.documentElement.scrollWidth') <= NARROW)
        shoot(browser, directory, 'page-narrow.png')


if __name__ == '__main__':
    main()
