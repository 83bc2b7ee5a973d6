/* SPDX-License-Identifier: Apache-2.0 */
#include "client/model/options.h"

#include <stdarg.h>

#include "client/model/endpoint.h"
#include "client/model/trace.h"
#include "client/model/write_id.h"
#include "proto/msg.h"

enum kv_status client_error(struct kv_error *err, enum kv_status status, const char *format, ...)
{
	if (!err)
		return status;
	err->status = status;
	err->in_doubt = false;
	err->write = (struct kv_write_id){0};
	va_list args;
	va_start(args, format);
	vsnprintf(err->message, sizeof err->message, format, args);
	va_end(args);
	return status;
}

enum kv_status client_ok(struct kv_error *err)
{
	if (err)
		*err = (struct kv_error){.status = KV_OK};
	return KV_OK;
}

struct choice {
	const char *name;
	uint32_t value;
};

static const struct choice level_choices[] = {
	{"eventual", KV_LEVEL_EVENTUAL},
	{"session", KV_LEVEL_SESSION},
	{"bounded", KV_LEVEL_BOUNDED},
	{"strong", KV_LEVEL_STRONG},
	{"quorum", KV_LEVEL_STRONG},
	{"available", KV_LEVEL_AVAILABLE},
	{NULL, 0},
};

static const struct choice acks_choices[] = {
	{"any", KV_ACKS_ANY},           {"1", KV_ACKS_ONE},     {"one", KV_ACKS_ONE}, {"local", KV_ACKS_LOCAL},
	{"majority", KV_ACKS_MAJORITY}, {"each", KV_ACKS_EACH}, {"all", KV_ACKS_ALL}, {NULL, 0},
};

static const struct choice replies_choices[] = {
	{"1", KV_REPLIES_ONE},       {"one", KV_REPLIES_ONE},
	{"local", KV_REPLIES_LOCAL}, {"majority", KV_REPLIES_MAJORITY},
	{"all", KV_REPLIES_ALL},     {NULL, 0},
};

static const struct choice bool_choices[] = {
	{"false", 0},
	{"true", 1},
	{NULL, 0},
};

static const struct choice route_choices[] = {
	{"replica", ROUTE_TO_REPLICA},
	{"endpoint", ROUTE_TO_ENDPOINT},
	{NULL, 0},
};

static const struct choice tls_choices[] = {{"off", false}, {"on", true}, {NULL, 0}};

/* Keys with a text. */
struct text_row {
	const char *key;
	size_t offset;
	uint32_t min, max; /* bytes */
};

static const struct text_row text_rows[] = {
	{"name", offsetof(struct kv_config, name), 1, NAME_SIZE_MAX},
	{"cluster", offsetof(struct kv_config, cluster), 0, NAME_SIZE_MAX},
	{"zone", offsetof(struct kv_config, zone), 0, NAME_SIZE_MAX},
	{"region", offsetof(struct kv_config, region), 0, NAME_SIZE_MAX},
	{"ca_file", offsetof(struct kv_config, ca_file), 0, CLIENT_PATH_MAX},
	{"cert_file", offsetof(struct kv_config, cert_file), 0, CLIENT_PATH_MAX},
	{"key_file", offsetof(struct kv_config, key_file), 0, CLIENT_PATH_MAX},
	{"server_name", offsetof(struct kv_config, server_name), 0, ADDRESS_SIZE_MAX - 1},
	{"user", offsetof(struct kv_config, user), 0, NAME_SIZE_MAX},
	{"password", offsetof(struct kv_config, password), 0, PASSWORD_SIZE_MAX},
	{"password_file", offsetof(struct kv_config, password_file), 0, CLIENT_PATH_MAX},
};

/* Keys with a number (choices NULL) or a word. */
struct key_row {
	const char *key;
	size_t offset;
	uint32_t initial, low, high;
	const struct choice *choices;
};

static const struct key_row key_rows[] = {
	{"level", offsetof(struct kv_config, level), KV_LEVEL_EVENTUAL, 0, 0, level_choices},
	{"acks", offsetof(struct kv_config, acks), KV_ACKS_ONE, 0, 0, acks_choices},
	{"replies", offsetof(struct kv_config, replies), KV_REPLIES_DEFAULT, 0, 0, replies_choices},
	{"no_sync", offsetof(struct kv_config, no_sync), 0, 0, 0, bool_choices},
	{"may_hold", offsetof(struct kv_config, may_hold), 0, 0, 0, bool_choices},
	{"staleness_ms", offsetof(struct kv_config, staleness_ms), 1000, 1, STALENESS_MAX_MS, NULL},
	{"timeout_ms", offsetof(struct kv_config, timeout_ms), DEADLINE_DEFAULT_MS, DEADLINE_MIN_MS,
	 DEADLINE_MAX_MS, NULL},
	{"connect_timeout_ms", offsetof(struct kv_config, connect_timeout_ms), 300, 1, DEADLINE_MAX_MS, NULL},
	{"max_inflight", offsetof(struct kv_config, max_inflight), CONN_INFLIGHT_MAX, 1, MAX_INFLIGHT_MAX, NULL},
	{"retry_attempts", offsetof(struct kv_config, retry_attempts), 3, 1, RETRY_ATTEMPTS_MAX, NULL},
	{"wait_throttled", offsetof(struct kv_config, wait_throttled), 0, 0, 0, bool_choices},
	{"wait_transfers", offsetof(struct kv_config, wait_transfers), 0, 0, 0, bool_choices},
	{"ordered", offsetof(struct kv_config, ordered), 1, 0, 0, bool_choices},
	{"hedge_ms", offsetof(struct kv_config, hedge_ms), 20, 0, DEADLINE_MAX_MS, NULL},
	{"route", offsetof(struct kv_config, route), ROUTE_TO_REPLICA, 0, 0, route_choices},
	{"tls", offsetof(struct kv_config, tls), false, 0, 0, tls_choices},
	{"insecure", offsetof(struct kv_config, insecure), 0, 0, 0, bool_choices},
	{"types", offsetof(struct kv_config, types), 0, 0, 0, bool_choices},
	{"omit_large", offsetof(struct kv_config, omit_large), 0, 0, 0, bool_choices},
};

static uint32_t *key_field(struct kv_config *config, const struct key_row *row)
{
	return (uint32_t *)(void *)((char *)config + row->offset);
}

struct kv_config *kv_config_new(void)
{
	struct kv_config *config = xcalloc(1, sizeof *config);
	for (size_t i = 0; i < ARRAY_SIZE(key_rows); i++)
		*key_field(config, &key_rows[i]) = key_rows[i].initial;
	snprintf(config->name, sizeof config->name, "kvclient");
	return config;
}

void kv_config_free(struct kv_config *config)
{
	if (config)
		explicit_bzero(config->password, sizeof config->password);
	free(config);
}

void kv_config_set_event_base(struct kv_config *config, struct event_base *base) { config->base = base; }

static enum kv_status set_endpoints(struct kv_config *config, const char *value, struct kv_error *err)
{
	CLEANUP(free_ptr) struct kv_config *next = xmalloc(sizeof *next);
	*next = *config;
	next->endpoint_count = 0;
	const char *at = value;
	for (;;) {
		const char *end = strchrnul(at, ',');
		struct slice text = slice_of(at, (size_t)(end - at));
		while (text.size > 0 && *text.data == ' ')
			text = slice_of(text.data + 1, text.size - 1);
		if (!endpoint_is_valid(text))
			return client_error(err, KV_INVALID,
					    "endpoint \"%.*s\" is not host:port, like 127.0.0.1:7001",
					    (int)MIN(text.size, 80u), (const char *)text.data);
		if (next->endpoint_count == ENDPOINTS_MAX)
			return client_error(err, KV_INVALID, "too many endpoints: at most %u are allowed",
					    ENDPOINTS_MAX);
		char *to = next->endpoints[next->endpoint_count++];
		memcpy(to, text.data, text.size);
		to[text.size] = '\0';
		if (*end == '\0')
			break;
		at = end + 1;
	}
	*config = *next;
	return client_ok(err);
}

static enum kv_status set_text(struct kv_config *config, const struct text_row *row, const char *value,
			       struct kv_error *err)
{
	size_t size = strlen(value);
	if (size < row->min || size > row->max)
		return client_error(err, KV_INVALID, "%s has %zu bytes; %u to %u are allowed", row->key, size,
				    row->min, row->max);
	memcpy((char *)config + row->offset, value, size + 1);
	return client_ok(err);
}

static enum kv_status set_number(uint32_t *field, const struct key_row *row, const char *value,
				 struct kv_error *err)
{
	uint64_t number = 0;
	const char *at = value;
	while (*at >= '0' && *at <= '9' && number <= UINT32_MAX)
		number = number * 10 + (uint64_t)(*at++ - '0');
	if (at == value || *at != '\0' || number < row->low || number > row->high)
		return client_error(err, KV_INVALID, "%s must be a number from %u to %u, not \"%.40s\"", row->key,
				    row->low, row->high, value);
	*field = (uint32_t)number;
	return client_ok(err);
}

static enum kv_status set_choice(uint32_t *field, const struct key_row *row, const char *value,
				 struct kv_error *err)
{
	for (const struct choice *c = row->choices; c->name; c++) {
		if (strcmp(c->name, value) == 0) {
			*field = c->value;
			return client_ok(err);
		}
	}
	char names[80] = "";
	size_t used = 0;
	for (const struct choice *c = row->choices; c->name; c++)
		used += (size_t)snprintf(names + used, sizeof names - used, "%s%s", used ? ", " : "", c->name);
	return client_error(err, KV_INVALID, "%s must be one of %s, not \"%.40s\"", row->key, names, value);
}

enum kv_status kv_config_set(struct kv_config *config, const char *key, const char *value, struct kv_error *err)
{
	if (!key || !value)
		return client_error(err, KV_INVALID, "the configuration key and value must not be NULL");
	if (strcmp(key, "endpoints") == 0)
		return set_endpoints(config, value, err);
	for (size_t i = 0; i < ARRAY_SIZE(text_rows); i++) {
		if (strcmp(key, text_rows[i].key) == 0)
			return set_text(config, &text_rows[i], value, err);
	}
	for (size_t i = 0; i < ARRAY_SIZE(key_rows); i++) {
		const struct key_row *row = &key_rows[i];
		if (strcmp(key, row->key) != 0)
			continue;
		uint32_t *field = key_field(config, row);
		enum kv_status status = (row->choices ? set_choice : set_number)(field, row, value, err);
		config->has_timeout |= status == KV_OK && field == &config->timeout_ms;
		config->has_connect_timeout |= status == KV_OK && field == &config->connect_timeout_ms;
		config->has_level |= status == KV_OK && field == &config->level;
		config->has_staleness |= status == KV_OK && field == &config->staleness_ms;
		config->has_acks |= status == KV_OK && field == &config->acks;
		return status;
	}
	return client_error(err, KV_INVALID,
			    "unknown configuration key \"%.60s\"; see kv_config_set in kv/client.h", key);
}

enum kv_status options_copy(const void *given, void *ret, size_t ret_size, struct kv_error *err)
{
	uint32_t size;
	memcpy(&size, given, sizeof size);
	if (size < sizeof size || size > 4096)
		return client_error(err, KV_INVALID,
				    "the options have size %u: initialize them with their INIT macro", size);
	const uint8_t *bytes = given;
	for (size_t i = ret_size; i < size; i++) {
		if (bytes[i] != 0)
			return client_error(err, KV_UNSUPPORTED,
					    "an option is set that needs a newer library than this one (%s)",
					    KVD_VERSION);
	}
	memset(ret, 0, ret_size);
	memcpy(ret, given, MIN(size, ret_size));
	return KV_OK;
}

enum kv_status options_check_timeout(unsigned given_ms, struct kv_error *err)
{
	if (given_ms > DEADLINE_MAX_MS)
		return client_error(err, KV_INVALID, "timeout_ms is %u; at most %u is allowed", given_ms,
				    DEADLINE_MAX_MS);
	return KV_OK;
}

bool options_has_condition(const struct kv_options *o)
{
	return o->if_absent || o->if_present || o->expected || o->expected_hash;
}

bool options_config_has_choice(const struct kv_config *config)
{
	return config->has_level || config->has_acks || config->replies != KV_REPLIES_DEFAULT || config->no_sync ||
	       config->has_staleness;
}

bool options_are_unchosen(const struct kv_config *config, const struct kv_options *given)
{
	if (options_config_has_choice(config))
		return false;

	return given->level == KV_LEVEL_DEFAULT && given->acks == KV_ACKS_DEFAULT &&
	       given->replies == KV_REPLIES_DEFAULT && !given->no_sync && given->staleness_ms == 0 &&
	       !given->session;
}

bool options_allow_strong(enum kv_level level)
{
	return level == KV_LEVEL_DEFAULT || level == KV_LEVEL_STRONG || level == KV_LEVEL_AVAILABLE;
}

enum kv_status options_check_available(enum kv_level level, enum kv_acks acks, struct kv_error *err)
{
	if (level == KV_LEVEL_AVAILABLE && acks != KV_ACKS_DEFAULT && acks != KV_ACKS_ANY)
		return client_error(err, KV_INVALID,
				    "the level available means acks=any; omit acks, or use the level eventual");
	return KV_OK;
}

enum kv_status options_check_replies(enum kv_level level, enum kv_replies replies, struct kv_error *err)
{
	if ((unsigned)replies > REPLIES_LAST)
		return client_error(err, KV_INVALID, "%u is not a valid value for replies", (unsigned)replies);

	if (replies <= KV_REPLIES_ONE || level == KV_LEVEL_DEFAULT || level == KV_LEVEL_EVENTUAL)
		return KV_OK;

	return client_error(
		err, KV_INVALID,
		"replies applies only to eventual reads, and this one is %s; use the level eventual, or omit replies",
		level == KV_LEVEL_AVAILABLE ? "available" : level_text((enum msg_level)level));
}

void options_set_replies(const struct kv_config *config, enum kv_replies replies, struct msg_request *m)
{
	m->replies = (enum msg_replies)replies;
	if (replies != KV_REPLIES_DEFAULT || config->replies == KV_REPLIES_DEFAULT)
		return;

	m->replies = (enum msg_replies)config->replies;
	m->replies_open = true;
}

static enum kv_status check_ranges(const struct kv_options *o, struct kv_error *err)
{
	if ((unsigned)o->level > KV_LEVEL_AVAILABLE)
		return client_error(err, KV_INVALID, "%u is not a valid consistency level", (unsigned)o->level);
	if ((unsigned)o->acks > ACKS_LAST)
		return client_error(err, KV_INVALID, "%u is not a valid value for acks", (unsigned)o->acks);
	if (o->ttl_ms > TTL_MS_MAX)
		return client_error(err, KV_INVALID, "ttl_ms must be at most %llu", TTL_MS_MAX);
	if (o->staleness_ms > STALENESS_MAX_MS)
		return client_error(err, KV_INVALID, "staleness_ms is %u; at most %u is allowed", o->staleness_ms,
				    STALENESS_MAX_MS);
	if (o->if_absent && (o->if_present || o->expected || o->expected_hash))
		return client_error(err, KV_INVALID,
				    "if_absent cannot be combined with if_present, expected or expected_hash");
	struct trace_context context;
	if (o->traceparent && !traceparent_parse(o->traceparent, &context))
		return client_error(err, KV_INVALID,
				    "traceparent \"%.60s\" is not a W3C trace context like "
				    "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
				    o->traceparent);
	if (o->write && !write_id_is_set(o->write))
		return client_error(err, KV_INVALID, "the request ID is empty: get one from kv_write_id_new");
	return options_check_available(o->level, o->acks, err);
}

static bool is_arithmetic(uint16_t opcode) { return opcode == OP_ADD || opcode == OP_APPEND; }

static enum kv_status check_use(uint16_t opcode, const struct kv_options *o, struct kv_error *err)
{
	bool write = opcode_has(opcode, IS_WRITE);
	if (options_has_condition(o) && opcode != OP_PUT && opcode != OP_DEL)
		return client_error(err, KV_INVALID, "conditions apply only to puts and deletes");
	if (o->fence && !write)
		return client_error(err, KV_INVALID, "a fencing token applies only to writes");
	if (o->write && !write)
		return client_error(err, KV_INVALID, "a request ID applies only to writes");
	if (o->ttl_ms && is_arithmetic(opcode))
		return client_error(err, KV_INVALID,
				    "ttl_ms applies only to puts: kv_add and kv_append keep the key's TTL");
	return KV_OK;
}

/* Sets the level, and what depends on it. */
static enum kv_status settle_level(const struct kv_config *config, uint16_t opcode, struct kv_options *o,
				   struct kv_error *err)
{
	bool read = opcode == OP_GET;
	bool strong_only = opcode_has(opcode, IS_STRONG) || options_has_condition(o) || o->fence;
	if (strong_only && !options_allow_strong(o->level))
		return client_error(
			err, KV_INVALID,
			"conditions, fencing tokens, increments, appends and outcomes need the level strong");
	if (strong_only || options_are_unchosen(config, o)) {
		o->level = KV_LEVEL_STRONG;
	} else if (o->level == KV_LEVEL_DEFAULT) {
		o->level = o->session ? KV_LEVEL_SESSION : (enum kv_level)config->level;
		if (!read &&
		    (o->level == KV_LEVEL_BOUNDED || (o->level == KV_LEVEL_STRONG && o->acks == KV_ACKS_ANY)))
			o->level = KV_LEVEL_EVENTUAL;
	} else if (o->level == KV_LEVEL_BOUNDED && !read) {
		return client_error(err, KV_INVALID, "the level bounded applies only to reads");
	}
	if (read && o->replies != KV_REPLIES_DEFAULT && options_check_replies(o->level, o->replies, err) != KV_OK)
		return KV_INVALID;
	if (o->level == KV_LEVEL_AVAILABLE) {
		o->level = KV_LEVEL_EVENTUAL;
		o->acks = o->acks == KV_ACKS_DEFAULT ? KV_ACKS_ANY : o->acks;
	}
	if (o->level != KV_LEVEL_BOUNDED)
		o->staleness_ms = 0;
	else if (o->staleness_ms == 0)
		o->staleness_ms = config->staleness_ms;
	return KV_OK;
}

/* A write without sync promises little, so the default is for those alone that promise no more themselves. */
static enum kv_status settle_sync(const struct kv_config *config, uint16_t opcode, struct kv_options *o,
				  struct kv_error *err)
{
	bool puts = opcode == OP_PUT || opcode == OP_DEL;
	bool may = puts && o->level == KV_LEVEL_EVENTUAL && !o->session;
	if (o->no_sync && !may)
		return client_error(
			err, KV_INVALID,
			"no_sync applies only to eventual puts and deletes with no condition, fencing token or session");
	o->no_sync |= may && config->no_sync;
	return KV_OK;
}

enum kv_status options_complete(const struct kv_config *config, uint16_t opcode, const struct kv_options *given,
				struct kv_options *ret, struct kv_error *err)
{
	struct kv_options o = KV_OPTIONS_INIT;
	enum kv_status status = given ? options_copy(given, &o, sizeof o, err) : KV_OK;
	if (status == KV_OK)
		status = check_ranges(&o, err);
	if (status == KV_OK)
		status = check_use(opcode, &o, err);
	if (status == KV_OK)
		status = options_check_timeout(o.timeout_ms, err);
	if (status == KV_OK)
		status = settle_level(config, opcode, &o, err);
	if (status == KV_OK)
		status = settle_sync(config, opcode, &o, err);
	if (status != KV_OK)
		return status;
	if (o.acks == KV_ACKS_DEFAULT)
		o.acks = (enum kv_acks)config->acks;
	*ret = o;
	return KV_OK;
}
