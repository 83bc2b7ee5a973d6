/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A client's configuration and the options of one request, checked and with defaults filled in. The table of
 * configuration keys in options.c is the only place that knows their defaults and ranges. Immutable while a client uses them.
 */
#ifndef KV_CLIENT_OPTIONS_H
#define KV_CLIENT_OPTIONS_H

#include <kv/client.h>

#include "base/slice.h"
#include "proto/limits.h"

#define ENDPOINTS_MAX      64u
#define LINKS_MAX          (NODES_MAX + 2 * ENDPOINTS_MAX) /* connections, open or not */
#define MAX_INFLIGHT_MAX   4096u
#define RETRY_ATTEMPTS_MAX 16u
#define STALENESS_MAX_MS   3600000u
#define CLIENT_PATH_MAX    1023u

struct msg_request;

struct kv_config {
	struct event_base *base; /* NULL: an own thread */
	kv_log_callback log;     /* NULL: none */
	void *log_arg;
	char cluster[NAME_SIZE_MAX + 1]; /* its name or ID; empty: the one that the endpoints agree on */
	uint32_t endpoint_count;
	char endpoints[ENDPOINTS_MAX][ADDRESS_SIZE_MAX];
	char name[NAME_SIZE_MAX + 1];
	char zone[NAME_SIZE_MAX + 1];   /* of the client; empty: not known */
	char region[NAME_SIZE_MAX + 1]; /* empty: that of the first node */
	uint32_t level;                 /* enum kv_level, never default; it applies unless options_are_unchosen */
	uint32_t acks;                  /* enum kv_acks, never default */
	bool has_level, has_acks;       /* they were set, and so override the defaults of buckets */
	uint32_t replies;               /* enum kv_replies; default: the bucket decides */
	uint32_t no_sync;               /* 0 or 1 */
	uint32_t may_hold;              /* the same */
	uint32_t staleness_ms;
	bool has_staleness; /* it was set */
	uint32_t timeout_ms;
	bool has_timeout; /* it was set, and so covers logins and transactions of any size */
	uint32_t wait_transfers;
	uint32_t connect_timeout_ms;
	bool has_connect_timeout; /* it was set, and so ends the attempt however distant the node is */
	uint32_t max_inflight;
	uint32_t retry_attempts;
	uint32_t wait_throttled; /* 1: a rate limit delays a request until its deadline */
	uint32_t hedge_ms;       /* 0: reads are not hedged */
	uint32_t route;          /* enum route_choice */
	uint32_t tls;            /* 1: encrypted, as with any of the files */
	char ca_file[CLIENT_PATH_MAX + 1], cert_file[CLIENT_PATH_MAX + 1], key_file[CLIENT_PATH_MAX + 1];
	char server_name[ADDRESS_SIZE_MAX]; /* that certificates are for; empty: the host dialled */
	char user[NAME_SIZE_MAX + 1];       /* empty: no login by password */
	char password[PASSWORD_SIZE_MAX + 1], password_file[CLIENT_PATH_MAX + 1];
	uint32_t ordered;    /* 1: the writes of a key wait for each other */
	uint32_t insecure;   /* 1: passwords may be sent without encryption */
	uint32_t types;      /* 1: the program understands typed values */
	uint32_t omit_large; /* 1: a collection above limits.value_size comes without its value */
};

/** Where requests about a key go first. */
enum route_choice { ROUTE_TO_REPLICA, ROUTE_TO_ENDPOINT };

/** Fills ERR (may be NULL) and returns STATUS. */
enum kv_status client_error(struct kv_error *err, enum kv_status status, const char *format, ...) PRINTF_LIKE(3, 4);

/** For an allocation that has failed: fills ERR (may be NULL), and returns KV_OVERLOADED. */
static inline enum kv_status client_no_memory(struct kv_error *err)
{
	(void)client_error(err, KV_OVERLOADED, "the client is out of memory");
	return KV_OVERLOADED;
}

/** ERR (may be NULL) says that nothing failed. Returns KV_OK. */
enum kv_status client_ok(struct kv_error *err);

/** A put or delete by these options has a condition. */
bool options_has_condition(const struct kv_options *o);

/** True if a request that is always strong may be given LEVEL. */
bool options_allow_strong(enum kv_level level);

/** KV_INVALID if LEVEL is available and ACKS contradicts it. */
enum kv_status options_check_available(enum kv_level level, enum kv_acks acks, struct kv_error *err);

/** True if the client has a setting that says something about consistency. */
bool options_config_has_choice(const struct kv_config *config);

/** True if neither the client nor the caller's options GIVEN do. Such a request is strong, unless its bucket has chosen. */
bool options_are_unchosen(const struct kv_config *config, const struct kv_options *given);

/** KV_INVALID if REPLIES is out of range, or asks for several replicas in a read at LEVEL, which is not eventual. */
enum kv_status options_check_replies(enum kv_level level, enum kv_replies replies, struct kv_error *err);

/** Gives the read M the caller's REPLIES, or else the client's default. M's level may still change with its bucket. */
void options_set_replies(const struct kv_config *config, enum kv_replies replies, struct msg_request *m);

/**
 * Options of a request with OPCODE (OP_PUT for every put, with conditions or not) as given by a caller whose header may be older
 * or newer than ours, NULL for none, to complete ones: level, acks, no_sync and, with the level bounded, staleness_ms
 * are set. KV_INVALID for a value out of range or what does not go together; KV_UNSUPPORTED for options of a later library.
 */
enum kv_status options_complete(const struct kv_config *config, uint16_t opcode, const struct kv_options *given,
				struct kv_options *ret, struct kv_error *err);

/**
 * Copies a struct of another header version that begins with its size: what is missing becomes zero. KV_INVALID if the
 * size is not set; KV_UNSUPPORTED if a part that we do not know is used.
 */
enum kv_status options_copy(const void *given, void *ret, size_t ret_size, struct kv_error *err);

/** KV_INVALID if GIVEN_MS is too long. 0 stands for the default until its request starts. */
enum kv_status options_check_timeout(unsigned given_ms, struct kv_error *err);

static inline uint32_t options_timeout_ms(const struct kv_config *config, uint32_t given_ms)
{
	return given_ms ? given_ms : config->timeout_ms;
}

static inline struct slice slice_in(struct kv_slice s) { return slice_of(s.data, s.size); }
static inline struct kv_slice slice_out(struct slice s) { return kv_slice_of(s.data, s.size); }

#endif
