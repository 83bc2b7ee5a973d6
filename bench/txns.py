# SPDX-License-Identifier: Apache-2.0
"""The rows of transactions: two puts compared with a strong put and with etcd, MSET, bytes sent, hot accounts."""

import copy
import json
import subprocess
from typing import Any

import machine
import servers
import slices
import txns_distant
import txns_large

KEYS_DIVISOR = 20  # a row has this share of the plan's keys, so that it takes about half a minute
CLIENTS, ACCOUNTS = 64, 8
MSET_KEYS, VALUE_SIZE = 10, 100
COUNTED_SIZE = 16 << 10  # of the values whose bytes are counted, so that headers weigh little


class KvdTxns(servers.Kvd):
    """Its load is transactions on two keys of a bucket with strong writes."""

    def __init__(self, tools: Any, folder: str, **variables: Any):
        super().__init__(tools, folder, **variables)
        self.kvctl('bucket', 'create', 'measured', '--strong-writes')
        buckets = json.loads(self.kvctl('bucket', 'ls', '-o', 'json'))
        self.bucket = next(bucket['number'] for bucket in buckets if bucket.get('name') == 'measured')

    def kvctl(self, *words: str) -> str:
        return str(self.run([self.tools.path('cli/kvctl'), *words, '-e', self.addresses]))

    def bench(self, mix: str, *options: Any) -> list[str]:
        return list(super().bench(mix, '--bucket', 'measured', *options))

    def load(self, operation: str, clients: int, depth: int, keys: int, size: int, seconds: int,
             interval_ms: int) -> list[str]:
        return [self.tools.path('bench/compare/txns'), self.addresses,
                *map(str, (self.bucket, clients, keys, size, seconds, interval_ms))]


class EtcdTxns(servers.Etcd):
    """The same at etcd's leader."""

    def load(self, operation: str, clients: int, depth: int, keys: int, size: int, seconds: int,
             interval_ms: int) -> list[str]:
        *command, address = super().load('put', clients, depth, keys - 1, size, seconds, interval_ms)
        return [*command, '--txn', '2', address]


class KvdManyKeys(servers.KvdRedisPort):
    """Its load is MSET or MGET."""

    def peerload(self, protocol: str, verb: str, addresses: list[str], *options: Any) -> list[str]:
        return list(super().peerload(protocol, verb, addresses, *options, '--txn', MSET_KEYS))


def earlier(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """Compares with the release that --old-kvd names."""
    keys = max(bench.plan.keys // MSET_KEYS, MSET_KEYS)
    for name, kind, operation in (('old_mget', KvdManyKeys, 'get'), ('old_mset', KvdManyKeys, 'put'),
                                  ('old_txn', KvdTxns, 'txn')):
        if not bench.wants(name) or not bench.tools.old_kvd:
            continue
        new, old = bench.start(kind, keys=keys), bench.start(kind, keys=keys, KVD=bench.tools.old_kvd)
        ours, theirs = pair(bench.plan, new, old, operation, keys=keys)
        ratio = ours['cpu_us'] / theirs['cpu_us']
        bench.emit(row(name, 'the earlier kvd', ours, theirs, [target('times the CPU', ratio, 0.8)], ratio=ratio,
                       ratio_of='cost', keys=keys, short=True))
        bench.stop()


def uncontended(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """The baseline is the strong put of an ordinary bucket, which is the cheaper one: it needs no ballot."""
    if not bench.wants('txn_cpu', 'txn_latency', 'txn_etcd', 'txn_etcd_latency'):
        return
    keys = max(bench.plan.keys // KEYS_DIVISOR, 2)
    kvd = bench.start(KvdTxns, keys=keys)
    if bench.wants('txn_cpu', 'txn_latency'):
        puts = bench.start(servers.Kvd, keys=keys)
        for name, clients, field, limit in ('txn_cpu', CLIENTS, 'cpu_us', 3.5), ('txn_latency', 1, 'p50_us', 3):
            if not bench.wants(name):
                continue
            ours, put = pair(bench.plan, kvd, puts, 'put_strong', clients=clients, keys=keys)
            ratio, what = ours[field] / put[field], 'CPU' if clients > 1 else 'p50'
            targets = [target(f'times the {what} of a strong put', ratio, limit)]
            bench.emit(row(name, 'strong put', ours, put, targets,
                           ratio=ratio, ratio_of='cost' if clients > 1 else 'p50', keys=keys, short=True))
        bench.stop(puts)
    if bench.wants('txn_etcd', 'txn_etcd_latency'):
        etcd = bench.start(EtcdTxns, keys=keys)
        if bench.wants('txn_etcd'):
            ours, theirs = pair(bench.plan, kvd, etcd, 'txn', keys=keys)
            bench.emit(row('txn_etcd', 'etcd', ours, theirs, keys=keys, short=True))
        if bench.wants('txn_etcd_latency'):
            ours, theirs = pair(bench.plan, kvd, etcd, 'txn', clients=1, keys=keys)
            ratio = ours['p50_us'] / theirs['p50_us']
            bench.emit(row('txn_etcd_latency', 'etcd', ours, theirs, [target("times etcd's p50", ratio, 1.1)],
                           ratio=ratio, ratio_of='p50', keys=keys, short=True))
    bench.stop()


def mset(bench: Any, row: Any, target: Any) -> None:
    """MSET and SET in turn at one node's Redis port. The keys are many, so that MSETs seldom meet."""
    if not bench.wants('txn_mset'):
        return
    plan = bench.plan
    keys = max(plan.keys // MSET_KEYS, MSET_KEYS)
    kvd = bench.start(servers.KvdRedisPort, keys=keys)
    *command, address = kvd.load('put', CLIENTS, 1, keys, VALUE_SIZE, plan.turn_seconds, plan.interval_ms)
    turns: list[list[Any]] = [[], []]
    for index in (0, 1, 1, 0) * plan.turns:
        turns[index] += slices.take(kvd, [*command, '--txn', str((MSET_KEYS, 0)[index]), address])[0]
    ours, sets = (slices.summary(taken) for taken in turns)
    ratio = ours['cpu_us'] / sets['cpu_us']
    bench.emit(row('txn_mset', 'SET', ours, sets, [target('times the CPU of a SET', ratio, 6)], ratio=ratio,
                   ratio_of='cost', keys=keys, short=True))
    bench.stop()


def sent(bench: Any, row: Any, target: Any) -> None:
    """Counts all that nodes send. Their replies to the client hold no values, and add about one percent."""
    if not bench.wants('txn_bytes'):
        return
    plan, keys, copies = bench.plan, 1000, []
    for kind, values in (KvdTxns, 2), (servers.Kvd, 1):
        kvd = bench.start(kind, keys=keys, size=COUNTED_SIZE)
        before = kvd.counters()['bytes_sent']
        load = kvd.load('put_strong', 1, 1, keys, COUNTED_SIZE, plan.turn_seconds, plan.interval_ms)
        count = servers.answered(kvd.run(load))
        copies.append((kvd.counters()['bytes_sent'] - before) / (count * values * COUNTED_SIZE))
        bench.stop()
    ours, put = copies
    goal = target('bytes sent for each byte of a value', ours, 2.2)  # two other replicas, and headers
    bench.emit(row('txn_bytes', 'strong put', None, None, [goal], ratio=ours / put, ratio_of='bytes sent',
                   kvd_copies=ours, peer_copies=put, keys=keys, short=True))


def contended(bench: Any, row: Any, target: Any) -> None:
    if not bench.wants('txn_contended'):
        return
    kvd = bench.start(KvdTxns, keys=1)
    accounts = [f'bench/{number:010}' for number in range(ACCOUNTS)]
    zeros = json.dumps([{'op': 'put', 'key': key, 'value': '0'} for key in accounts])
    kvd.kvctl('txn', zeros, '--bucket', 'measured')
    meter = machine.CpuMeter(kvd.pids())
    before_us = meter.read_us()
    told = subprocess.run(kvd.load('transfer', CLIENTS, 1, ACCOUNTS, 0, bench.plan.seconds, bench.plan.interval_ms),
                          stdout=subprocess.PIPE, timeout=120, check=False).stdout
    cpu_us, whole = meter.read_us() - before_us, json.loads(told.splitlines()[-1])
    commits = whole['operations'][0]
    read = json.dumps([{'op': 'get', 'key': key} for key in accounts])
    results = json.loads(kvd.kvctl('txn', read, '--bucket', 'measured', '-o', 'json'))['results']
    if commits['count'] == 0 or sum(int(result['value']) for result in results) != 0:
        raise RuntimeError('no transfer was committed, or the accounts do not add up')
    figures = {'cpu_us': cpu_us / commits['count'], 'ops': commits['count'] / whole['seconds'],
               'max_us': commits['max_us'], 'count': commits['count'], 'errors': whole['statuses']['BAD'],
               **{f'p{name}_us': slices.quantile(commits['histogram'], share)
                  for name, share in (('50', 0.5), ('99', 0.99), ('999', 0.999))}}
    bench.emit(row('txn_contended', None, figures, None, [
        target('commits of the slowest client', whole['fewest'], 1, at_least=True),
        target('failed transfers', whole['statuses']['BAD'], 0)], most=whole['most'], keys=ACCOUNTS, short=True))
    bench.stop()


def run(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """All rows of this file. PAIR, ROW and TARGET are the functions of rows.py."""
    plan = bench.plan
    short = bench.plan = copy.copy(plan)
    short.turn_seconds, short.turns = min(plan.turn_seconds, 2), min(plan.turns, 2)
    short.puts, short.rest_seconds = 0, 1
    try:
        uncontended(bench, pair, row, target)
        earlier(bench, pair, row, target)
        mset(bench, row, target)
        sent(bench, row, target)
        contended(bench, row, target)
        txns_distant.run(bench, row, target)
        txns_large.run(bench, row, target)
    finally:
        bench.plan = plan
