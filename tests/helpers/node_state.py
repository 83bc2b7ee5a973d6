# SPDX-License-Identifier: Apache-2.0
"""A node's process, log and status."""

import json
import os
import urllib.request

from helpers.cluster import pause, wait_for


def status_json(ctl, node=0):
    """What the page of a node, n1 if not said, is made from."""
    with open(os.path.join(ctl.dir, 'http'), encoding='utf-8') as file:
        address = file.read().split()[node]
    with urllib.request.urlopen(f'http://{address}/status.json', timeout=20) as answer:
        return json.loads(answer.read())


def stall_moves_to(ctl, node, name):
    """Commits the staged NODE and stops its process, so that moves to it begin and go no further."""
    ctl.must('cluster', 'pause')
    ctl.must('cluster', 'commit')
    wait_until_heard(ctl, name)
    pause(node.process.pid)
    ctl.must('cluster', 'resume')


def wait_until_heard(ctl, name):
    """Until all nodes know that NAME has the map: before that nothing is moved to it."""
    def is_heard(asked):
        return {n['name']: n['epoch'] for n in status_json(ctl, asked)['nodes']}.get(name, 0) > 0
    wait_for(f'all have heard {name}', lambda: all(is_heard(node) for node in range(3)))


def pid_of(ctl, node):
    with open(os.path.join(ctl.dir, node, 'pid'), encoding='utf-8') as file:
        return int(file.read())


def log_of(ctl, node):
    with open(os.path.join(ctl.dir, node, 'log'), encoding='utf-8') as file:
        return file.read()
