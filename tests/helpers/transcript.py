# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of a transcript, and removes what varies from their output."""

import json
import re
import shlex

from helpers.cluster import equal, wait_for

# Figures that are not the same each time, by the name of their field.
VARIABLE = re.compile(r'(version|present_version|copy|uuid|cluster|peer_address|client_address|uptime|'
                      r'uptime_ms|expires_ms|fence|ttl_ms|seconds?|epoch|map_epoch|incarnation|attempts|rounds|'
                      r'exchanges|oldest\w*|purge\w*|bytes\w*|'
                      r'size_\w+|age_ms|hash|leaf|id|estimate\w*|duration\w*|'
                      r'disk_(bytes_)?(before|after|limit)|keys|data_bytes|down_ms)$')
TEXT = [
    (re.compile(r'\b[0-9a-f]{16}-[0-9a-f]{16}\b'), 'VERSION'),
    (re.compile(r'\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b'), 'UUID'),
    (re.compile(r'/\S*/kvctl-test-\w+/'), 'DIRECTORY/'),
    (re.compile(r'127\.0\.0\.1:\d+'), 'ADDRESS'),
    (re.compile(r'\b\d+(\.\d+)? (us|ms|s|min|h|B|KiB|MiB)\b'), 'FIGURE'),
    (re.compile(r'\b\d+m\d\ds\b'), 'FIGURE'),
    (re.compile(r'(?<=FIGURE)( +\d+%){3}'), '  SHARE  SHARE  SHARE'),  # of a plan's disks
    (re.compile(r'\bdown for FIGURE'), 'down'),  # only once the other nodes have noticed
    (re.compile(r'(?<=ADDRESS) +\d+ +FIGURE(?= +\d+ +\d+ )'), '  KEYS  FIGURE'),  # of status, which lags a little
    (re.compile(r'\b\d+\.\d+\.\d+\b'), 'RELEASE'),
    (re.compile(r'\b[0-9a-f]{16}\b'), 'HASH'),
    (re.compile(r'\bn[1-3](,n[1-3])+\b'), lambda m: ','.join(sorted(m[0].split(',')))),
]


def normal_value(name, value):
    if name == 'round_trips_us':
        return name.upper()
    if isinstance(value, dict):
        return {key: normal_value(key, entry) for key, entry in value.items()}
    if isinstance(value, list):
        entries = [normal_value(name, entry) for entry in value]
        return sorted(entries) if all(isinstance(entry, str) for entry in entries) else entries
    if VARIABLE.match(name) and not isinstance(value, bool) and value is not None:
        return name.upper()
    return normal_text(value) if isinstance(value, str) else value


def normal_text(text):
    for pattern, name in TEXT:
        text = pattern.sub(name, text)
    return text


def normal_output(text):
    """A document as JSON is indented; columns have two blanks between them, because their widths vary."""
    if text.startswith(('{', '[')):
        lines = text.splitlines()
        if all(line.endswith(('}', ']')) for line in lines):
            return ''.join(json.dumps(normal_value('', json.loads(line)), ensure_ascii=False,
                                      separators=(',', ':')) + '\n'
                           for line in lines)
        document = json.loads(text)
        equal(text, json.dumps(document, indent=2, ensure_ascii=False) + '\n')
        return json.dumps(normal_value('', document), indent=2, ensure_ascii=False) + '\n'
    return re.sub(r'(?<=\S)  +', '  ', normal_text(text))


def run(ctl, command):
    """The transcript of one command: its output, what it says behind "! ", and its exit code unless it is 0."""
    code, out, talk = ctl.run(*shlex.split(command)[1:])
    text = normal_output(out.decode())
    if text and not text.endswith('\n'):
        text += '\n'
    text += ''.join(f'! {line}\n' for line in normal_output(talk).splitlines())
    return text + (f'[exit code {code}]\n' if code else '')


def blocks(text):
    """Pairs of a command and what it gave; comments stand before the first."""
    parts = re.split(r'^\$ (.*)\n', text, flags=re.MULTILINE)
    return parts[0], list(zip(parts[1::2], parts[2::2]))


def prepare(ctl):
    wait_for('the cluster is healthy', lambda: ctl.json('status')['state'] == 'healthy')
