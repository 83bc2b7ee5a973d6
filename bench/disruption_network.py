# SPDX-License-Identifier: Apache-2.0
"""Machines as network namespaces around a router, and the faults of their links.

The calling process is the router, and has to be in a network namespace of its own.
"""

import collections
import contextlib
import fcntl
import multiprocessing
import os
import select
import struct
import subprocess
import time
from collections.abc import Iterator

NETWORK = '10.77'
TUNSETIFF, TUN_WITHOUT_HEADERS = 0x400454CA, 0x1001
PACKET_SIZE_MAX = 1 << 16

# A delayed packet arrives through another device than the one that leads back.
SETUP = 'ip link set lo up; for device in /proc/sys/net/ipv4/conf/*; do echo 0 >$device/rp_filter; done'


def on_router(script: str) -> None:
    subprocess.run(['sh', '-ec', script], check=True)


def open_tunnel(name: str) -> int:
    device = os.open('/dev/net/tun', os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack('16sH22x', name.encode(), TUN_WITHOUT_HEADERS))
    return device


def relay(near: int, far: int, seconds: float) -> None:
    """What enters one tunnel leaves the other so much later. Not every kernel has netem."""
    other = {near: far, far: near}
    queue: collections.deque[tuple[float, int, bytes]] = collections.deque()
    while True:
        wait = max(queue[0][0] - time.monotonic(), 0) if queue else None
        for device in select.select([near, far], [], [], wait)[0]:
            queue.append((time.monotonic() + seconds, other[device], os.read(device, PACKET_SIZE_MAX)))

        while queue and queue[0][0] <= time.monotonic():
            _, device, packet = queue.popleft()
            os.write(device, packet)


class Machine:
    """Lasts as long as the caller's PID namespace."""

    def __init__(self, number: int) -> None:
        self.name = f'n{number}'
        self.gateway, self.address = f'{NETWORK}.{number}.1', f'{NETWORK}.{number}.2'

        holder = subprocess.Popen(['unshare', '--net', 'sh', '-c', 'echo; exec sleep infinity'],
                                  stdout=subprocess.PIPE)
        assert holder.stdout
        holder.stdout.readline()
        self.namespace = holder.pid
        self.enter = ['nsenter', '--net', '--target', str(holder.pid)]

        on_router(f'''{SETUP}; echo 1 >/proc/sys/net/ipv4/ip_forward
                      ip link add {self.name} type veth peer name eth0 netns {self.namespace}
                      ip address add {self.gateway}/24 dev {self.name}; ip link set {self.name} up''')
        self.run(f'''{SETUP}; ip address add {self.address}/24 dev eth0; ip link set eth0 up
                     ip route add default via {self.gateway}''')

    def run(self, script: str) -> None:
        subprocess.run([*self.enter, 'sh', '-ec', script], check=True)

    @contextlib.contextmanager
    def losing(self, percent: int) -> Iterator[None]:
        """In each direction. Packets are dropped where they arrive, so that their sender gets no error."""
        ends = (self.run, 'eth0'), (on_router, self.name)
        for run, device in ends:
            rule = f'iifname {device} numgen random mod 100 <= {percent - 1} drop'
            run(f'nft "table ip loss {{ chain arrivals {{ type filter hook prerouting priority 0; {rule}; }}; }}"')
        yield
        for run, _ in ends:
            run('nft delete table ip loss')

    def route_through_tunnels(self, verb: str) -> None:
        for destination in f'{NETWORK}.0.0/16', self.gateway:
            self.run(f'ip route {verb} {destination} dev far src {self.address}')
        on_router(f'ip route {verb} {self.address} dev near src {self.gateway}')

    @contextlib.contextmanager
    def delayed(self, round_trip_seconds: float) -> Iterator[None]:
        near, far = open_tunnel('near'), open_tunnel('far')
        on_router(f'ip link set far netns {self.namespace}; ip link set near up')
        self.run('ip link set far up')
        line = multiprocessing.get_context('fork').Process(target=relay, args=(near, far, round_trip_seconds / 2),
                                                           daemon=True)
        line.start()

        self.route_through_tunnels('add')
        yield
        self.route_through_tunnels('delete')

        time.sleep(round_trip_seconds)  # for the packets under way
        if not line.is_alive():
            raise RuntimeError('the relay has ended, so packets were lost instead of delayed')
        line.kill()
        line.join()
        os.close(near)
        os.close(far)
