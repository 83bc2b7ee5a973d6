#!/usr/bin/python3 -B
# SPDX-License-Identifier: Apache-2.0
"""Stand-ins for the system programs that the hosts of hosts.py lack. The name of a link to this file selects one.

systemctl runs the packaged units with their user, environment file and command, but without their sandbox. apt-get
does what the packages do for a page: it adds the users and files, and starts kvd.service. Prometheus does not run.
"""

import os
import pathlib
import pwd
import select
import shutil
import signal
import socket
import string
import subprocess
import sys

WORLD = pathlib.Path(sys.argv[0]).parent.parent
SOURCE = WORLD / 'source'


def ssh(host, command):
    holder = (WORLD / host / 'pid').read_text()
    os.execvpe('nsenter', ['nsenter', '-t', holder, '--net', '--mount', '--uts', f'--wd={WORLD / host}',
                           'sh', '-c', command], {'PATH': os.environ['PATH']})


def scp(*words):
    for path in words[:-1]:
        shutil.copy(path, WORLD / words[-1].rstrip(':'))


def sudo(*words):
    os.execvp(words[0], words)


def add_user(name, number):
    group = f'{name}:x:{number}:'
    for path, line in ('/etc/passwd', f'{group}{number}::/:/bin/false'), ('/etc/group', group):
        others = [old for old in pathlib.Path(path).read_text().splitlines() if not old.startswith(name + ':')]
        pathlib.Path(path).write_text('\n'.join([*others, line, '']))


def apt_get(*words):
    assert words[0] == 'install' and all(os.path.exists(word) for word in words if word.startswith('./'))
    if 'prometheus' in words:
        add_user('prometheus', 64903)
        os.makedirs('/etc/prometheus')
        os.chmod('/etc/prometheus', 0o755)
        pathlib.Path('/etc/prometheus/prometheus.yml').write_text('# of the package\n')
    if any(word.startswith('./kvd_') for word in words):
        add_user('kvd', 64901)
        add_user('kvd-archive', 64902)
        os.makedirs('/etc/kvd')
        shutil.copy(SOURCE / 'conf/kvd.yaml', '/etc/kvd')
        shutil.copytree(SOURCE / 'conf/prometheus', '/usr/share/kvd/prometheus')
        systemctl('start', 'kvd')


def settings(path):
    lines = pathlib.Path(path).read_text().splitlines()
    return dict(line.split('=', 1) for line in lines if '=' in line and not line.startswith('#'))


def is_running(pid):
    try:
        return pathlib.Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()[0] != 'Z'
    except OSError:
        return False


def start(name, pid_file):
    unit = settings(SOURCE / f'packaging/systemd/{name}.service.in')
    user, state = pwd.getpwnam(unit['User']), '/var/lib/' + unit['StateDirectory']
    os.makedirs(state, 0o700, exist_ok=True)
    os.chown(state, user.pw_uid, user.pw_gid)
    variables = settings(unit['EnvironmentFile']) if 'EnvironmentFile' in unit else {}
    command = unit['ExecStart'].replace('@bindir@', str(WORLD / 'bin'))
    words = string.Template(command).substitute(variables).split()
    log, notices = pid_file.with_suffix('.log'), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    notices.bind('\0' + name)
    variables['NOTIFY_SOCKET'] = '@' + name
    with log.open('w') as out:
        process = subprocess.Popen(words, env=variables, user=user.pw_uid, group=user.pw_gid, extra_groups=[],
                                   cwd='/', umask=0o077, stdin=subprocess.DEVNULL, stdout=out, stderr=out)
    pid_file.write_text(str(process.pid))
    ended = os.pidfd_open(process.pid)
    while unit['Type'] == 'notify':
        if ended in select.select([ended, notices], [], [])[0]:
            sys.exit(log.read_text())
        if b'READY=1' in notices.recv(4096):
            return


def journalctl(*words):
    """The log of a unit begins at its last start, and its name serves as the ID of that start."""
    log = WORLD / os.uname().nodename / f'{words[-1].removeprefix("_SYSTEMD_INVOCATION_ID=")}.log'
    print(log.read_text() if log.exists() else '', end='')


def promtool(*words):
    if words[0] == 'query' and not (WORLD / 'no-scrapes').exists():
        print('{job="kvd"} => 1')


def systemctl(*words):
    verb, *_, name = [word for word in words if not word.startswith('--')]
    pid_file = WORLD / os.uname().nodename / f'{name}.pid'
    pid = int(pid_file.read_text()) if pid_file.exists() else None
    if verb == 'show':
        print(name)
    if verb == 'is-active':
        print('active' if name == 'prometheus' or is_running(pid) else 'failed')
    if verb in ('enable', 'show', 'is-active') or name == 'prometheus':
        return
    if verb == 'reload-or-restart' and is_running(pid):
        os.kill(pid, signal.SIGHUP)
        return
    if is_running(pid):
        process = os.pidfd_open(pid)
        signal.pidfd_send_signal(process, signal.SIGTERM)
        select.select([process], [], [])
    if verb != 'stop':
        start(name, pid_file)


TOOLS = {'ssh': ssh, 'scp': scp, 'sudo': sudo, 'apt-get': apt_get, 'systemctl': systemctl, 'journalctl': journalctl,
         'promtool': promtool}

if __name__ == '__main__':
    TOOLS[os.path.basename(sys.argv[0])](*sys.argv[1:])
