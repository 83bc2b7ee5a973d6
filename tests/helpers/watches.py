# SPDX-License-Identifier: Apache-2.0
"""kvctl watch in the background."""

import subprocess

from helpers.cluster import contains
from helpers.resp import PATIENCE


class Running:
    """A program whose output is read line by line. The test's time limit ends a read that never returns."""

    def __init__(self, c, *argv, **variables):
        self.process = subprocess.Popen(argv, env={**c.environment, **variables}, stdin=subprocess.DEVNULL,
                                        stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def until(self, part):
        """The lines up to the first that has PART. Events may repeat, so tests look for the expected one."""
        lines = []
        while not lines or part not in lines[-1]:
            lines.append(self.process.stdout.readline())
            if not lines[-1]:
                raise AssertionError(f'no {part!r} in {lines}: {self.process.stderr.read()}')
        return lines

    def end(self):
        talk = self.process.stderr.read()
        return self.process.wait(PATIENCE), talk


def watch(c, *words, **variables):
    running = Running(c, c.kvctl, 'watch', *words, **variables)
    contains(running.process.stderr.readline(), 'waiting for changes')
    return running
