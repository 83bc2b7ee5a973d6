# SPDX-License-Identifier: Apache-2.0
"""What befalls one node in disruption.py. Each fault lasts for FAULT_SECONDS, and leaves three running nodes."""

import contextlib
import dataclasses
import signal
import time
from collections.abc import Callable, Iterator

from disruption_clusters import Cluster
from disruption_network import Machine

FAULT_SECONDS = 6


@dataclasses.dataclass(frozen=True)
class Fault:
    title: str
    condition: Callable[[Cluster, Machine], contextlib.AbstractContextManager[None]]
    seconds: float = FAULT_SECONDS  # of each spell
    spells: int = 1

    def inflict(self, cluster: Cluster, victim: Machine) -> None:
        began = time.monotonic()
        for spell in range(self.spells):
            start = began + spell * FAULT_SECONDS / self.spells
            sleep_until(start)
            with self.condition(cluster, victim):
                sleep_until(start + self.seconds)


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))


@contextlib.contextmanager
def down(cluster: Cluster, victim: Machine, how: signal.Signals) -> Iterator[None]:
    cluster.stop(victim, how)
    yield
    cluster.start(victim)


@contextlib.contextmanager
def frozen(cluster: Cluster, victim: Machine) -> Iterator[None]:
    cluster.nodes[victim].send_signal(signal.SIGSTOP)
    yield
    cluster.nodes[victim].send_signal(signal.SIGCONT)


FAULTS = {
    'none': Fault('Is healthy', lambda cluster, victim: contextlib.nullcontext()),
    'stop': Fault('Is stopped', lambda cluster, victim: down(cluster, victim, signal.SIGTERM)),
    'kill': Fault('Is killed', lambda cluster, victim: down(cluster, victim, signal.SIGKILL)),
    'freeze': Fault('Is frozen', frozen),
    'cut': Fault('Is cut off', lambda cluster, victim: victim.losing(100)),
    'stall': Fault('Stalls for 300 ms every 2 s', frozen, seconds=0.3, spells=3),
    'loss': Fault('Loses 5% of its packets', lambda cluster, victim: victim.losing(5)),
    'delay': Fault('Has 200 ms more round trip', lambda cluster, victim: victim.delayed(0.2)),
}
