# SPDX-License-Identifier: Apache-2.0
"""A program at a pseudo-terminal."""

import os
import pty
import re
import select
import signal
import time

from helpers.cluster import or_skip

PROMPT = 'kvctl> '
# What a line editor sends besides text: colours, movements, modes.
CONTROL = re.compile(r'\x1b(\[[0-9;?]*[A-Za-z]|[()][A-Z0-9]|[=>])')


class Terminal:
    """kvctl, or another program, at a terminal of its own."""

    def __init__(self, ctl, *words, program=None, **variables):
        self.out = ''
        self.pid, self.fd = or_skip(pty.fork)
        if self.pid == 0:
            program = program or ctl.kvctl
            os.execve(program, [program, *words], {**ctl.environment, 'TERM': 'xterm', **variables})

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.pid:
            os.kill(self.pid, signal.SIGKILL)
            os.waitpid(self.pid, 0)
        os.close(self.fd)

    def send(self, text):
        os.write(self.fd, text.encode())

    def read(self, seconds):
        if not select.select([self.fd], [], [], seconds)[0]:
            return False
        try:
            part = os.read(self.fd, 65536).decode('utf-8', 'replace')
        except OSError:  # the terminal has nobody to write to it any more
            return False
        self.out += CONTROL.sub('', part).replace('\r', '')
        return True

    def expect(self, text, seconds=30):
        """Reads until TEXT was written; gives what stood before it and takes both away."""
        end = time.monotonic() + seconds
        while text not in self.out:
            left = end - time.monotonic()
            if left <= 0 or not self.read(left):
                raise AssertionError(f'{text!r} did not come, but {self.out!r}')
        before, _, self.out = self.out.partition(text)
        return before

    def line(self, text):
        """Runs a line; gives what it wrote."""
        self.send(text + '\r')
        return self.expect(PROMPT)

    def complete(self, typed, expected):
        """Types and presses Tab, again if the cluster did not tell in time; drops the output up to EXPECTED."""
        for _ in range(30):
            self.send('\x15' + typed + '\t')
            end = time.monotonic() + 10
            while expected not in self.out and '\x07' not in self.out and time.monotonic() < end:
                self.read(1)
            if expected in self.out:
                return self.expect(expected)
            self.out = ''
        raise AssertionError(f'{typed!r} was not completed to {expected!r}')

    def end(self, seconds=30):
        """The exit code, when it has ended by itself."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.read(0.05)
            pid, status = os.waitpid(self.pid, os.WNOHANG)
            if pid:
                self.pid = 0
                return os.waitstatus_to_exitcode(status)
        raise AssertionError(f'it did not end; {self.out!r}')
