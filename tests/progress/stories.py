# SPDX-License-Identifier: Apache-2.0
"""Programs that a release has served badly. No call of job 0 may fail, and nine in ten keep a bound. Prints TAP.

usage: stories.py BUILD [CHECKED]       CHECKED is the build of a release, to check in place of this tree
"""

import multiprocessing
import sys
import tempfile
from pathlib import Path

import differences
from programs import Job, Program
from scenarios import FOR_EVER_MS, Fault
from world import World, stay_on_this_processor

BURST = Job('put', 'async', width=8000, keys=8000, level='strong', start_ms=100, timeout_ms=5000)
RESTARTED = Program(nodes=1, shards=(1,), events=(Fault('kill', 0, 0, 100),))
TWO_OF_FIVE_DOWN = Program(nodes=5, shards=(1,) * 5, rtt_ms=80, zoned=1, events=(
    Fault('kill', 1, 0, FOR_EVER_MS), Fault('kill', 2, 0, FOR_EVER_MS), Fault('kill', 0, 3000, 3500)))
BATCH_BESIDE_BURST = Program(rtt_ms=30, client_mbit=5, shards=(8, 8, 8), jobs=(
    Job('add', 'async', width=4666, start_ms=61, keys=771, strong_writes=1, level='strong'),
    Job(form='batch', width=174, start_ms=136, keys=185, filled=185, in_order=1, size=26_891, level='strong',
        timeout_ms=15_000)))
LARGE_GET = Job(filled=1, size=4_000_000, level='strong', start_ms=200, timeout_ms=15_000)
SMALL_PUTS = BURST._replace(width=2000, timeout_ms=0)
SMALL_GETS = BURST._replace(mix='get', width=1000, keys=100, filled=100, size=2000, timeout_ms=0)
BATCHES = Job(form='batch', width=170, threads=13, keys=438, filled=438, size=1703, level='strong', start_ms=100)
LARGE_BATCH = BATCHES._replace(threads=1, size=5000)


def in_zones(*jobs, **network):
    """The client prefers the first node."""
    return Program(zoned=1, shards=(2, 4, 2), jobs=jobs, **network)


def on_slow_link(*jobs):
    return Program(nodes=1, shards=(1,), client_mbit=5, jobs=jobs)


# The name, the bound in milliseconds, and the program.
STORIES = [
    ('a_call_waits_for_the_only_node_to_start', 1500, RESTARTED._replace(
        jobs=(Job(level='strong', filled=1, start_ms=200, timeout_ms=30_000),))),

    *((name, 2000, Program(client_mbit=400, jobs=(
        BURST, Job(mix, threads=16, rounds=12, keys=16, filled=16, size=1_000_000, level='strong'))))
      for name, mix in (('blocking_large_puts_leave_a_burst_its_share', 'put'),
                        ('blocking_large_gets_leave_a_burst_its_share', 'get'))),

    ('one_large_get_that_passes_a_burst_on_a_slow_link_does_not_stop_it', 2000,
     on_slow_link(SMALL_PUTS, LARGE_GET)),

    ('a_batch_that_passes_a_burst_on_a_slow_link_does_not_stop_it', 5000, BATCH_BESIDE_BURST),
    ('that_batch_crosses_the_link_once', 9000, BATCH_BESIDE_BURST._replace(jobs=BATCH_BESIDE_BURST.jobs[::-1])),

    ('a_large_get_crosses_a_slow_link_once_beside_a_burst_of_gets', 7000, on_slow_link(LARGE_GET, SMALL_GETS)),

    ('a_large_get_keeps_the_slow_link_if_it_needs_all_its_time', 6900,
     on_slow_link(LARGE_GET._replace(timeout_ms=6900), SMALL_PUTS._replace(width=8000))),

    ('so_does_a_second_get_behind_it', 6900,
     on_slow_link(LARGE_GET._replace(threads=2, size=2_000_000, timeout_ms=6900), SMALL_PUTS._replace(width=8000))),

    ('so_does_a_get_that_has_passed_another_large_one', 8500, on_slow_link(
        LARGE_GET._replace(timeout_ms=8500), SMALL_PUTS,
        SMALL_GETS._replace(width=1, keys=1, filled=1, size=3_000_000, start_ms=150))),

    ('a_later_burst_does_not_take_the_slow_link_from_a_large_get', 8500, on_slow_link(
        LARGE_GET._replace(timeout_ms=8500), SMALL_PUTS,
        SMALL_GETS._replace(width=200, size=20_000, start_ms=1500))),

    ('a_burst_of_gets_takes_no_time_from_a_later_call_behind_a_large_get', 6000, on_slow_link(
        Job(filled=1, level='strong', start_ms=1500, timeout_ms=7000),
        LARGE_GET._replace(timeout_ms=0), SMALL_GETS._replace(width=1500))),

    ('a_burst_leaves_its_second_connection_if_the_node_is_cut_off', 3000, Program(
        zoned=1, client_mbit=20, events=(Fault('cut', 0, 350, FOR_EVER_MS),), jobs=(
            BURST._replace(width=4000, timeout_ms=30_000), LARGE_GET._replace(size=1_500_000, timeout_ms=0)))),

    ('hurried_large_puts_do_not_time_out_for_the_sake_of_a_burst', 4000, Program(rtt_ms=2, client_mbit=56, jobs=(
        Job('put,del', threads=6, rounds=40, keys=12, in_order=1, size=58_899, level='strong', timeout_ms=100),
        BURST._replace(width=1061, threads=17, keys=52, in_order=1, size=48, start_ms=0)))),

    ('a_blocking_call_does_not_time_out_behind_large_ones_that_were_passed', 100, Program(
        nodes=1, shards=(1,), client_mbit=49, jobs=(
            Job('add', threads=5, rounds=94, start_ms=17, pause_ms=20, keys=8, level='strong', timeout_ms=2520),
            Job('put', 'async', threads=7, rounds=3, start_ms=23, pause_ms=32, keys=17, in_order=1, size=775_604,
                level='strong', timeout_ms=2700),
            Job('put,del', threads=25, rounds=3, start_ms=113, keys=39, size=522_660, level='strong')))),

    ('a_blocking_large_put_passes_a_distant_burst', 300, Program(rtt_ms=80, zoned=1, jobs=(
        Job('put', rounds=5, size=1_000_000, level='strong', start_ms=300), BURST._replace(timeout_ms=0)))),

    ('a_strong_batch_crosses_a_slow_link_once', 900, Program(client_mbit=10, jobs=(
        Job(form='batch', width=100, rounds=3, pause_ms=500, keys=100, filled=100, size=9000, level='strong',
            timeout_ms=1400),))),

    ('batches_that_wait_for_each_other_cross_a_slow_link_once', 1100, in_zones(
        BATCHES._replace(mix='get,get,get,put', threads=17), client_mbit=41)),

    ('so_do_later_rounds_of_them', 1000, in_zones(BATCHES._replace(rounds=3), client_mbit=41)),

    ('so_do_batches_to_several_nodes', 1400, Program(
        client_mbit=41, shards=(2, 4, 2), jobs=(BATCHES._replace(rounds=3, timeout_ms=1500),))),

    ('batches_that_wait_for_each_other_leave_a_node_whose_own_link_is_slow', 200, in_zones(
        BATCHES, events=(Fault('narrow', 0, 50, FOR_EVER_MS),))),

    ('no_batch_stays_behind_the_backlog_of_such_a_node', 2500, Program(
        seed=2, zoned=1, shards=(2, 4, 2), client_mbit=100, events=(Fault('narrow', 0, 120, FOR_EVER_MS),),
        jobs=(BATCHES._replace(threads=36, rounds=2, timeout_ms=5000),))),

    *((f'a_batch_of_small_values_passes_a_large_batch_that_began_{later_ms}_ms_before', 400, in_zones(
        BATCHES._replace(threads=1, size=10, start_ms=100 + later_ms), LARGE_BATCH, client_mbit=5))
      for later_ms in (30, 100, 160, 800)),

    ('a_large_batch_crosses_a_slow_link_once_while_other_nodes_are_dialled', 1600,
     in_zones(LARGE_BATCH, client_mbit=5)),

    ('large_local_reads_do_not_shut_out_small_distant_ones', 700, Program(
        rtt_ms=150, zoned=1, warm=0, shards=(3, 8, 1), jobs=(
            Job(form='async', width=51, threads=10, rounds=2, start_ms=72, keys=98, filled=98, size=1738,
                level='strong'),
            Job(threads=3, rounds=16, pause_ms=5, keys=6, filled=6, in_order=1, size=81_767, level='bounded',
                staleness_ms=1353)))),

    # Writes for a shard that hangs fill the window of the only node.
    ('a_queued_get_is_hedged_once_another_node_has_returned', 2000, Program(zoned=1, shards=(2, 2, 2), events=(
        Fault('shard', 0, 0, 9000), Fault('kill', 1, 50, 600), Fault('kill', 2, 50, 600)), jobs=(
            Job(filled=1, level='eventual', start_ms=200, timeout_ms=8000),
            Job('put', threads=40, keys=40, size=100_000, level='strong', start_ms=60, timeout_ms=8000)))),

    # The restarted replica holds each of them weakly, so each needs a ballot, and 23 share a key.
    ('eventual_puts_of_a_key_do_not_preempt_each_other_after_a_restart', 4000, Program(
        nodes=5, shards=(1,) * 5, rtt_ms=150,
        events=(Fault('kill', 4, 661, FOR_EVER_MS), Fault('kill', 3, 1087, 1445)),
        jobs=(Job('put', 'async', width=1286, threads=3, start_ms=522, keys=167, size=45, level='eventual',
                  acks='majority', timeout_ms=10_000),))),

    ('a_restarted_node_reads_its_own_copies_beside_two_dead_nodes', 5, TWO_OF_FIVE_DOWN._replace(
        jobs=(Job(rounds=100, keys=100, filled=100, in_order=1, level='eventual', start_ms=12_000),))),

    # The client's own session never becomes a token, and a token can list 128 keys.
    *((f'a_batch_of_{width}_{mix}s_in_a_session_waits_for_no_other_zone', 8, Program(rtt_ms=8, zoned=1, jobs=(
        Job(mix, 'batch', width=width, rounds=10, pause_ms=50, keys=width, filled=width, level='session',
            session=session),)))
      for mix in ('put', 'get') for width, session in ((128, 'fresh'), (200, 'none'))),

    ('the_nearest_replica_serves_the_keys_that_a_token_has_forgotten', 5, Program(rtt_ms=80, zoned=1, jobs=(
        Job(rounds=600, keys=200, filled=200, in_order=1, level='session', session='token'),))),
]


def judge(story):
    name, bound_ms, program = story
    tools, checked = Path(sys.argv[1]).resolve(), Path(sys.argv[-1]).resolve()
    stay_on_this_processor()
    with tempfile.TemporaryDirectory() as home:
        calls = differences.calls_in(World(program, Path(home), tools, checked, checked).run())

    calls = sorted((call for call in calls if call.job == 0), key=lambda call: call.took_ms)
    failed = [call for call in calls if call.status != 'OK']
    usual_ms = calls[len(calls) * 9 // 10].took_ms
    found = [f'{len(failed)} of {len(calls)} fail: {failed[0].message}'] if failed else []
    if usual_ms > bound_ms:
        found.append(f'the bound is {bound_ms} ms')
    return f'{name}: {usual_ms:.1f} ms', found


def main():
    print(f'1..{len(STORIES)}')
    failed = False
    with multiprocessing.Pool(maxtasksperchild=1) as pool:
        for number, (title, found) in enumerate(pool.imap(judge, STORIES), 1):
            failed |= bool(found)
            print(f'{"not ok" if found else "ok"} {number} - {title}', *found, sep='\n# ', flush=True)
    return int(failed)


if __name__ == '__main__':
    sys.exit(main())
