# SPDX-License-Identifier: Apache-2.0
"""The quorums local and each through the library, kvctl and the Redis port, in two regions of three nodes.

The name of a key says which replicas miss its writes, and nothing repairs them. So a value shows who has
served a read. The tests share one cluster, and the later ones stop its nodes.

usage: local_quorums.py KVCTL KVD DRIVER      (TAP on stdout)
"""

import dataclasses
import json
import os
import signal
import subprocess
import sys
import time

from helpers import large_collections
from helpers.claims import claim
from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.level_clients import CLIENTS, REPLIES, Failure, Options, redis_connection
from helpers.lossy_links import WRITING, LossyNodes, misses
from helpers.nodes import Nodes
from helpers.resp import PATIENCE, get, wait_until_serving

EAST, WEST = ('n1', 'n2', 'n3'), ('n4', 'n5', 'n6')
PLAIN, DEFAULTED, LARGE = 2, 3, 4  # buckets
LOCAL = Options(PLAIN, 'eventual', acks='local', replies='local')
NATIVE = 'library', 'kvctl'
PROMPT_SECONDS = 8  # the Redis port retries other requests for 10 s, and the others here have 30 s


def settings(node):
    return {'KVD_NODE_REGION': 'east' if node in EAST else 'west', 'KVD_SHARDS': '1',
            'KVD_LIMITS_COLLECTION_PAGE_SIZE': '2KiB', 'KVD_LIMITS_VALUE_SIZE': '64KiB'}


def call(c, client, operation, *operands, **changes):
    """Tries again after a failure, since a starved node looks dead. A stale result is never tried again."""
    o = dataclasses.replace(LOCAL, **changes)
    if operation == 'put':
        o.replies = None
    return wait_for(f'{client} to {operation}', lambda: [CLIENTS[client](c, o, operation, *operands)], PATIENCE)[0]


def failure_of(c, client, operation, *operands, **changes):
    o = dataclasses.replace(LOCAL, **changes)
    if operation == 'put':
        o.replies = None

    began = time.monotonic()
    try:
        result = CLIENTS[client](c, o, operation, *operands)
    except Failure as failure:
        claim(time.monotonic() - began, '<', PROMPT_SECONDS)
        return failure
    raise AssertionError(f'{client} {operation} has not failed: {result}')


def sees(c, client, operation, key, **changes):
    return key in call(c, client, operation, key, **changes)


def local_reads(c, node):
    page = get(c, node, '/metrics')[1]
    return int(page.split('kvd_eventual_quorum_reads_total{replies="local"} ')[1].split()[0])


def kill(c, *nodes):
    for node in nodes:
        c.kill(node)
    wait_until_down(c, nodes)


def freeze(c, *nodes):
    for node in nodes:
        c.processes[node].send_signal(signal.SIGSTOP)
    wait_until_down(c, nodes)


def wait_until_down(c, nodes):
    def down_for(node):
        rows = json.loads(get(c, node, '/status.json')[1])['nodes']
        return {row['name'] for row in rows if row['liveness'] == 'down'}
    others = [node for node in EAST if node not in nodes]
    wait_for('east to notice', lambda: all(down_for(node) >= set(nodes) for node in others), PATIENCE)


def a_local_read_sees_the_local_writes_of_its_region_only(c):
    for client in CLIENTS:
        key = f'local/{client}{misses("n1", *WEST)}'
        call(c, 'library', 'put', key, 'v', node='n2')
        equal(c.retry('scan', key, '--bucket', 'plain', '--replica', 'n1', '-o', 'raw'), b'')

        for operation in 'get', 'mget', 'scan', 'unordered':
            seen = [sees(c, client, operation, key, node=node) for node in ('n1', 'n4')]
            equal((client, operation, seen), (client, operation, [True, False]))


def both_regions_see_a_write_with_each(c):
    for client in CLIENTS:
        key = f'each/{client}{misses("n1", "n4")}'
        call(c, client, 'put', key, 'v', acks='each', node='n2')
        equal([call(c, client, 'get', key, node=node) for node in ('n1', 'n4')], [{key: 'v'}] * 2)


def a_request_for_west_that_enters_in_east_is_served_by_west(c):
    for client in NATIVE:
        key = f'west/{client}{misses(*EAST)}'
        call(c, client, 'put', key, 'v', region='west')

        for operation in 'get', 'scan', 'unordered':
            seen = [sees(c, client, operation, key, region=region) for region in ('west', None)]
            equal((client, operation, seen), (client, operation, [True, False]))


def defaults_of_buckets_and_clients_apply(c):
    key = f'default{misses("n1", *WEST)}'
    for bucket in PLAIN, DEFAULTED:
        call(c, 'library', 'put', key, 'v', bucket=bucket, node='n2')

    for client in CLIENTS:
        for default in {'bucket': DEFAULTED}, {'default_replies': 'local'}:
            seen = [sees(c, client, 'get', key, node=node, replies=None, **default) for node in ('n1', 'n4')]
            equal((client, default, seen), (client, default, [True, False]))


def an_error_names_a_wrong_region(c):
    for client in NATIVE:
        for failure in (failure_of(c, client, 'put', 'k', 'v', region='wets'),
                        failure_of(c, client, 'get', 'k', region='wets', bucket=DEFAULTED, replies=None)):
            equal(failure.kind, 'refused')
            contains(str(failure), 'region "wets"')
            contains(str(failure), 'east west')


def wait_counts_the_replicas_of_the_weakest_write(c):
    with redis_connection(c, 'n1', PLAIN) as r:
        for acks, others in ('all', 5), ('each', 3), ('local', 1), ('majority', 1), ('one', 0):
            equal(r('KV.CONSISTENCY', 'eventual', acks), '+OK')
            equal(r('KV.CONSISTENCY', 'writes'), f'eventual {acks}'.encode())
            wait_for('the write', lambda: r('SET', 'waited', 'v') == '+OK', PATIENCE)
            equal((acks, r('WAIT', 0, 0)), (acks, f':{others}'))


def a_large_collection_is_read_without_the_other_region(c):
    """n1 lacks all of its pages."""
    fields = large_collections.sample(1000)['hash']
    kill(c, 'n1')
    c.environment['KVCTL_ENDPOINTS'] = c.address('n2')
    large_collections.load(c, 'large', {'hash': fields})
    Nodes.start(c, 'n1', KVD_ADVERTISE_PEER=c.peers['n1'], **settings('n1'))
    wait_until_serving(c, ['n1'])
    freeze(c, *WEST)

    equal(call(c, 'redis', 'hget', 'hash', min(fields), bucket=LARGE), {'hash': '0'})
    wait_for('local reads of the root and of a page', lambda: local_reads(c, 'n1') >= 2)
    for client in NATIVE:
        equal(call(c, client, 'hget', 'hash', max(fields), bucket=LARGE), {'hash': '0'})


def east_works_alone(c):
    for client in CLIENTS:
        call(c, client, 'put', 'alone', client)
        equal(call(c, client, 'get', 'alone'), {'alone': client})
        call(c, client, 'put', 'alone', client, bucket=DEFAULTED, acks=None)
        equal(sees(c, client, 'scan', 'alone', bucket=DEFAULTED, replies=None), True)

    session = Options(PLAIN, 'session', acks='local', token=b'')
    wait_for('a write in a session', lambda: [CLIENTS['library'](c, session, 'put', 'session', 'v')], PATIENCE)
    for client in NATIVE:
        equal(sees(c, client, 'get', 'session', level='session', replies=None, token=session.token), True)
        contains(str(failure_of(c, client, 'put', 'alone', 'v', acks='each')), 'region west has no majority')
        contains(str(failure_of(c, client, 'get', 'alone', region='west')), 'region west has no majority')


def a_new_client_passes_by_the_endpoints_of_a_silent_region(c):
    """Trying these in turn would take 0.9 s."""
    endpoints = ','.join(c.address(node) for node in WEST + EAST)
    c.retry('put', 'k', 'v', '--bucket', 'defaulted', '--region', 'east', '-e', endpoints, '--timeout', '500ms')


def a_region_without_a_majority_fails_promptly_and_says_so(c):
    kill(c, 'n2', 'n3')
    for client in CLIENTS:
        for failure in (failure_of(c, client, 'put', 'k', 'v'), failure_of(c, client, 'get', 'k'),
                        failure_of(c, client, 'scan', 'k'),
                        failure_of(c, client, 'get', 'k', bucket=DEFAULTED, replies=None),
                        failure_of(c, client, 'put', 'k', 'v', bucket=DEFAULTED, acks=None)):
            equal((failure.kind, str(failure)), ('fails', str(failure)))
            contains(str(failure), 'region east has no majority')

    for client in CLIENTS:
        call(c, client, 'put', 'k', 'v', bucket=DEFAULTED, acks='1')


def a_client_keeps_its_first_region_when_that_is_lost(c):
    words = [f'bucket={PLAIN}', f'replies={REPLIES["local"]}', 'client.timeout_ms=30000',
             f'client.endpoints={c.address("n1")}']
    with subprocess.Popen([c.driver, *words], stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as driver:
        print('put first v', file=driver.stdin, flush=True)
        wait_for('its write', lambda: c.must('scan', 'first', '--bucket', 'plain', '--replica', 'n1', '-o', 'raw',
                                             '-e', c.address('n1')), PATIENCE)

        c.kill('n1')
        for node in WEST:
            c.processes[node].send_signal(signal.SIGCONT)
        call(c, 'library', 'put', 'first', 'west', node='n4')
        contains(driver.communicate('get first\n', PATIENCE)[1], 'region east')


def main(kvctl, kvd, driver):
    with LossyNodes(kvctl, kvd) as c:
        c.driver = os.path.abspath(driver)
        for node in EAST + WEST:
            c.start(node, **settings(node))
        c.form(*EAST, *WEST)
        wait_until_serving(c, EAST + WEST)

        c.environment['KVCTL_TIMEOUT'] = '30s'
        c.must('bucket', 'create', 'plain', '--number', str(PLAIN))
        c.must('bucket', 'create', 'defaulted', '--number', str(DEFAULTED), '--acks', 'local', '--replies', 'local')
        large_collections.create(c, 'large', '--number', str(LARGE))
        c.mode.value = WRITING

        return run_tests([
            a_local_read_sees_the_local_writes_of_its_region_only,
            both_regions_see_a_write_with_each,
            a_request_for_west_that_enters_in_east_is_served_by_west,
            defaults_of_buckets_and_clients_apply,
            an_error_names_a_wrong_region,
            wait_counts_the_replicas_of_the_weakest_write,
            a_large_collection_is_read_without_the_other_region,
            east_works_alone,
            a_new_client_passes_by_the_endpoints_of_a_silent_region,
            a_region_without_a_majority_fails_promptly_and_says_so,
            a_client_keeps_its_first_region_when_that_is_lost], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
