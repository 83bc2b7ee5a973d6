/* SPDX-License-Identifier: Apache-2.0 */
#include "client/recipes/saga_lease.h"

/** The keys of one saga's leases. They are equal if a tag has put the plain one beside the record. */
struct lease_names {
	struct buf plain, near;
};

static void names_release(struct lease_names *names)
{
	buf_release(&names->plain);
	buf_release(&names->near);
}

static struct lease_names names_of(const struct kv_saga *saga)
{
	CLEANUP(buf_release) struct buf record = BUF_INIT;
	struct lease_names names = {0};
	bool is_valid = saga_key(&record, saga->type, SAGA_STATE, saga->id, NULL) == KV_OK &&
			saga_key(&names.plain, saga->type, SAGA_LEASE, saga->id, NULL) == KV_OK;
	KV_ASSERT(is_valid);

	buf_append_slice(&names.near, buf_slice(&names.plain));
	recipe_move_beside(&names.near, recipe_slice(&record));
	return names;
}

static enum kv_status try_once(struct lease *lease, struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item present = {0};
	return lease_try(lease, &present, err);
}

enum kv_status saga_lease_try(struct saga_lease *l, const struct site *site, const struct kv_saga *saga,
			      uint64_t ttl_ms, struct kv_error *err)
{
	CLEANUP(names_release) struct lease_names names = names_of(saga);
	char holder[RECIPE_HOLDER_SIZE];
	*l = (struct saga_lease){.has_two_names = names.near.size != names.plain.size};
	lease_init(&l->near, site, recipe_slice(&names.near), recipe_holder(holder), ttl_ms);
	lease_init(&l->plain, site, recipe_slice(&names.plain), recipe_holder(holder), ttl_ms);

	/* The plain lease comes first, so that the fencing token is above those of its earlier holders. */
	enum kv_status status = l->has_two_names ? try_once(&l->plain, &l->plain_error) : KV_OK;
	if (status != KV_OK && !recipe_may_lack_quorum(status))
		return recipe_return(status, &l->plain_error, err);

	l->plain_error.status = status;
	return try_once(&l->near, err);
}

enum kv_status saga_lease_may_claim(const struct saga_lease *l, const struct kv_saga *saga, struct kv_error *err)
{
	if (l->plain_error.status == KV_OK || !saga_may_have_old_worker(saga))
		return KV_OK;

	return recipe_error(
		err, KV_UNAVAILABLE,
		"a worker of 0.11.0 may be running saga \"%.40s\", and its lease is out of reach: %.120s", saga->id,
		l->plain_error.message);
}

bool saga_lease_needs_bar(struct saga_lease *l)
{
	/* With so little left, its renewal is overdue. */
	return l->has_two_names && lease_remaining_ms(&l->plain) < l->plain.ttl_ms / 3;
}

struct kv_attempt saga_lease_attempt(struct saga_lease *l, const struct kv_saga *saga)
{
	bool needs_both = l->has_two_names && !saga_is_barred(saga);
	return (struct kv_attempt){.lease = &l->near, .second_lease = needs_both ? &l->plain : NULL};
}

void saga_lease_release(struct saga_lease *l)
{
	(void)lease_release(&l->near, NULL);
	(void)lease_release(&l->plain, NULL);
}

static enum kv_status read_holder(const struct site *site, const struct buf *key, struct kv_saga *saga,
				  struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	enum kv_status status = site_get(site, recipe_slice(key), &item, err);
	saga_set_worker(saga, item.value);
	return status == KV_NOT_FOUND ? KV_OK : status;
}

enum kv_status saga_lease_find_worker(const struct site *site, struct kv_saga *saga, struct kv_error *err)
{
	if (saga_is_finished(saga))
		return KV_OK;

	CLEANUP(names_release) struct lease_names names = names_of(saga);
	enum kv_status status = read_holder(site, &names.near, saga, err);
	if (status != KV_OK || saga->worker[0] || !saga_may_have_old_worker(saga))
		return status;

	/* The name is only for display, and kv_saga_run tries the lease itself. */
	status = read_holder(site, &names.plain, saga, err);
	return recipe_may_lack_quorum(status) ? KV_OK : status;
}
