# SPDX-License-Identifier: Apache-2.0
"""A network in virtual time, with latency, bandwidth, packet loss and cuts. sockets.c is the programs' side of it.

Times are in microseconds, and rates in bytes per microsecond, which is MB/s. A sender never sees TCP's
acknowledgements, as behind a tunnel.
"""

import collections
import heapq
import itertools
import select
import socket

RETRANSMIT_TIME = 200_000  # Linux's shortest timeout
SEGMENT_TIME = 5000  # a slow link delivers bytes at least so often
SEGMENT_MAX = 256 << 10
WINDOW_MIN = 32 << 10
WINDOW_MAX = 6 << 20
LAN_TIME = 100
LAN_RATE = 1000


class Clock:
    def __init__(self, now):
        self.now = now
        self.events = []
        self.order = itertools.count()

    def at(self, time, action):
        heapq.heappush(self.events, (max(time, self.now), next(self.order), action))

    def step(self):
        self.now, _, action = heapq.heappop(self.events)
        action()


class Host:
    """A machine and its link. Faults change `delay`, `rate`, `loss`, `cut_until` and `mute_until`."""

    def __init__(self, network, home, region):
        self.network, self.region = network, region
        self.delay, self.rate, self.loss, self.cut_until = 0, LAN_RATE, 0, 0
        self.mute_until = 0  # only what it sends to clients is held up
        self.sending_until = self.receiving_until = 0
        self.received = 0  # bytes since its last turn
        self.pipes = {}  # those that it writes to, by descriptor
        self.stalled = []  # pipes whose bytes wait until it reads

        self.switch = socket.socket(socket.AF_UNIX)
        self.switch.bind(str(home / 'switch'))
        self.switch.listen(1024)
        self.poller = select.epoll()
        self.poller.register(self.switch, select.EPOLLIN)

    def wake(self):
        """One of its sockets has changed."""
        raise NotImplementedError

    def transmit(self):
        """Takes what its program has written. Returns the number of bytes."""
        stalled, self.stalled = self.stalled, []
        for pipe in stalled:
            pipe.deliver()

        size = 0
        while ready := self.poller.poll(0):
            for descriptor, _ in ready:
                if descriptor == self.switch.fileno():
                    self.network.connect(self, self.switch.accept()[0])
                elif descriptor in self.pipes:
                    size += self.pipes[descriptor].read()
        return size


class Pipe:
    """One direction of a connection. An empty segment is its end."""

    def __init__(self, sender, source, receiver, sink):
        self.sender, self.source, self.receiver, self.sink = sender, source, receiver, sink
        self.network, self.clock = sender.network, sender.network.clock
        self.is_far = sender.region != receiver.region
        self.segments = collections.deque()  # [time of arrival, bytes]
        self.lost = []  # those of them that wait for a retransmission
        self.size = 0
        self.is_full = self.has_ended = False
        self.listen()

    def listen(self):
        self.sender.pipes[self.source.fileno()] = self
        self.sender.poller.register(self.source, select.EPOLLIN)

    def rate(self):
        return min(self.sender.rate, self.receiver.rate, self.network.far_rate if self.is_far else LAN_RATE)

    def latency(self):
        return self.sender.delay + self.receiver.delay + (self.network.far_time if self.is_far else LAN_TIME)

    def window(self):
        return min(WINDOW_MIN + self.rate() * (self.latency() + SEGMENT_TIME), WINDOW_MAX)

    def read(self):
        room = int(min(self.rate() * SEGMENT_TIME, SEGMENT_MAX))
        try:
            data = self.source.recv(room)
        except ConnectionResetError:
            data = b''

        if self.network.tap:
            self.network.tap(self, data)
        self.send(data)
        self.has_ended = not data
        self.is_full = self.size >= self.window()
        if self.has_ended or self.is_full:
            self.sender.poller.unregister(self.source)
            del self.sender.pipes[self.source.fileno()]
        if len(data) >= min(room, WINDOW_MIN):
            self.sender.wake()  # it may have found the socket full
        return len(data)

    def send(self, data):
        sender, receiver, now = self.sender, self.receiver, self.clock.now
        sender.sending_until = max(now, sender.sending_until) + len(data) / sender.rate
        receiver.receiving_until = max(now, receiver.receiving_until) + len(data) / receiver.rate
        left = max(sender.sending_until, receiver.receiving_until, sender.cut_until, receiver.cut_until)
        if self.is_far:
            left = max(left, self.network.cross(sender.region, receiver.region, len(data)))
        if receiver not in self.network.listeners.values():
            left = max(left, sender.mute_until)
        segment = [int(left) + self.latency(), data]

        if self.network.random.random() < sender.loss + receiver.loss:
            segment[0] += RETRANSMIT_TIME
            self.lost.append(segment)
        elif self.lost:
            self.retransmit_early(segment[0] + 2 * self.latency())

        self.segments.append(segment)
        self.size += len(data)
        self.clock.at(segment[0], self.deliver)

    def retransmit_early(self, arrival):
        """The acknowledgement of a later segment has shown the loss."""
        for segment in self.lost:
            segment[0] = min(segment[0], arrival)
        self.lost = []
        self.clock.at(arrival, self.deliver)

    def write(self, data):
        try:
            if not data:
                self.sink.shutdown(socket.SHUT_WR)
            return self.sink.send(data)
        except BlockingIOError:
            return 0
        except ConnectionError:
            return len(data)  # the other direction tells the sender

    def deliver(self):
        while self.segments and self.segments[0][0] <= self.clock.now and self not in self.receiver.stalled:
            data = self.segments[0][1]
            size = self.write(data)
            self.size -= size
            self.receiver.received += size
            if size > 0 or not data:
                self.receiver.wake()

            if size < len(data):
                self.segments[0][1] = data[size:]
                self.receiver.stalled.append(self)
            else:
                self.segments.popleft()

        if self.is_full and not self.has_ended and self.size < self.window():
            self.is_full = False
            self.listen()
            self.sender.wake()


class Network:
    """FAR_TIME is the latency from one region to another."""

    def __init__(self, home, clock, random, far_time):
        self.home, self.clock, self.random, self.far_time = home, clock, random, max(far_time, LAN_TIME)
        self.listeners = {}  # the host of each port
        self.far_rate = LAN_RATE  # which all that goes from one region to another shares
        self.crossing_until = collections.defaultdict(int)
        self.tap = None  # is called with each pipe and the bytes that enter it

    def cross(self, source, target, size):
        """When SIZE more bytes have left one region for another."""
        if self.far_rate == LAN_RATE:
            return 0

        until = max(self.clock.now, self.crossing_until[source, target]) + size / self.far_rate
        self.crossing_until[source, target] = until
        return until

    def connect(self, caller, near):
        port = int.from_bytes(near.recv(2), 'big')
        far = socket.socket(socket.AF_UNIX)
        near.setblocking(False)
        far.setblocking(False)
        if far.connect_ex(str(self.home / str(port))) != 0:
            near.close()
            far.close()
            return

        Pipe(caller, near, self.listeners[port], far)
        Pipe(self.listeners[port], far, caller, near)
