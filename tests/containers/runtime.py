# SPDX-License-Identifier: Apache-2.0
"""Just enough of a container engine: the image's files, read-only, in namespaces of their own, on a bridge.

It runs as root inside the test's own mount, network and PID namespaces, so nothing outlives the test.
"""

import itertools
import json
import os
import shutil
import signal
import subprocess
import tempfile

from helpers.cluster import wait_for

SOURCE = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', '..'))
PATIENCE = 180  # seconds
HOSTS_SIZE = 4000

# Arguments: the root, the host name, triples of source, target and "ro" or "rw", then "--" and the command.
ENTER = '''
PATH=/usr/sbin:/usr/bin:/sbin:/bin
root=$1
echo "$2" >/proc/sys/kernel/hostname
shift 2
mount --bind -o ro "$root" "$root"
mount -t proc proc "$root/proc"
while [ "$1" != -- ]; do
    mount --bind -o "$3" "$1" "$root$2"
    shift 3
done
shift
exec "$@"
'''


def must(*words, **options):
    done = subprocess.run(words, capture_output=True, text=True, errors='replace', **options)
    if done.returncode != 0:
        raise AssertionError(f'{" ".join(words)} ended with {done.returncode}:\n{done.stdout}{done.stderr}')
    return done.stdout


def read(path):
    with open(path, encoding='utf-8', errors='replace') as file:
        return file.read()


def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, 'w', encoding='utf-8') as file:
        file.write(text)
    return path


def children(pid):
    return [int(child) for task in os.listdir(f'/proc/{pid}/task')
            for child in read(f'/proc/{pid}/task/{task}/children').split()]


class Engine:
    """The image that prepare.py left in CACHE, a bridge, and a hosts file that stands in for DNS."""

    def __init__(self, cache):
        self.image = os.path.join(cache, 'root')
        self.config = json.loads(read(os.path.join(cache, 'config.json')))
        self.scratch = tempfile.mkdtemp(dir='/mnt')
        self.numbers = itertools.count(2)
        self.containers, self.names = [], {}
        self.hosts = write(self.scratch + '/hosts', '')
        self.resolver = write(self.scratch + '/resolv.conf', 'nameserver 127.0.0.1\n')
        self.dev = self.directory(0o755)
        for name, minor in ('null', 3), ('zero', 5), ('random', 8), ('urandom', 9):
            must('mknod', '-m', '666', f'{self.dev}/{name}', 'c', '1', str(minor))
        self.publish({})
        must('ip', '-batch', '-', input='link set lo up\nlink add name pods type bridge\n'
             'address add 10.99.0.1/16 dev pods\nlink set pods address 02:00:00:00:00:01 up\n')

    def directory(self, mode, group=0):
        path = tempfile.mkdtemp(dir=self.scratch)
        os.chown(path, 0, group)
        os.chmod(path, mode)
        return path

    def volume(self):
        """A new named volume has the mode of the image's directory."""
        return self.directory(os.stat(self.image + '/var/lib/kvd').st_mode & 0o7777)

    def publish(self, names):
        """Sets the addresses of names; None withdraws one. The file is never truncated, because others read it."""
        self.names.update(names)
        lines = [f'{address} {name}\n' for name, address in {'localhost': '127.0.0.1', **self.names}.items()
                 if address]
        with open(self.hosts, 'r+b', buffering=0) as file:
            file.write(''.join(lines).ljust(HOSTS_SIZE, '\n').encode())

    def network(self):
        """A new network namespace with an address that was never used: its name and that address."""
        number = next(self.numbers)
        name, address = f'pod{number}', f'10.99.{number // 256}.{number % 256}'
        must('ip', '-batch', '-',
             input=f'netns add {name}\nlink add name {name} type veth peer name eth0 netns {name}\n'
             f'link set {name} master pods up\n')
        must('ip', '-n', name, '-batch', '-',
             input=f'link set lo up\naddress add {address}/16 dev eth0\nlink set eth0 up\n')
        return name, address

    def clear(self):
        for container in self.containers:
            container.kill()
        self.containers = []

    def logs(self):
        return ''.join(f'---- {each.name}\n{each.log()[-1500:]}' for each in self.containers[-5:])


class Container:
    """MOUNTS maps a path inside to a directory and "ro" or "rw". HOST_NETWORK shares the test's network."""

    def __init__(self, engine, name, args=(), env=None, mounts=None, user=None, entrypoint=None,
                 host_network=False):
        self.engine, self.name = engine, name
        self.user = user or engine.config['User']
        self.env = {**dict(pair.split('=', 1) for pair in engine.config['Env']), **(env or {})}
        self.network, self.address = (None, '127.0.0.1') if host_network else engine.network()
        home = engine.directory(0o755)
        self.log_path, root = home + '/log', home + '/root'
        # An engine creates mount points in a layer of the container's own.
        must('cp', '-al', engine.image, root)
        mounts = {'/dev': (engine.dev, 'rw'), '/etc/hosts': (engine.hosts, 'ro'),
                  '/etc/resolv.conf': (engine.resolver, 'ro'), **(mounts or {})}
        for target, (source, _) in mounts.items():
            if os.path.isdir(source):
                os.makedirs(root + target, exist_ok=True)
            else:
                write(root + target, '')
        triples = [word for target, (source, how) in mounts.items() for word in (source, target, how)]
        join = [shutil.which('nsenter'), f'--net=/run/netns/{self.network}'] if self.network else []
        with open(self.log_path, 'wb') as log:
            self.outer = subprocess.Popen(
                [*join, shutil.which('unshare'), '--mount', '--pid', '--uts', '--ipc', '--fork', '--kill-child',
                 '/bin/sh', '-euc', ENTER, 'sh', root, name, *triples, '--', 'setpriv', '--no-new-privs',
                 'chroot', f'--userspec={self.user}', '--groups=', root, *self.with_environment(),
                 *(entrypoint or engine.config['Entrypoint']), *args],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        engine.containers.append(self)

    def with_environment(self):
        return ['/usr/bin/env', '-i', *(f'{name}={value}' for name, value in self.env.items())]

    def first_process(self):
        return children(self.outer.pid)[0]

    def log(self):
        return read(self.log_path)

    def enter(self, *words):
        user, group = self.user.split(':')
        return ['nsenter', '--target', str(self.first_process()), '--mount', '--pid', '--net', '--uts', '--ipc',
                '--root',
                '--wd', '--setuid', user, '--setgid', group, *self.with_environment(), *words]

    def succeeds(self, *words):
        return subprocess.run(self.enter(*words), capture_output=True, timeout=PATIENCE).returncode == 0

    def must(self, *words):
        return must(*self.enter(*words), timeout=PATIENCE)

    def wait_for(self, what, condition):
        """Gives up early if the container ends."""
        wait_for(f'{self.name}: {what}', lambda: self.outer.poll() is not None or condition(), PATIENCE)
        if self.outer.poll() is not None:
            raise AssertionError(f'{self.name} ended with {self.outer.returncode}:\n{self.log()[-2500:]}')

    def wait(self):
        code = self.outer.wait(PATIENCE)
        if self.network:
            must('ip', '-batch', '-', input=f'link delete {self.network}\nnetns delete {self.network}\n')
            self.network = None
        return code

    def stop(self):
        os.kill(self.first_process(), signal.SIGTERM)
        return self.wait()

    def kill(self):
        if self.outer.poll() is None:
            for pid in children(self.outer.pid) or [self.outer.pid]:
                os.kill(pid, signal.SIGKILL)
        self.wait()
