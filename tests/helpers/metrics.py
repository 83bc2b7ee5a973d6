# SPDX-License-Identifier: Apache-2.0
"""The nodes' metrics."""

import contextlib
import http.client
import os

from helpers.cluster import wait_for

METRICS_LAG_SECONDS = 0.5  # shards publish every 100 ms, and a node reuses its page for as long


def node_metrics(c, *names):
    """For each node, the sum of the series that begin with one of NAMES. It includes all that happened before."""
    def read(address, starts):
        with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as link:
            link.request('GET', '/metrics')
            return sum(float(line.split()[-1]) for line in link.getresponse() if line.startswith(starts))
    uptime = b'kvd_uptime_seconds'
    with open(os.path.join(c.dir, 'http'), encoding='ascii') as file:
        due = {address: read(address, uptime) + METRICS_LAG_SECONDS for address in file.read().split()}
    wait_for('newer metrics', lambda: all(read(address, uptime) >= seconds for address, seconds in due.items()))
    return [read(address, names) for address in due]


def metric(c, *names):
    return sum(node_metrics(c, *names))
