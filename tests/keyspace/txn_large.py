# SPDX-License-Identifier: Apache-2.0
"""The largest transactions, through kvctl and the Redis port of three nodes with two shards each.

usage: txn_large.py KVCTL KVD      (TAP on stdout)
"""

import concurrent.futures
import contextlib
import json
import os
import signal
import subprocess
import sys
import threading
import urllib.request

from helpers.backups import parts, read_backup
from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, pause, run_tests, wait_for
from helpers.resp import Connection, addresses
from helpers.watches import watch

NODES = ['n1', 'n2', 'n3']
KEYS, SIZE = 10000, 16 << 20
PARTED = 2000  # keys of a transaction that only needs many parts


def names(prefix, count=KEYS, size=0):
    return [f'{prefix}/{i:05}'.ljust(size, '.') for i in range(count)]


def filling(keys, letter):
    """Values with which KEYS have exactly SIZE bytes."""
    each, rest = divmod(SIZE - sum(map(len, keys)), len(keys))
    return [letter * (each + (i < rest)) for i in range(len(keys))]


def pairs(keys, values):
    return [word for pair in zip(keys, values) for word in pair]


def txn(c, then, *flags):
    code, out, talk = c.run('txn', '-', '--bucket', 'bank', '-o', 'json', *flags, stdin=json.dumps(then).encode(),
                            seconds=120)
    return {**json.loads(out or '{}'), 'code': code, 'talk': talk}


def puts(keys, values):
    return [{'op': 'put', 'key': key, 'value': value} for key, value in zip(keys, values)]


def committed(told):
    equal((told['code'], told['talk'] if told['code'] else ''), (0, ''))
    return told


@contextlib.contextmanager
def connect(c, node=0, bucket='bank'):
    with Connection(addresses(c)[node]) as r:
        equal(r('SELECT', bucket), '+OK')
        yield r


def same(got, expected):
    """As equal, for lists that are too long to print."""
    equal(len(got) if isinstance(got, list) else got, len(expected))
    equal([pair for pair in zip(got, expected) if pair[0] != pair[1]][:1], [])


def metric(c, node, name):
    with open(os.path.join(c.dir, 'http'), encoding='utf-8') as file:
        address = file.read().split()[node]
    with urllib.request.urlopen(f'http://{address}/metrics', timeout=20) as answer:
        return next(float(line.split()[1]) for line in answer if line.startswith(f'{name} '.encode()))


def await_no_locks(c, nodes=range(3)):
    wait_for('all locks to end', lambda: not any(metric(c, node, 'kvd_txn_locks') for node in nodes), 90)


def restart(c, node):
    c.start(node)
    wait_for('health', lambda: c.json('status', codes=(0, 1))['state'] == 'healthy', 90)


@contextlib.contextmanager
def down(c, node):
    c.kill(node)
    try:
        yield
    finally:
        restart(c, node)


def pid_of(c, node):
    with open(os.path.join(c.dir, node, 'pid'), encoding='utf-8') as file:
        return int(file.read())


def kill_the_coordinator(c, running):
    """Kills the node that runs a transaction, as soon as it holds locks. None if RUNNING ended before."""
    def coordinator():
        return running.done() or next((name for node, name in enumerate(NODES) if metric(c, node, 'kvd_txn_locks')
                                       and metric(c, node, 'kvd_txn_in_flight')), None)
    node = wait_for('the locks', coordinator, 60)
    if node is True:
        return None
    os.kill(pid_of(c, node), signal.SIGKILL)
    return node


@contextlib.contextmanager
def repeated(c, command):
    """Yields the replies so far of a client that sends command(0), command(1) and so on until the block ends."""
    replies, ended = [], threading.Event()

    def repeat():
        with connect(c) as r:
            while not ended.is_set():
                replies.append(r(*command(len(replies))))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(repeat)
        try:
            yield replies
        finally:
            ended.set()
        running.result()


def the_largest_transaction_commits_with_default_settings_beside_small_ones(c):
    keys = names('whole', size=200)
    values = filling(keys, 'a')
    with repeated(c, lambda i: ['MSET', 'small1', i, 'small2', i]) as replies:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            running = pool.submit(txn, c, puts(keys, values))
            wait_for('its locks', lambda: running.done() or metric(c, 0, 'kvd_txn_locks') > 100, 60)
            before = len(replies)
            told = committed(running.result())
            claim(len(replies) - before, '>', 1)
    equal(set(replies), {'+OK'})
    equal(len(told['results']), KEYS)
    equal(c.must('outcome', told['id'], '--timeout', '30s'), b'committed\n')
    await_no_locks(c)
    read = committed(txn(c, [{'op': 'get', 'key': key} for key in keys]))
    same([result.get('value') for result in read['results']], values)
    contains(txn(c, puts(keys, [values[0] + 'a', *values[1:]]))['talk'], '16 MiB')


def exec_takes_as_many_watched_keys_and_commands_with_one_node_down(c):
    keys = names('multi', size=200)
    values = [value[200:].encode() for value in filling(keys, 'b')]  # a watched key counts once more
    with down(c, 'n3'), connect(c) as r:
        replies = r.pipeline([['WATCH', *keys], ['MULTI'],
                              *(['SET', key, value, 'PX', 3600000] for key, value in zip(keys, values)), ['EXEC']])
        same(replies[:-1], ['+OK'] * 2 + ['+QUEUED'] * KEYS)
        same(replies[-1], ['+OK'] * KEYS)
        await_no_locks(c, range(2))
        same(r('MGET', *keys), values)


def watch_notices_one_change_among_many_and_has_a_limit(c):
    keys = names('watched', PARTED)
    with connect(c) as r, connect(c, 1) as other:
        equal((r('WATCH', *keys, *keys), other('SET', keys[777], 1)), ('+OK', '+OK'))
        equal(r.pipeline([['MULTI'], ['SET', keys[0], 1], ['EXEC'], ['GET', keys[0]]])[2:], ['*-1', '$-1'])
        for too_many in names('watched', KEYS + 1), names('watched', 1025, size=4096):
            contains(r('WATCH', *too_many), 'at most 10000 keys, of 4 MiB together')
            contains(r.pipeline([['MULTI'], ['SET', keys[0], 1], ['EXEC']])[-1], 'EXECABORT')


def each_command_on_many_keys_is_one_transaction_that_a_watch_sees(c):
    keys = names('each')
    before = metric(c, 0, 'kvd_txn_committed_total')
    with connect(c) as r:
        with watch(c, 'each/', '--bucket', 'bank', '-o', 'jsonl') as w:
            equal(r('MSET', *pairs(keys, keys)), '+OK')
            missing = set(keys)
            while missing:
                event = json.loads(w.until('"put"')[-1])
                equal(event['value'], event['key'])
                missing.discard(event['key'])
        equal(r.pipeline([['EXISTS', *keys], ['DEL', *keys], ['EXISTS', *keys]]), [f':{KEYS}', f':{KEYS}', ':0'])
    wait_for('two commits', lambda: metric(c, 0, 'kvd_txn_committed_total') == before + 2)


def a_killed_coordinator_leaves_all_or_nothing_and_no_lock(c):
    keys = names('orphan')
    await_no_locks(c)
    with connect(c) as r, concurrent.futures.ThreadPoolExecutor() as pool:
        equal(kill_the_coordinator(c, pool.submit(r, 'MSET', *pairs(keys, filling(keys, 'c')))), 'n1')
    restart(c, 'n1')
    await_no_locks(c)
    with connect(c, 1) as r:
        contains([':0', f':{KEYS}'], r('EXISTS', *keys))


def a_retry_at_another_node_applies_it_once(c):
    keys = names('once')
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(txn, c, [{'op': 'incr', 'key': key} for key in keys], '--timeout', '60s')
        killed = kill_the_coordinator(c, running)
        contains(NODES, killed)
        told = running.result()
    restart(c, killed)
    equal(c.must('outcome', committed(told)['id'], '--timeout', '30s'), b'committed\n')
    with connect(c) as r:
        same(r('MGET', *keys), [b'1'] * KEYS)
    await_no_locks(c)


def kvctl_says_that_it_committed_after_ctrl_c_or_without_its_output(c):
    keys = names('interrupted', 2 * PARTED)
    path = os.path.join(c.dir, 'increments.json')
    with open(path, 'w', encoding='utf-8') as file:
        json.dump([{'op': 'incr', 'key': key} for key in keys], file)
    command = [c.kvctl, 'txn', path, '--bucket', 'bank', '--timeout', '60s']
    await_no_locks(c)
    with subprocess.Popen(command, env=c.environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as running:
        # Its results overflow the pipe, so it cannot end before the signal.
        wait_for('its locks', lambda: metric(c, 0, 'kvd_txn_locks'), 60)
        running.send_signal(signal.SIGINT)
        contains(running.communicate()[1].decode(), 'was applied; do not repeat it')
        equal(running.returncode, 130)
    with open('/dev/full', 'wb') as full:
        increment = json.dumps([{'op': 'incr', 'key': keys[0]}])
        for words in ['txn', increment], ['incr', keys[0]], ['append', keys[0], '0']:
            done = subprocess.run([c.kvctl, *words, '--bucket', 'bank', '--timeout', '30s'], env=c.environment,
                                  stdout=full, stderr=subprocess.PIPE, check=False)
            contains(done.stderr.decode(), 'was applied; do not repeat it')
            equal(done.returncode, 1)
    equal(c.must('get', keys[0], '--bucket', 'bank', '--timeout', '30s').strip(), b'30')


def quotas_and_rate_limits_count_all_of_it(c):
    keys = names('limited', PARTED)
    c.must('bucket', 'create', 'limited', '--strong-writes', '--quota', '4MiB')
    with connect(c, bucket='limited') as r:
        wait_for('the bucket', lambda: r('MSET', 'a', 1, 'b', 1) == '+OK')
        contains(r('MSET', *pairs(keys, filling(keys, 'd'))), '-OOM the bucket has reached its quota')
        equal(r('EXISTS', *keys), ':0')
        c.must('bucket', 'set', 'limited', '--rate', '1')
        wait_for('the limit', lambda: str(r('GET', 'a')).startswith('-TRYAGAIN'))
        wait_for('a token', lambda: r('MSET', *pairs(keys, keys)) == '+OK')
        wait_ms = int(r('GET', 'a').split('retry in ')[1].split()[0])
        claim(wait_ms, '>', 0.9 * PARTED * 1000)


def a_backup_has_each_transaction_whole(c):
    keys = names('kept', PARTED)
    with Cluster(c.kvctl, c.environment['KVD']) as own:
        own.must('bucket', 'create', 'bank', '--strong-writes')
        with repeated(own, lambda i: ['MSET', *pairs(keys, [i] * PARTED)]) as replies:
            for name in 'first', 'second':
                wait_for('a commit', lambda before=len(replies): '+OK' in replies[before:], 90)
                wait_for('locks', lambda: metric(own, 1, 'kvd_txn_locks') > 100)
                equal({node['state'] for node in own.json('backup', 'create', name)['nodes']}, {'done'})
        for name in 'first', 'second':
            code, rows, talk = read_backup(own, *parts(own, name, NODES[1:]))
            equal(code, 0)
            claim('in part', 'not in', talk)
            same(sorted(row['key'] for row in rows), keys)
            equal(len({row['value'] for row in rows}), 1)


def its_keys_can_be_read_while_its_locks_are_released(c):
    keys = names('fresh', size=200)
    values = [value.encode() for value in filling(keys, 'e')]
    with connect(c) as r:
        written, read = r.pipeline([['MSET', *pairs(keys, values)], ['MGET', *keys]])
    equal(written, '+OK')
    same(read, values)
    await_no_locks(c)


def its_locks_end_although_the_coordinator_stalls_after_the_commit(c):
    keys = names('stalled', size=200)
    helped = metric(c, 1, 'kvd_txn_helped_total')
    with connect(c) as r:
        equal(r('MSET', *pairs(keys, filling(keys, 'f'))), '+OK')
        pause(pid_of(c, 'n1'))
        try:
            wait_for('help', lambda: metric(c, 1, 'kvd_txn_helped_total') > helped)
        finally:
            os.kill(pid_of(c, 'n1'), signal.SIGCONT)
        await_no_locks(c)
        equal(r('EXISTS', *keys), f':{KEYS}')


def main():
    cluster = Cluster(*sys.argv[1:3])
    cluster.environment['KVD_SHARDS'] = SEVERAL_SHARDS
    with cluster as c:
        c.must('bucket', 'create', 'bank', '--strong-writes', '-c', 'strong')
        return run_tests([
            the_largest_transaction_commits_with_default_settings_beside_small_ones,
            exec_takes_as_many_watched_keys_and_commands_with_one_node_down,
            watch_notices_one_change_among_many_and_has_a_limit,
            each_command_on_many_keys_is_one_transaction_that_a_watch_sees,
            a_killed_coordinator_leaves_all_or_nothing_and_no_lock,
            a_retry_at_another_node_applies_it_once,
            kvctl_says_that_it_committed_after_ctrl_c_or_without_its_output,
            quotas_and_rate_limits_count_all_of_it,
            a_backup_has_each_transaction_whole,
            its_keys_can_be_read_while_its_locks_are_released,
            its_locks_end_although_the_coordinator_stalls_after_the_commit], c)


if __name__ == '__main__':
    sys.exit(main())
