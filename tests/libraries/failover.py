# SPDX-License-Identifier: Apache-2.0
"""Sentinel clients and BullMQ, with TLS and passwords, while their node is killed, paused or cut off.

sentinel.py, .mjs and .rb get the arguments SETTINGS NAME. To a line "KEY" they reply by writing the key, reading it
back, and printing the port of their node or "error TEXT". SETTINGS is JSON.
"""

import contextlib
import itertools
import json
import os
import signal
import subprocess
import sys

from helpers.certificates import Encrypted
from helpers.claims import claim
from helpers.cluster import Skipped, equal, pause
from helpers.node_state import pid_of
from helpers.resp import address_of, addresses, wait_until_serving
from helpers.users import add_user, enable
from queues import Queue

CLIENTS = {'redis-py': [sys.executable, '-B', 'sentinel.py'], 'ioredis': ['node', 'sentinel.mjs'],
           'node-redis': ['node', 'sentinel.mjs'], 'redis-rb': ['ruby', 'sentinel.rb']}
ERRORS_MAX = 3  # in a row
FIRST_NETWORK = os.readlink('/proc/self/ns/net')


@contextlib.contextmanager
def killed(c):
    c.kill('n1')
    try:
        yield
    finally:
        c.start('n1')


@contextlib.contextmanager
def paused(c):
    pause(pid_of(c, 'n1'))
    try:
        yield
    finally:
        os.kill(pid_of(c, 'n1'), signal.SIGCONT)


@contextlib.contextmanager
def cut_off(c):
    """Its clients still reach it."""
    if os.readlink('/proc/self/ns/net') == FIRST_NETWORK:
        raise Skipped('the firewall rule needs a network namespace')
    rule = f'type filter hook input priority 0; tcp dport {address_of(c, "n1", "peer")[1]} drop;'
    subprocess.run(['/usr/sbin/nft', 'table ip cut { chain in { %s }; }' % rule], check=True)
    try:
        yield
    finally:
        subprocess.run(['/usr/sbin/nft', 'delete table ip cut'], check=True)


def port_of(client):
    for _ in range(ERRORS_MAX + 1):
        answer = client.ask(f'a/{client.name}/{next(client.numbers)}')
        if answer.isdigit():
            return int(answer)
        print(f'# {client.name}: {answer}', flush=True)
    raise AssertionError(answer)


def survive(c, fault, numbers, start_client, group):
    first = addresses(c)[0][1]

    def prepare(one):
        if one is queue:
            queue.build_backlog()
        else:
            equal(port_of(one), first)

    def go_on(one):
        if one is queue:
            queue.drain()
            queue.run_each_kind()
        else:
            claim(port_of(one), '!=', first)

    def settings(user):
        return json.dumps({'sentinels': [{'host': host, 'port': port} for host, port in addresses(c)],
                           'ca': c.path('ca.pem'), 'username': user, 'password': f'{user} secret'})

    wait_until_serving(c, ['n1', 'n2', 'n3'])
    os.mkdir(home := c.path(fault.__name__))
    with contextlib.ExitStack() as stack:
        queue = stack.enter_context(contextlib.closing(Queue('bullmq', settings('root'), home, start_client)))
        queue.numbers = numbers
        started = (start_client([*program, settings('app')], name) for name, program in CLIENTS.items())
        clients = group([queue, *(stack.enter_context(contextlib.closing(client)) for client in started)])
        clients.all('the first node', prepare)
        try:
            with fault(c):
                clients.all(f'the first node is {fault.__name__}', go_on)
        except Skipped as why:
            clients.failures = {**dict.fromkeys([*CLIENTS, queue.name], why), **clients.failures}
        return clients.verdicts(f'finds another node by Sentinel when its own is {fault.__name__}')


def by_sentinel(kvctl, kvd, start_client, group):
    """The last two are the classes Trial and Trials. The user app has no grant for the channels of a Sentinel."""
    c, numbers = Encrypted(kvctl, kvd), itertools.count()
    c.environment['KVD_TLS_CLIENT_AUTH'] = 'false'
    with c:
        add_user(c, 'app', 'readwrite', bucket='*')
        enable(c)
        return [test for fault in (killed, paused, cut_off)
                for test in survive(c, fault, numbers, start_client, group)]
