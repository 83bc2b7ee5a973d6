# SPDX-License-Identifier: Apache-2.0
"""A request ID belongs to its user. ann and bob have the same grants, so only the ID stands between them.

usage: access_ids.py KVCTL KVD      (TAP on stdout)
"""

import contextlib
import json
import pathlib
import sys

from helpers.certificates import Encrypted
from helpers.cluster import Cluster, contains, equal, run_tests, wait_for
from helpers.redis_users import log_in
from helpers.users import add_user, certify_user, enable, login
from helpers.wire import DENIED, OK, OUTCOME, RESULT, STRONG, Wire, decode, nodes

ADD, TXN_OUTCOME, EXPLAIN = 0x105, 0x131, 0x507
BANK = 77
PUT = '[{"op": "put", "key": "a/t", "value": "1"}]'
NEXT_IN_LANE = 4
RESULT.update({32: 'rid_client', 33: 'rid_seq'})  # of EXPLAIN


def set_up(c):
    c.must('bucket', 'create', 'redis', '--number', str(BANK), '--strong-writes')
    enable(c)
    for name in 'ann', 'bob':
        add_user(c, name, 'readwrite', bucket='redis')


def commit(c, who):
    """The ID of a transaction that has committed."""
    def attempt():
        code, out, _ = c.run('txn', PUT, '--bucket', 'redis', '-o', 'json', **who)
        return code == 0 and json.loads(out)['id']
    return wait_for('the bucket and the grants', attempt)


def outcome(c, request_id, who):
    return c.run('outcome', request_id, '--bucket', 'redis', **who)


def connect(c, name, node=0):
    return contextlib.closing(Wire(nodes(c)[node]).log_in(name))


def last_id(link, key):
    link.send(EXPLAIN, {4: BANK, 5: key})
    told = decode(link.receive()[1])
    return told['rid_client'], told['rid_seq'], told['hlc']


def strong(key):
    return {4: key, 5: STRONG, 7: 30000, 13: BANK}


def as_fields(client, seq, t0):
    return {8: [client], 9: seq, 10: [t0]}


def only_its_user_and_admins_learn_an_outcome(c):
    transaction = commit(c, login(c, 'bob'))
    added = json.loads(c.run('incr', 'a/n', '--bucket', 'redis', '--receipt', '-o', 'json', **login(c, 'bob'))[1])
    for request_id in transaction, added['id']:
        equal([outcome(c, request_id, login(c, name))[0] for name in ('ann', 'bob', 'root')], [9, 0, 0])
    contains(outcome(c, transaction, login(c, 'ann'))[2], 'the request ID does not belong to user ann')


def no_node_lets_a_user_cancel_or_replay_the_writes_of_a_redis_client(c):
    with log_in(c, 'bob') as bob:
        wait_for('the grants', lambda: bob('SET', 'a/r', 1) == '+OK')
        for node in range(len(nodes(c))):
            with connect(c, 'ann', node) as ann:
                equal(bob('INCR', 'a/r'), f':{node + 2}')
                seen = wait_for('the write', lambda: (found := last_id(ann, b'a/r'))[0] and found)
                for seq in seen[1], seen[1] + NEXT_IN_LANE:
                    fields = as_fields(seen[0], seq, seen[2])
                    equal(ann.status(TXN_OUTCOME, fields), DENIED)
                    for opcode in OUTCOME, ADD:
                        equal(ann.status(opcode, {**strong(b'a/r'), **fields}), DENIED)


def the_id_that_a_node_makes_for_a_write_is_nobodys_to_use(c):
    with connect(c, 'ann') as ann:
        wait_for('the grants', lambda: ann.status(ADD, strong(b'a/made')) == OK)
        seen = wait_for('the write', lambda: (found := last_id(ann, b'a/made'))[0] and found)
        equal(ann.status(TXN_OUTCOME, as_fields(*seen)), DENIED)


def an_id_without_an_owner_resolves_for_any_user(c):
    with connect(c, 'ann') as ann:
        client, seq, t0 = 1234, 3 << 62 | 1, last_id(ann, b'a/old')[2]
        equal(ann.status(ADD, {**strong(b'a/old'), **as_fields(client, seq, t0)}), OK)
    equal(outcome(c, f'{t0:x}-{client:x}-{seq:x}:a/old', login(c, 'bob'))[0], 0)


def a_search_of_all_buckets_finds_the_write_and_audits_no_denial(c):
    def denied_buckets():
        paths = pathlib.Path(c.dir).glob('n*/data/audit/access.jsonl')
        texts = [path.read_text().rpartition('\n')[0] for path in paths]
        events = [json.loads(line) for text in texts for line in text.splitlines()]
        return [event['bucket_number'] for event in events if event.get('key') == 'a/sought']

    for number in '101', '102', '103':
        c.must('bucket', 'create', f'tenant{number}', '--number', number)
    with connect(c, 'ann') as ann:
        t0 = last_id(ann, b'a/sought')[2]
        equal(ann.status(ADD, {**strong(b'a/sought'), **as_fields(1, 1, t0)}), OK)
    applied, unsent = (f'{t0:x}-{client}-1:a/sought' for client in (1, 2))

    equal(c.run('outcome', applied, '--bucket', '101', **login(c, 'root'))[:2], (0, b'committed\n'))
    equal(outcome(c, unsent, login(c, 'ann'))[0], 3)
    equal(c.run('outcome', unsent, '--bucket', '102', **login(c, 'ann'))[0], 9)
    equal(wait_for('the denial of the bucket that ann has named', denied_buckets), [102])


def a_certificate_makes_its_user_the_owner(_):
    with Encrypted(*sys.argv[1:3], nodes=1) as c:
        set_up(c)
        ann = certify_user(c, 'ann', '-CA', c.path('ca.pem'), '-CAkey', c.path('ca.key'))
        transaction = commit(c, ann)
        equal([outcome(c, transaction, who)[0] for who in (login(c, 'bob'), login(c, 'ann'), ann)], [9, 0, 0])


if __name__ == '__main__':
    with Cluster(*sys.argv[1:3]) as cluster:
        set_up(cluster)
        sys.exit(run_tests([
            only_its_user_and_admins_learn_an_outcome,
            no_node_lets_a_user_cancel_or_replay_the_writes_of_a_redis_client,
            the_id_that_a_node_makes_for_a_write_is_nobodys_to_use, an_id_without_an_owner_resolves_for_any_user,
            a_search_of_all_buckets_finds_the_write_and_audits_no_denial,
            a_certificate_makes_its_user_the_owner], cluster))
