# SPDX-License-Identifier: Apache-2.0
"""Hash fields that expire, on real nodes: in every kind of read, on the disks, and in every kind of copy.

usage: field_expiry.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import json
import sys
import time

from helpers.archive_tools import PATIENCE, SLOW, Background, once
from helpers.backups import back_up
from helpers.claims import claim
from helpers.cluster import SEVERAL_SHARDS, contains, equal, run_tests, wait_for
from helpers.large_collections import PAD, another, cluster, create, usage
from helpers.outages import HOLD, selected, until_alone
from helpers.redis_source import await_round, follow, free_port, switch
from helpers.resp import Connection
from helpers.valkey import valkey_server
from helpers.wire import GET, STRONG, Wire, nodes

LATER = 2**42  # ms since 1970
SIZES = {'small': 4, 'paged': 900}  # the second also exceeds limits.value_size
UNAVAILABLE = 5


def names(count):
    return [f'{i:04}{PAD}' for i in range(count)]


def batches(fields):
    return [fields[at:at + 300] for at in range(0, len(fields), 300)]


def fill(r, key, fields):
    for batch in batches(fields):
        equal(r('HSET', key, *[word for field in batch for word in (field, 'v')]), f':{len(batch)}')


def expire(r, key, fields, at_ms):
    for batch in batches(fields):
        claim(set(r('HPEXPIREAT', key, at_ms, 'FIELDS', len(batch), *batch)), '<=', {':1', ':2'})


def expiries(r, key):
    fields = sorted(r('HKEYS', key))
    times = [at for batch in batches(fields) for at in r('HPEXPIRETIME', key, 'FIELDS', len(batch), *batch)]
    return list(zip(fields, times))


def soon():
    return int(time.time() * 1000) + 700


def pass_time(at_ms):
    wait_for('the time', lambda: time.time() * 1000 > at_ms + 1)


def fill_both(r):
    """Every other field expires, each at a time of its own. Returns what a copy must have."""
    for key, count in SIZES.items():
        fill(r, key, names(count))
        r.pipeline([['HPEXPIREAT', key, LATER + i, 'FIELDS', 1, f] for i, f in enumerate(names(count)) if i % 2])
    return both(r)


def both(r):
    return {key: expiries(r, key) for key in SIZES}


def no_read_shows_an_expired_field(c):
    create(c, 'reads')
    with selected(c, 'reads') as r, selected(c, 'reads', 1) as other:
        for key, count in SIZES.items():
            kept, gone, *rest = names(count)
            fill(r, key, names(count))
            at_ms = soon()
            expire(r, key, [gone, *rest], at_ms)
            pass_time(at_ms)
            reads = [['HLEN', key], ['HKEYS', key], ['HGET', key, gone], ['HRANDFIELD', key, 5],
                     ['HSCAN', key, 0, 'COUNT', 9999], ['HTTL', key, 'FIELDS', 2, kept, gone]]
            alive = [kept.encode()]
            replies = [':1', alive, '$-1', alive, [b'0', [*alive, b'v']], [':-1', ':-2']]
            equal([other(*read) for read in reads], replies)
            equal(other.pipeline([['MULTI'], *reads, ['EXEC']])[-1], replies)
            equal(other('EVAL', "return redis.call('hlen', KEYS[1])", 1, key), ':1')
            equal(r('SADD', f'keys of {key}', key), ':1')
            equal(other('SORT', f'keys of {key}', 'ALPHA', 'GET', f'*->{kept}', 'GET', f'*->{gone}'), [b'v', '$-1'])
            whole = wait_for('a size that a get takes', lambda k=key: c.must('get', k, '--bucket', 'reads'))
            equal(json.loads(whole)['value'], {kept: 'v'})


def the_word_fields_is_required(c):
    with selected(c, 0) as r:
        for name in 'HTTL', 'HPERSIST', 'HGETDEL':
            equal(r(name, 'k', 'FIELD', 1, 'a'), '-ERR syntax error')
        for words in ['HEXPIRE', 'k', 1], ['HGETEX', 'k'], ['HSETEX', 'k', 'NX']:
            contains(r(*words, 'FIELD', 1, 'a'), '-ERR numfields should be greater than 0')


def a_key_is_gone_with_its_last_field(c):
    """Each key is asked only one thing, before a node would reap it."""
    asks = [(['EXISTS'], ':0'), (['TYPE'], '+none'), (['TTL'], ':-2'), (['DEL'], ':0'), (['KEYS'], []),
            (['GET'], '$-1'), (['LPUSH', 'x'], ':1'), (['SETNX', 'x'], ':1'), (['EXPIRE', 100], ':0'),
            (['KV.WITH', 'eventual', 'EXISTS'], ':0'), (['RENAME', 'other'], '-ERR no such key')]
    create(c, 'lapses')
    with selected(c, 'lapses') as r, selected(c, 'lapses', 2) as other:
        for i, (words, reply) in enumerate(asks):
            key = f'key{i}'
            at_ms = int(time.time() * 1000) + 60
            equal(r('HSETEX', key, 'PXAT', at_ms, 'FIELDS', 2, 'a', 1, 'b', 2), ':1')
            pass_time(at_ms)
            command = [*words, key] if words[0] == 'KV.WITH' else [words[0], key, *words[1:]]
            equal((command, other(*command)), (command, reply))

        equal(r('HSETEX', 'watched', 'PX', 60, 'FIELDS', 1, 'a', 1), ':1')
        pass_time(time.time() * 1000 + 60)
        replies = other.pipeline([['MULTI'], ['EXISTS', 'watched'], ['SADD', 'watched', 1], ['EXEC']])
        equal(replies[-1], [':0', ':1'])


def a_script_sees_no_hash_without_fields(c):
    script = "return {redis.call('exists', KEYS[1]), redis.call('hlen', KEYS[1])}"
    create(c, 'instant')
    with selected(c, 'instant') as r:
        for _ in range(20):
            equal(r('HSETEX', 'k', 'PX', 30, 'FIELDS', 1, 'a', 1), ':1')
            while (seen := r('EVAL_RO', script, 1, 'k')) != [':0', ':0']:
                equal(seen, [':1', ':1'])


def the_space_returns_without_a_read(c):
    create(c, 'space')
    with selected(c, 'space') as r:
        for key in 'shrinks', 'goes':
            fill(r, key, names(SIZES['paged']))
        fill(r, 'plain', names(4))
        wait_for('the bytes to be counted', lambda: usage(c, 'space')['bytes'] > 150000)
        at_ms = soon() + 1000
        expire(r, 'shrinks', names(SIZES['paged'])[1:], at_ms)
        expire(r, 'goes', names(SIZES['paged']), at_ms)
        expire(r, 'plain', names(4), at_ms)
        for node in 'n1', 'n2', 'n3':  # only their disks know what is due
            c.kill(node)
        for node in 'n1', 'n2', 'n3':
            c.start(node)
    wait_for('the space', lambda: (row := usage(c, 'space'))['keys'] == 1 and row['bytes'] < 10000)


def a_watcher_hears_of_an_expiry(c):
    create(c, 'watched')
    with selected(c, 'watched') as r, selected(c, 'watched', 1) as listener:
        fill(r, 'k', ['kept', 'gone'])
        equal(listener('PSUBSCRIBE', '__keyspace@*__:k')[0], b'psubscribe')
        equal(r('HPEXPIRE', 'k', 2000, 'FIELDS', 1, 'gone'), [':1'])
        wait_for('a change without the field', lambda: listener.read() and r('HEXISTS', 'k', 'gone') == ':0')


def a_client_of_an_earlier_release_gets_the_format_that_it_knows(c):
    c.must('do', 'HSETEX', 'old', 'PXAT', str(LATER), 'FIELDS', '1', 'a', 'xy')
    with contextlib.closing(Wire(nodes(c)[0])) as link:
        link.send(GET, {4: b'old', 5: STRONG, 18: 1})
        equal(link.receive()[2], b'\1\1\0\0\0\1a\2xy')
    equal(json.loads(c.must('get', 'old'))['value'], [['a', 'xy', LATER]])


def every_copy_keeps_the_times(c):
    create(c, 'data')
    with selected(c, 'data') as r:
        expected = fill_both(r)
    equal(expected['small'][:2], [(names(2)[0].encode(), ':-1'), (names(2)[1].encode(), f':{LATER + 1}')])

    def is_copy(target, bucket):
        with selected(target, bucket) as r:
            equal((bucket, both(r)), (bucket, expected))

    for form in 'jsonl', 'csv':
        create(c, form)
        c.must('load', '-', '--format', form, '--bucket', form, *SLOW, seconds=PATIENCE,
               stdin=c.must('export', '--bucket', 'data', '--format', form, *SLOW))
        is_copy(c, form)

    url = 'file://' + c.path('archive')
    mark = once(c, url)['mark']
    for kind, source in ('backup', back_up(c)), ('archive', url):
        c.must(kind, 'restore', source, '--bucket', 'data', '--into', kind, *SLOW, seconds=PATIENCE)
        is_copy(c, kind)

    with another(c) as standby, Background(standby, 'archive', 'restore', url, '--follow') as follower:
        follower.reaches(mark)
        is_copy(standby, 'data')
        with selected(c, 'data') as r:
            at_ms = soon()
            for key, count in SIZES.items():
                expire(r, key, names(count)[:3], at_ms)
                del expected[key][:3]
        follower.reaches(once(c, url)['mark'])
        pass_time(at_ms)
        is_copy(standby, 'data')


def a_copied_key_keeps_the_times(c):
    create(c, 'copied')
    with selected(c, 'copied') as r:
        for key, expected in fill_both(r).items():
            equal(r('COPY', key, 'copy', 'REPLACE'), ':1')
            equal(expiries(r, 'copy'), expected)
            equal(r('RENAME', 'copy', 'renamed'), '+OK')
            equal(expiries(r, 'renamed'), expected)


def a_load_passes_over_fields_that_have_expired(c):
    create(c, 'late')
    expired = [[f'{i:05}' + 'x' * 3000, 'v', 1] for i in range(6000)]  # more than one write holds
    rows = [{'key': key, 'type': 'hash', 'part': part + 1, 'more': part < 2, 'value': value}
            for key, last in (('some', [['z', 'v']]), ('none', [['z', 'v', 1]]))
            for part, value in enumerate([expired[:3000], expired[3000:], last])]
    c.must('put', 'none', 'is replaced', '--bucket', 'late', '-c', 'strong', *SLOW)
    c.must('load', '-', '--bucket', 'late', *SLOW, stdin=''.join(json.dumps(row) + '\n' for row in rows).encode(),
           seconds=PATIENCE)
    equal([(row['key'], row['value']) for row in c.json('scan', '--bucket', 'late')], [('some', {'z': 'v'})])
    for time_ms in 0, -1, 'soon', 1.5:
        row = {'key': 'bad', 'type': 'hash', 'value': [['a', 'v', time_ms]]}
        contains(c.run('load', '-', '--bucket', 'late', stdin=json.dumps(row).encode())[2], 'malformed')


def a_load_from_valkey_keeps_the_times_and_follows_them(c):
    port = free_port()
    with valkey_server(c, '--bind', '127.0.0.1', '--port', str(port)) as path, Connection(path) as source:
        source('SELECT', 3)
        expected = fill_both(source)
        create(c, 'once')
        c.must('load', f'redis://127.0.0.1:{port}/3', '--bucket', 'once', *SLOW, seconds=PATIENCE)
        with selected(c, 'once') as r:
            equal(both(r), expected)

        source('ACL', 'SETUSER', 'reader', 'on', 'nopass', '~*', '+@read', '+select', '-hpexpiretime')
        words = 'load', f'redis://reader:x@127.0.0.1:{port}/3', '--bucket', 'once', *SLOW
        code, _, talk = c.run(*words)
        contains(talk, 'allow HPEXPIRETIME')
        equal((code, c.run(*words, '--lossy')[0]), (10, 0))

        source('FLUSHDB')
        fill(source, 'paged', names(3000))  # so large that only its changes are written
        with follow(c, f'redis://127.0.0.1:{port}/3') as follower, selected(c, 3) as r:
            expire(source, 'paged', names(9), LATER)
            source('HSETEX', 'small', 'PXAT', LATER, 'FIELDS', 2, 'a', 1, 'b', 2)
            await_round(c, follower, source, 3)
            source('HPERSIST', 'paged', 'FIELDS', 1, names(1)[0])
            source('HPEXPIREAT', 'small', LATER + 1, 'FIELDS', 1, 'a')
            switch(follower)
            equal(both(r), both(source))


def without_a_quorum_reads_hide_fields_and_writes_are_refused(c):
    c.must('bucket', 'create', 'shop', '--strong-writes', '-c', 'available', *SLOW)
    with selected(c, 'shop') as r:
        fill(r, 'plain', ['a'])
        fill(r, 'timed', ['a', 'b'])
        equal(r('KV.WITH', 'strong', 'HSETEX', 'lapses', 'PX', 600000, 'FIELDS', 1, 'a', 1), ':1')
        at_ms = soon()
        expire(r, 'timed', ['b'], at_ms)
        expire(r, 'lapses', ['a'], at_ms)
        for key in 'plain', 'timed', 'lapses':  # so that n1 has them
            c.run('get', key, '--bucket', 'shop', '-c', 'eventual', '--replies', 'all')
        c.kill('n2')
        c.kill('n3')
        until_alone(c)
        pass_time(at_ms)

        equal([r('HKEYS', 'timed'), r('EXISTS', 'lapses'), r('HSET', 'lapses', 'new', 1)], [[b'a'], ':0', ':1'])
        for line in ('HSETEX new EX 100 FIELDS 1 a 1', 'HEXPIRE plain 100 FIELDS 1 a', 'HPERSIST plain FIELDS 1 a',
                     'HGETDEL plain FIELDS 1 a', 'HSET timed c 1'):
            contains(r(*line.split()), 'cannot reach a quorum')
            equal(c.run('do', *line.split(), *HOLD, '--timeout', '2s')[0], UNAVAILABLE)
        equal(r('DEL', 'timed'), ':1')

        c.start('n2')
        c.start('n3')
        wait_for('the landings', lambda: c.json('status')['held_writes'] == 0, PATIENCE)
        strong = ['KV.WITH', 'strong']
        equal([r(*strong, 'EXISTS', 'timed', 'new'), r(*strong, 'HKEYS', 'lapses'), expiries(r, 'plain')],
              [':0', [b'new'], [(b'a', ':-1')]])


def a_held_write_merges_with_fields_that_have_got_an_expiry(c):
    c.must('bucket', 'create', 'merges', '--strong-writes', '-c', 'available', *SLOW)
    with selected(c, 'merges') as r:
        equal(r('HSET', 'h', 'b', 1, 'n', 1), ':2')
        c.must('get', 'h', '--bucket', 'merges', '-c', 'eventual', '--replies', 'all')
        c.kill('n2')
        c.kill('n3')
        until_alone(c)
        equal([r('HSET', 'h', 'a', 1), r('HINCRBY', 'h', 'n', 2)], [':1', ':3'])
    c.kill('n1')
    c.start('n2')
    c.start('n3')
    with selected(c, 'merges', 1) as r:
        command = 'KV.WITH', 'strong', 'HPEXPIREAT', 'h', LATER, 'FIELDS', 2, 'b', 'n'
        wait_for('the majority', lambda: r(*command) == [':1', ':1'], PATIENCE)
        c.start('n1')
        merged = [b'a', b'1', b'b', b'1', b'n', b'3']
        wait_for('the landing', lambda: r('KV.WITH', 'strong', 'HGETALL', 'h') == merged, PATIENCE)
        equal(expiries(r, 'h'), [(b'a', ':-1'), (b'b', f':{LATER}'), (b'n', f':{LATER}')])


TESTS = [no_read_shows_an_expired_field, the_word_fields_is_required, a_key_is_gone_with_its_last_field,
         a_script_sees_no_hash_without_fields, the_space_returns_without_a_read, a_watcher_hears_of_an_expiry,
         a_client_of_an_earlier_release_gets_the_format_that_it_knows, every_copy_keeps_the_times,
         a_copied_key_keeps_the_times, a_load_passes_over_fields_that_have_expired,
         a_load_from_valkey_keeps_the_times_and_follows_them,
         without_a_quorum_reads_hide_fields_and_writes_are_refused,
         a_held_write_merges_with_fields_that_have_got_an_expiry]


def main(kvctl, kvd):
    with cluster(kvctl, kvd, {'KVD_SHARDS': SEVERAL_SHARDS}) as c:
        return run_tests(TESTS, c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
