# SPDX-License-Identifier: Apache-2.0
"""The status page in a browser."""

import os

from helpers.cluster import wait_for

WIDTH, NARROW = 1180, 390


def address(ctl, node=0):
    with open(os.path.join(ctl.dir, 'http'), encoding='utf-8') as file:
        return file.read().split()[node]


def wait_verdict(browser, words):
    wait_for(words, lambda: words in browser.run('document.getElementById("verdict-state").textContent'),
             seconds=60)
