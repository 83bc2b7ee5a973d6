/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/progress/caller/keys.h"

#include <stdio.h>

#include "tests/progress/setup.h"

static uint32_t replicas[PARTITION_COUNT]; /* a bit for each node, by the number in its name */
static uint32_t victims, key_count, spared_count;

/** No key has a {tag}. */
static uint32_t partition_of(struct kv_slice key) { return (uint32_t)(kv_hash(key) >> (64 - PARTITION_BITS)); }

static bool keeps_quorum(struct kv_slice key)
{
	uint32_t all = replicas[partition_of(key)];
	return 2 * __builtin_popcount(all & ~victims) > __builtin_popcount(all);
}

void keys_init(struct kv_client *client)
{
	victims = setup_number("victim_bits");
	key_count = setup_number("keys");
	spared_count = key_count * setup_number("spared_pct") / 100;

	struct kv_node *nodes;
	size_t count;
	struct kv_error error;
	setup_need(kv_nodes(client, &nodes, &count, &error), &error);

	struct kv_location location;
	for (uint32_t partition = 0; partition < PARTITION_COUNT; partition++) {
		setup_need(kv_locate_partition(client, partition, &location, &error), &error);
		for (uint16_t i = 0; i < location.node_count; i++)
			replicas[partition] |= 1u << strtoul(nodes[location.nodes[i]].name + 1, NULL, 10);
	}
	kv_nodes_free(nodes);

	const struct kv_slice sample = kv_slice_str("sample");
	setup_need(kv_locate(client, sample, &location, &error), &error);
	KV_ASSERT(location.partition == partition_of(sample));
}

struct kv_slice keys_name(const char *prefix, uint32_t number, char text[KEY_TEXT_SIZE])
{
	snprintf(text, KEY_TEXT_SIZE, "%s%u", prefix, number);

	/* A family may have several ranges of keys. */
	bool is_spared = number % key_count < spared_count;
	for (uint32_t draw = 1; is_spared && !keeps_quorum(kv_slice_str(text)); draw++)
		snprintf(text, KEY_TEXT_SIZE, "%s%u.%u", prefix, number, draw);
	return kv_slice_str(text);
}

void keys_list(struct buf *list, struct kv_slice key)
{
	buf_printf(list, " %.*s=%u", (int)key.size, (const char *)key.data, replicas[partition_of(key)]);
}

void keys_list_all(struct buf *list)
{
	for (uint32_t partition = 0; partition < PARTITION_COUNT; partition++)
		buf_printf(list, " partition%u=%u", partition, replicas[partition]);
}
