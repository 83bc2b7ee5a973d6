/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/stream_check.h"

#include "base/hash.h"
#include "collection/stream_control.h"

enum { NAME_SHOWN = 48 };

/** A group or a consumer that some control item names. */
struct holder {
	struct hmap_node node;
	enum stream_control_kind kind; /* STREAM_GROUP or STREAM_CONSUMER */
	bool has_control;
	uint64_t balance; /* the hashes of its pending entries, less those of its index items */
	char group[NAME_SHOWN + 1], consumer[NAME_SHOWN + 1];
};

void stream_check_release(struct stream_check *c)
{
	for (struct hmap_node *node = hmap_first(&c->holders), *next; node; node = next) {
		next = hmap_next(&c->holders, node);
		hmap_remove(&c->holders, node);
		free(container_of(node, struct holder, node));
	}
	hmap_release(&c->holders);
}

static void show(struct slice name, char text[NAME_SHOWN + 1])
{
	for (size_t i = 0; i < MIN(name.size, (size_t)NAME_SHOWN); i++)
		text[i] = (char)(name.data[i] >= ' ' && name.data[i] <= '~' ? name.data[i] : '?');
}

/** The holder of KIND that CONTROL names. */
static struct holder *holder_of(struct stream_check *c, enum stream_control_kind kind,
				const struct stream_control *control)
{
	uint64_t hash = kind == STREAM_GROUP ? hash64(control->group)
					     : hash64_seeded(control->consumer, hash64(control->group));
	struct hmap_node *node = hmap_first_same(&c->holders, hash);
	if (node)
		return container_of(node, struct holder, node);
	struct holder *h = xcalloc(1, sizeof *h);
	h->kind = kind;
	show(control->group, h->group);
	show(control->consumer, h->consumer);
	hmap_add(&c->holders, &h->node, hash);
	return h;
}

static void add_control(struct stream_check *c, const struct stream_control *control)
{
	uint8_t id[STREAM_ID_SIZE];
	c->has_counters |= control->kind == STREAM_COUNTERS;
	if (control->kind != STREAM_COUNTERS)
		holder_of(c, STREAM_GROUP, control)->has_control |= control->kind == STREAM_GROUP;
	if (control->kind == STREAM_COUNTERS || control->kind == STREAM_GROUP)
		return;
	struct holder *consumer = holder_of(c, STREAM_CONSUMER, control);
	if (control->kind == STREAM_CONSUMER)
		consumer->has_control = true;
	else if (control->kind == STREAM_PENDING)
		consumer->balance += hash64(stream_id_member(control->id, id));
	else
		consumer->balance -= hash64(stream_id_member(control->id, id));
}

void stream_check_add(struct stream_check *c, struct slice value)
{
	struct coll_item item;
	struct stream_control control;
	for (struct coll_iter it = coll_iter_of(VALUE_STREAM, value); coll_iter_next(&it, &item);) {
		if (stream_is_control(item.member) && stream_control_decode(&item, &control))
			add_control(c, &control);
	}
}

enum kv_status stream_check_finish(const struct stream_check *c, struct error *err)
{
	if (c->holders.count > 0 && !c->has_counters)
		return error_set(err, KV_INVALID,
				 "the stream has groups but no object with \"entries_added\"; add that object");
	for (struct hmap_node *node = hmap_first(&c->holders); node; node = hmap_next(&c->holders, node)) {
		const struct holder *h = container_of(node, struct holder, node);
		if (!h->has_control && h->kind == STREAM_GROUP)
			return error_set(
				err, KV_INVALID,
				"group \"%s\" has no object with \"last_delivered\"; add it, or remove the "
				"objects that name the group",
				h->group);
		if (!h->has_control)
			return error_set(
				err, KV_INVALID,
				"consumer \"%s\" of group \"%s\" has no object with \"seen_ms\"; add it, or "
				"remove the objects that name the consumer",
				h->consumer, h->group);
		if (h->balance != 0)
			return error_set(
				err, KV_INVALID,
				"consumer \"%s\" of group \"%s\" has different IDs in \"pending\" and \"owns\"; "
				"give each pending entry both objects",
				h->consumer, h->group);
	}
	return KV_OK;
}
