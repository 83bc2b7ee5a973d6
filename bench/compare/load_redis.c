/* SPDX-License-Identifier: Apache-2.0 */
/* Redis: pipelined RESP. A put with --wait-aof is SET and WAITAOF, sent together, and good if both fsyncs happened. */
#include <stdio.h>

#include "base/sample_value.h"
#include "bench/compare/load.h"

struct redis {
	struct buf line; /* the beginning of a line that has not arrived in full */
	uint64_t skip;   /* bytes of a value, and its line end, still to come */
	bool second;     /* the next answer is WAITAOF's */
	bool set_good;
	long long items; /* of its array, still to come */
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
	return lane->kind == LOAD_PUT && options->wait_aof && !options->preload;
}

enum { FIELD_SIZE = 84 }; /* with a key, an item of 100 bytes */

/** In the words of --command, {key} is the key and {field} a value of FIELD_SIZE bytes. */
static void append_command(struct load_conn *conn, struct slice key)
{
	struct redis *redis = conn->state;
	const char *command = conn->options->command;

	size_t count = 1;
	for (const char *at = command; *at; at++)
		count += *at == ' ';
	buf_printf(&conn->out, "*%zu\r\n", count);

	for (const char *at = command; count > 0; count--) {
		uint8_t field[FIELD_SIZE];
		struct slice word = slice_of(at, strcspn(at, " "));
		at += word.size + 1;

		if (slice_equal(word, slice_str("{key}"))) {
			word = key;
		} else if (slice_equal(word, slice_str("{field}"))) {
			sample_value(&redis->rng, FIELD_SIZE, field);
			word = slice_of(field, FIELD_SIZE);
		}

		buf_printf(&conn->out, "$%zu\r\n", word.size);
		buf_append_slice(&conn->out, word);
		buf_append_str(&conn->out, "\r\n");
	}
}

static void redis_request(struct load_conn *conn, struct load_lane *lane, enum load_kind kind)
{
	char key[LOAD_KEY_SIZE_MAX + 1];
	const struct load_options *options = conn->options;
	size_t size = load_key(options, lane->number, key);
	if (kind == LOAD_GET) {
		buf_printf(&conn->out, "*2\r\n$3\r\nGET\r\n$%zu\r\n%s\r\n", size, key);
		return;
	}
	if (options->command) {
		append_command(conn, slice_of(key, size));
		return;
	}
	buf_printf(&conn->out, "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$%u\r\n", size, key, options->value_size);
	buf_append(&conn->out, load_value(options), options->value_size);
	buf_append_str(&conn->out, "\r\n");
	if (waits(lane))
		buf_append_str(&conn->out, "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$4\r\n5000\r\n");
}

/** One answer: a line, and for a value what follows it. */
static bool take_line(struct load_conn *conn, const char *line)
{
	struct redis *redis = conn->state;
	if (line[0] == '*') {
		redis->items = atoll(line + 1);
		return redis->second;
	}
	if (line[0] == '$') {
		long long size = atoll(line + 1);
		redis->skip = size < 0 ? 0 : (uint64_t)size + 2;
		load_answer_oldest(conn, conn->options->command ? size >= 0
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
		good = redis->set_good && line[0] == ':' && atoll(line + 1) >= 1;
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
