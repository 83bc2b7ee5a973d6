/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Paged collections. An input is a byte for the type, and as sized bytes a root, the step of a flush, and the pages from number 1 on.
 * Whatever they are, commands, walks, salvages and flushes stay within them, and a flush keeps the number of items.
 */
#include "collection/salvage.h"
#include "collection/walk.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/paged.h"

enum { PAGES_MAX = 64, WORDS_MAX = 8, RUNS_MAX = 8, SMALL_PAGE = 64, NOW_MS = 8 };

static const char *const commands[VALUE_TYPE_COUNT][10][WORDS_MAX] = {
	[VALUE_HASH] = {{"hset", "a", "3", "x", "new", "y"},
			{"hdel", "a", "1", "20"},
			{"hgetall", "a"},
			{"hscan", "a", "99"},
			{"hrandfield", "a", "-5"},
			{"hpexpire", "a", "5", "fields", "2", "12", "36"},
			{"hpersist", "a", "fields", "1", "9"},
			{"hlen", "a"},
			{"hreap", "a"}},
	[VALUE_SET] = {{"sadd", "a", "3", "new"},
		       {"spop", "a", "5"},
		       {"sinterstore", "a", "b", "c"},
		       {"sunion", "a", "b"},
		       {"smove", "a", "b", "7"}},
	[VALUE_ZSET] = {{"zadd", "a", "9", "3", "1", "new"},
			{"zrank", "a", "7"},
			{"zpopmax", "a", "5"},
			{"zremrangebyscore", "a", "2", "9"},
			{"zlexcount", "a", "[1", "(5"},
			{"zrangestore", "a", "b", "0", "-1"}},
	[VALUE_STREAM] = {{"xadd", "a", "minid", "9", "*", "f", "v"},
			  {"xdel", "a", "3", "11"},
			  {"xtrim", "a", "maxlen", "0"},
			  {"xrevrange", "a", "20", "(2"},
			  {"xfollow", "1", "a", "5", "0", "once"}},
	[VALUE_LIST] = {{"lpush", "a", "x", "y"},
			{"lrem", "a", "0", "7"},
			{"ltrim", "a", "3", "-3"},
			{"rpoplpush", "a", "a"},
			{"lset", "a", "5", "x"}},
};

static struct slice get(void *context, const struct coll_ref *ref)
{
	return ref->number < PAGES_MAX ? ((const struct slice *)context)[ref->number] : slice_of(NULL, 0);
}

static void check_step(struct slice step, enum value_type type, struct slice value)
{
	CLEANUP(buf_release) struct buf made = BUF_INIT;
	if (coll_flush_apply(step, type, value, &made))
		KV_ASSERT(load_le32(made.data + 1) == load_le32(value.data + 1));
}

static void check_flush(const struct coll_key *key, struct slice value)
{
	CLEANUP(coll_flush_release)
	struct coll_flush flush = {.type = key->type,
				   .value = value,
				   .pages = key->pages,
				   .page_size = SMALL_PAGE,
				   .budget = 16,
				   .stamp = 1,
				   .tree = 2};
	if (coll_flush_plan(&flush) == COLL_DONE)
		check_step(buf_slice(&flush.step), key->type, value);
}

static void check_command(const char *const *words, struct coll_key key)
{
	CLEANUP(buf_release) struct buf reply = BUF_INIT;
	struct slice argv[WORDS_MAX] = {0};
	struct coll_key keys[] = {key, key, key};
	struct coll_call call = {.argv = argv,
				 .seed = key.type == VALUE_HASH ? NOW_MS : 0,
				 .now_ms = key.type == VALUE_HASH ? NOW_MS : 0,
				 .size_max = 1000,
				 .keys = keys,
				 .out = &reply,
				 .effort = 500,
				 .counts_removals = true};
	for (; words[call.argc]; call.argc++)
		argv[call.argc] = slice_str(words[call.argc]);
	call.command = coll_command_find(argv[0]);
	enum coll_status status = COLL_PAUSED;
	for (int i = 0; i < RUNS_MAX && status == COLL_PAUSED; i++)
		status = coll_run(&call);
	coll_abandon(&call);
	KV_ASSERT((status == COLL_DONE) == (reply.size > 0));
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		if (keys[i].change != COLL_UNCHANGED) {
			KV_ASSERT(status == COLL_DONE && !call.failed);
			check_flush(&key, buf_slice(&keys[i].made));
		}
		buf_release(&keys[i].made);
	}
}

static bool visit(void *context, const struct coll_item *item)
{
	KV_ASSERT(!__builtin_isnan(item->score));
	return ((const struct coll_walk *)context)->position < 1000;
}

struct damaged {
	struct coll_parts parts;
	const struct slice *pages;
};

static void read_any(struct coll_parts *parts, const struct coll_ref *ref, struct buf *out)
{
	if (ref->number < PAGES_MAX)
		buf_append_slice(out, container_of(parts, struct damaged, parts)->pages[ref->number]);
}

static void check_salvage(const struct coll_key *key, const struct slice *pages)
{
	CLEANUP(buf_release) struct buf part = BUF_INIT;
	struct damaged d = {{key->type, key->value, .read = read_any}, pages};
	struct coll_salvage salvage;
	struct coll_root root;
	if (!coll_root_read(key->value, &root) || root.next_page > UINT8_MAX || root.count > UINT16_MAX)
		return; /* it would take that long */
	if (coll_salvage(&d.parts, &salvage) && salvage.kept > 0) {
		bool whole = coll_parts_next(&d.parts, SIZE_MAX, &part);
		KV_ASSERT(whole && load_le32(part.data + 1) == salvage.kept);
	}
	coll_parts_release(&d.parts);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(buf_release) struct buf refs = BUF_INIT;
	struct reader in = reader_of(slice_of(data, size));
	struct slice pages[PAGES_MAX]; /* the step has the place of number 0 */
	const struct coll_pages source = {get, pages};
	struct coll_key key = {
		.exists = true, .type = VALUE_HASH + reader_u8(&in) % VALUE_STREAM, .pages = &source};
	key.value = coll_read_item(&in, VALUE_LIST).member;
	for (int i = 0; i < PAGES_MAX; i++) {
		pages[i] = coll_read_item(&in, VALUE_LIST).member;
		buf_clear(&refs);
		KV_ASSERT(coll_children(pages[i], 1, &refs) || refs.size == 0);
	}
	struct coll_walk walk = {key.type, key.value, &source, visit, &walk, 0};
	if (coll_walk(&walk) == COLL_DONE)
		KV_ASSERT(walk.position == load_le32(key.value.data + 1));
	check_salvage(&key, pages);
	check_step(pages[0], key.type, key.value);
	check_flush(&key, key.value);
	for (int i = 0; commands[key.type][i][0]; i++)
		check_command(commands[key.type][i], key);
	return 0;
}

static void append(struct buf *out, const struct buf *bytes)
{
	coll_append_item(out, VALUE_LIST, &(struct coll_item){.member = buf_slice(bytes)});
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const char *const adds[] = {"hset a", "sadd a", "zadd a", "rpush a", "xadd a *", "hload a"};
	CLEANUP(coll_flush_release) struct coll_flush flush = {0};
	PAGED(p, SMALL_PAGE);
	if (index >= 2 * ARRAY_SIZE(adds))
		return false;
	for (int left = index % 2 ? 36 : 12; left > 0; left--) {
		if (index / 2 == ARRAY_SIZE(adds) - 1)
			paged_run(&p, "%s %d x %d", adds[index / 2], left, left % 5 ? left : 0);
		else
			paged_run(&p, "%s %d %d", adds[index / 2], left, 40 - left);
		if (left > 3)
			paged_settle(&p);
	}
	paged_plan(&p, &flush);
	buf_append_u8(out, (uint8_t)(p.type - VALUE_HASH));
	append(out, &p.value);
	append(out, &flush.step);
	for (uint64_t number = 1; number < p.page_limit; number++)
		append(out, &p.pages[number].bytes);
	return true;
}
