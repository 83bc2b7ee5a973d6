/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/run/hot.h"

#include "base/hash.h"
#include "base/rng.h"

static bool percent(struct rng *r, uint32_t pct) { return rng_below(r, 100) < pct; }

static uint32_t share(struct rng *r, uint32_t low, uint32_t high)
{
	uint32_t pct = (uint32_t)rng_between(r, low, high);
	return percent(r, 50) ? pct : 0;
}

static void draw_mix(struct rng *r, struct sim_mix *m)
{
	static const enum sim_role roles[] = {SIM_ROLE_ANY,     SIM_ROLE_ANY, SIM_ROLE_ANY, SIM_ROLE_COUNTER,
					      SIM_ROLE_COUNTER, SIM_ROLE_LOG, SIM_ROLE_CAS, SIM_ROLE_FENCED};
	m->hot = true;
	m->roles[0] = roles[rng_below(r, ARRAY_SIZE(roles))];
	m->home_pct = percent(r, 70) ? (uint32_t)rng_between(r, 70, 100) : 0;
	m->add_pct = share(r, 20, 70);
	m->append_pct = share(r, 10, 40);
	m->condition_pct = (uint32_t)rng_between(r, 40, 95);
	m->presence_pct = (uint32_t)rng_between(r, 25, 100);
	m->ask_pct = share(r, 20, 90);
	m->retry_pct = percent(r, 70) ? 80 : 0;
	m->update_pct = share(r, 20, 100);
	m->expiring_keys = m->update_pct && percent(r, 25);
}

void sim_options_make_hot(struct sim_options *o)
{
	struct rng r;
	rng_init(&r, hash_u64(o->seed + 0x686f74));
	o->key_count = 1;
	o->client_count = SIM_CLIENTS_MAX;
	o->op_count = 400;
	o->ops_max = 0;
	o->think_us = rng_between(&r, 100, 3000);
	o->strong_pct = percent(&r, 50) ? 100 : (uint32_t)rng_between(&r, 70, 95);
	o->get_pct = (uint32_t)rng_between(&r, 3, 25);
	draw_mix(&r, &o->mix);
	/* Such clients are done within a second or two, unless ballots are slow. Faults have to come as often. */
	o->disk_max_us = o->disk_min_us + rng_between(&r, 2000, 30000);
	if (o->crash_every_us) {
		o->crash_every_us = rng_between(&r, 500, 3000) * USEC_PER_MSEC;
		o->down_max_us = rng_between(&r, 10, 500) * USEC_PER_MSEC;
	}
}
