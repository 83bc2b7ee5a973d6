# SPDX-License-Identifier: Apache-2.0
"""Collections begin when an upgrade is finalized, and released programs never take one for a string.

usage: typed.py CACHE BUILD
"""

import json
import os
import sys

import builds
from builds import PATIENCE, restart
from helpers.claims import claim
from helpers.cluster import contains, equal, wait_for
from helpers.redis_source import redis_server
from helpers.resp import Connection, addresses

ROW = b'{"key":"h","type":"hash","value":{"a":"1"}}\n'
STRONG = '-c', 'strong', '--timeout', '30s'
REFUSED = 11


def run(ctl, build, *words, stdin=b'', **variables):
    """As ctl.run, with the kvctl of BUILD."""
    own, ctl.kvctl = ctl.kvctl, build.kvctl
    try:
        return ctl.run(*words, stdin=stdin, **variables)
    finally:
        ctl.kvctl = own


def assert_refused(result):
    equal(result[0], REFUSED)
    claim(b'\x01\x01\x00\x00\x00', 'not in', result[1])
    contains(result[2], 'holds a hash')


@builds.before_archives
def an_upgrade_brings_collections_at_its_end_and_keeps_the_size_limit(old, new):
    with old.cluster(new.kvctl) as ctl:
        for node in 'n1', 'n2', 'n3', None:
            code, _, talk = ctl.run('load', '-', *STRONG, stdin=ROW)
            equal(code, 2)
            claim('upgrade finalize', 'in', talk)
            equal(ctl.run('get', 'h', *STRONG)[0], 3)
            if node:
                restart(ctl, node, new)
        wait_for('the new level', lambda: ctl.run('upgrade', 'finalize', '--timeout', '30s')[0] == 0, PATIENCE)
        wait_for('a collection', lambda: ctl.must('load', '-', *STRONG, stdin=ROW), PATIENCE)
        equal(json.loads(ctl.must('get', 'h', *STRONG)), {'type': 'hash', 'value': {'a': '1'}})
        contains(ctl.run('put', 'large', '-', *STRONG, stdin=bytes((1 << 20) + 1))[2], 'TOO_LARGE')


@builds.before_archives
def the_released_kvctl_is_refused_and_loses_nothing(old, new):
    with new.cluster() as ctl:
        ctl.must('load', '-', '--acks', 'all', '--timeout', '30s', stdin=ROW)
        for words in (['get', 'h'], ['mget', 'other', 'h'], ['scan'], ['export'], ['incr', 'h'],
                      ['append', 'h', 'x'], ['cas', 'h', 'x', '--if-absent']):
            assert_refused(run(ctl, old, *words, '--timeout', '30s'))
        for form in 'jsonl', 'csv', 'tsv':
            text = ctl.must('export', '--format', form)
            equal((form, run(ctl, old, 'load', '-', '--format', form, stdin=text)[0] != 0), (form, True))
        equal(ctl.json('get', 'h', *STRONG)['value'], {'a': '1'})
        equal(run(ctl, old, 'put', 'h', 'plain', *STRONG)[0], 0)
        equal(run(ctl, old, 'get', 'h', *STRONG)[:2], (0, b'plain'))


@builds.at_levels(builds.CATALOG_LEVEL, below=builds.ARCHIVE_LEVEL)
def its_transactions_and_watches_are_refused_too(old, new):
    where = '--bucket', 'bank', '--timeout', '30s'
    with new.cluster() as ctl:
        ctl.must('bucket', 'create', 'bank', '--strong-writes')
        ctl.must('load', '-', *where, stdin=ROW)
        steps = json.dumps([{'op': 'put', 'key': 'other', 'value': '1'}, {'op': 'get', 'key': 'h'}])
        for words in ['txn', steps], ['watch', '', '--initial'], ['put', 'h', 'x', '--get'], ['del', 'h', '--get']:
            assert_refused(run(ctl, old, *words, *where))
        equal([row['key'] for row in json.loads(run(ctl, old, 'scan', '--keys-only', '-c', 'strong', '-o', 'json',
                                                    *where)[1])], ['h'])
        equal(ctl.json('get', 'h', '-c', 'strong', *where)['type'], 'hash')


def it_writes_at_any_level_to_a_database_with_transactions(old, new):
    with new.cluster() as ctl, Connection(addresses(ctl)[0]) as r:
        equal(r('SELECT', 1), '+OK')
        for n, level in enumerate(['strong', 'eventual', 'session']):
            flags = ['--session-file', os.path.join(ctl.base, 'session')] if level == 'session' else []
            code, _, talk = run(ctl, old, 'put', 'n', str(10 * n), '--bucket', '1', '-c', level, *flags)
            warns = old.level >= 7 and level != 'strong'
            equal((code, ['made this write strong' in line for line in talk.splitlines()]), (0, [True] * warns))
            equal(r.pipeline([['WATCH', 'n'], ['MULTI'], ['INCR', 'n'], ['EXEC']])[-1], [f':{10 * n + 1}'])


def counts_removals(r, key, length):
    info = r.pipeline([*[['XADD', key, 'MAXLEN', length, '*', 'f', 1]] * 2, ['XINFO', 'STREAM', key]])[-1]
    return info[info.index(b'entries-added') + 1] != f':{length}'


@builds.at_levels(5, below=6)
def groups_and_bitmaps_wait_for_the_finalize_and_other_streams_keep_their_format(old, new):
    where = '--bucket', 'redis', *STRONG
    writes = [text.split() for text in ('XGROUP CREATE log g 0', 'XSETID log 9', 'SETBIT b 0 1', 'BITOP NOT c b',
                                        'XREADGROUP GROUP g c STREAMS log log > >')]
    row = b'{"key":"k","type":"stream","value":[["1-0",[]],{"max_deleted":"1-0","entries_added":1}]}'
    with old.cluster(new.kvctl) as ctl, redis_server(ctl) as (source, address):
        for node in 'n1', 'n2', 'n3':
            restart(ctl, node, new)
        source.pipeline([['XADD', 'log', 1, 'f', 1], writes[0]])
        contains(ctl.run('load', f'redis://{address}', *STRONG)[2], 'consumer groups skipped: 1')
        contains(ctl.run('load', '-', *where, stdin=row)[2], 'feature level 6')
        contains(ctl.run('load', '-', *where, stdin=row.replace(b',{', b'],"counters":{').replace(b'}]', b'}'))[2],
                 'feature level 6')
        with Connection(addresses(ctl)[0]) as r:
            equal(counts_removals(r, 'capped', 1), False)
            for words in writes:
                contains(r(*words), 'feature level 6')
                contains(ctl.run('do', *words, *where)[2], 'feature level 6')
        wait_for('the new level', lambda: ctl.run('upgrade', 'finalize', '--timeout', '30s')[0] == 0, PATIENCE)
        ctl.must('do', 'XADD', 'log', 'MAXLEN', '1', '2', 'f', '2', *where)
        equal(json.loads(run(ctl, old, 'get', 'log', *where)[1])['value'], [['2-0', ['f', '2']]])
        with Connection(addresses(ctl)[0]) as r:
            wait_for('counters', lambda: counts_removals(r, 'capped', 1) and counts_removals(r, 'empty', 0))
        rows = map(json.loads, run(ctl, old, 'export', *where)[1].splitlines())
        equal({row['key']: [fields for _, fields in row['value']] for row in rows},
              {'log': [['f', '2']], 'capped': [['f', '1']], 'empty': [[]]})
        for words in writes:
            wait_for('the command', lambda words=words: ctl.must('do', *words, *where), PATIENCE)


if __name__ == '__main__':
    sys.exit(builds.run([an_upgrade_brings_collections_at_its_end_and_keeps_the_size_limit,
                         the_released_kvctl_is_refused_and_loses_nothing,
                         its_transactions_and_watches_are_refused_too,
                         groups_and_bitmaps_wait_for_the_finalize_and_other_streams_keep_their_format,
                         it_writes_at_any_level_to_a_database_with_transactions]))
