# SPDX-License-Identifier: Apache-2.0
"""The rows of acks=any: its cost in a healthy cluster, and how fast held writes land."""

import copy
import json
import time
from typing import Any

import servers
import txns

KEYS = 100000  # of the rows of a healthy cluster
VALUE_SIZE = 100
PATIENCE_SECONDS = 3000


class Bucket(txns.KvdTxns):
    """Its load is puts with FLAGS. The bucket "measured" has strong writes, and allows acks=any."""

    flags: tuple[str, ...] = ()

    def __init__(self, tools: Any, folder: str, **variables: Any):
        super().__init__(tools, folder, **variables)
        self.kvctl('bucket', 'set', 'measured', '--acks', 'any')

    def using(self, *flags: str) -> 'Bucket':
        side = copy.copy(self)
        side.flags = flags
        return side

    def load(self, operation: str, clients: int, depth: int, keys: int, size: int, seconds: int,
             interval_ms: int) -> list[str]:
        return self.bench('put=1', '--clients', clients, '--threads', 1, '--inflight', depth, '--keys', keys,
                          '--size', size, '--duration', f'{seconds}s', '--interval', f'{interval_ms}ms',
                          '-o', 'jsonl', *self.flags)

    def dev(self, verb: str, *nodes: str) -> None:
        for node in nodes:
            self.run([self.tools.path('cli/kvctl'), 'dev', verb, node, '--dir', self.dir])

    def fill(self, prefix: str, keys: int, *flags: str) -> float:
        """Puts KEYS new keys, and returns how many that were a second."""
        path = f'{self.dir}/rows.tsv'
        with open(path, 'w', encoding='ascii') as file:
            file.writelines(f'{prefix}/{i:010}\t{i:0{VALUE_SIZE}}\n' for i in range(keys))
        began = time.monotonic()
        self.kvctl('load', path, '--bucket', 'measured', '--timeout', '30s', *flags)
        return keys / (time.monotonic() - began)

    def held(self) -> int:
        """The writes that n1 holds."""
        counters = self.run([self.tools.path('bench/compare/counters'), self.addresses.split(',')[0]])
        return int(json.loads(counters)['held_writes'])


def landing(kvd: Bucket, keys: int) -> tuple[float, float]:
    """Held writes that land in a second after a restart of their node, and strong puts in a second."""
    strong = kvd.fill('sure', keys, '-c', 'strong')
    kvd.dev('kill', 'n2', 'n3')
    kvd.fill('held', keys, '--acks', 'any')
    kvd.dev('kill', 'n1')
    kvd.dev('start', 'n1')
    servers.wait_for('every held write after the restart', lambda: kvd.held() == keys)
    kvd.dev('kill', 'n1')
    kvd.dev('start', 'n2', 'n3', 'n1')
    began = time.monotonic()
    servers.wait_for('the count', kvd.held)
    servers.wait_for('the landing', lambda: kvd.held() == 0, PATIENCE_SECONDS)
    seconds = time.monotonic() - began
    landed = kvd.kvctl('scan', 'held/', '--bucket', 'measured', '-c', 'strong', '--keys-only', '-o', 'raw',
                       '--limit', str(keys), '--timeout', '30s').count('\n')
    if landed != keys:
        raise RuntimeError(f'{landed} of {keys} held writes have landed')
    return keys / seconds, strong


def run(bench: Any, pair: Any, row: Any, target: Any) -> None:
    """All rows of this file. PAIR, ROW and TARGET are the functions of rows.py."""
    keys = min(bench.plan.keys, KEYS)
    for name, bucket, plain in ('any_put', '0', ('--acks', '1')), ('any_put_ballot', 'measured', ('-c', 'strong')):
        if not bench.wants(name):
            continue
        sides = [bench.start(Bucket, keys=keys).using('--bucket', bucket, *flags)
                 for flags in (('--acks', 'any'), plain)]
        ours, without = pair(bench.plan, *sides, 'put', keys=keys)
        ratio = ours['cpu_us'] / without['cpu_us']
        bench.emit(row(name, ' '.join(plain), ours, without, [target('times the CPU', ratio, 1.1)],
                       ratio=ratio, ratio_of='cost', keys=keys))
        bench.stop()
    if bench.wants('any_landing'):
        landed, strong = landing(bench.start(Bucket, keys=1), bench.plan.keys)
        goal = target('of the rate of strong puts', landed / strong, 0.5, at_least=True)
        bench.emit(row('any_landing', 'strong puts', {'ops': landed}, {'ops': strong}, [goal],
                       ratio=landed / strong, ratio_of='throughput', keys=bench.plan.keys))
        bench.stop()
