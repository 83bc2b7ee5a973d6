# SPDX-License-Identifier: Apache-2.0
"""
What is measured. A row compares kvd with one peer doing the same work, in alternation: A B B A, so that what drifts (heat, disk,
neighbours) meets both alike.
"""

import fnmatch
import json
import os
import shutil
import subprocess
import sys
import time

import applications
import archive_cost
import archives
import cold
import commands
import growth
import held
import huge_collection
import large_collections
import machine
import overload
import pipelines
import port_cluster
import queues
import regions
import scans
import servers
import sizing
import slices
import transfer
import tenants
import txns
import watches
from sides import RECLAIM_SECONDS, Side, let_rest

CLIENTS = 64
VALUE_SIZE = 100


class Plan:
    """How large and how long."""

    def __init__(self, keys, interval_ms, seconds, turn_seconds, turns, puts, rest_seconds, deadline_seconds):
        """TURNS: how often A B B A; PUTS: how many a row of them has on kvd's side, at least."""
        self.keys, self.interval_ms, self.seconds, self.turn_seconds = keys, interval_ms, seconds, turn_seconds
        self.turns, self.puts, self.rest_seconds = turns, puts, rest_seconds
        self.deadline = time.monotonic() + deadline_seconds


QUICK = {'keys': 100000, 'interval_ms': 500, 'seconds': 3, 'turn_seconds': 3, 'turns': 1, 'puts': 0, 'rest_seconds': 2, 'deadline_seconds': 240}
# Turns are short, because the machine's speed changes within seconds. A million puts are about as many as kvd compacts at a time.
FULL = {'keys': 1000000, 'interval_ms': 500, 'seconds': 11, 'turn_seconds': 3, 'turns': 2, 'puts': 1000000, 'rest_seconds': RECLAIM_SECONDS,
        'deadline_seconds': 12 * 3600}

# Rows that have kvd beside its floor (bench/compare/quorum_floor.c): the operation, and what the floor does for it.
FLOORS = {'get_floor': ('get_strong', 'the floor: ask one other'), 'get_eventual_floor': ('get_eventual', 'the floor: answer'),
          'put_floor': ('put_strong', 'the floor: pass on, store, sync'), 'put_eventual_floor': ('put_eventual', 'the floor: pass on, store')}

# Rows of the Redis port: the operation and the depth. Each also exists with the endings _redis and _kvrocks.
REDIS_PORT = {'port_get': ('get', 1), 'port_get_16': ('get', 16), 'port_set': ('put', 1), 'port_set_16': ('put', 16)}


def say(text):
    print(f'bench: {text}', file=sys.stderr, flush=True)


def target(what, value, limit, at_least=False):
    """A figure beside what it should be."""
    met = None if value is None else value >= limit if at_least else value <= limit
    return {'what': what, 'value': value, 'limit': limit, 'at_least': at_least, 'met': met}


def rounded(value):
    return value if not isinstance(value, float) else float(f'{value:.4g}')


def row(name, peer, kvd, other, targets=(), ratio=None, ratio_of='cpu', **more):
    """One result. KVD and OTHER are summaries, or None where nothing was measured; the ratio of CPU tells how often kvd fits in."""
    kvd, other = kvd or {}, other or {}
    if ratio is None and kvd.get('cpu_us') and other.get('cpu_us'):
        ratio = other['cpu_us'] / kvd['cpu_us']
    result = {'row': name, 'kvd_cpu_us': kvd.get('cpu_us'), 'peer': peer, 'peer_cpu_us': other.get('cpu_us'), 'ratio': ratio,
              'kvd_ops': kvd.get('ops'), 'peer_ops': other.get('ops'), 'ratio_of': ratio_of}
    for field in ('p50_us', 'p99_us', 'p999_us', 'max_us', 'syncs_per_op', 'bytes_per_op', 'background_us', 'count', 'compactions', 'errors'):
        for who, figures in (('kvd', kvd), ('peer', other)):
            result[f'{who}_{field}'] = figures.get(field)
    result['slices_kept'] = sum(figures.get('slices_kept', 0) for figures in (kvd, other))
    result['slices_thrown'] = sum(figures.get('slices_thrown', 0) for figures in (kvd, other))
    result['disturbed'] = any(figures.get('disturbed', False) for figures in (kvd, other))
    result.update(more)
    result = {key: rounded(value) for key, value in result.items()}
    result['targets'] = [{key: rounded(value) for key, value in one.items()} for one in targets]
    return result


def pair(plan, kvd, peer, operation, depth=1, clients=CLIENTS, size=VALUE_SIZE, keys=None, peer_keys=None, peer_clients=None):
    """Summaries of both, from A B B A some times."""
    all_keys = keys or plan.keys, peer_keys or keys or plan.keys
    sides = Side(kvd), Side(peer)
    least = plan.puts if operation.startswith('put') and clients * depth > 1 else 0  # one at a time is about latency
    ours = sides if isinstance(peer, servers.Kvd) else sides[:1]

    def load(index: int) -> list[str]:
        return sides[index].server.load(operation, (clients, peer_clients or clients)[index], depth, all_keys[index], size, plan.turn_seconds, plan.interval_ms)

    for index in (0, 1, 1, 0) * plan.turns:
        sides[index].run(load(index), sides[1 - index].server.pids())
    for index, side in enumerate(ours):
        while side.lacks(least) and time.monotonic() < plan.deadline:
            side.run_unpaired(load(index))
    if least:
        let_rest(plan, *(side.server for side in ours))
    return [side.summary() for side in sides]


def alone(plan, kvd, operation, depth=1, clients=CLIENTS, size=VALUE_SIZE, keys=None):
    """A summary of kvd without a peer."""
    side = Side(kvd)
    side.run(kvd.load(operation, clients, depth, keys or plan.keys, size, plan.seconds, plan.interval_ms), ())
    return side.summary()


def program(argv, seconds=600):
    """What one of our own programs tells, as JSON, and how much the machine was disturbed meanwhile."""
    process = subprocess.Popen(argv, stdout=subprocess.PIPE, start_new_session=True)
    try:
        others = machine.Others([process.pid])
        out, _ = process.communicate(timeout=seconds)
        foreign, steal = others.shares()
    finally:
        if process.poll() is None:
            process.kill()
            process.wait()
    if process.returncode != 0:
        raise RuntimeError(f'{argv[0]} ended with {process.returncode}')
    return json.loads(out), foreign > machine.FOREIGN_MAX or steal > machine.STEAL_MAX


def rocks_alone(plan, tools, folder, size, batch, keys):
    """A summary of RocksDB in a process of its own."""
    home = os.path.join(folder, 'rocks')
    try:
        found, disturbed = program([tools.path('bench/compare/rocks_alone'), home, str(keys), str(size), str(batch),
                                    str(plan.seconds)])
    finally:
        shutil.rmtree(home, ignore_errors=True)
    return {'cpu_us': found['cpu_us'], 'ops': found['per_second'], 'p50_us': found['p50_us'], 'p99_us': found['p99_us'],
            'p999_us': found['p999_us'], 'max_us': found['max_us'], 'syncs_per_op': found['syncs'] / found['puts'],
            'slices_kept': int(not disturbed), 'slices_thrown': int(disturbed), 'disturbed': disturbed}


class Bench:
    """The servers that are up, and the rows they serve."""

    def __init__(self, plan, tools, folder, emit, only=None):
        self.plan, self.tools, self.folder, self.emit, self.only = plan, tools, folder, emit, only
        self.up, self.quick = [], False

    def start(self, kind, keys=None, size=VALUE_SIZE, **options):
        keys = keys or self.plan.keys
        say(f'{kind.name} starts, with {keys} keys')
        server = kind(self.tools, self.folder, **options)
        self.up.append(server)
        server.preload(keys, size)
        let_rest(self.plan, server)
        return server

    def stop(self, *those):
        for server in those or list(self.up):
            self.up.remove(server)
            server.stop()

    def wants(self, *names):
        if time.monotonic() > self.plan.deadline:
            say(f'{", ".join(names)}: left out, there is no time left')
            return False
        return self.only is None or any(fnmatch.filter(names, pattern) for pattern in self.only)

    def compare(self, name, kvd, peer, peer_name, operation, targets=lambda kvd, peer: (), **load):
        if not self.wants(name):
            return
        if operation.startswith('get'):
            let_rest(self.plan, kvd, peer)
        say(f'{name}: kvd and {peer_name} in turn')
        ours, theirs = pair(self.plan, kvd, peer, operation, **load)
        self.emit(row(name, peer_name, ours, theirs, targets(ours, theirs)))

    # ---- Points 1 and 2: three nodes ----

    def three_nodes(self):
        against_etcd = ('put_strong', 'get_strong', 'get_eventual')
        names = (*against_etcd, 'put_eventual', 'put_strong_redis', *FLOORS, 'unpipelined_floor', 'unpipelined')
        if not self.wants(*names):
            return
        kvd = self.start(servers.Kvd)
        if self.wants(*against_etcd):
            self.against_etcd(kvd)
        if self.wants('put_strong_redis'):
            self.against_replicated_redis(kvd)
        if self.wants('put_eventual'):
            self.against_relaxed_redis(kvd)
        for name in () if self.quick else FLOORS:
            self.against_floor(kvd, name)
        self.unpipelined(kvd)
        self.stop(kvd)

    def against_etcd(self, kvd):
        etcd = self.start(servers.Etcd)
        self.compare('put_strong', kvd, etcd, 'etcd', 'put_strong', lambda ours, theirs: [
            target('CPU us a put', ours['cpu_us'], 56),
            target('times etcd per CPU', theirs['cpu_us'] / ours['cpu_us'], 4, at_least=True),
            target("times etcd's throughput", ours['ops'] / theirs['ops'], 3.5, at_least=True),
            target('p50 us', ours['p50_us'], 3000), target('p99 us', ours['p99_us'], 10000)])
        self.compare('get_strong', kvd, etcd, 'etcd', 'get_strong', lambda ours, theirs: [
            target('CPU us a get', ours['cpu_us'], 27),
            target('times etcd per CPU', theirs['cpu_us'] / ours['cpu_us'], 7, at_least=True)])
        self.compare('get_eventual', kvd, etcd, 'etcd serializable', 'get_eventual',
                     lambda ours, theirs: [target('CPU us a get', ours['cpu_us'], 17)])
        self.stop(etcd)

    def against_floor(self, kvd, name):
        operation, peer_name = FLOORS[name]
        one_client = name == 'put_floor' and self.wants('unpipelined_floor')
        if not (one_client or self.wants(name)):
            return
        floor = self.start(servers.QuorumFloor, operation=operation, records=self.plan.keys)
        self.compare(name, kvd, floor, peer_name, operation)
        if one_client:
            say('unpipelined_floor: one client, kvd and the floor in turn')
            ours, theirs = pair(self.plan, kvd, floor, operation, clients=1)
            self.emit(row('unpipelined_floor', peer_name, ours, theirs, ratio=ours['p50_us'] / theirs['p50_us'], ratio_of='p50'))
        self.stop(floor)

    def against_replicated_redis(self, kvd):
        redis = self.start(servers.Redis, replicas=2)
        self.compare('put_strong_redis', kvd, redis, 'redis 1+2 WAIT 1', 'put_strong', lambda ours, theirs: [
            target('times redis per CPU', theirs['cpu_us'] / ours['cpu_us'], 1, at_least=True)])
        self.stop(redis)

    def against_relaxed_redis(self, kvd):
        redis = self.start(servers.Redis, replicas=2, relaxed=True)
        self.compare('put_eventual', kvd, redis, 'redis 1+2 everysec', 'put_eventual',
                     lambda ours, theirs: [target('CPU us an eventual put without sync', ours['cpu_us'], 46)])
        self.stop(redis)

    def floor_against_redis(self):
        """How much of Redis' CPU is left for a protocol, once a put is passed on, stored in RocksDB and synced."""
        if not self.wants('floor_redis'):
            return
        floor = self.start(servers.QuorumFloor, operation='put_strong', records=self.plan.keys)
        redis = self.start(servers.Redis, replicas=2)
        self.growth('floor_redis', 'redis 1+2 WAIT 1', 'put_strong', floor, redis, None)
        self.stop(floor, redis)

    # ---- Point 4: one client ----

    def unpipelined(self, kvd):
        if not self.wants('unpipelined'):
            return
        say('unpipelined: one client, and the round trip and sync of this machine')
        probe = [self.tools.path('bench/compare/probe'), self.folder, '3']
        before, disturbed_before = program(probe)
        ours = alone(self.plan, kvd, 'put_strong', clients=1)
        after, disturbed_after = program(probe)
        trip, sync, majority = ((before[name] + after[name]) / 2
                                for name in ('round_trip_p50_us', 'sync_p50_us', 'majority_p50_us'))
        disturbed = disturbed_before or disturbed_after
        ratio = ours['p50_us'] / (trip + sync)
        self.emit(row('unpipelined', 'round trip + sync', ours, {'p50_us': trip + sync, 'disturbed': disturbed},
                      [target('times round trip + sync', ratio, 1.3)],
                      ratio=ratio, ratio_of='p50', round_trip_p50_us=trip, sync_p50_us=sync))
        self.emit(row('unpipelined_majority', 'three processes that only sync', ours,
                      {'p50_us': majority, 'disturbed': disturbed}, ratio=ours['p50_us'] / majority, ratio_of='p50'))

    # ---- Point 3: one node ----

    def one_node(self):
        names = ('one_node_put', 'one_node_get', 'one_node_get_16', 'echo', 'echo_16', 'one_node_rocksdb')
        if not self.wants(*names):
            return
        kvd = self.start(servers.Kvd, nodes=1)
        if self.wants('one_node_put', 'one_node_get', 'one_node_get_16'):
            redis = self.start(servers.Redis)
            for name, operation, depth, limit in (('one_node_put', 'put', 1, 24), ('one_node_get', 'get', 1, 15),
                                                  ('one_node_get_16', 'get', 16, 6)):
                self.compare(name, kvd, redis, 'redis', operation,
                             lambda ours, theirs, limit=limit: [target('CPU us', ours['cpu_us'], limit)], depth=depth)
            self.stop(redis)
        if self.wants('echo', 'echo_16'):
            echo = self.start(servers.Echo)
            self.compare('echo', kvd, echo, 'echo', 'get')
            self.compare('echo_16', kvd, echo, 'echo', 'get', depth=16)
            self.stop(echo)
        if self.wants('one_node_rocksdb'):
            say('one_node_rocksdb: kvd and the engine alone in turn, 32 puts a sync')
            side = Side(kvd)
            load = kvd.load('put', CLIENTS, 1, self.plan.keys, VALUE_SIZE, self.plan.seconds, self.plan.interval_ms)
            side.run(load, ())
            engine = rocks_alone(self.plan, self.tools, self.folder, VALUE_SIZE, 32, self.plan.keys)
            side.run(load, ())
            ours = side.summary()
            self.emit(row('one_node_rocksdb', 'rocksdb alone, batches of 32', ours, engine))
        self.stop(kvd)

    def redis_port(self):
        """One node, where the protocol is the largest share of a request."""
        peers = [(ending, kind) for ending, kind in (('', servers.Kvd), ('_redis', servers.Redis), ('_kvrocks', servers.Kvrocks))
                 if self.wants(*(name + ending for name in REDIS_PORT))]
        if ('_kvrocks', servers.Kvrocks) in peers and not shutil.which('kvrocks'):
            say('the rows of Kvrocks are left out: it is not in PATH')
            peers.pop()
        if not peers:
            return
        port = self.start(servers.KvdRedisPort, nodes=1)
        for ending, kind in peers:
            peer = self.start(kind) if ending else self.start(kind, nodes=1)
            for name, (operation, depth) in REDIS_PORT.items():
                if ending:
                    self.compare(name + ending, port, peer, kind.name, operation, depth=depth)
                else:
                    self.growth(name, 'native port', operation, port, peer, 1.2, depth=depth)
            self.stop(peer)
        self.stop(port)

    # ---- Point 5: cost growth ----

    def growth(self, name, peer_name, operation, kvd, peer, limit, **load):
        """How much dearer an operation is with more of something: the first has more, its peer is the same with less."""
        if not self.wants(name):
            return
        if operation.startswith('get'):
            let_rest(self.plan, kvd, peer)
        say(f'{name}: in turn with {peer_name}')
        more, less = pair(self.plan, kvd, peer, operation, **load)
        ratio = more['cpu_us'] / less['cpu_us']
        targets = [target('times the CPU of the smaller', ratio, limit)] if limit else []
        self.emit(row(name, peer_name, more, less, targets, ratio=ratio, ratio_of='cost', keys=load.get('keys', self.plan.keys)))

    def more_keys(self):
        if not self.wants('ten_times_the_keys_put', 'ten_times_the_keys_get'):
            return
        few, many = self.plan.keys, 10 * self.plan.keys
        less, more = self.start(servers.Kvd, keys=few), self.start(servers.Kvd, keys=many)
        for name, operation in (('ten_times_the_keys_put', 'put_strong'), ('ten_times_the_keys_get', 'get_strong')):
            self.growth(name, f'kvd with {few} keys', operation, more, less, 1.25, keys=many, peer_keys=few)
        self.stop(less, more)

    def sizing_a_cluster(self) -> None:
        sizing.run(self, row)

    def cold_data(self):
        cold.one_node(self)

    def more_nodes(self):
        for name, operation in (('nine_nodes_floor', 'put_strong'), ('nine_nodes_get_floor', 'get_strong')):
            if not self.wants(name):
                continue
            less, more = (self.start(servers.QuorumFloor, operation=operation, records=self.plan.keys, nodes=nodes) for nodes in (3, 9))
            self.growth(name, 'the floor with 3 processes', operation, more, less, None)
            self.stop(less, more)
        operations = {'nine_nodes_mixed': 'mixed', 'nine_nodes_put': 'put_strong', 'nine_nodes_get': 'get_strong'}
        if not self.wants(*operations):
            return
        keys = self.plan.keys // 10
        less, more = self.start(servers.Kvd, keys=keys), self.start(servers.Kvd, keys=keys, nodes=9)
        for name, operation in operations.items():
            self.growth(name, 'kvd with 3 nodes', operation, more, less, 1.1, clients=3 * CLIENTS, peer_clients=CLIENTS, keys=keys)
        self.stop(less, more)

    def anti_entropy(self):
        """Comparing all replicas every ten seconds, six times as often as by default, beside never. Trees are kept up by both."""
        if not self.wants('anti_entropy'):
            return
        never, often = self.start(servers.Kvd, KVD_TEST_COMPARE_INTERVAL='60m'), self.start(servers.Kvd, KVD_TEST_COMPARE_INTERVAL='10s')
        say('anti_entropy: kvd that compares and kvd that does not in turn')
        ours, theirs = pair(self.plan, often, never, 'put_strong')
        ratio = ours['ops'] / theirs['ops']
        self.emit(row('anti_entropy', 'kvd that never compares', ours, theirs, [
            target('times its throughput', ratio, 0.9, at_least=True),
            target('times its CPU', ours['cpu_us'] / theirs['cpu_us'], 1.1)], ratio=ratio, ratio_of='throughput'))
        self.stop(never, often)

    def encryption(self):
        """One node, where storing is the largest share of a put, with and without encryption at rest."""
        if not self.wants('encryption'):
            return
        key_file = os.path.join(os.path.abspath(self.folder), 'encryption.key')
        with open(os.open(key_file, os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
            file.write(os.urandom(32).hex())
        plain = self.start(servers.Kvd, nodes=1)
        encrypted = self.start(servers.Kvd, nodes=1, KVD_STORAGE_ENCRYPTION_KEY_FILE=key_file)
        self.growth('encryption', 'no encryption', 'put', encrypted, plain, 1.1)
        self.stop(plain, encrypted)

    def access(self):
        """One node, with users enabled and without. Pipelined gets are the cheapest requests, so the check weighs most."""
        if not self.wants('access_get_16', 'access_put'):
            return
        anonymous, users = self.start(servers.Kvd, nodes=1), self.start(servers.KvdWithUsers, nodes=1)
        self.growth('access_get_16', 'users disabled', 'get', users, anonymous, 1.03, depth=16)
        self.growth('access_put', 'users disabled', 'put', users, anonymous, 1.03)
        self.stop(anonymous, users)

    def noisy_tenant(self):
        if not self.wants('noisy_tenant'):
            return
        kvd = self.start(servers.Kvd)
        say('noisy_tenant: one tenant alone and beside another at ten times its limit, in turn')
        beside, quiet, noisy = tenants.measure(self.plan, kvd, CLIENTS, VALUE_SIZE)
        ratio = beside['ops'] / quiet['ops']
        self.emit(row('noisy_tenant', 'without that tenant', beside, quiet, [
            target('times its throughput alone', ratio, 0.8, at_least=True),
            target('offered, times the limit', noisy['offered'], 9, at_least=True),
            target('served, off the limit by', abs(noisy['served'] - 1), 0.2)], ratio=ratio, ratio_of='throughput'))
        self.stop(kvd)

    def hot_counter(self):
        """All clients increment one key, in turn with strong puts over many keys on the same cluster."""
        if not self.wants('hot_counter'):
            return
        keys = min(self.plan.keys, 100000)
        kvd = self.start(servers.Kvd, keys=keys)
        say('hot_counter: increments of one key and strong puts in turn')
        sides, loads = (Side(kvd), Side(kvd)), (('incr', 1), ('put_strong', keys))
        for index in (0, 1, 1, 0) * min(self.plan.turns, 3):
            operation, count = loads[index]
            load = kvd.load(operation, CLIENTS, 1, count, VALUE_SIZE, self.plan.turn_seconds, self.plan.interval_ms)
            sides[index].run(load, ())
        ours, puts = (side.summary() for side in sides)
        ratio = ours['ops'] / puts['ops']
        goal = target('times the rate of strong puts', ratio, 0.8, at_least=True)
        self.emit(row('hot_counter', f'strong put, {keys:,} keys', ours, puts, [goal], ratio=ratio,
                      ratio_of='throughput'))
        self.stop(kvd)

    def moving(self):
        """How long requests take that are due while a fourth node joins, beside before."""
        if not self.wants('moving'):
            return
        size, rate = 1024, 500
        kvd = self.start(servers.Kvd, size=size)

        def ask(seconds):
            got, _ = slices.take(kvd, kvd.bench('get@strong=7,put@strong=3', '--clients', 16, '--threads', 1, '--inflight', 16, '--keys',
                                                self.plan.keys, '--size', size, '--duration', f'{seconds}s', '--rate', rate, '--interval', '1s',
                                                '-o', 'jsonl'))
            for one in got:
                one.foreign = 0  # the fourth node's work is what is to be seen
            return got
        say(f'moving: {rate} requests a second, before a node joins and while it does')
        # The quietest of several: whatever disturbs the time before would make the join look harmless.
        before = min((slices.summary(ask(10)) for _ in range(6 if self.plan.seconds > 3 else 1)), key=lambda run: run['p99_us'])
        joining, got = kvd.join(), []
        try:
            while not got or (joining.poll() is None and time.monotonic() < self.plan.deadline):
                got += ask(5)
            code = joining.wait(600)
        finally:
            if joining.poll() is None:
                joining.kill()
        if code != 0:
            raise RuntimeError(f'kvctl dev add ended with {code}')
        during = slices.summary(got)
        ratio = during['p99_us'] / before['p99_us']
        self.emit(row('moving', 'the same before', during, before, [target('times the p99 of before', ratio, 3)], ratio=ratio,
                      ratio_of='p99', seconds=len(got)))
        self.stop(kvd)

    def transfers(self):
        """Catch-up after an outage and a node that joins, compared with kvctl load. Each row has a share of the keys that takes about a minute."""
        for name, size, share, measure, least in (
                ('catch_up', VALUE_SIZE, 0.5, lambda cluster: transfer.catch_up(cluster, loaded=False), 1),
                ('catch_up_loaded', VALUE_SIZE, 0.15, lambda cluster: transfer.catch_up(cluster, loaded=True), None),
                ('join', VALUE_SIZE, 1, transfer.join, 2), ('join_1k', 1024, 0.5, transfer.join, 2)):
            if not self.wants(name):
                continue
            keys = int(share * self.plan.keys)
            say(f'{name}: {keys} keys of {size} bytes')
            kvd = servers.Kvd(self.tools, self.folder, **transfer.SMALL_CACHES)
            self.up.append(kvd)
            found = measure(transfer.Cluster(kvd, keys, size))
            ratio = found['keys_per_second'] / found['load_per_second']
            goal = (target('times the keys/s of kvctl load', ratio, least, at_least=True) if least else
                    target('times the p99 of before', found['p99_us'] / found['p99_before_us'], 3))
            self.emit(row(name, 'kvctl load', {'ops': found['keys_per_second'], 'p99_us': found.get('p99_us') or None, 'count': keys},
                          {'ops': found['load_per_second'], 'p99_us': found.get('p99_before_us')}, [goal], ratio=ratio,
                          ratio_of='throughput', seconds=found['seconds']))
            self.stop(kvd)

    def large_values(self):
        """Per node: three nodes write each value three times, to the same disk."""
        size, keys = 64 << 10, min(self.plan.keys, 2000)
        for name, nodes in (('large_values', 1), ('large_values_3', 3)):
            if not self.wants(name):
                continue
            kvd = self.start(servers.Kvd, keys=keys, size=size, nodes=nodes)
            say(f'{name}: kvd and the engine alone in turn, values of 64 KiB')
            side = Side(kvd)
            load = kvd.load('put', 16, 1, keys, size, self.plan.seconds, self.plan.interval_ms)
            side.run(load, ())
            engine = rocks_alone(self.plan, self.tools, self.folder, size, 8, keys)
            side.run(load, ())
            ours = side.summary()
            ratio = ours['ops'] * nodes / engine['ops']
            self.emit(row(name, 'rocksdb alone, batches of 8', ours, engine,
                          [target('share of what the engine alone writes', ratio, 0.6, at_least=True)], ratio=ratio,
                          ratio_of='bytes written', keys=keys))
            self.stop(kvd)

    # ---- Point 6: latency under load ----

    def open_loop(self):
        if not self.wants('open_loop'):
            return
        size = 1024
        kvd = self.start(servers.Kvd, size=size)
        capacity = alone(self.plan, kvd, 'mixed', size=size)['ops']
        rate, seconds = max(1, int(0.7 * capacity)), max(60, self.plan.seconds) if self.plan.seconds > 3 else 5
        say(f'open_loop: {rate} requests a second are due, for {seconds} s')
        before = kvd.tables()
        with machine.SyncWatch(self.folder) as disk:
            got, whole = slices.take(kvd, kvd.bench(kvd.MIXES['mixed'], '--clients', CLIENTS, '--threads', 1, '--inflight', 64, '--keys',
                                                    self.plan.keys, '--size', size, '--duration', f'{seconds}s', '--rate', rate,
                                                    '--interval', '1s', '-o', 'jsonl'))
        ours = slices.summary(got)
        longest = max(one.max_us for one in got)
        self.emit(row('open_loop', None, ours, None, [
            target('p99.9 in times of p50', ours['p999_us'] / ours['p50_us'], 20),
            target('longest stall, us', longest, 250000),
            target('files compacted meanwhile', sum(len(old - new) for old, new in zip(before, kvd.tables())), 1, at_least=True)],
            rate=rate, unsent=whole['unsent'], longest_us=longest, longest_sync_us=disk.longest_us))
        self.stop(kvd)

    # ---- Point 7: memory ----

    def memory(self):
        if not self.wants('memory_idle', 'memory_connections'):
            return
        kvd = self.start(servers.Kvd, keys=1, nodes=1)
        idle = machine.resident_bytes(kvd.pids()[0]) / (1 << 20)
        self.emit(row('memory_idle', None, None, None, [target('MiB resident', idle, 64)]))
        if self.wants('memory_connections'):
            clients, most, connections = 10000, 0, 0
            say(f'memory_connections: {clients} clients')
            # Two processes: a client takes two files, of which a process may have 20,000 on many machines.
            loads = [subprocess.Popen(kvd.bench('get@strong=1', '--clients', clients // 2, '--threads', 1, '--inflight', 1, '--keys', 1,
                                                '--rate', 500, '--duration', '25s', '-o', 'json'),
                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True) for _ in range(2)]
            while any(load.poll() is None for load in loads):
                most = max(most, machine.resident_bytes(kvd.pids()[0]) / (1 << 20))
                connections = max(connections, kvd.counters().get('connections', 0))
                time.sleep(0.3)
            self.emit(row('memory_connections', None, None, None, [
                target(f'MiB more at {clients} connections', most - idle, 256),
                target('connections', connections, clients, at_least=True)]))
        self.stop(kvd)

    def overloaded(self):
        overload.run(self, row, target)

    def transactions(self):
        txns.run(self, pair, row, target)

    def port_of_three_nodes(self):
        port_cluster.run(self, pair, row, target)

    def scripts_and_collections(self):
        commands.run(self, pair, row, target)

    def pipelines_in_order(self):
        pipelines.run(self, pair, row, target)

    def collections_of_any_size(self):
        large_collections.Collections(self, pair, row, target).run()

    def beyond_the_caches(self):
        huge_collection.run(self, row, target)

    def job_queues(self):
        queues.Queues(self, pair, row, target).run()

    def through_libraries(self) -> None:
        applications.run(self, row)

    def growing(self) -> None:
        growth.run(self, row, target)

    def across_regions(self):
        regions.run(self, row, target)

    def ordered_scans(self):
        scans.run(self, pair, row, target)

    def archives(self):
        archives.run(self, row, target)
        archive_cost.run(self, pair, row, target)

    def held_writes(self):
        held.run(self, pair, row, target)

    def watched(self):
        watches.run(self, pair, row, target)

    def run(self, quick):
        """All rows, or the main ones. A group that fails is left out; False then."""
        self.quick = quick
        groups = [self.three_nodes, self.one_node]
        if not quick:
            groups += [self.sizing_a_cluster, self.redis_port, self.port_of_three_nodes, self.pipelines_in_order, self.scripts_and_collections, self.collections_of_any_size, self.job_queues, self.through_libraries, self.growing, self.floor_against_redis, self.memory, self.large_values, self.open_loop, self.overloaded, self.anti_entropy, self.encryption, self.noisy_tenant, self.access, self.hot_counter, self.ordered_scans, self.transactions, self.across_regions, self.watched, self.archives, self.held_writes, self.moving, self.transfers, self.more_nodes, self.more_keys, self.cold_data, self.beyond_the_caches]
        good = True
        for group in groups:
            try:
                group()
            except (RuntimeError, OSError, subprocess.SubprocessError) as error:
                say(f'{group.__name__} failed: {error}')
                good = False
                self.stop()
        return good
