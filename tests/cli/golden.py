# SPDX-License-Identifier: Apache-2.0
"""What kvctl writes, word by word: a transcript of commands against three nodes, tests/cli/golden.txt.

What differs from run to run (ports, identities, versions, times, the order of replicas) stands there as its name.

usage: golden.py KVCTL KVD TRANSCRIPT            checks, as TAP
       golden.py KVCTL KVD TRANSCRIPT --write    writes what the commands of the transcript give
"""

import fcntl
import os
import pty
import struct
import subprocess
import sys
import termios

from helpers.cluster import Cluster, contains, equal, or_skip, run_tests
from helpers.transcript import blocks, prepare, run


def every_command_writes_what_the_transcript_has(ctl):
    wrong = []
    for command, expected in blocks(ctl.transcript)[1]:
        got = run(ctl, command)
        if got != expected.rstrip('\n') + '\n' and not (got == '' and not expected.strip()):
            wrong.append(f'$ {command}\n{got}')
    if wrong:
        raise AssertionError('not as in the transcript (golden.py ... --write takes them over):\n' + '\n'.join(wrong))


def in_terminal(ctl, columns, *words):
    """What kvctl writes to a terminal of that width."""
    reader, writer = or_skip(pty.openpty)
    fcntl.ioctl(writer, termios.TIOCSWINSZ, struct.pack('HHHH', 24, columns, 0, 0))
    with subprocess.Popen([ctl.kvctl, *words], env={**ctl.environment, 'TERM': 'xterm'}, stdin=subprocess.DEVNULL,
                          stdout=writer, stderr=subprocess.PIPE) as process:
        os.close(writer)
        out = b''
        while True:
            try:
                part = os.read(reader, 65536)
            except OSError:  # the terminal has nobody to write to it any more
                break
            if not part:
                break
            out += part
        talk = process.stderr.read().decode()
    os.close(reader)
    equal((process.returncode, talk), (0, ''))
    return out.decode().replace('\r\n', '\n')


def a_narrow_terminal_cuts_what_can_be_spared(ctl):
    nodes = ctl.json('node', 'ls')
    lines = in_terminal(ctl, 100, 'node', 'ls').splitlines()
    equal(len(lines), 4)
    equal([len(line) <= 100 for line in lines], [True] * 4)
    for line, node in zip(lines[1:], nodes):
        equal(line.split()[0], node['name'])
        equal((node['client_address'] in line, node['peer_address'] in line, node['uuid'] in line), (True, True, False))
    # Where there is no room at all, the addresses are whole; where there is enough, or nobody looks, everything is.
    contains(in_terminal(ctl, 20, 'node', 'ls'), nodes[2]['peer_address'])
    contains(in_terminal(ctl, 400, 'node', 'ls'), nodes[0]['uuid'])
    contains(ctl.must('node', 'ls').decode(), nodes[0]['uuid'])


def main(kvctl, kvd, path, write):
    with open(path, encoding='utf-8') as file:
        transcript = file.read()
    with Cluster(kvctl, kvd) as ctl:
        ctl.environment['KVCTL_DIR'] = ctl.dir  # the transcript kills nodes
        prepare(ctl)
        ctl.transcript = transcript
        if write:
            head, commands = blocks(transcript)
            text = head + '\n'.join(f'$ {command}\n{run(ctl, command)}' for command, _ in commands)
            with open(path, 'w', encoding='utf-8') as file:
                file.write(text)
            return 0
        return run_tests([every_command_writes_what_the_transcript_has, a_narrow_terminal_cuts_what_can_be_spared], ctl)


if __name__ == '__main__':
    os.environ.pop('KVD_SHARDS', None)  # the transcript lists the settings
    sys.exit(main(*sys.argv[1:4], '--write' in sys.argv[4:]))
