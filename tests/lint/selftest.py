# SPDX-License-Identifier: Apache-2.0
"""Tests of the lints: each rule must catch a violation made for it, and must let the allowed thing pass.

usage: selftest.py ROOT CLANG_FORMAT
"""

import os
import sys
import tempfile

import calls
import format as format_lint
import layers
import pure
import style
from lint import Tap

# (file, include line) that layers.py must refuse.
BAD_INCLUDES = [
    # base includes only itself
    ('base/buf.c', '#include "proto/frame.h"'),
    ('base/buf.c', '#include "replication/core/step.h"'),
    ('base/buf.c', '#include "storage/store.h"'),
    ('base/buf.c', '#include "server/link/conn.h"'),
    ('base/buf.c', '#include "client/pool.h"'),
    ('base/buf.c', '#include <kv/client.h>'),
    ('base/buf.c', '#include "tests/support/test.h"'),
    ('base/buf.c', '#include <sys/socket.h>'),
    ('base/buf.c', '#include <time.h>'),
    # collection is pure, and each library of scripts and archives has one home
    ('collection/encoding.c', '#include "proto/msg.h"'),
    ('schema/stored.h', '#include "proto/msg.h"'),
    ('tests/cluster/list_kinds.c', '#include "server/shard/node.h"'),
    ('cli/archive/envelope.c', '#include "storage/store.h"'),
    ('resp/resp_reply.c', '#include "collection/command.h"'),
    ('base/buf.c', '#include "resp/resp_reply.h"'),
    ('server/redis/engine/resp_op.c', '#include "server/shard/shard.h"'),
    ('server/redis/session/resp_call.c', '#include "server/redis/commands/resp_commands.h"'),
    ('server/redis/session/resp_call.c', '#include <lua.h>'),
    ('server/redis/session/resp_call.c', '#include <lualib.h>'),
    ('server/script/script_pool.c', '#include <lauxlib.h>'),
    ('server/redis/session/resp_call.c', '#include <sha1.h>'),
    ('cli/data/load.c', '#include <zstd.h>'),
    ('cli/data/load.c', '#include <expat.h>'),
    ('server/status/otlp.c', '#include <curl/curl.h>'),
    # proto: base only, no machine
    ('proto/frame.c', '#include "replication/core/step.h"'),
    ('proto/frame.c', '#include "storage/store.h"'),
    ('proto/frame.c', '#include "server/link/conn.h"'),
    ('proto/frame.c', '#include "client/pool.h"'),
    ('proto/frame.c', '#include <sys/socket.h>'),
    ('proto/frame.c', '#include <pthread.h>'),
    # replication: base and three headers of proto, no machine
    ('replication/op/op_get.c', '#include "proto/frame.h"'),
    ('replication/op/op_get.c', '#include "proto/codec.h"'),
    ('replication/op/op_get.c', '#include "storage/store.h"'),
    ('replication/op/op_get.c', '#include "storage/store_mem.h"'),
    ('replication/op/op_get.c', '#include "server/shard/node.h"'),
    ('replication/op/op_get.c', '#include "client/pool.h"'),
    ('replication/op/op_get.c', '#include <pthread.h>'),
    ('replication/op/op_get.c', '#include <time.h>'),
    ('replication/op/op_get.c', '#include <unistd.h>'),
    ('replication/op/op_get.c', '#include <stdio.h>'),
    # storage: base only
    ('storage/store_mem.c', '#include "proto/limits.h"'),
    ('storage/store_mem.c', '#include "proto/msg.h"'),
    ('storage/store_mem.c', '#include "replication/model/record.h"'),
    ('storage/store_mem.c', '#include "server/disk/commit.h"'),
    ('storage/store_mem.c', '#include "client/pool.h"'),
    ('storage/store_mem.c', '#include <netinet/in.h>'),
    ('storage/store_mem.c', '#include <time.h>'),
    # server: everything but client and cli
    ('server/shard/node.c', '#include "client/pool.h"'),
    ('client/recipes/lock.c', '#include "client/engine/engine.h"'),
    ('client/recipes/lock.c', '#include "proto/msg.h"'),
    ('server/shard/node.c', '#include <kv/client.h>'),
    ('server/shard/node.c', '#include "cli/ctl/output.h"'),
    ('server/shard/node.c', '#include "tests/support/test.h"'),
    # backup and health: base only, and only for the two programs
    ('backup/backup_dir.c', '#include "health/skew.h"'),
    ('health/skew.c', '#include "proto/msg.h"'),
    ('base/buf.c', '#include "health/skew.h"'),
    ('client/pool.c', '#include "health/skew.h"'),
    # subsystems: not a higher one, not a lower one that the row omits, not the top of the folder
    ('replication/replica/slot.c', '#include "replication/op/op.h"'),
    ('replication/cluster/driver.c', '#include "replication/op/op.h"'),
    ('replication/model/record.c', '#include "replication/node_core.h"'),
    ('replication/unknown/file.c', '#include "base/buf.h"'),
    ('server/link/conn.c', '#include "server/shard/shard.h"'),
    ('cli/text/text.c', '#include "cli/ctl/flags.h"'),
    # net: base only
    ('net/tls.c', '#include "proto/msg.h"'),
    ('net/transport.h', '#include "server/sys/loop.h"'),
    # client: base, net and proto
    ('client/model/reply.c', '#include "client/link/link.h"'),
    ('client/link/link.c', '#include "client/engine/engine.h"'),
    ('client/engine/fork.c', '#include "client/api/call.h"'),
    ('client/pool.c', '#include "server/link/conn.h"'),
    ('client/pool.c', '#include "replication/model/version.h"'),
    ('client/pool.c', '#include "storage/store.h"'),
    ('client/pool.c', '#include "cli/ctl/output.h"'),
    ('client/include/kv/client.h', '#include "base/buf.h"'),
    ('client/include/kv/client.h', '#include "proto/msg.h"'),
    # cli: the public headers and base
    ('cli/cmd_get.c', '#include "client/pool.h"'),
    ('cli/cmd_get.c', '#include "proto/msg.h"'),
    ('cli/cmd_get.c', '#include "proto/limits.h"'),
    ('cli/cmd_get.c', '#include "server/config/config.h"'),
    ('cli/cmd_get.c', '#include "replication/plan/placement.h"'),
    ('cli/cmd_get.c', '#include "storage/store.h"'),
    # verify: base only
    ('verify/history.h', '#include "proto/msg.h"'),
    ('verify/check_linear.c', '#include "replication/model/version.h"'),
    ('verify/check_linear.c', '#include "tests/sim/sim.h"'),
    ('replication/op/op_get.c', '#include "verify/history.h"'),
    # tests and examples
    ('cli/ctl/output.c', '#include <histedit.h>'),
    ('cli/load/cmd_load.c', '#include <hiredis/hiredis.h>'),
    ('tests/sim/sim.c', '#include "server/shard/node.h"'),
    ('tests/cluster/plant.c', '#include "server/shard/node.h"'),
    ('tests/cluster/plant_record.c', '#include "replication/core/core.h"'),
    ('tests/cluster/regions/test_near_regions.c', '#include "replication/core/core.h"'),
    ('tests/cluster/release_next.c', '#include "server/shard/node.h"'),
    ('tests/cluster/release_before.c', '#include "server/shard/node.h"'),
    ('tests/cluster/test_transfers.c', '#include "server/shard/node.h"'),
    ('tests/sim/sim.c', '#include "storage/store_rocks.h"'),
    ('tests/sim/sim.c', '#include "storage/rocks_options.h"'),
    ('tests/sim/sim.c', '#include "client/pool.h"'),
    ('tests/storage/conformance.c', '#include "replication/model/record.h"'),
    ('tests/cluster/test_kill.c', '#include "server/shard/node.h"'),
    ('tests/cluster/test_kill.c', '#include "replication/core/step.h"'),
    ('tests/cluster/test_kill.c', '#include "proto/msg.h"'),
    ('tests/cluster/load_ask.c', '#include "cli/verify/verify_load.h"'),
    ('tests/access/remote.c', '#include "client/pool.h"'),
    ('tests/client/recipes_driver.c', '#include "client/pool.h"'),
    ('tests/collections/collection_driver.c', '#include "client/pool.h"'),
    ('tests/unit/base/test_buf.c', '#include "tests/sim/sim.h"'),
    ('tests/support/test.h', '#include "server/shard/node.h"'),
    ('tests/support/paged.h', '#include "server/shard/node.h"'),
    ('tests/support/host.h', '#include "server/shard/node.h"'),
    ('tests/support/host.c', '#include "storage/store_rocks.h"'),
    ('tests/support/upkeep.h', '#include "replication/node_core.h"'),
    ('tests/support/live_rows.h', '#include "storage/store_rocks.h"'),
    ('tests/support/live_rows.c', '#include "storage/store_rocks.h"'),
    ('tests/support/upkeep.c', '#include "storage/store_rocks.h"'),
    ('tests/fuzz/fuzz_frame.c', '#include "tests/sim/sim.h"'),
    ('bench/kvbench.c', '#include "server/shard/node.h"'),
    ('bench/micro/core_alone.c', '#include "server/shard/node.h"'),
    ('docs/example.c', '#include "base/buf.h"'),
    ('tests/progress/caller/main.c', '#include "client/engine/engine.h"'),
    ('tests/compat/program.c', '#include "base/buf.h"'),
    # one library, its own files
    ('cli/load/cmd_load.c', '#include <csv.h>'),
    ('cli/load/cmd_load.c', '#include <zlib.h>'),
    ('base/buf.c', '#include <xxhash.h>'),
    ('storage/wal_check.c', '#include <isa-l/crc.h>'),
    ('storage/keyspace.c', '#include <xxhash.h>'),
    ('proto/frame.c', '#include <protobuf-c/protobuf-c.h>'),
    ('replication/core/step.h', '#include <protobuf-c/protobuf-c.h>'),
    ('proto/frame.c', '#include "proto/peer.pb-c.h"'),
    ('server/shard/node.c', '#include "proto/peer.pb-c.h"'),
    ('server/shard/node.c', '#include <peer.pb-c.h>'),
    ('storage/store_mem.c', '#include <rocksdb/c.h>'),
    ('server/disk/commit.c', '#include <rocksdb/c.h>'),
    ('tests/sim/sim.c', '#include <rocksdb/c.h>'),
    ('replication/op/op_get.c', '#include <event2/event.h>'),
    ('storage/store_rocks.c', '#include <event2/event.h>'),
    ('cli/cmd_get.c', '#include <event2/event.h>'),
    ('bench/compare/rocks_alone.c', '#include "server/sys/loop.h"'),
    ('bench/compare/load.c', '#include <nghttp2/nghttp2.h>'),
    ('client/link/link.c', '#include <nghttp2/nghttp2.h>'),
    ('server/shard/shard.c', '#include <jemalloc/jemalloc.h>'),
    ('tests/sim/sim.c', '#include <event2/event.h>'),
    ('server/shard/node.c', '#include <yaml.h>'),
    ('server/link/conn.c', '#include <openssl/ssl.h>'),
    ('base/hash.c', '#include <openssl/sha.h>'),
    ('server/shard/node.c', '#include <jansson.h>'),
    ('server/shard/node.c', '#include <libsmartcols/libsmartcols.h>'),
    ('base/buf.c', '#include <cmocka.h>'),
    ('base/buf.c', '#include <lz4.h>'),
    ('base/buf.c', '#include <valgrind/callgrind.h>'),
    ('server/shard/node.c', '#include <cmocka.h>'),
    ('base/buf.c', '#include <glib.h>'),
    # forms that would hide an include
    ('base/buf.c', '#include "slice.h"'),
    ('base/buf.c', '#include "../proto/frame.h"'),
    ('base/buf.c', '#include "base/../proto/frame.h"'),
    ('base/buf.c', '  #  include   "proto/frame.h"'),
    ('base/buf.c', '#include PROTO_FRAME'),
    ('base/buf.c', '#include_next <string.h>'),
    ('base/buf.c', '#import "base/buf.h"'),
    ('unknown/file.c', '#include "base/buf.h"'),
    ('main.c', '#include "base/buf.h"'),
]

GOOD_INCLUDES = [
    ('replication/op/op.c', '#include "replication/op/fate.h"'),
    ('replication/op/op.c', '#include "replication/replica/slot.h"'),
    ('replication/inbox.c', '#include "replication/cluster/driver.h"'),
    ('cli/cluster/survey.c', '#include "health/skew.h"'),
    ('base/buf.c', '#include "base/bytes.h"'),
    ('base/hash.c', '#include <xxhash.h>'),
    ('base/clock.c', '#include <time.h>'),
    ('base/klog.c', '#include <unistd.h>'),
    ('proto/frame.c', '#include "base/buf.h"'),
    ('proto/codec.c', '#include "proto/peer.pb-c.h"'),
    ('proto/codec_internal.h', '#include <protobuf-c/protobuf-c.h>'),
    ('replication/op/op_get.c', '#include "proto/msg.h"'),
    ('replication/op/op_get.c', '#include "proto/limits.h"'),
    ('replication/op/op_get.c', '#include "proto/keyhash.h"'),
    ('replication/op/op_get.c', '#include "replication/model/quorum.h"'),
    ('storage/store_rocks.c', '#include <rocksdb/c.h>'),
    ('storage/rocks_options.h', '#include <rocksdb/c.h>'),
    ('storage/store_rocks.c', '#include "base/buf.h"'),
    ('server/shard/node.c', '#include "replication/core/step.h"'),
    ('tests/cluster/plant.c', '#include "storage/store_rocks.h"'),
    ('tests/cluster/plant_record.c', '#include "storage/store_rocks.h"'),
    ('tests/cluster/release_next.c', '#include "server/sys/release.h"'),
    ('tests/cluster/release_before.c', '#include "server/sys/release.h"'),
    ('server/shard/node.c', '#include "storage/store.h"'),
    ('server/sys/loop.c', '#include <event2/event.h>'),
    ('net/tls.c', '#include <openssl/ssl.h>'),
    ('client/link/link.c', '#include "net/tls.h"'),
    ('client/pool.c', '#include "proto/frame.h"'),
    ('client/pool.c', '#include <event2/event.h>'),
    ('client/pool.c', '#include <kv/client.h>'),
    ('client/include/kv/client.h', '#include <kv/status.h>'),
    ('client/include/kv/client.h', '#include <stdint.h>'),
    ('cli/cmd_get.c', '#include <kv/client.h>'),
    ('cli/verify/cmd_verify.c', '#include "verify/check_linear.h"'),
    ('cli/ctl/output.c', '#include <jansson.h>'),
    ('cli/bench/bench_worker.c', '#include <event2/event.h>'),
    ('bench/compare/load_etcd.c', '#include <nghttp2/nghttp2.h>'),
    ('cli/ctl/output.c', '#include <libsmartcols/libsmartcols.h>'),
    ('tests/unit/base/test_buf.c', '#include "tests/support/test.h"'),
    ('tests/support/test.h', '#include <cmocka.h>'),
    ('tests/sim/sim.c', '#include "storage/store_mem.h"'),
    ('tests/cluster/test_kill.c', '#include <kv/client.h>'),
    ('docs/example.c', '#include <kv/client.h>'),
    ('base/buf.c', ' * #include "proto/frame.h" in a comment'),
    ('base/buf.c', '#include <stdarg.h> /* va_list */'),
]

IMPURE_SYMBOLS = '''
    clock_mono_us clock_wall_us rng_entropy rng_entropy_bytes log_event log_enabled
    clock_gettime gettimeofday time nanosleep usleep poll select getrandom getentropy rand random arc4random
    read write open openat fopen fwrite printf fprintf puts stderr stdout fsync socket connect send recv
    pthread_create pthread_self pthread_mutex_lock thrd_create getenv getpid fork system exit
    event_base_new rocksdb_put peer__pack kv_get codec_encode'''.split()

PURE_SYMBOLS = 'memcpy memcmp strlen malloc free qsort abort kv_panic_at xmalloc rng_next hash64 buf_append'.split()

BASE_NM = '\n'.join(f'{name} T 0 10' for name in '''
    clock_mono_us clock_wall_us rng_entropy rng_entropy_bytes log_event log_enabled kv_panic_at xmalloc rng_next hash64
    buf_append'''.split())


def test_layers(tap):
    for path, line in BAD_INCLUDES:
        tap.check(f'{path} may not say {line.strip()}', [] if layers.check(path, [line]) else ['it was let through'])
    for path, line in GOOD_INCLUDES:
        tap.check(f'{path} may say {line.strip()}', layers.check(path, [line]))
    every_row = [folder for folder in layers.PROJECT if not any(
        layers.folder_rule(path, layers.PROJECT) is layers.PROJECT[folder] for path, _ in BAD_INCLUDES)]
    tap.check('every row of the table has a bad include here', every_row)
    every_library = [pattern for pattern in layers.EXTERNAL if not any(
        '<' + pattern.rstrip('*') in line for _, line in BAD_INCLUDES)]
    tap.check('every external library has a bad include here', every_library)


def test_calls(tap):
    def found(user, definer):
        output = f'a[a.p/{user}.c.o]:\nf U\na[a.p/{definer}.c.o]:\nf T 0 10\n'
        return calls.problems('replication', ['replication/core/core.c', 'replication/op/op.c'], output)
    tap.check('a call to a lower subsystem passes', found('op_op', 'core_core'))
    tap.check('a call to a higher subsystem is found', [] if found('core_core', 'op_op') else ['it was let through'])
    tap.check('an object without a source is found', [] if found('op_op', 'other') else ['it was let through'])


def test_pure(tap):
    def found(name):
        return pure.impure(f'libreplication.a[op.c.o]:\nop_get T 0 10\n{name} U         \n', BASE_NM)
    for name in IMPURE_SYMBOLS:
        tap.check(f'replication may not call {name}', [] if found(name) == [name] else ['it was let through'])
    for name in PURE_SYMBOLS:
        tap.check(f'replication may call {name}', found(name))
    tap.check('a symbol of another member of the archive is no dependency',
              pure.impure('a[x.o]:\nop_get U         \na[y.o]:\nop_get T 0 10\n', BASE_NM))


def test_style(tap):
    good = ['/* SPDX-License-Identifier: Apache-2.0 */', 'int x;', '']
    tap.check('a good file passes', style.spdx_problem(good) + style.space_problems(good))
    for name, problems in (
            ('a missing licence line', style.spdx_problem(['int x;', ''])),
            ('another licence', style.spdx_problem(['/* SPDX-License-Identifier: MIT */', ''])),
            ('a licence line that is not the first', style.spdx_problem([''] + good)),
            ('a space at the end', style.space_problems(['int x; ', ''])),
            ('a tab at the end', style.space_problems(['int x;\t', ''])),
            ('a carriage return', style.space_problems(['int x;\r', ''])),
            ('a missing last newline', style.space_problems(['int x;'])),
            ('an empty last line', style.space_problems(['int x;', '', ''])),
            ('sleep in C', style.sleep_problems('tests/unit/test_x.c', ['\tsleep(1);'])),
            ('usleep in C', style.sleep_problems('tests/unit/test_x.c', ['\tusleep (10);'])),
            ('nanosleep in C', style.sleep_problems('tests/support/x.h', ['\tnanosleep(&ts, NULL);'])),
            ('sleep in Python', style.sleep_problems('tests/cli/x.py', ['    time.sleep(0.1)'])),
            ('sleep in a shell script', style.sleep_problems('tests/cli/x.sh', ['kvctl get x; sleep 1'])),
            ('sleep in a loop of a shell script', style.sleep_problems('tests/cli/run', ['while x; do sleep 0.1; done']))):
        tap.check(f'{name} is found', [] if problems else ['it was let through'])
    tap.check('a word that contains sleep passes', style.sleep_problems(
        'tests/unit/test_x.c', ['static void a_sleeping_node_wakes(void)', 'wakes_from_sleep = 1;']))


def test_format(tap, root, clang_format):
    if not clang_format:
        tap.skip('a file out of format is found', 'clang-format-22 is not installed')
        return
    with tempfile.TemporaryDirectory() as folder:
        os.symlink(os.path.join(os.path.abspath(root), '.clang-format'), os.path.join(folder, '.clang-format'))
        for name, text in (('good.c', 'int x;\n'), ('bad.c', 'int   x ;\n')):
            with open(os.path.join(folder, name), 'w', encoding='utf-8') as file:
                file.write(text)
        tap.check('a file in format passes', format_lint.problems(folder, clang_format, ['good.c']))
        bad = format_lint.problems(folder, clang_format, ['good.c', 'bad.c'])
        tap.check('a file out of format is found', [] if any('bad.c' in problem for problem in bad) else ['let through'])


def main(root, clang_format):
    tap = Tap()
    test_layers(tap)
    test_calls(tap)
    test_pure(tap)
    test_style(tap)
    test_format(tap, root, clang_format)
    tap.finish()


if __name__ == '__main__':
    main(sys.argv[1], sys.argv[2])
