# SPDX-License-Identifier: Apache-2.0
"""The command of kvctl lock, elect and watch: all of it ends in time, and it can use the terminal.

usage: lock.py KVCTL KVD
"""

import os
import shlex
import signal
import subprocess
import sys

from helpers.cluster import Cluster, contains, equal, pause, run_tests, wait_for
from helpers.terminal import Terminal

# Holds an flock on its file for as long as it lives, so "it still runs" needs no guess about time.
WORKER = '''
import fcntl, signal, sys
if sys.argv[2] == "stubborn":
    for number in signal.SIGTERM, signal.SIGHUP, signal.SIGINT:
        signal.signal(number, signal.SIG_IGN)
file = open(sys.argv[1], "w")
fcntl.flock(file, fcntl.LOCK_EX)
print("working", flush=True)
while True:
    signal.pause()
'''
PROBE = 'import fcntl, sys; fcntl.flock(open(sys.argv[1]), fcntl.LOCK_EX | fcntl.LOCK_NB)'
PROMPT = 'ready> '
ASK = '''sh -c 'echo "na""me?"; read a; echo "got $a"; read a; echo "got $a"' '''


def start_holder(ctl, key, manner, script='"$@"; echo done', words=('lock',)):
    """kvctl with a worker below a shell."""
    holder = subprocess.Popen([ctl.kvctl, words[0], key, *words[1:], '--ttl', '6s', '--', 'sh', '-c', script, 'sh',
                               sys.executable, '-c', WORKER, ctl.path(key), manner],
                              env=ctl.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              start_new_session=True,
                              preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_DFL))
    equal(holder.stdout.readline(), b'working\n')
    return holder


def next_holder_is_alone(ctl, key):
    ctl.must('lock', key, '--within', '40s', '--', sys.executable, '-c', PROBE, ctl.path(key))


def guard_of(holder):
    def is_guard(pid):
        try:
            with open(f'/proc/{pid}/stat', 'rb') as file:
                words = file.read().split()
        except OSError:  # it has ended
            return False
        return words[1] == b'(kv-lock-guard)' and int(words[3]) == holder.pid

    def find():
        return [int(pid) for pid in os.listdir('/proc') if pid.isdigit() and is_guard(pid)]
    return wait_for('the guard runs', find)[0]


def a_signal_to_kvctl_reaches_the_whole_group(ctl):
    for number in signal.SIGTERM, signal.SIGHUP:
        holder = start_holder(ctl, number.name, 'polite')
        holder.send_signal(number)
        next_holder_is_alone(ctl, number.name)
        equal(holder.wait(30), 128 + number)


def what_ignores_signals_is_killed_before_the_lock_passes_on(ctl):
    numbers = signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM
    holders = [start_holder(ctl, f'stubborn{n}', 'stubborn', words=('elect', 'alice')) for n in numbers]
    holders[0].kill()
    pause(holders[1].pid)
    holders[2].terminate()
    for number in numbers:
        next_holder_is_alone(ctl, f'stubborn{number}')
    holders[1].send_signal(signal.SIGCONT)
    equal([holder.wait(30) for holder in holders], [-signal.SIGKILL, 4, 128 + signal.SIGTERM])


def the_group_ends_when_kvctl_and_its_guard_are_both_killed(ctl):
    holder = start_holder(ctl, 'both', 'stubborn')
    os.kill(guard_of(holder), signal.SIGKILL)
    holder.kill()
    next_holder_is_alone(ctl, 'both')
    holder.wait(30)


def what_the_command_leaves_behind_ends_and_its_exit_code_stays(ctl):
    holder = start_holder(ctl, 'behind', 'polite', script='"$@" & read line; exit 7')
    holder.stdin.close()
    next_holder_is_alone(ctl, 'behind')
    equal(holder.wait(30), 7)


def a_stubborn_command_is_killed_when_its_key_is_taken_away(ctl):
    holder = start_holder(ctl, 'taken', 'stubborn', script='exec "$@"')
    ctl.must('put', 'taken', 'somebody else', '-c', 'strong')
    equal(holder.wait(30), 4)


def start_watch(ctl, key, script, manner='polite', ignored=()):
    """A watch whose command gets one event for KEY, and has a worker in "$@"."""
    def set_signals():
        signal.signal(signal.SIGHUP, signal.SIG_DFL)
        for number in ignored:
            signal.signal(number, signal.SIG_IGN)

    ctl.must('put', key, 'v')
    script = f'[ "$KVCTL_WATCH_TYPE" = put ] || exit 0; {script}'
    return subprocess.Popen([ctl.kvctl, 'watch', key, '--key', '--initial', '--limit', '1',
                             '--cursor-file', ctl.path(f'{key}.cursor'), '--', 'sh', '-c', script, 'sh',
                             sys.executable, '-c', WORKER, ctl.path(key), manner],
                            env=ctl.environment, stdout=subprocess.PIPE, start_new_session=True,
                            preexec_fn=set_signals)


def works(ctl, key):
    return subprocess.run([sys.executable, '-c', PROBE, ctl.path(key)], capture_output=True).returncode != 0


def assert_is_repeated(ctl, key):
    contains(ctl.must('watch', key, '--key', '--initial', '--limit', '1', '--within', '30s',
                      '--cursor-file', ctl.path(f'{key}.cursor')).decode(), key)


def the_command_of_a_watch_ends_with_it_and_its_event_is_repeated(ctl):
    for key, manner, numbers in (('term', 'polite', [signal.SIGTERM]), ('hup', 'polite', [signal.SIGHUP]),
                                 ('twice', 'stubborn', [signal.SIGINT, signal.SIGTERM]),
                                 ('kill', 'stubborn', [signal.SIGKILL])):
        watch = start_watch(ctl, key, 'trap "exit 0" TERM HUP; "$@"', manner)
        equal(watch.stdout.readline(), b'working\n')
        for number in numbers:
            watch.send_signal(number)
        equal(watch.wait(30), -signal.SIGKILL if key == 'kill' else 130)
        wait_for('the worker to end', lambda: not works(ctl, key))
        assert_is_repeated(ctl, key)


def a_failed_command_of_a_watch_counts_also_if_sigchld_is_ignored(ctl):
    equal(start_watch(ctl, 'failed', 'exit 9', ignored=[signal.SIGCHLD]).wait(30), 9)
    assert_is_repeated(ctl, 'failed')


def a_watch_under_nohup_goes_on(ctl):
    equal(start_watch(ctl, 'nohup', 'kill -HUP $PPID', ignored=[signal.SIGHUP]).wait(30), 0)


def only_a_command_of_a_watch_that_succeeds_may_leave_a_process(ctl):
    for code in 0, 9:
        key = f'left{code}'
        watch = start_watch(ctl, key, f'{{ "$@" & echo $!; }} | head -n 2; exit {code}')
        pid = int(min(watch.stdout.readline(), watch.stdout.readline()))  # the other line is "working"
        equal((watch.wait(30), works(ctl, key)), (code, code == 0))
        if code == 0:
            os.kill(pid, signal.SIGKILL)


def bash(ctl):
    terminal = Terminal(ctl, '--norc', '-i', program='/bin/bash', PS1=PROMPT, HISTFILE='/dev/null')
    terminal.expect(PROMPT)
    return terminal


def a_command_reads_the_terminal_and_is_stopped_and_continued(ctl):
    with bash(ctl) as t:
        for tail in '', '| cat':
            t.send(f'{shlex.quote(ctl.kvctl)} lock tty --ttl 60s -- {ASK}{tail}\r')
            t.expect('name?')
            t.send('one\r')
            t.expect('got one')
            t.send('\x1a')
            contains(t.expect(PROMPT), 'Stopped')
            t.send('fg\r')
            t.expect('lock tty')
            t.send('two\r')
            t.expect('got two')
            t.expect(PROMPT)
            equal(ctl.run('get', 'tty', '-c', 'strong')[0], 3)


def a_script_gets_the_terminal_back_and_ctrl_c_too(ctl):
    script = f'''trap 'echo interrupted' INT; "$0" lock script -- {ASK}; echo "code $?"; read a; echo "then $a"'''
    with Terminal(ctl, '-c', script, ctl.kvctl, program='/bin/sh') as t:
        t.expect('name?')
        t.send('one\r')
        t.expect('got one')
        t.send('\x03')
        contains(t.expect('code 130'), 'interrupted')
        t.send('more\r')
        t.expect('then more')
    equal(ctl.run('get', 'script', '-c', 'strong')[0], 3)


def main():
    tests = [a_signal_to_kvctl_reaches_the_whole_group, what_ignores_signals_is_killed_before_the_lock_passes_on,
             the_group_ends_when_kvctl_and_its_guard_are_both_killed,
             what_the_command_leaves_behind_ends_and_its_exit_code_stays,
             a_stubborn_command_is_killed_when_its_key_is_taken_away,
             the_command_of_a_watch_ends_with_it_and_its_event_is_repeated,
             a_failed_command_of_a_watch_counts_also_if_sigchld_is_ignored, a_watch_under_nohup_goes_on,
             only_a_command_of_a_watch_that_succeeds_may_leave_a_process,
             a_command_reads_the_terminal_and_is_stopped_and_continued,
             a_script_gets_the_terminal_back_and_ctrl_c_too]
    with Cluster(sys.argv[1], sys.argv[2]) as ctl:
        return run_tests(tests, ctl)


if __name__ == '__main__':
    sys.exit(main())
