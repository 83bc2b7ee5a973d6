# SPDX-License-Identifier: Apache-2.0
"""Backups of a cluster that is written to, and a new cluster made of them.

usage: backup.py KVCTL KVD
"""

import os
import shutil
import subprocess
import sys
import threading

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for

PATIENCE = 120
ROWS = {f'key{i}': f'value{i}' for i in range(300)}
GONE = [f'gone{i}' for i in range(100)]


class Writer:
    """Puts one key after the other, strongly, and keeps which were acknowledged."""

    def __init__(self, ctl):
        self.ctl, self.acknowledged, self.ends = ctl, [], False
        self.thread = threading.Thread(target=self.write)

    def write(self):
        number = 0
        while not self.ends:
            if self.ctl.run('put', f'written{number}', str(number), '-c', 'strong')[0] == 0:
                self.acknowledged.append(number)
            number += 1

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ends = True
        self.thread.join()

    def wait_for_more(self, count):
        before = len(self.acknowledged)
        wait_for(f'{count} more writes', lambda: len(self.acknowledged) >= before + count, PATIENCE)


def place(ctl, node, name):
    return os.path.join(ctl.dir, node, 'data', 'backups', name)


def copy(ctl, node, name):
    to = ctl.path(f'{name}-{node}')
    shutil.copytree(place(ctl, node, name), to)
    return to


def fill(ctl):
    ctl.must('load', '-', '--format', 'tsv', '-c', 'strong',
             stdin=''.join(f'{k}\t{v}\n' for k, v in [*ROWS.items(), *((k, 'x') for k in GONE)]).encode())
    ctl.must('del', *GONE, '-c', 'strong')
    ctl.must('put', 'key0', 'of another bucket', '--bucket', '7', '-c', 'strong')
    ctl.must('put', 'short', 'x', '--ttl', '1h', '-c', 'strong')
    ctl.must('put', 'bytes', '-', '-c', 'strong', stdin=b'\x00\xff\n')


def back_up_under_load(ctl):
    """What was acknowledged before the backup began."""
    load = subprocess.Popen([ctl.kvctl, 'bench', '--mix', 'put@strong=30,put=30,get=40', '--duration', f'{PATIENCE}s'],
                            env=ctl.environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        with Writer(ctl) as writer:
            writer.wait_for_more(10)
            before = list(writer.acknowledged)
            told = ctl.json('backup', 'create', 'nightly')
            writer.wait_for_more(5)
    finally:
        load.terminate()
        load.wait(PATIENCE)
    equal(told['partitions_without_majority'], 0)
    equal([(n['node'], n['state']) for n in told['nodes']], [('n1', 'done'), ('n2', 'done'), ('n3', 'done')])
    return before


def assert_restored(new, written):
    expected = {**ROWS, **{f'written{n}': str(n) for n in written}}
    out = new.must('mget', *expected, '-c', 'strong', '--timeout', '20s', '-o', 'raw').decode()
    equal(dict(line.split('\t') for line in out.splitlines()), expected)
    equal(new.run('mget', *GONE, '-c', 'strong', '-o', 'raw')[:2], (3, b''))
    equal(new.must('get', 'key0', '--bucket', '7', '-c', 'strong'), b'of another bucket')
    equal(new.must('get', 'bytes', '-c', 'strong'), b'\x00\xff\n')
    equal(0 < int(new.must('ttl', 'short')) <= 3600_000, True)


def two_of_three_nodes_are_enough_for_a_new_cluster_of_four(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        fill(ctl)
        written = back_up_under_load(ctl)
        copies = [copy(ctl, node, 'nightly') for node in ('n1', 'n3')]
        ctl.must('backup', 'verify', *copies)
        ctl.must('dev', 'down', '--dir', ctl.dir)
        shutil.rmtree(ctl.dir)
        with Cluster(kvctl, kvd, nodes=4) as new:
            code, _, talk = new.run('backup', 'restore', copies[0])
            equal(code, 11)
            contains(talk, 'lack a quorum of replicas in these directories')
            new.must('backup', 'restore', *copies, seconds=PATIENCE)
            assert_restored(new, written)
            new.must('put', 'key1', 'newer', '-c', 'strong')
            _, _, talk = new.run('backup', 'restore', *copies, seconds=PATIENCE)
            contains(talk, 'keys that have a value already, and keep it')
            equal(new.must('get', 'key1', '-c', 'strong'), b'newer')
            ctl.must('backup', 'verify', *copies) # reading leaves nothing in them


def the_names_of_backups_are_kept_apart(ctl):
    ctl.must('put', 'key', 'value', '-c', 'strong')
    equal(ctl.run('backup', 'create', '../up')[0], 2)
    code, _, talk = ctl.run('backup', 'create', 'one')
    equal(code, 0)
    contains(talk, 'the backup contains every write acknowledged before it began')
    code, _, talk = ctl.run('backup', 'create', 'one')
    equal(code, 11)
    contains(talk, 'kvctl backup rm one')
    ctl.must('backup', 'create', 'two')
    equal([(b['name'], b['node'], b['state']) for b in ctl.json('backup', 'ls') if b['node'] == 'n2'],
          [('two', 'n2', 'complete'), ('one', 'n2', 'complete')])
    ctl.must('backup', 'rm', 'one')
    equal({b['name'] for b in ctl.json('backup', 'ls')}, {'two'})
    equal(ctl.run('backup', 'rm', 'one')[0], 3)
    wait_for('the files to be gone', lambda: os.listdir(os.path.dirname(place(ctl, 'n1', 'two'))) == ['two'], PATIENCE)


def damage_is_found_on_the_node_and_in_a_copy(ctl):
    ctl.must('backup', 'verify', 'two')
    path = copy(ctl, 'n2', 'two')
    table = next(name for name in os.listdir(path) if name.endswith('.sst'))
    for directory in path, place(ctl, 'n2', 'two'):
        data = bytearray(open(os.path.join(directory, table), 'rb').read())
        data[len(data) // 2] ^= 1
        os.unlink(os.path.join(directory, table)) # the node's own file stays as it is
        with open(os.path.join(directory, table), 'wb') as file:
            file.write(data)
    code, _, talk = ctl.run('backup', 'verify', path)
    equal(code, 10)
    contains(talk, f'{table} is damaged')
    told = ctl.json('backup', 'verify', 'two', codes=(10,))
    equal([n['state'] for n in told], ['whole', 'damaged', 'whole'])
    contains(told[1]['error'], table)
    code, _, talk = ctl.run('backup', 'restore', path)
    equal(code, 11)
    contains(talk, 'the cluster that was backed up')


def a_node_that_is_down_is_named_and_the_rest_is_told(kvctl, kvd):
    with Cluster(kvctl, kvd) as ctl:
        ctl.kill('n3')
        code, out, talk = ctl.run('backup', 'create', 'part', '--timeout', '5s')
        equal(code, 0)
        contains(out.decode(), 'n3')
        contains(talk, 'every write acknowledged by a quorum')
        ctl.kill('n2')
        code, _, talk = ctl.run('backup', 'create', 'less', '--timeout', '2s')
        equal(code, 5)
        contains(talk, '16 of 16 partitions have no quorum')


def start_by_hand(ctl, node, data):
    """The exit code and log of a kvd with the node's configuration and DATA as its directory."""
    done = subprocess.run([ctl.environment['KVD'], '--config', os.path.join(ctl.dir, node, 'kvd.yaml')], timeout=PATIENCE,
                          env={**ctl.environment, 'KVD_NODE_DATA_DIR': data}, stderr=subprocess.PIPE, check=False)
    return done.returncode, done.stderr.decode()


def no_node_starts_on_a_backup(ctl):
    data = os.path.join(ctl.dir, 'n1', 'data')
    path = copy(ctl, 'n1', 'two')
    ctl.kill('n1')
    left = os.path.join(data, 'backups', '.partial-three')
    shutil.copytree(path, left)
    code, log = start_by_hand(ctl, 'n1', path)
    equal(code, 11)
    contains(log, 'kvctl backup restore')
    os.rename(os.path.join(data, 'store'), os.path.join(data, 'aside'))
    shutil.copytree(path, os.path.join(data, 'store'))
    code, log = start_by_hand(ctl, 'n1', data) # its identity fits, and it has not restarted since
    equal(code, 11)
    contains(log, 'is a backup, and no node runs on one')
    shutil.rmtree(os.path.join(data, 'store'))
    os.rename(os.path.join(data, 'aside'), os.path.join(data, 'store'))
    ctl.start('n1')
    equal(os.path.exists(left), False) # as a crash leaves it


def main():
    kvctl, kvd = sys.argv[1:]
    alone = [two_of_three_nodes_are_enough_for_a_new_cluster_of_four, a_node_that_is_down_is_named_and_the_rest_is_told]
    shared = [the_names_of_backups_are_kept_apart, damage_is_found_on_the_node_and_in_a_copy, no_node_starts_on_a_backup]
    with Cluster(kvctl, kvd) as ctl:
        return run_tests([*(with_cluster(test, ctl) for test in shared), *alone], kvctl, kvd)


def with_cluster(test, ctl):
    def run(*_):
        test(ctl)
    run.__name__ = test.__name__
    return run


if __name__ == '__main__':
    sys.exit(main())
