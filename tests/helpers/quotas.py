# SPDX-License-Identifier: Apache-2.0
"""A bucket's size, and whether its quota refuses writes."""


def size(c, name):
    return next(row['bytes'] for row in c.json('bucket', 'ls') if row['name'] == name)


def is_refused(reply):
    return isinstance(reply, str) and reply.startswith('-OOM the bucket has reached its quota')
