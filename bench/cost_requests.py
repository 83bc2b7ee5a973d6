# SPDX-License-Identifier: Apache-2.0
"""The kinds of request that the cost gate counts. To add one, append it to KINDS or LIVES."""

import dataclasses
import random
from collections.abc import Callable

from redis_link import encode
from sample_value import sample_value

PLAIN_BUCKET = 0
TXN_BUCKET = 100

# The stored keys exceed the caches. Each uncached request takes one that nobody has used since.
STORED_KEYS = 16384
STORED_SIZE = 1000
TXN_STORED = range(4096, 8192)  # the numbers of those in TXN_BUCKET
STRIDE = 7919  # a prime, so that neighbours in time are none on disk

CACHED_KEYS = 256  # of one kind
CACHED_SIZE = 100
TTL_SECONDS = 3600
LARGE_SIZE = 256 << 10
TAKEN_SIZE = 2000  # of a value that refuses puts
PIPELINE_DEPTH = 8  # writes of one key that are sent together

SWAP = "local old = redis.call('GET', KEYS[1]) redis.call('SET', KEYS[1], ARGV[1]) return old and 1 or 0"
LIMIT = "redis.call('SET', KEYS[1], 0, 'EX', ARGV[1], 'NX') return redis.call('INCR', KEYS[1])"
CHECK_AND_SET = """for i = 3, #KEYS do if redis.call('EXISTS', KEYS[i]) == 1 then return 0 end end
redis.call('SET', KEYS[1], ARGV[1]) redis.call('INCR', KEYS[2]) return 1"""

Request = Callable[[int], bytes]  # from its number


@dataclasses.dataclass(frozen=True)
class Kind:
    name: str
    request: Request
    count: int = 1024
    preparation: Request | None = None  # creates a key beforehand, without being counted
    reply_lines: int = 0  # on the Redis port; 0 for a line of cost/caller.c
    key_count: int = CACHED_KEYS
    pipelined: bool = False  # the counted requests share one connection
    order: str = 'connection'  # of that one; a release that refuses it keeps the connection's order
    database: int = 0  # that the counted requests select on the Redis port
    rests: int = 1  # after the preparation; none is needed after a kind that writes nothing


values = random.Random(1)


def value(size: int = CACHED_SIZE) -> str:
    return sample_value(size, values)


def call(verb: str, *words: str, level: str = 'strong', bucket: int = PLAIN_BUCKET, ttl_ms: int = 0) -> bytes:
    return f'{verb} {level} {bucket} {ttl_ms} {" ".join(words)}\n'.encode()


def stored_key(number: int) -> str:
    return f'stored/{number * STRIDE % STORED_KEYS:09}'


def cached_key(family: str, number: int) -> str:
    return f'{family}/{number % CACHED_KEYS:09}'


def pairs(family: str, number: int, count: int) -> list[str]:
    return [word for i in range(count) for word in (cached_key(f'{family}{i}', number), value())]


def get_stored(level: str, first: int) -> Request:
    return lambda n: call('get', stored_key(first + n), level=level)


def put_stored(level: str, first: int) -> Request:
    return lambda n: call('put', stored_key(first + n), value(STORED_SIZE), level=level,
                          bucket=TXN_BUCKET if first + n in TXN_STORED else PLAIN_BUCKET)


def mget_10(key: Callable[[int], str]) -> Request:
    return lambda n: encode('MGET', *(key(10 * n + i) for i in range(10)))


def get_cached(level: str) -> Request:
    return lambda n: call('get', cached_key(level, n), level=level)


def put_cached(level: str) -> Request:
    return lambda n: call('put', cached_key(level, n), value(), level=level)


def refill(number: int) -> bytes:
    key = cached_key('refill', number)
    return encode('SET', key, value()) + encode('EXPIRE', key, TTL_SECONDS)


def check_and_set(number: int) -> bytes:
    """Writes two keys and only reads four others, as the script of a job queue does."""
    keys = [cached_key(f'job{i}', number) for i in range(6)]
    return encode('EVAL', CHECK_AND_SET, len(keys), *keys, value())


def limit(number: int) -> bytes:
    return encode('EVAL', LIMIT, 1, cached_key('limit', number), TTL_SECONDS)


def set_large(number: int) -> bytes:
    return encode('SET', f'large/{number}', value(LARGE_SIZE))


def put_taken(number: int) -> bytes:
    return call('put', cached_key('taken', number), value(TAKEN_SIZE), bucket=TXN_BUCKET)


def put_refused(depth: int) -> Request:
    return lambda n: call('refused', cached_key('taken', n // depth), 'x', bucket=TXN_BUCKET)


def put_pipelined(number: int) -> bytes:
    return call('put', cached_key('taken', number // PIPELINE_DEPTH), value(), bucket=TXN_BUCKET)


def set_refused(number: int) -> bytes:
    return encode('SET', cached_key('set', number // PIPELINE_DEPTH), 'x', 'NX')


def repeated(name: str, request: Request, count: int = Kind.count, reply_lines: int = 0) -> Kind:
    """A kind that creates its own keys."""
    return Kind(name, request, count, request, reply_lines, min(count, CACHED_KEYS))


KINDS = [
    Kind('get_strong_uncached', get_stored('strong', 0)),
    Kind('get_eventual_uncached', get_stored('eventual', Kind.count)),
    Kind('put_strong_uncached', put_stored('strong', 2 * Kind.count)),
    Kind('put_eventual_uncached', put_stored('eventual', 3 * Kind.count)),
    repeated('put_strong', put_cached('strong')),
    Kind('get_strong', get_cached('strong'), 2048),
    repeated('put_eventual', put_cached('eventual')),
    Kind('get_eventual', get_cached('eventual'), 2048),
    Kind('delete', lambda n: call('del', f'gone/{n:09}'), key_count=Kind.count,
         preparation=lambda n: call('put', f'gone/{n:09}', value())),
    repeated('put_ttl', lambda n: call('put', cached_key('ttl', n), value(), ttl_ms=TTL_SECONDS * 1000)),
    repeated('increment', lambda n: call('add', cached_key('count', n))),
    repeated('txn_2', lambda n: call('txn', *pairs('txn', n, 2), bucket=TXN_BUCKET), 256),
    repeated('redis_set', lambda n: encode('SET', cached_key('set', n), value()), reply_lines=1),
    repeated('redis_mset_10', lambda n: encode('MSET', *pairs('mset', n, 10)), 128, reply_lines=1),
    repeated('redis_script', lambda n: encode('EVAL', SWAP, 1, cached_key('swap', n), value()), 512, reply_lines=1),
    repeated('redis_hset', lambda n: encode('HSET', cached_key('hash', n), 'field', value()), 512, reply_lines=1),
    repeated('redis_set_expire', refill, 512, reply_lines=2),
    Kind('redis_script_checks', check_and_set, 64, check_and_set, reply_lines=1, key_count=64),
    Kind('redis_limiter', limit, 256, limit, reply_lines=1, pipelined=True, order='script-key'),
    Kind('redis_keys_expired', lambda n: encode('KEYS', f'expired/{n % 32}/*'), 32, reply_lines=1, key_count=512,
         preparation=lambda n: encode('SET', f'expired/{n % 32}/{n}', 1, 'EX', 1), rests=5),
    Kind('put_refused', put_refused(depth=1), 512, put_taken),
    Kind('put_refused_pipelined', put_refused(PIPELINE_DEPTH), 512, rests=0),
    Kind('redis_refused_pipelined', set_refused, 512, reply_lines=1, key_count=64, pipelined=True,
         preparation=lambda n: encode('SET', cached_key('set', n), value())),
    Kind('put_pipelined', put_pipelined, 512, rests=0),
    Kind('redis_mget_uncached', mget_10(lambda n: stored_key(TXN_STORED[n])), 128, reply_lines=21,
         database=TXN_BUCKET),
    Kind('redis_mget_absent', mget_10(lambda n: f'absent/{n:09}'), 128, reply_lines=11, database=TXN_BUCKET,
         rests=0),
    Kind('redis_mget_cached', mget_10(lambda n: cached_key(f'mset{n % 10}', n // 10)), 128, reply_lines=21,
         rests=0),
    # Last, because its garbage may start a compaction, which would count for the kinds after it.
    Kind('redis_del_large', lambda n: encode('DEL', f'large/{n}'), 32, set_large, reply_lines=1, key_count=32,
         pipelined=True),
]

# Each request makes a key that soon ends, and is counted until that key is purged.
# On nodes with eight shards.
SHARDED = [
    Kind('put_strong_sharded', put_cached('strong')),
    Kind('get_strong_sharded', get_cached('strong')),
]

LIVES = [
    Kind('life_small_ttl', lambda n: call('put', f'small/{n:09}', '1', ttl_ms=1000), 2048),
]
