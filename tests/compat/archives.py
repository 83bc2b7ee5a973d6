# SPDX-License-Identifier: Apache-2.0
"""A release's encrypted archive is restored and continued, and its standby follows through an upgrade.

usage: archives.py CACHE BUILD
"""

import os
import sys

import builds
from builds import PATIENCE, with_archives
from helpers.archive_tools import SLOW, Background, await_commits, balances, export, once, open_bank, transfers
from helpers.claims import claim
from helpers.cluster import Cluster, contains, equal
from stored_data import add_to_collections, assert_collections, finalize, start_as, wait_until_healthy

MEMBERS, FAST = 1000, ('--interval', '1s')


def prepare(ctl):
    """Fills the cluster. Returns the words that name its archive and the key."""
    with open(os.open(ctl.path('key'), os.O_WRONLY | os.O_CREAT, 0o600), 'w', encoding='ascii') as file:
        file.write(os.urandom(32).hex())
    open_bank(ctl)
    add_to_collections(ctl, range(MEMBERS))
    ctl.must('put', 'fenced', 'x', '--fence', '9', *SLOW)
    ctl.must('put', 'doomed', 'x', '-c', 'strong', *SLOW)
    ctl.must('role', 'add', 'tellers')
    return 'file://' + ctl.path('archive'), '--encryption-key-file', ctl.path('key')


def switch(ctl, build):
    ctl.must('dev', 'down', '--dir', ctl.dir)
    ctl.kvctl = build.kvctl
    start_as(ctl, build)
    wait_until_healthy(ctl)


def state(ctl):
    return export(ctl, '-c', 'strong')


def assert_holds(ctl, expected, members):
    got = state(ctl)
    balances(got['bank'])
    equal(got, expected)
    assert_collections(ctl, members)
    contains([role['name'] for role in ctl.json('role', 'ls')], 'tellers')
    equal(ctl.run('put', 'fenced', 'late', '--fence', '8', *SLOW)[0], 4)


def assert_restores(build, archive, expected, members, *flags):
    with build.cluster() as target:
        target.must('archive', 'verify', *archive)
        target.must('archive', 'restore', *archive, *flags, *SLOW, seconds=PATIENCE)
        assert_holds(target, expected, members)


@with_archives
def an_encrypted_archive_is_restored_and_continued_through_an_upgrade(old, new):
    with old.cluster() as ctl:
        archive = prepare(ctl)
        with Background(ctl, 'archive', 'run', *archive, *FAST) as archiver, transfers(ctl) as commits:
            await_commits(commits)
            archiver.next_marks(2)
            archiver.stop()
        released, mark = state(ctl), once(ctl, *archive)
        assert_restores(new, archive, released, MEMBERS)

        ctl.kvctl = new.kvctl  # which is upgraded first
        ctl.must('del', 'doomed', '-c', 'strong', *SLOW)
        once(ctl, *archive)
        switch(ctl, new)
        add_to_collections(ctl, [MEMBERS])
        once(ctl, *archive)
        switch(ctl, old)  # the way back is open for the archive too
        once(ctl, *archive)
        assert_restores(old, archive, state(ctl), MEMBERS + 1)

        switch(ctl, new)
        finalize(ctl)
        for count, build in enumerate([old, new], MEMBERS + 1):
            ctl.kvctl = build.kvctl
            add_to_collections(ctl, [count])
            once(ctl, *archive)
        assert_restores(new, archive, state(ctl), MEMBERS + 3)
        assert_restores(new, archive, released, MEMBERS, '--at', mark['time'])


@with_archives
def a_standby_follows_through_its_upgrade_and_that_of_its_source_and_is_promoted(old, new):
    def follow(count):
        add_to_collections(source, [count])
        number = once(source, *archive)['mark']
        with Background(standby, 'archive', 'restore', *archive, '--follow') as follower:
            follower.reaches(number)
            follower.stop()
        assert_collections(standby, count + 1)
        contains(standby.run('put', 'stray', 'x', *SLOW)[2], 'standby')

    with old.cluster() as source, old.cluster() as standby:
        archive = prepare(source)
        follow(MEMBERS)
        switch(standby, new)
        for count, build in enumerate([new, old], MEMBERS + 1):
            standby.kvctl = build.kvctl
            follow(count)
        standby.kvctl = new.kvctl
        finalize(standby)
        switch(source, new)
        finalize(source)
        source.must('del', 'doomed', '-c', 'strong', *SLOW)
        follow(MEMBERS + 3)
        standby.must('archive', 'promote', *archive[1:], *SLOW, seconds=PATIENCE)
        assert_holds(standby, state(source), MEMBERS + 4)
        add_to_collections(standby, [MEMBERS + 4])


@with_archives
def either_kvctl_makes_and_promotes_a_standby_of_the_other_build(old, new):
    with old.cluster() as source:
        archive = prepare(source)
        number = once(source, *archive)['mark']
        for tools, nodes in (old, new), (new, old):
            with nodes.cluster(tools.kvctl) as standby:
                with Background(standby, 'archive', 'restore', *archive, '--follow') as follower:
                    follower.reaches(number)
                    standby.must('archive', 'promote', *archive[1:], *SLOW, seconds=PATIENCE)
                    follower.ends_well()
                assert_holds(standby, state(source), MEMBERS)


@with_archives
def either_archiver_carries_a_collection_in_pages(old, new):
    where = '--bucket', 'paged', *SLOW
    with Cluster(new.kvctl, new.kvd, nodes=1) as ctl:
        url = 'file://' + ctl.path('archive')
        ctl.must('bucket', 'create', 'paged', '--strong-writes', '-c', 'strong', *SLOW)
        ctl.must('do', 'RPUSH', 'list', *(f'{i:0200}' for i in range(1000)), *where)
        for step, build in enumerate([old, old, new]):
            ctl.must('do', 'RPUSH', 'list', 'one more', *where)
            ctl.kvctl = build.kvctl
            once(ctl, url)
            ctl.must('archive', 'restore', url, '--into', f'copy{step}', *where)
            ctl.kvctl = new.kvctl
            copy = ctl.json('get', 'list', '--bucket', f'copy{step}', *SLOW)['value']
            claim(copy, '==', ctl.json('get', 'list', *where)['value'])


@builds.at_levels(6, below=7)
def an_available_bucket_is_restored_whole_only_at_its_level(old, new):
    def policy(ctl):
        return [(row['acks'], bool(row.get('available'))) for row in ctl.json('bucket', 'ls')]
    with Cluster(new.kvctl, new.kvd, nodes=1) as ctl:
        url = 'file://' + ctl.path('archive')
        ctl.must('bucket', 'create', 'sessions', '-c', 'available', *SLOW)
        ctl.must('put', 'k', 'v', '--bucket', 'sessions', *SLOW)
        expected = state(ctl)
        ctl.kvctl = old.kvctl
        once(ctl, url)
        with Cluster(new.kvctl, old.kvd, nodes=1) as target:
            code, _, talk = target.run('archive', 'restore', url, *SLOW)
            equal(code, 2)
            contains(talk, 'kvctl upgrade finalize')
        for kvctl in old.kvctl, new.kvctl:
            with Cluster(kvctl, new.kvd, nodes=1) as target:
                target.must('archive', 'restore', url, *SLOW)
                target.kvctl = new.kvctl
                equal((state(target), policy(target)), (expected, [('any', kvctl == new.kvctl)]))


if __name__ == '__main__':
    sys.exit(builds.run([an_encrypted_archive_is_restored_and_continued_through_an_upgrade,
                         a_standby_follows_through_its_upgrade_and_that_of_its_source_and_is_promoted,
                         either_kvctl_makes_and_promotes_a_standby_of_the_other_build,
                         either_archiver_carries_a_collection_in_pages,
                         an_available_bucket_is_restored_whole_only_at_its_level]))
