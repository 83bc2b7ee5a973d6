# SPDX-License-Identifier: Apache-2.0
"""Who may include whom: the layers of the tree, and which files may see which external library.

usage: layers.py ROOT
"""

import fnmatch
import os
import re
import sys

from lint import Tap, c_files, read_lines

# Folder or file -> what may be included there of this project, as patterns of paths. The longest that matches counts.
# The folders of common/ are named as includes name them, without that prefix.
PROJECT = {
    'base': ['base/*'],
    'resp': ['base/*', 'resp/*'],
    'collection': ['base/*', 'resp/*', 'collection/*'],
    'schema': ['base/*', 'collection/page_key.h', 'schema/*'],
    'backup': ['base/*', 'backup/*'],
    'health': ['base/*', 'health/*'],
    'net': ['base/*', 'net/*'],
    'verify': ['base/*', 'verify/*'],
    'proto': ['base/*', 'collection/type.h', 'proto/*'],
    'replication': ['base/*', 'schema/*', 'resp/*', 'collection/*', 'replication/*', 'proto/msg.h', 'proto/limits.h', 'proto/keyhash.h',
                    'proto/scan_merge.h', 'proto/scan_pager.h', 'proto/scan_position.h', 'proto/key_range.h',
                    'proto/region.h', 'proto/request_facts.h', 'proto/request_flags.h', 'proto/request_id.h',
                    'proto/session_past.h', 'proto/session_token.h'],
    'storage': ['base/*', 'storage/*'],
    'server': ['base/*', 'schema/*', 'resp/*', 'collection/*', 'backup/*', 'health/*', 'net/*', 'proto/*', 'replication/*', 'storage/*', 'server/*'],
    # The simulator runs it.
    'server/redis/engine': ['base/*', 'schema/*', 'resp/*', 'collection/*', 'proto/*', 'replication/*', 'server/redis/*', 'server/sys/budget.h', 'server/sys/presence.h',
                            'server/sys/workspace.h'],
    'client': ['base/*', 'schema/hidden_key.h', 'resp/*', 'collection/*', 'net/*', 'proto/*', 'client/*', 'kv/*'],
    'client/include': ['kv/*'],
    # The recipes use the library as an application does.
    'client/recipes': ['base/*', 'client/recipes/*', 'kv/*'],
    'cli': ['base/*', 'schema/*', 'collection/*', 'backup/*', 'health/*', 'cli/*', 'verify/*', 'kv/*'],
    # Seals objects with the cipher of encryption at rest, and reads its key files.
    'cli/archive': ['base/*', 'schema/*', 'collection/*', 'cli/*', 'kv/*', 'storage/keyring.h'],
    'docs': ['kv/*'],
    'bench': ['base/*', 'bench/*', 'kv/*'],
    'bench/compare/rocks_alone.c': ['base/*', 'storage/*'],
    # Counts what single parts cost, so it calls them.
    'bench/micro': ['base/*', 'proto/*', 'replication/*', 'bench/micro/*'],
    'tests/support': ['base/*', 'net/*', 'proto/*', 'tests/support/*', 'kv/*'],
    # Runs cores for the simulator and the unit fixtures.
    'tests/support/host.h': ['base/*', 'replication/node_core.h', 'storage/row_read.h'],
    'tests/support/host.c': ['base/*', 'schema/*', 'replication/*', 'server/disk/diskkey.h', 'server/disk/tree_store.h',
                             'storage/index_read.h', 'tests/support/*'],
    'tests/support/upkeep.h': ['base/*', 'storage/store.h'],
    'tests/support/upkeep.c': ['replication/*', 'server/disk/diskkey.h', 'storage/store_mem.h', 'tests/support/*'],
    'tests/support/live_rows.h': ['schema/*', 'storage/store.h'],
    'tests/support/live_rows.c': ['replication/*', 'server/disk/diskkey.h', 'tests/support/*'],
    'tests/support/paged.h': ['collection/*'],
    'tests/unit': ['base/*', 'schema/*', 'resp/*', 'net/*', 'proto/*', 'replication/*', 'storage/*', 'server/*', 'client/*', 'cli/*', 'verify/*',
                   'collection/*', 'backup/*', 'health/*', 'kv/*', 'tests/support/*', 'tests/unit/*'],
    'tests/storage': ['base/*', 'storage/*', 'tests/support/*', 'tests/storage/*'],
    'tests/sim': ['base/*', 'schema/*', 'collection/*', 'proto/*', 'replication/*', 'storage/store.h', 'storage/store_mem.h', 'storage/keyspace.h',
                  'storage/index_read.h', 'storage/row_read.h',
                  'server/redis/engine/*', 'server/backup/backup_merge.h', 'cli/archive/redo_log.h',
                  'server/shard/dispatch.h', 'client/engine/cluster_clock.h', 'verify/*', 'tests/support/*', 'tests/sim/*'],
    'tests/cluster': ['base/*', 'verify/*', 'kv/*', 'tests/support/*', 'tests/cluster/*'],
    # Records responses as kvctl verify does.
    'tests/cluster/load_ask.c': ['base/*', 'tests/cluster/*', 'cli/verify/verify_call.h'],
    # Runs the workload of kvctl verify, so that it can wait for progress between faults.
    'tests/cluster/test_transfers.c': ['base/*', 'verify/*', 'kv/*', 'tests/cluster/*', 'cli/verify/verify_transfers.h'],
    # Put or damage records below a node that is down; the tests themselves know what clients know.
    'tests/cluster/regions/test_near_regions.c': ['kv/*', 'tests/cluster/*', 'replication/model/version.h'],
    'tests/cluster/plant_record.c': ['base/*', 'storage/keyspace.h', 'storage/store_rocks.h'],
    'tests/cluster/list_kinds.c': ['base/*', 'storage/store_rocks.h', 'tests/support/live_rows.h'],
    'tests/cluster/plant.c': ['base/*', 'schema/*', 'proto/codec.h', 'replication/model/record.h', 'storage/keyspace.h',
                              'storage/store_rocks.h', 'tests/cluster/*'],
    # What the previous and the next release can do, linked in the place of server/sys/release.c.
    'tests/cluster/release_next.c': ['base/feature.h', 'proto/frame.h', 'server/sys/release.h'],
    'tests/cluster/release_before.c': ['proto/frame.h', 'server/sys/release.h'],
    'tests/progress': ['base/*', 'verify/*', 'kv/*', 'bench/cost/*', 'tests/progress/*'],
    'tests/compat': ['kv/*', 'tests/compat/*'],
    'tests/access': ['base/*'],
    'tests/client': ['base/*', 'kv/*'],
    'tests/collections': ['base/*', 'collection/*', 'kv/*'],
    'tests/fuzz': ['base/*', 'schema/*', 'resp/*', 'backup/*', 'health/*', 'proto/*', 'replication/*', 'storage/*', 'server/*', 'client/*', 'cli/*',
                   'collection/*', 'tests/support/*', 'tests/fuzz/*'],
}

# Folder -> its sub-folders, lowest first -> the others that each may use. Files at the top of the folder may use all of them, and
# none of them may use those files.
SUBSYSTEMS = {
    'replication': {
        'model': '',
        'plan': 'model',
        'core': 'model',
        'peers': 'model core',
        'tree': 'model core',
        'index': 'model core tree',
        'replica': 'model core peers tree index',
        'op': 'model core peers tree index replica',
        'bucket': 'model core peers tree index op',
        'held': 'model core peers replica op bucket',
        'repair': 'model core peers tree replica op',
        'handoff': 'model core peers tree op repair',
        'gc': 'model core peers tree index replica op held repair',
        'range': 'model core peers index replica op',
        'move': 'model core peers tree index replica op held repair',
        'cluster': 'model plan core peers tree',
        'catalog': 'model core peers cluster',
        'txn': 'model core peers tree index replica op bucket',
        'pages': 'model core peers op range txn',
        'feed': 'model core peers tree index replica op',
    },
    'server': {
        'sys': '',
        'config': 'sys',
        'disk': 'sys',
        'backup': 'sys config disk',
        'meter': '',
        'link': 'sys',
        'access': 'sys',
        'script': 'sys',
        'shard': 'sys config disk meter link access',
        'status': 'sys config disk meter link access script shard',
        'api': 'sys config disk backup meter link access shard status redis',
        'redis': 'sys config disk meter link access script shard',
    },
    'server/redis': {
        'syntax': '',
        'engine': 'syntax',
        'shared': 'syntax engine',
        'channels': 'syntax shared',
        'session': 'syntax engine shared channels',
        'program': 'syntax engine shared session',
        'commands': 'syntax engine shared channels session program',
    },
    'client': {
        'include': '',
        'model': '',
        'link': 'model',
        'engine': 'model link',
        'api': 'model link engine',
        'recipes': 'model api',  # through the public headers
    },
    'cli': {
        'text': '',
        'ctl': 'text',
        'cluster': 'text ctl',
        'data': 'text ctl cluster',
        'redis': 'text ctl cluster data',
        'load': 'text ctl cluster data redis',
        'dev': 'text ctl cluster',
        'setup': 'text ctl',
        'restore': 'text ctl cluster data',
        'admin': 'text ctl cluster data dev restore',
        'objstore': 'text',
        'archive': 'text ctl cluster data restore objstore',
        'inspect': 'text ctl cluster',
        'bench': 'text ctl',
        'verify': 'text ctl cluster redis',
    },
}

# Headers the build makes, and the only files that may include them.
GENERATED = {'*.pb-c.h': ['proto/codec*.[ch]', 'tests/unit/proto/test_codec_wire.c']}

# External header -> the only files that may include it.
EXTERNAL = {
    'xxhash.h': ['base/hash.c', 'base/hash_xxh3.h'],
    'isa-l/*': ['storage/rocks_crc.c'],
    'protobuf-c/*': ['proto/codec*.[ch]', 'tests/unit/proto/test_codec_wire.c'],
    'rocksdb/*': ['storage/store_rocks.c', 'storage/rocks_options.[ch]', 'storage/rocks_pace.[ch]', 'tests/cluster/plant_record.c'],
    'event2/*': ['server/*', 'client/*', 'cli/bench/bench_worker.c', 'cli/dev/relay.c',
                 'bench/compare/txns.c', 'bench/cost/caller.c', 'docs/*',
                 'tests/unit/*', 'tests/cluster/*', 'tests/progress/*'],
    'yaml.h': ['base/yaml_tree.c', 'cli/ctl/context.c'],
    'openssl/*': ['net/tls*.c', 'storage/cipher.c', 'server/access/password.c', 'server/access/login.c',
                  'server/access/peer_gate.c', 'cli/objstore/digest.c', 'cli/setup/pki.c', 'cli/redis/redis_link.c',
                  'tests/support/*', 'tests/unit/server/access/test_password.c'],
    'jemalloc/*': ['server/shard/shard_memory.c'],
    'lua.h': ['server/script/helper/*'],
    'lualib.h': ['server/script/helper/*'],
    'lauxlib.h': ['server/script/helper/*'],
    'sha1.h': ['server/script/script_source.c'],
    'csv.h': ['cli/text/cells.c', 'cli/text/rows*.c'],
    'zlib.h': ['cli/text/rows_input.c'],
    'zstd.h': ['cli/archive/envelope.c', 'storage/packed_row.c'],
    'expat.h': ['cli/objstore/s3_xml.c'],
    'curl/*': ['cli/objstore/s3_http.c'],
    'jansson.h': ['cli/*', 'server/status/otlp_reply.c', 'tests/*'],
    'libsmartcols/*': ['cli/*'],
    'nghttp2/*': ['bench/compare/load_etcd.c'],
    'hiredis/*': ['cli/redis/redis_link.h', 'tests/cluster/test_redis.c',
                  'tests/cluster/scripts/*', 'tests/progress/caller/redis_port.c'],
    'histedit.h': ['cli/editor.c'],
    'lz4.h': ['tests/unit/base/test_sample_value.c'],
    'valgrind/*': ['bench/cost/turns.c'],
    'cmocka.h': ['tests/*'],
}

# The C library and the kernel's interface. Anything else in <> is a library nobody declared above.
SYSTEM = set('''
    assert.h ctype.h errno.h float.h inttypes.h limits.h locale.h math.h setjmp.h signal.h stdalign.h stdarg.h stdatomic.h
    stdbool.h stddef.h stdint.h stdio.h stdlib.h stdnoreturn.h string.h threads.h time.h wchar.h
    arpa/inet.h dirent.h dlfcn.h endian.h execinfo.h fcntl.h fnmatch.h ftw.h getopt.h glob.h grp.h iconv.h langinfo.h libgen.h malloc.h netdb.h
    net/if.h netinet/in.h netinet/ip.h netinet/tcp.h poll.h pthread.h pwd.h regex.h sched.h search.h semaphore.h
    spawn.h strings.h
    sys/auxv.h sys/epoll.h sys/eventfd.h sys/file.h sys/inotify.h sys/ioctl.h sys/mman.h sys/mount.h sys/pidfd.h sys/prctl.h sys/ptrace.h sys/random.h
    sys/resource.h sys/select.h sys/signalfd.h sys/socket.h sys/stat.h sys/statvfs.h sys/syscall.h sys/time.h
    sys/timerfd.h sys/types.h sys/uio.h sys/un.h sys/utsname.h sys/vfs.h sys/wait.h sysexits.h syslog.h termios.h
    unistd.h linux/audit.h linux/filter.h linux/inet_diag.h linux/limits.h linux/netlink.h linux/seccomp.h
    sys/platform/x86.h linux/sock_diag.h linux/futex.h err.h'''.split())

# Folder -> the system headers it is limited to: these layers compute and have no way to reach the machine.
COMPUTING = set('''
    assert.h ctype.h errno.h inttypes.h limits.h stdalign.h stdarg.h stdatomic.h stdbool.h stddef.h stdint.h stdlib.h
    string.h strings.h'''.split())
SYSTEM_ONLY = {'resp': COMPUTING, 'schema': COMPUTING, 'collection': COMPUTING | {'math.h'}, 'proto': COMPUTING, 'replication': COMPUTING}

# Folder -> the system headers it must not have: base and storage know no network.
NETWORK = {'arpa/inet.h', 'netdb.h', 'netinet/in.h', 'netinet/ip.h', 'netinet/tcp.h', 'sys/socket.h', 'sys/un.h',
           'sys/epoll.h', 'poll.h'}
SYSTEM_NOT = {'base': NETWORK, 'backup': NETWORK, 'health': NETWORK, 'storage': NETWORK}

# Where clocks are read: one file, and the header that bans the rest.
CLOCK_HEADERS = {'time.h', 'sys/time.h', 'sys/timerfd.h'}
CLOCK_FREE = ['collection/*', 'proto/*', 'replication/*', 'storage/*', 'base/*', 'backup/*', 'health/*']
CLOCK_FILES = ['base/clock.[ch]', 'base/banned.h']

DIRECTIVE = re.compile(r'^\s*#\s*(include\w*|import)\s*(.*?)\s*$')
TARGET = re.compile(r'^(?:"([^"]+)"|<([^>]+)>)')


def matches(path, patterns):
    return any(fnmatch.fnmatchcase(path, pattern) for pattern in patterns)


def folder_rule(path, table):
    """The row of TABLE for PATH or the longest folder that holds it, or None."""
    folder = path
    while folder:
        if folder in table:
            return table[folder]
        folder = os.path.dirname(folder)
    return None


def generated_problem(path, target):
    for pattern, users in GENERATED.items():
        if fnmatch.fnmatchcase(os.path.basename(target), pattern):
            return None if matches(path, users) else 'generated code, which only ' + ', '.join(users) + ' may include'
    return 'unknown'


def subsystem_of(folder, path):
    """The sub-folder of FOLDER that holds PATH: '' at its top, and None outside it."""
    if not path.startswith(folder + '/'):
        return None
    name, slash, _ = path[len(folder) + 1:].partition('/')
    return name if slash else ''


def order_problem(path, target):
    """What is wrong with PATH using TARGET by the order of SUBSYSTEMS, or None."""
    for folder, table in SUBSYSTEMS.items():
        user, used = subsystem_of(folder, path), subsystem_of(folder, target)
        if not user:
            continue
        if user not in table:
            return 'its sub-folder has no row in the table of subsystems'
        allowed = [user, *table[user].split()]
        if used is not None and used not in allowed:
            return f'of {folder}/ this subsystem may use only ' + ', '.join(allowed)
    return None


def project_problem(path, target):
    """What is wrong with PATH including TARGET of this project, or None."""
    problem = generated_problem(path, target)
    if problem != 'unknown':
        return problem
    if '..' in target.split('/') or '/' not in target:
        return 'the path does not begin at a folder of the root'
    allowed = folder_rule(path, PROJECT)
    if allowed is None:
        return 'its folder has no row in the table of layers'
    if not matches(target, allowed):
        return 'this layer may include only ' + ', '.join(allowed)
    return order_problem(path, target)


def system_problem(path, target):
    only = folder_rule(path, SYSTEM_ONLY)
    if only is not None and target not in only:
        return 'this layer computes only and may not reach the machine'
    if target in (folder_rule(path, SYSTEM_NOT) or set()):
        return 'this layer knows no network'
    if target in CLOCK_HEADERS and matches(path, CLOCK_FREE) and not matches(path, CLOCK_FILES):
        return 'clocks are read in base/clock.c only'
    return None


def external_problem(path, target):
    """What is wrong with PATH including <TARGET>, or None."""
    if target.startswith('kv/'):
        return project_problem(path, target)
    problem = generated_problem(path, target)
    if problem != 'unknown':
        return problem
    if target in SYSTEM:
        return system_problem(path, target)
    for pattern, users in EXTERNAL.items():
        if fnmatch.fnmatchcase(target, pattern):
            return None if matches(path, users) else 'only ' + ', '.join(users) + ' may use that library'
    return 'neither the C library nor a library this project declares'


def line_problem(path, line):
    """What is wrong with one line of the file PATH, or None."""
    directive = DIRECTIVE.match(line)
    if not directive:
        return None
    if directive.group(1) != 'include':
        return '#' + directive.group(1) + ' is not C'
    target = TARGET.match(directive.group(2))
    if not target:
        return 'an include that is a macro cannot be checked'
    if target.group(1):
        return project_problem(path, target.group(1))
    return external_problem(path, target.group(2))


def check(path, lines):
    problems = []
    for number, line in enumerate(lines, 1):
        problem = line_problem(path.removeprefix('common/'), line)
        if problem:
            problems.append(f'{path}:{number}: {line.strip()}: {problem}')
    return problems


def main(root):
    tap = Tap()
    files = c_files(root)
    tap.check('there are files to check', [] if len(files) > 20 else [f'only {len(files)} found'])
    folders = {}
    for path in files:
        folders.setdefault(os.path.dirname(path), []).append(path)
    for folder, paths in sorted(folders.items()):
        problems = [problem for path in paths for problem in check(path, read_lines(root, path))]
        tap.check(f'{folder or "."} includes only what its layer may', problems)
    tap.finish()


if __name__ == '__main__':
    main(sys.argv[1])
