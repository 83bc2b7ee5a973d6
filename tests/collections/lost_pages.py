# SPDX-License-Identifier: Apache-2.0
"""Large collections that have lost pages, or whose pages are of different ages: errors, copies and the repair.

The main cluster is formed at the feature level of release 0.11.0, so that its pages are spread over all
partitions, and can be lost apart from their roots.

usage: lost_pages.py KVCTL KVD KVD_BEFORE      (TAP on stdout)
"""

import concurrent.futures
import contextlib
import glob
import json
import os
import pathlib
import sys

from helpers.archive_tools import PATIENCE, SLOW, Background, once
from helpers.archives import fails
from helpers.claims import claim
from helpers.cluster import Skipped, contains, equal, run_tests, wait_for
from helpers.large_collections import PAD, another, cluster, create, exported, load, same, sample, usage
from helpers.node_state import status_json
from helpers.resp import Connection, addresses, redo_log_page

DAMAGED = 10
CURE = 'kvctl repair collections'
SURVIVORS = 'n1', 'n2'
DATA = '--bucket', 'data', *SLOW
COUNT = 2500  # items in about 200 pages, of which one in ten is lost
SMALL = {f'small{i}/set': sample(60)['set'] for i in range(40)}  # so many that some lose their anchor


@contextlib.contextmanager
def connect(c, node=0):
    with Connection(addresses(c)[node]) as r:
        wait_for('the bucket', lambda: r('SELECT', 'data') == '+OK')
        yield r


def recover(c, survivors):
    for node in c.json('dev', 'ls', '--dir', c.dir):
        c.run('dev', 'kill', node['name'], '--dir', c.dir)
    for node in survivors:
        contains(c.must('unsafe', 'recover', '--config', os.path.join(c.dir, node, 'kvd.yaml'), '--cluster', 'dev',
                        '--survivors', ','.join(survivors), '--yes').decode(), CURE)
    for node in survivors:
        c.start(node)
    wait_for('a scan', lambda: c.must('scan', '--keys-only', '-c', 'strong', *DATA), PATIENCE)


def surviving(c, suffix):
    """A key whose own partition is not lost."""
    return next(key for key in (f'{i}/{suffix}' for i in range(100))
                if b'n1' in c.must('partition', 'locate', key))


def lose_partitions(c, kvd):
    create(c, 'data', '--quota', '1GiB')
    create(c, 'other')
    c.keys = {kind: surviving(c, kind) for kind in (*sample(1), 'string')}
    c.values = {c.keys[kind]: value for kind, value in sample(COUNT).items()}
    load(c, 'data', c.values, ttl_ms=5_000_000, fence=7)
    load(c, 'data', SMALL)
    for bucket in 'data', 'other':
        c.must('put', c.keys['string'], 'intact', '--bucket', bucket, *SLOW)
    c.must('repair', 'run', '--wait', seconds=PATIENCE)
    c.environment['KVD'] = os.path.abspath(kvd)
    recover(c, SURVIVORS)
    load(c, 'other', {'deleted/set': sample(200)['set']})
    wait_for('its pages', lambda: usage(c, 'other')['bytes'] > 10_000)


def is_flagged(c):
    return any(f['rule'] == 'collections.unrepaired' for f in c.json('doctor', codes=(0, DAMAGED))['findings'])


def audited(c):
    lines = [json.loads(line) for path in glob.glob(f'{c.dir}/*/data/audit/admin.jsonl')
             for line in pathlib.Path(path).read_text(encoding='utf-8').rpartition('\n')[0].splitlines()]
    return {line['key'] for line in lines if (line['action'], line['status']) == ('repair.collection', 'OK')}


def repair(c, *flags, codes=(0,)):
    return {row['key']: row for row in c.json('repair', 'collections', *flags, *SLOW, codes=codes)}


def every_way_to_read_gets_a_final_error_with_the_key_and_the_cure(c):
    key = c.keys['list']
    error = f'the list "{key}" has lost a page; run \'{CURE}\''
    with connect(c) as r:
        replies = [r('LRANGE', key, 0, -1), r('LREM', key, 0, 'none'),
                   r('EVAL', 'return redis.call("LRANGE", KEYS[1], 0, -1)', 1, key),
                   r.pipeline([['MULTI'], ['SET', 'half', 1], ['LRANGE', key, 0, -1], ['EXEC']])[-1],
                   r.pipeline([['KV.CONSISTENCY', 'eventual'], ['LRANGE', key, 0, -1]])[-1]]
        for reply in replies:
            contains(reply, error)
            equal(reply.split()[0], '-CORRUPT')
        equal(r('EXISTS', 'half'), ':0')
    fails(c, DAMAGED, error, 'do', 'LRANGE', key, '0', '-1', *DATA)
    fails(c, DAMAGED, error, 'do', 'LREM', key, '0', 'none', *DATA)
    for words in ['SUNION', 'none'], ['SUNIONSTORE', 'union', 'none']:
        fails(c, DAMAGED, f'"{c.keys["set"]}" has lost a page', 'do', *words, c.keys['set'], *DATA)


def doctor_and_a_dry_run_report_them(c):
    c.damaged = repair(c, '--dry-run', codes=(DAMAGED,))
    equal({key: c.damaged[key]['items'] for key in c.values}, dict.fromkeys(c.values, COUNT))
    equal(is_flagged(c), True)
    c.must('del', 'deleted/set', '--bucket', 'other', *SLOW)


def an_export_writes_all_other_keys(c):
    code, out, talk = c.run('export', *DATA, seconds=PATIENCE)
    written = {json.loads(line)['key'] for line in out.splitlines()}
    missing = {row['key'] for row in c.json('scan', '--keys-only', *DATA)} - written
    equal((code, set(c.values) - missing, missing - set(c.damaged)), (DAMAGED, set(), set()))
    for key in missing:
        contains(talk, f'{key} was not written: the collection has lost a page')


def both_copies_fail_their_checks_and_restore_what_is_left(c):
    url, named = 'file://' + c.path('archive'), f'"{c.keys["hash"]}" in bucket'
    once(c, url)
    c.must('backup', 'create', 'damaged', *SLOW)
    parts = glob.glob(os.path.join(c.dir, 'n*/data/backups/damaged'))
    fails(c, DAMAGED, CURE, 'archive', 'verify', url)
    contains(str(c.json('archive', 'verify', url, codes=(DAMAGED,))['problems']), named)  # only JSON lists them all
    fails(c, DAMAGED, named, 'backup', 'verify', *parts)
    fails(c, DAMAGED, CURE, 'backup', 'verify', parts[0])
    contains(str(c.json('backup', 'verify', 'damaged', codes=(DAMAGED,))), CURE)
    c.restored = []
    for restore in ['archive', 'restore', url], ['backup', 'restore', *parts]:
        with another(c) as new:
            fails(new, DAMAGED, named, *restore, *SLOW, seconds=PATIENCE)
            c.restored.append(exported(new, 'data'))
            equal(usage(new, 'data')['quota_bytes'], 1 << 30)
            new.must(*restore, '--bucket', 'other', '--into', 'again', *SLOW)


def nothing_is_swept_before_the_repair(c):
    claim(usage(c, 'other')['bytes'], '>', 10_000)


def two_repairs_at_once_keep_the_items_the_expiry_and_the_token(c):
    first = repair(c, c.keys['hash'], '--bucket', 'data')
    equal((list(first), is_flagged(c)), ([c.keys['hash']], True))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        one, other = pool.map(repair, [c, c])
    equal((first | one | other, set(one) & set(other)), (c.damaged, set()))
    wait_for('a line for each key', lambda: audited(c) == set(c.damaged))
    values = exported(c, 'data')
    for key, row in c.damaged.items():
        equal(len(values.get(key, [])), row['kept'])
    for key, before in c.values.items():
        claim(len(values[key]), '>', COUNT / 2)
        claim({*map(tuple, values[key])}, '<=', {*map(tuple, before)})
        claim(4_000_000, '<', int(c.must('ttl', key, *DATA)), '<=', 5_000_000)
        fails(c, 4, 'fencing token', 'put', key, 'late', '--fence', '6', *DATA)
    for restored in c.restored:
        same(restored, values)


def afterwards_every_check_passes_and_no_page_is_left_over(c):
    wait_for('doctor', lambda: not is_flagged(c))
    equal(repair(c, '--dry-run'), {})
    url = 'file://' + c.path('archive')
    once(c, url)
    equal(c.json('archive', 'verify', url, codes=(DAMAGED,))['restorable'], 1)
    c.must('backup', 'create', 'repaired', *SLOW)
    c.must('backup', 'verify', 'repaired')
    parts = glob.glob(os.path.join(c.dir, 'n*/data/backups/repaired'))
    c.must('backup', 'verify', *parts)
    for fault, why in ('kill -KILL $$', 'signal 9'), ('ulimit -n 5', 'Too many open files'):
        with open(c.path('faulty'), 'w', encoding='utf-8') as file:
            file.write(f'#!/bin/sh\n{fault}\nexec "{c.environment["KVD"]}" "$@"\n')
        os.chmod(c.path('faulty'), 0o700)
        code, _, talk = c.run('backup', 'verify', *parts, KVD=c.path('faulty'))
        contains(talk, why)
        equal(code, 1)
    with connect(c) as r:
        equal(r('FLUSHDB'), '+OK')
    wait_for('the sweep', lambda: usage(c, 'data')['bytes'] == 0 and usage(c, 'other')['bytes'] < 100, PATIENCE)


def a_node_that_was_catching_up_names_the_cause_and_can_be_repaired_alone(c):
    """It has missed a rewrite of all fields. With its disk full, it takes the new root, but no page that grew."""
    names = sample(COUNT // 5)['set']
    with cluster(c.kvctl, c.environment['KVD']) as lone:
        create(lone, 'data')
        load(lone, 'data', {'hash': dict.fromkeys(names, 'old')})
        lone.must('repair', 'run', '--wait', seconds=PATIENCE)
        lone.kill('n1')
        with connect(lone, 1) as r:
            for half in names[::2], names[1::2]:
                equal(r('HSET', 'hash', *(word for name in half for word in (name, PAD))), ':0')
            equal(r('HSET', 'hash', 'last', 'new'), ':1')
        equal(lone.run('dev', 'start', 'n1', '--dir', lone.dir, KVD_LIMITS_DISK_RESERVE='1000000GiB')[0], 0)
        with connect(lone) as r:
            lone.kill('n3')
            wait_for('the new root', lambda: r('HLEN', 'hash') == f':{len(names) + 1}')
            r('KV.CONSISTENCY', 'eventual')
            wait_for('a page from n2', lambda: r('HGET', 'hash', names[0]) == PAD.encode())
            lone.kill('n2')
            cause = 'TRYAGAIN the hash "hash" has pages that are missing or of different ages'
            wait_for('the cause', lambda: cause in r('HGETALL', 'hash'))
        recover(lone, ['n1'])
        fails(lone, DAMAGED, CURE, 'do', 'HGETALL', 'hash', *DATA)
        kept = repair(lone)['hash']['kept']
        value = exported(lone, 'data')['hash']
        equal(len(value), kept)
        claim(kept, '>', len(names) / 4)
        claim(set(value), '<=', {*names, 'last'})


def a_forced_promotion_asks_for_the_repair(c):
    """The follower dies while it applies its log, and a full disk keeps the promotion from completing that."""
    def set_reserve(size, is_low):
        standby.must('config', 'set', 'limits.disk_reserve', size, *SLOW)
        wait_for('the disk', lambda: status_json(standby, 0)['nodes'][0]['disk_low'] == is_low)
    names, url = sample(COUNT)['set'], 'file://' + c.path('followed')
    follow = 'archive', 'restore', url, '--follow'
    with another(c) as source, another(c, KVD_REDIS_BUCKET='0') as standby:
        create(source, 'data')
        load(source, 'data', {'set': names[:250]})
        first = once(source, url)['mark']
        with Background(standby, *follow) as follower:
            follower.reaches(first)
        with connect(source) as r:
            for at in range(250, COUNT, 250):
                equal(r('SADD', 'set', *names[at:at + 250]), ':250')
        once(source, url)
        with Connection(addresses(standby)[0]) as r, Background(standby, *follow, '--inflight', '1') as follower:
            wait_for('the log', lambda: any(redo_log_page(r, 0)) or follower.marks(), PATIENCE)
            follower.kill()
        set_reserve('1000000GiB', True)
        if standby.run('archive', 'promote', '--without-archive')[0] == 0:
            raise Skipped('the follower had applied its log before it was killed')
        fails(standby, 0, CURE, 'archive', 'promote', '--without-archive', '--yes')
        set_reserve('1MiB', False)
        equal(is_flagged(standby), True)
        rebuilt = repair(standby)
        items = exported(standby, 'data').get('set', [])
        equal(len(items), rebuilt['set']['kept'] if rebuilt else 250)
        claim(set(items), '<=', set(names))


def main(kvctl, kvd, kvd_before):
    with cluster(kvctl, kvd_before, nodes=5, partitions=32) as c:
        lose_partitions(c, kvd)
        return run_tests([every_way_to_read_gets_a_final_error_with_the_key_and_the_cure,
                          doctor_and_a_dry_run_report_them, an_export_writes_all_other_keys,
                          both_copies_fail_their_checks_and_restore_what_is_left,
                          nothing_is_swept_before_the_repair,
                          two_repairs_at_once_keep_the_items_the_expiry_and_the_token,
                          afterwards_every_check_passes_and_no_page_is_left_over,
                          a_node_that_was_catching_up_names_the_cause_and_can_be_repaired_alone,
                          a_forced_promotion_asks_for_the_repair], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:4]))
