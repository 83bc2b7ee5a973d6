/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A user of the calls of release 0.1.0, compiled against the headers of a release.
 *
 * usage: caller ENDPOINTS      of an empty cluster of three nodes
 */
#include <semaphore.h>

#include <kv/admin.h>
#include <kv/client.h>

#include "tests/compat/caller.h"

/** Padding is not initialized in C. Fills that behind the last member of 0.1.0, which ends at USED, with garbage. Later members stay. */
static void spoil_padding(void *options, size_t used, size_t alignment)
{
	memset((char *)options + used, 0xA5, (alignment - used % alignment) % alignment);
}

static struct kv_options *options_at(enum kv_level level)
{
	struct kv_options *options = GUARDED(struct kv_options);
	*options = (struct kv_options)KV_OPTIONS_INIT;
	spoil_padding(options, offsetof(struct kv_options, no_sync) + sizeof(bool), _Alignof(struct kv_options));
	options->level = level;
	return options;
}

static void single_keys(void)
{
	struct kv_options *strong = options_at(KV_LEVEL_STRONG);
	strong->receipt = true;
	CHECK(kv_get(client, strong, S("k"), item, err) == KV_NOT_FOUND);
	kv_item_release(item);
	CHECK(kv_put(client, strong, S("k"), S("one"), item, err) == KV_OK);
	CHECK(item->receipt && item->receipt->acks >= 2 && item->receipt->achieved == KV_LEVEL_STRONG);
	struct kv_version first = item->version;
	kv_item_release(item);
	CHECK(kv_cas(client, strong, S("k"), &first, S("two"), NULL, err) == KV_OK);
	CHECK(kv_cas(client, strong, S("k"), &first, S("three"), NULL, err) == KV_CONDITION_FAILED &&
	      !err->in_doubt);
	uint64_t size;
	CHECK(kv_append(client, strong, S("k"), S("!"), &size, NULL, err) == KV_OK && size == 4);
	CHECK(kv_get(client, strong, S("k"), item, err) == KV_OK && is(item->value, "two!"));
	kv_item_release(item);
	CHECK(kv_del(client, strong, S("k"), NULL, err) == KV_OK);
	CHECK(kv_get(client, options_at(KV_LEVEL_STRONG), S("k"), item, err) == KV_NOT_FOUND);
}

static void a_write_repeated_under_its_id(void)
{
	struct kv_options *options = options_at(KV_LEVEL_STRONG);
	struct kv_write_id *id = GUARDED(struct kv_write_id);
	CHECK(kv_write_id_new(client, 0, id, err) == KV_OK);
	options->write = id;
	for (int64_t sum; id->attempt < 2; id->attempt++)
		CHECK(kv_add(client, options, S("counter"), 5, &sum, NULL, err) == KV_OK && sum == 5);
	enum kv_write_outcome outcome;
	CHECK(kv_outcome(client, NULL, S("counter"), id, &outcome, NULL, err) == KV_OK);
	CHECK(outcome == KV_WRITE_COMMITTED);
}

static void a_session(void)
{
	struct kv_options *options = options_at(KV_LEVEL_SESSION);
	struct kv_session *writer = kv_session_new(), *reader = kv_session_new();
	options->session = writer;
	CHECK(kv_put(client, options, S("mine"), S("seen"), NULL, err) == KV_OK);
	uint8_t *token = guarded(KV_SESSION_TOKEN_SIZE_MAX);
	CHECK(kv_session_import(reader, kv_slice_of(token, kv_session_export(writer, token)), err) == KV_OK);
	options->session = reader;
	CHECK(kv_get(client, options, S("mine"), item, err) == KV_OK && is(item->value, "seen"));
	kv_item_release(item);
	kv_session_free(writer);
	kv_session_free(reader);
}

static void a_batch_and_a_scan(void)
{
	const struct kv_pair pairs[] = {{S("batch/a"), S("value")}, {S("batch/b"), S("value")}};
	const struct kv_slice keys[] = {S("batch/none"), S("batch/b")};
	struct kv_outcome *outcomes = guarded(2 * sizeof *outcomes);
	struct kv_options *all = options_at(KV_LEVEL_EVENTUAL);
	all->acks = KV_ACKS_ALL;
	CHECK(kv_mput(client, all, pairs, 2, outcomes, err) == KV_OK);
	kv_outcomes_release(outcomes, 2);
	CHECK(kv_mget(client, NULL, keys, 2, outcomes, err) == KV_OK);
	CHECK(outcomes[0].error.status == KV_NOT_FOUND && is(outcomes[1].item.value, "value"));
	kv_outcomes_release(outcomes, 2);

	struct kv_scan_options *options = GUARDED(struct kv_scan_options);
	struct kv_entry *entry = GUARDED(struct kv_entry);
	struct kv_scan *scan;
	*options = (struct kv_scan_options)KV_SCAN_OPTIONS_INIT;
#if !__has_include(<kv/catalog.h>) /* from 0.2.0 on, the struct ends without padding */
	spoil_padding(options, offsetof(struct kv_scan_options, raw) + sizeof(bool),
		      _Alignof(struct kv_scan_options));
#endif
	options->prefix = S("batch/");
	CHECK(kv_scan_open(client, options, &scan, err) == KV_OK);
	for (int i = 0; i < 2; i++)
		CHECK(kv_scan_next(scan, entry, err) == KV_OK && is(entry->value, "value") && !entry->tombstone);
	CHECK(kv_scan_next(scan, entry, err) == KV_NOT_FOUND);
	kv_scan_close(scan);
}

static void on_read(struct kv_client *from, const struct kv_error *error, const struct kv_item *got, void *done)
{
	CHECK(from == client && error->status == KV_OK && is(got->value, "5"));
	sem_post(done);
}

static void a_callback(void)
{
	static sem_t done;
	sem_init(&done, 0, 0);
	CHECK(kv_get_async(client, options_at(KV_LEVEL_STRONG), S("counter"), on_read, &done, err) == KV_OK);
	CHECK(sem_wait(&done) == 0);
}

static void the_cluster(void)
{
	struct kv_cluster_info *info = GUARDED(struct kv_cluster_info);
	CHECK(kv_cluster_info(client, info, err) == KV_OK && info->node_count == 3 && info->replicas == 3);
	struct kv_location *location = GUARDED(struct kv_location);
	CHECK(kv_locate(client, S("k"), location, err) == KV_OK && location->node_count == 3);
	struct kv_node *nodes;
	size_t count;
	CHECK(kv_nodes(client, &nodes, &count, err) == KV_OK && count == 3);
	CHECK(nodes[2].index == 2 && nodes[2].state == KV_NODE_NORMAL);
	struct kv_node_status *status;
	CHECK(kv_status_get(client, nodes[2].name, 0, &status, err) == KV_OK);
	CHECK(strcmp(status->node, nodes[2].uuid) == 0 && status->peer_count == 3 && status->peers[2].node == 2);
	kv_node_status_free(status);
	struct kv_explanation *explanation = GUARDED(struct kv_explanation);
	CHECK(kv_explain(client, nodes[2].name, 0, S("batch/a"), 0, explanation, err) == KV_OK);
	CHECK(explanation->value_hash == kv_hash(S("value")));
	kv_nodes_free(nodes);
}

int main(int argc, char **argv)
{
	open_client(argc, argv);
	single_keys();
	a_write_repeated_under_its_id();
	a_session();
	a_batch_and_a_scan();
	a_callback();
	the_cluster();
	kv_close(client, 0);
	puts("all calls worked");
	return 0;
}
