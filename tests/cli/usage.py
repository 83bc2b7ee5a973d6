# SPDX-License-Identifier: Apache-2.0
"""kvctl without a cluster: usage errors, exit codes, where help and errors go.

usage: usage.py KVCTL KVD
"""

import signal
import socket
import subprocess
import sys
import tempfile

from helpers.cluster import Cluster, contains, equal, run_tests


def mistakes_end_with_2_and_say_what_was_meant(ctl):
    for words, says in [(['gett', 'k'], 'did you mean "get"?'), (['partition', 'lss'], 'did you mean "partition ls"?'),
                        (['cluster'], 'cluster init'), (['get'], 'usage: kvctl get KEY'), (['get', 'a', 'b'], 'unexpected argument "b"'),
                        (['get', 'k', '--tiemout', '1s'], 'did you mean --timeout?'), (['get', 'k', '--acks', '1'], '--acks'),
                        (['--acks', '1', 'get', 'k'], 'does not accept --acks'), (['put', 'k'], 'missing value'),
                        (['put', 'k', 'v', '--file', 'f'], 'given twice'), (['mput', 'k', 'v', 'l'], '"l" has no value'),
                        (['get', 'k', '-c', 'bounded'], 'like bounded=2s'), (['get', 'k', '--bucket', '-1'], 'up to 4294967295'),
                        (['status', '--bucket', '1'], 'unknown flag --bucket'),
                        (['del', '--prefix', 'x/', '--prefix', 'y/', '--yes'], 'more than once'),
                        (['bucket', 'set', 'b', '--strong-writes'], 'fixed when a bucket is created'),
                        (['bucket', 'set', 'b', '--no-index'], 'fixed when a bucket is created'),
                        (['get', 'k', '-c', 'session'], 'needs --session-file'),
                        (['put', 'k', 'v', '-c', 'bounded=2s'], 'only to reads'),
                        (['put', 'k', 'v', '--if-absent', '-c', 'eventual'], 'strong; omit -c'),
                        (['put', 'k', 'v', '--fence', '3', '-c', 'eventual'], 'strong; omit -c'),
                        (['del', 'k', '--if-absent', '--if-present'], 'cannot be combined with another condition'),
                        (['put', 'k', 'v', '--if-value', 'a', '--if-hash', '1'], 'cannot be combined with --if-hash'),
                        (['put', 'k', 'v', '--if-version', '7'], 'expected a version'),
                        (['cas', 'k', 'v'], 'a condition is required'), (['cas', 'k', '--if-absent'], 'missing value'),
                        (['incr', 'k', '1.5'], 'not a 64-bit integer'), (['incr', 'k', '-c', 'eventual'], 'always strong'),
                        (['append', 'k'], 'missing value'), (['append', 'k', 'v', '--if-absent'], 'unknown flag --if-absent'),
                        (['expire', 'k', '5'], 'with its unit'), (['outcome', 'k'], 'not a request ID'),
                        (['ledger'], 'ledger ls, ledger restore'), (['ledger', 'restore', 'k', '7'], 'not a valid version'),
                        (['bench', '--write', 'del'], 'put, cas, incr or append'),
                        (['bench', '--mix', 'get'], 'KIND[@LEVEL]=SHARE'), (['bench', '--distribution', 'zipf=0'], 'exponent'),
                        (['bench', '--mix', 'get=1', '--ratio', '1:1'], 'cannot be combined'), (['bench', '--key-size', '4'], '--key-size'),
                        (['status', '-o', 'raw'], 'does not support that output format'),
                        (['scan', '--cursor', '!'], '--cursor'), (['export', '--raw', '--format', 'tsv'], 'JSON lines only'),
                        (['cluster', 'init', 'a:1', '--replicas', '3'], 'as many nodes'),
                        (['cluster', 'init', 'a:1', '--partitions', '17'], 'not a power of two'),
                        (['node', 'add'], 'usage: kvctl node add ADDRESS'), (['node', 'remove'], 'usage: kvctl node remove NODE'),
                        (['node', 'add', 'a:1', '--gone'], 'unknown flag --gone'), (['move'], 'move ls'),
                        (['repair'], 'repair status, repair run'), (['cluster', 'comit'], 'did you mean "cluster commit"?'),
                        (['unsafe', 'recover', '--config', 'f'], 'are all required'), (['help', 'nonsense'], 'unknown')]:
        code, out, talk = ctl.run(*words)
        equal((code, out), (2, b''))
        contains(talk, says)


def the_overview_fits_one_screen_and_leads_to_every_command(ctl):
    overview = ctl.must('--help').decode()
    equal((len(overview.splitlines()) < 24, max(map(len, overview.splitlines())) < 80), (True, True))
    everything = ctl.must('help', 'all').decode()
    nouns = {line.split()[0] for line in everything.splitlines() if line.startswith('  ')}
    equal(({'get', 'saga', 'unsafe'} - nouns, nouns - set(overview.split())), (set(), set()))


def shared_flags_are_described_once(ctl):
    contains(ctl.must('help', 'flags'), b'--ca-file PATH')
    put = ctl.must('help', 'put')
    equal((b'--ca-file' in put, b'--ttl' in put, b'kvctl help flags' in put), (False, True, True))
    equal(b'kvctl help flags' in ctl.must('help', 'dev', 'ls'), False)


def other_spellings_work_although_help_omits_them(ctl):
    equal(b'--replace' in ctl.must('help', 'node', 'add'), False)
    equal(ctl.run('node', 'add', '127.0.0.1:1', '--replace', 'n2', '--help')[0], 0)
    equal(ctl.run('node', 'ls', '--replace', 'n2', '--help')[0], 2)


def help_and_version_go_to_standard_output(ctl):
    for words in [['help'], ['--help'], ['-h'], ['help', 'get'], ['get', '--help'], ['dev', 'up', '-h'], ['help', 'node'], ['config', '--help'],
                  ['--version']]:
        code, out, talk = ctl.run(*words)
        equal((code, talk), (0, ''))
        contains(out, b'kvctl')
    code, out, talk = ctl.run()
    equal((code, out), (2, b''))
    contains(talk, 'usage: kvctl')


def a_file_that_holds_no_session_is_refused(ctl):
    with tempfile.NamedTemporaryFile() as file:
        file.write(b'{}')
        file.flush()
        code, out, talk = ctl.run('get', 'k', '--session-file', file.name)
        equal((code, out), (2, b''))
        contains(talk, 'is not a session file')


def a_bad_variable_is_a_usage_error(ctl):
    code, _, talk = ctl.run('get', 'k', KVCTL_TIMEOUT='soon')
    equal(code, 2)
    contains(talk, 'KVCTL_TIMEOUT=soon')


def without_a_node_the_answer_is_unavailable(ctl):
    with socket.socket() as unused:
        unused.bind(('127.0.0.1', 0))
        nobody = f'127.0.0.1:{unused.getsockname()[1]}'
        for words in [['get', 'k'], ['put', 'k', 'v'], ['incr', 'k', '-5'], ['cas', 'k', 'v', '--if-absent'], ['ledger', 'ls'],
                      ['outcome', '1-2-3:k'], ['status'], ['node', 'ls'], ['export'], ['cluster', 'plan'], ['cluster', 'commit'],
                      ['move', 'ls'], ['repair', 'status'], ['node', 'remove', 'n1']]:
            code, out, talk = ctl.run(*words, '-e', nobody, '--timeout', '200ms')
            equal((code, out), (5, b''))
            contains(talk, 'UNAVAILABLE')
    code, _, talk = ctl.run('mget', 'a', 'b', '--timeout', '200ms')
    equal((code, talk.count('pass -e or set KVCTL_ENDPOINTS')), (5, 1))


def ctrl_c_ends_with_130(ctl):
    """A node that accepts and never answers keeps the request waiting."""
    for words in [['get', 'k'], ['load', '-']]:
        with socket.create_server(('127.0.0.1', 0)) as silent:  # a new one each time: who gave up may have tried again
            process = subprocess.Popen([ctl.kvctl, *words, '-e', f'127.0.0.1:{silent.getsockname()[1]}', '--timeout', '60s'],
                                       env=ctl.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                       stderr=subprocess.PIPE)
            if words[0] == 'load':
                process.stdin.write(b'{"key":"k","value":"v"}\n' * 1000)
                process.stdin.flush()
            silent.accept()
            process.send_signal(signal.SIGINT)
            if words[0] == 'load':
                # What is under way is waited for; a second one ends that.
                while process.poll() is None:
                    process.send_signal(signal.SIGINT)
            process.communicate()
            equal(process.returncode, 130)


def main():
    tests = [mistakes_end_with_2_and_say_what_was_meant, help_and_version_go_to_standard_output,
             the_overview_fits_one_screen_and_leads_to_every_command, shared_flags_are_described_once,
             other_spellings_work_although_help_omits_them, a_file_that_holds_no_session_is_refused,
             a_bad_variable_is_a_usage_error, without_a_node_the_answer_is_unavailable, ctrl_c_ends_with_130]
    return run_tests(tests, Cluster(sys.argv[1], sys.argv[2]))


if __name__ == '__main__':
    sys.exit(main())
