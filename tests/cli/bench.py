# SPDX-License-Identifier: Apache-2.0
"""scripts/bench on kvd and the engine alone, as small as it can be, and what it makes of a disturbed machine.

usage: bench.py BENCH BUILD
"""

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
        done = subprocess.run([sys.executable, '-B', os.path.join(folder, 'run.py'), build, '--quick', '--json', '--only',
                               'one_node_rocksdb', '--keys', '300', '--seconds', '2', '--dir', data],
                              stdout=subprocess.PIPE, timeout=120, check=True)
        equal(os.listdir(data), [])
    row = json.loads(done.stdout)
    equal((row['row'], row['peer'], row['ratio_of']), ('one_node_rocksdb', 'rocksdb alone, batches of 32', 'cpu'))
    for name in ('kvd_cpu_us', 'peer_cpu_us', 'kvd_ops', 'peer_ops', 'kvd_p50_us', 'kvd_p999_us', 'kvd_syncs_per_op', 'ratio'):
        equal((name, row[name] > 0), (name, True))
    equal(row['kvd_errors'], 0)
    equal(row['slices_kept'] + row['slices_thrown'] >= 3, True)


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
    line = {'seconds': 1, 'statuses': {'OK': count}, 'operations': [{'count': count, 'histogram': [[100, count]], 'max_us': 110}]}
    return slices.Slice(line, cpu_us, foreign, 0.0, 0, background_us)


def disturbed_slices_are_left_out_and_counted(*_):
    import slices
    got = slices.summary([a_slice(100, 1000, 0), a_slice(100, 3000, 0.5), a_slice(100, 1200, 0.01)])
    equal((got['cpu_us'], got['slices_kept'], got['slices_thrown'], got['disturbed']), (11, 2, 1, False))
    got = slices.summary([a_slice(100, 1000, 0.5), a_slice(100, 3000, 0.5)])
    equal((got['cpu_us'], got['slices_kept'], got['slices_thrown'], got['disturbed']), (20, 0, 2, True))


def a_side(tables):
    """Of a server without processes, whose files are what TABLES holds at the time."""
    import sides
    return sides.Side(types.SimpleNamespace(pids=list, tables=lambda: list(tables)))


def a_compaction_counts_though_its_slice_is_thrown_away(*_):
    side = a_side([])
    side.slices, side.count = [a_slice(100, 1100, 0, 100), a_slice(100, 1800, 0.5, 800), a_slice(100, 1000, 0)], 300
    side.background = types.SimpleNamespace(read_us=lambda: 1200, pids=[])  # 300 of them in the other side's turn
    side.written_before = -6000  # none of them in a slice
    got = side.summary()
    equal((got['cpu_us'], got['background_us'], got['bytes_per_op']), (14, 4, 20))


def puts_go_on_until_each_node_has_compacted_but_not_for_ever(*_):
    tables = [set(range(50)), set(range(50))]
    side = a_side(tables)
    side.count = 1000
    tables[:] = [{50}, set(range(5, 51))]
    equal((side.lacks(1000), side.lacks(600)), (True, False))
    tables[1] = {51}
    equal((side.lacks(1000), side.lacks(1001), side.compactions), (False, True, [1, 1]))


def quantiles_are_of_all_slices_together(*_):
    import slices
    pairs = [[100, 500], [200, 490], [100, 5], [4000, 5]]
    equal([slices.quantile(pairs, share) for share in (0.5, 0.9, 0.995, 0.999)], [100, 200, 200, 4000])


if __name__ == '__main__':
    sys.path.insert(0, sys.argv[1])
    sys.exit(run_tests([quantiles_are_of_all_slices_together, disturbed_slices_are_left_out_and_counted,
                        a_compaction_counts_though_its_slice_is_thrown_away, puts_go_on_until_each_node_has_compacted_but_not_for_ever,
                        what_other_processes_use_is_seen, a_row_says_what_an_operation_costs], *sys.argv[1:]))
