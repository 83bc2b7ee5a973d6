# SPDX-License-Identifier: Apache-2.0
"""kvctl inside a script: no input is misread, and no flag or variable is dropped in silence.

usage: scripting.py KVCTL KVD      (TAP on stdout)
"""

import json
import pathlib
import subprocess
import sys
import urllib.request

from helpers.cluster import Cluster, contains, equal, run_tests

TOWNS = b'country,code,town,type\nNO,osl,Oslo,list\nUS,was,"Washington, D.C.",capital\n'
PLACE_BITS = 3 << 26  # of a request ID's third number


def refusal(c, *words, code=2, **more):
    got, _, talk = c.run(*words, **more)
    equal((got, talk), (code, talk))
    return talk


def settings_that_conflict_are_both_named(c):
    def talk(*words, **variables):
        code, _, said = c.run('put', 'k', 'v', *words, XDG_CONFIG_HOME=c.path('conflicts'), **variables)
        equal((code, said), (0, said))
        return said

    here, elsewhere = c.environment['KVCTL_ENDPOINTS'], '127.0.0.1:1'
    for context in ('staging', '-e', elsewhere), ('same', '-e', f'{elsewhere},{here}', '-c', 'strong'):
        equal(c.run('ctx', 'add', *context, XDG_CONFIG_HOME=c.path('conflicts'))[0], 0)

    overridden = f'{here} overrides the context "staging", which has endpoints {elsewhere}'
    contains(refusal(c, 'put', 'k', 'v', XDG_CONFIG_HOME=c.path('conflicts'), KVCTL_CONTEXT='staging'),
             f'KVCTL_ENDPOINTS={here} contradicts KVCTL_CONTEXT=staging')
    contains(talk(), f'KVCTL_ENDPOINTS={overridden}')  # the first context is the current one
    contains(talk('--context', 'staging', '-e', here), f'--endpoints {overridden}')
    contains(refusal(c, 'put', 'k', 'v', '--context', ''), '--context is empty')
    contains(refusal(c, 'export', '--bucket', '1', '--bucket', '2'), 'one command for each bucket')
    contains(talk(KVCTL_CONTEXT='same', KVCTL_CONSISTENCY='eventual'),
             'KVCTL_CONSISTENCY=eventual overrides the context "same"')
    contains(talk('-e', elsewhere, '-e', here), f'--endpoints {here} overrides --endpoints {elsewhere}')
    equal([talk(KVCTL_CONTEXT='same'), talk('-c', 'eventual', KVCTL_CONTEXT='same'), talk('--context', 'default'),
           talk('-e', here, '-e', here, KVCTL_CONTEXT='staging')], [''] * 4)


def the_bucket_may_come_before_the_command(c):
    c.must('bucket', 'create', 'first', '--timeout', '30s')
    c.must('--bucket', 'first', 'put', 'early', 'v')
    equal((c.must('get', 'early', '--bucket', 'first'), c.run('get', 'early')[0]), (b'v', 3))
    c.must('role', 'add', 'early')
    c.must('--bucket', '*', 'role', 'grant', 'early', 'read')
    equal([row['bucket'] for row in c.json('role', 'ls') if row['name'] == 'early'], ['*'])
    contains(refusal(c, '--bucket', 'first', 'status'), 'does not accept --bucket')
    contains(refusal(c, '--bucket', '-1', 'get', 'k'), 'up to 4294967295')


def a_command_takes_as_many_keys_as_xargs_passes(c):
    keys, there = [f'many/{i}' for i in range(2100)], ('--bucket', '71', '--timeout', '30s')
    c.must('mput', *[word for key in keys for word in (key, key)], *there)
    equal([(row['key'], row['value']) for row in c.json('mget', *keys, *there)], list(zip(keys, keys)))
    equal(len(c.must('del', *keys[1:], *there).splitlines()), len(keys) - 1)
    equal(c.run('mget', *keys, '-o', 'raw', *there)[:2], (3, b'many/0\tmany/0\n'))


def a_pattern_in_place_of_a_prefix_gets_a_warning(c):
    c.must('role', 'add', 'starry')
    grant = 'starry', 'read', '--bucket', '0', '--prefix'
    for code, *words in (0, 'role', 'grant', *grant), (0, 'scan'), (3, 'del', '--yes', '--prefix'):
        contains(refusal(c, *words, 'user:*', code=code), 'did you mean the prefix "user:"?')
    equal(refusal(c, 'role', 'revoke', *grant, 'user:*', code=0), '')
    equal(refusal(c, 'role', 'grant', *grant, 'user:', code=0), '')


def as_doubles(text):
    """JSON as JavaScript reads it."""
    return json.loads(text, parse_int=float)


def a_large_number_has_its_digits_in_a_string(c):
    large = str(2 ** 60 + 1)
    c.must('bucket', 'create', 'wide', '--strong-writes', '--quota', large, '--timeout', '30s')
    there = '--bucket', 'wide', '--timeout', '30s'
    equal(c.json('incr', 'n', f'-{large}', '--fence', large, *there)['value_str'], f'-{large}')
    equal(c.json('do', 'HINCRBY', 'h', 'f', large, *there)['reply_str'], large)
    txn = c.must('txn', '{"then": [{"op": "incr", "key": "n", "by": 0}]}', '-o', 'json', *there)
    contains(txn.decode(), f'"value_str": "-{large}"')
    contains(c.must('explain', 'n', '-o', 'json', *there).decode(), f'"fence_str": "{large}"')
    contains(c.must('bucket', 'ls', '-o', 'json').decode(), f'"quota_bytes_str": "{large}"')
    address = pathlib.Path(c.dir, 'http').read_text().split()[0]
    with urllib.request.urlopen(f'http://{address}/cluster.json', timeout=30) as answer:
        contains(answer.read().decode(), f'"quota_bytes_str":"{large}"')

    words = [c.kvctl, 'lock', 'job', '-o', 'jsonl', *there]
    with subprocess.Popen(words, env=c.environment, stdout=subprocess.PIPE) as lock:
        held = json.loads(lock.stdout.readline())
        lock.terminate()
    equal(held['fence_str'], str(held['fence']))


def a_token_survives_a_program_that_rounds_it(c):
    def loaded(key, **changes):
        row = {name: value for name, value in {**exported, 'key': key, **changes}.items() if value is not None}
        c.must('load', '-', stdin=json.dumps(row).encode())
        return json.loads(c.must('export', '--prefix', key)).get('fence')

    token = 2 ** 60 + 1
    c.must('put', 'token/old', 'v', '--fence', str(token))
    exported = as_doubles(c.must('export', '--prefix', 'token/old'))
    equal([loaded('token/rounded'), loaded('token/changed', fence=5), loaded('token/removed', fence=None)],
          [token, 5, None])


def any_text_can_be_a_value(c):
    for value in '-', '--', '--help', '-5', '\x015', '':
        c.must('put', 'k', '--value', value, stdin=b'other')
        equal(c.must('get', 'k'), value.encode())
    equal(c.must('append', 'k', '--value', '-'), b'1\n')
    contains(refusal(c, 'put', 'k', 'a', '--value', 'b'), 'given twice')


def a_lock_takes_no_flags_from_its_command(c):
    contains(refusal(c, 'lock', 'l', 'true', '-o', 'json'), '-- before the command')
    equal(c.run('lock', 'l', '-o', 'json', 'echo', 'a'), (0, b'a\n', ''))
    equal(c.run('lock', 'l', '--', 'echo', '-o', 'json'), (0, b'-o json\n', ''))


def a_shell_stops_at_a_failed_line_if_asked_to(c):
    script = b'# first\nget absent\nput after 1\n'
    contains(refusal(c, 'shell', '--stop-on-error', code=3, stdin=script), 'stopped at line 2')
    equal(c.run('get', 'after')[0], 3)
    equal((c.run('shell', stdin=script)[0], c.must('get', 'after')), (3, b'1'))


def a_script_stops_at_a_failed_write(c):
    c.must('put', 'original', '1')
    for line, code in [(b'put copy 1 --bucket missing', 2), (b'put original 2 --if-absent', 4),
                       (b'put copy a\0b', 2)]:
        script = line + b'\ndel original\n'
        contains(refusal(c, 'shell', code=code, stdin=script), 'stopped at line 1')
        equal(c.must('get', 'original'), b'1')
    equal((c.run('shell', '--keep-going', stdin=script)[0], c.run('get', 'original')[0]), (2, 3))
    equal(c.must('shell', stdin=b'\xef\xbb\xbfput saved 1\nget saved\n')[-2:].strip(), b'1')  # a byte order mark


def a_receipt_has_the_request_id(c):
    for words in ['put', 'r', '1'], ['incr', 'r'], ['del', 'r', '--get'], ['do', 'SADD', 'r', 'a']:
        contains(c.run(*words, '--receipt')[2], 'request ID ')
    contains(c.json('put', 'r', '1', '--receipt')['id'], ':r')


def a_variable_counts_or_stops_the_command(c):
    for bucket in '0', '7':
        c.must('put', 'user/1', bucket, '--bucket', bucket)
    equal(c.run('get', 'user/1', '--bucket', '0', KVCTL_BUCKET='7'), (0, b'0', ''))
    equal(c.run('del', '--prefix', 'user/', '--yes', KVCTL_BUCKET='7')[:2], (0, b'1\n'))
    equal([c.run('get', 'user/1', '--bucket', bucket)[0] for bucket in ('0', '7')], [0, 3])

    for name, *words in (('KVCTL_TTL', 'put', 'user/1', 'v'), ('KVCTL_PREFIX', 'ledger', 'dismiss', '--yes'),
                         ('KVCTL_DRY_RUN', 'load', '-'), ('KVCTL_BUCKET', 'backup', 'restore', c.base)):
        contains(refusal(c, *words, **{name: '1'}), f'{name} is set')
    equal(c.must('get', 'user/1'), b'0')
    equal(c.run('bucket', 'create', 'unswayed', KVCTL_CONSISTENCY='strong')[0], 0)


def a_table_in_a_pipe_has_all_rows(c):
    keys = [f'piped/{i:04}' for i in range(2001)]
    c.must('mput', *[word for key in keys for word in (key, 'v')], '--bucket', '72')
    equal([line.split()[0] for line in c.must('scan', '--bucket', '72').decode().splitlines()], ['KEY', *keys])


def scan_and_watch_take_a_prefix_as_a_flag(c):
    c.must('mput', 'p/a', '1', 'q/a', '2', '-c', 'strong')
    equal(c.must('scan', '--prefix', 'p/', '-o', 'raw'), b'p/a\t1\n')
    equal(c.must('watch', '--prefix', 'q/', '--initial', '--limit', '1', '--', 'cat'), b'2')
    for command in 'scan', 'watch':
        contains(refusal(c, command, 'p/', '--prefix', 'q/'), 'prefix')


def the_wrong_port_is_named_as_a_cause(c):
    redis = pathlib.Path(c.dir, 'redis').read_text().split()[0]
    contains(c.run('get', 'k', '-e', redis, '--timeout', '1s')[2], 'listen.client')


def a_table_shows_zero_bytes(c):
    c.must('load', '-', stdin=b'{"key":"z\\u0000a","value":"b\\u0000c"}\n')
    equal(c.must('scan', 'z').split()[3::2], [b'z\\0a', b'b\\0c'])


def the_columns_of_a_table_can_be_chosen(c):
    for table in TOWNS, TOWNS.replace(b',', b'\t'):
        contains(refusal(c, 'load', '-', stdin=table), '--row-as-json')
    c.must('load', '-', '--key-column', 'code', '--value-column', 'Town', stdin=TOWNS)
    equal((c.must('get', 'osl'), c.must('get', 'was'), c.run('get', 'code')[0]), (b'Oslo', b'Washington, D.C.', 3))
    c.must('load', '-', '--key-column', '3', '--value-column', '1', '--header', 'yes', stdin=TOWNS)
    equal(c.must('get', 'Oslo'), b'NO')
    c.must('load', '-', '--key-column', '2', '--row-as-json', stdin=TOWNS)
    equal(json.loads(c.must('get', 'osl')), {'country': 'NO', 'code': 'osl', 'town': 'Oslo', 'type': 'list'})
    c.must('load', '-', '--row-as-json', '--header', 'no', stdin=b'a\tb\t\n')
    equal(json.loads(c.must('get', 'a')), {'1': 'a', '2': 'b', '3': ''})
    for column, reason in ('city', 'the header has country, code'), ('0', 'from 1'), ('5', 'only 4 columns'):
        contains(refusal(c, 'load', '-', '--key-column', column, '--value-column', 'town', stdin=TOWNS), reason)
    contains(refusal(c, 'load', '-', '--row-as-json', stdin=b'a,a\n1,2\n'), 'two columns')
    contains(refusal(c, 'load', '-', '--key-column', 'code', stdin=TOWNS), 'several columns may be the value')


def rows_that_share_a_key_are_counted(c):
    table = b'land,town\nNO,a\nSE,b\nNO,c\nNO,d\n'
    contains(refusal(c, 'load', '-', '--row-as-json', stdin=table), 'line 4: nothing was stored: an earlier row')
    code, out, talk = c.run('load', '-', '--row-as-json', '--lossy', '-o', 'json', stdin=table)
    equal((code, json.loads(out)['repeated']), (0, 2))
    contains(talk, 'the same key: 2, first "NO" in line 4')
    rows = b'{"key":"r","value":"1"}\n{"key":"r","value":"1","bucket":1}\n{"key":"r","tombstone":true}\n'
    equal(c.run('load', '-', stdin=rows)[::2], (0, ''))


def comments_can_be_skipped(c):
    table = b'# Codes\n# of, "countries\n#\n#code\tname\nAD\tAndorra\n'
    contains(refusal(c, 'load', '-', stdin=table), '--skip-comments')
    c.must('load', '-', '--skip-comments', '--header', 'no', stdin=table)
    equal((c.must('get', 'AD'), c.run('get', '#code')[0]), (b'Andorra', 3))


def an_id_is_enough_to_find_its_write(c):
    c.must('bucket', 'create', 'bank', '--strong-writes')
    named, small, large = (c.json('incr', 'n', '--receipt', '--bucket', b)['id'] for b in ('bank', '9', '70000'))
    transaction = c.json('txn', '{"then": [{"op": "incr", "key": "n"}]}', '--bucket', 'bank')['id']
    for written in named, small, transaction[:-1] + ':n':
        for bucket in '0', '3':
            equal(c.must('outcome', written, '--bucket', bucket), b'committed\n')
    contains(refusal(c, 'outcome', large), 'give that bucket')
    equal(c.must('outcome', large, '--bucket', '70000'), b'committed\n')
    contains(refusal(c, 'outcome', named.replace(':n', 't')), 'not to a transaction')
    t0, client, seq = named.removesuffix(':n').split('-')
    for lane, unsent in (1, int(seq, 16)), (2, int(seq, 16) & ~PLACE_BITS):
        equal(c.run('outcome', f'{t0}-{int(client, 16) ^ lane:x}-{unsent:x}:m')[:2], (3, b'not_applied\n'))


def a_context_names_its_cluster(c):
    endpoints = c.environment['KVCTL_ENDPOINTS']
    c.must('ctx', 'add', 'prod', '-e', endpoints, '--cluster', 'prod')
    contains(c.run('put', 'stray', '1', '--context', 'prod')[2], 'not to "prod"')
    c.must('ctx', 'add', 'prod', '--cluster', 'dev')
    equal(c.run('get', 'stray', '--context', 'prod')[0], 3)


TESTS = [a_large_number_has_its_digits_in_a_string, a_token_survives_a_program_that_rounds_it,
         the_bucket_may_come_before_the_command, a_command_takes_as_many_keys_as_xargs_passes,
         a_pattern_in_place_of_a_prefix_gets_a_warning,
         settings_that_conflict_are_both_named,
         any_text_can_be_a_value, a_lock_takes_no_flags_from_its_command,
         a_shell_stops_at_a_failed_line_if_asked_to, a_receipt_has_the_request_id,
         a_script_stops_at_a_failed_write, a_table_in_a_pipe_has_all_rows,
         a_variable_counts_or_stops_the_command, scan_and_watch_take_a_prefix_as_a_flag,
         the_wrong_port_is_named_as_a_cause, a_table_shows_zero_bytes, the_columns_of_a_table_can_be_chosen,
         rows_that_share_a_key_are_counted,
         comments_can_be_skipped, an_id_is_enough_to_find_its_write, a_context_names_its_cluster]

if __name__ == '__main__':
    with Cluster(*sys.argv[1:3], nodes=1) as cluster:
        cluster.environment.update(KVCTL_TIMEOUT='30s', XDG_CONFIG_HOME=cluster.base)
        sys.exit(run_tests(TESTS, cluster))
