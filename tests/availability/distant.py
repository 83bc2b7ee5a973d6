# SPDX-License-Identifier: Apache-2.0
"""Default settings on a cluster whose nodes are 400 ms from each other and from kvctl, with TLS and logins.

usage: distant.py KVCTL KVD      (TAP on stdout)
"""

import asyncio
import json
import os
import pathlib
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from helpers.certificates import CA, KEY, certify, openssl
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.users import HASH_TIMEOUT

TRIP = 0.4


class Relay:
    """Delays each direction by half a round trip, and a new connection by a whole one, as TCP's handshake would.

    A real link first responds after one round trip, which tells a client that the node is distant and not hung.
    On loopback that must be TLS's first response, so the handshake's delay comes after it.
    """

    def __init__(self, loop):
        self.loop, self.port, self.tasks = loop, None, []
        server = asyncio.run_coroutine_threadsafe(asyncio.start_server(self.accept, '127.0.0.1', 0), loop).result()
        self.address = f'127.0.0.1:{server.sockets[0].getsockname()[1]}'

    async def carry(self, reader, writer, *pauses):
        pauses, due = iter(pauses), 0

        def in_order(action):
            nonlocal due
            due = max(due + 1e-6, self.loop.time() + TRIP / 2 + next(pauses, 0))
            self.loop.call_at(due, action)
        try:
            while data := await reader.read(1 << 16):
                in_order(lambda data=data: writer.is_closing() or writer.write(data))
        except OSError:
            pass
        in_order(writer.close)

    def accept(self, reader, writer):
        self.tasks.append(self.loop.create_task(self.serve(reader, writer)))

    async def serve(self, reader, writer):
        try:
            back_reader, back_writer = await asyncio.open_connection('127.0.0.1', self.port or 0)
        except OSError:
            writer.close()
            return
        await asyncio.gather(self.carry(reader, back_writer, 0, TRIP), self.carry(back_reader, writer))


class Distant(Cluster):
    def __enter__(self):
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
        self.loop, self.processes, self.relays, self.redis = asyncio.new_event_loop(), [], {}, {}
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        try:
            self.form()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.base)

    def secret(self, name, text):
        with open(os.open(self.path(name), os.O_WRONLY | os.O_CREAT, 0o600), 'wb') as file:
            file.write(text)
        return self.path(name)

    def spawn(self, name, **more):
        relays = self.relays[name] = {port: Relay(self.loop) for port in ('client', 'peer')}
        config = {'node': {'name': name, 'zone': name, 'data_dir': self.path(name)},
                  'listen': {'client': '127.0.0.1:0', 'peer': '127.0.0.1:0', 'redis': '127.0.0.1:0', 'http': 'off'},
                  'advertise': {port: relay.address for port, relay in relays.items()},
                  'tls': {'ca_file': self.path('ca.pem'), 'cert_file': self.path('all.pem'),
                          'key_file': self.path('all.key')}, **more}
        command = [self.environment['KVD'], '--config', self.secret(name + '.yaml', json.dumps(config).encode())]
        with open(self.path(name + '.log'), 'wb') as log:
            self.processes.append(subprocess.Popen(command, env=self.environment, stderr=log))

        def ports():
            with open(self.path(name + '/addresses'), encoding='utf-8') as file:
                return {line.partition('=')[0]: line.strip().rpartition(':')[2] for line in file}
        own = wait_for(f'{name} to listen', ports)
        for port, relay in relays.items():
            relay.port = int(own[port])
        self.redis[name] = int(own['redis'])

    def form(self):
        openssl('req', '-x509', *KEY, '-days', '900', *CA,
                '-keyout', self.path('ca.key'), '-out', self.path('ca.pem'))
        certify(self, 400)
        for name in 'a', 'b', 'c':
            self.spawn(name)
        self.environment.update(KVCTL_CA_FILE=self.path('ca.pem'), KVCTL_CERT_FILE=self.path('all.pem'),
                                KVCTL_KEY_FILE=self.path('all.key'),
                                KVCTL_ENDPOINTS=self.relays['a']['client'].address)
        peers = ','.join(relays['peer'].address for relays in self.relays.values())
        self.must('cluster', 'init', '--partitions', '16', peers)
        wait_for('a healthy cluster', lambda: self.must('health') is not None, seconds=60)
        password = self.secret('root.pw', b'far-away-and-long')
        together(lambda: self.must('bucket', 'create', 'bank', '--strong-writes'),
                 lambda: self.must('user', 'add', 'root', '--password-file', password, *HASH_TIMEOUT))
        self.must('user', 'grant', 'root', 'admin')
        self.must('auth', 'enable')
        self.environment.update(KVCTL_USER='root', KVCTL_PASSWORD_FILE=password)


def together(*calls):
    """They mostly wait for the network."""
    with ThreadPoolExecutor(len(calls)) as pool:
        return [future.result() for future in [pool.submit(call) for call in calls]]


def keys_transactions_and_locks_work(c):
    steps = json.dumps([{'op': 'incr', 'key': 'left'}, {'op': 'incr', 'key': 'right'}])
    done = together(lambda: c.must('put', 'k', 'v', '-c', 'strong'), lambda: c.must('incr', 'n'),
                    lambda: c.must('txn', '--bucket', 'bank', steps),
                    lambda: c.must('lock', 'job', '--bucket', '5', '--', 'echo', 'held'))
    equal([done[1].strip(), done[3]], [b'1', b'held\n'])
    equal(together(lambda: c.must('get', 'k', '-c', 'strong'), lambda: c.must('get', 'right', '--bucket', 'bank')),
          [b'v', b'1'])


def status_and_doctor_find_all_nodes_up(c):
    status, doctor = together(lambda: c.must('status').decode(), lambda: c.run('doctor')[1].decode())
    contains(status, '3 of 3 nodes up')
    equal([line for line in doctor.splitlines() if 'unsafe' in line or 'down' in line or 'not respond' in line], [])


def backup_export_and_scan_work(c):
    _, exported, scanned = together(lambda: c.must('backup', 'create', 'far', seconds=120),
                                    lambda: c.must('export', seconds=120),
                                    lambda: c.must('scan', '', '-c', 'strong'))
    claim(b'"k"', 'in', exported)
    claim(b'v', 'in', scanned)


def a_watch_sees_a_put(c):
    with subprocess.Popen([c.kvctl, 'watch', 'seen', '--initial', '--limit', '1', '--within', '60s'],
                          env=c.environment, stdout=subprocess.PIPE) as watch:
        contains(watch.stdout.readline(), b'synced')
        c.must('put', 'seen', 'now', '-c', 'strong')
        equal(watch.stdout.readline(), b'put\tseen\tnow\n')


def the_redis_port_works(c):
    context = ssl.create_default_context(cafile=c.path('ca.pem'))
    context.load_cert_chain(c.path('all.pem'), c.path('all.key'))
    plain = socket.create_connection(('127.0.0.1', c.redis['c']), 60)
    with context.wrap_socket(plain, server_hostname='127.0.0.1') as door:
        replies = door.makefile('rb')
        for command, reply in (('AUTH root far-away-and-long', '+OK'), ('SET r 1', '+OK'), ('INCR r', ':2'),
                               ('MSET r 5 s 6', '+OK'), ('DEL r s', ':2')):
            door.sendall(command.encode() + b'\r\n')
            equal(replies.readline().decode().strip(), reply)


def a_node_joins(c):
    token = c.secret('token', c.must('cluster', 'token'))
    c.spawn('d', join={'seeds': c.relays['a']['peer'].address, 'token_file': token})
    wait_for('d to be staged', lambda: b'\nd ' in c.must('cluster', 'plan'), seconds=90)
    c.must('cluster', 'commit', '--wait', seconds=240)
    contains(c.must('status').decode(), '4 of 4 nodes up')


def strandings(c):
    return [pathlib.Path(c.path(name + '.log')).read_bytes().count(b'need another node') for name in 'abc']


def no_node_has_taken_the_distance_for_a_cut(c):
    equal(strandings(c), c.while_forming)


def main():
    with Distant(*sys.argv[1:3]) as c:
        c.while_forming = strandings(c)
        return run_tests([keys_transactions_and_locks_work, status_and_doctor_find_all_nodes_up,
                          backup_export_and_scan_work, a_watch_sees_a_put, the_redis_port_works, a_node_joins,
                          no_node_has_taken_the_distance_for_a_cut], c)


if __name__ == '__main__':
    sys.exit(main())
