# SPDX-License-Identifier: Apache-2.0
"""Files as people bring them: what kvctl load stores, says and refuses, and YAML in context files.

usage: load.py KVCTL KVD
"""

import base64
import csv
import gzip
import io
import itertools
import json
import os
import re
import signal
import subprocess
import sys
import zipfile

from helpers.claims import claim
from helpers.cluster import TSV_EXPORT, Cluster, contains, equal, run_tests, wait_for

BUCKETS = itertools.count(1)
USERS = {'user/1': 'Alice', 'user/2': 'Bob'}
USERS_TSV = 'user/1\tAlice\r\nuser/2\tBob\r\n'


def exported(c, bucket):
    return [json.loads(line) for line in c.must('export', '--bucket', bucket).splitlines()]


def bytes_of(row, name):
    return row[name].encode() if name in row else base64.b64decode(row[name + '_b64'])


def as_bytes(text):
    return text.encode() if isinstance(text, str) else text


def check(c, name, data, expected, *flags, says=(), code=0):
    """Loads a file (a pipe if NAME is -) into a fresh bucket and returns the rows. SAYS lists what is said."""
    bucket, data = str(next(BUCKETS)), as_bytes(data)
    path = name if name == '-' else c.path(name)
    if name != '-':
        with open(path, 'wb') as file:
            file.write(data)
    got, _, talk = c.run('load', path, '--bucket', bucket, '-c', 'strong', *flags, stdin=data)
    rows = exported(c, bucket)
    equal((name, talk, got, {bytes_of(row, 'key'): bytes_of(row, 'value') for row in rows}),
          (name, talk, code, {as_bytes(key): as_bytes(value) for key, value in expected.items()}))
    for part in says:
        contains(talk, part)
    if not says:
        equal([line for line in talk.splitlines() if not line.startswith('load: ')], [])
    return rows


def refused(c, name, data, *says, flags=()):
    check(c, name, data, {}, *flags, says=('nothing was stored', *says), code=2)


def marks_encodings_and_line_endings_are_undone(c):
    for encoding in ['utf-8', 'utf-16-le', 'utf-16-be', 'utf-32-le', 'utf-32-be']:
        check(c, 'a.txt', ('\ufeff' + USERS_TSV).encode(encoding), USERS)
        check(c, '-', '\ufeff{"key":"ä","value":"😀"}\r\n'.encode(encoding), {'ä': '😀'})
    refused(c, 'a.tsv', USERS_TSV.encode('utf-16-le'), 'zero bytes', '--encoding utf-16le')
    check(c, 'a.tsv', USERS_TSV.encode('utf-16-le'), USERS, '--encoding', 'utf-16le')
    check(c, 'a.tsv', USERS_TSV.replace('\n', ''), USERS)
    check(c, 'a.tsv', '\ufeffk\tv\n', {'k': 'v'})
    refused(c, 'a.txt', USERS_TSV.encode('utf-16')[:-1], 'not valid UTF-16')
    latin = 'café\tMüller\r\n'.encode('cp1252')
    refused(c, 'a.tsv', b'k\tv\r\n' * 300000 + latin, 'line 300001', 'not UTF-8', '--encoding')
    refused(c, 'a.jsonl', '{"key":"é","value":""}'.encode('cp1252'), 'not UTF-8', '--encoding')
    check(c, 'a.tsv', latin, {'café': 'Müller'}, '--encoding', 'windows-1252')
    check(c, 'a.tsv', latin, {b'caf\xe9': b'M\xfcller'}, '--encoding', 'binary')
    refused(c, 'a.tsv', latin, 'iconv -l', flags=['--encoding', 'none'])
    for encoding, value in ('cp1255', 'שלום'), ('cp1258', 'chao'):  # the last letter waits for a mark
        for name in 'a.tsv', '-':
            check(c, name, f'k\t{value}'.encode(encoding), {'k': value}, '--encoding', encoding)


def gzip_is_unpacked_and_checked_first(c):
    packed = gzip.compress(USERS_TSV.encode())
    check(c, 'a.tsv.gz', packed, USERS)
    check(c, '-', packed + gzip.compress(b'k\tv\r\n') + bytes(9), {**USERS, 'k': 'v'})
    long = {'a': '😀' * 250000, 'b': 'é' * 300001}
    wide = json.dumps(long, ensure_ascii=False).encode('utf-16')
    check(c, 'a.gz', gzip.compress(wide), long, says=['one JSON object'])
    large = gzip.compress(b'{"key":"k","value":"v"}\n' * 60000)
    refused(c, 'a.gz', large[:-4], 'truncated')
    refused(c, 'a.gz', large[:-8] + bytes(8), 'damaged')


def a_small_file_cannot_take_gigabytes(c):
    many = b'[' + b'{},' * 2_000_000 + b'{}]'  # jansson would take 450 MB
    refused(c, 'a.jsonl.gz', gzip.compress(b'{"key":"k","value":%s}' % many), 'at most 1000000 JSON values')
    refused(c, 'a.json.gz', gzip.compress(b'{"k":%s}' % many), 'at most 1000000 JSON values')
    code, _, talk = c.run('txn', '-', '--bucket', '1', stdin=gzip.compress(many))
    contains(talk, '1000000 JSON values')
    equal(code, 2)
    dense, commas = '[' + '0,' * 524_000 + '0]', ',' * 1_040_000
    check(c, 'a.jsonl', f'{{"key":"a","value":{dense}}}\n{{"key":"b","value":"{commas}"}}',
          {'a': dense, 'b': commas})


def a_header_is_skipped_and_names_the_columns(c):
    check(c, 'a.tsv', 'key\tvalue\nk\tv\n', {'k': 'v'}, says=['line 1 is a header', '--header no'])
    check(c, 'a.tsv', 'key\tvalue\nk\tv\n', {'key': 'value', 'k': 'v'}, '--header', 'no')
    check(c, 'a.csv', 'user,mail\nk,v\n', {'k': 'v'}, '--header', 'yes')
    refused(c, 'a.csv', 'k,v\n', '--header yes', '--header no')
    check(c, 'a.csv', 'user/1,Alice\nuser/2,Bob\n', USERS)
    noted = 'Users,,\n\nNote,Value,KEY\nx,v,k\n,,\n'
    refused(c, 'a.csv', noted, '"Note"', '--lossy')
    check(c, 'a.csv', noted, {'k': 'v'}, '--lossy', says=['title'])
    check(c, '-', 'key, value\nk, "a, b"\n', {'k': 'a, b'}, says=['header'])
    refused(c, 'a.csv', 'key,value,ttl\nk,v,60\n', 'no unit', '--ttl-column')
    refused(c, 'a.csv', 'key,value,value\nk,v,w\n', 'columns 2 and 3')
    rows = check(c, 'a.csv', 'key,value,ttl_ms\nk,v,600000\n', {'k': 'v'}, '--header', 'yes')
    claim(0, '<', rows[0]['ttl_ms'], '<=', 600000)


def a_header_may_name_the_type(c):
    for name, text in [('tsv', 'key\tvalue\tttl_ms\ttype\nk\t["a"]\t\tset\ns\t["a"]\t\tstring\n'),
                       ('tsv', 'k\t["a"]\t\tset\ns\t["a"]\t\tstring\n'),
                       ('csv', 'key,Type,value\nk,SET,"[""a""]"\ns,,"[""a""]"\n')]:
        bucket = str(next(BUCKETS))
        c.must('load', '-', '--format', name, '--bucket', bucket, '-c', 'strong', stdin=text.encode())
        equal({row['key']: (row.get('type'), row['value']) for row in exported(c, bucket)},
              {'k': ('set', ['a']), 's': (None, '["a"]')})
    check(c, 'a.csv', 'key,value,type\nk,v,fruit\n', {'k': 'v'}, '--lossy', '--header', 'yes')
    refused(c, 'a.csv', 'key,value,type\nk,v,fruit\n', '--lossy')
    refused(c, 'a.csv', 'key,value,type\nk,v,set\n')
    refused(c, 'a.csv', 'key,value,type,base64\nk,[1],set,list\n', 'different types')


def tsv_has_titles_and_headers_as_csv_has(c):
    for name, delimiter in ('a.tsv', '\t'), ('a.csv', ','):
        def table(text, *rest, **more):
            return check(c, name, text.replace('|', delimiter), *rest, **more)
        for title in 'Stock|\n|\n', 'Stock|\n', 'Stock\n', 'Item||Expiry\n':
            table(title + 'key|value\nk|v\n', {'k': 'v'}, says=['title', 'is a header'])
        table('Stock|\nitem|count\nk|7\n', {'k': '7'}, '--header', 'yes', says=['title'])
        table('key|value\n', {}, says=['--header no'])
        for text in 'id|town\nk|v\n', 'Größe|Preis\nklein|4\n':
            table(text, {}, says=['nothing was stored', '--header yes', '--header no'], code=2)
    check(c, 'a.tsv', 'flag\t\ncolour\tred\nshape\tround\n', {'flag': '', 'colour': 'red', 'shape': 'round'})


def columns_and_numbers_are_read_as_spreadsheets_write_them(c):
    for column, number in ('Ttl Ms', '8.64E+07'), ('TTL (ms)', '"86,400,000"'), ('ttlMs', '86400000.00'):
        rows = check(c, 'a.csv', f'key,value,{column}\nk,v,{number}\n', {'k': 'v'}, '--header', 'yes')
        claim(86_000_000, '<', rows[0]['ttl_ms'], '<=', 86_400_000)
    refused(c, 'a.csv', 'key,value,ttl_ms\nk,v,3.000\n', '"3.000"')
    refused(c, 'a.csv', 'key,value,fence\nk,v,1.79E+18\n', 'rounded')


def csv_follows_rfc_4180(c):
    rows = {'a,b': 'x;y', 'quote': 'say "hi"', 'lines': 'one\r\n\ntwo', 'spaces': ' a ',
            'path': 'C:\\temp', 'empty': ''}
    for delimiter, quoting in itertools.product(',;', [csv.QUOTE_MINIMAL, csv.QUOTE_ALL]):
        text = io.StringIO()
        csv.writer(text, delimiter=delimiter, quoting=quoting).writerows([('key', 'value'), *rows.items()])
        check(c, 'a.csv', '\ufeff' + text.getvalue(), rows, says=['header'])
    check(c, 'a.csv', 'sep=;\na,b;c\n', {'a,b': 'c'}, '--header', 'no')
    refused(c, 'a.csv', 'a;1,5\n', '--delimiter')
    check(c, 'a.csv', 'a;1,5\n', {'a;1': '5'}, '--delimiter', ',', '--header', 'no')
    check(c, 'a.csv', "key,value\na,'=1\n", {'a': "'=1"}, says=['header'])
    check(c, 'a.csv', 'key,value\na,"1\n2"\nb,2,3\nc,3\n', {'a': '1\n2', 'c': '3'},
          says=['line 4', '3 columns'], code=2)
    refused(c, 'a.csv', 'key,value\na,1\nb,"2\nc,3\n', 'line 3', 'not closed')
    refused(c, 'a.csv', 'user/1,Alice,42\n', '--ttl-column')


def what_tsv_leaves_open_is_refused_with_its_flag(c):
    quoted = 'a\t"Smith, Alice"\r\nb\t"{""a"":1}"\r\n'
    unquoted = {'a': 'Smith, Alice', 'b': '{"a":1}'}
    for text in quoted, 'key\tvalue\n' + quoted, 'a\t"1\n2"\n':
        refused(c, 'a.tsv', text, '--quotes no', '--quotes yes')
    check(c, 'a.tsv', quoted, {'a': '"Smith, Alice"', 'b': '"{""a"":1}"'}, '--quotes', 'no')
    check(c, 'a.tsv', quoted, unquoted, '--quotes', 'yes')
    check(c, 'a.tsv', '"key"\t"value"\n' + quoted, unquoted, says=['header'])
    check(c, 'a.csv', 'key\tvalue\n' + quoted, unquoted, says=['header'])
    check(c, 'a.tsv', 'a\t"5" disk\n', {'a': '"5" disk'})

    for age in 36, 0:
        refused(c, 'a.tsv', f'ada\tLondon\t{age}\n', 'third column', '--ttl-column yes', '--ttl-column no')
    claim('ttl_ms', 'in', check(c, 'a.tsv', 'a\tb\t420000\n', {'a': 'b'}, '--ttl-column', 'yes')[0])
    equal(check(c, 'a.tsv', 'a\tb\t42\n', {'a': 'b'}, '--ttl-column', 'no'), [{'key': 'a', 'value': 'b'}])

    path = 'a\tC:\\temp\\new\n'
    refused(c, 'a.tsv', path, '--escapes no', '--escapes yes')
    check(c, 'a.tsv', path, {'a': 'C:\\temp\\new'}, '--escapes', 'no')
    check(c, 'a.tsv', path, {'a': 'C:\temp\new'}, '--escapes', 'yes')
    refused(c, 'a.tsv', 'b\tC:\\Users\n', '--escapes no')
    check(c, 'a.tsv', 'a\t1\t\nb\t\t\t\n', {'a': '1', 'b': ''})
    check(c, 'a.txt', '{user1}:name\tAlice\n', {'{user1}:name': 'Alice'})


def a_doubt_in_the_last_row_stores_nothing(c):
    rows = b''.join(b'k%d\t%s\n' % (i, b'v' * 9000) for i in range(1100))
    for last in b'a\tb\t36\n', b'a\tC:\\temp\n', b'a\t"b"\n', b'a\t\xe9\n':
        for name in 'a.tsv', '-':
            refused(c, name, rows + last, 'line 1101', *TSV_EXPORT)
    check(c, '-', rows, dict(line.split(b'\t') for line in rows.splitlines()), '--timeout', '60s')
    code, _, talk = c.run('load', '-', stdin=rows, TMPDIR=c.path('none'))
    contains(talk, 'set TMPDIR')
    equal((code, c.run('load', '-', stdin=b'small/1\tv\n', TMPDIR=c.path('none'))[0]), (1, 0))


def a_pipe_is_not_kept_in_memory(c):
    def memory_kib(megabytes):
        with subprocess.Popen([c.kvctl, 'load', '-'], env=c.environment, stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as load:
            for _ in range(megabytes):
                load.stdin.write(b'k/1\t%s\n' % (b'v' * 2**16) * 16)
            load.stdin.flush()
            with open(f'/proc/{load.pid}/status', encoding='ascii') as status:
                size = int(re.search(r'RssAnon:\s*(\d+)', status.read())[1])
            load.stdin.write(b'a\tb\t36\n')
        equal(load.returncode, 2)
        return size
    claim(memory_kib(100) - memory_kib(20), '<', 40 << 10)


def quotes_with_backslashes_are_refused_and_can_be_read(c):
    values = {'a': '{"item":"lamp","count":2}', 'b': '"5" disk', 'c': 'D:\\carts,\\', 'd': '1"\n2"', 'e': '\\"'}
    for name, delimiter in ('a.csv', ','), ('a.tsv', '\t'):
        text = io.StringIO()
        writer = csv.writer(text, delimiter=delimiter, escapechar='\\', doublequote=False)
        writer.writerows([('key', 'value'), *values.items()])
        check(c, name, text.getvalue(), values, '--escapes', 'yes', '--header', 'yes', '--quotes', 'yes')

    for cell in r'the \"large\" one', r'D:\\carts':
        refused(c, 'a.csv', f'key,value\na,{cell}\n', 'line 2', '--escapes yes')
    check(c, 'a.csv', 'a,5\\"\n', {'a': '5\\"'}, '--escapes', 'no', '--header', 'no')
    refused(c, 'a.csv', 'key,value\na,"[\\"x\\",1]"\n', '--escapes yes')
    refused(c, 'a.csv', 'key,value\na,"1,5\\""\nb,2\n', '--escapes yes')
    refused(c, 'a.tsv', 'a\t5\\"\n', '--escapes yes')
    check(c, 'a.csv', 'a,"[""x\\""y""]"\nb,\\\\host\\share\n', {'a': r'["x\"y"]', 'b': r'\\host\share'},
          '--header', 'no')


def a_tsv_export_is_never_taken_for_another_dialect(c):
    for key in [b'\xff\xfe', b'\xfe\xff\x00k', b'\x1f\x8b', b'PK\x03\x04', b'[{"a":1}]', b'k\x00', b'"a', b'a,b;c']:
        text = key + b'\t"\xe9"\nkey\tvalue\n'
        refused(c, 'export', text)
        check(c, 'export', text, {key: b'"\xe9"', 'key': 'value'}, *TSV_EXPORT)
    check(c, 'export', 'key\tvalue\n', {'key': 'value'}, *TSV_EXPORT)
    check(c, 'export', '\ufeffk\tv\n', {'\ufeffk': 'v'}, *TSV_EXPORT)


def json_comes_in_several_layouts(c):
    rows = [{'key': key, 'value': value} for key, value in USERS.items()]
    check(c, 'a.json', json.dumps(rows), USERS)
    check(c, '-', json.dumps(rows, indent='\t'), USERS)
    check(c, '-', '\n'.join(json.dumps(row, indent=2) for row in rows), USERS)
    check(c, 'a.json', '[]', {})
    check(c, 'a.json', '{"a":"1","b":0.10,"c":{"d": [1]},"a":"2"}', {'a': '2', 'b': '0.10', 'c': '{"d":[1]}'},
          says=['one JSON object'])
    check(c, 'a.json', '{"key":"k","value":"v"}', {'key': 'k', 'value': 'v'}, '--format', 'map')
    check(c, 'a.jsonl', '{"key":7,"value":1e2}\n{"key":"z","value":null}\n{"Key":"b","Value":true}\n'
          '{"key":"n","value":18446744073709551616}\n', {'7': '1e2', 'b': 'true', 'n': '18446744073709551616'},
          says=['line 2', 'null'], code=2)
    lines = ''.join(f'{{"key":"{ttl}","value":"v","ttl_ms":{ttl}}}\n' for ttl in ['0', 'null', '-1'])
    rows = check(c, 'a.jsonl', lines, {'0': 'v', 'null': 'v', '-1': 'v'}, '--ttl', '1h')
    equal([row for row in rows if 'ttl_ms' in row], [])


def json_records_have_a_key_column(c):
    records = [{'id': 1, 'Name': 'Ada', 'type': 'set', 'tags': ['a b']}, {'Name': 'Bob', 'id': 'b', 'flags': 1}]
    whole = {str(record['id']): json.dumps(record, separators=(',', ':')) for record in records}
    for name, text in ('a.json', json.dumps(records, indent=2)), ('-', '\n'.join(map(json.dumps, records))):
        refused(c, name, text, '--key-column')
        check(c, name, text, whole, '--key-column', 'id')
        check(c, name, text, {'1': 'Ada', 'b': 'Bob'}, '--key-column', 'ID', '--value-column', 'name')
        refused(c, name, text, 'no field "code"', flags=['--key-column', 'code'])
    one = '{"id":7,"value":0.10}'
    refused(c, 'a.json', one, '--value-column value', '--row-as-json', flags=['--key-column', 'id'])
    check(c, 'a.json', one, {'7': one}, '--key-column', 'id', '--row-as-json')
    refused(c, '-', '{"id":1}\n{"id":1}\n', 'line 2', 'same key', flags=['--key-column', 'id'])
    check(c, '-', '{"id":1}\n{"id":null}\n', {'1': '{"id":1}'}, '--key-column', 'id', says=['line 2'], code=2)


def exports_of_etcd_and_consul_are_decoded(c):
    entries = [{'key': 'Zm9v', 'create_revision': 2, 'mod_revision': 2, 'version': 1, 'value': 'YmFy'},
               {'key': 'ZW1wdHk=', 'create_revision': 3, 'mod_revision': 3, 'version': 1, 'lease': 2**62}]
    response = {'header': {'cluster_id': 2**64 - 1, 'revision': 3}, 'kvs': entries, 'more': True, 'count': 3}
    expected = {'foo': 'bar', 'empty': ''}
    for indent in [None, 2]:
        check(c, 'a.json', json.dumps(response, indent=indent), expected, '--lossy', says=['etcd'])
    refused(c, 'a.json', json.dumps({**response, 'kvs': entries[:1]}), '--limit', '--lossy')
    refused(c, '-', '\n'.join(map(json.dumps, entries)), 'lease', '--lossy')
    check(c, 'a.jsonl', json.dumps(entries[0]), {'foo': 'bar'}, says=['etcd'])
    check(c, 'a.json', json.dumps({'header': response['header']}), {})
    check(c, 'a.json', '[{"key":"app/db","flags":0,"value":"cG9zdGdyZXM="}]', {'app/db': 'postgres'},
          says=['Consul'])
    flagged = '[{"LockIndex":0,"Key":"app/","Flags":7,"Value":null,"CreateIndex":1,"ModifyIndex":1}]'
    refused(c, 'a.json', flagged, 'Flags', '--lossy')
    check(c, 'a.json', flagged, {'app/': ''}, '--lossy', says=['Consul'])


def a_file_in_the_wrong_format_stores_nothing(c):
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, 'w') as book:
        book.writestr('sheet', 'a\tb\n' * 9)
    for name in ['a.txt', '-']:
        refused(c, name, archive.getvalue(), 'ZIP')
        refused(c, name, 'int main()\n{\n  x\t= 1;\n}\n', 'line 1')
        refused(c, name, 'Well, this is prose.\nIt has commas, too.\n', '--format csv')
        refused(c, name, '[{"key":"a","value":"1"},{"key":"b"', 'truncated')
        refused(c, name, '[{"key":"a","value":"1"} {"key":"b","value":"1"}]', "','")
        refused(c, name, '{"id":1,"name":"a"}\n{"id":2,"name":"b"}\n', 'unknown field "id"')
    refused(c, 'a.tsv', 'key,value\na,b\n', '--format csv')
    refused(c, 'a.tsv', '{"key":"a","value":"1"}\n', '--format json')
    refused(c, 'a.json', 'a\tb\n', 'not JSON', '--format tsv')


def the_last_row_of_a_key_wins(c):
    rows = ''.join(f'k{i % 3}\t{i}\n' for i in range(60)).encode()
    for level in ['eventual', 'session', 'strong']:
        bucket = str(next(BUCKETS))
        c.must('load', '-', '--bucket', bucket, '-c', level, stdin=rows)
        wait_for(f'the last rows at {level}',
                 lambda: sorted(row['value'] for row in exported(c, bucket)) == ['57', '58', '59'])


def a_slow_pipe_is_loaded_as_it_comes(c):
    for name, row, flags in ('json', '{"key":"%s","value":"v"}\n', []), ('tsv', '%s\tv\n', TSV_EXPORT):
        with subprocess.Popen([c.kvctl, 'load', '-', *flags], env=c.environment, stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL) as load:
            for key in f'{name}/1', f'{name}/2':
                load.stdin.write((row % key).encode())
                load.stdin.flush()
                wait_for(key, lambda k=key: c.run('get', k)[0] == 0)
        equal(load.returncode, 0)


def an_interrupted_load_says_how_to_go_on(c):
    bucket = str(next(BUCKETS))
    rows = [b'{"key":"%d","value":"v"}\n' % i for i in range(1, 6)]
    with subprocess.Popen([c.kvctl, 'load', '-', '--bucket', bucket], env=c.environment, stdin=subprocess.PIPE,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as load:
        load.stdin.write(b''.join(rows[:3]))
        load.stdin.flush()
        wait_for('three rows', lambda: len(exported(c, bucket)) == 3)
        load.send_signal(signal.SIGINT)
        talk = load.communicate()[1].decode()
    contains(talk, 'again with --from-line 3')
    equal(load.returncode, 130)
    out = c.must('load', '-', '--bucket', bucket, '--from-line', '3', '-c', 'strong', '-o', 'json',
                 stdin=b''.join(rows))
    equal((json.loads(out)['records'], len(exported(c, bucket))), (3, 5))


def a_csv_export_holds_no_formula_and_loads_back(c):
    values = {'=k': '=1+1', 'b': "'@x", 'c': b'\xfb\xff', 'd': 'a\r\n"b"', 'e': '-5', 'f': '\x00'}
    bucket = str(next(BUCKETS))
    for key, value in values.items():
        c.must('put', '--bucket', bucket, '-c', 'strong', key, '-', stdin=as_bytes(value))
    c.must('put', '--bucket', bucket, '--fence', '9', 'e', '-', stdin=b'-5')
    text = c.must('export', '--bucket', bucket, '--format', 'csv')
    cells = [cell for row in csv.reader(io.StringIO(text.decode(), newline='')) for cell in row]
    equal([cell for cell in cells if cell.startswith(tuple('=+-@\t\r'))], ['-5'])
    equal([row['fence'] for row in check(c, '-', text, values) if 'fence' in row], [9])
    c.must('load', '-', '-c', 'strong', stdin=b'key,value,bucket\nown,v,4000\n')
    contains(c.must('export', '--prefix', 'own', '--format', 'csv'), b'\nown,v,,4000,,\n')
    equal(c.run('export', '--format', 'map')[0], 2)


def context_files_take_lists_and_have_limits(c):
    endpoints = c.environment['KVCTL_ENDPOINTS']
    os.makedirs(c.path('other/kvctl'))

    def run(text, *words):
        if text:
            with open(c.path('other/kvctl/config.yaml'), 'w', encoding='utf-8') as file:
                file.write(text)
        environment = {k: v for k, v in c.environment.items() if k != 'KVCTL_ENDPOINTS'}
        done = subprocess.run([c.kvctl, *words], env={**environment, 'XDG_CONFIG_HOME': c.path('other')},
                              capture_output=True, text=True, timeout=60, check=False)
        return done.returncode, done.stdout + done.stderr

    text = f'current: p\ncontexts:\n- name: p\n  endpoints: [{endpoints}]\n  tls: False\n  zone: null\n'
    equal(run(text, 'get', 'absent')[0], 3)
    equal(run(None, 'ctx', 'use', 'p')[0], 0)
    equal(run(None, 'get', 'absent')[0], 3)
    equal(run('current: ~\ncontexts:\n', 'ctx', 'ls')[0], 0)
    for text, says in [('contexts: ' + '[' * 100000 + ']' * 100000, 'nested deeper'),
                       ('#' * (2 << 20), 'larger than 1 MiB'),
                       ('contexts:\n- name: p\n  zone: [a]\n', ':3: zone needs one value'),
                       ('contexts:\n- zone: a\n', ':2: a context needs a name')]:
        code, talk = run(text, 'get', 'k')
        equal(code, 2)
        contains(talk, says)


def the_advice_for_a_missing_redis_bucket_gives_it_transactions(c):
    row = b'{"key": "k", "value": "1", "bucket": "redis"}'
    c.must(*c.run('load', '-', stdin=row)[2].split("'")[1].split()[1:])
    c.must('load', '-', '--timeout', '10s', stdin=row)
    wait_for('a transaction', lambda: c.run('txn', '--bucket', 'redis', '[{"op": "get", "key": "k"}]')[0] == 0)


def main():
    tests = [marks_encodings_and_line_endings_are_undone, gzip_is_unpacked_and_checked_first,
             a_small_file_cannot_take_gigabytes,
             a_header_is_skipped_and_names_the_columns, tsv_has_titles_and_headers_as_csv_has,
             columns_and_numbers_are_read_as_spreadsheets_write_them, csv_follows_rfc_4180,
             quotes_with_backslashes_are_refused_and_can_be_read,
             what_tsv_leaves_open_is_refused_with_its_flag, a_doubt_in_the_last_row_stores_nothing,
             a_pipe_is_not_kept_in_memory, json_records_have_a_key_column, an_interrupted_load_says_how_to_go_on,
             a_tsv_export_is_never_taken_for_another_dialect,
             json_comes_in_several_layouts, exports_of_etcd_and_consul_are_decoded,
             a_file_in_the_wrong_format_stores_nothing, the_last_row_of_a_key_wins,
             a_slow_pipe_is_loaded_as_it_comes, a_csv_export_holds_no_formula_and_loads_back,
             a_header_may_name_the_type, context_files_take_lists_and_have_limits,
             the_advice_for_a_missing_redis_bucket_gives_it_transactions]
    with Cluster(sys.argv[1], sys.argv[2]) as cluster:
        return run_tests(tests, cluster)


if __name__ == '__main__':
    sys.exit(main())
