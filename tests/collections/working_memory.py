# SPDX-License-Identifier: Apache-2.0
"""Many commands at once that each build a large result, on a node with little memory. ITEMS sets the size.

usage: working_memory.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import functools
import multiprocessing
import os
import sys
import threading

from helpers import wire
from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, equal, run_tests, wait_for
from helpers.metrics import metric
from helpers.resp import PATIENCE, connect, together

ITEMS = int(os.environ.get('ITEMS', 750))
CLIENTS = int(os.environ.get('CLIENTS', 32))
ITEM_SIZE = 8000
SIZE = ITEMS * ITEM_SIZE
LIMIT = max(64 << 20, SIZE * 3 // 2)
FLOODING_CLIENTS = 150
LARGE_VALUE = b'v' * 4_000_000
FLOODED_KEYS = 8  # more than the cache holds: replies share a cached value, and would need no memory
KEY_FIELD, DEADLINE_FIELD = 4, 7
PATIENT = '--bucket', 'redis', '--timeout', '60s'


def member(number):
    return b'%0*d' % (ITEM_SIZE, number)


def fill(c):
    with connect(c) as r:
        for at in range(0, ITEMS, 50):
            for command, key in ('SADD', 'set'), ('RPUSH', 'list'):
                equal(r(command, key, *map(member, range(at, at + 50)))[0], ':')


def crowd(c, ask, expected):
    """All must finish, in little memory."""
    with open(os.path.join(c.dir, 'n1', 'pid'), encoding='ascii') as file:
        process = f'/proc/{int(file.read())}'

    def peak():
        with open(f'{process}/status', encoding='ascii') as status:
            return next(int(line.split()[1]) << 10 for line in status if line.startswith('VmHWM'))
    equal(ask(), expected)  # alone, it may need more than the limit
    before = peak()
    results = together([ask] * CLIENTS)
    grown = peak() - before
    print(f'# {before >> 20} MiB grew by {grown >> 20}')
    equal(set(results), {expected})
    claim(grown, '<', LIMIT + CLIENTS * SIZE * 2 // 3)


def count_items(c, *words):
    with connect(c) as r:
        reply = r(*words)
    return len(reply) if isinstance(reply, list) else reply


def natively(c, words, expected):
    def ask():
        code, out, talk = c.run('do', *PATIENT, '--', *words, seconds=120)
        if code != 0:
            return talk
        return out.count(b'\n') if len(out) > ITEM_SIZE else int(out)
    crowd(c, ask, expected)


def the_first_burst_waits_too(c):
    """These clients do not retry, and no request has lacked memory before."""
    c.must('put', 'large', '-', stdin=LARGE_VALUE)
    start = threading.Barrier(FLOODING_CLIENTS)

    def ask():
        with contextlib.closing(wire.Wire(wire.nodes(c)[0])) as link:
            start.wait(PATIENCE)
            return link.status(wire.GET, {KEY_FIELD: b'large', DEADLINE_FIELD: 60_000})
    equal(set(together([ask] * FLOODING_CLIENTS)), {wire.OK})


def unions_take_turns(c):
    names = iter(range(CLIENTS + 1))  # commands with one first key would form a line
    crowd(c, lambda: count_items(c, 'SUNION', f'none{next(names)}', 'set'), ITEMS)


def so_do_reads_of_one_key(c):
    crowd(c, lambda: count_items(c, 'LRANGE', 'list', 0, -1), ITEMS)


def so_do_scripts_and_each_writes_once(c):
    script = "redis.call('incr', ARGV[1]); return #redis.call('zinter', 2, 'set', 'set')"
    names = iter(range(CLIENTS + 1))

    def ask():
        with connect(c) as r:
            key = f'runs{next(names)}'
            reply = r('EVAL', script, 0, key)
            equal(r('INCRBY', key, 0), ':1')
        return reply
    crowd(c, ask, f':{ITEMS}')


def so_do_native_reads(c):
    natively(c, ['SUNION', 'set', 'none'], ITEMS)


def so_do_native_writes(c):
    natively(c, ['LREM', 'list', '0', 'none'], 0)
    natively(c, ['SDIFFSTORE', 'difference', 'set', 'set'], 0)


def a_native_search_ends_while_its_list_changes(c):
    ended = threading.Event()

    def churn():
        with connect(c) as r:
            while not ended.is_set():
                equal((r('LPUSH', 'list', member(-1))[0], r('LPOP', 'list')), (':', member(-1)))

    def search():
        try:
            for number in ITEMS - 1, ITEMS // 2:
                c.must('do', *PATIENT, 'LINSERT', 'list', 'BEFORE', member(number).decode(), 'needle')
            equal(c.must('do', *PATIENT, 'LREM', 'list', '0', 'needle'), b'2\n')
        finally:
            ended.set()
    together([churn, search])
    with connect(c) as r:
        claim(r('LRANGE', 'list', 0, -1), '==', list(map(member, range(ITEMS))))


@contextlib.contextmanager
def flood(c, command, *values):
    """Redis clients, which wait for memory as long as it takes, repeat a command.

    They run in another process. Beside so many threads, reading a large value from kvctl can take a minute.
    """
    def repeat(key):
        with connect(c) as r:
            while r(command, key, *values) is not None:
                pass

    clients = [functools.partial(repeat, client % FLOODED_KEYS) for client in range(FLOODING_CLIENTS)]
    process = multiprocessing.get_context('fork').Process(target=together, args=[clients], daemon=True)
    process.start()
    try:
        wait_for('a queue', lambda: metric(c, b'kvd_memory_waiting_requests ') > 0, PATIENCE)
        yield
        equal(process.exitcode, None)
    finally:
        process.kill()
        process.join()


def gets_through(c, *words, stdin=b''):
    """A slow machine may miss a timeout, so that is tried again."""
    wait_for(f'a turn for {words[0]}', lambda: c.must(*words, '--bucket', 'redis', stdin=stdin), PATIENCE)


def a_native_put_passes_a_flood_of_writes(c):
    with flood(c, 'SET', LARGE_VALUE):
        gets_through(c, 'put', 'native', '-', stdin=LARGE_VALUE)


def native_updates_and_watches_pass_a_flood_of_reads(c):
    with connect(c) as r:
        for key in range(FLOODED_KEYS):
            equal(r('SET', key, LARGE_VALUE), '+OK')

    with flood(c, 'GET'):
        gets_through(c, 'append', 'native', 'v')
        gets_through(c, 'watch', 'set', '--key', '--initial', '--limit', '1', '--within', '15s', '-o', 'jsonl')


TESTS = [the_first_burst_waits_too, unions_take_turns, so_do_reads_of_one_key, so_do_scripts_and_each_writes_once,
         so_do_native_reads, so_do_native_writes, a_native_search_ends_while_its_list_changes,
         a_native_put_passes_a_flood_of_writes, native_updates_and_watches_pass_a_flood_of_reads]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=1)
    cluster.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVD_LIMITS_MEMORY=f'{LIMIT >> 20}MiB',
                               KVD_STORAGE_CACHE_SIZE='8MiB',
                               KVD_STORAGE_RECORD_CACHE_SIZE='8MiB')
    with cluster:
        fill(cluster)
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
