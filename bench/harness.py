# SPDX-License-Identifier: Apache-2.0
"""What every benchmark shares: how large and how long it is, the servers that are up, and the order of turns."""

import dataclasses
import functools
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple, TypeVar

import servers
from sides import QUIET_SECONDS, RECLAIM_SECONDS, Side, let_rest

CLIENTS = 64
VALUE_SIZE = 100

Name = TypeVar('Name')
Figures = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Plan:
    """Turns are short, because a machine's speed changes within seconds."""

    share: float = 1  # of the keys and operations that a benchmark asks for
    rounds: int = 2  # of A B B A
    turn_seconds: int = 2
    interval_ms: int = 500
    reclaim_seconds: int = RECLAIM_SECONDS
    quiet_seconds: int = QUIET_SECONDS

    def scaled(self, count: int) -> int:
        return max(1, round(self.share * count))

    def turns(self, sides: Iterable[Name]) -> list[Name]:
        """A B B A, so that a steady drift affects all sides alike."""
        order = list(sides)
        return (order + order[::-1]) * self.rounds


BRIEF = Plan(share=0.01, rounds=1, turn_seconds=1, interval_ms=250, reclaim_seconds=0, quiet_seconds=0)


class Result(NamedTuple):
    rows: dict[str, Any]  # by name
    note: str = ''  # the sizes and settings that a reader of the figures has to know


class Load(NamedTuple):
    server: Any
    argv: Callable[[], list[str]]  # is called before each turn


class Bench:
    """Owns the servers that it starts, whose files are in FOLDER, until stop()."""

    def __init__(self, plan: Plan, tools: servers.Tools, folder: str) -> None:
        self.plan, self.tools, self.folder = plan, tools, folder
        self.up: list[Any] = []

    def start(self, kind: Any, keys: int = 0, size: int = VALUE_SIZE, **options: Any) -> Any:
        server = kind(self.tools, self.folder, **options)
        self.up.append(server)
        if keys:
            server.preload(keys, size)
        return server

    def start_baselines(self, kind: Any, replicas: int = 2) -> dict[str, Any]:
        """A server of Redis's protocol that fsyncs every write, and one that does not, as is its default."""
        return {'fsync': self.start(kind, replicas=replicas, fsync=True),
                'default': self.start(kind, replicas=replicas, fsync=False)}

    def stop(self, *those: Any) -> None:
        """By default, all."""
        for server in those or list(self.up):
            self.up.remove(server)
            server.stop()

    def load(self, server: Any, operation: str, keys: int, clients: int = CLIENTS) -> Load:
        return Load(server, functools.partial(server.load, operation, clients, 1, keys, VALUE_SIZE,
                                              self.plan.turn_seconds, self.plan.interval_ms))

    def bystanders(self, server: Any) -> list[int]:
        return [pid for other in self.up if other is not server for pid in other.pids()]

    def compare(self, **loads: Load) -> dict[str, Figures]:
        """Each load has a server of its own. Flushes and compactions count as far as they fall into the run."""
        let_rest(self.plan.quiet_seconds, *self.up)
        sides = {name: Side(load.server) for name, load in loads.items()}
        for name in self.plan.turns(loads):
            sides[name].run(loads[name].argv(), self.bystanders(loads[name].server))
        return {name: shown(side.summary()) for name, side in sides.items()}


def shown(summary: Figures) -> Figures:
    """What the results keep of a side's summary. Raises RuntimeError if requests failed, which would be cheap."""
    if summary['errors']:
        raise RuntimeError('requests failed')

    return {'cpu_us': round(summary['cpu_us'], 2), 'ops': round(summary['ops']),
            **{field: summary[field] for field in ('p50_us', 'p99_us', 'disturbed')}}
