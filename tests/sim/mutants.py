# SPDX-License-Identifier: Apache-2.0
"""Runs the simulator with one seeded bug after the other: each must be noticed by a checker within a number of seeds.

usage: mutants.py KVSIM [--seeds N] [--first N] [--jobs N] [--table] [--quick] [NAME...]

  --seeds N   runs a mutant at most N seeds (100000)
  --first N   begins at seed N (1)
  --jobs N    mutants at a time (as many as there are processors)
  --table     prints a Markdown table instead of TAP
  --quick     leaves out those that take long: scripts/mutants hunts them, and unit tests know most of them.
              Tries first the seed that noticed a mutant last time, which is kept in $XDG_CACHE_HOME/kvd/mutants
"""

import argparse
import concurrent.futures
import contextlib
import os
import re
import subprocess
import sys
from pathlib import Path

LAST_SEEDS = Path(os.environ.get('XDG_CACHE_HOME') or Path.home() / '.cache') / 'kvd/mutants'

# Noticed only after many seeds, or not yet: scripts/mutants hunts them.
SLOW = {
    'failshort', 'prepver', 'linack', 'deadprom', 'crashprom', 'yfail', 'readahead', 'lincount', 'gcnoseal', 'gcnosync',
    'noepoch', 'earlysource', 'onesource', 'nodrop', 'gcnovirt', 'gclin', 'losedisk2', 'treetwice', 'ylow', 'norescue',
    'lockunequal', 'lockforgotten', 'lockmoved', 'locksealed', 'lockunowed', 'recordlate', 'recorddoubt',
}
# What only a cluster that changes can show: hunted with --membership.
MEMBERSHIP = {
    'tenureblind', 'digestdrop', 'digestpurge',
    'noepoch', 'nojoint', 'noxfer', 'ingest', 'nofloor', 'phasemix', 'pushepoch', 'nosession', 'earlysource', 'onesource', 'nodrop',
    'restdrop', 'dropearly', 'gcnoall', 'gcnoseal', 'gcnosync', 'gctime', 'gcweak', 'gcabsent', 'gcnovirt', 'gclin', 'losedisk2',
    'shrinkblind', 'shrinknofloor', 'treehalf', 'treetwice', 'treeunready',
    'catalogvote', 'catalogtwice', 'catalogstale', 'catalogshards', 'catalogblind', 'confirmsome',
    'dropserve', 'dropstores', 'dropkeeps', 'weakwrites', 'lockmoved', 'locksealed',
}
# What needs writes that wait for each other: hunted with --hot.
HOT = {'combineblind', 'combinenolin', 'combinesame', 'combineearly', 'combineforget', 'combinefound',
       'delegatetwice'}

# What only ordered scans show: hunted with --ranges.
RANGES = {'unlistany', 'indexrevive', 'rangeone', 'rangenoend', 'rangeunlisted'}

# What only watchers show: hunted with --watches.
WATCHES = {'feedweak', 'feedearly', 'feedvolatile', 'feedgap', 'feedcursor', 'feedticket', 'feedlist',
           'feedrepeat'}

# What only a reverted disk shows: hunted with --reverts.
REVERTS = {'revertblind', 'revertforget', 'revertmute'}

# What only transactions show: hunted with --txn.
TXN = {'txnsteal', 'txnunfenced', 'txnforget', 'txnstale', 'txnonce', 'txntwice', 'txnorphan', 'txnrelink',
       'txnshallow', 'txnhasty', 'marknocheck', 'marklocked', 'marknodrain', 'markminority', 'markstuck',
       'lockoldest', 'locktrim', 'lockshards', 'locklost', 'lockdamaged',
       'batchone', 'batchlocked', 'lockskipped',
       'locklow', 'lockunequal', 'lockforgotten', 'lockmoved', 'locksealed', 'lockunowed'}

# What only connections of the Redis port show: hunted with --port.
PORT = {'portorder', 'portscript', 'portback', 'portlost', 'portwake', 'oldlock', 'memorylead', 'memoryleak',
        'recordlate', 'recorddoubt'}

# What only large collections show: hunted with --pages.
PAGES = {'pagestale', 'pageoldroot', 'pageanchor', 'pageshared', 'pageversion', 'pageleak', 'pagesweep', 'pageorphan'}

# What only writes with acks=any show: hunted with --held.
HELD = {'heldnowait', 'heldoneshard', 'heldahead', 'heldflush', 'heldtwice', 'heldtoken', 'heldlock'}

# What only a map with regions shows: hunted with --layouts.
LAYOUTS = {'localone', 'eachmajority', 'localversion'}

# What chance does not bring about, tests/sim/stories/test_stories.c does.
STORIES = {'nofloor', 'shrinkblind', 'shrinknofloor', 'nosession', 'phasemix', 'gcabsent', 'gcweak', 'dropearly', 'treeunready',
           'markbase', 'marksettle', 'markadopt', 'markheal', 'markrescue', 'markvoid', 'markhints', 'markcrash'}

# Rules that unit tests know: of the map's register test_map_register.c, of trees test_tree.c and test_exchange.c, and deadmixed, which no
# simulated cluster was seen to break, test_core_strong.c.
ELSEWHERE = {'deadmixed', 'mapearly', 'mapforget', 'mapvoters', 'mapfresh', 'mapnojoint', 'treemarked', 'treeahead', 'exchangeold',
             'noguard', 'goneorigin', 'aheadlow',  # test_rescue.c
             'heldrepair', 'heldsilent', 'heldpurge', 'heldearly', 'helddrain',  # test_held_writes.c
             'heldclock', 'heldrevive', 'heldlogout', 'heldrelogin',  # test_held_writes.c
             'heldabsent', 'derivenocheck', 'derivelatch', 'derivebase', 'derivefresh', 'deriveexpiry', 'derivechain', 'derivefloor',
             'deriveroot', 'derivequorum', 'derivedoubt',  # port/test_sim_available.c
             'mergeadds', 'mergemarks', 'mergefreeze', 'mergeborn', 'mergeseen', 'mergeemptied', 'mergeolder', 'mergeorigin', 'mergewindow',
             'mergeforgot', 'mergepurge', 'mergemanner', 'mergestale', 'mergeroute', 'mergegate', 'mergetouch', 'mergeloser',
             'mergeclock', 'mergebegun', 'mergenamed',  # port/test_sim_merge.c
             'unlistearly', 'indexearly', 'listnoepoch', 'rangeexpired',  # test_range.c
             'feedoverflow', 'feedoldttl', 'feedskipall', 'feednorewind',  # watch/test_watch.c
             'txnblind', 'confirmlow',  # test_txn.c
             'txnanywhere',  # tests/progress/check.py
             'txnpair', 'txnsame', 'txnguess',  # test_commit.c
             'batchonce', 'batchskip', 'batchweak', 'batchdirty', 'batchexpired',  # test_batch_read.c
             'batchcold', 'batchgap', 'batchunconfirmed',  # test_batch_read.c
             'lockvolatile', 'lockyields', 'lockunseen', 'lockunscanned', 'recordearly',  # test_locks.c
             'lockunsaved',  # test_sim_backup.c
             'lockdeclined',  # test_large_values.c
             'listblind', 'listmark', 'listguess',  # port/test_sim_deletions.c
             'oldballot',  # test_origins.c
             'treetrim',  # test_tree.c
             'digestbuild', 'digestweak', 'digestfence', 'digeststored', 'digestunkeyed', 'offerlate',
             'offerdirty', 'offerraw', 'offerunchecked', 'offerwaits', 'offerclock',  # test_offer.c
             'duemove', 'duecursor', 'duelost', 'dueuncounted', 'dueprune', 'duerecent', 'duedropped',  # test_due.c
             'lockgap',  # test_unfinished.c
             'nohedge',  # test_prepare.c
             'chaingap', 'chainearly', 'chainforget',  # test_sim_chains.c
             'regionblind',  # op/test_regions.c
             'pushepoch',  # test_joint.c
             'confirmold',  # test_new_bucket.c
             'combinelow', 'searchgap'}  # test_combine.c


def list_mutants(kvsim):
    """[(name, rule)] of this build."""
    text = subprocess.run([kvsim, '--list-mutants'], stdout=subprocess.PIPE, check=True, text=True).stdout
    return [tuple(line.split(None, 1)) for line in text.splitlines()]


def hunt(kvsim, name, first, seeds):
    """What noticed the mutant and after how many seeds, and the CPU seconds that took; (None, None, seconds) if nothing."""
    kind = ['--membership'] if name in MEMBERSHIP else ['--hot'] if name in HOT else []
    kind += ['--ranges'] if name in RANGES else []
    kind += ['--watches'] if name in WATCHES else []
    kind += ['--reverts'] if name in REVERTS else []
    kind += ['--txn'] if name in TXN else []
    kind += ['--port'] if name in PORT else []
    kind += ['--pages'] if name in PAGES else []
    kind += ['--held'] if name in HELD else []
    kind += ['--layouts'] if name in LAYOUTS else []
    done = subprocess.run([kvsim, '--mutant', name, '--seed', str(first), '--count', str(seeds), '--shrink', '0'] + kind,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    found = re.search(r'^FIRST seed=\d+ run=(\d+) check=(\S+)$', done.stdout, re.MULTILINE)
    speed = re.search(r'^SPEED ([0-9.]+) CPU seconds', done.stdout, re.MULTILINE)
    if done.returncode not in (0, 1) or not speed:
        raise RuntimeError(f'kvsim --mutant {name} ended with {done.returncode}: {done.stdout[-2000:]}')
    if done.returncode == 0:
        return None, None, float(speed[1])
    return found[2], int(found[1]), float(speed[1])


def hunt_again(kvsim, name, first, seeds):
    """As hunt, but begins with the seed that noticed the mutant last time, if that is one of the SEEDS."""
    with contextlib.suppress(OSError, ValueError):
        count = int((LAST_SEEDS / name).read_text()) - first + 1
        if 1 <= count <= seeds:
            check, _, seconds = hunt(kvsim, name, first + count - 1, 1)
            if check:
                return check, count, seconds
    check, count, seconds = hunt(kvsim, name, first, seeds)
    if check:
        with contextlib.suppress(OSError):
            LAST_SEEDS.mkdir(parents=True, exist_ok=True)
            (LAST_SEEDS / name).write_text(str(first + count - 1))
    return check, count, seconds


def arguments():
    parser = argparse.ArgumentParser()
    parser.add_argument('kvsim')
    parser.add_argument('names', nargs='*')
    parser.add_argument('--seeds', type=int, default=100000)
    parser.add_argument('--first', type=int, default=1)
    parser.add_argument('--jobs', type=int, default=os.cpu_count())
    parser.add_argument('--table', action='store_true')
    parser.add_argument('--quick', action='store_true')
    return parser.parse_intermixed_args()


def print_table(rows, seeds):
    print('| mutant | rule it breaks | checker that noticed | seeds to kill |')
    print('| --- | --- | --- | ---: |')
    for name, text, check, count in rows:
        print(f'| `{name}` | {text} | {check or "**none**"} | {count or f"more than {seeds}"} |', flush=True)


def main():
    args = arguments()
    mutants = [m for m in list_mutants(args.kvsim)
               if (m[0] in args.names if args.names else m[0] not in ELSEWHERE | STORIES) and
               not (args.quick and m[0] in SLOW)]
    unknown = set(args.names) - {name for name, _ in mutants}
    if unknown:
        sys.exit(f'mutants.py: no mutant {", ".join(sorted(unknown))}')
    rows = []
    if not args.table:
        print(f'1..{len(mutants)}', flush=True)
    with concurrent.futures.ThreadPoolExecutor(args.jobs) as pool:
        hunts = [pool.submit(hunt_again if args.quick else hunt, args.kvsim, name, args.first, args.seeds) for name, _ in mutants]
        for number, ((name, text), future) in enumerate(zip(mutants, hunts), 1):
            check, count, seconds = future.result()
            rows.append((name, text, check, count))
            if not args.table:
                how = f'{check} after {count} seeds' if check else f'survived {args.seeds} seeds'
                print(f'{"ok" if check else "not ok"} {number} - {name}: {how}, {seconds:.1f} s', flush=True)
    if args.table:
        print_table(rows, args.seeds)
    sys.exit(0 if all(check for _, _, check, _ in rows) else 1)


if __name__ == '__main__':
    main()
