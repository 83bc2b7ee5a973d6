# SPDX-License-Identifier: Apache-2.0
"""A node with little memory, and clients that are slow, silent or gone. Seeds draw the loads of one test.

usage: [SEEDS=FIRST-LAST] [NODES=3] pressure.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import os
import random
import re
import resource
import signal
import socket
import sys
import threading
import time

from helpers import wire
from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, pause, run_tests, wait_for
from helpers.crowds import VALUE_SIZES, WIDTH_MAX, Crowds, draw_crowd, stored_key
from helpers.node_state import pid_of
from helpers.resp import PATIENCE, address_of, connect, encode, get, together

MIB = 1 << 20
LIMIT = 64 * MIB
CONNECTION_SIZE, WINDOW_SIZE = 3 << 10, 128 << 10  # that the manual adds to the bound for each connection
PRESENCE_SECONDS = 1
LOAD_SECONDS = 3
FIRST_SEED, LAST_SEED = map(int, os.environ.get('SEEDS', '7-9').split('-'))


def gauge(c, name):
    return float(re.search(rf'^kvd_{name} (\S+)', get(c, 'n1', '/metrics')[1], re.M)[1])


def await_empty_account(c):
    wait_for('an empty account', lambda: gauge(c, 'inflight_bytes') == 0, PATIENCE)


def let_pass(seconds):
    until = time.monotonic() + seconds
    wait_for('time to pass', lambda: time.monotonic() > until)


def socket_sizes(c):
    """The unsent and unread bytes on the node's side of each client's connection."""
    ports = tuple(f':{address_of(c, "n1", door)[1]:04X}' for door in ('client', 'redis'))
    with open('/proc/net/tcp', encoding='ascii') as table:
        rows = [row for row in map(str.split, table) if row[1].endswith(ports)]
    return [sum(int(size, 16) for size in row[4].split(':')) for row in rows]


def resident_bytes(c):
    with open(f'/proc/{pid_of(c, "n1")}/status', encoding='ascii') as status:
        return next(int(line.split()[1]) << 10 for line in status if line.startswith('RssAnon'))


@contextlib.contextmanager
def frozen(c):
    pause(pid_of(c, 'n1'))
    try:
        yield
    finally:
        os.kill(pid_of(c, 'n1'), signal.SIGCONT)


def queue_commands(r, size):
    equal(r('MULTI'), '+OK')
    for number in range(size // MIB):
        equal(r('SET', number, bytes(MIB)), '+QUEUED')


def a_write_whose_client_closes_while_it_waits_for_memory_never_runs(c):
    def keep_queueing():
        equal(hog('SET', 'more', bytes(20_000)), '+QUEUED')
        let_pass(0.2)
        return gauge(c, 'memory_waiting_requests')

    with connect(c) as hog:
        queue_commands(hog, 41 * MIB)
        with connect(c) as leaver:
            equal(leaver('PING'), '+PONG')  # its shard learns that memory is short
            leaver.socket.sendall(encode('SET', 'late', bytes(40_000)))
            wait_for('a queue', lambda: keep_queueing() == 1)
        wait_for('no queue', lambda: keep_queueing() == 0)
        equal(hog('DISCARD'), '+OK')
        equal(hog('EXISTS', 'late'), ':0')
    await_empty_account(c)


def no_kind_of_write_starts_long_after_its_client_has_gone(c):
    writes = [[('SET', 'kept', 'late')], [('MSET', 'kept', 'late', 'absent', 'late')], [('FLUSHDB',)],
              [('MULTI',), ('DEL', 'kept'), ('INCR', 'absent'), ('EXEC',)], [('APPEND', 'kept', 'late')] * 3,
              [('EVAL', "redis.call('set', KEYS[1], 'late')", 1, 'kept')]]
    with connect(c) as r:
        equal(r('SET', 'kept', 'new'), '+OK')
        leavers = [connect(c) for _ in writes]
        native = wire.Wire(wire.nodes(c)[0])
        equal({leaver('PING') for leaver in leavers}, {'+PONG'})

        with frozen(c):
            for leaver, commands in zip(leavers, writes):
                with leaver:
                    leaver.socket.sendall(b''.join(encode(*command) for command in commands))
            with connect(c) as unaccepted:
                unaccepted.socket.sendall(encode('SET', 'kept', 'late'))
            native.send(wire.PUT, {wire.KEY: b'late'})
            native.close()
            let_pass(1.5 * PRESENCE_SECONDS)

        let_pass(PRESENCE_SECONDS)
        wait_for('their ends', lambda: b'connected_clients:1\r' in r('INFO', 'clients'))
        equal(r('MGET', 'kept', 'absent'), [b'new', '$-1'])
        equal(c.run('get', 'late')[0], 3)


def a_client_that_has_closed_its_side_and_reads_late_has_all_its_writes_run(c):
    with connect(c) as r:
        equal(r('SET', 'page', bytes(MIB)), '+OK')
        r.socket.sendall((encode('GET', 'page') + encode('INCR', 'turns')) * 30)
        r.socket.shutdown(socket.SHUT_WR)
        let_pass(2 * PRESENCE_SECONDS)
        equal([r.read() for _ in range(60)][1::2], [f':{turn + 1}' for turn in range(30)])


def writes_that_want_no_reply_run_although_their_client_has_left(c):
    with connect(c) as r:
        with frozen(c):
            with connect(c) as leaver:
                leaver.socket.sendall(encode('CLIENT', 'REPLY', 'OFF') + encode('INCR', 'forgotten') * 100)
            with connect(c) as skipper:
                skipper.socket.sendall((encode('CLIENT', 'REPLY', 'SKIP') + encode('INCR', 'forgotten')) * 3)
            let_pass(1.5 * PRESENCE_SECONDS)
        wait_for('all writes', lambda: r('GET', 'forgotten') == b'103')


def silent_uploads_are_charged_with_what_they_have_sent(c):
    with contextlib.ExitStack() as stack, connect(c) as r:
        uploaders = [stack.enter_context(connect(c)) for _ in range(100)]
        command = encode('SET', 'upload', bytes(8_000_000))
        for uploader in uploaders:
            uploader.socket.sendall(command[:20_000])
        wait_for('a small charge', lambda: 100 * 20_000 <= gauge(c, 'inflight_bytes') < 100 * 40_000)
        equal(r('SET', 'other', bytes(MIB)), '+OK')

        uploaders[0].socket.sendall(command[20_000:])
        equal(uploaders[0].read(), '+OK')
    await_empty_account(c)


def open_transactions_do_not_pass_the_limit_one_after_the_other(c):
    def open_one(r):
        with contextlib.suppress(OSError):  # the node has closed it to make room
            r.pipeline([('MULTI',), *[('SET', 'k', bytes(3000))] * 8000])

    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(connect(c)) for _ in range(4)]
        together([lambda r=r: open_one(r) for r in clients])
        let_pass(0.5)
        claim(gauge(c, 'inflight_bytes'), '<', LIMIT + 32 * MIB)
    await_empty_account(c)


def blocked_commands_that_would_fill_the_account_are_refused(c):
    with contextlib.ExitStack() as stack, connect(c) as r:
        def blocks(count):
            return f'blocked_clients:{count}\r'.encode() in r('INFO', 'clients')

        def is_answered(waiter):
            with contextlib.suppress(BlockingIOError):
                return os.read(waiter.socket.fileno(), 200).decode()

        for count in range(1, 50):
            waiter = stack.enter_context(connect(c))
            waiter.socket.sendall(encode('BLPOP', *[b'%04000d' % count] * 1000, 0))
            if (outcome := wait_for('its outcome', lambda: is_answered(waiter) or blocks(count))) is not True:
                break
        contains(str(outcome), 'limits.memory')
        claim(gauge(c, 'inflight_bytes'), '<', LIMIT)
        equal(r('SET', 'other', bytes(MIB)), '+OK')


def waiting_gets_share_a_value_and_are_charged_with_it(c):
    c.must('put', 'watched', '-', stdin=bytes(4 * MIB))
    with contextlib.closing(wire.Wire(wire.nodes(c)[0])) as link:
        link.send(wire.GET, {wire.KEY: b'watched'})
        found = wire.decode(link.receive()[1])
        for _ in range(50):
            link.send(wire.WAIT, {wire.KEY: b'watched', wire.DEADLINE: 60_000, 20: 1, 21: [found['version_hlc']],
                                  22: [found['version_id']]})
        wait_for('the waits', lambda: gauge(c, 'waits') == 50 and 4 * MIB < gauge(c, 'inflight_bytes') < 5 * MIB)
    c.must('del', 'watched')
    await_empty_account(c)


def what_the_kernel_holds_of_unread_replies_is_little_and_is_charged(c):
    with contextlib.ExitStack() as stack, connect(c) as r:
        equal(r('SET', 'page', bytes(100_000)), '+OK')
        readers = [stack.enter_context(connect(c)) for _ in range(20)]
        for reader in readers:
            reader.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            reader.socket.sendall(encode('GET', 'page') * 10)
        wait_for('the charge', lambda: gauge(c, 'inflight_bytes') > len(readers) * 800_000)
        claim(0, '<', sum(socket_sizes(c)), '<', len(readers) * 200_000)
    await_empty_account(c)


def run_seed(c, seed):
    rng = random.Random(seed)
    drawn = [draw_crowd(rng) for _ in range(rng.randint(2, 4))]
    print(''.join(f'# seed {seed}: {crowd}\n' for crowd in drawn), end='', flush=True)
    bound = gauge(c, 'memory_bound_bytes')
    peak, served = 0, threading.Event()

    def small_requests():
        try:
            let_pass(LOAD_SECONDS / 2)
            with connect(c) as r:
                for size in 10, 10_000:
                    wait_for('a SET', lambda: r('SET', 'small', bytes(size)) == '+OK', PATIENCE)
                    wait_for('a GET', lambda: r('GET', 'small') == bytes(size), PATIENCE)
            wait_for('a native put', lambda: c.run('put', 'small', 'v', '--timeout', '30s')[0] == 0, PATIENCE)
        finally:
            served.set()

    def load():
        nonlocal peak
        until = time.monotonic() + LOAD_SECONDS
        with Crowds(drawn, address_of(c, 'n1', 'redis'), wire.nodes(c)[0]) as crowds:
            while time.monotonic() < until or not served.is_set():
                crowds.run(0.1)
                sockets = socket_sizes(c)
                size = resident_bytes(c) + sum(sockets)
                claim(size, '<=', bound + sum(min(size, WINDOW_SIZE) + CONNECTION_SIZE for size in sockets))
                peak = max(peak, size)

    together([small_requests, load])
    print(f'# seed {seed}: {peak >> 20} of {int(bound) >> 20} MiB', flush=True)
    await_empty_account(c)


def drawn_loads_keep_the_bound_let_small_requests_pass_and_leave_nothing_behind(c):
    with connect(c) as r:
        equal(r('MSET', *(word for number in range(WIDTH_MAX) for word in (stored_key(1, number), 'v'))), '+OK')
        for size in VALUE_SIZES:
            equal(r('SET', stored_key(size, 0), bytes(size)), '+OK')
            c.must('put', stored_key(size, 0).decode(), '-', '--timeout', '60s', stdin=bytes(size))

    for seed in range(FIRST_SEED, LAST_SEED + 1):
        run_seed(c, seed)


TESTS = [a_write_whose_client_closes_while_it_waits_for_memory_never_runs,
         a_client_that_has_closed_its_side_and_reads_late_has_all_its_writes_run,
         writes_that_want_no_reply_run_although_their_client_has_left,
         silent_uploads_are_charged_with_what_they_have_sent,
         open_transactions_do_not_pass_the_limit_one_after_the_other,
         waiting_gets_share_a_value_and_are_charged_with_it,
         what_the_kernel_holds_of_unread_replies_is_little_and_is_charged,
         drawn_loads_keep_the_bound_let_small_requests_pass_and_leave_nothing_behind,
         # These leave waits and a script in the account for a while.
         blocked_commands_that_would_fill_the_account_are_refused,
         no_kind_of_write_starts_long_after_its_client_has_gone]


def main(kvctl, kvd):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    cluster = Cluster(kvctl, kvd, nodes=int(os.environ.get('NODES', 1)))
    cluster.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVD_LIMITS_MEMORY=f'{LIMIT >> 20}MiB',
                               KVD_STORAGE_CACHE_SIZE='8MiB', KVD_STORAGE_RECORD_CACHE_SIZE='8MiB',
                               KVD_STORAGE_READER_THREADS='4')
    with cluster:
        with connect(cluster) as r:
            wait_for('the bucket', lambda: r('MSET', 'a', 1, 'b', 2) == '+OK')
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
