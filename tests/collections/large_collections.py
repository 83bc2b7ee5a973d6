# SPDX-License-Identifier: Apache-2.0
"""Collections in pages, as the C library, kvctl and the tools that copy data see them.

usage: large_collections.py KVCTL KVD COLLECTION_DRIVER      (TAP on stdout)

Pages and limits.value_size are small here, so a few thousand items make a collection that no single write can hold.
"""

import contextlib
import glob
import json
import os
import random
import signal
import subprocess
import sys
import threading

from helpers.archive_tools import PATIENCE, SLOW, Background, await_commits, once
from helpers.archives import add_user, fails
from helpers.claims import claim
from helpers.cluster import TSV_EXPORT, Cluster, Skipped, contains, equal, pause, run_tests, wait_for
from helpers.large_collections import PAD, another, cluster, create, exported, lines, load, same, sample, usage
from helpers.redis_source import redis_server
from helpers.resp import REDIS_SERVER, Connection, addresses, redo_log_page

TOO_LARGE = USAGE = 2
NOT_FOUND, DENIED, REFUSED = 3, 9, 11
WAYS = 'get', 'wait', 'scan', 'range', 'watch', 'snapshot', 'txn'

# A key ends with its type. A get returns the medium ones whole.
DATA = {f'{size}/{kind}': value for size, count in (('medium', 200), ('large', 1000))
        for kind, value in sample(count).items()}


def do(c, *words, bucket='data'):
    return c.json('do', *map(str, words), '--bucket', bucket, *SLOW, codes=(0, NOT_FOUND))['reply']


def drive(c, *words):
    return subprocess.check_output([sys.argv[3], *words], env=c.environment, timeout=PATIENCE).decode()


@contextlib.contextmanager
def writers(c, bucket):
    """Changes the hashes of DATA all over, and keeps the sum of each at 0."""
    commits, ended = [], threading.Event()

    def write(key, address):
        rng, fields = random.Random(key), list(DATA[key])
        with Connection(address) as r:
            r('SELECT', bucket)
            while not ended.is_set():
                i, amount = rng.randrange(len(fields)), rng.randrange(1000)
                if r('HSET', key, fields[i], amount, fields[i ^ 1], -amount) == ':0':
                    commits.append(key)
    threads = [threading.Thread(target=write, args=each)
               for each in zip(('medium/hash', 'large/hash'), addresses(c))]
    for thread in threads:
        thread.start()
    try:
        await_commits(commits, 20)
        yield commits
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def is_one_state(values):
    for key in 'medium/hash', 'large/hash':
        equal(sum(map(int, values[key].values())), 0)
        values[key] = dict.fromkeys(values[key], '0')
    same(values, DATA)


def no_scan_watch_or_count_shows_a_page(c):
    with Background(c, 'watch', '', '--bucket', 'data', '--initial') as watch:
        watch.until('the start', watch.marks)
        load(c, 'data', DATA)
        watch.until('the puts', lambda: {event.get('key') for event in watch.marks()} >= set(DATA))
        same({event['key']: event.get('too_large') or event['value'] for event in watch.marks()[1:]},
             {key: key.startswith('large') or value for key, value in DATA.items()})
    for flags in [], ['--reverse'], ['--keys-only'], ['--raw', '-c', 'eventual']:
        wait_for('the keys', lambda f=flags: sorted(
            row['key'] for row in c.json('scan', '--bucket', 'data', *SLOW, *f)) == sorted(DATA))
    with Connection(addresses(c)[0]) as r:
        r('SELECT', 'data')
        equal((r('DBSIZE'), len(r('KEYS', '*'))), (f':{len(DATA)}', len(DATA)))
        claim(r('LRANGE', 'large/list', 0, -1), '==', [item.encode() for item in DATA['large/list']])
        contains(r('SET', b'\xff\xffkvd.page:' + b'1' * 32, 'x'), 'reserved')
    wait_for('the counts', lambda: (row := usage(c, 'data'))['keys'] == len(DATA) and row['bytes'] > 400_000)
    wait_for('the nodes', lambda: {node['keys'] for node in c.json('status')['nodes']} == {len(DATA)})
    drive(c, 'data', 'guards', 'large/hash', 'large/set')
    same(exported(c, 'data'), DATA)


def a_program_gets_the_whole_value_or_a_clear_status(c):
    with writers(c, 'data'):
        for key, result in ('medium/hash', 'OK 200'), ('medium/zset', 'OK 200'), ('large/hash', 'TOO_LARGE 0'):
            equal(drive(c, 'data', 'read', key).splitlines(), [f'{way} {result}' for way in WAYS])
        equal(sum(map(int, do(c, 'HVALS', 'large/hash'))), 0)
    where = '--bucket', 'data', *SLOW
    equal(c.json('get', 'medium/set', *where)['value'], DATA['medium/set'])
    for command in 'get', 'mget':
        fails(c, TOO_LARGE, 'kvctl export', command, 'large/set', *where)
    equal(c.must('ttl', 'large/set', *where), b'-1\n')
    failed = c.json('cas', 'large/set', 'x', '--if-absent', *where, codes=(4,))
    equal(failed['present_type'], 'set')
    claim('present_value', 'not in', failed)


def kvctl_and_the_library_run_commands(c):
    names = DATA['large/set']
    for level in 'eventual', 'bounded=1s', 'strong':
        row = c.json('do', 'zrank', 'large/zset', names[700], '--bucket', 'data', '-c', level, '--receipt',
                     *SLOW)
        equal((row['reply'], row['receipt']['asked']), (700, level.split('=')[0]))
    equal(sorted(do(c, 'SINTER', 'large/set', 'medium/set')), DATA['medium/set'])
    for reply, *words in [(names[0], 'LMOVE', 'large/list', 'large/list', 'RIGHT', 'LEFT'),
                          (names[0], 'LMOVE', 'large/list', 'c:list', 'LEFT', 'LEFT'),
                          (names[0], 'LMOVE', 'c:list', 'large/list', 'LEFT', 'RIGHT'), (0, 'LLEN', 'c:list'),
                          (200, 'SINTERSTORE', 'c:set', 'large/set', 'medium/set'), (0, 'SADD', 'c:set', names[0]),
                          (1000, 'SUNIONSTORE', 'c:set', 'large/set'),
                          (0, 'SDIFFSTORE', 'c:set', 'c:set', 'large/set'), (0, 'SCARD', 'c:set'),
                          (2, 'HSET', 'c:hash', 'a', 'b\nc', 'd', os.fsdecode(b'\xff'), '--ttl', '1h'),
                          (-1, 'HINCRBY', 'c:hash', 'n', -1),
                          ([None, {'b64': '/w=='}], 'HMGET', 'c:hash', 'x', 'd')]:
        equal((words, do(c, *words)), (words, reply))
    command = 'do', '--bucket', 'data', *SLOW
    equal(c.must(*command, '--', 'ZCOUNT', 'large/zset', '-inf', '0'), b'2\n')
    equal(c.must(*command, 'HMGET', 'c:hash', 'a', 'x', 'n'), b'b\\nc\n\n-1\n')
    equal(c.run(*command, 'HGET', 'c:hash', 'x')[:2], (NOT_FOUND, b''))
    claim(int(c.must('ttl', 'c:hash', '--bucket', 'data', *SLOW)), '>', 0)
    for code, text, *words in [(REFUSED, 'WRONG_TYPE', 'LLEN', 'large/set'), (USAGE, 'not a command', 'GET', 'k'),
                               (REFUSED, 'WRONG_TYPE', 'SMOVE', 'large/set', 'c:hash', names[0]),
                               (USAGE, 'takes 2 arguments', 'HGET', 'k'),
                               (USAGE, 'number of its', 'ZUNION', '2', 'k'),
                               (USAGE, 'not an integer', 'HINCRBY', 'c:hash', 'a', '1'),
                               (TOO_LARGE, 'TOO_LARGE', '--', 'SRANDMEMBER', 'large/set', '-200000')]:
        fails(c, code, text, *command, *words)
    drive(c, 'data', 'commands')
    c.must('del', '--prefix', 'c:', '--bucket', 'data', '--yes', *SLOW)
    is_one_state(exported(c, 'data'))


def each_item_goes_to_one_waiter(c):
    command = 'do', '--bucket', 'data', *SLOW
    with contextlib.ExitStack() as stack:
        *waiters, left = (stack.enter_context(Background(c, *command, 'BRPOP', 'c:none', key, '0'))
                          for key in ('c:jobs', 'c:jobs', 'c:jobs', 'c:never'))
        equal(do(c, 'BLPOP', 'c:jobs', 'c:none', 0.3), None)
        for job in 'abc':
            do(c, 'LPUSH', 'c:jobs', job)
        for waiter in waiters:
            waiter.ends_well()
        equal(sorted(waiter.marks()[0]['reply'] for waiter in waiters), [['c:jobs', job] for job in 'abc'])
        left.process.terminate()
        claim(left.process.wait(PATIENCE), '!=', 0)
        claim('applied', 'not in', left.talk())
    for reply, *words in [(3, 'ZADD', 'c:z', 1, 'a', 2, 'b', 3, 'c'), (['c:z', 'c', '3'], 'BZPOPMAX', 'c:z', 0),
                          (['c:z', 'a', '1'], 'BZPOPMIN', 'c:none', 'c:z', 0), (1, 'RPUSH', 'c:a', 'x'),
                          (['c:z', [['b', '2']]], 'BZMPOP', 0, 1, 'c:z', 'MIN'),
                          ('x', 'BRPOPLPUSH', 'c:a', 'c:b', 0),
                          (None, 'BLMOVE', 'c:a', 'c:b', 'LEFT', 'LEFT', 0.01),
                          (['c:b', ['x']], 'BLMPOP', 0, 2, 'c:a', 'c:b', 'LEFT', 'COUNT', 5)]:
        equal((words, do(c, *words)), (words, reply))
    fails(c, USAGE, 'timeout in seconds', *command, 'BLPOP', 'c:a', '-1')
    fails(c, USAGE, 'number of its keys', *command, 'BLMPOP', '0', '9', 'c:a', 'LEFT')
    fails(c, REFUSED, 'WRONG_TYPE', *command, 'BLPOP', 'large/set', '0')


def an_export_and_a_backup_hold_one_state_of_a_busy_collection(c):
    with writers(c, 'data'):
        is_one_state(exported(c, 'data'))
        c.must('backup', 'create', 'busy', *SLOW)
        equal(c.json('repair', 'collections', '--dry-run', *SLOW), [])
    parts = sorted(glob.glob(os.path.join(c.dir, '*', 'data', 'backups', 'busy')))[1:]
    c.must('backup', 'verify', *parts)
    with another(c) as new:
        new.must('backup', 'restore', *parts, *SLOW, seconds=PATIENCE)
        is_one_state(exported(new, 'data'))
    restore = 'backup', 'restore', *parts, '--bucket', 'data', '--prefix', 'large/l', *SLOW
    do(c, 'LTRIM', 'large/list', 0, 9)
    equal((c.json(*restore)['kept'], do(c, 'LLEN', 'large/list')), (1, 10))
    equal(c.json(*restore, '--overwrite')['records'], 1)
    is_one_state(exported(c, 'data'))


def an_archive_and_a_standby_do_too(c):
    url = 'file://' + c.path('archive')
    with another(c) as standby, another(c) as new:
        with writers(c, 'data') as commits:
            first = once(c, url)
            with Background(standby, 'archive', 'restore', url, '--follow') as follower:
                follower.reaches(first['mark'])
                await_commits(commits, 20)
                follower.reaches(once(c, url)['mark'])
        c.must('archive', 'verify', url)
        new.must('archive', 'restore', url, *SLOW, seconds=PATIENCE)
        same(exported(standby, 'data'), exported(new, 'data'))
        is_one_state(exported(new, 'data'))
        restore = 'archive', 'restore', url, '--bucket', 'data', '--prefix', 'large/z', '--into', 'beside', *SLOW
        equal([c.json(*restore, *flags)['records'] for flags in (['--dry-run'], [], [])], [1, 1, 0])
        same(exported(c, 'beside'), {'large/zset': DATA['large/zset']})
        fails(standby, REFUSED, 'standby', 'do', 'LPOP', 'large/list', '--bucket', 'data', *SLOW)
        # The standby has to be filled again, and must lose the pages that the source no longer has.
        c.must('del', 'large/hash', 'large/set', 'large/zset', '--bucket', 'data', *SLOW)
        wait_for('the sweep', lambda: usage(c, 'data')['bytes'] < 300_000, PATIENCE)
        newest = [once(c, url, '--keep', '1ms') for _ in range(2)][-1]
        with Background(standby, 'archive', 'restore', url, '--follow') as follower:
            follower.reaches(newest['mark'])
            contains(follower.talk(), 'filling the standby')
        wait_for('the same size', lambda: usage(standby, 'data')['bytes'] == usage(c, 'data')['bytes'])
        standby.must('archive', 'promote', *SLOW)
        for each in c, standby:
            do(each, 'RPUSH', 'large/list', *DATA['medium/list'])
        same(exported(standby, 'data'), exported(c, 'data'))


def a_standby_that_is_promoted_within_a_mark_has_whole_collections(c):
    states = [{'hash': dict.fromkeys(DATA['large/hash'], value)} for value in 'ab']
    url = 'file://' + c.path('interrupted')
    follow = 'archive', 'restore', url, '--follow'
    with another(c) as source, another(c, KVD_REDIS_BUCKET='0') as early, another(c, KVD_REDIS_BUCKET='0') as late:
        create(source, 'data')
        load(source, 'data', states[0])
        first = once(source, url)['mark']
        for standby in early, late:
            with Background(standby, *follow) as follower:
                follower.reaches(first)
        for start in range(0, 1000, 250):
            names = DATA['large/set'][start:start + 250]
            do(source, 'HSET', 'hash', *(word for name in names for word in (name, 'b')))
        once(source, url)
        # The first is stopped while it writes its log, and the second while it applies it.
        for standby, number, allowed in (early, 1, states), (late, 0, states[1:]):
            with Connection(addresses(standby)[0]) as r, \
                    Background(standby, *follow, '--inflight', '1') as follower:
                while follower.process.poll() is None and not (any(redo_log_page(r, number)) or follower.marks()):
                    continue
                follower.kill()
                standby.must('archive', 'promote', '--without-archive', *SLOW)
                claim(exported(standby, 'data'), 'in', allowed)
                equal((redo_log_page(r, 0), redo_log_page(r, 1)), (b'', b''))


def an_earlier_archiver_gets_the_whole_value_or_a_clear_status(c):
    with another(c) as new:
        create(new, 'data')
        once(new, 'file://' + c.path('earlier'))
        load(new, 'data', {'set': DATA['medium/set']})
        got = drive(new, 'data', 'archive', 'set').splitlines()
        equal(got[:2] + got[-2:], ['base OK 200', 'base NOT_FOUND', 'changes OK 201', 'changes OK'])
        load(new, 'data', {'set': DATA['large/set']})
        equal(drive(new, 'data', 'archive', 'set').splitlines(), ['base TOO_LARGE', 'changes TOO_LARGE'])


def a_command_that_changes_no_item_still_sets_its_ttl_and_token(c):
    create(c, 'idle')
    load(c, 'idle', {'small/set': ['a'], 'large/set': DATA['large/set']})
    where = '--bucket', 'idle', *SLOW
    for key, count in ('small/set', 1), ('large/set', 1000), ('absent', 0):
        equal(do(c, 'SREM', key, 'none', '--fence', 7, bucket='idle'), 0)
        fails(c, 4, 'fencing token', 'do', 'SADD', key, 'late', '--fence', '6', *where)
        equal(do(c, 'SREM', key, 'none', '--ttl', '1h', bucket='idle'), 0)
        equal(do(c, 'SCARD', key, bucket='idle'), count)
        if count:
            fails(c, REFUSED, 'WRONG_TYPE', 'do', 'LPOP', key, '--ttl', '1s', *where)
            claim(int(c.must('ttl', key, *where)), '>', 3_000_000)


def the_largest_items_that_a_command_can_add_are_loaded_again(c):
    with another(c) as new, Connection(addresses(new)[0]) as r:
        equal(r('ZADD', 'z', 0, 'y' * 40_000), ':1')
        for words in ('XADD', 'stream', '*', 'f'), ('XADD', 'stream', 'MAXLEN', 1, '*', 'f'), ('ZADD', 'z', '.1'):
            wait_for('pages', lambda words=words: any(str(r(*words, 'x' * size))[0] != '-'
                                                      for size in range(65_536, 65_490, -1)))
            rows = new.must('export', '--bucket', 'redis', *SLOW)
            r('DEL', 'stream', 'z')
            new.must('load', '-', '--bucket', 'redis', *SLOW, stdin=rows)
            again = new.must('export', '--bucket', 'redis', *SLOW)
            claim(sorted(again.splitlines()), '==', sorted(rows.splitlines()))
        fails(new, TOO_LARGE, 'limits.value_size', 'do', 'SADD', 'set', 'x' * 65_536, '--bucket', 'redis', *SLOW)


def parts_arrive_together_or_not_at_all(c):
    items = [f'{i:03}' + 'x' * 30_000 for i in range(600)]  # above 16 MiB, so that the load has to stream
    rows = [{'key': 'list', 'type': 'list', 'part': i + 1, 'more': i < 29, 'value': items[20 * i:20 * i + 20],
             'ttl_ms': 5_000_000, 'fence': 7} for i in range(30)]
    with Cluster(c.kvctl, c.environment['KVD'], nodes=1) as new:
        create(new, 'data')
        command = 'load', '-', '--bucket', 'data', *SLOW
        for text, broken in ('part 30 of', rows[:-1]), ('part 2 of', rows[:3:2]), ('earlier part', rows[-1:]):
            fails(new, USAGE, text, *command, stdin=lines(broken), seconds=PATIENCE)
        fails(new, TOO_LARGE, 'strong writes', 'load', '-', *SLOW, stdin=lines(rows))
        equal(exported(new, 'data'), {})
        wait_for('the sweep', lambda: usage(new, 'data')['bytes'] == 0, PATIENCE)
        new.must(*command, stdin=lines(rows), seconds=PATIENCE)
        got = [json.loads(line) for line in new.must('export', *SLOW).splitlines()]
        claim([item for row in got for item in row['value']], '==', items)
        equal({(row['fence'], 4_000_000 < row['ttl_ms'] <= 5_000_000) for row in got}, {(7, True)})
        fails(new, 1, 'set TMPDIR', 'export', *SLOW, TMPDIR=new.path('none'))
        do(new, 'LTRIM', 'list', 0, 79)
        new.must('config', 'set', 'limits.value_size', '1MiB')
        for form in 'csv', 'tsv':
            text = wait_for('parts', lambda f=form: b'list/2+\n' in (
                out := new.must('export', '--bucket', 'data', '--format', f, '--lossy', *SLOW)) and out)
            create(new, form, '--ttl', '1h')
            new.must('load', '-', '--bucket', form, *(TSV_EXPORT if form == 'tsv' else []), *SLOW, stdin=text)
            same(exported(new, form), {'list': items[:80]})


def a_listing_of_many_whole_values_is_cut_into_pages(c):
    values = {f'{i:02}/list': [f'{i}' + 'x' * 10_000] * 40 for i in range(45)}  # more than one response holds
    new = Cluster(c.kvctl, c.environment['KVD'], nodes=1)
    new.environment['KVD_SHARDS'] = '8'  # so that a watch which has fallen behind reads many journals
    with new:
        create(new, 'data')
        with Background(new, 'watch', '', '--bucket', 'data', '--initial') as live:
            live.until('the start', live.marks)
            pause(live.process.pid)
            load(new, 'data', values)
            wait_for('the pages', lambda: (row := usage(new, 'data'))['keys'] == 45 and row['bytes'] > 45 * 401_500)
            same({row['key']: row['value'] for row in new.json('scan', '--bucket', 'data', *SLOW)}, values)
            live.process.send_signal(signal.SIGCONT)
            with Background(new, 'watch', '', '--bucket', 'data', '--initial') as initial:
                for watch in live, initial:
                    watch.until('the puts', lambda w=watch: {e.get('key') for e in w.marks()} >= set(values))
                    same({event['key']: event['value'] for event in watch.marks() if 'key' in event}, values)


def a_load_from_redis_streams_large_collections(c):
    if not REDIS_SERVER:
        raise Skipped('redis-server is not installed')
    fields = {f'field{i}': PAD * 30 for i in range(500)}
    with redis_server(c) as (source, address), another(c) as new:
        source.pipeline([['SET', 'a', 1], *(['HSET', 'hash', *pair] for pair in fields.items()), ['SET', 'b', 2],
                         ['EXPIRE', 'hash', 5000], ['RPUSH', 'list', *DATA['large/list'] * 4]])
        create(new, 'data', '--ttl', '1h')
        equal(new.json('load', f'redis://{address}', '--bucket', 'data', *SLOW)['records'], 4)
        same(exported(new, 'data'), {'a': '1', 'b': '2', 'hash': fields, 'list': DATA['large/list'] * 4})
        equal([int(new.must('ttl', key, '--bucket', 'data', *SLOW)) // 1_000_000 for key in ('hash', 'list')],
              [4, -1])
        source('MOVE', 'list', 3)
        new.must('load', f'redis://{address}/3', *SLOW)
        equal(do(new, 'LLEN', 'list', bucket='redis-db3'), 4000)


def a_grant_on_its_key_is_all_that_a_collection_needs(c):
    c.must('role', 'add', 'app', *SLOW)
    for access, prefix in ('read', 'own/'), ('write', 'own/'), ('read', 'medium/'):
        c.must('role', 'grant', 'app', access, '--bucket', 'data', '--prefix', prefix, *SLOW)
    add_user(c, 'root', 'admin')
    app = add_user(c, 'app', 'app')
    c.must('auth', 'enable', *SLOW)
    c.kill('n2')
    load(c, 'data', {'own/set': DATA['large/set']}, *app)
    same(exported(c, 'data', '--prefix', 'own/', *app), {'own/set': DATA['large/set']})
    equal(do(c, 'SINTERSTORE', 'own/both', 'own/set', 'medium/set', *app), 200)
    for words in (['LLEN', 'large/list'], ['SPOP', 'medium/set'], ['SMOVE', 'own/set', 'medium/set', 'x'],
                  ['SINTER', 'own/set', 'large/set'], ['SUNIONSTORE', 'own/both', 'large/set']):
        fails(c, DENIED, 'access', 'do', *words, '--bucket', 'data', *SLOW, *app)


def main(kvctl, kvd):
    os.environ['KVD_LIMITS_COLLECTION_PAGE_SIZE'] = '16KiB'
    with cluster(kvctl, kvd) as c:
        create(c, 'data')
        return run_tests([no_scan_watch_or_count_shows_a_page, a_program_gets_the_whole_value_or_a_clear_status,
                          kvctl_and_the_library_run_commands, each_item_goes_to_one_waiter,
                          an_export_and_a_backup_hold_one_state_of_a_busy_collection,
                          an_archive_and_a_standby_do_too, parts_arrive_together_or_not_at_all,
                          the_largest_items_that_a_command_can_add_are_loaded_again,
                          a_standby_that_is_promoted_within_a_mark_has_whole_collections,
                          an_earlier_archiver_gets_the_whole_value_or_a_clear_status,
                          a_command_that_changes_no_item_still_sets_its_ttl_and_token,
                          a_listing_of_many_whole_values_is_cut_into_pages,
                          a_load_from_redis_streams_large_collections,
                          a_grant_on_its_key_is_all_that_a_collection_needs], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:3]))
