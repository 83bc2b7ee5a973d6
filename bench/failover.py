# SPDX-License-Identifier: Apache-2.0
"""Counts the acknowledged jobs that are lost when the producer's server is cut off from the others and then killed.

usage: unshare --net failover.py SETUP BUILD FOLDER      prints JSON; needs root and nft

The first server's processes have a group of their own. The cut drops all that they send, except to the producer.
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import servers
from harness import Bench, Result
from redis_link import Link, encode

GROUP, PRODUCER = 64000, '127.0.0.2'
RATE, TIMEOUT = 100, 1.0  # of the producer: jobs a second, and seconds
CUT_AT, KILL_AT, END_AT = 2, 12, 20  # seconds
REDIS = ['--appendonly', 'yes', '--appendfsync', 'always', '--repl-diskless-sync-delay', '0']
GUARDED = ['--min-replicas-to-write', '1', '--min-replicas-max-lag', '2']
SETUPS = 'kvd', 'redis', 'min_replicas', 'wait'
WAIT_MS = 900  # within the producer's timeout
SENTINEL = 'bind 127.0.0.1\nsentinel monitor jobs 127.0.0.1 7000 2\nsentinel down-after-milliseconds jobs 5000\n'


def ask(address: str, *words: Any) -> Any:
    with contextlib.closing(Link(address)) as link:
        return link.ask(encode(*words))


def wait_until(condition: Callable[[], bool]) -> None:
    for _ in range(600):
        with contextlib.suppress(OSError, RuntimeError):
            if condition():
                return
        time.sleep(0.1)
    raise RuntimeError('the servers did not get ready')


def push(link: Link, job: float, waits: bool) -> None:
    """Raises RuntimeError or OSError unless the job is acknowledged, and if it WAITS, also by a replica."""
    if not link.ask(encode('RPUSH', 'jobs', job)).startswith(b':'):
        raise RuntimeError('the job was refused')
    if waits and link.ask(encode('WAIT', 1, WAIT_MS)) not in (b':1', b':2'):
        raise RuntimeError('no replica has the job')


def produce(find: Callable[[int], str], victims: list[int], waits: bool = False) -> dict[str, float]:
    """FIND gives the address to use after so many failures."""
    def cut() -> None:
        rule = f'type filter hook output priority 0; meta skgid {GROUP} ip daddr != {PRODUCER} drop;'
        subprocess.run(['nft', 'table ip cut { chain out { %s }; }' % rule], check=True)

    def kill() -> None:
        for pid in victims:
            os.kill(pid, signal.SIGKILL)
        subprocess.run(['nft', 'delete table ip cut'], check=True)

    events, accepted, link, failures = [(CUT_AT, cut), (KILL_AT, kill)], {}, None, 0
    began = time.monotonic()
    while (now := time.monotonic() - began) < END_AT:
        if events and now >= events[0][0]:
            events.pop(0)[1]()
        try:
            link = link or Link(find(failures), TIMEOUT, PRODUCER)
            push(link, now, waits)
            accepted[str(now).encode()] = time.monotonic() - began
        except (OSError, RuntimeError):
            link, failures = None, failures + 1
        time.sleep(max(0, began + now + 1 / RATE - time.monotonic()))
    times = [*accepted.values(), END_AT]
    lost = accepted.keys() - set(ask(find(failures), 'LRANGE', 'jobs', 0, -1))
    return {'accepted': len(accepted), 'lost': len(lost),
            'seconds': round(max(after - before for before, after in zip(times, times[1:])), 2)}


def kvd(build: str, folder: str) -> dict[str, float]:
    def dev(*words: str, group: int | None = None) -> None:
        subprocess.run([f'{build}/cli/kvctl', 'dev', *words, '--dir', folder], check=True, capture_output=True,
                       group=group, env={**os.environ, 'KVD': f'{build}/server/kvd'})
    dev('up', '3')
    try:
        dev('kill', 'n1')
        dev('start', 'n1', group=GROUP)
        with open(f'{folder}/redis', encoding='ascii') as file, open(f'{folder}/n1/pid', encoding='ascii') as pid:
            addresses, victim = file.read().split(), int(pid.read())
        wait_until(lambda: bool(ask(addresses[0], 'MSET', 'a', 1, 'b', 2) == b'+OK'))
        return produce(lambda failures: addresses[failures % 3], [victim])
    finally:
        dev('down')


def redis(build: str, folder: str, setup: str) -> dict[str, float]:
    settings = REDIS + GUARDED if setup == 'min_replicas' else REDIS

    def master(_: int) -> str:
        return b':'.join(ask('127.0.0.1:7101', 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'jobs')).decode()

    with contextlib.ExitStack() as stack:
        pids = []
        for n in range(3):
            home = tempfile.mkdtemp(dir=folder)
            with open(f'{home}/sentinel.conf', 'w', encoding='ascii') as file:
                file.write(f'port {7100 + n}\n{SENTINEL}')
            server = ['--port', str(7000 + n), *settings, *(['--replicaof', '127.0.0.1', '7000'] if n else [])]
            server += ['--bind', '127.0.0.1', '--protected-mode', 'no']
            for words in server, ['sentinel.conf', '--sentinel']:
                process = subprocess.Popen([servers.Tools(build).find('Redis'), *words], cwd=home,
                                           stdout=subprocess.DEVNULL, group=None if n else GROUP)
                stack.enter_context(process)
                stack.callback(process.kill)
                pids.append(process.pid)
        wait_until(lambda: all(b'slaves=2,sentinels=3' in ask(f'127.0.0.1:{7100 + n}', 'INFO') for n in range(3)))
        outcome = produce(master, pids[:2], waits=setup == 'wait')
    return outcome


def measure(bench: Bench) -> Result:
    """Timeouts decide the figures, so all setups run at once, each in a network namespace of its own."""
    def outcome(setup: str) -> Any:
        return json.loads(subprocess.check_output(['unshare', '--net', sys.executable, '-B', __file__, setup,
                                                   bench.tools.build, bench.folder]))

    with ThreadPoolExecutor(len(SETUPS)) as pool:
        return Result(dict(zip(SETUPS, pool.map(outcome, SETUPS))))


def main(setup: str, build: str, parent: str) -> None:
    if os.readlink('/proc/self/ns/net') == os.readlink(f'/proc/{os.getppid()}/ns/net'):
        sys.exit('failover.py changes the firewall, so run it with unshare --net')
    subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
    with tempfile.TemporaryDirectory(dir=parent) as folder:
        print(json.dumps(kvd(build, f'{folder}/kvd') if setup == 'kvd' else redis(build, folder, setup)))


if __name__ == '__main__':
    main(*sys.argv[1:])
