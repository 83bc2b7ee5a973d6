# SPDX-License-Identifier: Apache-2.0
"""Every cell of levels.txt against real nodes, and the manual's table of levels against levels.txt.

Each condition has a cluster of its own. Each cell has keys of its own, because a read repairs what it meets.

KV_CONDITIONS='stale moving' runs only those conditions.

usage: levels.py KVCTL KVD DRIVER CONCEPTS_MD      (TAP on stdout)
"""

import collections
import contextlib
import dataclasses
import functools
import itertools
import json
import multiprocessing
import os
import pathlib
import signal
import sys
import threading
import time

from helpers.claims import claim
from helpers.cluster import equal, run_tests, wait_for
from helpers.level_clients import BOUND_SECONDS, CLIENTS, Failure, Options, library_calls, redis_connection
from helpers.lossy_links import MOVING, READING, WRITING, LossyNodes, misses, never
from helpers.resp import PATIENCE, get, together, wait_until_serving

Cell = collections.namedtuple('Cell', 'level acks replies operation client')
CONDITIONS = 'healthy', 'stale', 'one_down', 'two_down', 'moving'
READS, SCANS, WRITES = ('get', 'mget', 'hget', 'scan', 'unordered'), ('scan', 'unordered'), ('put', 'del')
NODES = 'n1', 'n2', 'n3'
BUCKETS = {'plain': (2, []), 'bucket:majority': (3, ['--replies', 'majority']),
           'bucket:all': (4, ['--replies', 'all']), 'available': (5, ['-c', 'available'])}
UNAVAILABLE = 5  # kvctl's exit code
OWN_BUCKETS = 1000  # and up, for Redis scans of a whole bucket, which would repair the keys of other cells

# Who has the write of each key of a cell, with its coordinator first. A read of one key takes the first.
# No replica has all keys of a cell, so a scan of one replica is stale wherever it runs.
HOLDERS = {'1': [('n3',), ('n2',)], 'majority': [('n3', 'n2'), ('n1', 'n3'), ('n2', 'n1')], 'all': [NODES]}
REDIS_SESSION_HOLDERS = {'1': [('n1',)], 'majority': [('n1', 'n3')], 'all': [NODES]}
COPIES = {'majority': 2, 'local': 2, 'each': 2, 'all': 3}
FILLERS = 400  # keys that make a session forget the earlier ones
SPARES = 6  # further tries to see a stale read
TRIES = 3  # of a request that must succeed, since a starved node looks dead. A stale result is never tried again
FAILURE_SECONDS = 8  # the timeout of a request that must fail
PROMPT_SECONDS = 0.4  # a node gives up its last round a little before the half second has passed
IN_FLIGHT = threading.Semaphore(16)  # more requests at once make the nodes of a busy machine time out
REASONS = 'applies only to eventual reads', "followed by 'any'"
IN_THE_MANUAL = {'fresh': 'Fresh', 'prompt': 'Fresh', 'any': 'May be stale', 'works': 'Works', 'fails': 'Fails'}


def is_possible(cell):
    """A hash is written strongly. A Redis scan by partition needs a bucket of its own, which has no policy."""
    if cell.operation == 'hget':
        return cell.acks == 'majority'
    return not (cell.operation == 'unordered' and cell.client == 'redis' and cell.replies.startswith('bucket:'))


def load_table():
    """For each cell, its result in each condition."""
    table = {}
    for line in pathlib.Path(__file__).with_suffix('.txt').read_text(encoding='utf-8').splitlines():
        if not line or line.startswith('#'):
            continue
        level, acks, replies, operations, clients, *results = line.split()
        for operation in READS if operations == 'reads' else operations.split(','):
            for client in CLIENTS if clients == 'all' else clients.split(','):
                table[Cell(level, acks, replies, operation, client)] = dict(zip(CONDITIONS, results, strict=True))
    return {cell: results for cell, results in table.items() if is_possible(cell)}


@dataclasses.dataclass
class Key:
    name: str
    holders: tuple
    before: str  # None: absent
    after: str


class Trial:
    """One run of a cell: its options, its keys, and what came of it."""

    def __init__(self, cell, expected, condition, number, tag):
        self.cell, self.expected, self.prefix = cell, expected, f'{{{tag}}}{number}/'
        self.result = self.detail = self.seconds = None
        self.in_session = cell.level in ('session', 'long')
        self.may_fail = not {'fails', 'doubt'}.isdisjoint(expected.split('|'))
        self.options = self.choose_options(number)
        self.keys = self.choose_keys(condition)

    def choose_options(self, number):
        cell = self.cell
        o = Options(BUCKETS['plain'][0], 'session' if cell.level == 'long' else cell.level)
        if cell.level == 'available' and cell.replies == '-':
            o.bucket = BUCKETS['available'][0]
        if cell.operation == 'unordered' and cell.client == 'redis':
            o.bucket = OWN_BUCKETS + number

        for word in cell.replies.split(','):
            if word in BUCKETS:
                o.bucket = BUCKETS[word][0]
            elif word.startswith('client:'):
                o.default_replies = word.removeprefix('client:')
            elif word != '-':
                o.replies = word

        # Programs pass one set of options to puts and gets, so reads get the acks too, and must ignore them.
        if cell.acks != '-' and cell.level in ('eventual', 'session', 'long'):
            o.acks = cell.acks
        if self.may_fail:
            o.seconds = FAILURE_SECONDS
        return o

    def choose_keys(self, condition):
        cell = self.cell
        if cell.operation in WRITES:
            name = self.prefix + (never('n3') if condition == 'stale' else '')
            return [Key(name, (), 'old', 'new' if cell.operation == 'put' else None)]

        def key(label, holders, before, after):
            others = [node for node in NODES if node not in holders]
            return Key(f'{self.prefix}{label}{misses(*others)}', holders, before, after)

        holders = (REDIS_SESSION_HOLDERS if self.in_session and cell.client == 'redis' else HOLDERS)[cell.acks]
        if cell.operation in ('get', 'hget'):
            return [key('one', holders[0], 'old' if cell.operation == 'get' else None, 'new')]

        keys = [key('changed', holders[0], 'old', 'new')]
        keys += [key(f'added{number}', some, None, 'new') for number, some in enumerate(holders)]
        if cell.acks == 'majority':
            keys.append(key('deleted', holders[0], 'old', None))
        return keys

    def operands(self):
        names = [key.name for key in self.keys]
        if self.cell.operation in SCANS:
            return [self.prefix]
        return names + {'hget': ['field'], 'put': ['new']}.get(self.cell.operation, [])

    def judge(self, rows):
        """Fresh or stale; or wrong, if a key has a value that it never had."""
        def shows(key, value):
            if self.cell.client == 'redis' and self.cell.operation in SCANS:
                return (key.name in rows) == (value is not None)
            return rows.get(key.name) == value

        if set(rows) - {key.name for key in self.keys}:
            return 'wrong'
        if all(shows(key, key.after) for key in self.keys):
            return 'fresh'
        return 'stale' if all(shows(key, key.after) or shows(key, key.before) for key in self.keys) else 'wrong'

    def try_once(self, c):
        began = time.monotonic()
        try:
            self.detail = CLIENTS[self.cell.client](c, self.options, self.cell.operation, *self.operands())
            self.result = 'works' if self.cell.operation in WRITES else self.judge(self.detail)
        except Failure as failure:
            self.result, self.detail = failure.kind, str(failure)
        self.seconds = time.monotonic() - began

    def run(self, c):
        mostly_waits = self.may_fail and (self.cell.client == 'redis' or self.in_session)
        with contextlib.nullcontext() if mostly_waits else IN_FLIGHT:
            for _ in range(TRIES):
                self.try_once(c)
                if self.may_fail or self.result not in ('fails', 'doubt'):
                    return
                sys.stdout.write(f'# {" ".join(self.cell)} has failed once: {self.detail!r}\n')

    def is_as_expected(self):
        if self.expected == 'any':
            return self.result in ('fresh', 'stale')
        if self.expected == 'prompt':
            return self.result == 'fresh' or (self.result == 'stale' and self.seconds >= PROMPT_SECONDS)
        if self.expected == 'refused':
            return self.result == 'refused' and any(reason in self.detail for reason in REASONS)
        return self.result in self.expected.split('|')


def redis_write(trial, key):
    if trial.cell.operation == 'hget':
        return ['HSET', key.name, 'field', key.after]
    if key.after is None:
        return ['DEL', key.name]
    if trial.options.bucket == BUCKETS['available'][0]:
        return ['KV.WITH', 'strong', 'SET', key.name, key.after]
    return ['KV.WITH', 'session' if trial.in_session else 'eventual', trial.cell.acks, 'SET', key.name, key.after]


def library_write(trial, key):
    if trial.cell.operation == 'hget':
        return ['do', 'HSET', key.name, 'field', key.after]
    return ['del', key.name] if key.after is None else ['put', key.name, key.after]


def insist(r, commands):
    """Repeats the commands that time out on a busy machine."""
    def all_are_done():
        replies = r.pipeline(commands)
        commands[:] = [words for words, reply in zip(commands, replies) if str(reply).startswith('-')]
        equal([reply for reply in replies if str(reply).startswith('-')], [])
        return True
    wait_for('the writes', all_are_done, PATIENCE)


def send(c, node, bucket, commands):
    with IN_FLIGHT, redis_connection(c, node, bucket) as r:
        insist(r, commands)


def write_old_values(c, trials):
    commands = collections.defaultdict(list)
    for trial in trials:
        level = ['strong'] if trial.options.bucket == BUCKETS['available'][0] else ['eventual', 'all']
        commands[trial.options.bucket] += [['KV.WITH', *level, 'SET', key.name, key.before]
                                           for key in trial.keys if key.before]
    together([functools.partial(send, c, 'n1', *pair) for pair in commands.items()])

    # A strong write does not wait for the third replica.
    wait_for('the old values', lambda: all(copies.get(key.name) == key.before for copies in replicas(c, NODES)
                                           for trial in trials for key in trial.keys), PATIENCE)


def fillers(trial):
    return [f'filler/{trial.cell.acks}/{trial.cell.operation}/{trial.cell.client}/{n}' for n in range(FILLERS)]


def write_native_session(c, trials):
    """The library makes the session, and each trial gets its token. The library's own retry would change nodes."""
    o = dataclasses.replace(trials[0].options, level=None, replies=None, token=b'', seconds=30, attempts=1)
    for o.node in NODES:
        calls = [library_write(trial, key) for trial in trials for key in trial.keys if key.holders[0] == o.node]
        if o.node == NODES[-1] and trials[0].cell.level == 'long':
            calls.append(['mput', 'v', *fillers(trials[0])])
        wait_for('the writes of a session', lambda: [library_calls(c, o, calls)], PATIENCE)
    for trial in trials:
        trial.options.token = o.token


def write_redis_session(c, stack, trial):
    r = trial.options.connection = stack.enter_context(redis_connection(c, 'n1', trial.options.bucket))
    equal(r('KV.CONSISTENCY', 'session', trial.cell.acks), '+OK')
    insist(r, [redis_write(trial, key) for key in trial.keys])
    if trial.cell.level == 'long':
        with IN_FLIGHT:
            insist(r, [['SET', name, 'v'] for name in fillers(trial)])


def write_plainly(c, trial):
    for key in trial.keys:
        send(c, key.holders[0], trial.options.bucket, [redis_write(trial, key)])


def write_new_values(c, stack, reads):
    writers, sessions = [], collections.defaultdict(list)
    for trial in reads:
        if not trial.in_session:
            writers.append(functools.partial(write_plainly, c, trial))
        elif trial.cell.client == 'redis':
            writers.append(functools.partial(write_redis_session, c, stack, trial))
        else:
            sessions[trial.cell.level, trial.cell.acks].append(trial)
    together(writers + [functools.partial(write_native_session, c, trials) for trials in sessions.values()])


def replicas(c, nodes):
    """What each node has stored. The hashes that this test writes all count as new."""
    def copies(node):
        rows = map(json.loads, c.must('export', '--replica', node, '--timeout', '30s').splitlines())
        return {row['key']: 'new' if 'type' in row else row['value'] for row in rows}
    return together([functools.partial(copies, node) for node in nodes])


def assert_replicas_differ(c, reads):
    def as_planned():
        equal([(node, key.name) for node, copies in zip(NODES, replicas(c, NODES))
               for trial in reads for key in trial.keys
               if copies.get(key.name) != (key.after if node in key.holders else key.before)], [])
        return True
    wait_for('each write to be on its holders and nowhere else', as_planned)


def check_copies(c, writes):
    """A write that works is on enough replicas, and one that fails for sure is on none."""
    stored = replicas(c, c.processes)
    for trial in writes:
        key, = trial.keys
        count = sum(copies.get(key.name) == key.after for node, copies in zip(c.processes, stored) if node in NODES)
        least = COPIES.get(trial.cell.acks, 2 if trial.cell.level == 'strong' else 1)
        if trial.result == 'works' and trial.cell.level == 'available':
            # A held write is in no replica yet, but its holder shows it.
            o = dataclasses.replace(trial.options, level='eventual')
            count += CLIENTS['redis'](c, o, 'get', key.name).get(key.name) == key.after
        if (trial.result == 'works' and count < least) or (trial.result in ('fails', 'refused') and count > 0):
            trial.result, trial.detail = 'wrong', f'{trial.result}, and is on {count} replicas'


def form(c):
    c.form(*NODES)
    wait_until_serving(c, NODES)
    for name, (number, flags) in BUCKETS.items():
        c.must('bucket', 'create', name.replace(':', '-'), '--number', str(number), *flags, '--timeout', '30s')
    for number, _ in BUCKETS.values():
        c.retry('scan', '--bucket', str(number), '-c', 'session')  # needs the key index of every node


def moving_partitions(c):
    return {move['partition'] for move in c.json('move', 'ls', '--timeout', '30s')['moves']
            if move['stage'] == 'copying'}


def begin_moves(c):
    """Returns the hash tags of partitions that are moving to n4, and will be until the links open."""
    c.start('n4')
    c.retry('node', 'add', c.address('n4', 'peer'))
    c.must('cluster', 'commit', '--timeout', '30s')
    moving = wait_for('the moves', lambda: moving_partitions(c), PATIENCE)
    tags = {}
    for tag in itertools.count():
        partition = c.json('partition', 'locate', f'{{{tag}}}', '--timeout', '30s')['partition']
        if partition in moving:
            tags[partition] = tag
        if len(tags) == min(len(moving), 3):
            return tags


def stop(c, nodes):
    for node in nodes:
        c.kill(node)
        c.stop_relay(node)

    def down_for(node):
        rows = json.loads(get(c, node, '/status.json')[1])['nodes']
        return {row['name'] for row in rows if row['liveness'] == 'down'}
    wait_for('the others to notice', lambda: all(down_for(node) == set(nodes) for node in c.processes), PATIENCE)

    # That page shows one shard's verdict. A shard that has not noticed yet would leave a write in doubt.
    def wait_for_refusal(tag):
        acks = 'all' if len(nodes) == 1 else 'majority'
        put = 'put', f'{{{tag}}}', 'x', '--bucket', str(OWN_BUCKETS - 1), '--acks', acks
        wait_for('every shard to notice', lambda: c.run(*put, '--timeout', '2s')[0] == UNAVAILABLE, PATIENCE)
    if nodes:
        together([functools.partial(wait_for_refusal, tag) for tag in range(16)])


def run_all(c, trials, only_waiting):
    """Sets the event ONLY_WAITING once the rest are failures, which take the Redis port 10 s."""
    due = time.monotonic() + BOUND_SECONDS

    def run(trial):
        if trial.cell.level == 'bounded':
            wait_for('the writes to be older than the bound', lambda: time.monotonic() > due)
        trial.run(c)

    def run_those(is_chosen):
        together([functools.partial(run, trial) for trial in trials if is_chosen(trial)])

    def run_the_successes():
        run_those(lambda trial: not trial.may_fail and trial.expected != 'prompt')
        only_waiting.set()

    # These go first: among the others they would be slow, and so would be allowed to be stale.
    run_those(lambda trial: trial.expected == 'prompt')
    together([run_the_successes, lambda: run_those(lambda trial: trial.may_fail)])


def assert_stale_reads_were_seen(c, reads, spares):
    """Otherwise a fresh cell of that client and operation proves nothing."""
    def kinds_seen():
        return {trial.cell[3:] for trial in reads + spares if trial.result == 'stale' and trial.expected == 'any'}

    wanted = set(itertools.product(READS, CLIENTS))
    for _ in range(SPARES):
        unseen = wanted - kinds_seen()
        unused = {trial.cell[3:]: trial for trial in spares if trial.cell[3:] in unseen and trial.seconds is None}
        together([functools.partial(trial.run, c) for trial in unused.values()])
    equal(wanted - kinds_seen(), set())


def run_condition(condition, only_waiting, kvctl, kvd, driver):
    table = load_table()
    with LossyNodes(kvctl, kvd) as c, contextlib.ExitStack() as stack:
        c.driver = os.path.abspath(driver)
        form(c)
        tags = {tag: tag for tag in range(16)}
        if condition == 'moving':
            c.mode.value = MOVING
            tags = begin_moves(c)

        numbers, turns = itertools.count(), itertools.cycle(tags.values())

        def trials_of(cells):
            return [Trial(cell, table[cell][condition], condition, next(numbers), next(turns)) for cell in cells]
        trials = trials_of(table)
        reads = [trial for trial in trials if trial.cell.operation in READS]
        spares = trials_of([cell for cell in table if cell[:3] == ('eventual', 'majority', '1')] * SPARES)
        write_old_values(c, trials + spares)

        if condition == 'healthy':
            write_new_values(c, stack, reads)
        else:
            c.mode.value = WRITING
            write_new_values(c, stack, reads + spares)
            assert_replicas_differ(c, reads + spares)
            stop(c, {'one_down': ['n3'], 'two_down': ['n2', 'n3']}.get(condition, []))
            c.mode.value = READING

        run_all(c, trials, only_waiting)
        check_copies(c, [trial for trial in trials if trial.cell.operation in WRITES])

        print(f'# {condition}:', dict(collections.Counter(trial.result for trial in trials)))
        wrong = [trial for trial in trials if not trial.is_as_expected()]
        for trial in wrong:
            print(f'# {condition}, {" ".join(trial.cell)}: expected {trial.expected},',
                  f'got {trial.result} after {trial.seconds:.2f} s: {trial.detail!r}')
        equal(len(wrong), 0)

        if condition != 'healthy':
            assert_stale_reads_were_seen(c, reads, spares)
        if condition == 'moving':
            wait_for('the same moves', lambda: moving_partitions(c) >= set(tags))


def every_cell_holds(*programs):
    """Each condition is a process, which begins when the one before only waits."""
    def run(condition, only_waiting):
        try:
            run_condition(condition, only_waiting, *programs[:3])
        finally:
            only_waiting.set()

    fork, processes = multiprocessing.get_context('fork'), {}
    try:
        for condition in os.environ.get('KV_CONDITIONS', 'stale one_down two_down moving healthy').split():
            only_waiting = fork.Event()
            process = processes[condition] = fork.Process(target=run, args=(condition, only_waiting))
            process.start()
            while process.is_alive() and not only_waiting.wait(1):
                pass
        for process in processes.values():
            process.join()
    finally:
        for process in processes.values():
            process.terminate()
    equal([condition for condition, process in processes.items() if process.exitcode != 0], [])


def the_manual_shows_the_same_results(*programs):
    """Each of its rows is a get or a put. Its column for three nodes stands for three conditions."""
    text = pathlib.Path(programs[3]).read_text(encoding='utf-8').split('## What each level returns')[1]
    lines = [line for line in text.split('\n#')[0].splitlines() if line.startswith('|')]
    rows = [[cell.strip().replace('`', '') for cell in line.split('|')[1:-1]] for line in lines[2:]]
    claim(len(rows), '>', 10)

    table = load_table()
    for request, levels, acks, replies, all_up, one_down, two_down in rows:
        shown = {'healthy': all_up, 'moving': all_up, 'one_down': one_down, 'two_down': two_down}
        if request == 'Get':
            shown['stale'] = all_up

        for words in itertools.product(*((words or '-').split(', ') for words in (levels, acks, replies))):
            for client in ('library', 'kvctl') if words[0] == 'session' else CLIENTS:
                cell = Cell(*words, request.lower(), client)
                equal((cell, shown), (cell, {name: IN_THE_MANUAL[table[cell][name]] for name in shown}))


if __name__ == '__main__':
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    sys.exit(run_tests([the_manual_shows_the_same_results, every_cell_holds], *sys.argv[1:]))
