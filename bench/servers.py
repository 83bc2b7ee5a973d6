# SPDX-License-Identifier: Apache-2.0
"""kvd and the systems it is compared with: start, preload, ask, stop. All on loopback, at ports the system chose."""

import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import time
import urllib.request

from redis_link import Link, encode

KEY_SIZE = 16
PEERS = {'etcd': 'etcd', 'Redis': 'redis-server', 'Valkey': 'valkey-server', 'Kvrocks': 'kvrocks'}  # by name, the program
PEER_FOLDERS = 'peers', 'peers/conda/bin', 'peers/kvrocks/bin', 'peers/usr/bin'  # where scripts/bench puts them


class Tools:
    """Where programs are."""

    def __init__(self, build: str) -> None:
        self.build = os.path.abspath(build)

    def path(self, name: str) -> str:
        return os.path.join(self.build, name)

    def find(self, peer: str) -> str:
        """The program of one of PEERS, from PATH or else from the build directory. Empty if there is none."""
        return shutil.which(PEERS[peer], path=os.pathsep.join([os.environ['PATH'], *map(self.path, PEER_FOLDERS)])) or ''

    def version(self, peer: str) -> str:
        text = subprocess.check_output([self.find(peer), '--version'], text=True)
        return ' '.join([peer, *re.findall(r'\d+\.\d+\.\d+', text)[:1]])


def caches(size: str) -> dict[str, str]:
    """Settings that give each of kvd's two caches that SIZE."""
    return {'KVD_STORAGE_CACHE_SIZE': size, 'KVD_STORAGE_RECORD_CACHE_SIZE': size}


def write_key(path: str) -> None:
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
        file.write(os.urandom(32).hex())


def with_options(peerload: list[str], *options: object) -> list[str]:
    """That command line with more OPTIONS."""
    program, protocol, verb, *rest = peerload
    return [program, protocol, verb, *map(str, options), *rest]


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

    # What is measured -> the mix that asks for it.
    MIXES = {'put_strong': 'put@strong=1', 'get_strong': 'get@strong=1', 'put_eventual': 'put@eventual=1',
             'get_eventual': 'get@eventual=1', 'put': 'put@strong=1', 'get': 'get@strong=1',
             'incr': 'incr=1', 'mixed': 'get@strong=1,put@strong=1'}

    def __init__(self, tools, folder, nodes=3, **variables):
        super().__init__(tools, folder)
        self.nodes, self.variables = nodes, variables
        self.dev('up', str(nodes))
        self.addresses = open(os.path.join(self.dir, 'endpoints'), encoding='utf-8').read().strip()

    def environment(self):
        return {**super().environment(), 'KVD': self.tools.path('server/kvd'), **self.variables}

    def pids(self):
        return [int(open(os.path.join(self.dir, f'n{i + 1}', 'pid'), encoding='utf-8').read()) for i in range(self.nodes)]

    def stop(self):
        try:
            self.dev('down')
        finally:
            shutil.rmtree(self.dir, ignore_errors=True)

    def dev(self, *words: str) -> str:
        return self.run([self.tools.path('cli/kvctl'), 'dev', *words, '--dir', self.dir])

    def kvctl(self, *words: str) -> str:
        return self.run([self.tools.path('cli/kvctl'), *words, '-e', self.addresses])

    def bench(self, mix, *options):
        return [self.tools.path('cli/kvctl'), 'bench', '-e', self.addresses, '--mix', mix, '--key-size', str(KEY_SIZE), '--timeout',
                '10s', *map(str, options)]

    def load(self, operation, clients, depth, keys, size, seconds, interval_ms):
        relaxed = ['--no-sync'] if operation == 'put_eventual' else []
        return self.mixed_load(self.MIXES[operation], clients, depth, keys, size, seconds, interval_ms) + relaxed

    def mixed_load(self, mix: str, clients: int, depth: int, keys: int, size: int, seconds: int, interval_ms: int) -> list[str]:
        return self.bench(mix, '--clients', clients, '--threads', 1, '--inflight', depth, '--keys', keys,
                          '--size', size, '--duration', f'{seconds}s', '--interval', f'{interval_ms}ms', '-o', 'jsonl')

    def preload(self, keys, size, *options):
        self.run(self.bench('get@strong=1', '--preload', '--ops', 1, '--clients', 4, '--inflight', 64, '--keys', keys,
                            '--size', size, *options))

    def restart(self, node, tools):
        """NODE runs the kvd of TOOLS from now on, as will any that starts later."""
        self.variables['KVD'] = tools.path('server/kvd')
        for verb in ('kill', 'start'):
            self.dev(verb, node)

    def counters(self):
        return json.loads(self.run([self.tools.path('bench/compare/counters'), *self.addresses.split(',')]))


class Etcd(Server):
    """Three members. Puts and linearizable gets go to the leader, which is cheapest for etcd; serializable gets to all."""

    name = 'etcd'

    def __init__(self, tools, folder):
        super().__init__(tools, folder)
        ports = free_ports(6)
        self.client_ports, peer_ports = ports[:3], ports[3:]
        everyone = ','.join(f'm{i}=http://127.0.0.1:{port}' for i, port in enumerate(peer_ports))
        for i in range(3):
            client, peer = (f'http://127.0.0.1:{port}' for port in (self.client_ports[i], peer_ports[i]))
            self.spawn([tools.find('etcd'), '--name', f'm{i}', '--data-dir', os.path.join(self.dir, f'm{i}'),
                        '--listen-client-urls', client, '--advertise-client-urls', client, '--listen-peer-urls', peer,
                        '--initial-advertise-peer-urls', peer, '--initial-cluster', everyone, '--initial-cluster-state', 'new',
                        '--quota-backend-bytes', str(8 << 30), '--log-level', 'error'], env=self.environment())
        self.leader = wait_for('a leader of etcd', self.find_leader)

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


class Redis(Server):
    """A primary and its asynchronous REPLICAS. With FSYNC each has a log, and fsyncs every write; by default Redis has no log.

    Snapshots and rewrites of the log are off. They run in child processes, and would disturb the turns of other servers.
    """

    name, peer = 'redis', 'Redis'

    def __init__(self, tools: Tools, folder: str, replicas: int, fsync: bool) -> None:
        super().__init__(tools, folder)
        ports = free_ports(1 + replicas)
        self.address = f'127.0.0.1:{ports[0]}'

        for i, port in enumerate(ports):
            home = os.path.join(self.dir, f'r{i}')
            os.mkdir(home)
            follows = ['--slaveof', f'127.0.0.1 {ports[0]}'] if i > 0 else []
            self.spawn([tools.find(self.peer), '--bind', '127.0.0.1', '--port', str(port), '--dir', home, *follows, *self.options(home, fsync)])
            wait_for(self.name, lambda count=i: self.has_replicas(count))

    def options(self, home: str, fsync: bool) -> list[str]:
        log = ['--appendonly', 'yes', '--appendfsync', 'always', '--auto-aof-rewrite-percentage', '0'] if fsync else []
        return [*log, '--save', '', '--repl-diskless-sync-delay', '0', '--client-output-buffer-limit', 'replica', '0', '0', '0']

    def replication(self) -> bytes:
        with contextlib.closing(Link(self.address, 5)) as link:
            return link.ask(encode('INFO', 'replication'))

    def has_replicas(self, count: int) -> bool:
        return self.replication().count(b'state=online') == count

    def load(self, operation, clients, depth, keys, size, seconds, interval_ms):
        return self.peerload('redis', operation.split('_')[0], [self.address], '--clients', clients, '--depth', depth, '--keys',
                             keys, '--size', size, '--seconds', seconds, '--interval-ms', interval_ms)

    def preload(self, keys, size):
        self.run(self.peerload('redis', 'preload', [self.address], '--clients', 4, '--depth', 64, '--keys', keys, '--size', size))


class Valkey(Redis):
    name, peer = 'valkey', 'Valkey'


class Kvrocks(Redis):
    """It keeps its default number of workers, because only writes of different workers share an fsync."""

    name, peer = 'kvrocks', 'Kvrocks'

    def options(self, home: str, fsync: bool) -> list[str]:
        return ['--pidfile', os.path.join(home, 'pid'), '--rocksdb.write_options.sync', 'yes' if fsync else 'no']

    def has_replicas(self, count: int) -> bool:
        return b'connected_slaves:%d' % count in self.replication()


class KvdRedisPort(Kvd):
    """kvd, asked through the Redis port of its first node by the load that Redis gets."""

    name = 'kvd-redis'
    load, preload = Redis.load, Redis.preload

    def __init__(self, tools, folder, **options):
        super().__init__(tools, folder, **options)
        with open(os.path.join(self.dir, 'redis'), encoding='utf-8') as file:
            self.ports = file.read().split()
        self.address = self.ports[0]
