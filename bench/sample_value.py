# SPDX-License-Identifier: Apache-2.0
"""The values that benchmarks write; base/sample_value.h describes them."""

import base64
import random

NAMES = [f'","{name}":"' for name in ('customer_id', 'session_key', 'item_number', 'description')]
RANDOM_SIZE = 10
FIELD_SIZE = RANDOM_SIZE + len(NAMES[0])
UNSEEDED = random.Random()


def sample_value(size: int, rng: random.Random = UNSEEDED) -> str:
    count = size // FIELD_SIZE + 1
    digits = base64.b64encode(rng.randbytes(count * RANDOM_SIZE)).decode()
    fields = (digits[i * RANDOM_SIZE:(i + 1) * RANDOM_SIZE] + NAMES[i % len(NAMES)] for i in range(count))
    return ''.join(fields)[:size]
