# SPDX-License-Identifier: Apache-2.0
"""Lua scripts that several tests run."""

import hashlib

COUNT = "local n = (redis.call('get', KEYS[1]) or 0) + 1; redis.call('set', KEYS[1], n); return n"
UNLOCK = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end; return 0"
CALL = 'return redis.call(unpack(ARGV))'
SPIN = "local n = 0; for i = 1, ARGV[1] do n = n + i end"


def sha(script):
    return hashlib.sha1(script.encode()).hexdigest().encode()
