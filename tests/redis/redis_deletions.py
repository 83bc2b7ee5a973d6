# SPDX-License-Identifier: Apache-2.0
"""Scripts that list keys, and scripts and blocks that delete more than a transaction can.

usage: redis_deletions.py KVCTL KVD [COUNT]      (TAP on stdout)

Only some of the COUNT keys exist, since writing them would take most of the time.
"""

import sys
import threading

from helpers.archive_tools import PATIENCE, SLOW, Background, export
from helpers.archives import another
from helpers.backups import parts, read_backup
from helpers.cluster import SEVERAL_SHARDS, Cluster, contains, equal, run_tests, wait_for
from helpers.lua import CALL
from helpers.resp import connect, encode, together
from helpers.users import add_user, enable

COUNT = int(sys.argv[3]) if len(sys.argv) > 3 else 11000
STORED = COUNT // 20
DELETE = f"""local n = 0
             for at = 0, {COUNT} - 1, 500 do
                 local keys = {{}}
                 for i = 1, 500 do keys[i] = ARGV[1] .. at + i - 1 end
                 n = n + redis.call('del', unpack(keys))
             end
             redis.call('set', ARGV[1] .. 'done', n) """
SCAN = """local cursor, all = '0', {}
          repeat
              local page = redis.call('scan', cursor, 'count', 7, unpack(ARGV))
              cursor = page[1]
              for _, key in ipairs(page[2]) do all[#all + 1] = key end
          until cursor == '0'
          return all"""


def fill(r, prefix, value='v', numbers=range(0, COUNT, 20)):
    for at in range(0, len(numbers), 50):
        equal(r('MSET', *(word for i in numbers[at:at + 50] for word in (f'{prefix}{i}', value))), '+OK')


def select_new(c, r, name, *flags):
    c.must('bucket', 'create', name, '--strong-writes', '-c', 'strong', *flags, *SLOW)
    wait_for('the bucket', lambda: r('SELECT', name) == '+OK')


def keys_of(c, bucket):
    return sorted(key for rows in export(c, '--bucket', bucket).values() for key in rows)


def keys_and_scan_see_the_writes_of_their_script(c):
    change = """redis.call('del', 'k1', 'k2'); redis.call('set', 'k3', 'w'); redis.call('sadd', 'k2', 'm')
                for i = 40, 59 do redis.call('set', 'k' .. i, 1) end; redis.call('set', 'other', 1) """
    expected = sorted(b'k%d' % i for i in range(60) if i != 1)
    with connect(c) as r:
        for name, flags in ('indexed', []), ('unindexed', ['--no-index']):
            select_new(c, r, name, *flags)
            for script, *words in [(CALL, 'KEYS', 'k*'), (CALL, 'KEYS', '[k]*'), (SCAN, 'MATCH', 'k*'),
                                   (SCAN, 'MATCH', '[k]*'), (SCAN, 'TYPE', 'set')]:
                equal(r('FLUSHDB'), '+OK')
                fill(r, 'k', numbers=range(40))
                equal(sorted(r('EVAL', change + script, 0, *words)), [b'k2'] if 'set' in words else expected)
            cursor, first = r('EVAL_RO', CALL, 0, 'SCAN', 0, 'MATCH', 'k*')
            equal(sorted(first + r('EVAL', SCAN.replace("'0'", f"'{int(cursor)}'", 1), 0, 'MATCH', 'k*')), expected)
        contains(r('EVAL', CALL, 0, 'SCAN', 'x'), '-ERR invalid cursor')


def a_script_deletes_many_keys_in_a_full_bucket_and_sees_that(c):
    rest = "redis.call('append', 'k40', 'new'); return {n, redis.call('del', 'k20'), redis.call('keys', 'k*')}"
    with connect(c) as r, connect(c, 1) as other:
        select_new(c, r, 'full')
        fill(r, 'k', 'v' * 300)
        c.must('bucket', 'set', 'full', '--quota', '64KiB', *SLOW)
        wait_for('the quota', lambda: r('APPEND', 'k0', 'v').startswith('-OOM'))
        contains(r('EVAL', DELETE, 0, 'k'), '-OOM')
        equal(r('EVAL', "redis.call('get', 'k0') " + DELETE + rest, 0, 'k'),  # k0 makes room for the writes
              [f':{STORED}', ':0', [b'k40', b'kdone']])
        equal(other.pipeline([['SELECT', 'full'], ['GET', 'k40'], ['DBSIZE']]), ['+OK', b'new', ':2'])


def a_block_has_a_reply_for_each_of_many_deletes_and_obeys_watch(c):
    block = [['MULTI'], *(['UNLINK', f'b{i}'] for i in range(COUNT)), ['INCR', 'b0'],
             *[['DEL', 'b1']] * 10000, ['DEL', *['b0'] * 21000], ['EXEC']]
    with connect(c) as r:
        equal(r('SELECT', 3), '+OK')
        fill(r, 'b')
        equal(r.pipeline([['WATCH', 'b0'], ['SET', 'b0', 1], *block])[-1], '*-1')
        equal(r.pipeline(block)[-1], [f':{int(i % 20 == 0)}' for i in range(COUNT)] + [':1', *[':0'] * 10000, ':1'])
        equal(r('KEYS', 'b*'), [])


def a_script_deletes_many_keys_in_two_databases_without_a_name(c):
    script = f"""local n = 0
        for db = 4, 5 do
            redis.call('SELECT', db)
            for i = 0, {COUNT} do n = n + redis.call('DEL', 'u' .. i) end
        end
        return n"""
    with connect(c) as r:
        for database in '4', '5':
            c.must('mput', 'u0', '1', f'u{COUNT}', '1', '--bucket', database, '-c', 'strong', '--timeout', '30s')
        equal(r.pipeline([['SELECT', 0], ['EVAL', script, 0], ['SELECT', 4], ['KEYS', '*'], ['SELECT', 5],
                          ['KEYS', '*']])[1:], [':4', '+OK', [], '+OK', []])


def a_script_reads_each_of_many_keys_before_it_deletes_it(c):
    script = DELETE.replace('n = n +', "n = n + redis.call('exists', unpack(keys)) +") + 'return n'
    with connect(c) as r:
        fill(r, 'r')
        equal([r('EVAL', script, 0, 'r'), r('KEYS', 'r*')], [f':{2 * STORED}', [b'rdone']])


def single_deletes_get_their_true_replies_although_they_are_answered_ahead(c):
    script = DELETE + """local found = {}
                         for i = 0, 1999 do
                             if redis.pcall('del', 'one' .. i % 1500) == 1 then found[#found + 1] = i end
                             if i == 900 then redis.call('set', 'one1001', 1) end
                         end
                         return found"""
    with connect(c) as r:
        stored = [*range(300), *range(300, 1500, 50)]
        fill(r, 'one', numbers=stored)
        equal([r('EVAL', script, 0, 'none'), r('KEYS', 'one*')], [[f':{i}' for i in sorted([*stored, 1001])], []])


def a_script_that_empties_an_index_wins_against_its_writers_while_a_node_is_down(c):
    script = "local all = redis.call('smembers', 'index'); redis.call('del', 'index') " + DELETE + 'return all'
    ended, added = threading.Event(), []

    def add():
        with connect(c, 1) as r:
            while not ended.wait(0.01):
                added.append(b'%d' % len(added))
                equal([r('SET', b'i' + added[-1], 1), r('SADD', 'index', added[-1])], ['+OK', ':1'])

    def empty():
        try:
            return r('EVAL', script, 0, 'i')
        finally:
            ended.set()
    c.kill('n3')
    try:
        with connect(c) as r:
            taken = together([empty, add])[0]
            equal(sorted(taken + r('SMEMBERS', 'index')), sorted(added))
            equal(r('EXISTS', 'none', *(b'i' + member for member in taken)), ':0')
    finally:
        c.start('n3')
    wait_for('a healthy cluster', lambda: c.json('status')['state'] == 'healthy', PATIENCE)


def backups_standbys_and_watches_have_all_deletions_although_the_node_dies(c):
    url = 'file://' + c.path('archive')
    with connect(c) as r, connect(c, 1) as other, another(c) as standby, \
            Background(c, 'archive', 'run', url, '--interval', '1s') as archiver:
        select_new(c, r, 'copied')
        wait_for('the bucket', lambda: other('SELECT', 'copied') == '+OK')
        fill(r, 'c')
        first = archiver.next_marks()['mark']
        with Background(c, 'watch', 'c', '--bucket', 'copied') as watch, \
                Background(standby, 'archive', 'restore', url, '--follow') as follower:
            follower.reaches(first)
            watch.until('the watch', lambda: r('SET', 'c0', 'v') and watch.marks())
            r.socket.sendall(encode('EVAL', DELETE, 0, 'c'))
            wait_for('the commit', lambda: other('EXISTS', 'cdone') == ':1', PATIENCE)
            equal(other('SET', 'c20', 'later'), '+OK')
            c.must('backup', 'create', 'during', *SLOW)
            c.kill('n1')
            wait_for('the deletions', lambda: other('KEYS', 'c*') == [b'c20', b'cdone'], PATIENCE)
            c.start('n1')
            watch.until('the events', lambda: {f'c{i}' for i in range(40, COUNT, 20)} <=
                        {event['key'] for event in watch.marks() if 'delete' in event.values()})
            follower.reaches(archiver.next_marks()['mark'])
        archiver.stop()
        equal(keys_of(standby, 'copied'), ['c20', 'cdone'])
    c.must('archive', 'restore', url, '--bucket', 'copied', '--into', 'restored', *SLOW)
    code, rows, talk = read_backup(c, *parts(c, 'during', ['n1', 'n2', 'n3']))
    equal((code, talk), (0, talk))
    equal(sorted(row['key'] for row in rows if row['key'].startswith('c')), ['c20', 'cdone'])
    equal([keys_of(c, 'copied'), keys_of(c, 'restored')], [['c20', 'cdone']] * 2)
    counts = {c.json('archive', 'restore', url, '--at', mark['time'], '--bucket', 'copied', '--into', 'new',
                     '--dry-run')['records'] for mark in archiver.marks() if mark['mark'] >= first}
    equal(counts - {1}, {STORED, 2})


def listing_and_deleting_need_grants_and_lists_cannot_be_forged(c):
    with connect(c, 1) as r:
        fill(r, 'a/')
        equal(r('SET', 'secret', 1), '+OK')
        contains(r('SET', b'\xff\xff{kvd.del}{%016d}\xff\xffkvd.load:%016d' % (0, 0), 1), 'reserved')
        add_user(c, 'app', 'readwrite', 'redis')
        enable(c)
        wait_for('the login', lambda: 'NOPERM' in str(r.pipeline([['AUTH', 'app', 'app secret'], ['GET', 'k']])))
        for words in 'KEYS *', 'KEYS s*', 'SCAN 0':
            contains(r('EVAL', CALL, 0, *words.split()), '-NOPERM')
        names = [f'a/{i}' for i in range(COUNT)]
        contains(r.pipeline([['MULTI'], ['DEL', *names], ['DEL', 'secret'], ['EXEC']])[-1], '-NOPERM')
        equal(len(r('EVAL', CALL, 0, 'KEYS', 'a/*')), STORED)
        equal(r.pipeline([['MULTI'], ['DEL', *names], ['EXEC'], ['KEYS', 'a/*']])[2:], [[f':{STORED}'], []])


TESTS = [keys_and_scan_see_the_writes_of_their_script,
         a_script_deletes_many_keys_in_a_full_bucket_and_sees_that,
         a_block_has_a_reply_for_each_of_many_deletes_and_obeys_watch,
         a_script_deletes_many_keys_in_two_databases_without_a_name,
         a_script_reads_each_of_many_keys_before_it_deletes_it,
         single_deletes_get_their_true_replies_although_they_are_answered_ahead,
         a_script_that_empties_an_index_wins_against_its_writers_while_a_node_is_down,
         backups_standbys_and_watches_have_all_deletions_although_the_node_dies,
         listing_and_deleting_need_grants_and_lists_cannot_be_forged]


def main(kvctl, kvd, *_):
    cluster = Cluster(kvctl, kvd)
    cluster.environment.update(KVD_SHARDS=SEVERAL_SHARDS, KVCTL_TIMEOUT='30s')
    with cluster:
        return run_tests(TESTS, cluster)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
