# SPDX-License-Identifier: Apache-2.0
"""Finding the client that causes load and closing its connections, also at limits.connections.

usage: clients.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import json
import os
import resource
import socket
import ssl
import sys
import urllib.request

from helpers.audit_log import logged
from helpers.certificates import Encrypted
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.http_port import address
from helpers.resp import Connection, addresses, encode
from helpers.users import add_user, enable, login
from helpers.wire import GET, Wire, nodes

HELLO_NAME, PUT, CLIENT_KILL, INVALID, RESERVE = 15, 0x102, 0x542, 9, 64


def redis(c, name, node=0):
    r = Connection(addresses(c)[node])
    equal(r('CLIENT', 'SETNAME', name), '+OK')
    return r


def native(c, name, node=0, tls=None):
    return contextlib.closing(Wire(nodes(c)[node], hello={HELLO_NAME: name}, tls=tls))


def place(link):
    return '%s:%d' % link.getsockname()


def fetch(c, path):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f'http://{address(c)}{path}') as answer:
        return json.load(answer)


def killed(c, *words):
    return [row['closed'] for row in c.json('client', 'kill', *words)]


def both_ports_of_all_nodes_are_listed_and_the_busiest_comes_first(c):
    with redis(c, 'report', 2) as r, native(c, b'web \x1b1', 1) as w:
        for _ in range(5):
            w.status(GET, {4: b'k'})
        row, = c.json('client', 'ls', place(w.link))
        equal([row[field] for field in ('node', 'port', 'name', 'user', 'requests', 'command')],
              ['n2', 'native', 'web__1', None, 5, 'GET'])

        def is_first(rows):
            r.pipeline([['PING']] * 200)
            return rows and rows[0]['requests_per_sec'] > 0 and rows[0]['address'] == place(r.socket)
        wait_for('kvctl', lambda: is_first(c.json('client', 'ls')))
        wait_for('the page of another node', lambda: is_first(fetch(c, '/cluster.json')['clients']))
        wait_for('idleness', lambda: c.json('client', 'ls', 'name=report')[0]['requests_per_sec'] == 0)
        equal(killed(c, str(row['id']), '--node', 'n2'), [1])
        equal(killed(c, '127.0.0.1', 'name=report'), [0, 0, 1])
        equal([r.read(), w.stream.read()], [None, b''])
    equal(c.run('client', 'kill', 'name=report')[0], 3)


def a_mistaken_filter_closes_nothing(c):
    with redis(c, 'safe') as r, redis(c, 'operator') as operator, native(c, b'tool') as w:
        for words in [], [''], ['name='], ['safe'], ['7'], ['name=a', 'name=safe'], ['user=' + 'x' * 65]:
            equal((words, c.run('client', 'kill', *words)[0]), (words, 2))
        equal(w.status(CLIENT_KILL, {}), INVALID)
        for words in [''], ['127.0.0.1'], ['127.0.0.1:1'], ['ID', 0], ['USER', ''], ['TYPE', 'normal', 'ID']:
            contains(operator('CLIENT', 'KILL', *words), '-ERR')
        for words in ['TYPE', 'master'], ['MAXAGE', 9999], ['USER', 'x'], ['LADDR', '127.0.0.1:1']:
            equal(operator('CLIENT', 'KILL', *words), ':0')
        equal(r('PING'), '+PONG')


def client_kill_ends_subscribers_waiters_and_the_caller(c):
    with redis(c, 'operator') as r, redis(c, 'a') as listens, redis(c, 'b') as waits, redis(c, 'c') as third:
        listens('SUBSCRIBE', 'news')
        waits.socket.sendall(encode('BLPOP', 'jobs', 0))
        wait_for('the wait', lambda: b'flags=b' in r('CLIENT', 'LIST'))
        equal(r.pipeline([['CLIENT', 'KILL', 'TYPE', 'pubsub'], ['CLIENT', 'KILL', place(waits.socket)],
                          ['CLIENT', 'KILL', 'USER', 'default', 'LADDR', '%s:%d' % addresses(c)[0]],
                          ['RPUSH', 'jobs', 1], ['LLEN', 'jobs']]), [':1', '+OK', ':1', ':1', ':1'])
        equal(r('CLIENT', 'KILL', 'ID', r('CLIENT', 'ID')[1:], 'SKIPME', 'no'), ':1')
        equal([one.read() for one in (r, listens, waits, third)], [None] * 4)


def client_list(r, *words):
    rows = [dict(field.split('=') for field in line.split())
            for line in r('CLIENT', 'LIST', *words).decode().splitlines()]
    return {row['name']: row for row in rows}


def any_node_lists_the_redis_clients_of_all_and_closes_the_one_that_is_named(c):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(redis(c, f'w{i}', i % 3)) for i in range(9)]
        ids = {f'w{i}': one('CLIENT', 'ID')[1:] for i, one in enumerate(clients)}
        equal(len(set(ids.values())), len(ids))
        clients[8]('SUBSCRIBE', 'news')
        for r in clients[:3]:
            wait_for('all', lambda r=r: {name: row['id'] for name, row in client_list(r).items()} == ids)
            equal(sorted(client_list(r, 'ID', ids['w4'], ids['w3'])), ['w3', 'w4'])
            equal(list(client_list(r, 'TYPE', 'pubsub')), ['w8'])
        filters = ['ID', ids['w4']], [place(clients[5].socket)], ['ID', ids['w7'], 'USER', 'x'], ['TYPE', 'pubsub']
        equal([clients[0]('CLIENT', 'KILL', *words) for words in filters], [':1', '+OK', ':0', ':0'])
        equal([clients[4].read(), clients[5].read(), ids.keys() - client_list(r)], [None, None, {'w4', 'w5'}])
        equal([r('CLIENT', 'KILL', 'USER', 'default'), list(client_list(r))], [':6', ['w2']])


def thousands_of_silent_connections_are_listed_once_each(c):
    with contextlib.ExitStack() as stack:
        places = sorted(place(stack.enter_context(socket.create_connection(addresses(c)[1]))) for _ in range(2100))
        wait_for('all', lambda: places == sorted(
            row['address'] for row in c.json('client', 'ls', '--node', 'n2') if row['port'] == 'redis'))
        claim(len(c.must('client', 'ls').splitlines()), '>', len(places))
        claim(killed(c, '127.0.0.1', '--node', 'n2')[0], '>=', len(places))


def slow_requests_name_their_client_and_show_no_value(c):
    c.must('config', 'set', 'trace.slow', '0')
    with redis(c, 'slow') as r, native(c, b'web') as w:
        labels = {f'{place(r.socket)} (slow)', f'{place(w.link)} (web)'}
        for i in range(16):  # so that some keys belong to another shard than the connection
            w.status(PUT, {4: b'k%d' % i})
            r('GET', i)
        wait_for('traces', lambda: sum(row.get('client') in labels
                                       for row in c.json('trace', 'ls', '--limit', '3000')) >= 32)
        wait_for('the page', lambda: labels <= {one.get('client') for one in fetch(c, '/status.json')['slow']})

        def is_logged(event):
            r('GET', 'k')
            with open(os.path.join(c.dir, 'n1', 'log'), encoding='utf-8') as log:
                return any(event in line and f'{place(r.socket)} (slow)' in line for line in log)
        wait_for('the log', lambda: is_logged('request.slow') and is_logged('command.slow'))
        r.pipeline([['PING']] * 200)
        equal([r('SLOWLOG', 'LEN'), len(r('SLOWLOG', 'GET')), r('SLOWLOG', 'RESET')], [':128', 10, '+OK'])
        for words in 'SET k secret', 'AUTH secret', 'BLPOP none 0.01', 'EVAL return"secret" 1 k secret':
            r(*words.split())
        entries = r('SLOWLOG', 'GET', -1)
        more = b'... (1 more arguments)'
        equal([e[3] for e in entries], [[b'EVAL', b'(redacted)', b'1', b'k', more], [b'SET', b'k', more],
                                        [b'SLOWLOG', more]])
        equal(entries[0][4:], [place(r.socket).encode(), b'slow'])
        c.must('config', 'set', 'trace.slow', '60s')
        wait_for('silence', lambda: r.pipeline([['SLOWLOG', 'RESET'], ['GET', 'k'], ['SLOWLOG', 'LEN']])[2] == ':0')


def memory_usage_is_the_size_of_key_and_value_also_with_pages(c):
    with redis(c, 'sizes') as r:
        r('SET', 'text', 'x' * 1000)
        equal([r('MEMORY', 'USAGE', 'text', 'SAMPLES', 0), r('MEMORY', 'USAGE', 'none')], [':1004', '$-1'])
        equal(r.pipeline([['MULTI'], ['APPEND', 'text', 'x'], ['MEMORY', 'USAGE', 'text'], ['EXEC']])[-1],
              [':1001', ':1005'])
        for words in ['USAGE'], ['DOCTOR'], ['USAGE', 'text', 'SAMPLES'], ['USAGE', '']:
            contains(r('MEMORY', *words), '-ERR')
        for batch in range(1, 101):
            equal(r('RPUSH', 'long', *['x' * 100] * 1000), f':{batch * 1000}')
            claim(batch * 90_000, '<', int(r('MEMORY', 'USAGE', 'long')[1:]), '<', batch * 120_000)
        equal(r.pipeline([['SELECT', 30], ['SET', 'k', 'v'], ['MEMORY', 'USAGE', 'k']])[2], ':2')


def the_operator_gets_into_a_full_node(c, tls=None):
    c.must('config', 'set', 'limits.connections', '16')
    with contextlib.ExitStack() as stack:
        wait_for('a refusal',
                 lambda: b'limits.connections' in stack.enter_context(native(c, b'leak', 0, tls)).hello)
        for _ in range(RESERVE + 1):
            last = stack.enter_context(native(c, b'kvctl', 0, tls))
        for _ in range(RESERVE * 2):
            stack.enter_context(socket.create_connection(last.link.getpeername()))
        equal(c.json('status', codes=(0, 10))['nodes'][0]['state'], 'up')
        contains([f['rule'] for f in c.json('doctor', codes=(10,))['findings']], 'connections.limit')
        claim(len(c.json('client', 'ls', '--node', 'n1')), '<=', 16 + RESERVE + 1)
        c.must('config', 'set', 'limits.connections', '1000')
        claim(b'limits.connections', 'not in', stack.enter_context(native(c, b'new', 0, tls)).hello)


def the_same_holds_with_tls_and_a_page_without_login_names_nobody(_):
    with Encrypted(*sys.argv[1:3], nodes=1) as c:
        tls = ssl.create_default_context(cafile=c.path('ca.pem'))
        tls.load_cert_chain(c.path('all.pem'), c.path('all.key'))
        c.environment['KVCTL_TIMEOUT'] = '30s'
        the_operator_gets_into_a_full_node(c, tls)
        c.must('config', 'set', 'trace.slow', '0')
        c.must('put', 'k', 'v')
        slow = wait_for('the put', lambda: [one for one in fetch(c, '/status.json')['slow'] if one['op'] == 'PUT'])
        claim('client', 'not in', slow[0])
        equal(fetch(c, '/cluster.json').keys() & {'clients', 'buckets'}, set())


def a_node_that_is_down_is_reported_and_the_others_answer(c):
    c.kill('n3')
    with redis(c, 'left') as r, redis(c, 'right', 1):
        wait_for('the others', lambda: sorted(client_list(r)) == ['left', 'right'])
        code, out, talk = c.run('client', 'kill', 'name=left', '-o', 'raw')
        equal((code, out), (5, b'n1\t1\nn2\t0\n'))
        claim('n3', 'in', talk)
        equal(r.read(), None)
    wait_for('reports', lambda: [node['name'] for node in fetch(c, '/cluster.json')['nodes']] == ['n1', 'n2'])
    c.start('n3')


def monitors_see_and_admins_act_and_the_acts_are_audited(c):
    add_user(c, 'ann', 'read')
    add_user(c, 'max')
    c.must('user', 'grant', 'max', 'monitor')
    with redis(c, 'a') as ann, redis(c, 'm') as monitor, redis(c, 'r') as root:
        enable(c)
        for r, name in (ann, 'ann'), (monitor, 'max'), (root, 'root'):
            equal(r('AUTH', name, name + ' secret'), '+OK')
        equal([c.run('client', verb, 'user=root', '--node', 'n1', **login(c, who))[0]
               for who in ('ann', 'max') for verb in ('ls', 'kill')], [9, 9, 0, 9])
        commands = [words.split() for words in ('SLOWLOG GET', 'SLOWLOG RESET', 'CLIENT KILL USER root')]
        equal([reply[:7] for r in (ann, monitor) for reply in r.pipeline(commands)],
              ['-NOPERM'] * 3 + [[]] + ['-NOPERM'] * 2)
        equal([r('CLIENT', 'LIST').count(b'\n') for r in (ann, monitor)], [1, 3])
        with Connection(addresses(c)[1]) as far:
            wait_for('the login', lambda: far('AUTH', 'ann', 'ann secret') == '+OK')
            wait_for('only her own', lambda: sorted(client_list(far)) == ['', 'a'])
            equal(root('CLIENT', 'KILL', far_place := place(far.socket)), '+OK')
        equal([root('CLIENT', 'KILL', 'USER', 'ann'), root('SLOWLOG', 'RESET')], [':1', '+OK'])
        equal(killed(c, 'user=max', 'name=m'), [1, 0, 0])
    logged(c, 'admin', action='client.kill', user='root', port='redis', client_user='ann', closed=1)
    logged(c, 'admin', action='client.kill', user='root', port='native', client_name='m', closed=1)
    logged(c, 'admin', action='client.kill', user='root', port='redis', client_address=far_place, closed=1)
    logged(c, 'admin', action='slowlog.reset', user='root')
    logged(c, 'access', action='client.kill', user='max', status='DENIED')


if __name__ == '__main__':
    resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
    os.environ['KVD_SHARDS'] = '3'
    with Cluster(*sys.argv[1:3]) as cluster:
        cluster.environment['KVCTL_TIMEOUT'] = '30s'
        sys.exit(run_tests([
            both_ports_of_all_nodes_are_listed_and_the_busiest_comes_first, a_mistaken_filter_closes_nothing,
            client_kill_ends_subscribers_waiters_and_the_caller,
            any_node_lists_the_redis_clients_of_all_and_closes_the_one_that_is_named,
            thousands_of_silent_connections_are_listed_once_each,
            slow_requests_name_their_client_and_show_no_value,
            memory_usage_is_the_size_of_key_and_value_also_with_pages, the_operator_gets_into_a_full_node,
            the_same_holds_with_tls_and_a_page_without_login_names_nobody,
            a_node_that_is_down_is_reported_and_the_others_answer,
            monitors_see_and_admins_act_and_the_acts_are_audited], cluster))
