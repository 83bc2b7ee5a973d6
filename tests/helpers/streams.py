# SPDX-License-Identifier: Apache-2.0
"""Stream replies in a form that two servers can agree on."""

LAST = f'{2**64 - 1}-{2**64 - 1}'
HOUR = 3_600_000  # ms
UNEQUAL = b'radix-tree-keys', b'radix-tree-nodes', b'idle', b'inactive', b'active-time'


def comparable(reply, began=0):
    """Without the fields in UNEQUAL. With BEGAN, a time in ms, all times are rounded to hours."""
    if isinstance(reply, dict):
        return 'map', comparable([word for pair in reply.items() for word in pair], began)
    if not isinstance(reply, list):
        is_time = began and isinstance(reply, str) and reply[0] == ':' and int(reply[1:]) > began // 2
        return round((int(reply[1:]) - began) / HOUR) if is_time else reply
    reply = [comparable(each, began) for each in reply]
    if began and [type(each) for each in reply] == [bytes, bytes, str, str]:
        reply[2] = round(int(reply[2][1:]) / HOUR)
    return [None if name in UNEQUAL else each for name, each in zip([None, *reply], reply)]
