# SPDX-License-Identifier: Apache-2.0
"""Requests that read many large values, on nodes with little memory. KEYS and NODES set the size.

usage: redis_read_memory.py KVCTL KVD      (TAP on stdout)
"""

import os
import sys

from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.resp import PATIENCE, connect, together

NODES = int(os.environ.get('NODES', 1))
SIZE = int(os.environ.get('SIZE', 2_000_000))
LARGE = [f'large{n}' for n in range(int(os.environ.get('KEYS', 128)))]
ABSENT = [f'absent{n}' for n in range(64)]  # before the others, they make a node expect small values
CLIENTS = 16
GROWTH_MAX = 150 << 20  # the values take 244 MiB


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


def in_little_memory(c, *asks):
    """The results of ASKS, which run together. Reads that they leave behind count too."""
    before = memory(c, 'VmRSS')
    results = together(asks)
    with connect(c) as r:
        equal(r('STRLEN', LARGE[-1]), f':{SIZE}')

    grown = max(peak - size for peak, size in zip(memory(c, 'VmHWM'), before))
    print(f'# {max(before) >> 20} MiB grew by {grown >> 20}')
    claim(grown, '<', GROWTH_MAX)
    return results


def last_reply(c, *commands):
    def ask():
        with connect(c) as r:
            return r.pipeline(commands)[-1]
    return ask


def an_mget_stops_at_its_limit(c):
    for reply in in_little_memory(c, *[last_reply(c, ('MGET', *LARGE))] * 2):
        contains(reply, '16 MiB')


def so_does_an_eventual_one(c):
    ask = last_reply(c, ('KV.LEVEL', 'eventual'), ('MGET', *ABSENT, *LARGE))
    contains(in_little_memory(c, ask)[0], '16 MiB')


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
    equal(in_little_memory(c, *[lambda keys=keys: ask(keys) for keys in groups]), [True] * CLIENTS)


TESTS = [exists_holds_no_values, an_mget_stops_at_its_limit, so_does_an_eventual_one, so_does_a_script,
         so_does_a_transaction, mgets_that_fit_all_succeed]


def main(kvctl, kvd):
    cluster = Cluster(kvctl, kvd, nodes=NODES)
    # Freed memory goes back at once, so that no case hides in what the one before has left.
    cluster.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVD_LIMITS_MEMORY='64MiB', KVD_STORAGE_CACHE_SIZE='8MiB',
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
