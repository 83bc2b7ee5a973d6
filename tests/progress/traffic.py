# SPDX-License-Identifier: Apache-2.0
"""Counts the bytes on the simulated network: each job's on the client's connections, and those between nodes.

A request belongs to the job that its first key names, and a response to the job of its request (proto/frame.h).
"""

import collections
import re
import struct

HEADER = struct.Struct('<8xQ4xII4x')  # the request ID, and the sizes of the two parts of the body
KEY_WITHIN = 512  # bytes of a body
JOB = re.compile(rb'job(\d)/')


class Frames:
    """Cuts one direction of a connection into frames, and keeps only their beginnings."""

    def __init__(self):
        self.head = b''
        self.to_skip = 0

    def take(self, data):
        """Yields the request ID, the size and the beginning of each frame."""
        at = 0
        while at < len(data):
            skipped = min(self.to_skip, len(data) - at)
            self.to_skip -= skipped
            at += skipped

            more = data[at:at + self.head_size() - len(self.head)]
            self.head += more
            at += len(more)
            if len(self.head) == self.head_size():
                yield HEADER.unpack_from(self.head)[0], self.frame_size(), self.head
                self.head, self.to_skip = b'', self.frame_size() - len(self.head)

    def frame_size(self):
        return HEADER.size + sum(HEADER.unpack_from(self.head)[1:])

    def head_size(self):
        return HEADER.size if len(self.head) < HEADER.size else min(self.frame_size(), HEADER.size + KEY_WITHIN)


class Traffic:
    """The tap of a network. CLIENT is the program's machine, which is between two frames when the tap begins."""

    def __init__(self, client):
        self.client = client
        self.of_jobs = collections.Counter()
        self.between_nodes = 0
        self.frames = collections.defaultdict(Frames)
        self.jobs = {}  # by the client's socket and the request ID

    def __call__(self, pipe, data):
        if self.client not in (pipe.sender, pipe.receiver):
            self.between_nodes += len(data)
            return

        is_request = pipe.sender is self.client
        for request_id, size, head in self.frames[pipe].take(data):
            name = pipe.source if is_request else pipe.sink, request_id
            if is_request and (match := JOB.search(head)):
                self.jobs[name] = int(match[1])
            if name in self.jobs:
                self.of_jobs[self.jobs[name]] += size
