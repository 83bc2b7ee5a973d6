# SPDX-License-Identifier: Apache-2.0
"""Comparisons that show their values when they fail."""

import operator

RELATIONS = {
    '<': operator.lt,
    '<=': operator.le,
    '>': operator.gt,
    '>=': operator.ge,
    '==': operator.eq,
    '!=': operator.ne,
    'in': lambda part, whole: part in whole,
    'not in': lambda part, whole: part not in whole,
    'starts with': lambda text, start: text.startswith(start),
    'does not start with': lambda text, start: not text.startswith(start),
    'ends with': lambda text, end: text.endswith(end),
}
SHOWN_MAX = 4000  # characters of a value; some tests compare many MiB


def shown(value):
    text = repr(value)
    return text if len(text) <= SHOWN_MAX else f'{text[:SHOWN_MAX]}... ({len(text)} characters)'


def claim(left, relation, right, *more):
    """Fails unless each relation holds, as in claim(0, '<', ttl, '<=', 3600) or claim('error', 'not in', log)."""
    if not RELATIONS[relation](left, right):
        raise AssertionError(f'not true: {shown(left)} {relation} {shown(right)}')
    if more:
        claim(right, *more)
