# SPDX-License-Identifier: Apache-2.0
"""Runs a scenario: real nodes and a program on the real library, in virtual time (bench/lockstep.py).

Each machine has one processor. A turn keeps it busy for a time that follows the bytes which it has read and
written, so backlogs form as they do in real time.
"""

import functools
import json
import os
import random
import select
import shutil
import signal
import sys
from pathlib import Path

from network import LAN_RATE, Clock, Host, Network
from scenarios import FOR_EVER_MS

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / 'bench'))

from lockstep import SECOND, START_TIME, Conductor, Order  # noqa: E402

MS = 1000
TURN_TIME = 30
SYNC_TIME = 1000
RUN_TIME_MAX = 900 * SECOND
LINE_SIZE_MAX = 100  # of what a program prints
PORTS = {'client': 7001, 'peer': 7101, 'redis': 7301}  # of the first node; they are only names of files

STALL_TIME, STALL_PERIOD = 300 * MS, SECOND
FLAP_TIME, FLAP_PERIOD = SECOND, 2 * SECOND
SLOW_RATE = 1 / 8  # 1 Mbit/s


class EndlessError(RuntimeError):
    """A run has reached RUN_TIME_MAX."""


def stay_on_this_processor():
    """Only one thread runs at a time, and handing over costs less on one processor."""
    with open('/proc/self/stat') as file:
        os.sched_setaffinity(0, {int(file.read().split()[38])})


def keep_logs(home, target):
    shutil.copytree(home, target, dirs_exist_ok=True, ignore=shutil.ignore_patterns('data', 'switch', '[0-9]*'))


class Machine(Host):
    def __init__(self, world, name, region):
        self.world, self.clock, self.home = world, world.clock, world.home / name
        self.home.mkdir()
        super().__init__(world.network, self.home, region)
        self.process = self.turn_time = None
        self.busy_until = self.turn_count = 0
        self.ports = []

    def start(self, command, **variables):
        self.process = self.world.conductor.start(self.home, command, LOCKSTEP_SYNC_US=str(SYNC_TIME), **variables)
        self.wake()

    def wake(self):
        self.plan_turn(self.clock.now)

    def plan_turn(self, time):
        time = max(time, self.clock.now, self.busy_until)
        if self.turn_time is None or time < self.turn_time:
            self.turn_time = time
            self.clock.at(time, self.take_turn)

    def take_turn(self):
        if self.turn_time != self.clock.now:
            return
        self.turn_time = None
        if self.clock.now < self.busy_until:
            self.wake()
            return

        self.turn_count += 1
        if self.process:
            self.process.take_turn(self.clock.now, Order.RUN)
            if self.process.has_ended():
                self.forget_process()

        size, self.received = self.received, 0
        size += self.transmit()
        self.busy_until = self.clock.now + TURN_TIME + size * self.world.work_ns // 1000
        if self.process:
            self.plan_turn(self.process.deadline)

    def forget_process(self):
        self.process = None
        for port in self.ports:
            (self.world.home / str(port)).unlink()

    def kill(self):
        if self.process:
            self.process.child.kill()
            self.process.child.wait()
            self.forget_process()
            self.wake()

    def stop(self):
        self.process.child.send_signal(signal.SIGTERM)
        self.wake()

    def freeze(self, time):
        self.busy_until = self.clock.now + time

    def cut(self, time):
        self.cut_until = self.clock.now + time

    def mute(self, time):
        self.mute_until = self.clock.now + time

    def hang(self, thread, time):
        process = self.process

        def resume():
            process.hung_thread = ''
            self.wake()

        process.hung_thread = thread
        self.clock.at(self.clock.now + time, resume)


class World:
    """SCENARIO is one of scenarios.py or of programs.py.

    TOOLS is this tree's build. SERVER and LIBRARY are the builds that are checked.
    """

    def __init__(self, scenario, home, tools, server, library):
        self.scenario, self.home, self.tools, self.server, self.library = scenario, home, tools, server, library
        self.clock = Clock(START_TIME)
        self.network = Network(home, self.clock, random.Random(scenario.seed), scenario.rtt_ms * MS // 2)
        self.conductor = Conductor(tools / 'tests/progress/simulated.so', scenario.seed)
        self.work_ns = 0

        regions = {i: number for number, members in enumerate(scenario.regions()) for i in members}
        self.nodes = [Machine(self, f'n{i}', region=regions.get(i, i % 3)) for i in range(scenario.nodes)]
        self.caller = Machine(self, 'caller', region=0)

    def start_node(self, i):
        node = self.nodes[i]
        node.kill()
        node.ports = [port + i for port in PORTS.values()]
        self.network.listeners.update(dict.fromkeys(node.ports, node))
        place = {'region': f'r{node.region}'} if self.scenario.layout else {'zone': f'z{node.region}'}
        config = {
            'node': {'name': f'n{i}', 'data_dir': str(node.home / 'data'), **place},
            'listen': {name: f'127.0.0.1:{port + i}' for name, port in PORTS.items()},
            'shards': self.scenario.shards_of(i),
            'limits': {'memory': '1GiB', 'disk_reserve': '1MiB'},
            'storage': {'cache_size': '32MiB', 'record_cache_size': '32MiB', 'write_buffer_size': '64MiB'},
        }
        (node.home / 'kvd.yaml').write_text(json.dumps(config))
        node.start([str(self.server / 'server/kvd'), '--config', 'kvd.yaml'])

    def begin_fault(self, planned):
        i, fault = planned.node, planned.kind
        node = self.nodes[i]
        now, length = self.clock.now, (planned.end_ms - planned.start_ms) * MS

        def set_for_now(name, value):
            self.clock.at(now + length, functools.partial(setattr, node, name, getattr(node, name)))
            setattr(node, name, value)

        def repeat(action, time, period):
            for start in range(now, now + length, period):
                self.clock.at(start, functools.partial(action, time))

        {
            'kill': node.kill,
            'stop': node.stop,
            'freeze': lambda: node.freeze(length),
            'cut': lambda: node.cut(length),
            'mute': lambda: node.mute(length),
            'disk': lambda: node.hang('kvd-commit', length),
            'shard': lambda: node.hang(f'kvd-shard-{self.scenario.shards_of(i) - 1}', length),
            'stall': lambda: repeat(node.freeze, STALL_TIME, STALL_PERIOD),
            'flap': lambda: repeat(node.cut, FLAP_TIME, FLAP_PERIOD),
            'loss': lambda: set_for_now('loss', 0.05),
            'delay': lambda: set_for_now('delay', 100 * MS),
            'narrow': lambda: set_for_now('rate', SLOW_RATE),
        }[fault]()
        if fault in ('kill', 'stop'):
            self.clock.at(now + length, functools.partial(self.start_node, i))

    def end_lasting_faults(self, output):
        """A node that is down for good is restarted once the last request has ended."""
        victims = [fault.node for fault in self.scenario.faults() if fault.end_ms >= FOR_EVER_MS]
        if not victims:
            return

        self.await_line('the load to end', output)
        for i in victims if self.caller.process else ():
            self.nodes[i].busy_until = self.nodes[i].cut_until = 0
            self.start_node(i)

    def await_line(self, what, output):
        while not select.select([output], [], [], 0)[0]:
            self.run_until(what, lambda count=self.caller.turn_count: self.caller.turn_count > count)
        output.recv(LINE_SIZE_MAX)

    def run_until(self, what, happened):
        while not happened():
            if self.clock.now > START_TIME + RUN_TIME_MAX:
                raise EndlessError(f'waited in vain for {what}')
            self.clock.step()

    def run(self, tap=None):
        """Returns the lines of the caller's report. Raises RuntimeError if a program fails.

        TAP is that of the network, from the beginning of the load.
        """
        scenario = self.scenario
        try:
            for i in range(scenario.nodes):
                self.start_node(i)
            self.run_until('the nodes', lambda: all(os.path.exists(n.home / 'data/addresses') for n in self.nodes))

            program, *arguments = scenario.command()
            self.caller.start([str(self.tools / 'tests/progress' / program), *arguments],
                              LD_LIBRARY_PATH=str(self.library / 'client'))
            output = self.caller.process.io
            self.await_line('the load to begin', output)

            self.work_ns = scenario.work_ns
            self.caller.rate = scenario.client_mbit / 8 or LAN_RATE
            self.network.far_rate = scenario.far_mbit / 8 or LAN_RATE
            self.network.tap = tap
            for fault in scenario.faults():
                self.clock.at(self.clock.now + fault.start_ms * MS, functools.partial(self.begin_fault, fault))

            self.end_lasting_faults(output)
            self.run_until('the requests to end', lambda: not self.caller.process)
            return (self.caller.home / 'report').read_text().splitlines()
        finally:
            self.conductor.close()
