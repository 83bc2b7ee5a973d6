# SPDX-License-Identifier: Apache-2.0
"""The present libkvclient has the binary interface of the last release.

abidiff calls only a removed symbol incompatible, so every change it reports fails here, except added functions and
new members of the structs named below.

usage: abi.py CACHE BUILD
"""

import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile
from xml.etree import ElementTree

import builds
from helpers.claims import claim
from helpers.cluster import contains

# The caller states the size of these.
SIZED = ['kv_options', 'kv_scan_options', 'kv_ledger_options', 'kv_cluster_spec', 'kv_bucket_policy', 'kv_update',
         'kv_watch_options', 'kv_lock_options', 'kv_rate_options', 'kv_once_options', 'kv_saga_type',
         'kv_archive_options', 'kv_archive_info', 'kv_connection_filter']
# The library allocates these one at a time, and callers only hold pointers to them.
ALLOCATED = ['kv_receipt', 'kv_timeline', 'kv_node_status', 'kv_plan', 'kv_moves', 'kv_repair', 'kv_settings',
             'kv_hot_keys', 'kv_backups', 'kv_traces', 'kv_catalog', 'kv_usage', 'kv_login', 'kv_saga', 'kv_change',
             'kv_connection', 'kv_connections']
# The library only writes these, so a new member may take padding. layout_changes checks sizes and offsets.
FILLED_PADDING = [('kv_explanation', 'strong', 'value_hash')]
ABIDIFF_ERROR, ABIDIFF_CHANGE = 3, 12  # bits of its exit code


def abidiff(old, new):
    """Its report, or nothing if it finds no change that matters."""
    with tempfile.NamedTemporaryFile('w') as rules:
        for name in SIZED + ALLOCATED:
            rules.write(f'[suppress_type]\ntype_kind = struct\nname = {name}\n'
                        'has_data_member_inserted_at = end\nhas_size_change = yes\n')
        for name, first, last in FILLED_PADDING:
            rules.write(f'[suppress_type]\ntype_kind = struct\nname = {name}\n'
                        f'has_data_member_inserted_between = {{offset_of({first}), offset_of({last})}}\n')
        rules.flush()
        done = subprocess.run(['abidiff', '--fail-no-debug-info', '--no-added-syms', '--no-default-suppression',
                               '--suppressions', rules.name, '--headers-dir1', old.includes[0],
                               '--headers-dir2', new.includes[0], old.library, new.library],
                              capture_output=True, text=True)
    if done.returncode & ABIDIFF_ERROR or done.returncode < 0:
        raise AssertionError(f'abidiff failed: {done.stdout}{done.stderr}')
    return [done.stdout] if done.returncode & ABIDIFF_CHANGE else []


def declarations(build):
    """The public structs, as name: (size, {member: offset}) in bits, and the public constants, as name: value."""
    tree = ElementTree.fromstring(subprocess.check_output(['abidw', build.library]))
    structs = {}
    for struct in tree.iter('class-decl'):
        if '/include/kv/' in struct.get('filepath', '') and struct.get('size-in-bits'):
            members = {m[0].get('name'): int(m.get('layout-offset-in-bits')) for m in struct.iter('data-member')}
            structs[struct.get('name')] = int(struct.get('size-in-bits')), members
    constants = {e.get('name'): e.get('value') for e in tree.iter('enumerator') if e.get('name').startswith('KV_')}
    headers = glob.glob('kv/*.h', root_dir=build.includes[0])
    macros = subprocess.check_output(['cc', '-dM', '-E', '-', *(f'-I{path}' for path in build.includes)],
                                     input=''.join(f'#include <{header}>\n' for header in headers), text=True)
    constants.update(re.findall(r'^#define (KV_\w+) (\(?\d.*)$', macros, re.M))
    return structs, constants


def layout_changes(old, new):
    """What abidiff does not see: macros, the use of padding, and all that lies behind a struct that has grown."""
    (old_structs, old_constants), (structs, constants) = declarations(old), declarations(new)
    claim('kv_entry', 'in', old_structs)
    claim('KV_OK', 'in', old_constants)
    claim('KV_ROW_MAX', 'in', old_constants)
    found = [f'{name} has changed' for name, value in old_constants.items() if constants.get(name) != value]
    for name, (old_size, old_members) in old_structs.items():
        size, members = structs.get(name, (0, {}))
        if size != old_size and name not in SIZED + ALLOCATED:
            found.append(f'{name} has changed its size')
        found += [f'{name}.{member} has moved or is gone' for member, offset in old_members.items()
                  if members.get(member) != offset and member != 'reserved']
        # A released caller does not initialize its padding, and its size field covers it.
        found += [f'{name}.{member} lies in what was padding' for member, offset in members.items()
                  if name in SIZED and member not in old_members and offset < old_size
                  and not re.match('reserved|padding|unused', member)]
    return found


def assert_none(problems):
    if problems:
        raise AssertionError('\n'.join(problems))


def abidiff_finds_no_incompatible_change(old, new):
    assert_none(abidiff(old, new))


def structs_and_constants_keep_their_layout_and_values(old, new):
    assert_none(layout_changes(old, new))


STUB = '''#include <kv/client.h>
enum kv_status kv_stub(struct kv_entry *entry, struct kv_scan_options *options) { return KV_OK; }
'''


def stub_library(release, folder, before='', after=''):
    """A library of one function, built from the released headers with BEFORE replaced by AFTER."""
    stub = builds.Build(folder, folder)
    for path in release.includes:
        shutil.copytree(path, stub.includes[0], dirs_exist_ok=True)
    header = os.path.join(stub.includes[0], 'kv/client.h')
    with open(header, encoding='utf-8') as file:
        text = file.read() + STUB
    contains(text, before)
    header_text, _, code = text.replace(before, after).partition('\n#include <kv/client.h>\n')
    with open(header, 'w', encoding='utf-8') as file:
        file.write(header_text + '\n')
    with open(os.path.join(folder, 'stub.c'), 'w', encoding='utf-8') as file:
        file.write('#include <kv/client.h>\n' + code)
    subprocess.run(['cc', '-g', '-shared', '-fPIC', file.name, '-I', stub.includes[0], '-o', stub.library],
                   check=True)
    return stub


def these_checks_notice_a_break_and_allow_growth(old, _):
    last = 'enum kv_replies replies;\n\tuint32_t reserved; /* 0 */\n};\n\n#define KV_SCAN_OPTIONS_INIT'
    changes = [(last, last.replace('};', 'uint64_t more; };'), None),
               ('uint8_t padding[5];  ', 'uint8_t padding[4]; bool more;',
                'kv_scan_options.more lies in what was padding'),
               ('bool strong;  ', 'bool strong; uint64_t more;', 'kv_entry has changed its size'),
               ('uint16_t partition;\n\tbool tombstone', 'int8_t partition[2];\n\tbool tombstone', 'kv_entry'),
               ('KV_ROW_MAX 14', 'KV_ROW_MAX 15', 'KV_ROW_MAX has changed'),
               ('kv_stub(', 'kv_other(', 'kv_stub')]
    with tempfile.TemporaryDirectory() as scratch:
        released = stub_library(old, os.path.join(scratch, 'released'))
        for number, (before, after, expected) in enumerate(changes):
            changed = stub_library(old, os.path.join(scratch, str(number)), before, after)
            problems = abidiff(released, changed) + layout_changes(released, changed)
            if expected:
                contains('\n'.join(problems), expected)
            else:
                assert_none(problems)


if __name__ == '__main__':
    sys.exit(builds.run([abidiff_finds_no_incompatible_change, structs_and_constants_keep_their_layout_and_values,
                         these_checks_notice_a_break_and_allow_growth]))
