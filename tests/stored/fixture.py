# SPDX-License-Identifier: Apache-2.0
"""What generate.py and stored.py agree on: the layout of a fixture, and the network that its nodes need.

releases/VERSION.tar.xz has a folder for each of two clusters:

  outage/   three nodes, killed with locked keys. n1 then ran alone, and has hints and held writes
  move/     four nodes, killed while n4 was joining. From level 3 they are encrypted and require logins

Each has cluster/ (a directory of kvctl dev, with the backups), archive/, exports/ and facts.json. The facts list
the contents as {bucket: {key: row}}, with bytes as Latin-1. A row has 'value', and may have 'type' and 'ttl_s'.
"""

import base64
import os
import pathlib
import subprocess
import sys
import urllib.request

from helpers.cluster import own_network
from helpers.resp import address_of

RELEASES = pathlib.Path(__file__).resolve().parent / 'releases'
SUFFIX = '.tar.xz'
CLUSTER_DIR = '@DIR@'  # stands for the path of cluster/ in each kvd.yaml
NODES = 'n1', 'n2', 'n3'
MOVE_PARTITIONS = 64  # enough for several rounds of moves
PATIENCE = 120  # seconds

# The feature levels that brought what a fixture has.
CATALOG_LEVEL = 3  # also transactions, watches, users, CSV and encryption
ARCHIVE_LEVEL = 4  # also collections
PAGES_LEVEL = 5  # also streams
HELD_LEVEL = 6  # also consumer groups
AVAILABLE_LEVEL = 7

ACCOUNTS = [f'account{i}' for i in range(12)]
BALANCE = 1000


def isolate():
    """Runs this program again on a network and with a host name of its own. Returns False if it cannot."""
    if os.environ.get('KV_ISOLATED'):
        own_network()  # which also brings up the loopback device
        return True

    for words in ['unshare', '--net', '--uts'], ['unshare', '--user', '--map-root-user', '--net', '--uts']:
        if subprocess.run([*words, 'true'], capture_output=True, check=False).returncode == 0:
            os.execvpe(words[0], [*words, sys.executable, '-B', *sys.argv], {**os.environ, 'KV_ISOLATED': '1'})
    return False


def password(user):
    return f'the password of {user}'


def write_secret(path, text):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
        file.write(text)


def login(ctl, user):
    """The environment in which kvctl logs in as USER."""
    write_secret(ctl.path(user + '.password'), password(user) + '\n')
    return {'KVCTL_USER': user, 'KVCTL_PASSWORD_FILE': ctl.path(user + '.password')}


def metric(ctl, node, name):
    """The sum of the series of NODE that begin with NAME, which may include labels."""
    request = urllib.request.Request('http://%s:%d/metrics' % address_of(ctl, node, 'http'))
    user = ctl.environment.get('KVCTL_USER')
    if user:
        secret = base64.b64encode(f'{user}:{password(user)}'.encode()).decode()
        request.add_header('Authorization', 'Basic ' + secret)

    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE) as page:
        lines = page.read().decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith((name + ' ', name + '{')))
