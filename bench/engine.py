#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures what each option of the engine does: RocksDB in one process with kvd's options, and with one of them as it is by default, in turn.

usage: engine.py BUILD [--keys N] [--size N] [--times N] [--rounds N] [NAME...]

BUILD is what scripts/bench made (build-bench). Prints a table for docs/internals/storage-format.md; a figure is that without the option, as a share of that
with it: 1.20 is a fifth more. CPU is that of all threads, flushes and compactions included.
"""

import argparse
import json
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile

# What kvd sets, what RocksDB does by itself or else one would choose, and that in its words.
OPTIONS = (
    ('write_buffer_size 4 MiB', '64 MiB', 'write_buffer_size=67108864'),
    ('level0_*_trigger 48, 144, 192', '4, 20, 36', 'level0_file_num_compaction_trigger=4;level0_slowdown_writes_trigger=20;level0_stop_writes_trigger=36'),
    ('bloom filter', 'none', 'block_based_table_factory={filter_policy=nullptr}'),
    ('block_size 8 KiB', '4 KiB', 'block_based_table_factory={block_size=4096}'),
    ('block_size 8 KiB', '16 KiB', 'block_based_table_factory={block_size=16384}'),
    ('checksum XXH3', 'CRC32C', 'block_based_table_factory={checksum=kCRC32c}'),
    ('compression LZ4', 'none', 'compression=kNoCompression'),
    ('level_compaction_dynamic_level_bytes', 'off', 'level_compaction_dynamic_level_bytes=false'),
    ('compaction_readahead_size 256 KiB', '0', 'compaction_readahead_size=0'),
    ('bytes_per_sync 1 MiB', '0', 'bytes_per_sync=0'),
)
FIGURES = (('CPU a put', 'cpu_us'), ('CPU a get', 'get_us'), ('CPU a get of nothing', 'absent_us'), ('bytes written', 'written'),
           ('size on disk', 'size'), ('p99 of a batch', 'p99_us'))


def measure(program, options, change):
    """One run in a directory of its own."""
    with tempfile.TemporaryDirectory(dir=options.build) as folder:
        home = os.path.join(folder, 'engine')
        before = resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock
        out = subprocess.run([program, home, str(options.keys), str(options.size), '128', str(options.times), change], check=True,
                             stdout=subprocess.PIPE, timeout=600).stdout
        found = json.loads(out)
        found['written'] = (resource.getrusage(resource.RUSAGE_CHILDREN).ru_oublock - before) * 512 / found['puts']
        found['size'] = sum(os.path.getsize(os.path.join(home, name)) for name in os.listdir(home) if name.endswith('.sst'))
        return found


def compare(program, options, change):
    """Each figure without the option as a share of that with it: medians of A B B A."""
    ours, theirs = [], []
    for _ in range(options.rounds):
        for runs, text in ((ours, ''), (theirs, change), (theirs, change), (ours, '')):
            runs.append(measure(program, options, text))
    return [statistics.median(one[key] for one in theirs) / statistics.median(one[key] for one in ours) for _, key in FIGURES]


def main():
    parser = argparse.ArgumentParser(description=__doc__.split('\n', 1)[0])
    parser.add_argument('build')
    parser.add_argument('names', nargs='*', metavar='NAME', help='only options whose line begins so')
    parser.add_argument('--keys', type=int, default=1000000)
    parser.add_argument('--size', type=int, default=400, help='bytes of a value')
    parser.add_argument('--times', type=int, default=2, help='how often each key is put again')
    parser.add_argument('--rounds', type=int, default=1)
    options = parser.parse_intermixed_args()
    program = os.path.join(os.path.abspath(options.build), 'bench/compare/rocks_alone')
    if not shutil.which(program):
        sys.exit(f'{program} is not there: ninja -C {options.build} bench/compare/rocks_alone')
    print('| kvd sets | instead | ' + ' | '.join(name for name, _ in FIGURES) + ' |\n| --- | --- |' + ' ---: |' * len(FIGURES))
    for name, instead, change in OPTIONS:
        if not options.names or any(name.startswith(one) for one in options.names):
            print(f'| {name} | {instead} | ' + ' | '.join(f'{share:.2f}' for share in compare(program, options, change)) + ' |', flush=True)


if __name__ == '__main__':
    main()
