/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The C library's side of large_collections.py. It sets "types" alone, as programs written for 0.3.0 do.
 *
 * usage: collection_driver BUCKET commands     checks kv_command
 *        collection_driver BUCKET guards KEY OTHER   checks that the pages of KEY cannot be reached through OTHER
 *        collection_driver BUCKET read KEY     prints the status and the number of members for each way to read KEY
 *        collection_driver BUCKET archive KEY  the same for a base, and for the changes after an SADD
 */
#include <kv/archive.h>
#include <kv/catalog.h>
#include <pthread.h>
#include <semaphore.h>

#include "base/bytes.h"
#include "collection/page.h"
#include "collection/page_key.h"

enum { PATIENCE_MS = 60000, WORDS_MAX = 8 };

static struct kv_client *client;
static struct kv_options options = KV_OPTIONS_INIT;
static struct kv_error err;
static struct kv_item item;

#define CHECK(condition) check(condition, __LINE__)

static void check(bool holds, int line)
{
	if (holds)
		return;
	fprintf(stderr, "line %d: %s: %s\n", line, kv_status_name(err.status), err.message);
	exit(1);
}

static struct kv_item *fresh_item(void)
{
	kv_item_release(&item);
	return &item;
}

static size_t split(const char *text, struct kv_slice words[WORDS_MAX])
{
	size_t count = 0;
	for (; *text; text += *text == ' ') {
		words[count] = kv_slice_of(text, strcspn(text, " "));
		text += words[count++].size;
	}
	return count;
}

static enum kv_status run(const char *text)
{
	struct kv_slice words[WORDS_MAX];
	return kv_command(client, &options, words, split(text, words), fresh_item(), &err);
}

static bool replied(const char *reply)
{
	return slice_equal(slice_of(item.value.data, item.value.size), slice_str(reply));
}

static void on_reply(struct kv_client *from, const struct kv_error *result, const struct kv_item *reply, void *arg)
{
	err = *result;
	*fresh_item() = kv_item_ref(reply);
	sem_post(arg);
}

static enum kv_status run_async(const char *text)
{
	static sem_t done;
	struct kv_slice words[WORDS_MAX];
	sem_init(&done, 0, 0);
	CHECK(kv_command_async(client, &options, words, split(text, words), on_reply, &done, NULL) == KV_OK);
	sem_wait(&done);
	return err.status;
}

static void run_twice(const char *text, const char *reply)
{
	static struct kv_write_id id;
	CHECK(kv_write_id_new(client, PATIENCE_MS, &id, &err) == KV_OK);
	options.write = &id;
	for (int i = 0; i < 2; i++)
		CHECK(run(text) == KV_OK && replied(reply));
	options.write = NULL;
}

/** Waits for something else first, so that the other thread is usually waiting by then. */
static void *push_later(void *arg)
{
	struct kv_slice words[WORDS_MAX];
	CHECK(kv_command(client, &options, words, split("BLPOP c:none 0.2", words), NULL, NULL) == KV_OK);
	CHECK(kv_command(client, &options, words, split("RPUSH c:jobs j", words), NULL, NULL) == KV_OK);
	return NULL;
}

static void check_commands(void)
{
	pthread_t pusher;
	CHECK(pthread_create(&pusher, NULL, push_later, NULL) == 0);
	CHECK(run("BLPOP c:none c:jobs 0") == KV_OK && replied("*2\r\n$6\r\nc:jobs\r\n$1\r\nj\r\n"));
	pthread_join(pusher, NULL);
	run_twice("RPUSH c:from a b c d", ":4\r\n");
	run_twice("LMOVE c:from c:to LEFT RIGHT", "$1\r\na\r\n");
	run_twice("LMPOP 2 c:none c:from LEFT", "*2\r\n$6\r\nc:from\r\n*1\r\n$1\r\nb\r\n");
	struct kv_reply element;
	for (size_t size = 0; size <= item.value.size; size++) {
		size_t position = 0, count = 0;
		while (kv_reply_next(kv_slice_of(item.value.data, size), &position, &element))
			count++;
		CHECK(position <= size && (count == 4) == (size == item.value.size));
	}
	CHECK(run_async("LLEN c:from") == KV_OK && replied(":2\r\n"));
	CHECK(run_async("RPOPLPUSH c:from c:to") == KV_OK && replied("$1\r\nd\r\n"));
	CHECK(run_async("LPOP c:none") == KV_OK && replied("$-1\r\n"));
	CHECK(run_async("SADD c:to x") == KV_WRONG_TYPE);
	CHECK(run("") == KV_INVALID && run("GET c:to") == KV_INVALID);
	options.if_absent = true;
	CHECK(run("RPUSH c:to x") == KV_CONDITION_FAILED);
}

static size_t page_size(struct kv_slice key, const struct coll_ref *ref)
{
	struct kv_member page = {0};
	const struct kv_page_ref wanted = {ref->tree, ref->number, ref->stamp};
	CHECK(kv_archive_pages(client, &options, key, &wanted, 1, fresh_item(), &err) == KV_OK);
	CHECK(kv_collection_next(KV_TYPE_LIST, item.value, &(size_t){0}, &page));
	return page.name.size;
}

static void check_guards(struct kv_slice key, struct kv_slice other)
{
	CLEANUP(buf_release) struct buf children = BUF_INIT;
	struct coll_root root = {0};
	struct coll_ref ref;
	uint8_t bytes[PAGE_KEY_SIZE];
	do { /* until no flush comes between */
		CHECK(kv_archive_pages(client, &options, key, NULL, 0, fresh_item(), &err) == KV_OK);
		struct slice value = slice_of(item.value.data, item.value.size);
		buf_clear(&children);
		CHECK(coll_root_read(value, &root) && coll_children(value, root.tree, &children) &&
		      children.size > 0);
		memcpy(&ref, children.data, sizeof ref);
		CHECK(kv_put_typed(client, &options, other, kv_item_type(&item), item.value, NULL, &err) ==
		      KV_REFUSED);
		struct kv_txn *txn = kv_txn_new();
		kv_txn_put_typed(txn, options.bucket, key, kv_item_type(&item), item.value, 0);
		CHECK(kv_txn_commit(client, &options, txn, NULL, &err) == KV_REFUSED);
		kv_txn_free(txn);
	} while (page_size(key, &ref) == 0);
	CHECK(page_size(other, &ref) == 0);
	struct kv_slice name = kv_slice_of(page_key_make(ref.tree, ref.number, bytes).data, sizeof bytes);
	CHECK(kv_get(client, &options, name, NULL, &err) == KV_REFUSED);
	CHECK(kv_del(client, &options, name, NULL, &err) == KV_REFUSED);
}

static void show(const char *way, enum kv_type type, struct kv_slice value)
{
	struct kv_member member;
	size_t count = 0;
	for (size_t position = 0; kv_collection_next(type, value, &position, &member);)
		count++;
	printf("%s %s %zu\n", way, kv_status_name(err.status), count);
}

static void read_in_every_way(struct kv_slice key)
{
	(void)kv_get(client, &options, key, fresh_item(), &err);
	show("get", kv_item_type(&item), item.value);
	(void)kv_get_newer(client, &options, key, (struct kv_version){0}, PATIENCE_MS, fresh_item(), &err);
	show("wait", kv_item_type(&item), item.value);
	for (int ordered = 0; ordered < 2; ordered++) {
		struct kv_scan_options o = KV_SCAN_OPTIONS_INIT;
		struct kv_scan *scan = NULL;
		struct kv_entry entry = {0};
		o.bucket = options.bucket;
		o.prefix = key;
		o.order = ordered ? KV_SCAN_ASCENDING : KV_SCAN_BY_PARTITION;
		CHECK(kv_scan_open(client, &o, &scan, &err) == KV_OK);
		(void)kv_scan_next(scan, &entry, &err);
		show(ordered ? "range" : "scan", kv_scan_type(scan), entry.value);
		kv_scan_close(scan);
	}
	const struct kv_watch_options o = {
		.size = sizeof o, .bucket = options.bucket, .prefix = key, .initial = true};
	struct kv_watch *watch = NULL;
	struct kv_event event = {0};
	if (kv_watch_open(client, &o, &watch, &err) == KV_OK)
		(void)kv_watch_next(watch, PATIENCE_MS, &event, &err);
	show("watch", watch ? kv_watch_type(watch) : KV_TYPE_STRING, event.value);
	kv_watch_close(watch);
	for (int writes = 0; writes < 2; writes++) {
		struct kv_txn *txn = kv_txn_new();
		struct kv_txn_result result = {0};
		kv_txn_get(txn, options.bucket, key);
		if (writes)
			kv_txn_del(txn, options.bucket, kv_slice_str("c:none"));
		(void)kv_txn_commit(client, &options, txn, fresh_item(), &err);
		kv_txn_result(&item, 0, &result);
		show(writes ? "txn" : "snapshot", kv_txn_result_type(&item, 0), result.value);
		kv_txn_free(txn);
	}
}

static void show_change(const struct kv_change *change, const char *way)
{
	CHECK(!page_key_is(slice_of(change->key.data, change->key.size)));
	if (change->kind == KV_CHANGE_PUT)
		show(way, change->type, change->value);
}

static void read_as_archiver(const char *key)
{
	static const char member[20000]; /* makes a flush due */
	const struct kv_slice words[] = {kv_slice_str("SADD"), kv_slice_str(key),
					 kv_slice_of(member, sizeof member)};
	struct kv_changes *changes = NULL;
	struct kv_base *base = NULL;
	const struct kv_change *change;
	CHECK(kv_changes_open(client, kv_slice_of(NULL, 0), &changes, &err) == KV_OK);
	CHECK(kv_changes_next(changes, PATIENCE_MS, &change, &err) == KV_OK && change->kind == KV_CHANGE_RESYNC);
	CHECK(kv_base_open(client, &base, &err) == KV_OK);
	while (kv_base_next(base, &change, &err) == KV_OK)
		show_change(change, "base");
	printf("base %s\n", kv_status_name(err.status));
	CHECK(kv_command(client, &options, words, ARRAY_SIZE(words), NULL, &err) == KV_OK);
	kv_changes_mark(changes);
	while (kv_changes_next(changes, PATIENCE_MS, &change, &err) == KV_OK && change->kind != KV_CHANGE_MARK)
		show_change(change, "changes");
	printf("changes %s\n", kv_status_name(err.status));
	kv_base_close(base);
	kv_changes_close(changes);
}

int main(int argc, char **argv)
{
	const char *const settings[][2] = {{"endpoints", getenv("KVCTL_ENDPOINTS")},
					   {"timeout_ms", "60000"},
					   {"level", "strong"},
					   {"types", argc > 3 ? "true" : "false"}};
	struct kv_config *config = kv_config_new();
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
		CHECK(kv_config_set(config, settings[i][0], settings[i][1], &err) == KV_OK);
	CHECK(argc >= 3 && kv_open(config, &client, &err) == KV_OK);
	kv_config_free(config);
	CHECK(kv_bucket_find(client, argv[1], PATIENCE_MS, &options.bucket, &err) == KV_OK);
	if (argc == 3)
		check_commands();
	else if (strcmp(argv[2], "archive") == 0)
		read_as_archiver(argv[3]);
	else if (argc == 4)
		read_in_every_way(kv_slice_str(argv[3]));
	else
		check_guards(kv_slice_str(argv[3]), kv_slice_str(argv[4]));
	kv_item_release(&item);
	kv_close(client, 0);
	return 0;
}
