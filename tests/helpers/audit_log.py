# SPDX-License-Identifier: Apache-2.0
"""Reading a node's audit log."""

import json
import os

from helpers.cluster import wait_for


def path(c, name):
    return os.path.join(c.dir, 'n1', 'data', 'audit', name)


def events(c, name):
    with open(path(c, name + '.jsonl'), encoding='utf-8') as file:
        return [json.loads(line) for line in file.read().rpartition('\n')[0].splitlines()]


def logged(c, file, **fields):
    return wait_for(f'{fields} in {file}.jsonl',
                    lambda: [event for event in events(c, file) if fields.items() <= event.items()])
