# SPDX-License-Identifier: Apache-2.0
"""Requests that read many large values, on nodes with little memory. KEYS and NODES set the size.

usage: redis_read_memory.py KVCTL KVD      (TAP on stdout)
"""

import os
import sys
import threading

from helpers import wire
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.metrics import metric
from helpers.resp import PATIENCE, connect, together

NODES = int(os.environ.get('NODES', 1))
SIZE = int(os.environ.get('SIZE', 2_000_000))
LARGE = [f'large{n}' for n in range(int(os.environ.get('KEYS', 128)))]
ABSENT = [f'absent{n}' for n in range(64)]  # before the others, they make a node expect small values
EVENTUAL = 'KV.CONSISTENCY', 'eventual'
CLIENTS = 16
GROWTH_MAX = 150 << 20  # the values take 244 MiB
PAGES_EACH = 2
LEVEL_FIELD, DEADLINE_FIELD, BUCKET_FIELD, PARTITION_FIELD = 5, 7, 13, 50
OVERLOADED = 5


def value(key):
    """It compresses well, so it takes little of the disk and of the block cache."""
    return (key.encode() + bytes(range(256)) * 64).ljust(SIZE)


def memory(c, field):
    sizes = []
    for node in range(1, NODES + 1):
        with open(os.path.join(c.dir, f'n{node}', 'pid'), encoding='ascii') as file:
            process = f'/proc/{int(file.read())}'
        with open(f'{process}/status', encoding='ascii') as status:
            sizes.append(next(int(line.split()[1]) << 10 for line in status if line.startswith(field)))
        with open(f'{process}/clear_refs', 'w', encoding='ascii') as refs:
            refs.write('5')  # the peak starts again
    return sizes


def in_little_memory(c, *asks, growth_max=GROWTH_MAX):
    """The results of ASKS, which run together. Reads that they leave behind count too."""
    before = memory(c, 'VmRSS')
    results = together(asks)
    with connect(c) as r:
        equal(r('STRLEN', LARGE[-1]), f':{SIZE}')

    grown = max(peak - size for peak, size in zip(memory(c, 'VmHWM'), before))
    print(f'# {max(before) >> 20} MiB grew by {grown >> 20}')
    claim(grown, '<', growth_max)
    return results


def last_reply(c, *commands):
    def ask():
        with connect(c) as r:
            *earlier, last = r.pipeline(commands)
        equal(set(earlier) - {'+OK', '+QUEUED'}, set())
        return last
    return ask


def an_mget_stops_at_its_limit(c):
    for reply in in_little_memory(c, *[last_reply(c, ('MGET', *LARGE))] * 2):
        contains(reply, '16 MiB')


def so_does_an_eventual_one(c):
    ask = last_reply(c, EVENTUAL, ('MGET', *ABSENT, *LARGE))
    contains(in_little_memory(c, ask)[0], '16 MiB')


def many_eventual_mgets_count_the_values_that_come_early(c):
    ask = last_reply(c, EVENTUAL, ('MGET', *ABSENT, *LARGE[:64]))
    for reply in in_little_memory(c, *[ask] * CLIENTS, growth_max=2 * GROWTH_MAX):
        equal(reply[0], '-')


def so_does_a_script(c):
    ask = last_reply(c, ('EVAL', "return #redis.call('MGET', unpack(ARGV))", 0, *ABSENT, *LARGE))
    equal(in_little_memory(c, ask)[0][0], '-')


def so_does_a_transaction(c):
    ask = last_reply(c, ('MULTI',), *[('GET', key) for key in ABSENT + LARGE], ('EXEC',))
    equal(in_little_memory(c, ask)[0][0], '-')


def exists_holds_no_values(c):
    equal(in_little_memory(c, last_reply(c, ('EXISTS', *LARGE))), [f':{len(LARGE)}'])


def mgets_that_fit_all_succeed(c):
    def ask(keys):
        with connect(c) as r:
            # A slow machine may miss the deadline, so that is tried again.
            reply = wait_for('a reply', lambda: (one := r('MGET', *keys))[:9] != '-TRYAGAIN' and one, PATIENCE)
        return reply == list(map(value, keys)) if isinstance(reply, list) else reply
    groups = [LARGE[8 * n:8 * n + 8] for n in range(CLIENTS)]
    asks = [lambda keys=keys: ask(keys) for keys in groups]
    equal(in_little_memory(c, *asks), [True] * CLIENTS)


def eventual_mgets_that_fit_all_succeed(c):
    groups = [ABSENT + LARGE[8 * n:8 * n + 8] for n in range(CLIENTS)]
    replies = in_little_memory(c, *[last_reply(c, EVENTUAL, ('MGET', *keys)) for keys in groups])
    equal([reply[len(ABSENT):] == list(map(value, keys[len(ABSENT):])) for reply, keys in zip(replies, groups)],
          [True] * len(groups))


def pages_of_scans_wait_for_memory(c):
    bucket = next(row['number'] for row in c.json('bucket', 'ls') if row['name'] == 'redis')
    clients = 8 * CLIENTS
    start = threading.Barrier(clients)

    def ask(partition):
        link = wire.Wire(wire.nodes(c)[0])
        fields = {LEVEL_FIELD: wire.STRONG, DEADLINE_FIELD: 60_000, BUCKET_FIELD: bucket,
                  PARTITION_FIELD: partition}
        start.wait(PATIENCE)
        for _ in range(PAGES_EACH):
            link.send(wire.SCAN, fields)
        statuses = {wire.decode(link.receive()[1])['status'] for _ in range(PAGES_EACH)}
        link.close()
        return statuses
    statuses = in_little_memory(c, *[lambda n=n: ask(n % c.partitions) for n in range(clients)])
    equal(set().union(*statuses) - {OVERLOADED}, {wire.OK})


def small_commands_that_make_large_values_take_turns(c):
    def ask(key):
        with connect(c) as r:
            # A slow machine may miss the deadline, so that is tried again.
            return wait_for('a reply', lambda: r('EVAL', script, 1, key, 32 * SIZE - 1) == ':1', PATIENCE)
    script = "redis.call('SETBIT', KEYS[1], ARGV[1], 1) return redis.call('DEL', KEYS[1])"
    keys = [f'bits{n}' for n in range(8 * CLIENTS)]
    in_little_memory(c, *[lambda key=key: ask(key) for key in keys])


def the_heap_of_a_script_is_in_the_account(c):
    heap_size = 24 << 20
    script = ("local kept = {} for i = 1, ARGV[1] / 2^20 do kept[i] = string.rep(string.char(i), 2^20) end "
              "for i = 1, 200 do redis.call('EXISTS', 'absent' .. i) end return #kept")
    is_seen = threading.Event()

    def run():
        with connect(c) as r:
            while not is_seen.is_set():
                equal(r('EVAL', script, 0, heap_size), f':{heap_size >> 20}')

    def watch():
        try:
            wait_for('the charge', lambda: metric(c, b'kvd_inflight_bytes ') >= heap_size, PATIENCE)
        finally:
            is_seen.set()

    wait_for('a calm account', lambda: metric(c, b'kvd_inflight_bytes ') < heap_size / 2, PATIENCE)
    together([run, watch])


TESTS = [the_heap_of_a_script_is_in_the_account, exists_holds_no_values, an_mget_stops_at_its_limit,
         so_does_an_eventual_one, so_does_a_script, so_does_a_transaction, mgets_that_fit_all_succeed,
         many_eventual_mgets_count_the_values_that_come_early, eventual_mgets_that_fit_all_succeed,
         pages_of_scans_wait_for_memory, small_commands_that_make_large_values_take_turns]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=NODES)
    # Freed memory goes back at once, so that no case hides in what the one before has left.
    cluster.environment.update(KVD_SHARDS='8', KVD_LIMITS_MEMORY='64MiB', KVD_STORAGE_CACHE_SIZE='8MiB',
                               KVD_STORAGE_RECORD_CACHE_SIZE='8MiB', KVD_STORAGE_READER_THREADS='4',
                               MALLOC_CONF='dirty_decay_ms:0,muzzy_decay_ms:0')
    with cluster:
        with connect(cluster) as r:
            for key in LARGE:
                equal(r('SET', key, value(key)), '+OK')
        for node in range(1, NODES + 1):  # a node remembers the sizes of what it has written
            cluster.kill(f'n{node}')
            cluster.start(f'n{node}')
        wait_for('the nodes', lambda: last_reply(cluster, ('EXISTS', *ABSENT[:2]))() == ':0')
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
