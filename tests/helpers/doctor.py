# SPDX-License-Identifier: Apache-2.0
"""The findings of kvctl doctor, and the faults that cause them."""

import subprocess

from helpers.cluster import equal, wait_for

PATIENCE = 120
PASSED_AT, SYNC_DELAY_AT = 8, 24  # in struct preload_control of tests/cluster/preload.h
CONTROL_SIZE = 8192


def rules(ctl):
    return {f['rule']: f for f in ctl.json('doctor', codes=(0, 10))['findings']}


def restart(ctl, node, shell='', **variables):
    """With other variables, and after SHELL, which may set limits."""
    ctl.kill(node)
    done = subprocess.run(['sh', '-euc', f'{shell}\nexec "$@"', 'sh', ctl.kvctl,
                           'dev', 'start', node, '--dir', ctl.dir],
                          env={**ctl.environment, **variables}, stderr=subprocess.PIPE, timeout=60)
    equal((done.returncode, done.stderr.decode() if done.returncode else ''), (0, ''))


def wait_until_healthy(ctl):
    wait_for('all is well', lambda: ctl.json('status', codes=(0, 5))['state'] == 'healthy', PATIENCE)
