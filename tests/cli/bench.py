# SPDX-License-Identifier: Apache-2.0
"""scripts/bench on kvd alone, as small as it can be, what it makes of a disturbed machine, and its client that retries.

usage: bench.py BENCH BUILD
"""

import asyncio
import json
import os
import subprocess
import sys
import tempfile
import time
import types

from helpers.cluster import equal, run_tests


def a_row_says_what_an_operation_costs(folder, build):
    with tempfile.TemporaryDirectory(prefix='bench-test-') as data:
        done = subprocess.run([sys.executable, '-B', os.path.join(folder, 'run.py'), build, '--brief', '--json', '--only',
                               'encryption', '--dir', data],
                              stdout=subprocess.PIPE, timeout=120, check=True)
        equal(os.listdir(data), [])
    rows = json.loads(done.stdout)['rows']
    equal(list(rows), ['encrypted', 'plain'])
    for side, figures in rows.items():
        equal((side, [name for name in ('cpu_us', 'ops', 'p50_us', 'p99_us') if figures[name] <= 0]), (side, []))


def what_other_processes_use_is_seen(*_):
    import machine
    ending = subprocess.Popen([sys.executable, '-c', 'import time\nwhile time.process_time() < 1: pass'])
    os.waitid(os.P_PID, ending.pid, os.WEXITED | os.WNOWAIT)
    begin = time.monotonic()
    others = machine.Others([])
    ending.wait()  # its second leaves the total, and must not hide the next process
    spinning = subprocess.Popen([sys.executable, '-c', 'while True: pass'])
    try:
        mine = machine.CpuMeter([spinning.pid])
        while mine.read_us() < 200000:  # it has used a fifth of a second of a core
            equal(time.monotonic() < begin + 60, True)
        foreign, _ = others.shares()
        least = 0.15 / (time.monotonic() - begin) / machine.CORES
        equal(foreign > least, True)
    finally:
        spinning.kill()
        spinning.wait()


def a_slice(count, cpu_us, foreign, background_us=0):
    import slices
    line = {'seconds': 1, 'statuses': {'OK': count}, 'operations': [{'count': count, 'histogram': [[100, count]]}]}
    return slices.Slice(line, cpu_us, foreign, 0.0, background_us)


def disturbed_slices_are_left_out_and_counted(*_):
    import slices
    got = slices.summary([a_slice(100, 1000, 0), a_slice(100, 3000, 0.5), a_slice(100, 1200, 0.01)])
    equal((got['cpu_us'], got['slices_kept'], got['slices_thrown'], got['disturbed']), (11, 2, 1, False))
    got = slices.summary([a_slice(100, 1000, 0.5), a_slice(100, 3000, 0.5)])
    equal((got['cpu_us'], got['slices_kept'], got['slices_thrown'], got['disturbed']), (20, 0, 2, True))


def a_compaction_counts_though_its_slice_is_thrown_away(*_):
    import sides
    side = sides.Side(types.SimpleNamespace(pids=list))
    side.slices, side.count = [a_slice(100, 1100, 0, 100), a_slice(100, 1800, 0.5, 800), a_slice(100, 1000, 0)], 300
    side.background = types.SimpleNamespace(read_us=lambda: 1200)  # 300 of them in the other side's turn
    got = side.summary()
    equal((got['cpu_us'], got['background_us']), (14, 4))


def a_client_leaves_a_silent_server_and_sends_again(*_):
    import disruption_load
    seen = []

    async def serve(name, reader, writer):
        while line := await reader.readline():
            seen.append((name, line))
            if name == 'healthy':
                writer.write(b'ok\n')

    def ask(line):
        async def send(link):
            link[1].write(line)
            return await link[0].readline() == b'ok\n'
        return send

    async def run():
        servers = [await asyncio.start_server(lambda *link, name=name: serve(name, *link), '127.0.0.1', 0)
                   for name in ('silent', 'healthy')]
        client = disruption_load.Client(['%s:%d' % server.sockets[0].getsockname() for server in servers], 0)
        together = await asyncio.gather(*(client.send(ask(line), time.monotonic()) for line in (b'a\n', b'b\n')))
        return [*together, await client.send(ask(b'c\n'), time.monotonic())]

    equal(asyncio.run(run()), [True] * 3)
    equal(sorted(seen), [('healthy', b'a\n'), ('healthy', b'b\n'), ('healthy', b'c\n'), ('silent', b'a\n'), ('silent', b'b\n')])


def a_client_takes_a_reply_that_comes_after_its_retry(*_):
    import disruption_load

    async def run():
        retried, tries = asyncio.Event(), []

        async def try_at(index, _):
            tries.append(index)
            if len(tries) == 1:
                return await retried.wait()
            retried.set()
            return await asyncio.Event().wait()

        client = disruption_load.Client(['slow', 'silent'], 0)
        client.try_at = try_at
        return await client.send(None, time.monotonic()), tries

    equal(asyncio.run(run()), (True, [0, 1]))


def quantiles_are_of_all_slices_together(*_):
    import slices
    pairs = [[100, 500], [200, 490], [100, 5], [4000, 5]]
    equal([slices.quantile(pairs, share) for share in (0.5, 0.9, 0.995, 0.999)], [100, 200, 200, 4000])


if __name__ == '__main__':
    sys.path.insert(0, sys.argv[1])
    sys.exit(run_tests([quantiles_are_of_all_slices_together, disturbed_slices_are_left_out_and_counted,
                        a_compaction_counts_though_its_slice_is_thrown_away, a_client_leaves_a_silent_server_and_sends_again,
                        a_client_takes_a_reply_that_comes_after_its_retry,
                        what_other_processes_use_is_seen, a_row_says_what_an_operation_costs], *sys.argv[1:]))
