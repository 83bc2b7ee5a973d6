/* SPDX-License-Identifier: Apache-2.0 */
/* Redis: pipelined RESP. A put with --wait is SET and WAIT, sent together, and good if WAIT counts enough replicas. */
#include <stdio.h>

#include "base/sample_value.h"
#include "bench/compare/load.h"

struct redis {
	struct buf line; /* the beginning of a line that has not arrived in full */
	uint64_t skip;   /* bytes of a value, and its line end, still to come */
	bool second;     /* the next answer is WAIT's */
	bool set_good;
	long long items;  /* of an array, still to come */
	const char *next; /* the semicolon before the next command; NULL: the first */
	struct rng rng;
};

static void redis_open(struct load_conn *conn)
{
	struct redis *redis = conn->state = xcalloc(1, sizeof *redis);
	rng_init(&redis->rng, rng_entropy());
}

static void redis_close(struct load_conn *conn)
{
	struct redis *redis = conn->state;
	buf_release(&redis->line);
	free(redis);
}

static bool waits(const struct load_lane *lane)
{
	const struct load_options *options = lane->conn->options;
	return lane->kind == LOAD_PUT && options->wait > 0 && !options->preload;
}

static void append_mset(struct load_conn *conn, const struct load_lane *lane)
{
	char key[LOAD_KEY_SIZE_MAX + 1];
	const struct load_options *options = conn->options;
	buf_printf(&conn->out, "*%u\r\n$4\r\nMSET\r\n", 1 + 2 * lane->count);
	for (uint32_t i = 0; i < lane->count; i++) {
		size_t size = load_key(options, (lane->number + i) % options->keys, key);
		buf_printf(&conn->out, "$%zu\r\n%s\r\n$%u\r\n", size, key, options->value_size);
		buf_append(&conn->out, load_value(options), options->value_size);
		buf_append_str(&conn->out, "\r\n");
	}
}

static void append_mget(struct load_conn *conn, const struct load_lane *lane)
{
	char key[LOAD_KEY_SIZE_MAX + 1];
	buf_printf(&conn->out, "*%u\r\n$4\r\nMGET\r\n", 1 + lane->count);
	for (uint32_t i = 0; i < lane->count; i++) {
		size_t size = load_key(conn->options, (lane->number + i) % conn->options->keys, key);
		buf_printf(&conn->out, "$%zu\r\n%s\r\n", size, key);
	}
}

enum { FIELD_SIZE = 84 }; /* with a key, an item of 100 bytes */

static bool cut_ending(struct slice *word, const char *ending)
{
	size_t size = strlen(ending);
	bool has = word->size >= size && memcmp(word->data + word->size - size, ending, size) == 0;
	word->size -= has ? size : 0;
	return has;
}

/**
 * A word may be {value}, or {field}, a value of FIELD_SIZE bytes. It may end with {key} or with {random}, which is ten
 * digits. Commands between semicolons take turns.
 */
static void append_command(struct load_conn *conn, struct slice key)
{
	const struct load_options *options = conn->options;
	struct redis *redis = conn->state;
	const char *command = redis->next ? redis->next + 1 : options->command;
	redis->next = strchr(command, ';');
	size_t count = 1;
	for (const char *at = command; *at && at != redis->next; at++)
		count += *at == ' ';
	buf_printf(&conn->out, "*%zu\r\n", count);
	for (const char *at = command; count > 0; count--) {
		char digits[24];
		uint8_t field[FIELD_SIZE];
		struct slice word = slice_of(at, strcspn(at, " ;")), rest = slice_str("");
		at += word.size + 1;
		if (slice_equal(word, slice_str("{value}"))) {
			word = slice_of(load_value(options), options->value_size);
		} else if (slice_equal(word, slice_str("{field}"))) {
			sample_value(&redis->rng, FIELD_SIZE, field);
			word = slice_of(field, FIELD_SIZE);
		} else if (cut_ending(&word, "{key}")) {
			rest = key;
		} else if (cut_ending(&word, "{random}")) {
			snprintf(digits, sizeof digits, "%010llu",
				 (unsigned long long)rng_below(&redis->rng, UINT64_C(10000000000)));
			rest = slice_str(digits);
		}
		buf_printf(&conn->out, "$%zu\r\n", word.size + rest.size);
		buf_append_slice(&conn->out, word);
		buf_append_slice(&conn->out, rest);
		buf_append_str(&conn->out, "\r\n");
	}
}

static void redis_request(struct load_conn *conn, struct load_lane *lane, enum load_kind kind)
{
	char key[LOAD_KEY_SIZE_MAX + 1];
	const struct load_options *options = conn->options;
	size_t size = load_key(options, lane->number, key);
	if (kind == LOAD_GET && options->txn > 0) {
		append_mget(conn, lane);
		return;
	}
	if (kind == LOAD_GET) {
		buf_printf(&conn->out, "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", size, key);
		return;
	}
	if (options->command) {
		append_command(conn, slice_of(key, size));
		return;
	}
	if (options->txn > 0 && !options->preload) {
		append_mset(conn, lane);
		return;
	}
	buf_printf(&conn->out, "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$%u\r\n", size, key, options->value_size);
	buf_append(&conn->out, load_value(options), options->value_size);
	buf_append_str(&conn->out, "\r\n");
	if (waits(lane) && options->wait_aof)
		buf_printf(&conn->out, "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n%u\r\n$4\r\n5000\r\n",
			   options->wait);
	else if (waits(lane))
		buf_printf(&conn->out, "*3\r\n$4\r\nWAIT\r\n$1\r\n%u\r\n$4\r\n5000\r\n", options->wait);
}

/** One answer: a line, and for a value what follows it. */
static bool take_line(struct load_conn *conn, const char *line)
{
	struct redis *redis = conn->state;
	if (line[0] == '*') {
		redis->items = atoll(line + 1);
		if (redis->items <= 0)
			load_answer_oldest(conn, redis->items == 0);
		return true;
	}
	if (line[0] == '$') {
		long long size = atoll(line + 1);
		redis->skip = size < 0 ? 0 : (uint64_t)size + 2;
		if (redis->items <= 0 || --redis->items == 0)
			load_answer_oldest(conn, conn->options->command
							 ? size >= 0
							 : size == (long long)conn->options->value_size);
		return true;
	}
	if (line[0] != '+' && line[0] != ':' && line[0] != '-')
		return false;
	if (conn->first && waits(conn->first) && !redis->second) {
		redis->second = true;
		redis->set_good = line[0] == '+';
		return true;
	}
	if (redis->second && redis->items > 0 && --redis->items > 0) { /* WAITAOF counts the primary first */
		redis->set_good &= line[0] == ':' && line[1] == '1';
		return true;
	}
	bool good = line[0] == '+' || (line[0] == ':' && conn->options->command);
	if (redis->second)
		good = redis->set_good && line[0] == ':' && atoll(line + 1) >= (long long)conn->options->wait;
	redis->second = false;
	load_answer_oldest(conn, good);
	return true;
}

static bool redis_input(struct load_conn *conn, const uint8_t *data, size_t size)
{
	struct redis *redis = conn->state;
	while (size > 0) {
		size_t taken = (size_t)MIN(redis->skip, (uint64_t)size);
		redis->skip -= taken;
		data += taken;
		size -= taken;
		const uint8_t *end = memchr(data, '\n', size);
		taken = end ? (size_t)(end - data) + 1 : size;
		buf_append(&redis->line, data, taken);
		data += taken;
		size -= taken;
		if (!end)
			continue;
		bool good = take_line(conn, buf_cstr(&redis->line));
		buf_clear(&redis->line);
		if (!good)
			return false;
	}
	return true;
}

const struct load_driver load_redis = {.name = "redis",
				       .batch = 1,
				       .open = redis_open,
				       .close = redis_close,
				       .request = redis_request,
				       .input = redis_input};
