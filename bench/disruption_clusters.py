# SPDX-License-Identifier: Apache-2.0
"""Three nodes of kvd or etcd on machines of disruption_network.py, with their files in the working directory."""

import abc
import contextlib
import http.client
import json
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

from disruption_network import Machine

RATE, PORT_RATE, OWN_PORT_RATE = 300, 100, 50  # requests a second
HOT_KEYS, KEYS = 8, 2000
TXN_BUCKET = 100
PATIENCE_SECONDS = 60

KVD_PORTS = {'client': 7001, 'peer': 7101, 'http': 7201, 'redis': 6379}
ETCD_CLIENT_PORT, ETCD_PEER_PORT = 2379, 2380

Loads = dict[str, list[object]]  # by column of the table, a command that lacks only its END_US


def addresses(machines: list[Machine], port: int) -> str:
    return ','.join(f'{machine.address}:{port}' for machine in machines)


def fetch(machine: Machine, port: int, path: str) -> bytes | None:
    """None unless the status is 200."""
    with contextlib.closing(http.client.HTTPConnection(machine.address, port, timeout=3)) as link:
        try:
            link.request('GET', path)
            response = link.getresponse()
            return response.read() if response.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None


class Cluster(abc.ABC):
    """Methods raise RuntimeError if a node ends by itself, or the cluster does not recover."""

    def __init__(self, machines: list[Machine]) -> None:
        self.machines = machines
        self.nodes: dict[Machine, subprocess.Popen[bytes]] = {}
        for machine in machines:
            self.start(machine)

    @abc.abstractmethod
    def command(self, machine: Machine) -> list[str]:
        """Of its node."""

    @abc.abstractmethod
    def is_healthy(self, machine: Machine) -> bool:
        """Whether its node has recovered from the last fault."""

    @abc.abstractmethod
    def plan(self) -> tuple[Machine, Loads]:
        """Where the next fault goes, and what runs meanwhile."""

    def start(self, machine: Machine) -> None:
        with open(f'{machine.name}.log', 'ab') as log:
            self.nodes[machine] = subprocess.Popen([*machine.enter, *self.command(machine)], stdout=log, stderr=log)

    def stop(self, machine: Machine, how: signal.Signals) -> None:
        self.nodes[machine].send_signal(how)
        self.nodes.pop(machine).wait(PATIENCE_SECONDS)

    def close(self) -> None:
        for machine in list(self.nodes):
            self.stop(machine, signal.SIGKILL)

    def wait_for_all(self, condition: Callable[[Machine], bool]) -> None:
        end = time.monotonic() + PATIENCE_SECONDS
        for machine in self.machines:
            while not condition(machine):
                if self.nodes[machine].poll() is not None or time.monotonic() > end:
                    log = Path(f'{machine.name}.log').read_text(errors='replace')
                    raise RuntimeError(f'{machine.name} did not get ready; its log ends with:\n{log[-2000:]}')
                time.sleep(0.1)

    def healthy(self, victim: Machine) -> list[Machine]:
        return [machine for machine in self.machines if machine is not victim]


def load(protocol: str, endpoints: str, clients: int, rate: int) -> list[object]:
    """The first CLIENTS of the ENDPOINTS start with a client each."""
    script = Path(__file__).with_name('disruption_load.py')
    return [sys.executable, '-B', script, protocol, endpoints, clients, rate, HOT_KEYS, KEYS]


class Kvd(Cluster):
    def __init__(self, machines: list[Machine], build: Path) -> None:
        self.build, self.endpoints = build, addresses(machines, KVD_PORTS['client'])
        super().__init__(machines)
        self.wait_for_all(lambda machine: Path(machine.name, 'addresses').exists())

        self.kvctl('cluster', 'init', *addresses(machines, KVD_PORTS['peer']).split(','))
        self.wait_for_all(self.is_healthy)
        self.kvctl('bucket', 'create', 'accounts', '--strong-writes', '--number', str(TXN_BUCKET))
        self.kvctl('bucket', 'create', 'redis', '--strong-writes', '-c', 'strong')

    def kvctl(self, *words: str) -> None:
        done = subprocess.run([self.build / 'cli/kvctl', '--endpoints', self.endpoints, *words, '--timeout', '20s'],
                              capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(done.stderr)

    def command(self, machine: Machine) -> list[str]:
        config = Path(f'{machine.name}.yaml')
        config.write_text(json.dumps({
            'insecure': True,
            'node': {'name': machine.name, 'data_dir': str(Path.cwd() / machine.name)},
            'listen': {name: f'{machine.address}:{port}' for name, port in KVD_PORTS.items()},
        }))
        return [str(self.build / 'server/kvd'), '--config', str(config)]

    def is_healthy(self, machine: Machine) -> bool:
        return all(fetch(machine, KVD_PORTS['http'], path) is not None for path in ('/readyz', '/ok-to-stop'))

    def plan(self) -> tuple[Machine, Loads]:
        victim = self.machines[-1]
        library = [self.build / 'bench/compare/open_load', self.endpoints, TXN_BUCKET, RATE, HOT_KEYS, KEYS]

        healthy, port = self.healthy(victim), KVD_PORTS['redis']
        return victim, {'library': library,
                        'port': load('redis', addresses(healthy, port), len(healthy), PORT_RATE),
                        'own_port': load('redis', addresses([victim, *healthy], port), 1, OWN_PORT_RATE)}


class Etcd(Cluster):
    """Each fault goes to a member that has ROLE at that time: leader or follower."""

    def __init__(self, machines: list[Machine], program: Path, role: str) -> None:
        self.program, self.role = program, role
        super().__init__(machines)

    def command(self, machine: Machine) -> list[str]:
        client, peer = (f'http://{machine.address}:{port}' for port in (ETCD_CLIENT_PORT, ETCD_PEER_PORT))
        members = ','.join(f'{member.name}=http://{member.address}:{ETCD_PEER_PORT}' for member in self.machines)
        return [str(self.program), '--name', machine.name, '--data-dir', machine.name, '--initial-cluster', members,
                '--listen-client-urls', client, '--advertise-client-urls', client, '--listen-peer-urls', peer,
                '--initial-advertise-peer-urls', peer, '--pre-vote', '--log-level', 'error']

    def is_healthy(self, machine: Machine) -> bool:
        return fetch(machine, ETCD_CLIENT_PORT, '/health') is not None

    def plan(self) -> tuple[Machine, Loads]:
        sign = b'\netcd_server_is_leader %d\n' % (self.role == 'leader')
        for machine in self.machines:
            if sign in (fetch(machine, ETCD_CLIENT_PORT, '/metrics') or b''):
                healthy = self.healthy(machine)
                return machine, {self.role: load('etcd', addresses(healthy, ETCD_CLIENT_PORT), len(healthy), RATE)}
        raise RuntimeError(f'etcd has no {self.role}')
