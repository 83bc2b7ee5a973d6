# SPDX-License-Identifier: Apache-2.0
"""With two of five nodes down, large collections, deletions and watches need a quorum only of their own keys.

usage: helper_keys.py KVCTL KVD      (TAP on stdout)
"""

import collections
import json
import subprocess
import sys

from helpers.claims import claim
from helpers.cluster import contains, equal, run_tests, wait_for
from helpers.large_collections import PAD, cluster, create, load
from helpers.outages import FIVE, LOST, keeps_quorum, lose_two_of_five, names_where, selected
from helpers.resp import wait_until_serving
from helpers.watches import watch

STUCK_COUNT = 1200  # more than a watch keeps in memory
DELETED_COUNT = 10100  # more than a transaction locks
ROOT_SIZE_MAX = 4 * 2048  # beyond which writers wait for a flush


def fill(r, key, first, count):
    for start in range(first, first + count, 50):
        equal(r('HSET', key, *(word for i in range(start, start + 50) for word in (i, PAD))), ':50')


def root_size(c, key):
    return max(node.get('value_size', 0) for node in c.json('explain', key, '--bucket', 'shop')['nodes'])


def lines_of(path):
    with open(path, encoding='utf-8') as file:
        return file.read().splitlines()


def events(c):
    return [json.loads(line)['key'] for line in lines_of(c.path('events')) if line.endswith('}')]


def put_jobs(c, tag, first, count):
    rows = ''.join(f'job/{{{tag}}}{i}\tv\n' for i in range(first, first + count))
    c.must('load', '-', '--format', 'tsv', '--header', 'no', '-c', 'eventual', '--acks', '1', stdin=rows.encode())


def begin_the_outage(c):
    c.good = names_where('good{}', 4, lambda name: keeps_quorum(c, name))
    c.bad, = names_where('bad{}', 1, lambda name: not keeps_quorum(c, name))
    with selected(c, 'shop') as r:
        for key in c.good[0], c.bad:
            wait_for('transactions', lambda: r('MSET', 'a', 1, 'b', 2) == '+OK')
            fill(r, key, 0, 300)
            wait_for('a flush', lambda: root_size(c, key) < ROOT_SIZE_MAX)
        equal(r('RENAME', c.bad, c.good[1]), '+OK')
    with open(c.path('events'), 'wb') as out, open(c.path('talk'), 'wb') as talk:
        c.watch = subprocess.Popen([c.kvctl, 'watch', 'job/', '-o', 'jsonl'], env=c.environment,
                                   stdout=out, stderr=talk)
    wait_for('the watch', lambda: lines_of(c.path('talk')))
    lose_two_of_five(c)


def a_watch_reports_the_outage_and_goes_on(c):
    wait_for('the news', lambda: len(lines_of(c.path('talk'))) > 1)
    put_jobs(c, c.bad, 0, 1)
    put_jobs(c, c.good[0], 0, 20)
    wait_for('the events', lambda: len(events(c)) >= 20)


def collections_grow_and_are_flushed(c):
    with selected(c, 'shop') as r:
        fill(r, c.good[0], 300, 300)
        fill(r, c.good[2], 0, 600)
        for key in c.good[0], c.good[2]:
            wait_for('a flush', lambda: root_size(c, key) < ROOT_SIZE_MAX)
            equal(len(r('HGETALL', key)), 2 * 600)


def a_renamed_collection_takes_writes_while_its_pages_have_no_quorum(c):
    with selected(c, 'shop') as r:
        fill(r, c.good[1], 300, 300)
        equal(len(r('HGETALL', c.good[1])), 2 * 600)
    claim(root_size(c, c.good[1]), '>', ROOT_SIZE_MAX)


def large_collections_are_loaded(c):
    keys = names_where('loaded{}/hash', 6, lambda name: keeps_quorum(c, name))
    load(c, 'shop', dict.fromkeys(keys, {str(i): PAD for i in range(800)}))
    with selected(c, 'shop') as r:
        equal([r('HLEN', key) for key in keys], [':800'] * len(keys))


def a_script_deletes_more_keys_than_a_transaction_locks(c):
    prefix = f'{{{c.good[3]}}}'
    script = "local n = 0 for i = 1, ARGV[2] do n = n + redis.call('DEL', ARGV[1] .. i) end return n"
    with selected(c, 'shop') as r:
        equal(r('MSET', f'{prefix}1', 'v', f'{prefix}{DELETED_COUNT}', 'v'), '+OK')
        equal(r('EVAL', script, 0, prefix, DELETED_COUNT), ':2')
        equal(r('EXISTS', f'{prefix}1', f'{prefix}{DELETED_COUNT}'), ':0')


def a_watch_of_one_partition_begins_and_reports_no_outage(c):
    for words, key in (['--key', c.good[0]], c.good[0]), ([f'{{{c.good[0]}}}'], f'{{{c.good[0]}}}/a'):
        with watch(c, *words, '--within', '3s') as running:
            c.must('put', key, 'news', '-c', 'strong')
            running.until('news')
            claim('quorum', 'not in', running.end()[1])


def the_watch_gives_each_event_once_however_many_keys_wait(c):
    put_jobs(c, c.bad, 1, STUCK_COUNT)
    put_jobs(c, c.good[0], 20, 20)
    wait_for('the events', lambda: len(set(events(c))) == 40)
    equal(len(events(c)), 40)
    equal(lines_of(c.path('talk'))[2:], [])
    contains(lines_of(c.path('talk'))[1], 'no quorum')


def all_is_made_up_for_when_the_nodes_return(c):
    for node in LOST:
        c.start(node)
    wait_until_serving(c, FIVE)
    wait_for('the events', lambda: len(set(events(c))) == 41 + STUCK_COUNT, 60)
    equal([key for key, count in collections.Counter(events(c)).items() if count > 1], [])
    equal(lines_of(c.path('talk'))[2:], ['kvctl watch: the watch has resumed'])
    with selected(c, 'shop'):
        wait_for('a flush', lambda: root_size(c, c.good[1]) < ROOT_SIZE_MAX)


def main(kvctl, kvd):
    with cluster(kvctl, kvd, nodes=5) as c:
        c.watch = None
        create(c, 'shop')
        try:
            return run_tests([begin_the_outage, a_watch_reports_the_outage_and_goes_on,
                              collections_grow_and_are_flushed,
                              a_renamed_collection_takes_writes_while_its_pages_have_no_quorum,
                              large_collections_are_loaded, a_script_deletes_more_keys_than_a_transaction_locks,
                              a_watch_of_one_partition_begins_and_reports_no_outage,
                              the_watch_gives_each_event_once_however_many_keys_wait,
                              all_is_made_up_for_when_the_nodes_return], c)
        finally:
            if c.watch:
                c.watch.kill()


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
