# SPDX-License-Identifier: Apache-2.0
"""The manual's HTTP service, with requests going while nodes restart and on the last node. One story.

usage: service.py KVCTL KVD SERVICE      (TAP on stdout)
"""

import concurrent.futures
import contextlib
import http.client
import subprocess
import sys

from helpers.cluster import Cluster, contains, equal, run_tests, wait_for


class Service:
    def __init__(self, c):
        self.process = subprocess.Popen([sys.argv[3], c.environment['KVCTL_ENDPOINTS'], 'shop', '0'],
                                        stdout=subprocess.PIPE, text=True)
        self.address = self.process.stdout.readline().split()[-1]
        self.visits = self.doubts = 0

    def close(self):
        self.process.kill()
        self.process.communicate()

    def ask(self, method, path, body=None):
        """The status, the body, and whether that may be stale."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=60)) as connection:
            connection.request(method, path, body)
            response = connection.getresponse()
            return response.status, response.read().decode(), response.getheader('X-Stale') == 'true'

    def use_a_session(self):
        status, session, _ = self.ask('POST', '/sessions', 'ada')
        equal(status, 200)
        path = '/sessions/' + session
        wait_for('the login', lambda: self.ask('GET', path)[:2] == (200, 'ada'))
        equal(self.ask('DELETE', path)[0], 200)
        wait_for('the logout', lambda: self.ask('GET', path)[0] == 404)

    def visit(self):
        """False if the count failed, as it may at the moment of a crash."""
        self.use_a_session()
        status = self.ask('POST', '/visits')[0]
        self.visits += status == 200
        self.doubts += status == 504
        return status == 200

    def visit_during(self, change, *arguments):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            changed = pool.submit(change, *arguments)
            while not changed.done():
                self.visit()
            changed.result()

    def await_greeting(self, text, stale=False):
        wait_for(f'the greeting {text}', lambda: self.ask('GET', '/config/greeting') == (200, text, stale), 60)


def greet(c, text):
    c.must('put', 'config/greeting', text, '--bucket', 'shop')


def the_cache_follows_the_configuration(c, service):
    service.await_greeting('Hello')
    greet(c, 'Welcome')
    service.await_greeting('Welcome')


def requests_go_on_through_a_restart(c, service):
    for change in c.kill, c.start:
        service.visit_during(change, 'n1')
        wait_for('a counted visit', service.visit)


def the_last_node_serves_and_the_cache_knows_that_it_is_stale(c, service):
    for node in 'n1', 'n2':
        service.visit_during(c.kill, node)
    greet(c, 'Sorry')
    service.await_greeting('Welcome', stale=True)
    wait_for('a counted visit', service.visit)
    for _ in range(5):
        equal(service.visit(), True)


def the_cache_and_the_counter_catch_up(c, service):
    service.visit_during(c.start, 'n2')
    service.await_greeting('Sorry')
    count = ['get', 'visits', '--bucket', 'shop', '-c', 'strong']
    wait_for('every visit, once', lambda: 0 <= int(c.must(*count)) - service.visits <= service.doubts)


def it_shows_the_counters_and_ends_cleanly(c, service):
    contains(service.ask('GET', '/metrics')[1], 'kvclient_requests_pending 0\n')
    service.process.terminate()
    equal(service.process.wait(60), 0)


TESTS = [the_cache_follows_the_configuration, requests_go_on_through_a_restart,
         the_last_node_serves_and_the_cache_knows_that_it_is_stale, the_cache_and_the_counter_catch_up,
         it_shows_the_counters_and_ends_cleanly]

if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        cluster.environment['KVCTL_TIMEOUT'] = '30s'
        cluster.must('bucket', 'create', 'shop', '-c', 'available')
        with contextlib.closing(Service(cluster)) as running:
            sys.exit(run_tests(TESTS, cluster, running))
