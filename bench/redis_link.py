# SPDX-License-Identifier: Apache-2.0
"""A blocking Redis client, for loads that are too slow for the speed of Python to matter."""

import socket
from typing import Any

TIMEOUT_SECONDS = 120


def encode(*words: Any) -> bytes:
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b'*%d\r\n' % len(parts) + b''.join(b'$%d\r\n%s\r\n' % (len(part), part) for part in parts)


class Link:
    """A reply is a list for an array, the bytes of a value, and otherwise its line, such as b'+OK'."""

    def __init__(self, address: str, timeout: float = TIMEOUT_SECONDS, source: str = ''):
        host, port = address.rsplit(':', 1)
        self.socket = socket.create_connection((host, int(port)), timeout, (source, 0))
        self.file = self.socket.makefile('rb')

    def close(self) -> None:
        self.file.close()
        self.socket.close()

    def read(self) -> Any:
        line = self.file.readline().rstrip()
        if not line:
            raise RuntimeError('the Redis port closed the connection')
        if line[:1] == b'*':
            return [self.read() for _ in range(int(line[1:]))]
        if line[:1] == b'$' and line != b'$-1':
            return self.file.read(int(line[1:]) + 2)[:-2]
        return line

    def ask(self, commands: bytes, count: int = 1) -> Any:
        """The reply to the last of COUNT commands."""
        self.socket.sendall(commands)
        return [self.read() for _ in range(count)][-1]
