# SPDX-License-Identifier: Apache-2.0
"""Runs unmodified programs one at a time and in virtual time, so that they do the same in every run.

cost/turns.h is the other side.
"""

import enum
import os
import select
import socket
import struct
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

SECOND = 1_000_000  # times are in microseconds
START_TIME = 1000 * SECOND
ROUND_TIME = 20  # passes when a process has done something: the latency of the network
PATIENCE = 120 * SECOND
TURN_REAL_SECONDS_MAX = 300
TURN = struct.Struct('=QQ16s')
REPORT = struct.Struct('=QQ')

# In production a thread of jemalloc returns memory. Without it, whichever request runs just then would pay.
MALLOC_CONF = 'background_thread:false,dirty_decay_ms:-1,muzzy_decay_ms:-1'


class Order(enum.IntEnum):
    RUN = 0
    COUNT = 1  # callgrind starts from zero
    DUMP = 2  # it writes a profile


class Process:
    """A program whose standard input and output are the socket `io`. With PROFILED, it runs under callgrind."""

    def __init__(self, home: Path, command: Sequence[str], environment: dict[str, str], profiled: bool) -> None:
        self.home = home
        self.deadline = 0
        self.hung_thread = ''  # threads of this name get no turns
        self.profile_count = 0
        self.turns, their_turns = socket.socketpair()
        self.io, their_io = socket.socketpair()
        self.turns.settimeout(TURN_REAL_SECONDS_MAX)

        environment = dict(environment, LOCKSTEP_FD=str(their_turns.fileno()), LOCKSTEP_PROGRAM=command[0])
        if profiled:
            command = ['valgrind', '-q', '--tool=callgrind', '--instr-atstart=no', '--collect-atstart=no',
                       '--dump-line=no', '--separate-recs=1', '--compress-strings=no', '--read-inline-info=no',
                       '--vgdb=no', f'--callgrind-out-file={home}/profile.%p', *command]

        with their_turns, their_io, open(home / 'log', 'wb') as log:
            self.child = subprocess.Popen(command, cwd=home, env=environment, pass_fds=[their_turns.fileno()],
                                          stdin=their_io.fileno(), stdout=their_io.fileno(), stderr=log)

    def take_turn(self, now: int, order: Order) -> bool:
        """Returns whether it did anything. Raises RuntimeError if it hangs or fails."""
        self.turns.sendall(TURN.pack(now, order, self.hung_thread.encode()))
        try:
            report = self.turns.recv(REPORT.size)
        except TimeoutError:
            raise self.failure('blocks in a function that preload.c does not replace') from None
        except ConnectionResetError:
            raise self.failure('did not start') from None

        if not report:
            if self.child.wait() != 0:
                raise self.failure(f'exited with {self.child.returncode}')
            return True

        if order == Order.DUMP:
            self.profile_count += 1
        wake_ups, self.deadline = REPORT.unpack(report)
        return bool(wake_ups)

    def has_ended(self) -> bool:
        return self.child.returncode is not None

    def last_profile(self) -> Path:
        return self.home / f'profile.{self.child.pid}.{self.profile_count}'

    def failure(self, what: str) -> RuntimeError:
        return RuntimeError(f'{self.home.name} {what}:\n' + (self.home / 'log').read_text(errors='replace')[-2000:])


class Conductor:
    """Owns the clock and the processes, which run only during its methods."""

    def __init__(self, preload: Path, seed: int) -> None:
        self.now = START_TIME
        self.preload = preload.resolve(strict=True)
        self.next_seed = seed << 32
        self.processes: list[Process] = []

    def start(self, home: Path, command: Sequence[str], profiled: bool = False, /, **variables: str) -> Process:
        home.mkdir(exist_ok=True)
        self.next_seed += 1
        # jemalloc would start its thread before the process has joined.
        environment = dict(variables, PATH=os.environ['PATH'], HOME=str(home), LD_PRELOAD=str(self.preload),
                           LD_BIND_NOW='1', LOCKSTEP_SEED=str(self.next_seed),
                           MALLOC_CONF=MALLOC_CONF)
        self.processes.append(Process(home, command, environment, profiled))
        return self.processes[-1]

    def round(self, limit: int, order: Order = Order.RUN) -> None:
        """Gives each process a turn, and advances the clock, but not beyond LIMIT."""
        worked = [process.take_turn(self.now, order) for process in self.processes]
        self.processes = [process for process in self.processes if not process.has_ended()]

        if any(worked):
            self.now = min(limit, self.now + ROUND_TIME)
        else:
            self.now = min(limit, *(process.deadline for process in self.processes))

    def order(self, order: Order) -> None:
        self.round(self.now, order)

    def run_to(self, time: int) -> None:
        while self.now < time:
            self.round(time)

    def run_until(self, what: str, happened: Callable[[], bool]) -> None:
        limit = self.now + PATIENCE
        while not happened():
            if self.now == limit:
                raise RuntimeError(f'waited in vain for {what}')
            self.round(limit)

    def send(self, link: socket.socket, data: bytes) -> None:
        while data:
            self.run_until('room to send', lambda: bool(select.select([], [link], [], 0)[1]))
            data = data[link.send(data, socket.MSG_DONTWAIT):]

    def receive_some(self, link: socket.socket) -> bytes:
        self.run_until('a reply', lambda: bool(select.select([link], [], [], 0)[0]))
        return link.recv(1 << 16)

    def receive(self, link: socket.socket, is_complete: Callable[[bytes], bool]) -> bytes:
        received = b''
        while not is_complete(received):
            more = self.receive_some(link)
            if not more:
                raise RuntimeError(f'a connection ended after {received!r}')
            received += more
        return received

    def receive_all(self, link: socket.socket) -> bytes:
        return b''.join(iter(lambda: self.receive_some(link), b''))

    def close(self) -> None:
        for process in self.processes:
            process.child.kill()
            process.child.wait()
