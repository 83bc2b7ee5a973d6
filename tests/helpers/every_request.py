# SPDX-License-Identifier: Apache-2.0
"""An example of every opcode and every Redis command."""

import hashlib
import re
import sys

from helpers.claims import claim
from helpers.wire import pack

# Redis commands that touch no key.
KEYLESS = {'ping', 'echo', 'auth', 'hello', 'select', 'kv.consistency', 'kv.order',
           'quit', 'reset', 'multi', 'exec', 'discard', 'role', 'sentinel',
           'unwatch', 'unsubscribe', 'punsubscribe', 'sunsubscribe',
           'time', 'wait', 'waitaof', 'client', 'info', 'config', 'command', 'script', 'slowlog'}
# Channels count as keys of database 0, whichever is selected.
CHANNELS = {'publish', 'spublish', 'ssubscribe', 'pubsub'}
# Where a key followed by numbers is not valid. Several forms take several paths.
SCRIPT = "return(redis.call('get','k'))"
BY_SHA = [hashlib.sha1(SCRIPT.encode()).hexdigest() + ' 1 k']
ARGUMENTS = {'eval': [SCRIPT + ' 0', SCRIPT + ' 1 k'], 'eval_ro': [SCRIPT + ' 1 k'],
             'evalsha': BY_SHA, 'evalsha_ro': BY_SHA,
             'kv.with': ['eventual GET k', 'strong SET k 1', 'eventual any SET k 1', 'eventual any DEL k l'],
             'memory': ['USAGE k'],
             'scan': ['0', '0 MATCH k*'], 'keys': ['*', 'k*'], 'dbsize': [''], 'flushdb': [''], 'flushall': [''],
             'subscribe': ['__keyspace@{}__:k'], 'psubscribe': ['__keyspace@{}__:k*'],
             'pubsub': ['CHANNELS', 'NUMSUB k', 'NUMPAT', 'SHARDCHANNELS', 'SHARDNUMSUB k'],
             **dict.fromkeys(('blpop', 'brpop', 'bzpopmin', 'bzpopmax'), ['k 0.001', 'k l 0.001']),
             'blmove': ['k l LEFT LEFT 0.001'], 'brpoplpush': ['k l 0.001'],
             'blmpop': ['0.001 1 k LEFT'], 'bzmpop': ['0.001 1 k MIN'],
             'xread': ['STREAMS k 0', 'BLOCK 1 STREAMS k l 0 0'],
             'xreadgroup': ['GROUP 1 c STREAMS k >', 'GROUP 1 c BLOCK 1 STREAMS k l > >'],
             'xgroup': ['CREATE k new 0 MKSTREAM'], 'xinfo': ['STREAM k'],
             'msetex': ['1 k 1', '2 k 1 l 2 NX'], 'copy': ['k l', 'k l REPLACE'], 'move': ['k 9'],
             'randomkey': [''], 'sort': ['k', 'k BY l* STORE l'], 'object': ['ENCODING k'],
             'georadius': ['k 1 1 1 m', 'k 1 1 1 m STORE l'], 'geosearch': ['k FROMLONLAT 1 1 BYRADIUS 1 m'],
             'bitop': ['OR k l'], 'bitfield': ['k INCRBY u8 0 1'],
             **dict.fromkeys(('hexpire', 'hpexpire', 'hexpireat', 'hpexpireat'), ['k 1 FIELDS 1 1']),
             **dict.fromkeys(('httl', 'hpttl', 'hexpiretime', 'hpexpiretime', 'hpersist', 'hgetdel'),
                             ['k FIELDS 1 1']),
             'hsetex': ['k EX 100 FIELDS 1 1 1'], 'hgetex': ['k EX 100 FIELDS 1 1'],
             'lmove': ['k l LEFT LEFT'], 'lmpop': ['1 k LEFT'], 'zmpop': ['1 k MIN'],
             **dict.fromkeys(('sintercard', 'zdiff', 'zinter', 'zintercard', 'zunion'), ['2 k l']),
             'mset': ['k 1', 'k 1 l 2'], 'mget': ['k', 'k l'], 'del': ['k', 'k l'], 'exists': ['k', 'k l']}


def opcodes():
    """(name, number, request body, permission) of all that clients may send."""
    with open(sys.argv[3], encoding='utf-8') as file:
        rows = re.findall(r'X\((\w+), +(0x\w{4}), (\w+), +\w+, +(?:CLIENT|BOTH), +(\w+),', file.read())
    claim(len(rows), '>', 30)
    return [(name, int(number, 16), body, permission) for name, number, body, permission in rows]


def fields_of(name, body, bucket):
    if name == 'TXN':
        return {39: pack({1: 2, 2: bucket, 3: b'k'})}
    return {'REQUEST': {4: b'k', 13: bucket, 52: b'k'}, 'EXPLAIN': {4: bucket, 5: b'k'}, 'CHANGE': {4: 6},
            'CONFIG_SET': {4: b'log.level', 5: b'info'}, 'BACKUP': {4: 1}, 'CATALOG_LIST': {4: 2},
            'CATALOG_CHANGE': {4: pack({1: 10, 2: b'role'})},
            'CLUSTER_INIT': {4: b'name', 7: b'127.0.0.1:0'}}.get(body, {})


def pipelines(redis, bucket, skipped):
    """Each command alone, and in a transaction if it has keys."""
    for row in redis('COMMAND'):
        name = row[0].decode()
        usual = ' '.join(['k'] + ['1'] * (abs(int(row[1][1:])) - 2))
        for form in ARGUMENTS.get(name, [usual]) if name not in KEYLESS | skipped else []:
            command = [name, *form.format(bucket).split()]
            yield [command]
            if row[3] == ':1' and name != 'watch':
                yield [['MULTI'], command, ['EXEC']]
