# SPDX-License-Identifier: Apache-2.0
"""Control characters in stored text never reach a terminal, and reach a pipe unchanged.

usage: terminal.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import os
import pty
import subprocess
import sys

from helpers.cluster import Cluster, contains, equal, or_skip, run_tests

STORED = '\x1b]0;title\x07\x9b2J'


def on_terminal(c, *words):
    """What the command writes to a terminal, on both streams."""
    ours, theirs = or_skip(pty.openpty)
    shown = b''
    with subprocess.Popen([c.kvctl, *words], env=c.environment, stdin=subprocess.DEVNULL, stdout=theirs,
                          stderr=theirs):
        os.close(theirs)
        with contextlib.suppress(OSError):  # EIO: the command has ended
            while part := os.read(ours, 65536):
                shown += part
    os.close(ours)
    return shown.decode()


def no_command_passes_a_stored_sequence_on(c):
    for words in (['get', 'job'], ['get', 'job', '-o', 'json'], ['mget', 'job', '-o', 'raw'], ['scan'],
                  ['scan', '-o', 'raw'], ['export', '--format', 'tsv'], ['export', '--format', 'csv'], ['export'],
                  ['watch', 'job', '--initial', '--limit', '1'], ['lock', 'job', '--within', '2s', '--', 'true'],
                  ['elect', 'job', 'me', '--within', '2s'], ['saga', 'ls'], ['get', 'no' + STORED]):
        shown = on_terminal(c, *words)
        equal((words, shown, 'title' in shown, [byte for byte in '\x1b\x07\x9b' if byte in shown]),
              (words, shown, True, []))


def a_pipe_gets_the_bytes_themselves(c):
    equal(c.must('get', 'job'), STORED.encode())
    contains(c.must('watch', 'job', '--initial', '--limit', '1'), STORED.encode())


def colours_of_kvctl_itself_pass(c):
    contains(on_terminal(c, 'status'), '\x1b[0m')


def main(kvctl, kvd):
    with Cluster(kvctl, kvd, nodes=1) as c:
        c.environment.update(KVCTL_TIMEOUT='20s', NO_COLOR='')
        c.must('put', 'job', STORED, '-c', 'strong')
        c.must('put', 'kv-saga/t/state/' + STORED, 'no record', '-c', 'strong')
        return run_tests([no_command_passes_a_stored_sequence_on, a_pipe_gets_the_bytes_themselves,
                          colours_of_kvctl_itself_pass], c)


if __name__ == '__main__':
    sys.exit(main(*sys.argv[1:]))
