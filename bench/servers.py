# SPDX-License-Identifier: Apache-2.0
"""kvd and the systems it is compared with: start, preload, ask, stop. All on loopback, at ports the system chose."""

import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
import urllib.request

import machine

KEY_SIZE = 16


def free_ports(count):
    sockets = [socket.socket() for _ in range(count)]
    for one in sockets:
        one.bind(('127.0.0.1', 0))
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


def wait_for(what, condition, seconds=60):
    end = time.monotonic() + seconds
    while True:
        try:
            result = condition()
        except OSError:
            result = None
        if result:
            return result
        if time.monotonic() > end:
            raise RuntimeError(f'not within {seconds} s: {what}')
        time.sleep(0.05)


def answered(told):
    """How many requests a load generator that TOLD this has had answered."""
    return sum(one['count'] for one in json.loads(told.splitlines()[-1])['operations'])


class Server:
    """Processes that serve together. Keys and values are those of kvctl bench."""

    name = ''
    promise = ''

    companions = ()  # processes that belong to the experiment: neither the server's cost nor a disturbance

    def __init__(self, tools, folder):
        self.tools = tools
        self.dir = os.path.join(folder, f'{self.name}-{len(os.listdir(folder))}')
        os.mkdir(self.dir)
        self.processes = []

    def spawn(self, argv, **options):
        with open(os.path.join(self.dir, f'log-{len(self.processes)}'), 'wb') as log:
            process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.dir,
                                       start_new_session=True, **options)
        self.processes.append(process)
        return process

    def pids(self):
        return [process.pid for process in self.processes]

    def stop(self):
        for process in self.processes:
            process.send_signal(signal.SIGTERM)
        for process in self.processes:
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)

    def load(self, operation, clients, depth, keys, size, seconds, interval_ms):
        """The command line of the load."""
        raise NotImplementedError

    def preload(self, keys, size):
        raise NotImplementedError

    def syncs(self):
        """Syncs of all processes so far; None: it does not count them."""
        return None

    def tables(self):
        """The engine's files, a set for each node; none if it does not tell. One that was there and is not any more was merged into others."""
        return []

    def peerload(self, protocol, verb, addresses, *options):
        return [self.tools.path('bench/compare/peerload'), protocol, verb, *map(str, options), *addresses]

    def run(self, argv, seconds=3000):
        done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=seconds, env=self.environment())
        if done.returncode != 0:
            raise RuntimeError(f'{" ".join(argv)} ended with {done.returncode}: {done.stderr.decode(errors="replace")[-1000:]}')
        return done.stdout.decode()

    def environment(self):
        return {name: value for name, value in os.environ.items() if not name.startswith(('KVCTL_', 'KVD_'))}


class Kvd(Server):
    """A cluster made by kvctl dev up. VARIABLES are settings, as kvd takes them from the environment."""

    name = 'kvd'
    options: list[str] = []  # of kvctl dev up

    # What is measured -> the mix that asks for it.
    MIXES = {'put_strong': 'put@strong=1', 'get_strong': 'get@strong=1', 'put_eventual': 'put@eventual=1',
             'get_eventual': 'get@eventual=1', 'put': 'put@strong=1', 'get': 'get@strong=1',
             'incr': 'incr=1', 'mixed': 'get@strong=1,put@strong=1'}

    def __init__(self, tools, folder, nodes=3, **variables):
        super().__init__(tools, folder)
        self.nodes, self.variables = nodes, variables
        self.run([tools.path('cli/kvctl'), 'dev', 'up', str(nodes), '--dir', self.dir, *self.options])
        self.addresses = open(os.path.join(self.dir, 'endpoints'), encoding='utf-8').read().strip()

    def environment(self):
        return {**super().environment(), 'KVD': self.tools.path('server/kvd'), **self.variables}

    def pids(self):
        return [int(open(os.path.join(self.dir, f'n{i + 1}', 'pid'), encoding='utf-8').read()) for i in range(self.nodes)]

    def stop(self):
        try:
            self.run([self.tools.path('cli/kvctl'), 'dev', 'down', '--dir', self.dir])
        finally:
            shutil.rmtree(self.dir, ignore_errors=True)

    def bench(self, mix, *options):
        return [self.tools.path('cli/kvctl'), 'bench', '-e', self.addresses, '--mix', mix, '--key-size', str(KEY_SIZE), '--timeout',
                '10s', *map(str, options)]

    def load(self, operation, clients, depth, keys, size, seconds, interval_ms):
        relaxed = ['--no-sync'] if operation == 'put_eventual' else []
        return self.mixed_load(self.MIXES[operation], clients, depth, keys, size, seconds, interval_ms) + relaxed

    def mixed_load(self, mix: str, clients: int, depth: int, keys: int, size: int, seconds: int, interval_ms: int) -> list[str]:
        return self.bench(mix, '--clients', clients, '--threads', 1, '--inflight', depth, '--keys', keys,
                          '--size', size, '--duration', f'{seconds}s', '--interval', f'{interval_ms}ms', '-o', 'jsonl')

    def preload(self, keys, size):
        self.run(self.bench('get@strong=1', '--preload', '--ops', 1, '--clients', 4, '--inflight', 64, '--keys', keys,
                            '--size', size))

    def restart(self, node, tools):
        """NODE runs the kvd of TOOLS from now on, as will any that starts later."""
        self.variables['KVD'] = tools.path('server/kvd')
        for verb in ('kill', 'start'):
            self.run([self.tools.path('cli/kvctl'), 'dev', verb, node, '--dir', self.dir])

    def join(self):
        """Starts one node more and lets it join: the process that ends when it has its share."""
        return subprocess.Popen([self.tools.path('cli/kvctl'), 'dev', 'add', '--dir', self.dir], env=self.environment(),
                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)

    def counters(self):
        return json.loads(self.run([self.tools.path('bench/compare/counters'), *self.addresses.split(',')]))

    def syncs(self):
        return self.counters().get('store_syncs')

    def tables(self):
        return [{name for _, _, names in os.walk(os.path.join(self.dir, f'n{i + 1}')) for name in names if name.endswith('.sst')}
                for i in range(self.nodes)]


class KvdWithUsers(Kvd):
    """kvd with users enabled. The load logs in as a user with eight grants, of which one matches."""

    def __init__(self, tools, folder, **options):
        super().__init__(tools, folder, **options)
        password = os.path.join(self.dir, 'password')
        with open(password, 'w', encoding='ascii') as file:
            file.write(os.urandom(16).hex())
        commands = [['user', 'add', name, '--password-file', password] for name in ('root', 'app')]
        commands += [['user', 'grant', 'root', 'admin'], ['role', 'add', 'app'], ['user', 'grant', 'app', 'app']]
        commands += [['role', 'grant', 'app', 'readwrite', '--bucket', '0', '--prefix', f'other{i}/'] for i in range(7)]
        commands += [['role', 'grant', 'app', 'readwrite', '--bucket', '*'], ['auth', 'enable']]
        for words in commands:
            self.run([tools.path('cli/kvctl'), *words, '-e', self.addresses])
        self.variables.update(KVCTL_USER='app', KVCTL_PASSWORD_FILE=password)

    def syncs(self):
        return None  # the counters need a login


class Etcd(Server):
    """Three members. Puts and linearizable gets go to the leader, which is cheapest for etcd; serializable gets to all."""

    name = 'etcd'
    promise = 'a put is synced by a majority; a get is linearizable, or with "serializable" what one member knows'

    def __init__(self, tools, folder):
        super().__init__(tools, folder)
        ports = free_ports(6)
        self.client_ports, peer_ports = ports[:3], ports[3:]
        reached = [f'http://127.0.0.1:{self.advertised(i, port)}' for i, port in enumerate(peer_ports)]
        everyone = ','.join(f'm{i}={url}' for i, url in enumerate(reached))
        for i in range(3):
            client, peer = (f'http://127.0.0.1:{port}' for port in (self.client_ports[i], peer_ports[i]))
            self.spawn([tools.etcd(), '--name', f'm{i}', '--data-dir', os.path.join(self.dir, f'm{i}'),
                        '--listen-client-urls', client, '--advertise-client-urls', client, '--listen-peer-urls', peer,
                        '--initial-advertise-peer-urls', reached[i], '--initial-cluster', everyone, '--initial-cluster-state', 'new',
                        '--quota-backend-bytes', str(8 << 30), '--log-level', 'error'], env=self.environment())
        self.leader = wait_for('a leader of etcd', self.find_leader)

    def advertised(self, member, port):
        """The port at which the others reach the member that listens on PORT."""
        return port

    def metrics(self, port):
        with urllib.request.urlopen(f'http://127.0.0.1:{port}/metrics', timeout=5) as answer:
            return dict(re.findall(r'^(etcd_\w+) (\S+)$', answer.read().decode(), re.MULTILINE))

    def find_leader(self):
        views = [self.metrics(port) for port in self.client_ports]
        if any(float(view.get('etcd_server_has_leader', 0)) != 1 for view in views):
            return None
        leaders = [port for port, view in zip(self.client_ports, views) if float(view['etcd_server_is_leader']) == 1]
        return f'127.0.0.1:{leaders[0]}' if leaders else None

    def commits(self):
        return [int(float(self.metrics(port)['etcd_disk_backend_commit_duration_seconds_count'])) for port in self.client_ports]

    def forget_puts(self):
        """
        Makes reads as cheap as they get. Each read copies a buffer as large as the most puts etcd 3.4 ever had between two commits, which
        are those of the preload, until a commit comes with none. A lease makes a commit, and is no put; the first may meet a put yet.
        """
        for _ in range(2):
            before = self.commits()
            ask = urllib.request.Request(f'http://{self.leader}/v3/lease/grant', b'{"TTL": 3600}')
            urllib.request.urlopen(ask, timeout=5).close()
            wait_for('a commit of every member', lambda last=before: all(now > then for now, then in zip(self.commits(), last)))

    def load(self, operation, clients, depth, keys, size, seconds, interval_ms):
        self.forget_puts()
        eventual = operation == 'get_eventual'
        addresses = [f'127.0.0.1:{port}' for port in self.client_ports] if eventual else [self.find_leader() or self.leader]
        return self.peerload('etcd', operation.split('_')[0], addresses, '--clients', clients, '--depth', depth, '--keys', keys,
                             '--size', size, '--seconds', seconds, '--interval-ms', interval_ms, '--serializable',
                             int(eventual))

    def preload(self, keys, size):
        self.run(self.peerload('etcd', 'preload', [self.leader], '--clients', 4, '--depth', 64, '--keys', keys, '--size', size))

    def syncs(self):
        return sum(self.commits()) + sum(int(float(self.metrics(port)['etcd_disk_wal_fsync_duration_seconds_count']))
                                         for port in self.client_ports)


class Redis(Server):
    """One server, or one and its replicas, every one with an append-only file: synced before the answer or, if relaxed, each second."""

    name = 'redis'
    promise = 'a put is synced by the primary and has reached one replica, not its disk; a failover may lose it; a get may be stale'

    def __init__(self, tools, folder, replicas=0, relaxed=False):
        super().__init__(tools, folder)
        self.replicas, self.waits = replicas, replicas > 0 and not relaxed
        ports = free_ports(1 + replicas)
        self.address = f'127.0.0.1:{ports[0]}'
        self.port = ports[0]
        for i, port in enumerate(ports):
            home = os.path.join(self.dir, f'r{i}')
            os.mkdir(home)
            argv = [self.program(), '--port', str(port), '--bind', '127.0.0.1', '--dir', home, '--appendonly', 'yes',
                    '--appendfsync', 'everysec' if relaxed else 'always', '--save', '', '--auto-aof-rewrite-percentage', '0', '--daemonize', 'no']
            if i > 0:
                argv += ['--replicaof', '127.0.0.1', str(ports[0]), '--repl-diskless-sync-delay', '0']
            self.spawn(argv)
        wait_for('redis', self.is_ready)

    def program(self):
        return self.tools.redis()

    def ask(self, command):
        with socket.create_connection(('127.0.0.1', self.port), 5) as link:
            link.sendall(command.encode() + b'\r\n')
            link.shutdown(socket.SHUT_WR)
            text = b''
            while True:
                part = link.recv(65536)
                if not part:
                    return text.decode(errors='replace')
                text += part

    def is_ready(self):
        return self.ask('INFO replication').count('state=online') == self.replicas and '+PONG' in self.ask('PING')

    def load(self, operation, clients, depth, keys, size, seconds, interval_ms):
        return self.peerload('redis', operation.split('_')[0], [self.address], '--clients', clients, '--depth', depth, '--keys',
                             keys, '--size', size, '--seconds', seconds, '--interval-ms', interval_ms,
                             *(['--wait', 1] if self.waits else []))

    def preload(self, keys, size):
        self.run(self.peerload('redis', 'preload', [self.address], '--clients', 4, '--depth', 64, '--keys', keys, '--size', size))


class KvdRedisPort(Kvd):
    """kvd, asked through its Redis port by the load that Redis gets."""

    name = 'kvd-redis'
    waits = False
    load, preload = Redis.load, Redis.preload

    def __init__(self, tools, folder, **options):
        super().__init__(tools, folder, **options)
        with open(os.path.join(self.dir, 'redis'), encoding='utf-8') as file:
            self.address = file.readline().strip()


class Kvrocks(Server):
    """One server from PATH, or one and its asynchronous replicas. Each syncs its log."""

    name = 'kvrocks'
    promise = 'a put is synced'
    waits = False
    load, preload = Redis.load, Redis.preload

    def __init__(self, tools, folder, replicas=0):
        super().__init__(tools, folder)
        ports = free_ports(1 + replicas)
        self.port = ports[0]
        self.address = f'127.0.0.1:{self.port}'
        for i, port in enumerate(ports):
            home = os.path.join(self.dir, f'k{i}')
            os.mkdir(home)
            self.spawn(['kvrocks', '--bind', '127.0.0.1', '--port', str(port), '--dir', home, '--pidfile',
                        os.path.join(home, 'pid'), '--rocksdb.write_options.sync', 'yes', '--workers', str(machine.CORES),
                        *(['--slaveof', f'127.0.0.1 {self.port}'] if i > 0 else [])])
            wait_for('kvrocks', lambda count=i: self.has_replicas(count))

    def has_replicas(self, count):
        with socket.create_connection(('127.0.0.1', self.port), 5) as link, link.makefile('rb') as reply:
            link.sendall(b'INFO replication\r\n')
            head = reply.readline()
            return head.startswith(b'$') and f'connected_slaves:{count}'.encode() in reply.read(int(head[1:]))


class QuorumFloor(Server):
    """Replicas that do for one kind of OPERATION what three of them cannot do without, and nothing else."""

    name = 'floor'
    promise = 'a put is synced by a majority; there are no versions, nothing is checked, nothing is tried again'

    def __init__(self, tools, folder, operation, nodes=3, records=1000000, size=100):
        super().__init__(tools, folder)
        self.addresses = []
        for i in range(nodes):
            process = subprocess.Popen([tools.path('bench/compare/quorum_floor'), os.path.join(self.dir, f'f{i}'), str(records),
                                        str(KEY_SIZE + size + 32), operation],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
            self.processes.append(process)
            self.addresses.append(process.stdout.readline().decode().strip())
        for i, process in enumerate(self.processes):
            process.stdin.write(''.join(self.addresses[(i + k) % nodes] + '\n' for k in (1, 2)).encode())
            process.stdin.flush()

    def load(self, operation, clients, depth, keys, size, seconds, interval_ms):
        return self.peerload('echo', 'put', self.addresses, '--clients', clients, '--depth', depth, '--keys', keys, '--size', size,
                             '--seconds', seconds, '--interval-ms', interval_ms)

    def preload(self, keys, size):
        pass  # it has them before it listens


class Echo(Server):
    """Sends back what it is sent, on kvd's event loop: what any server of this kind costs."""

    name = 'echo'
    promise = 'nothing: it sends back what it is sent'

    def __init__(self, tools, folder):
        super().__init__(tools, folder)
        process = subprocess.Popen([tools.path('bench/compare/echo_server')], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   start_new_session=True)
        self.processes.append(process)
        self.address = process.stdout.readline().decode().strip()

    def load(self, operation, clients, depth, keys, size, seconds, interval_ms):
        return self.peerload('echo', operation.split('_')[0], [self.address], '--clients', clients, '--depth', depth, '--keys',
                             keys, '--size', size, '--seconds', seconds, '--interval-ms', interval_ms)

    def preload(self, keys, size):
        pass

    def syncs(self):
        return 0
