# SPDX-License-Identifier: Apache-2.0
"""Measures what a tenant that sends ten times its rate limit costs another tenant."""

import json
import subprocess
from typing import Any

import slices

LIMIT = 500  # requests/s
OFFERED = 10 * LIMIT
MIX = 'get@strong=1,put@strong=1'

Summary = dict[str, Any]


def beside_noise(kvd: Any, load: list[str], seconds: int) -> tuple[list[Any], Summary]:
    """Runs LOAD while the noisy tenant runs. Returns the slices of LOAD, and the result of the noisy one."""
    argv = kvd.bench(MIX, '--bucket', 'noisy', '--rate', OFFERED, '--clients', 4, '--threads', 1, '--inflight', 256,
                     '--duration', f'{seconds + 1}s', '-o', 'json')
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=kvd.environment()) as noisy:
        try:
            got, _ = slices.take(kvd, load, [noisy.pid])
            out, _ = noisy.communicate(timeout=60)
        finally:
            noisy.kill()
    return got, json.loads(out)


def measure(plan: Any, kvd: Any, clients: int, size: int) -> tuple[Summary, Summary, Summary]:
    """Returns the quiet tenant beside the noisy one, the quiet one alone, and the rates of the noisy one."""
    kvd.run([kvd.tools.path('cli/kvctl'), 'bucket', 'create', 'noisy', '--rate', str(LIMIT), '-e', kvd.addresses])
    load = kvd.load('mixed', clients, 1, plan.keys, size, plan.turn_seconds, plan.interval_ms)
    beside, alone, noise = [], [], []
    for is_noisy in (False, True, True, False) * min(plan.turns, 3):
        if is_noisy:
            got, result = beside_noise(kvd, load, plan.turn_seconds)
            beside += got
            noise.append(result)
        else:
            alone += slices.take(kvd, load)[0]
    seconds = sum(result['seconds'] for result in noise)
    sent = sum(sum(result['statuses'].values()) for result in noise)
    served = sum(result['statuses'].get(status, 0) for result in noise for status in ('OK', 'NOT_FOUND'))
    ours, theirs = (slices.summary(got) for got in (beside, alone))
    return ours, theirs, {'offered': sent / seconds / LIMIT, 'served': served / seconds / LIMIT}
