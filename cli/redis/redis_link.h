/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A blocking connection to a Redis server, with or without TLS. hiredis connects, formats and parses. The bytes move here, because
 * hiredis 0.14 has no TLS. Unlike net/tls.h this accepts TLS 1.2, which is all that some hosted services offer.
 *
 * Every error is KV_IO, and the link is then only good for releasing. One thread at a time.
 */
#ifndef KV_CLI_REDIS_REDIS_LINK_H
#define KV_CLI_REDIS_REDIS_LINK_H

#include <hiredis/hiredis.h>

#include "cli/redis/redis_url.h"

#define REDIS_LINK_TIMEOUT_S 30 /* for the connection, and for each read and write */

/** Zero-initialised, it is closed. */
struct redis_link {
	bool refused;          /* read-only: the last reply says that the user lacks a permission */
	redisContext *context; /* private, and all below */
	struct ssl_st *tls;
	struct buf unsent;
	bool answered;
};

/** Connects and logs in. Without a password in URL, that in REDISCLI_AUTH is used. LINK is to be released in any case. */
enum kv_status redis_link_open(struct redis_link *link, const struct redis_url *url, struct error *err);

static inline bool redis_link_is_open(const struct redis_link *link) { return link->context != NULL; }

/** Leaves it closed. Fits CLEANUP. */
void redis_link_release(struct redis_link *link);

/** Makes a read fail that another thread is waiting in. */
void redis_link_cut(const struct redis_link *link);

/** Queues a command, in the format of redisCommand. It is sent before the next read. */
void redis_link_ask(struct redis_link *link, const char *format, ...);

/** The same for a command of COUNT WORDS. */
void redis_link_ask_words(struct redis_link *link, const struct slice *words, size_t count);

/** Reads the next reply, whatever it is. */
enum kv_status redis_link_receive(struct redis_link *link, redisReply **ret, struct error *err);

/** Reads the reply to COMMAND, which must have TYPE. *RET is to be released in any case; RET may be NULL. */
enum kv_status redis_link_expect(struct redis_link *link, const char *command, int type, redisReply **ret,
				 struct error *err);

/** Takes the first line of the only outstanding reply, without its end. Each element of an array then arrives as a reply. */
enum kv_status redis_link_take_header(struct redis_link *link, struct buf *line, struct error *err);

/** Fits CLEANUP. */
static inline void redis_reply_release(redisReply **reply) { freeReplyObject(TAKE_PTR(*reply)); }

static inline struct slice redis_reply_bytes(const redisReply *reply) { return slice_of(reply->str, reply->len); }

bool redis_reply_is_error(const redisReply *reply, const char *code);

/** Words the error for a REPLY that COMMAND should not have. */
enum kv_status redis_reply_unexpected(const char *command, const redisReply *reply, struct error *err);

#endif
