# SPDX-License-Identifier: Apache-2.0
"""Taking backups, and reading their files."""

import json
import os
import shutil
import subprocess

NODES = [f'n{i + 1}' for i in range(5)]  # more than replicas, so that no checkpoint has all accounts
SLOW = ('--timeout', '30s')


def parts(c, name, nodes=NODES):
    return [os.path.join(c.dir, node, 'data', 'backups', name) for node in nodes]


def read_backup(c, *arguments):
    done = subprocess.run([c.environment['KVD'], '--read-backup', *arguments], capture_output=True, timeout=60)
    return done.returncode, [json.loads(line) for line in done.stdout.splitlines()], done.stderr.decode()


def back_up(c, name='b', *login):
    """Takes a backup, and returns the folder that holds copies of its parts."""
    folder = c.path(name)
    for row in c.json('backup', 'create', name, *SLOW, *login)['nodes']:
        node = row['node']
        shutil.copytree(os.path.join(c.dir, node, 'data', 'backups', name), os.path.join(folder, node))
    return folder


def contents(c, bucket, *login):
    rows = c.must('export', '--bucket', bucket, *SLOW, *login).splitlines()
    return {row['key']: row['value'] for row in map(json.loads, rows)}


def setting(c, name, *login):
    return c.json('config', 'get', name, *SLOW, *login)[0]['value']
