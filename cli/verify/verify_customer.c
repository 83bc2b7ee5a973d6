/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_customer.h"

#include <inttypes.h>
#include <stdio.h>

bool verify_customer_ends_at(const struct verify_customer *c, usec_t at_us)
{
	return at_us > c->born_us && at_us - c->born_us > CUSTOMER_SKEW_US;
}

static struct customer_finding judge_counter(const struct verify_customer *c, uint64_t counter)
{
	struct customer_finding f = {.has_excess = counter > c->increments + c->doubted_increments,
				     .missing = c->increments - MIN(c->increments, counter)};
	if (f.has_excess || f.missing > 0)
		snprintf(f.text, sizeof f.text,
			 "is %" PRIu64 " after %" PRIu64 " acknowledged increments and %" PRIu64 " in doubt",
			 counter, c->increments, c->doubted_increments);
	return f;
}

static struct customer_finding judge_cart(const struct verify_customer *c, const struct customer_keys *found)
{
	uint32_t excess = found->repeated | (found->items & ~c->added & ~c->doubted);
	uint32_t missing = c->added & ~c->removed & ~found->items;
	struct customer_finding f = {.has_excess = excess != 0, .missing = (uint64_t)__builtin_popcount(missing)};
	if (excess)
		snprintf(f.text, sizeof f.text, "has item %d more often than it was added", __builtin_ctz(excess));
	else if (missing)
		snprintf(f.text, sizeof f.text, "lacks item %d, which was acknowledged", __builtin_ctz(missing));
	return f;
}

struct customer_finding verify_customer_judge(const struct verify_customer *c, enum customer_key key,
					      const struct customer_keys *found)
{
	KV_ASSERT(key < CUSTOMER_KEYS && c->item_count <= CUSTOMER_ITEMS_MAX);
	if (key == CUSTOMER_COUNTER)
		return judge_counter(c, found->counter);
	if (key == CUSTOMER_CART)
		return judge_cart(c, found);
	if (found->has_session && verify_customer_ends_at(c, c->ended_us))
		return (struct customer_finding){.missing = 1, .text = "exists after an acknowledged logout"};
	if (!found->has_session && c->logged_in && !c->tried_logout)
		return (struct customer_finding){.missing = 1, .text = "is absent after an acknowledged login"};
	return (struct customer_finding){0};
}
