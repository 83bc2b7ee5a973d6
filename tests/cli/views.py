# SPDX-License-Identifier: Apache-2.0
"""The status views: top on a terminal, and the counts that kvctl status shares with the status page.

usage: views.py KVCTL KVD
"""

import fcntl
import struct
import sys
import termios

from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.node_state import status_json
from helpers.terminal import Terminal


def top_fits_a_small_terminal_and_quits_on_q(ctl):
    with Terminal(ctl, 'top') as terminal:
        for lines in 24, 10:
            fcntl.ioctl(terminal.fd, termios.TIOCSWINSZ, struct.pack('4H', lines, 80, 0, 0))
            for _ in range(3):  # the first ones may have been drawn for the size before
                screen = terminal.expect('Press q to quit.')
            equal([line for line in screen[screen.index('3 of 3'):].split('\n') if len(line) > 80], [])
            claim(screen.count('\n'), '<', lines)
            for title in ('IN_FLIGHT', 'STRONG_WRITES', 'NET_OUT/S') if lines == 24 else ('IN_FLIGHT', 'more rows'):
                contains(screen, title)
        terminal.send('q')
        equal(terminal.end(), 0)
        equal(~termios.tcgetattr(terminal.fd)[3] & (termios.ICANON | termios.ECHO), 0)


def status_counts_keys_and_bytes(ctl):
    def all_have(keys, least, most):
        nodes = ctl.json('status')['nodes']
        return all(n.get('keys') == keys and least < n['data_bytes'] < most for n in nodes)
    ctl.must('put', 'small', 'x')
    ctl.must('put', 'large', 'x' * 5000)
    wait_for('two keys', lambda: all_have(2, 5000, 6000))
    ctl.must('del', 'large')
    wait_for('a tombstone is not a key', lambda: all_have(1, 0, 1000))
    wait_for('one key on the page', lambda: status_json(ctl)['counters']['keys'] == 1)


def a_dead_node_shows_its_downtime_and_one_count_of_hints(ctl):
    ctl.kill('n2')
    for i in range(40):
        ctl.must('put', f'hinted/{i}', 'value')

    def all_agree():
        pages = [status_json(ctl, node)['nodes'][1] for node in (0, 2)]
        total = ctl.json('status')['nodes'][1]['hints_pending']
        own = sum(page['hints_pending'] for page in pages)
        return own == total >= 40 and all(page['cluster_hints_pending'] == total for page in pages)
    wait_for('status and both pages show the same count', all_agree)
    first = wait_for('the downtime', lambda: ctl.json('status')['nodes'][1].get('down_ms'))
    wait_for('it grows', lambda: ctl.json('status')['nodes'][1]['down_ms'] > first + 1000)
    wait_for('the page has it', lambda: status_json(ctl)['nodes'][1].get('down_ms', 0) > first)
    contains(ctl.must('status').decode(), 'down for ')
    states = ['STATE', 'normal', 'down', 'normal']
    wait_for('node ls has it',
             lambda: [row.split()[1] for row in ctl.must('node', 'ls').decode().splitlines()] == states)
    equal([n['state'] for n in ctl.json('node', 'ls')], ['normal'] * 3)


def main():
    tests = [top_fits_a_small_terminal_and_quits_on_q, status_counts_keys_and_bytes,
             a_dead_node_shows_its_downtime_and_one_count_of_hints]
    with Cluster(sys.argv[1], sys.argv[2]) as ctl:
        return run_tests(tests, ctl)


if __name__ == '__main__':
    sys.exit(main())
