# SPDX-License-Identifier: Apache-2.0
"""Debian machines under systemd-nspawn, with systemd, sshd and sudo, on a bridge that leads nowhere.

usage: machines.py CACHE DEBIAN      (as root; leaves their files in CACHE. DEBIAN is the cache of tests/packaging)

Only that step needs a Debian mirror. A Network needs mount, network and PID namespaces of the caller's own.
"""

import os
import pathlib
import shutil
import subprocess
import sys
import zlib

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), '..', 'packaging'))
import packages  # noqa: E402
from packages import must, wait_for  # noqa: E402

USER, PATIENCE = 'ann', 300
ENVIRONMENT = {'PATH': '/usr/sbin:/usr/bin:/sbin:/bin', 'LC_ALL': 'C.UTF-8'}

# Prometheus stays in apt's cache, from which deploy installs it.
FURNISH = f'''
printf '#!/bin/sh\\nexit 101\\n' >/usr/sbin/policy-rc.d
chmod +x /usr/sbin/policy-rc.d
apt-get update -o Acquire::Languages=none
DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends dbus openssh-server sudo
apt-get install -y --no-install-recommends --download-only prometheus
rm /usr/sbin/policy-rc.d /etc/hostname
systemctl mask apt-daily.timer apt-daily-upgrade.timer console-getty.service
useradd --create-home {USER}
echo '{USER} ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/{USER}
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
cd /home/{USER}
mkdir -m 700 .ssh
ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
cp .ssh/id_ed25519.pub .ssh/authorized_keys
chown -R {USER}: .ssh
'''

# The machine sees its control group, $1, as the whole hierarchy. systemd-nspawn takes that of process 1 for the
# root, so it needs a PID namespace too.
BOOT = '''
echo $$ >"$1/cgroup.procs"
shift
exec unshare --cgroup --pid --fork --mount-proc sh -ec '
    umount -R /sys/fs/cgroup
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    exec systemd-nspawn --boot --register=no --keep-unit --resolv-conf=off --link-journal=no "$@"' sh "$@"
'''


def root_in(cache):
    """Another recipe is another directory."""
    return os.path.join(cache, f'root-{zlib.crc32((packages.tar_in("") + FURNISH).encode()):08x}')


def prepare(cache, debian):
    if packages.missing() or os.path.exists(root_in(cache)):
        return
    packages.bootstrap(debian)
    new = os.path.join(cache, 'new')
    shutil.rmtree(new, ignore_errors=True)
    os.makedirs(new)
    must('tar', '-xf', packages.tar_in(debian), '-C', new)
    for name in 'hosts', 'resolv.conf':
        shutil.copy('/etc/' + name, new + '/etc')
    must('unshare', '--mount', '--pid', '--fork', f'--root={new}', '--mount-proc', 'env', '-u', 'TMPDIR',
         'sh', '-ec', FURNISH)
    os.rename(new, root_in(cache))


class Machine:
    """`root` is its file system as seen from outside, and `network` the path of its network namespace."""

    def __init__(self, name, address, base, hosts):
        self.group = packages.Booted.make_group()
        own = pathlib.Path('/mnt', name)
        self.root, self.network, self.console = own / 'root', f'/run/netns/{name}', own / 'console'
        must('sh', '-ec', f'''
            mkdir -p {own}/root {own}/upper {own}/work
            mount -t overlay -o lowerdir={base},upperdir={own}/upper,workdir={own}/work overlay {self.root}
            ip netns add {name}
            ip link add {name} up master lan type veth peer name eth0 netns {name}
            ip -n {name} link set lo up
            ip -n {name} link set eth0 up
            ip -n {name} address add {address}/24 dev eth0''')
        (self.root / 'etc/hosts').write_text(hosts)
        (self.root / 'etc/resolv.conf').write_text('')
        with self.console.open('w') as log:
            self.nspawn = subprocess.Popen(['sh', '-ec', BOOT, 'sh', self.group, f'--directory={self.root}',
                                            f'--machine={name}', f'--network-namespace-path={self.network}'],
                                           stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=ENVIRONMENT)

    def enter(self):
        """The words that run a command there as root."""
        pid = self.nspawn.pid
        for _ in 'systemd-nspawn', 'systemd':
            pid = pathlib.Path(f'/proc/{pid}/task/{pid}/children').read_text().split()[0]
        return ['nsenter', '--all', '--root', '--wd', '--target', pid]

    def must(self, command):
        return must(*self.enter(), 'sh', '-ec', command, env=ENVIRONMENT, timeout=PATIENCE)

    def wait_for_boot(self):
        wait_for('the boot', lambda: self.nspawn.poll() is not None or
                 'Multi-User System' in self.console.read_text(errors='replace').partition('Reached target')[2],
                 PATIENCE)
        if self.nspawn.poll() is not None:
            raise AssertionError(self.console.read_text(errors='replace'))

    def close(self):
        group = pathlib.Path(self.group)
        (group / 'cgroup.kill').write_text('1')
        self.nspawn.wait()
        wait_for('an empty control group', lambda: 'populated 0' in (group / 'cgroup.events').read_text())
        for path, _, _ in os.walk(group, topdown=False):
            os.rmdir(path)


class Network(dict):
    """The machines by name. The caller is on their bridge, and knows their names."""

    def boot(self, names, cache):
        addresses = {name: f'10.77.0.{number}' for number, name in enumerate(names, 1)}
        hosts = ''.join(f'{address} {name}\n' for name, address in {'localhost': '127.0.0.1', **addresses}.items())
        for folder in '/mnt', '/run':
            must('mount', '-t', 'tmpfs', '-o', 'mode=0755', 'kvd-test', folder)
        pathlib.Path('/mnt/hosts').write_text(hosts)
        must('sh', '-ec', 'mount --bind /mnt/hosts /etc/hosts; ip link set lo up; ip link add lan up type bridge;'
             'ip address add 10.77.0.100/24 dev lan')
        for name, address in addresses.items():
            self[name] = Machine(name, address, root_in(cache), hosts)
        for machine in self.values():
            machine.wait_for_boot()

    def close(self):
        for machine in self.values():
            machine.close()


if __name__ == '__main__':
    prepare(*map(os.path.abspath, sys.argv[1:3]))
