# SPDX-License-Identifier: Apache-2.0
"""One request at a level, through the library, kvctl or the Redis port.

Each client returns what it has read as a dict without the absent keys, or raises Failure.
"""

import base64
import dataclasses
import pathlib
import subprocess
import tempfile

from helpers.resp import Connection, address_of

BOUND_SECONDS = 1  # the library's default
LEVELS = {None: 0, 'eventual': 1, 'session': 2, 'bounded': 3, 'strong': 4, 'available': 5}  # enum kv_level
ACKS = {None: 0, '1': 1, 'majority': 2, 'all': 3, 'any': 4, 'local': 5, 'each': 6}  # enum kv_acks
REPLIES = {None: 0, '1': 1, 'majority': 2, 'all': 3, 'local': 4}  # enum kv_replies
STATUSES = {'UNAVAILABLE': 'fails', 'DEADLINE': 'fails', 'IN_DOUBT': 'doubt', 'INVALID': 'refused'}
EXIT_CODES, ABSENT = {5: 'fails', 6: 'fails', 8: 'doubt', 2: 'refused'}, 3
REDIS_CODES = {'-TRYAGAIN': 'fails', '-INDOUBT': 'doubt', '-UNSUPPORTED': 'refused', '-ERR': 'refused'}


class Failure(AssertionError):
    """KIND is fails, doubt, refused, or None for any other error."""

    def __init__(self, kind, text):
        super().__init__(text)
        self.kind = kind


@dataclasses.dataclass
class Options:
    bucket: int
    level: str
    acks: str = None
    replies: str = None
    default_replies: str = None  # of the client
    token: bytes = None  # of a session; the library updates it
    connection: Connection = None  # of a Redis session
    node: str = 'n1'
    region: str = None  # not for the Redis port, which has that of its node
    attempts: int = None  # of the library
    seconds: int = 30  # the Redis port has its own timeout


def rows_of(output):
    return dict(line.split('\t') for line in output.decode().splitlines())


def library_calls(c, o, calls):
    """CALLS are lists of words for levels_driver.c, which is c.driver."""
    settings = {'bucket': o.bucket, 'level': LEVELS[o.level], 'acks': ACKS[o.acks], 'replies': REPLIES[o.replies],
                'client.endpoints': c.address(o.node), 'client.route': 'endpoint', 'client.hedge_ms': 0,
                'client.retry_attempts': o.attempts, 'client.region': o.region,
                'client.timeout_ms': o.seconds * 1000, 'client.replies': o.default_replies}
    with tempfile.NamedTemporaryFile(dir=c.base) as file:
        session = pathlib.Path(file.name)
        if o.token is not None:
            session.write_bytes(o.token)
            settings['session'] = session
        words = [f'{name}={value}' for name, value in settings.items() if value is not None]
        done = subprocess.run([c.driver, *words], input=''.join(' '.join(call) + '\n' for call in calls).encode(),
                              capture_output=True, timeout=120, check=False)
        if done.returncode != 0:
            raise Failure(STATUSES.get(done.stderr.decode().partition(' ')[0]), done.stderr.decode())
        if o.token is not None:
            o.token = session.read_bytes()
    return rows_of(done.stdout)


def library(c, o, operation, *operands):
    call = ['do', 'HGET'] if operation == 'hget' else [operation]
    return library_calls(c, o, [[*call, *operands]])


def kvctl(c, o, operation, *operands):
    words = {'mget': ['mget', '-o', 'raw'], 'hget': ['do', 'HGET'], 'scan': ['scan', '-o', 'raw'],
             'unordered': ['export', '--format', 'tsv', '--prefix']}.get(operation, [operation])
    words += [*operands, '--bucket', str(o.bucket), '--timeout', f'{o.seconds}s',
              '-c', f'bounded={BOUND_SECONDS}s' if o.level == 'bounded' else o.level]
    if o.acks and operation in ('put', 'del'):
        words += '--acks', o.acks
    if o.replies:
        words += '--replies', o.replies
    if o.region:
        words += '--region', o.region

    variables = {'KVCTL_REPLIES': o.default_replies} if o.default_replies else {}
    with tempfile.NamedTemporaryFile(dir=c.base) as file:
        if o.token is not None:
            pathlib.Path(file.name).write_bytes(base64.b64encode(o.token))
            words += '--session-file', file.name
        code, out, talk = c.run(*words, seconds=120, KVCTL_ENDPOINTS=c.address(o.node), **variables)

    if code not in (0, ABSENT):
        raise Failure(EXIT_CODES.get(code), f'exit code {code}: {talk}')
    if operation in ('get', 'hget'):
        return {operands[0]: out.decode()} if code == 0 else {}
    return {} if operation in ('put', 'del') else rows_of(out)


def checked(reply):
    if reply is None:
        raise Failure(None, 'the connection has closed')
    if isinstance(reply, str) and reply.startswith('-'):
        raise Failure(REDIS_CODES.get(reply.split()[0]), reply)
    return reply


def redis_connection(c, node, bucket):
    r = Connection(address_of(c, node, 'redis'))
    checked(r('SELECT', bucket))
    return r


def redis(c, o, operation, *operands):
    """Redis lists only keys, so the values of a scan are None."""
    if not o.connection:
        with redis_connection(c, o.node, o.bucket) as r:
            return redis(c, dataclasses.replace(o, connection=r), operation, *operands)

    level = [o.level, BOUND_SECONDS * 1000] if o.level == 'bounded' else [o.level]
    if o.acks and o.level in ('eventual', 'session'):
        level.append(o.acks)
    prefix = ['KV.WITH', *level, *(['REPLIES', o.replies] if o.replies else [])]
    if o.default_replies:
        checked(o.connection('KV.CONSISTENCY', *level, 'REPLIES', o.default_replies))
        prefix = []

    def send(*words):
        return checked(o.connection(*prefix, *words))

    if operation == 'scan':
        return dict.fromkeys(key.decode() for key in send('KEYS', operands[0] + '*'))
    if operation == 'unordered':
        cursor, keys = send('SCAN', 0)
        while cursor != b'0':
            cursor, page = send('SCAN', cursor)
            keys += page
        return dict.fromkeys(key.decode() for key in keys)

    reply = send('SET' if operation == 'put' else operation.upper(), *operands)
    values = reply if operation == 'mget' else [reply]
    return {key: value.decode() for key, value in zip(operands, values) if isinstance(value, bytes)}


CLIENTS = {'library': library, 'kvctl': kvctl, 'redis': redis}
