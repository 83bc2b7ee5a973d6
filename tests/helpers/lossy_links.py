# SPDX-License-Identifier: Apache-2.0
"""Nodes whose replicas differ, and stay different, whatever the speed of the machine.

Each node is reached by its peers through a relay that looks at every frame. The name of a key says which nodes lose
its writes: see misses() and never(). Heartbeats always pass, so all nodes stay up.
"""

import asyncio
import contextlib
import multiprocessing
import re
import socket
import struct

from helpers.nodes import Nodes
from helpers.resp import address_of

# The modes of the links.
OPEN = 0  # Nothing is lost.
MOVING = 1  # Anti-entropy and the data of moves are lost, so a move that begins does not end.
WRITING = 2  # So are hints, and the writes and repairs that a key's name says.
READING = 3  # The same, but a strong read can write back. The first reads of such keys are slow.

READ, PUSH, ACCEPT, COPY, READ_MANY = 0x201, 0x202, 0x204, 0x205, 0x414
LOCK, APPLY = 0x450, 0x451
HINT_OPEN, MOVE_PULL, TREE_ROOTS, TREE_LEAVES, TREE_KEYS = 0x401, 0x404, 0x405, 0x406, 0x407
HEADER = struct.Struct('<16xHHII4x')
# A node that knows it is behind waits 100 ms for a quorum. A prompt one would make even reads of one replica fresh.
READ_DELAY_SECONDS = 0.25
STALE_KEY = re.compile(rb'[\w{}/]*/misses-')


def misses(*nodes):
    """The end of a key whose writes these nodes get only from a strong read, or from a read of their own."""
    return ''.join(f'/misses-{node}' for node in nodes)


def never(node):
    """The end of a key whose writes this node does not get from any other."""
    return f'/never-{node}'


def is_lost(mode, node, opcode, frame):
    if mode == OPEN:
        return False
    if opcode in (MOVE_PULL, TREE_ROOTS, TREE_LEAVES, TREE_KEYS):
        return True
    if mode == MOVING:
        return False
    if opcode not in (PUSH, ACCEPT, COPY, LOCK, APPLY):
        return opcode == HINT_OPEN
    if never(node).encode() in frame:
        return True
    return misses(node).encode() in frame and (mode == WRITING or opcode == PUSH)


def is_slow(mode, opcode, frame, delayed_keys):
    """Only the first read of a key on a link is slow, so that retries on a busy machine have all of their time."""
    key = STALE_KEY.search(frame) if mode == READING and opcode in (READ, READ_MANY) else None
    if not key or key[0] in delayed_keys:
        return False
    delayed_keys.add(key[0])
    return True


async def carry_requests(mode, node, source, target):
    delayed_keys = set()

    def deliver(frame):
        if not target.is_closing():
            target.write(frame)

    with contextlib.closing(target), contextlib.suppress(OSError, EOFError):
        while True:
            frame = await source.readexactly(HEADER.size)
            opcode, _, meta_size, value_size = HEADER.unpack(frame)
            frame += await source.readexactly(meta_size + value_size)
            if is_slow(mode.value, opcode, frame, delayed_keys):
                asyncio.get_running_loop().call_later(READ_DELAY_SECONDS, deliver, frame)
            elif not is_lost(mode.value, node, opcode, frame):
                deliver(frame)


async def carry_replies(source, target):
    with contextlib.closing(target), contextlib.suppress(OSError):
        while (data := await source.read(1 << 16)) and not target.is_closing():
            target.write(data)


async def relay(c, node, listener):
    async def connected(from_peer, to_peer):
        with contextlib.closing(to_peer), contextlib.suppress(OSError, LookupError):
            to_peer.get_extra_info('socket').setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            from_node, to_node = await asyncio.open_connection(*address_of(c, node, 'peer'))
            await asyncio.gather(carry_requests(c.mode, node, from_peer, to_node),
                                 carry_replies(from_node, to_peer))

    server = await asyncio.start_server(connected, sock=listener)
    await server.serve_forever()


class LossyNodes(Nodes):
    """Set mode.value to change the links. Each relay is a process, so that the test's threads cannot delay it."""

    def __enter__(self):
        self.mode, self.relays, self.peers = multiprocessing.RawValue('i', OPEN), {}, {}
        return super().__enter__()

    def __exit__(self, *failure):
        for node in list(self.relays):
            self.stop_relay(node)
        super().__exit__(*failure)

    def address(self, node, port='client'):
        return self.peers[node] if port == 'peer' else super().address(node, port)

    def start(self, node, *flags, **variables):
        with socket.create_server(('127.0.0.1', 0)) as listener:
            self.peers[node] = '%s:%d' % listener.getsockname()
            process = multiprocessing.get_context('fork').Process(
                target=lambda: asyncio.run(relay(self, node, listener)), daemon=True)
            process.start()
        self.relays[node] = process
        super().start(node, *flags, KVD_ADVERTISE_PEER=self.peers[node], **variables)

    def stop_relay(self, node):
        process = self.relays.pop(node)
        process.kill()
        process.join()
