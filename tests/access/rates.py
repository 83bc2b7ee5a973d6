# SPDX-License-Identifier: Apache-2.0
"""Rate limits of buckets and users against real nodes, on the native port and the Redis port.

usage: rates.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import re
import sys
import time
import urllib.request

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.resp import Connection, addresses
from helpers.users import add_user, enable
from helpers.wire import GET, Wire, decode, nodes

RATE, THROTTLED, BUCKET_FIELD, KEY_FIELD = 100, 18, 13, 4
REFUSAL = re.compile(r'-TRYAGAIN (bucket|user) \w+ is over its rate limit of \d+ requests/s; retry in \d+ ms')


def native_sender(link, bucket):
    """A function that sends a few requests and returns how many were admitted."""
    def send():
        for _ in range(10):
            link.send(GET, {BUCKET_FIELD: bucket, KEY_FIELD: b'k'})
        results = [decode(link.receive()[1]) for _ in range(10)]
        refused = [result for result in results if result['status'] == THROTTLED]
        equal([result for result in refused if not 0 < result['retry_after_ms'] < 2000], [])
        return len(results) - len(refused)
    return send


def redis_sender(redis):
    def send():
        replies = redis.pipeline([('GET', f'k{i}') for i in range(10)])
        equal([reply for reply in replies if reply != '$-1' and not REFUSAL.fullmatch(reply)], [])
        return replies.count('$-1')
    return send


def holds(senders):
    """A second in which the machine stalls shows nothing, so this waits for one that is within a fifth."""
    def measure():
        while sum(send() for send in senders) > 0:
            pass
        start, admitted = time.monotonic(), 0
        while time.monotonic() < start + 1:
            admitted += sum(send() for send in senders)
        return 0.8 <= admitted / (time.monotonic() - start) / RATE <= 1.2
    wait_for('the rate to be within a fifth of the limit', measure)


def throttled(c, limit):
    with open(f'{c.dir}/http', encoding='utf-8') as file, \
            urllib.request.urlopen(f'http://{file.read().split()[0]}/metrics', timeout=30) as answer:
        return int(re.search(rf'kvd_throttled_total{{limit="{limit}"}} (\d+)', answer.read().decode())[1])


def the_limit_of_a_bucket_holds_through_one_node_or_all_and_on_both_ports(c):
    c.must('bucket', 'create', 'shop', '--number', '7', '--rate', str(RATE))
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(contextlib.closing(Wire(node))) for node in nodes(c)]
        redis = stack.enter_context(Connection(addresses(c)[2]))
        equal(redis('SELECT', 'shop'), '+OK')
        holds([native_sender(links[0], 7)])
        holds([native_sender(links[0], 7), native_sender(links[1], 7), redis_sender(redis)])
        equal([native_sender(links[0], 8)() for _ in range(10)], [10] * 10)
    wait_for('the metric', lambda: throttled(c, 'bucket') > 0)


def work_on_many_keys_slows_down_instead_of_stopping_halfway(c):
    keys = [f'm{i}' for i in range(RATE // 2)]
    with Connection(addresses(c)[0]) as redis:
        equal(redis('SELECT', 'shop'), '+OK')

        def run(*words):
            reply = redis(*words)
            return not (isinstance(reply, str) and REFUSAL.fullmatch(reply)) and reply
        equal(wait_for('MSET', lambda: run('MSET', *[word for key in keys for word in (key, 'v')])), '+OK')
        equal(wait_for('DBSIZE', lambda: run('DBSIZE')), f':{len(keys)}')
    equal(len(c.must('export', '--bucket', 'shop').splitlines()), len(keys))
    rows = ''.join(f'{key}\tloaded\n' for key in keys * 2).encode()
    c.must('load', '-', '--bucket', 'shop', '--timeout', '30s', stdin=rows)


def kvctl_reports_the_limit_until_it_is_lifted(c):
    c.must('bucket', 'set', 'shop', '--rate', '1')

    def refusal():
        code, _, talk = c.run('put', 'k', 'v', '--bucket', 'shop', '--timeout', '300ms')
        return code == 7 and talk
    contains(wait_for('exit code 7', refusal), 'bucket shop is over its rate limit of 1 requests/s; retry in ')
    c.must('bucket', 'set', 'shop', '--rate', 'none')
    with contextlib.closing(Wire(nodes(c)[1])) as link:
        equal([native_sender(link, 7)() for _ in range(10)], [10] * 10)


def the_limit_of_a_user_holds_and_denied_requests_use_up_nothing(c):
    add_user(c, 'ann')
    c.must('user', 'grant', 'ann', 'admin')
    equal(c.run('user', 'set', 'ann')[0], 2)
    c.must('user', 'set', 'ann', '--rate', str(RATE))
    equal([user['rate'] for user in c.json('user', 'ls')], [RATE])
    c.must('bucket', 'create', 'slow', '--number', '9', '--rate', '1')
    enable(c)
    with contextlib.closing(Wire(nodes(c)[0])) as link, Connection(addresses(c)[1]) as redis:
        equal(native_sender(link, 9)(), 10)  # each is denied, and none throttled
        claim(native_sender(link.log_in('root'), 9)(), '>', 0)
        equal(redis.pipeline([('AUTH', 'ann', 'ann secret'), ('SELECT', 8)]), ['+OK', '+OK'])
        holds([native_sender(link.log_in('ann'), 7), redis_sender(redis)])
        equal([native_sender(link.log_in('root'), 7)() for _ in range(10)], [10] * 10)
    c.must('auth', 'disable')
    wait_for('the metric', lambda: throttled(c, 'user') > 0)


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        sys.exit(run_tests([
            the_limit_of_a_bucket_holds_through_one_node_or_all_and_on_both_ports,
            work_on_many_keys_slows_down_instead_of_stopping_halfway,
            kvctl_reports_the_limit_until_it_is_lifted,
            the_limit_of_a_user_holds_and_denied_requests_use_up_nothing], cluster))
