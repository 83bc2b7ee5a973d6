# SPDX-License-Identifier: Apache-2.0
"""Requests that have one line each: a transaction and a scan beside etcd's, nine nodes, and encryption at rest."""

import json
import os
from typing import Any

import servers
from harness import CLIENTS, VALUE_SIZE, Bench, Load, Result
from sides import let_rest

KEYS, TXN_KEYS, SCAN_KEYS = 100000, 50000, 200000
PAGE_KEYS = 100
WARM_UP_SECONDS = 20  # of reading pages, in which the nodes merge the level 0 that the preload has left


def at_etcd(bench: Bench, etcd: Any, operation: str, keys: int, clients: int, *options: object) -> Load:
    plain = bench.load(etcd, operation, keys, clients)
    return Load(etcd, lambda: servers.with_options(plain.argv(), *options))


def transactions(bench: Bench) -> dict[str, Any]:
    plan, keys = bench.plan, bench.plan.scaled(TXN_KEYS)
    kvd, etcd = bench.start(servers.Kvd), bench.start(servers.Etcd, keys)

    kvd.kvctl('bucket', 'create', 'measured', '--strong-writes')
    kvd.preload(keys, VALUE_SIZE, '--bucket', 'measured')
    buckets = json.loads(kvd.kvctl('bucket', 'ls', '-o', 'json'))
    number = next(bucket['number'] for bucket in buckets if bucket.get('name') == 'measured')

    argv = [bench.tools.path('bench/compare/txns'), kvd.addresses,
            *map(str, (number, CLIENTS, keys, VALUE_SIZE, plan.turn_seconds, plan.interval_ms))]
    peer = at_etcd(bench, etcd, 'put', keys - 1, CLIENTS, '--txn', 2)
    return {'keys': keys, **bench.compare(kvd=Load(kvd, lambda: argv), peer=peer)}


def scans(bench: Bench) -> dict[str, Any]:
    plan, keys = bench.plan, bench.plan.scaled(SCAN_KEYS)
    kvd, etcd = bench.start(servers.Kvd, keys), bench.start(servers.Etcd, keys)

    def pages(seconds: int) -> list[str]:
        return [bench.tools.path('bench/compare/pages'), kvd.addresses,
                *map(str, (keys, PAGE_KEYS, seconds, plan.interval_ms))]

    kvd.run(pages(plan.scaled(WARM_UP_SECONDS)))
    peer = at_etcd(bench, etcd, 'get', keys - PAGE_KEYS + 1, 1, '--page', PAGE_KEYS)
    return {'keys': keys, **bench.compare(kvd=Load(kvd, lambda: pages(plan.turn_seconds)), peer=peer)}


def nine_nodes(bench: Bench) -> dict[str, Any]:
    keys = bench.plan.scaled(KEYS)
    three, nine = bench.start(servers.Kvd, keys), bench.start(servers.Kvd, keys, nodes=9)
    let_rest(bench.plan.reclaim_seconds, three, nine)

    return {'keys': keys, **bench.compare(kvd=bench.load(nine, 'mixed', keys, 3 * CLIENTS),
                                          peer=bench.load(three, 'mixed', keys))}


def measure(bench: Bench) -> Result:
    rows = {}
    for one in transactions, scans, nine_nodes:
        rows[one.__name__] = one(bench)
        bench.stop()
    return Result(rows)


def encryption(bench: Bench) -> Result:
    """On one node, where storing is the largest share of a put."""
    keys, key_file = bench.plan.scaled(KEYS), os.path.join(bench.folder, 'encryption.key')
    servers.write_key(key_file)

    plain = bench.start(servers.Kvd, keys, nodes=1)
    encrypted = bench.start(servers.Kvd, keys, nodes=1, KVD_STORAGE_ENCRYPTION_KEY_FILE=key_file)
    return Result(bench.compare(encrypted=bench.load(encrypted, 'put', keys), plain=bench.load(plain, 'put', keys)))
