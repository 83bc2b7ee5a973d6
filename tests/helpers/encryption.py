# SPDX-License-Identifier: Apache-2.0
"""Keys for encryption at rest, and what the files of a stopped node show."""

import hashlib
import json
import os
import subprocess

from helpers.cluster import Cluster, equal

PATIENCE = 120
KEY_VARIABLE = 'KVD_STORAGE_ENCRYPTION_KEY_FILE'
# Values without repetition, so that compression leaves them recognisable.
ROWS = {f'key{i}': hashlib.sha256(str(i).encode()).hexdigest() for i in range(100)}


def make_key(ctl, name, text=None, mode=0o600):
    with open(ctl.path(name), 'w', encoding='ascii') as file:
        file.write(os.urandom(32).hex() + '\n' if text is None else text)
    os.chmod(ctl.path(name), mode)
    return ctl.path(name)


def use_key(ctl, key):
    """Sets the key file of the nodes that start from now on; '' is none."""
    ctl.environment[KEY_VARIABLE] = key
    return key


def encrypted_cluster(kvctl, kvd, nodes):
    ctl = Cluster(kvctl, kvd, nodes=nodes)
    use_key(ctl, make_key(ctl, 'key'))
    return ctl


def data(ctl, node='n1', *more):
    return os.path.join(ctl.dir, node, 'data', *more)


def run_kvd(ctl, *words, under=()):
    return subprocess.run([*under, ctl.environment['KVD'], *words], env=ctl.environment, capture_output=True,
                          text=True, timeout=PATIENCE, check=False)


def succeeds(done):
    equal((done.returncode, done.stderr if done.returncode else ''), (0, ''))
    return done.stdout


def rows_of(lines):
    return {row['key']: row['value'] for row in map(json.loads, lines.splitlines())}


def files_of(folder):
    found = {}
    for parent, _, names in os.walk(folder):
        for name in names:
            with open(os.path.join(parent, name), 'rb') as file:
                found[os.path.join(parent, name)] = file.read()
    return found


def showing(folder, texts=tuple(ROWS.values())):
    """The suffixes of the files that contain one of TEXTS."""
    return {os.path.splitext(path)[1] for path, content in files_of(folder).items()
            if any(text.encode() in content for text in texts)}
