/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/opcode.h"
#include "tests/support/msg_diff_parts.h"
#include "tests/support/msg_gen.h"

const char *msg_node_difference(const struct map_node *a, const struct map_node *b)
{
	SAME(index);
	SAME_UUID(uuid);
	SAME(state);
	SAME_BYTES(name);
	SAME_BYTES(peer_address);
	SAME_BYTES(client_address);
	SAME_BYTES(region);
	SAME_BYTES(zone);
	SAME(weight);
	SAME(features);
	SAME(leave_staged);
	SAME(keep_staged);
	SAME(gone_staged);
	SAME(replaces);
	SAME(weight_staged);
	SAME(tenure);
	SAME(removed_epoch);
	SAME(zone_staged);
	SAME_BYTES(zone_next);
	return NULL;
}

static const char *differ_move(const struct map_move *a, const struct map_move *b)
{
	SAME(partition);
	SAME(old_count);
	SAME(new_count);
	for (uint16_t i = 0; i < a->old_count; i++)
		SAME(old_row[i]);
	for (uint16_t i = 0; i < a->new_count; i++)
		SAME(new_row[i]);
	SAME_UUID(session);
	return NULL;
}

const char *msg_map_difference(const struct map_desc *a, const struct map_desc *b)
{
	SAME_UUID(cluster);
	SAME_BYTES(name);
	SAME(epoch);
	SAME(partitions);
	SAME(replicas);
	SAME(replicas_staged);
	SAME(resizing);
	SAME(node_count);
	for (uint32_t i = 0; i < a->node_count; i++)
		SAME_PART(msg_node_difference(&a->nodes[i], &b->nodes[i]));
	for (size_t i = 0; i < map_cells(a); i++)
		SAME(rows[i]);
	for (uint32_t i = 0; i < a->partitions; i++)
		SAME(config_epochs[i]);
	SAME(move_count);
	for (uint32_t i = 0; i < a->move_count; i++)
		SAME_PART(differ_move(&a->moves[i], &b->moves[i]));
	SAME(voter_count);
	for (uint32_t i = 0; i < a->voter_count; i++)
		SAME(voters[i]);
	SAME(token_count);
	for (uint32_t i = 0; i < a->token_count; i++) {
		SAME(tokens[i].hash);
		SAME(tokens[i].expires_ms);
	}
	SAME(region_count);
	for (uint32_t i = 0; i < a->region_count; i++) {
		SAME_BYTES(regions[i].name);
		SAME(regions[i].replicas);
		SAME(regions[i].replicas_next);
	}
	SAME(paused);
	SAME(feature_level);
	SAME(catalog_version);
	SAME_BYTES(catalog_change);
	SAME(settings.deletes_keep_ms);
	SAME(settings.value_size_max);
	SAME(settings.has_clock_offset);
	SAME(settings.clock_offset_ms);
	SAME(settings.keep_pages);
	return NULL;
}

static const char *differ_vote(const struct msg_vote *a, const struct msg_vote *b)
{
	SAME_VERSION(ballot);
	SAME(epoch);
	DIFFER_UNLESS(!a->map == !b->map, "map");
	if (a->map)
		SAME_PART(msg_map_difference(a->map, b->map));
	SAME(status);
	SAME_VERSION(promised);
	SAME_VERSION(accepted);
	return NULL;
}

static const char *differ_join(const struct msg_join *a, const struct msg_join *b)
{
	SAME_BYTES(token);
	SAME_PART(msg_node_difference(&a->self, &b->self));
	SAME(status);
	SAME_BYTES(message);
	return NULL;
}

static const char *differ_move_message(const struct msg_move *a, const struct msg_move *b)
{
	SAME(partition);
	SAME_UUID(session);
	SAME(fence);
	SAME_VERSION(seal);
	SAME_VERSION(drop);
	SAME(keys);
	SAME(bytes);
	SAME_BYTES(cursor);
	SAME(done);
	SAME_BYTES(page);
	SAME(stage);
	SAME(keys_done);
	SAME(bytes_done);
	SAME(bytes_per_sec);
	SAME(source);
	SAME(retries);
	SAME_BYTES(message);
	SAME(status);
	return NULL;
}

static const char *differ_tree(const struct msg_tree *a, const struct msg_tree *b)
{
	SAME(root_count);
	for (uint32_t i = 0; i < a->root_count; i++) {
		SAME(roots[i].partition);
		SAME(roots[i].config_epoch);
		SAME(roots[i].hash);
	}
	SAME(partition);
	SAME(leaf);
	SAME(more_leaves);
	SAME_BYTES(cursor);
	SAME(done);
	SAME_BYTES(page);
	SAME(status);
	return NULL;
}

static const char *differ_gc(const struct msg_gc *a, const struct msg_gc *b)
{
	SAME(partition);
	SAME(step);
	SAME_VERSION(floor);
	SAME_BYTES(page);
	SAME(status);
	return NULL;
}

static const char *differ_change(const struct msg_change *a, const struct msg_change *b)
{
	SAME(kind);
	SAME(node);
	SAME_BYTES(address);
	SAME_BYTES(client_address);
	SAME(features);
	SAME(weight);
	SAME(at_once);
	SAME(replicas);
	SAME_BYTES(zone);
	SAME_BYTES(region);
	SAME(ttl_ms);
	SAME(epoch);
	SAME(deadline_ms);
	SAME(settings.deletes_keep_ms);
	SAME(settings.value_size_max);
	SAME(settings.has_clock_offset);
	SAME(settings.clock_offset_ms);
	SAME(settings.keep_pages);
	return NULL;
}

static const char *differ_plan(const struct msg_plan *a, const struct msg_plan *b)
{
	SAME(status);
	SAME_BYTES(message);
	SAME(epoch);
	SAME(staged);
	SAME(moves);
	SAME(bytes);
	SAME(duration_ms);
	SAME(duration_busy_ms);
	SAME(survives);
	SAME(node_count);
	for (uint32_t i = 0; i < a->node_count; i++) {
		SAME(nodes[i].index);
		SAME(nodes[i].before);
		SAME(nodes[i].after);
		SAME(nodes[i].moves_in);
		SAME(nodes[i].moves_out);
		SAME(nodes[i].bytes_in);
		SAME(nodes[i].bytes_out);
	}
	return NULL;
}

static const char *differ_move_status(const struct move_status *a, const struct move_status *b)
{
	SAME(partition);
	SAME(old_count);
	SAME(new_count);
	for (uint32_t i = 0; i < a->old_count; i++)
		SAME(old_row[i]);
	for (uint32_t i = 0; i < a->new_count; i++)
		SAME(new_row[i]);
	SAME(node);
	SAME(stage);
	SAME(keys);
	SAME(bytes);
	SAME(keys_done);
	SAME(bytes_done);
	SAME(bytes_per_sec);
	SAME(source);
	SAME(retries);
	SAME(age_ms);
	SAME_BYTES(message);
	return NULL;
}

static const char *differ_move_list(const struct msg_move_list *a, const struct msg_move_list *b)
{
	SAME(epoch);
	SAME(waiting);
	SAME(paused);
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++)
		SAME_PART(differ_move_status(&a->moves[i], &b->moves[i]));
	return NULL;
}

static const char *differ_repair(const struct msg_repair *a, const struct msg_repair *b)
{
	SAME(shard);
	SAME(run);
	SAME(scrub);
	SAME(bucket);
	DIFFER_UNLESS(slice_equal(a->rebuilt, b->rebuilt), "rebuilt");
	SAME(status);
	SAME(shards);
	SAME(partitions);
	SAME(oldest_ms);
	SAME(building);
	SAME(exchanges);
	SAME(differing);
	SAME(repaired);
	SAME(scrubbed);
	SAME(corrupt);
	SAME(tombstones);
	SAME(purge_age_ms);
	SAME(purge_blocked);
	SAME(purge_blocked_by);
	SAME(pair_count);
	for (uint32_t i = 0; i < a->pair_count; i++) {
		SAME(pairs[i].partition);
		SAME(pairs[i].peer);
		SAME(pairs[i].equal_age_ms);
	}
	return NULL;
}

static const char *differ_explained_record(const struct record *a, const struct record *b)
{
	SAME_VERSION(ver);
	SAME_VERSION(org);
	SAME(weak);
	SAME(tombstone);
	SAME(strong);
	SAME(value_hash);
	SAME(value_size);
	SAME(expires_ms);
	SAME(fence);
	SAME(rid.client);
	SAME(rid.seq);
	return NULL;
}

static const char *differ_explanation(const struct msg_explanation *a, const struct msg_explanation *b)
{
	SAME(status);
	SAME_BYTES(message);
	SAME(partition);
	SAME(leaf);
	SAME(config_epoch);
	SAME(member);
	SAME(serves);
	SAME(stage);
	SAME(disk);
	SAME(stored_size);
	SAME(in_memory);
	SAME(writing);
	SAME_PART(differ_explained_record(&a->record, &b->record));
	SAME(lineage);
	SAME(memories);
	SAME_VERSION(promised);
	SAME_VERSION(promise);
	SAME_VERSION(memory);
	SAME_VERSION(seal);
	SAME_VERSION(drop);
	SAME(tree);
	SAME(more_hints);
	SAME(is_stuck);
	SAME(hint_count);
	SAME(pair_count);
	for (uint32_t i = 0; i < a->hint_count; i++) {
		SAME(hints[i].target);
		SAME(hints[i].key);
		SAME(hints[i].partition);
		SAME_VERSION(hints[i].ver);
		SAME(hints[i].created);
	}
	for (uint32_t i = 0; i < a->pair_count; i++) {
		SAME(pairs[i].partition);
		SAME(pairs[i].peer);
		SAME(pairs[i].equal_age_ms);
	}
	return NULL;
}

static const char *differ_config(const struct msg_config *a, const struct msg_config *b)
{
	SAME(status);
	SAME_BYTES(file);
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++) {
		SAME_BYTES(entries[i].name);
		SAME_BYTES(entries[i].value);
		SAME_BYTES(entries[i].fallback);
		SAME(entries[i].scope);
		SAME(entries[i].source);
		SAME_BYTES(entries[i].waits);
		SAME(entries[i].needs_restart);
	}
	return NULL;
}

static const char *differ_hot_keys(const struct msg_hot_keys *a, const struct msg_hot_keys *b)
{
	SAME(status);
	SAME(window_ms);
	SAME(total);
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++) {
		SAME(keys[i].bucket);
		SAME_BYTES(keys[i].key);
		SAME(keys[i].reads);
		SAME(keys[i].writes);
		SAME(keys[i].error);
	}
	return NULL;
}

static const char *differ_backups(const struct msg_backups *a, const struct msg_backups *b)
{
	SAME(status);
	SAME_BYTES(message);
	SAME(work);
	SAME_BYTES(name);
	SAME(working);
	SAME(size);
	SAME(size_done);
	SAME(work_status);
	SAME_BYTES(work_message);
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++) {
		SAME_BYTES(entries[i].name);
		SAME(entries[i].status);
		SAME(entries[i].began_ms);
		SAME(entries[i].size);
		SAME(entries[i].map_epoch);
		SAME(entries[i].files);
	}
	return NULL;
}

static const char *differ_catalog_item(const struct catalog_change *a, const struct catalog_change *b)
{
	SAME(kind);
	SAME_BYTES(name);
	SAME(number);
	SAME(fields);
	SAME(policy.level);
	SAME(policy.staleness_ms);
	SAME(policy.acks);
	SAME(policy.replies);
	SAME(policy.ttl_ms);
	SAME(policy.quota_bytes);
	SAME(policy.retention_ms);
	SAME(policy.retention_bytes);
	SAME(policy.rate);
	SAME(policy.strong_writes);
	SAME(policy.no_index);
	SAME(policy.available);
	SAME_BYTES(hash);
	SAME(rate);
	SAME_BYTES(role);
	SAME(access);
	SAME(all_buckets);
	SAME_BYTES(bucket);
	SAME_BYTES(prefix);
	SAME(has_password);
	SAME(unconfirmed);
	return NULL;
}

static const char *differ_catalog_list(const struct msg_catalog_list *a, const struct msg_catalog_list *b)
{
	SAME(section);
	SAME_BYTES(name);
	SAME_BYTES(after);
	SAME(latest);
	SAME(deadline_ms);
	SAME(status);
	SAME_BYTES(message);
	SAME(version);
	SAME(auth_enabled);
	SAME(more);
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++)
		SAME_PART(differ_catalog_item(&a->items[i], &b->items[i]));
	return NULL;
}

const char *msg_change_difference(const struct msg *a, const struct msg *b)
{
	switch (opcode_body(a->opcode, a->reply)) {
	case BODY_VOTE:
		return differ_vote(&a->vote, &b->vote);
	case BODY_JOIN:
		return differ_join(&a->join, &b->join);
	case BODY_MOVE:
		return differ_move_message(&a->move, &b->move);
	case BODY_TREE:
		return differ_tree(&a->tree, &b->tree);
	case BODY_GC:
		return differ_gc(&a->gc, &b->gc);
	case BODY_CATALOG_CHANGE:
		SAME_BYTES(catalog_change.password);
		SAME(catalog_change.deadline_ms);
		SAME(catalog_change.standby_token);
		return differ_catalog_item(&a->catalog_change.change, &b->catalog_change.change);
	case BODY_CATALOG_LIST:
		return differ_catalog_list(&a->catalog_list, &b->catalog_list);
	case BODY_CATALOG_SYNC:
		SAME(catalog_sync.version);
		SAME(catalog_sync.core);
		SAME(catalog_sync.bound);
		SAME(catalog_sync.written);
		SAME_BYTES(catalog_sync.image);
		return NULL;
	case BODY_PROBE:
		DIFFER_UNLESS(a->probe.target == b->probe.target, "target");
		DIFFER_UNLESS(a->probe.reached == b->probe.reached, "reached");
		return NULL;
	case BODY_CHANGE:
		return differ_change(&a->change, &b->change);
	case BODY_PLAN:
		return differ_plan(&a->plan, &b->plan);
	case BODY_MOVE_LIST:
		return differ_move_list(&a->move_list, &b->move_list);
	case BODY_REPAIR:
		return differ_repair(&a->repair, &b->repair);
	case BODY_EXPLAIN:
		DIFFER_UNLESS(a->explain.bucket == b->explain.bucket, "bucket");
		DIFFER_UNLESS(slice_equal(a->explain.key, b->explain.key), "key");
		return NULL;
	case BODY_EXPLANATION:
		return differ_explanation(&a->explanation, &b->explanation);
	case BODY_CONFIG:
		return differ_config(&a->config, &b->config);
	case BODY_CONFIG_SET:
		DIFFER_UNLESS(slice_equal(a->config_set.name, b->config_set.name), "name");
		DIFFER_UNLESS(slice_equal(a->config_set.value, b->config_set.value), "value");
		return NULL;
	case BODY_HOT_KEYS:
		return differ_hot_keys(&a->hot_keys, &b->hot_keys);
	case BODY_BACKUP:
		DIFFER_UNLESS(a->backup.work == b->backup.work, "work");
		DIFFER_UNLESS(slice_equal(a->backup.name, b->backup.name), "name");
		DIFFER_UNLESS(a->backup.began_ms == b->backup.began_ms, "began_ms");
		return NULL;
	case BODY_BACKUPS:
		return differ_backups(&a->backups, &b->backups);
	default:
		return "a body without a comparison";
	}
}
