# SPDX-License-Identifier: Apache-2.0
"""Sessions with more keys than a token lists, which move between the library and kvctl while a node crashes.

KV_SESSION_KEYS=1000000 makes the longest session that long.

usage: session_crash.py KVCTL KVD DRIVER      (TAP on stdout)
"""

import base64
import json
import os
import pathlib
import sys

from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.level_clients import Options, library_calls
from helpers.lossy_links import WRITING, LossyNodes, misses
from helpers.nodes import Nodes
from helpers.resp import PATIENCE, get, wait_until_serving

NODES = 'n1', 'n2', 'n3'
KEYS = int(os.environ.get('KV_SESSION_KEYS', 20000))
BATCH, LISTED = 500, 170
PLAIN, NO_INDEX = 2, 3
UNAVAILABLE = 5


def form(c, driver):
    c.driver = os.path.abspath(driver)
    c.form(*NODES)
    wait_until_serving(c, NODES)
    c.must('bucket', 'create', 'plain', '--number', str(PLAIN), '--timeout', '30s')
    c.must('bucket', 'create', 'unindexed', '--number', str(NO_INDEX), '--no-index', '--timeout', '30s')
    for bucket in PLAIN, NO_INDEX:
        c.retry('scan', '--bucket', str(bucket), '-c', 'session')


def crash(c, node):
    c.kill(node)

    def is_down_for(other):
        rows = json.loads(get(c, other, '/status.json')[1])['nodes']
        return any(row['name'] == node and row['liveness'] == 'down' for row in rows)
    wait_for('the others to notice', lambda: all(map(is_down_for, c.processes)), PATIENCE)


def kvctl(c, o, *words, seconds=30):
    """Runs a command in the session of O, through its node."""
    file = pathlib.Path(c.base, 'session')
    file.write_bytes(base64.b64encode(o.token) + b'\n')
    done = c.run(*words, '--bucket', str(o.bucket), '--session-file', str(file), '--timeout', f'{seconds}s',
                 KVCTL_ENDPOINTS=c.address(o.node))
    o.token = base64.b64decode(file.read_bytes().strip(), validate=True)
    return done


def batches(call, keys):
    return [[*call, *keys[at:at + BATCH]] for at in range(0, len(keys), BATCH)]


def write_in_turns(c, o, keys):
    """Each node serves a third of KEYS. The library and kvctl pass the session on."""
    for turn, o.node in enumerate(NODES):
        first, *rest = keys[turn::len(NODES)]
        equal(kvctl(c, o, 'put', first, 'new', '--acks', o.acks)[0], 0)
        for at in range(0, len(rest), 40 * BATCH):
            library_calls(c, o, batches(['mput', 'new'], rest[at:at + 40 * BATCH]))


def assert_reads(c, o, keys):
    o.node = 'n1'
    equal(library_calls(c, o, batches(['mget'], keys)), dict.fromkeys(keys, 'new'))
    equal(kvctl(c, o, 'get', keys[0])[:2], (0, b'new'))


def sessions_of_any_length_read_on_after_a_crash(kvctl_path, kvd, driver):
    with Nodes(kvctl_path, kvd) as c:
        form(c, driver)
        keys = [f'k{number}' for number in range(KEYS)]
        longest = Options(PLAIN, 'session', acks='1', token=b'')
        write_in_turns(c, longest, keys)

        reader = Options(PLAIN, 'session', token=b'', node='n3')
        library_calls(c, reader, batches(['mget'], keys[:BATCH]))

        # It passes the sizes at which the token has no room for an annex.
        growing = Options(PLAIN, 'session', acks='1', token=b'', node='n3')
        few = [f'few{n}' for n in range(LISTED + 1)]
        for first, end in (0, 130), (130, 160), (160, LISTED), (LISTED, LISTED + 1):
            equal(kvctl(c, growing, 'mput', *(word for key in few[first:end] for word in (key, 'new')))[0], 0)
            equal(growing.token[1], int(end > LISTED))

        # This one needs no report of n3, which meanwhile sends those for the others.
        unindexed = Options(NO_INDEX, 'session', acks='majority', token=b'')
        write_in_turns(c, unindexed, keys[:BATCH])
        crash(c, 'n3')

        assert_reads(c, longest, keys[::KEYS // 2000] + keys[-BATCH:])
        assert_reads(c, reader, keys[:BATCH])
        assert_reads(c, growing, few)

        unindexed.node = 'n1'
        code, out, _ = kvctl(c, unindexed, 'scan', '-o', 'raw', '--keys-only')
        equal((code, sorted(out.decode().split())), (0, sorted(keys[:BATCH])))


def a_write_on_a_dead_node_fails_only_its_own_key_and_names_the_node(kvctl_path, kvd, driver):
    with LossyNodes(kvctl_path, kvd) as c:
        form(c, driver)
        lone = [f'lone{number}{misses("n1", "n2")}' for number in range(100)]
        shared = [f'shared{number}' for number in range(30)]
        o = Options(PLAIN, 'session', acks='all', token=b'', node='n3', attempts=1)
        library_calls(c, o, [['mput', 'new', *shared]])
        c.mode.value, o.acks = WRITING, '1'
        library_calls(c, o, [['mput', 'new', *lone]])
        crash(c, 'n3')

        o.node = 'n1'
        code, out, talk = kvctl(c, o, 'mget', '-o', 'raw', *lone, *shared, seconds=3)
        equal(out.decode().split()[::2], shared)
        for code, _, talk in (code, out, talk), kvctl(c, o, 'scan', seconds=3):
            contains(talk, 'needs node n3')
            contains(talk, '--acks majority avoids that')
            equal(code, UNAVAILABLE)


if __name__ == '__main__':
    sys.exit(run_tests([sessions_of_any_length_read_on_after_a_crash,
                        a_write_on_a_dead_node_fails_only_its_own_key_and_names_the_node], *sys.argv[1:]))
