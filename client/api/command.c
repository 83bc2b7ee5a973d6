/* SPDX-License-Identifier: Apache-2.0 */
/* Commands on collections. One on a single key is a GET or an UPDATE with an operand, and any other is a transaction. */
#include <kv/types.h>

#include "base/clock.h"
#include "base/decimal.h"
#include "base/hlc.h"
#include "base/rng.h"
#include "client/api/call.h"
#include "client/api/command_wait.h"
#include "collection/operand.h"
#include "collection/stream.h"
#include "resp/resp_reply.h"
#include "resp/resp_text.h"

enum { WORD_FRAMING_SIZE = 16 }; /* in an operand, at most */

struct api_command {
	struct kv_options options;
	struct buf operand;
	struct call_what what;
	struct kv_txn *txn; /* in place of `what` */
};

static void command_release(struct api_command *c)
{
	buf_release(&c->operand);
	kv_txn_free(c->txn);
}

static void prepare_steps(struct api_command *c, const struct coll_call *call, uint32_t key_count)
{
	c->txn = kv_txn_new();
	for (uint32_t i = 0; i < key_count; i++) {
		const struct txn_step step = {coll_operand_writes(call->command, i) ? STEP_UPDATE : STEP_READ,
					      .value = i == 0 ? buf_slice(&c->operand) : slice_of(NULL, 0),
					      .update.action = UPDATE_COMMAND};
		call_add_step(c->txn, c->options.bucket, slice_out(call->argv[coll_key_position(call->command, i)]),
			      step);
	}
	if (!(call->command->flags & COLL_WRITES))
		c->options.level = KV_LEVEL_STRONG;
}

/** True if a record could not keep the reply of CALL for a retry, and the key does not show it either. */
static bool takes_items(const struct coll_call *call)
{
	uint32_t flags = call->command->flags;
	if (!(flags & COLL_RETURNS))
		return false;

	/* The arguments say how many numbers it returns, and how wide they are. */
	if (flags & COLL_BITMAP)
		return !coll_bitfield_reply_fits(call);

	/* A pop or a delivery returns items of any size. The others return a float or a stream ID. */
	return flags & (COLL_SHRINKS | COLL_GROUPS);
}

static enum kv_status prepare(struct api_command *c, const struct kv_options *options, const struct kv_slice *words,
			      size_t count, struct kv_error *err)
{
	CANCEL_POSTPONED;
	enum kv_status status = options ? options_copy(options, &c->options, sizeof c->options, err) : KV_OK;
	if (status != KV_OK)
		return status;
	c->options.size = sizeof c->options;
	if (count == 0 || count >= COLL_ARGS_MAX)
		return client_error(err, KV_INVALID, "a command has 1 to %u words", COLL_ARGS_MAX - 1);
	CLEANUP(free_ptr) struct slice *argv = calloc(count, sizeof *argv);
	if (!argv)
		return client_no_memory(err);
	size_t size = 0;
	for (size_t i = 0; i < count; i++) {
		argv[i] = slice_in(words[i]);
		size += argv[i].size;
	}
	if (stream_is_read(argv[0])) {
		if (count > 2 * TXN_STEPS_MAX)
			return client_error(err, KV_TOO_LARGE, "a command may read at most %u streams",
					    TXN_KEYS_MAX);
		struct stream_read read;
		const char *error = stream_read_parse((uint32_t)count, argv, &read);
		free(argv);
		argv = read.argv;
		count = read.argc;
		if (error || read.block_ms >= 0)
			return client_error(
				err, KV_INVALID, "%s",
				error ? error
				      : "XREAD and XREADGROUP take no BLOCK here; wait for the key to change, then read it");
	}
	const struct coll_command *command = coll_command_find(argv[0]);
	if (command)
		command = coll_command_narrow(command, (uint32_t)count);
	/* A write that is sent again under its ID must be the same request. */
	uint64_t seed =
		c->options.write ? hash_u64(c->options.write->client + c->options.write->seq) : rng_entropy();
	if (command && (command->flags & COLL_STREAM))
		seed = c->options.write ? hlc_ms(c->options.write->t0) : clock_wall_us() / USEC_PER_MSEC;
	const struct coll_call call = {.command = command, .argc = (uint32_t)count, .argv = argv, .seed = seed};
	if (!command && coll_blocking_find(argv[0]))
		return client_error(
			err, KV_INVALID,
			"only kv_command can block; pop without blocking, and wait with kv_get_newer_async");
	if (!command)
		return client_error(err, KV_INVALID,
				    "\"%.*s\" is not a command on a hash, set, sorted set, list, stream or bitmap",
				    RESP_QUOTE(argv[0]));
	if (!coll_arity_allows(command, call.argc))
		return client_error(err, KV_INVALID, "%s takes %s%d arguments, not %zu", command->name,
				    command->arity < 0 ? "at least " : "", abs(command->arity) - 1, count - 1);
	uint32_t key_count = coll_key_count(command, call.argc, argv);
	if (key_count == 0)
		return client_error(err, KV_INVALID, "%s needs %s", command->name,
				    command->keys == COLL_ONE ? "a subcommand and a key"
							      : "the number of its keys, and then that many keys");
	if (size > VALUE_SIZE_MAX)
		return client_error(err, KV_TOO_LARGE, "a command may have at most %u MiB; split it",
				    VALUE_SIZE_MAX >> 20);
	if (!buf_try_reserve(&c->operand, size + (count + 2) * WORD_FRAMING_SIZE))
		return client_no_memory(err);
	coll_operand_encode(&call, &c->operand);
	bool writes = command->flags & COLL_WRITES;
	c->what = (struct call_what){
		.opcode = writes ? OP_UPDATE : OP_GET,
		.key = argv[coll_key_position(command, 0)],
		.value = buf_slice(&c->operand),
		.increments = strcasecmp(command->name, "hincrby") == 0,
		.returns_items = command->flags & COLL_RETURNS,
		.takes_items = takes_items(&call),
		.update = {.action = UPDATE_COLLECTION, .keep_ttl = writes && c->options.ttl_ms == 0}};
	if (command->keys == COLL_ONE)
		return KV_OK;

	if (!writes && c->options.replies > KV_REPLIES_ONE)
		return client_error(err, KV_INVALID,
				    "replies applies only to eventual reads, and %s is always strong; omit replies",
				    command->name);
	prepare_steps(c, &call, key_count);
	return KV_OK;
}

/** Turns the result of the request into that of the command. A write that changes nothing is refused, but has its reply. */
static void take_reply(struct kv_item *item, struct kv_error *err)
{
	enum { FRAMING_SIZE = sizeof "-\r\n" - 1 };
	struct kv_txn_result first;
	if (err->status != KV_OK && err->status != KV_CONDITION_FAILED)
		return;
	if (kv_txn_result(item, 0, &first))
		item->value = first.value;
	struct slice reply = slice_in(item->value), reason;
	enum failure_kind failure = resp_failure_decode(reply, &reason);
	if (failure != FAILURE_NONE) {
		enum kv_status status = failure == FAILURE_TOO_LARGE ? KV_TOO_LARGE : KV_INVALID;
		(void)client_error(err, failure == FAILURE_WRONG_TYPE ? KV_WRONG_TYPE : status, "%.*s",
				   (int)reason.size, (const char *)reason.data);
	} else if (reply.size >= FRAMING_SIZE) {
		(void)client_ok(err);
	} else if (err->status == KV_OK) {
		(void)client_error(err, KV_IN_DOUBT,
				   "the command was applied, but its reply was lost; do not repeat it");
		err->in_doubt = true;
		err->write = item->write;
	} else if (kv_item_refusal(item) == KV_REFUSAL_UNKNOWN) {
		(void)client_error(
			err, KV_CONFLICT,
			"the command changed nothing, and its reply was lost; send it again with a new request ID");
	}
}

enum kv_status kv_command(struct kv_client *client, const struct kv_options *options, const struct kv_slice *words,
			  size_t count, struct kv_item *ret_item, struct kv_error *err)
{
	CLEANUP(command_release) struct api_command c = {0};
	struct kv_item item = {0};
	struct kv_error result = {0};
	const struct coll_blocking *blocking = count > 0 ? coll_blocking_find(slice_in(words[0])) : NULL;
	if (blocking)
		(void)command_wait(client, options, blocking, words, count, &item, &result);
	bool runs = !blocking && prepare(&c, options, words, count, &result) == KV_OK;
	for (uint32_t tries = 1; runs; tries++) {
		kv_item_release(&item);
		if (c.txn)
			(void)kv_txn_commit(client, &c.options, c.txn, &item, &result);
		else
			(void)call_one(client, &c.what, &c.options, &item, &result);
		take_reply(&item, &result);
		runs = result.status == KV_CONFLICT && kv_item_refusal(&item) == KV_REFUSAL_UNKNOWN &&
		       !c.options.write && tries < client->engine.config.retry_attempts;
	}
	if (err)
		*err = result;
	if (ret_item)
		*ret_item = item;
	else
		kv_item_release(&item);
	return result.status;
}

struct command_relay {
	kv_callback callback;
	void *arg;
};

static void relay_reply(struct kv_client *client, const struct kv_error *err, const struct kv_item *item, void *arg)
{
	CLEANUP(free_ptr) struct command_relay *relay = arg;
	struct kv_error result = *err;
	struct kv_item reply = *item;
	take_reply(&reply, &result);
	relay->callback(client, &result, &reply, relay->arg);
}

enum kv_status kv_command_async(struct kv_client *client, const struct kv_options *options,
				const struct kv_slice *words, size_t count, kv_callback callback, void *arg,
				struct kv_error *err)
{
	CLEANUP(command_release) struct api_command c = {0};
	if (!callback)
		return client_error(err, KV_INVALID, "an asynchronous call needs a callback");
	enum kv_status status = prepare(&c, options, words, count, err);
	if (status != KV_OK)
		return status;
	struct command_relay *relay = xmalloc(sizeof *relay);
	*relay = (struct command_relay){callback, arg};
	status = c.txn ? kv_txn_commit_async(client, &c.options, c.txn, relay_reply, relay, err)
		       : call_one_async(client, &c.what, &c.options, relay_reply, relay, err);
	if (status != KV_OK)
		free(relay);
	return status;
}

bool kv_reply_next(struct kv_slice value, size_t *position, struct kv_reply *ret_reply)
{
	const uint8_t *bytes = value.data;
	const uint8_t *end =
		*position < value.size ? memchr(bytes + *position, '\n', value.size - *position) : NULL;
	if (!end || (size_t)(end - bytes) < *position + 2)
		return false;
	uint8_t mark = bytes[*position];
	size_t next = (size_t)(end + 1 - bytes);
	struct slice line = slice_of(bytes + *position + 1, next - *position - 3);
	int64_t number = 0;
	if (mark != '+' && !decimal_parse(line, &number))
		return false;
	if (mark == '+') {
		*ret_reply = (struct kv_reply){KV_REPLY_STRING, .bytes = slice_out(line)};
	} else if (mark == ':' || (mark == '*' && number >= 0)) {
		*ret_reply = (struct kv_reply){mark == ':' ? KV_REPLY_INTEGER : KV_REPLY_ARRAY, .number = number};
	} else if (number < 0) {
		*ret_reply = (struct kv_reply){.kind = KV_REPLY_NULL};
	} else if (mark == '$' && (uint64_t)number + 2 <= value.size - next) {
		*ret_reply = (struct kv_reply){KV_REPLY_STRING, .bytes = kv_slice_of(bytes + next, (size_t)number)};
		next += (size_t)number + 2;
	} else {
		return false;
	}
	*position = next;
	return true;
}
