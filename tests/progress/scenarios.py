# SPDX-License-Identifier: Apache-2.0
"""What the progress check runs: named scenarios, and those that a seed draws."""

import itertools
import random
from typing import NamedTuple

FOR_EVER_MS = 3_600_000  # of a fault that outlasts every request


class Fault(NamedTuple):
    kind: str
    node: int
    start_ms: int
    end_ms: int


def arguments_of(fields, prefix=''):
    return [f'{prefix}{name}={value}' for name, value in fields._asdict().items()]


def describe(fields):
    """The fields of a named tuple that differ from their defaults."""
    defaults = fields._field_defaults
    return ' '.join(f'{name}={value}' for name, value in fields._asdict().items() if value != defaults[name])


def regions_of(layout):
    """The numbers of each region's nodes."""
    numbers = itertools.count()
    return [[next(numbers) for _ in range(int(size))] for size in layout.split('+') if size]


class Scenario(NamedTuple):
    seed: int = 1
    mutant: str = 'none'  # a seeded bug of the library

    # The cluster. Its nodes are in three zones, and the clients are in the first.
    nodes: int = 3
    layout: str = ''  # such as '3+3': the nodes of regions, which take the place of the zones
    shards: int = 1
    rtt_ms: int = 0  # between zones
    work_ns: int = 20  # that a machine spends on each byte
    client_mbit: int = 0  # of the clients' link; 0: it is fast
    far_mbit: int = 0  # the same for each link from one zone to another
    quota: int = 0
    rate_limit: int = 0

    # The load: every period_ms, the clients send `burst` requests between them, without waiting for earlier ones.
    mix: str = 'put'  # kinds of request (caller/), separated by commas
    clients: int = 1
    requests: int = 1000
    burst: int = 1 << 20
    period_ms: int = 1000
    alternates: int = 0  # every second burst is one request
    keys: int = 1
    hot_keys: int = 0  # get half of the requests
    spared_pct: int = 0  # of the keys are sure to keep their quorum (caller/keys.h)
    width: int = 8  # keys of the larger transactions
    size: int = 16
    timeout_ms: int = 0  # 0: the default
    timed_pct: int = 100  # of the requests have that timeout, and the others the default
    forwards: int = 0  # the clients send to any node
    hedges: int = 1
    zoned: int = 0  # the clients prefer different zones
    warm: int = 1  # they are connected before the load begins
    neighbour_size: int = 0  # of a value that another client puts each second

    # What else the first client does (caller/bystanders.h).
    beside: str = ''
    beside_timeout_ms: int = 1000

    # The fault (world.py), of `victims` nodes from the node `victim` on.
    fault: str = 'none'
    victim: int = 0
    victims: int = 1
    fault_at_ms: int = 0
    fault_ms: int = 5000

    # Another fault, which begins so long after the first, and lasts as long.
    second_fault: str = 'none'
    second_victim: int = 0
    second_after_ms: int = 0

    # As the load begins, the region `resized` goes from so many replicas to so many. The others have up to 3.
    resized: int = 0
    replicas_before: int = 0
    replicas_after: int = 0

    # At most slow_pct of the requests take longer than bound_ms, if that is set.
    bound_ms: int = 0
    slow_pct: int = 0
    quorum_bound_ms: int = 0  # for every request whose keys have their quorums

    # At most so many requests fail by one of the exceptions that the judge knows. -1: any number.
    excepted_max: int = -1

    # So long after the load and the faults, requests are as fast as before them. 0: that is not measured.
    # Pending hints double that time at most.
    calm_ms: int = 0

    def command(self):
        healed_ms = max((fault.end_ms for fault in self.faults()), default=0)
        victim_bits = sum({1 << fault.node for fault in self.faults()})
        return ['progress_caller', *arguments_of(self), f'healed_ms={healed_ms}', f'victim_bits={victim_bits}']

    def shards_of(self, node):
        return self.shards

    def regions(self):
        return regions_of(self.layout)

    def faults(self):
        def fault(kind, node, start_ms):
            return Fault(kind, node % self.nodes, start_ms, start_ms + self.fault_ms)

        planned = [fault(self.fault, self.victim + i, self.fault_at_ms) for i in range(self.victims)]
        planned.append(fault(self.second_fault, self.second_victim, self.fault_at_ms + self.second_after_ms))
        return [each for each in planned if each.kind != 'none']


REGISTERS = 'get,put,weak_get,weak_put,del,create'
TRANSACTIONS = 'append,add,transfer,audit,journal'
COLLECTIONS = 'hset,sadd,push,pop'
PORT = 'GET,SET,INCR,MSET'
PORT_TRANSACTIONS = 'WIDE_MSET,WIDE_MGET,PIPELINE,MULTI'
RECIPES = 'lock,rate,sliding,once,saga'
SILENCES = 'kill stop freeze cut stall flap'.split()
SLOWDOWNS = 'loss delay'.split()
HANGS = 'disk shard mute'.split()
CALM_MS = 3000

NAMED = {
    'burst_on_some_keys': Scenario(mix='hset', keys=60, requests=6000, rtt_ms=10, work_ns=400),
    'clients_on_one_key': Scenario(mix='append', clients=16, requests=4800, rtt_ms=20, work_ns=200),
    'one_client_on_one_key': Scenario(requests=3000, rtt_ms=20, bound_ms=2000),
    'replies_of_one_key': Scenario(mix='xadd,zincrby', requests=2000, rtt_ms=20, bound_ms=2000),
    'zones_on_one_key': Scenario(mix='append', clients=16, zoned=1, requests=4800, rtt_ms=8, work_ns=400,
                                 fault='stall'),
    'full_queue': Scenario(mix='add', keys=5000, requests=66000, work_ns=200),
    'shared_second_key': Scenario(mix='journal', keys=60, requests=150, rtt_ms=30),
    'gets_on_a_slow_link': Scenario(mix='get', keys=16, size=200_000, work_ns=2, requests=60, burst=1, period_ms=30,
                                    fault='narrow', fault_ms=60_000, bound_ms=200),
    'refusals_in_a_pipeline': Scenario(mix='put', keys=80, size=2000, quota=128_000, requests=4000, rtt_ms=30),
    'large_put_in_a_tunnel': Scenario(size=3_000_000, work_ns=2, requests=1, client_mbit=4),
    'large_get_in_a_tunnel': Scenario(mix='get', size=1_000_000, work_ns=2, requests=1, client_mbit=4,
                                      bound_ms=2500),
    'timeout_is_kept': Scenario(mix='append,put', clients=4, requests=3000, rtt_ms=20, timeout_ms=300),
    'no_quorum_frozen': Scenario(mix='put,get,append,transfer,weak_put', keys=4, burst=20, period_ms=20,
                                 fault='freeze', victims=2, fault_at_ms=300, bound_ms=1100),
    'no_quorum_killed': Scenario(mix='put,get,append,transfer,weak_put', keys=4, burst=20, period_ms=20,
                                 fault='kill', victims=2, fault_at_ms=300, bound_ms=1100),
    'no_quorum_for_some': Scenario(mix='put,get,append', nodes=5, keys=40, burst=20, period_ms=20,
                                   fault='freeze', victims=2, fault_at_ms=300, bound_ms=1700),
}
for victim in range(3):
    losing = Scenario(victim=victim, fault_ms=60_000)
    NAMED[f'pipeline_loses_node_{victim}'] = losing._replace(rtt_ms=2, requests=600, burst=300, period_ms=40,
                                                             alternates=1, fault='freeze', fault_at_ms=75)
    NAMED[f'replies_lose_node_{victim}'] = losing._replace(mix='xadd,zincrby', rtt_ms=8, fault='kill',
                                                           fault_at_ms=46)
    NAMED[f'pops_lose_node_{victim}'] = losing._replace(mix='push,push,pop', rtt_ms=8, requests=400, fault='kill',
                                                        fault_at_ms=46)

# One node is in trouble while four clients send 300 requests a second, half of them on hot keys.
STEADY = Scenario(mix='get,put,weak_get,weak_put,add,transfer', clients=4, keys=200, hot_keys=4, requests=1500,
                  burst=3, period_ms=10, fault_at_ms=500, fault_ms=3000, bound_ms=100)
for fault in SILENCES + SLOWDOWNS:
    troubled = STEADY._replace(fault=fault, slow_pct=int(fault in SLOWDOWNS))
    NAMED[f'{fault}_library'] = troubled
    NAMED[f'{fault}_port'] = troubled._replace(mix=PORT)

NAMED.update({
    'freeze_five_nodes': STEADY._replace(fault='freeze', nodes=5, mix=f'{STEADY.mix},{PORT}'),
    'kill_eight_shards': STEADY._replace(fault='kill', shards=8, requests=600),
    'freeze_long_timeout': STEADY._replace(fault='freeze', timeout_ms=5000, requests=600),
    'cut_region': STEADY._replace(fault='cut', victim=1, rtt_ms=40, hot_keys=0, period_ms=30, requests=500,
                                  bound_ms=1000),
    'shared_key_without_a_node': STEADY._replace(mix='put', keys=1, hot_keys=0, clients=3, zoned=1, fault='stop'),
    'small_puts_in_a_tunnel': Scenario(seed=961, size=8000, work_ns=2, keys=1000, requests=200, client_mbit=1),
    'large_neighbour': STEADY._replace(neighbour_size=8_000_000, work_ns=1),
})

# A node has passed commands on to a replica that freezes.
PASSING = STEADY._replace(mix=PORT, nodes=5, hot_keys=0, requests=600, burst=6, fault='freeze')
NAMED.update({
    'forwarded_reads_leave_a_replica': PASSING._replace(seed=743, victim=3, fault_at_ms=189),
    'forwarded_writes_leave_a_replica': PASSING._replace(seed=961, victim=2, fault_at_ms=301),
    'forwarded_eventual_writes_leave_a_replica': PASSING._replace(mix='weak_put', forwards=1, victim=2,
                                                                  fault_at_ms=301),
    'delegated_writes_leave_a_replica': PASSING._replace(mix='INCR', nodes=3, keys=3, requests=1200, burst=8,
                                                         period_ms=4, fault_at_ms=300),
})

# A client has urgent work beside its own burst.
SPIKE = Scenario(mix='add', keys=20000, requests=20000, rtt_ms=100, beside_timeout_ms=1500)
NAMED.update({
    'timed_calls_pass_a_burst': SPIKE._replace(beside='timed,watch', calm_ms=CALM_MS),
    'leases_outlast_a_burst': SPIKE._replace(beside='lock,election'),
    'leases_outlast_a_patient_burst': SPIKE._replace(beside='lock,timed', timeout_ms=60_000),
    'retries_pass_a_spike': SPIKE._replace(fault='kill', fault_at_ms=2000),
    'lock_outlasts_a_full_queue': NAMED['full_queue']._replace(beside='lock', requests=140_000, burst=70_000,
                                                               period_ms=900),
})

# A part of a node hangs, while the rest answers pings.
HUNG = Scenario(mix='add,put,get', clients=8, keys=200, requests=400, burst=8, period_ms=20, fault_at_ms=300,
                fault_ms=6000, bound_ms=1000, calm_ms=CALM_MS)
NAMED.update({
    'hung_shard': HUNG._replace(fault='shard', shards=4),
    'pops_leave_a_hung_shard': HUNG._replace(fault='shard', shards=4, mix='push,pop', keys=2000, bound_ms=2000),
    'hung_disk': HUNG._replace(fault='disk', bound_ms=1500),
    'two_hung_disks': HUNG._replace(fault='disk', victims=2, mix='put,add,get,get', keys=3000, burst=1,
                                    bound_ms=0, fault_ms=8000),
    'writes_without_a_quorum_end_beside_reads': Scenario(
        seed=210778320, work_ns=400, mix='audit,del', clients=2, requests=4000, burst=40, period_ms=60, keys=4,
        fault='disk', victims=2, fault_at_ms=22, fault_ms=6000, calm_ms=CALM_MS),
})

# Refusals are held up on their way back, and only the earlier writes leave for another node.
NAMED['conditions_keep_their_order'] = Scenario(
    mix='step,step,step,step,reset', size=2000, work_ns=2, clients=4, keys=20, requests=400, burst=160,
    period_ms=20, timeout_ms=300, timed_pct=50, forwards=1, hedges=0, fault='mute', fault_at_ms=10, fault_ms=400)


# Two of five nodes fail for good, and take the quorum of some partitions with them.
MINORITY = Scenario(nodes=5, fault='kill', victim=1, victims=2, fault_at_ms=200, fault_ms=FOR_EVER_MS, clients=2,
                    keys=60, spared_pct=100, requests=150, burst=3, period_ms=20)
NAMED.update({
    'minority_transfers': MINORITY._replace(mix='transfer,audit,journal', hot_keys=4, burst=10, period_ms=60,
                                            warm=0),
    'minority_parts': MINORITY._replace(mix='payroll,census', width=140, keys=1400, requests=16, burst=1,
                                        period_ms=60),
    'minority_port': MINORITY._replace(mix=f'{PORT},{PORT_TRANSACTIONS}'),
    'minority_recipes': MINORITY._replace(mix=RECIPES, requests=60, period_ms=50),
    'minority_leaves_room_in_the_window': MINORITY._replace(mix='add,get', fault='freeze', fault_at_ms=0, clients=1,
                                                            spared_pct=0, keys=400, requests=400, burst=10,
                                                            quorum_bound_ms=200),
})


def in_regions(scenario, layout):
    return scenario._replace(layout=layout, nodes=sum(int(size) for size in layout.split('+')))


# The clients work in their own region, while the other one is in trouble.
LOCAL = in_regions(STEADY, '3+3')._replace(mix='local_get,local_put', rtt_ms=80, victim=3, victims=3, requests=600,
                                           period_ms=20, fault_ms=2500, bound_ms=40)
for fault in 'cut', 'freeze', 'kill', 'narrow':
    NAMED[f'{fault}_other_region'] = LOCAL._replace(fault=fault, size=2000 if fault == 'narrow' else 16)

NAMED.update({
    'region_alone_without_a_node': LOCAL._replace(fault='kill', victim=2, victims=4, bound_ms=100),
    'region_is_added': LOCAL._replace(resized=1, replicas_after=3, bound_ms=100),
    'region_is_removed': LOCAL._replace(resized=1, replicas_before=3, bound_ms=100),
    'own_region_grows': LOCAL._replace(replicas_before=1, replicas_after=3, bound_ms=1000),
    'strong_without_a_region': in_regions(LOCAL, '2+2+1')._replace(mix='get,put,add,local_put', fault='freeze',
                                                                   victim=2, victims=2, hot_keys=0, bound_ms=1500),
    'local_writes_get_a_try_behind_each': LOCAL._replace(
        mix='each_put,local_put,local_put,local_get,local_get', keys=20, hot_keys=0, clients=2, requests=3000,
        burst=20, period_ms=50, rtt_ms=20, work_ns=400, fault='cut', fault_at_ms=100, fault_ms=20000, bound_ms=0,
        excepted_max=5),
})

BYTES_MAX = 40_000_000  # of the values of one seed
ROUND_TRIPS_MS_MAX = 6000  # for requests that go one at a time, which keeps a seed short


def draw_load(draw):
    if draw.random() < 0.15:
        size = draw.choice([20_000, 200_000, 2_000_000])
        return dict(mix=','.join(draw.sample(REGISTERS.split(','), 3)), size=size, work_ns=draw.choice([2, 10]),
                    keys=draw.choice([1, 8]), requests=min(BYTES_MAX // size, 500))

    kinds = f'{REGISTERS},{TRANSACTIONS},{COLLECTIONS}'.split(',')
    kinds = draw.sample(kinds, draw.choice([1, 1, 2, 4, len(kinds)]))
    requests = draw.choice([200, 1000, 1000, 4000])
    if requests == 200 and len(kinds) > 2:
        kinds.append('scan')
    return dict(mix=','.join(kinds), size=draw.choice([16, 16, 500]), work_ns=draw.choice([20, 100, 400]),
                keys=draw.choice([1, 1, 4, 60, 3000]), requests=requests)


def draw_trouble(draw, scenario):
    trouble = draw.choice(['none'] * 4 + ['quota', 'rate_limit', 'timeout_ms', 'narrow'] + SILENCES + SLOWDOWNS)
    if trouble == 'quota':
        return dict(quota=draw.choice([2000, 50_000]))
    if trouble == 'rate_limit':
        return dict(rate_limit=draw.choice([300, 2000]))
    if trouble == 'timeout_ms':
        return dict(timeout_ms=draw.choice([50, 300, 2000]), mix=scenario.mix.replace(',scan', ''))
    return dict(fault=trouble, victim=draw.randrange(scenario.nodes), fault_ms=draw.choice([1000, 4000]),
                fault_at_ms=draw.randrange(30 + 8 * scenario.rtt_ms))


def plain_seed(seed):
    """One kind of load and at most one trouble."""
    draw = random.Random(seed)
    scenario = Scenario(seed=seed, nodes=draw.choice([3, 3, 3, 5]), shards=draw.choice([1] * 8 + [2, 2, 2, 8]),
                        rtt_ms=draw.choice([0, 0, 2, 8, 20, 50, 100]), clients=draw.choice([1, 1, 2, 4, 16]),
                        zoned=draw.choice([0, 0, 1]), warm=draw.choice([0, 1, 1]), **draw_load(draw))

    kinds = set(scenario.mix.split(','))
    if kinds & {'journal', 'pop'}:
        most = ROUND_TRIPS_MS_MAX * len(kinds) // max(scenario.rtt_ms, 10)
        scenario = scenario._replace(requests=min(scenario.requests, most))
    elif kinds == {'add'} and draw.random() < 0.2:
        scenario = scenario._replace(requests=66000)

    bursts = draw.choice([1, 1, 4, 20])
    scenario = scenario._replace(burst=max(scenario.requests // bursts, 1), period_ms=draw.choice([10, 200]))
    return scenario._replace(**draw_trouble(draw, scenario))


def draw_conditions(draw, scenario):
    return dict(mix=draw.choice(['step,reset', 'step,step,step,step,reset']), size=draw.choice([16, 2000, 2000]),
                clients=max(scenario.clients, 2), keys=draw.choice([1, 4, 60]), requests=draw.choice([200, 1000]),
                burst=draw.choice([8, 40, 1000]), period_ms=10)


def draw_faults(draw, scenario):
    """A hang instead of the fault, a second fault during it, or the same fault on two nodes."""
    first = dict(fault=draw.choice(HANGS + SILENCES), victim=draw.randrange(scenario.nodes),
                 fault_at_ms=draw.randrange(30 + 8 * scenario.rtt_ms), fault_ms=draw.choice([400, 1500, 6000]))
    shape = draw.choice(['hang', 'hang', 'second', 'second', 'two'])
    if shape == 'hang':
        return dict(first, fault=draw.choice(HANGS))

    if shape == 'two':
        return dict(first, victims=2, burst=max(scenario.requests // 100, 1), period_ms=60)

    # A node that is in trouble is often killed next.
    is_same_node = first['fault'] not in ('kill', 'stop') and draw.random() < 0.4
    return dict(first, second_after_ms=draw.randrange(first['fault_ms']),
                second_fault='kill' if is_same_node else draw.choice(HANGS + SILENCES + SLOWDOWNS),
                second_victim=first['victim'] + (0 if is_same_node else draw.randrange(1, scenario.nodes)))


LAYOUTS = '3+3', '3+3', '3+2', '4+3', '2+2', '2+2+1', '3+3+1'


def regions_seed(seed):
    """A layout, a trouble of one region or one node, and perhaps a change of some region's replicas."""
    draw = random.Random(f'regions of {seed}')
    scenario = in_regions(LOCAL, draw.choice(LAYOUTS))._replace(
        seed=seed, rtt_ms=draw.choice([20, 80]), bound_ms=0, hot_keys=draw.choice([0, 4]), requests=300,
        mix=','.join(['local_get', 'local_put', *draw.sample(['each_put', 'get', 'put', 'add', 'hset'], 2)]),
        fault=draw.choice(SILENCES + SLOWDOWNS), fault_at_ms=draw.randrange(1000), calm_ms=2 * CALM_MS)

    regions = scenario.regions()
    victims = draw.choice([*regions[1:], [draw.randrange(scenario.nodes)]])
    scenario = scenario._replace(victim=victims[0], victims=len(victims))
    if draw.random() < 0.5:
        return scenario

    resized = draw.randrange(len(regions))
    before, after = draw.choice([(3, 1), (1, 3)] + [(0, 3), (3, 0)] * (resized > 0))
    most = len(regions[resized])
    return scenario._replace(resized=resized, replicas_before=min(before, most), replicas_after=min(after, most),
                             calm_ms=0)


MINORITY_STEPS_MAX = 3000  # on the keys of wide transactions, which keeps a seed short
MINORITY_LOAD_MS = 4000  # of which the nodes need the first 1.5 s to notice the loss


def draw_minority_load(draw):
    """Transactions of all sizes through the library or the Redis port, or recipes."""
    subject = draw.choice(['small', 'small', 'wide', 'wide', 'upload', 'port', 'port', 'port', 'recipes'])
    if subject == 'small':
        kinds = ['transfer', *draw.sample(f'{REGISTERS},{TRANSACTIONS},{COLLECTIONS}'.split(','), 4)]
        return dict(mix=','.join(kinds), keys=draw.choice([8, 60, 400]), requests=300)
    if subject == 'upload':
        return dict(mix='upload,transfer,add', keys=60, requests=30, work_ns=2)
    if subject == 'recipes':
        return dict(mix=RECIPES, keys=draw.choice([8, 60]), requests=100)

    width = draw.choice([3, 8, 40, 140, 300])
    kinds = 'payroll,census,payroll,transfer,add' if subject == 'wide' else f'{PORT_TRANSACTIONS},{PORT}'
    return dict(mix=kinds, width=width, keys=width * draw.choice([4, 40]),
                requests=min(2 * MINORITY_STEPS_MAX // width, 200))


def minority_seed(seed):
    """Five to seven nodes, of which two or three fail for good: before the load, or under it."""
    draw = random.Random(f'minority of {seed}')
    nodes = draw.choice([5, 5, 6, 7])
    scenario = MINORITY._replace(
        seed=seed, nodes=nodes, shards=draw.choice([1, 1, 1, 2]), rtt_ms=draw.choice([0, 0, 2, 8]),
        fault=draw.choice(['kill', 'kill', 'stop', 'freeze', 'cut']), victim=draw.randrange(nodes),
        victims=draw.randint(2, (nodes - 1) // 2), fault_at_ms=draw.choice([0, draw.randrange(500)]),
        clients=draw.choice([1, 2, 4]), warm=draw.choice([0, 1]), forwards=int(draw.random() < 0.15),
        spared_pct=draw.choice([0, 70, 100, 100]), burst=draw.choice([1, 4, 10]), **draw_minority_load(draw))
    return scenario._replace(period_ms=MINORITY_LOAD_MS * scenario.burst // scenario.requests)


def of_seed(seed):
    if seed % 7 == 0:
        return regions_seed(seed)
    if seed % 7 == 6:
        return minority_seed(seed)

    scenario, draw = plain_seed(seed), random.Random(f'more of {seed}')
    scenario = scenario._replace(calm_ms=CALM_MS, forwards=int(draw.random() < 0.15),
                                 hedges=int(draw.random() < 0.85))
    if draw.random() < 0.15:
        scenario = scenario._replace(**draw_conditions(draw, scenario))

    if draw.random() < 0.3:
        scenario = scenario._replace(timeout_ms=draw.choice([300, 2000, 20_000]), timed_pct=draw.choice([10, 50]),
                                     mix=scenario.mix.replace(',scan', ''))

    # No request passes a large value on its connection.
    if scenario.size <= 2000 and draw.random() < 0.4:
        scenario = scenario._replace(beside=draw.choice(['timed', 'timed,watch', 'lock', 'election', 'timed,lock']),
                                     beside_timeout_ms=1500 + 10 * scenario.rtt_ms)

    if draw.random() < 0.4:
        scenario = scenario._replace(**draw_faults(draw, scenario))
    if 'shard' in (scenario.fault, scenario.second_fault):
        scenario = scenario._replace(shards=max(scenario.shards, 2))
    return scenario


# Seeds that have shown a fault.
NAMED.update({
    'slow_transaction_stays_at_its_node': plain_seed(1029),
    'delegated_transactions_get_a_turn': plain_seed(1030),
    'failover_into_a_full_window': plain_seed(1108),
    'last_word_on_a_slow_link': plain_seed(2018),
    'quota_refuses_a_second_attempt': plain_seed(3030),
    'short_try_at_a_flapping_node': plain_seed(3152),
    'collision_beside_a_stalled_node': plain_seed(3184),
    'retries_pass_a_backlog': plain_seed(3216),
    'retries_after_a_lost_ballot': plain_seed(4091),
    'queue_awaits_a_last_word': plain_seed(5065),
    'queue_leaves_a_slow_link': plain_seed(5003),
    'overload_after_a_failover': plain_seed(6066),
    'collision_beside_a_slow_link': plain_seed(6107),
    'pause_of_a_rate_limit_ends_late': plain_seed(6082),
    'collision_behind_refused_ballots': plain_seed(7012),
    'rate_limit_meets_a_retry': plain_seed(7256),
    'pop_outlasts_its_try': plain_seed(7275),
    'pop_returns_to_a_stalled_node': plain_seed(7275)._replace(seed=1),
    'timeout_of_a_try_is_not_the_calls': plain_seed(7438),
    'ping_passes_a_full_window': plain_seed(7438)._replace(seed=815, victim=1, fault_at_ms=263),
    'latency_outgrows_the_timeout': plain_seed(8203),
    'locks_take_longer_than_a_try': plain_seed(8333),
    'reads_of_a_long_lineage': plain_seed(9095),
    'increments_outrun_their_ballots': plain_seed(9145)._replace(requests=24000, shards=1),
    'retry_below_a_one_round_write': plain_seed(9211),
    'retry_budget_ends_on_a_slow_link': plain_seed(12471),
    'pause_leaves_no_time_for_a_try': plain_seed(12665),
    'queue_has_left_every_slow_node': plain_seed(969462829),
    'collision_awaits_a_slow_replica': plain_seed(969463449),
    'pop_returns_to_its_busy_node': plain_seed(317092813),
    'replicas_had_the_losers_of_a_collision': plain_seed(382625164),
    'slow_link_refuses_at_the_last_moment': plain_seed(58776539),
    'timed_calls_pass_waiting_transactions': of_seed(68),
    'own_region_grows_as_the_other_is_cut_off': of_seed(967148805),
    'write_waits_behind_a_timed_one': of_seed(101),
    'eventual_write_outlasts_its_coordinator': regions_seed(210),
    'outcomes_outlast_a_backlog': of_seed(340153278)._replace(second_fault='none', requests=400),
    'stop_between_distant_nodes': of_seed(340153132),
    'outcomes_lose_their_quorum': of_seed(340153278),
    'last_try_meets_a_silent_node': of_seed(836786220),
    'only_one_shard_lacks_its_quorums': of_seed(939278869),
})

# The coordinator of a key fails and returns while its queue is a second long.
FAR_HOT_KEY = plain_seed(9145)._replace(shards=1, victim=0)
NAMED.update({
    'pipelines_at_two_coordinators': FAR_HOT_KEY._replace(mix='put', requests=8000, fault='freeze',
                                                          fault_at_ms=3000),
    'coordinator_returns_without_memory': FAR_HOT_KEY._replace(mix='append', requests=8000, fault='stop',
                                                               fault_at_ms=2000),
    'pipeline_stays_at_one_coordinator': FAR_HOT_KEY._replace(seed=221, mix='put', requests=8000, fault='stop',
                                                              fault_at_ms=4125, bound_ms=19_000),
    'retries_queue_for_over_ten_seconds': FAR_HOT_KEY._replace(mix='put,del,create', requests=4000,
                                                               fault_at_ms=600),
})

# The same for a large hash, which each flush of its pages locks.
FAR_LARGE_HASH = plain_seed(96419273)
NAMED.update({
    'only_a_restarted_replica_has_the_record': FAR_LARGE_HASH,
    'retries_let_the_unlock_pass': FAR_LARGE_HASH._replace(fault_at_ms=500),
    'retry_queues_at_a_node_that_responds': FAR_LARGE_HASH._replace(fault_at_ms=300),
    'newest_record_has_no_quorum_yet': plain_seed(724)._replace(rtt_ms=100, mix='hset', clients=16, requests=500,
                                                                size=500, keys=1, fault='stop', victim=0,
                                                                fault_ms=1000),
})
