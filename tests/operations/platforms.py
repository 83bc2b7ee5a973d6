# SPDX-License-Identifier: Apache-2.0
"""Hosts that are set up differently, played by files in mount namespaces.

usage: platforms.py KVCTL KVD SOURCE      (TAP on stdout)
"""

import pathlib
import re
import shutil
import struct
import subprocess
import sys

from helpers.cluster import Skipped, contains, equal, run_tests, wait_for
from helpers.nodes import Nodes
from helpers.resp import PATIENCE, get

REFUSED = 11


def need_mounts(script='mount -t tmpfs none /sys/fs/cgroup'):
    if subprocess.run(['unshare', '-m', 'sh', '-ec', script], capture_output=True).returncode != 0:
        raise Skipped('no right to mount these file systems')


def write_script(path, text):
    pathlib.Path(path).write_text(f'#!/bin/sh\n{text}\n')
    pathlib.Path(path).chmod(0o700)
    return str(path)


def prepare_host(c, script):
    """Nodes start in a mount namespace of their own, after SCRIPT."""
    need_mounts()
    c.environment['KVD'] = write_script(c.path('kvd'),
                                        f"exec unshare -m sh -ec '{script}; exec {c.environment['KVD']}'")


def the_limit_of_a_control_group_above_the_node_counts(*programs):
    for line, file in ('0:', 'slice/memory.max'), ('4:hugetlb,memory', 'memory/slice/memory.limit_in_bytes'):
        with Nodes(*programs) as c:
            prepare_host(c, f'mount -t tmpfs none /sys/fs/cgroup; echo {512 << 20} >limit; '
                         f'install -D limit /sys/fs/cgroup/{file}; echo {line}:/slice/kvd.service >cgroup; '
                         'mount --bind cgroup /proc/$$/cgroup')
            c.form('n1')
            contains(c.retry('config', 'get', 'storage.cache_size'), b'32MiB')


def the_disk_that_a_link_leads_to_is_measured(*programs):
    with Nodes(*programs) as c:
        prepare_host(c, 'mkdir -m 700 disk $KVD_NODE_DATA_DIR; mount -t tmpfs -o size=200m,mode=700 none disk; '
                     'ln -s $PWD/disk $KVD_NODE_DATA_DIR/store')
        c.form('n1')
        free = wait_for('a measurement', lambda: re.search(r'\nkvd_disk_free_bytes ([1-9]\d*)',
                                                           get(c, 'n1', '/metrics')[1]), PATIENCE)
        assert int(free[1]) <= 200 << 20, free[1]


def an_openssl_that_lacks_its_provider_is_named(*programs):
    with Nodes(*programs) as c:
        pathlib.Path(c.path('openssl.cnf')).write_text(
            'openssl_conf = init\n[init]\nalg_section = all\n[all]\ndefault_properties = fips=yes\n')
        c.start('n1', OPENSSL_CONF=c.path('openssl.cnf'))
        equal(c.exit_code('n1'), REFUSED)
        contains(c.log('n1'), 'FIPS')


def masked_crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    crc ^= 0xFFFFFFFF
    return ((crc >> 15 | crc << 17) + 0xA282EAD8) & 0xFFFFFFFF


def a_manifest_of_a_newer_rocksdb_is_not_called_damaged(*programs):
    """It lists a table whose first key has a type that this RocksDB does not know."""
    key = b'\x09k\x70' + bytes(7)
    record = b'\x01' + b'\x67\x01\x63\x01' + key * 2 + b'\x01\x01\x01'  # a whole record with one kNewFile4
    with Nodes(*programs) as c:
        c.start('n1')
        c.kill('n1')
        store = c.data('n1') / 'store'
        with open(store / (store / 'CURRENT').read_text().strip(), 'ab') as manifest:
            manifest.write(struct.pack('<IH', masked_crc32c(record), len(record) - 1) + record)
        c.start('n1')
        equal(c.exit_code('n1'), 1)
        contains(c.log('n1'), 'written with a newer RocksDB')


def the_tarball_installs_under_a_strict_umask_and_restores_labels(kvctl, kvd):
    if not shutil.which('systemd-sysusers') or pathlib.Path('/etc/kvd').exists():
        raise Skipped('it needs a host with systemd, and without kvd')
    with Nodes(kvctl, kvd) as c:
        host = """for at in /opt /run; do mount -t tmpfs none $at; done
            for at in etc usr; do
                mkdir -m 755 /run/$at /run/$at.work
                mount -t overlay none -o lowerdir=/$at,upperdir=/run/$at,workdir=/run/$at.work /$at
            done"""
        need_mounts(host)
        write_script(c.path('restorecon'), 'echo restorecon "$@"')
        said = subprocess.check_output(['unshare', '-m', 'sh', '-ec', host + f"""
            umask 027; mkdir /opt/kvd
            (cd /opt/kvd; mkdir -p bin etc/kvd lib/sysusers.d lib/systemd/system)
            cp {c.environment['KVD']} /opt/kvd/bin; cp conf/kvd.yaml /opt/kvd/etc/kvd
            cp packaging/portable/install /opt/kvd; cp packaging/sysusers/kvd.conf /opt/kvd/lib/sysusers.d
            cp packaging/systemd/kvd.service.in /opt/kvd/lib/systemd/system/kvd.service
            cd /; PATH={c.base}:$PATH /opt/kvd/install 2>&1
            setpriv --reuid kvd --regid kvd --clear-groups /usr/bin/kvd -c /etc/kvd/kvd.yaml --check-config
            """], cwd=sys.argv[3], text=True)
        contains(said, 'restorecon -R /opt/kvd /etc/kvd')
        contains(said, 'kvd.yaml: good')


if __name__ == '__main__':
    sys.exit(run_tests([the_limit_of_a_control_group_above_the_node_counts,
                        the_disk_that_a_link_leads_to_is_measured,
                        an_openssl_that_lacks_its_provider_is_named,
                        a_manifest_of_a_newer_rocksdb_is_not_called_damaged,
                        the_tarball_installs_under_a_strict_umask_and_restores_labels], *sys.argv[1:3]))
