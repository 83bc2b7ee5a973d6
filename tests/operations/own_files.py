# SPDX-License-Identifier: Apache-2.0
"""Stored values stay where they were put, and only their owner can read them, whatever the umask.

usage: own_files.py KVCTL KVD      (TAP on stdout)
"""

import os
import pathlib
import subprocess
import sys

from helpers.backups import SLOW, parts
from helpers.claims import claim
from helpers.cluster import Cluster, equal, run_tests, stretched, wait_for


def everything_in(*folders):
    paths = [path for folder in map(pathlib.Path, folders) for path in (folder, *folder.rglob('*'))]
    claim(len(paths), '>', len(folders))
    return paths


def open_to_others(paths):
    return [str(path) for path in paths if os.stat(path).st_mode & 0o077]


def kvd(c, *words, **more):
    subprocess.run([c.environment['KVD'], *words], check=True, timeout=stretched(60), **more)


def stores_backups_salvages_and_archives_are_private(c):
    c.must('backup', 'create', 'nightly', *SLOW)
    c.must('archive', 'run', 'file://' + c.path('archive'), '--once', *SLOW)
    c.kill('n1')
    kvd(c, '--salvage', f'{c.dir}/n1/data', c.path('salvaged'), capture_output=True)
    found = open_to_others(everything_in(f'{c.dir}/n1/data', c.path('salvaged'), c.path('archive')))
    c.start('n1')
    equal(found, [])


def a_start_closes_what_an_earlier_release_left_open(c):
    c.must('backup', 'create', 'old', *SLOW)
    c.kill('n1')
    folders = f'{c.dir}/n1/data/store', f'{c.dir}/n1/data/backups'
    for path in everything_in(*folders):
        path.chmod(0o755)
    c.start('n1')
    c.must('backup', 'create', 'new', *SLOW)
    equal(open_to_others(everything_in(folders[1])), [])


def a_new_file_with_an_export_is_private(c):
    c.must('backup', 'create', 'read', *SLOW)
    with open(c.path('exported'), 'wb') as exported, open(c.path('read'), 'wb') as read:
        subprocess.run([c.kvctl, 'export', *SLOW], env=c.environment, stdout=exported, stderr=subprocess.DEVNULL,
                       check=True, timeout=stretched(60))
        kvd(c, '--read-backup', *parts(c, 'read', ['n1']), stdout=read, stderr=subprocess.DEVNULL)
    for name in 'exported', 'read':
        claim('4111', 'in', pathlib.Path(c.path(name)).read_text())
        equal(open_to_others([c.path(name)]), [])


def a_development_node_keeps_the_data_directory_of_its_file(c):
    addresses = pathlib.Path(c.path('kept/addresses'))
    pathlib.Path(c.path('dev.yaml')).write_text(f'node: {{data_dir: "{addresses.parent}"}}\n'
                                                'listen: {client: "127.0.0.1:0", peer: "127.0.0.1:0", '
                                                'http: "off"}\n')
    for words in ['put', 'k', 'v', '-c', 'strong'], ['get', 'k', '-c', 'strong']:
        with subprocess.Popen([c.environment['KVD'], '--dev', '--config', c.path('dev.yaml')],
                              stderr=subprocess.DEVNULL) as node:
            try:
                client = wait_for('the address', lambda: dict(
                    line.split('=') for line in addresses.read_text().split())['client'])
                out = wait_for('the node', lambda: c.must(*words, '-e', client, *SLOW))
            finally:
                node.terminate()
    equal(out, b'v')


def main(*programs):
    os.umask(0)
    with Cluster(*programs, nodes=1) as c:
        c.must('put', 'card', '4111', '-c', 'strong', *SLOW)
        return run_tests([stores_backups_salvages_and_archives_are_private,
                          a_start_closes_what_an_earlier_release_left_open, a_new_file_with_an_export_is_private,
                          a_development_node_keeps_the_data_directory_of_its_file], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
