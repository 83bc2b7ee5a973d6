/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/args.h"

#include <ctype.h>
#include <getopt.h>

#include "cli/text/text.h"

void args_init(struct args *args)
{
	*args = (struct args){
		.endpoints = "127.0.0.1:7001",
		.ca_file = "",
		.cert_file = "",
		.key_file = "",
		.user = "",
		.password_file = "",
		.level = KV_LEVEL_EVENTUAL,
		.policy = KV_BUCKET_POLICY_INIT,
		.prefix = "",
		.clients = 1,
		.ratio_put = 1,
		.ratio_get = 1,
		.size = 100,
		.keys = 10000,
		.dir = "kvd-dev",
	};
}

struct word {
	const char *text;
	int value;
};

static bool choose(const char *text, const struct word *words, size_t count, int *ret)
{
	for (size_t i = 0; i < count; i++) {
		if (strcmp(text, words[i].text) == 0) {
			*ret = words[i].value;
			return true;
		}
	}
	return false;
}

/* One reader a kind of value. Each returns NULL, or says what is allowed. */

static const char *read_output(const char *text, enum output_format *ret)
{
	static const struct word words[] = {
		{"table", OUTPUT_TABLE}, {"json", OUTPUT_JSON}, {"jsonl", OUTPUT_JSONL}, {"raw", OUTPUT_RAW}};
	int value;
	if (!choose(text, words, ARRAY_SIZE(words), &value))
		return "expected table, json, jsonl or raw";
	*ret = (enum output_format)value;
	return NULL;
}

static const char *read_level(const char *text, enum kv_level *ret, uint32_t *ret_staleness_ms)
{
	static const struct word words[] = {
		{"strong", KV_LEVEL_STRONG},     {"quorum", KV_LEVEL_STRONG},       {"session", KV_LEVEL_SESSION},
		{"eventual", KV_LEVEL_EVENTUAL}, {"available", KV_LEVEL_AVAILABLE},
	};
	int value = KV_LEVEL_BOUNDED;
	uint64_t bound_ms = 0;
	if (strcmp(text, "bounded") == 0)
		return "expected a staleness bound, like bounded=2s";
	if (strncmp(text, "bounded=", 8) == 0 || strncmp(text, "bounded ", 8) == 0) {
		/* The Redis port's spelling has a space, and counts milliseconds. */
		bool valid = text_duration_ms(text + 8, &bound_ms) ||
			     (text[7] == ' ' && text_count(text + 8, 1, UINT32_MAX, &bound_ms));
		if (!valid || bound_ms < 1 || bound_ms > 3600000)
			return "expected a duration from 1ms to 1h, like bounded=2s";
	} else if (!choose(text, words, ARRAY_SIZE(words), &value)) {
		return "expected strong (or quorum), eventual, available, session or bounded=TIME";
	}
	*ret = (enum kv_level)value;
	*ret_staleness_ms = (uint32_t)bound_ms;
	return NULL;
}

const char *args_read_level(const char *text, struct args *ret)
{
	return read_level(text, &ret->level, &ret->staleness_ms);
}

static const char *read_distribution(const char *text, double *ret_zipf)
{
	char *end = NULL;
	double exponent = 0.99;
	if (strcmp(text, "uniform") == 0) {
		*ret_zipf = 0;
		return NULL;
	}
	if (strncmp(text, "zipf", 4) != 0)
		return "expected uniform, zipf or zipf=EXPONENT";
	if (text[4]) {
		exponent = text[4] == '=' ? strtod(text + 5, &end) : 0;
		if (!(exponent >= 0.01 && exponent <= 10) || !end || *end)
			return "expected an exponent from 0.01 to 10, like zipf=0.99";
	}
	*ret_zipf = exponent;
	return NULL;
}

static const char *read_hash(const char *text, uint64_t *ret)
{
	size_t digits = strspn(text, "0123456789abcdefABCDEF");
	if (digits == 0 || digits > 16 || text[digits])
		return "expected up to 16 hexadecimal digits";
	*ret = strtoull(text, NULL, 16);
	return NULL;
}

/* The value is compared by its hash. */
static const char *read_value_hash(const char *text, struct args *args)
{
	args->if_value = text;
	args->if_hash = kv_hash(kv_slice_str(text));
	return NULL;
}

static const char *read_write(const char *text, enum write_kind *ret)
{
	static const struct word words[] = {
		{"put", WRITE_PUT}, {"cas", WRITE_CAS}, {"incr", WRITE_INCR}, {"append", WRITE_APPEND}};
	int value;
	if (!choose(text, words, ARRAY_SIZE(words), &value))
		return "expected put, cas, incr or append";
	*ret = (enum write_kind)value;
	return NULL;
}

static const char *read_acks(const char *text, enum kv_acks *ret)
{
	static const struct word words[] = {{"any", KV_ACKS_ANY},
					    {"1", KV_ACKS_ONE},
					    {"one", KV_ACKS_ONE},
					    {"majority", KV_ACKS_MAJORITY},
					    {"all", KV_ACKS_ALL}};
	int value;
	if (!choose(text, words, ARRAY_SIZE(words), &value))
		return "expected any, 1, majority or all";
	*ret = (enum kv_acks)value;
	return NULL;
}

static const char *read_timeout(const char *text, uint32_t *ret)
{
	uint64_t ms;
	if (!text_duration_ms(text, &ms) || ms < 1 || ms > 60000)
		return "expected a duration from 1ms to 60s, like 500ms or 5s";
	*ret = (uint32_t)ms;
	return NULL;
}

static const char *read_ttl(const char *text, uint64_t *ret)
{
	if (!text_duration_ms(text, ret) || *ret < 1)
		return "expected a duration with its unit, like 500ms, 30s, 5m, 12h or 7d";
	return NULL;
}

static const char *read_format(const char *text, enum rows_format *ret)
{
	static const struct word words[] = {{"jsonl", ROWS_JSONL},
					    {"tsv", ROWS_TSV},
					    {"csv", ROWS_CSV},
					    {"json", ROWS_JSON},
					    {"map", ROWS_MAP}};
	int value;
	if (!choose(text, words, ARRAY_SIZE(words), &value))
		return "expected jsonl, tsv or csv; load also reads json and map";
	*ret = (enum rows_format)value;
	return NULL;
}

static const char *read_ratio(const char *text, uint32_t *ret_put, uint32_t *ret_get)
{
	char put[16];
	const char *colon = strchr(text, ':');
	uint64_t put_share, get_share;
	if (!colon || (size_t)(colon - text) >= sizeof put)
		return "expected two numbers, like 1:4";
	memcpy(put, text, (size_t)(colon - text));
	put[colon - text] = '\0';
	if (!text_count(put, 0, 1000, &put_share) || !text_count(colon + 1, 0, 1000, &get_share) ||
	    put_share + get_share == 0)
		return "expected two numbers from 0 to 1000, like 1:4, not both 0";
	*ret_put = (uint32_t)put_share;
	*ret_get = (uint32_t)get_share;
	return NULL;
}

static const char *read_small(const char *text, uint64_t min, uint64_t max, const char *allowed, uint32_t *ret)
{
	uint64_t value;
	if (!text_count(text, min, max, &value))
		return allowed;
	*ret = (uint32_t)value;
	return NULL;
}

static const char *read_share(const char *text, struct args *args)
{
	static const char expected[] = "expected K/N, like 2/4, with K from 1 to N and N up to 64";
	CLEANUP(buf_release) struct buf first = BUF_INIT;
	const char *slash = strchr(text, '/');
	if (!slash || read_small(slash + 1, 1, 64, expected, &args->shares))
		return expected;
	buf_append(&first, text, (size_t)(slash - text));
	return read_small(buf_cstr(&first), 1, args->shares, expected, &args->share);
}

static const char *read_count(const char *text, uint64_t *ret)
{
	return text_count(text, 1, UINT64_C(1) << 48, ret) ? NULL : "expected a number above 0";
}

static const char *read_switch(const char *text, bool *ret)
{
	static const struct word words[] = {{"1", 1}, {"true", 1}, {"yes", 1}, {"0", 0}, {"false", 0}, {"no", 0}};
	int value = 1;
	if (text && !choose(text, words, ARRAY_SIZE(words), &value))
		return "expected true or false";
	*ret = value;
	return NULL;
}

static const char *read_choice(const char *text, enum rows_choice *ret)
{
	bool yes;
	if (read_switch(text, &yes))
		return "expected yes or no";
	*ret = yes ? ROWS_YES : ROWS_NO;
	return NULL;
}

static const char *read_delimiter(const char *text, char *ret)
{
	if (strcmp(text, "\\t") == 0)
		text = "\t";
	if (strlen(text) != 1 || (unsigned char)text[0] > '~' || strchr("\"\r\n", text[0]))
		return "expected one ASCII character other than a quote, like ';'";
	*ret = text[0];
	return NULL;
}

static const char *read_text(const char *text, const char **ret)
{
	*ret = text;
	return NULL;
}

static const char *read_bucket(const char *text, struct args *args)
{
	args->bucket = 0;
	args->bucket_name = isalpha((unsigned char)*text) ? text : NULL;
	if (args->bucket_name)
		return strlen(text) <= 64 ? NULL : "expected a name of at most 64 bytes";
	return read_small(text, 0, UINT32_MAX, "expected a name, or a number up to 4294967295", &args->bucket);
}

/** Checks a bucket that is not looked up in the cluster, which may not have it. */
static const char *read_bucket_text(const char *text, const char **ret)
{
	struct args unused;
	*ret = text;
	return read_bucket(text, &unused);
}

static const char *read_policy_size(const char *text, uint64_t *ret)
{
	return text_size(text, 1, INT64_MAX, ret) ? NULL : "expected a size above 0, like 500MiB or 10GiB, or none";
}

/** Reads the part of POLICY that FLAG sets. "none" clears it. */
static const char *read_policy(const char *text, enum flag flag, struct kv_bucket_policy *policy)
{
	bool none = strcmp(text, "none") == 0;
	switch ((int)flag) {
	case FLAG_POLICY_LEVEL:
		policy->level = KV_LEVEL_DEFAULT;
		policy->staleness_ms = 0;
		return none ? NULL : read_level(text, &policy->level, &policy->staleness_ms);
	case FLAG_POLICY_ACKS:
		policy->acks = KV_ACKS_DEFAULT;
		return none ? NULL : read_acks(text, &policy->acks);
	case FLAG_POLICY_TTL:
		policy->ttl_ms = 0;
		return none ? NULL : read_ttl(text, &policy->ttl_ms);
	case FLAG_QUOTA:
		policy->quota_bytes = 0;
		return none ? NULL : read_policy_size(text, &policy->quota_bytes);
	case FLAG_RETENTION:
		policy->retention_ms = 0;
		return none ? NULL : read_ttl(text, &policy->retention_ms);
	case FLAG_RETENTION_SIZE:
		policy->retention_bytes = 0;
		return none ? NULL : read_policy_size(text, &policy->retention_bytes);
	default:
		policy->rate = 0;
		return none ? NULL
			    : read_small(text, 1, UINT32_MAX, "expected a number above 0, or none", &policy->rate);
	}
}

/** Sets one flag from TEXT (NULL for a flag without value). NULL, or what is allowed. */
static const char *set_flag(struct args *args, enum flag flag, const char *text)
{
	switch (flag) {
	case FLAG_OUTPUT:
		return read_output(text, &args->output);
	case FLAG_ENDPOINTS:
		return *text ? read_text(text, &args->endpoints)
			     : "expected host:port, or several separated by commas";
	case FLAG_OWN_CLUSTER:
		return strlen(text) <= 64 ? read_text(text, &args->own_cluster) : "expected at most 64 bytes";
	case FLAG_ZONE:
		return strlen(text) <= 64 ? read_text(text, &args->zone) : "expected at most 64 bytes";
	case FLAG_TLS:
		return read_switch(text, &args->tls);
	case FLAG_USER:
		return read_text(text, &args->user);
	case FLAG_PASSWORD_FILE:
		return read_text(text, &args->password_file);
	case FLAG_INSECURE:
		return read_switch(text, &args->insecure);
	case FLAG_NEW_PASSWORD_FILE:
		if (args->new_password_file)
			return "the new password is given twice; put your own --password-file directly after --user";
		return read_text(text, &args->new_password_file);
	case FLAG_GRANT_BUCKET:
		return read_text(text, &args->grant_bucket);
	case FLAG_CA_FILE:
		return read_text(text, &args->ca_file);
	case FLAG_CERT_FILE:
		return read_text(text, &args->cert_file);
	case FLAG_KEY_FILE:
		return read_text(text, &args->key_file);
	case FLAG_CONTEXT:
		return read_text(text, &args->context);
	case FLAG_TIMEOUT:
		return read_timeout(text, &args->timeout_ms);
	case FLAG_CONSISTENCY:
		return read_level(text, &args->level, &args->staleness_ms);
	case FLAG_BUCKET:
		return read_bucket(text, args);
	case FLAG_POLICY_LEVEL:
	case FLAG_POLICY_ACKS:
	case FLAG_POLICY_TTL:
	case FLAG_QUOTA:
	case FLAG_RETENTION:
	case FLAG_RETENTION_SIZE:
	case FLAG_POLICY_RATE:
		return read_policy(text, flag, &args->policy);
	case FLAG_NO_INDEX:
		args->policy.no_index = true;
		return NULL;
	case FLAG_STRONG_WRITES:
		args->policy.strong_writes = true;
		return NULL;
	case FLAG_NUMBER:
		return read_small(text, 0, UINT32_MAX, "expected a number up to 4294967295", &args->number);
	case FLAG_ACKS:
		return read_acks(text, &args->acks);
	case FLAG_MAY_HOLD:
		return read_switch(text, &args->may_hold);
	case FLAG_NO_SYNC:
		return read_switch(text, &args->no_sync);
	case FLAG_RECEIPT:
		return read_switch(text, &args->receipt);
	case FLAG_TTL:
		return read_ttl(text, &args->ttl_ms);
	case FLAG_IF_ABSENT:
		return read_switch(text, &args->if_absent);
	case FLAG_IF_PRESENT:
		return read_switch(text, &args->if_present);
	case FLAG_IF_VERSION:
		return kv_version_parse(text, &args->if_version)
			       ? NULL
			       : "expected a version as shown by kvctl get -o json";
	case FLAG_IF_VALUE:
		return read_value_hash(text, args);
	case FLAG_IF_HASH:
		return read_hash(text, &args->if_hash);
	case FLAG_FENCE:
		return text_count(text, 1, UINT64_MAX, &args->fence) ? NULL : "expected a number above 0";
	case FLAG_SESSION_FILE:
		return *text ? read_text(text, &args->session_file) : "expected a path";
	case FLAG_FILE:
		return read_text(text, &args->file);
	case FLAG_VALUE:
		return read_text(text, &args->value);
	case FLAG_STOP_ON_ERROR:
		return read_switch(text, &args->stop_on_error);
	case FLAG_LIMIT:
		return read_count(text, &args->limit);
	case FLAG_CURSOR:
		return read_text(text, &args->cursor);
	case FLAG_CURSOR_FILE:
		return *text ? read_text(text, &args->cursor_file) : "expected a path";
	case FLAG_ONE_KEY:
		return read_switch(text, &args->one_key);
	case FLAG_INITIAL:
		return read_switch(text, &args->initial);
	case FLAG_NEWER_THAN:
		return strcmp(text, "none") == 0 || kv_version_parse(text, &args->newer_than)
			       ? NULL
			       : "expected a version as shown by kvctl get -o json, or none";
	case FLAG_KEEP_TTL:
		return read_switch(text, &args->keep_ttl);
	case FLAG_GET:
		return read_switch(text, &args->get);
	case FLAG_KEYS_ONLY:
		return read_switch(text, &args->keys_only);
	case FLAG_FROM:
		return read_text(text, &args->from);
	case FLAG_TO:
		return read_text(text, &args->to);
	case FLAG_REVERSE:
		return read_switch(text, &args->reverse);
	case FLAG_COUNT_ONLY:
		return read_switch(text, &args->count_only);
	case FLAG_FORMAT:
		return read_format(text, &args->format);
	case FLAG_ENCODING:
		return read_text(text, &args->rows.encoding);
	case FLAG_DELIMITER:
		return read_delimiter(text, &args->rows.delimiter);
	case FLAG_HEADER:
		return read_choice(text, &args->rows.header);
	case FLAG_QUOTES:
		return read_choice(text, &args->rows.quotes);
	case FLAG_ESCAPES:
		return read_choice(text, &args->rows.escapes);
	case FLAG_KEY_COLUMN:
		return *text ? read_text(text, &args->rows.key_column) : "expected a name or a number";
	case FLAG_VALUE_COLUMN:
		return *text ? read_text(text, &args->rows.value_column) : "expected a name or a number";
	case FLAG_ROW_AS_JSON:
		return read_switch(text, &args->rows.row_as_json);
	case FLAG_SKIP_COMMENTS:
		return read_switch(text, &args->rows.skip_comments);
	case FLAG_TTL_COLUMN:
		return read_choice(text, &args->rows.ttl_column);
	case FLAG_PREFIX:
		return read_text(text, &args->prefix);
	case FLAG_REPLICA:
		return read_text(text, &args->replica);
	case FLAG_RAW:
		return read_switch(text, &args->raw);
	case FLAG_INFLIGHT:
		return read_small(text, 1, 4096, "expected a number from 1 to 4096", &args->inflight);
	case FLAG_SHARE:
		return read_share(text, args);
	case FLAG_CLIENTS:
		return read_small(text, 1, 20000, "expected a number from 1 to 20000", &args->clients);
	case FLAG_OPS:
		return read_count(text, &args->ops);
	case FLAG_DURATION:
		return read_ttl(text, &args->duration_ms);
	case FLAG_RATIO:
		return read_ratio(text, &args->ratio_put, &args->ratio_get);
	case FLAG_WRITE:
		return read_write(text, &args->write);
	case FLAG_SIZE:
		return text_size(text, 0, 16u << 20, &args->size) ? NULL
								  : "expected a size up to 16MiB, like 100 or 4KiB";
	case FLAG_KEYS:
		return read_count(text, &args->keys);
	case FLAG_SEED:
		return text_count(text, 0, UINT64_C(1) << 63, &args->seed) ? NULL : "expected a number";
	case FLAG_KEEP:
		return read_switch(text, &args->keep);
	case FLAG_NAME:
		return strlen(text) <= 64 ? read_text(text, &args->name) : "expected at most 64 bytes";
	case FLAG_PARTITIONS:
		return read_small(text, 16, 4096, "expected a power of two from 16 to 4096", &args->partitions);
	case FLAG_REPLICAS:
		return read_small(text, 1, 7, "expected an odd number from 1 to 7", &args->replicas);
	case FLAG_RTT:
		return NULL; /* dev up reads the text */
	case FLAG_ADD:
		return read_switch(text, &args->add);
	case FLAG_CLIENT:
		return read_text(text, &args->client);
	case FLAG_RENEW:
		return read_switch(text, &args->renew);
	case FLAG_REDIS:
		return read_switch(text, &args->redis);
	case FLAG_SHARED_NAME:
		return read_text(text, &args->shared_name);
	case FLAG_REPLACE:
		return *text ? read_text(text, &args->replace) : "expected a node name";
	case FLAG_GONE:
		return read_switch(text, &args->gone);
	case FLAG_EPOCH:
		return text_count(text, 1, UINT64_MAX, &args->epoch)
			       ? NULL
			       : "expected the epoch shown by kvctl cluster plan";
	case FLAG_FORCE:
		return read_switch(text, &args->force);
	case FLAG_PLAN:
		return read_switch(text, &args->plan);
	case FLAG_WAIT:
		return read_switch(text, &args->wait);
	case FLAG_SCRUB:
		return read_switch(text, &args->scrub);
	case FLAG_NODE:
		return *text ? read_text(text, &args->node) : "expected a node name as shown by kvctl node ls";
	case FLAG_TIMES:
		return read_count(text, &args->times);
	case FLAG_CONFIG:
		return *text ? read_text(text, &args->config) : "expected a path";
	case FLAG_ENCRYPTION_KEY_FILE:
		return *text ? read_text(text, &args->encryption_key_files) : "expected a path";
	case FLAG_SURVIVORS:
		return *text ? read_text(text, &args->survivors) : "expected node names separated by commas";
	case FLAG_CLUSTER:
		return *text ? read_text(text, &args->cluster) : "expected a name";
	case FLAG_SOURCE_BUCKET:
		return read_bucket_text(text, &args->source_bucket);
	case FLAG_INTO:
		return read_bucket_text(text, &args->into);
	case FLAG_OVERWRITE:
		return read_switch(text, &args->overwrite);
	case FLAG_DRY_RUN:
		return read_switch(text, &args->dry_run);
	case FLAG_KEEP_FOR:
	case FLAG_KEEP_OLD:
		return read_ttl(text, &args->keep_ms);
	case FLAG_BACKLOG:
		return read_ttl(text, &args->backlog_ms);
	case FLAG_BACKLOG_SIZE:
		return text_size(text, 1, INT64_MAX, &args->backlog_bytes) ? NULL : "expected a size, like 10GiB";
	case FLAG_ONCE:
		return read_switch(text, &args->once);
	case FLAG_UNENCRYPTED:
		return read_switch(text, &args->unencrypted);
	case FLAG_AT:
		return read_text(text, &args->at);
	case FLAG_ALL_DATABASES:
		return read_switch(text, &args->all_databases);
	case FLAG_FOLLOW:
		return read_switch(text, &args->follow);
	case FLAG_STRICT:
		return read_switch(text, &args->strict);
	case FLAG_WITHOUT_ARCHIVE:
		return read_switch(text, &args->without_archive);
	case FLAG_YES:
		return read_switch(text, &args->yes);
	case FLAG_TRACE:
		return read_switch(text, &args->trace);
	case FLAG_TRACEPARENT:
		return read_text(text, &args->traceparent); /* the library checks it */
	case FLAG_WITHIN:
		return read_ttl(text, &args->within_ms);
	case FLAG_DIR:
		return *text ? read_text(text, &args->dir) : "expected a path";
	case FLAG_MIX:
		return read_text(text, &args->mix);
	case FLAG_DISTRIBUTION:
		return read_distribution(text, &args->zipf);
	case FLAG_KEY_SIZE:
		return read_small(text, 1, 64, "expected a number from 1 to 64", &args->key_size);
	case FLAG_PRELOAD:
		return read_switch(text, &args->preload);
	case FLAG_RATE:
		return text_count(text, 1, 10000000, &args->rate) ? NULL : "expected a number from 1 to 10000000";
	case FLAG_THREADS:
		return read_small(text, 1, 64, "expected a number from 1 to 64", &args->threads);
	case FLAG_INTERVAL:
	case FLAG_MARK_INTERVAL:
		return read_ttl(text, &args->interval_ms);
	case FLAG_WRITES:
		return read_switch(text, &args->writes);
	case FLAG_HELP:
		return read_switch(text, &args->help);
	case FLAG_VERSION:
		return read_switch(text, &args->version);
	case FLAG_COUNT:
		break;
	}
	KV_UNREACHABLE("no such flag");
}

/** getopt's tables for the set ALLOWED. Values above 255 stand for long options. */
struct tables {
	struct option longs[FLAG_COUNT + 1];
	char shorts[3 * FLAG_COUNT + 3];
};

enum { LONG_BASE = 256 };

static void build_tables(struct tables *t, flag_set allowed, bool leading)
{
	size_t longs = 0, shorts = 0;
	*t = (struct tables){0};
	if (leading)
		t->shorts[shorts++] = '+';
	t->shorts[shorts++] = ':';
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (!flag_set_has(allowed, (enum flag)flag))
			continue;
		const struct flag_info *info = flag_info((enum flag)flag);
		int has_value = info->value ? required_argument : no_argument;
		t->longs[longs++] = (struct option){info->name, has_value, NULL, LONG_BASE + flag};
		if (info->letter) {
			t->shorts[shorts++] = info->letter;
			if (has_value == required_argument)
				t->shorts[shorts++] = ':';
		}
	}
}

static enum flag flag_of(int code, flag_set allowed)
{
	if (code >= LONG_BASE)
		return (enum flag)(code - LONG_BASE);
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (flag_set_has(allowed, (enum flag)flag) && flag_info((enum flag)flag)->letter == code)
			return (enum flag)flag;
	}
	KV_UNREACHABLE("a letter getopt was not given");
}

static void explain_unknown(const char *word, flag_set allowed, struct buf *why)
{
	char name[64];
	snprintf(name, sizeof name, "%s", word + strspn(word, "-"));
	name[strcspn(name, "=")] = '\0';
	bool sets_policy = flag_set_has(allowed, FLAG_RETENTION);
	if (sets_policy && (strcmp(name, flag_info(FLAG_STRONG_WRITES)->name) == 0 ||
			    strcmp(name, flag_info(FLAG_NO_INDEX)->name) == 0)) {
		buf_printf(why, "--%s is fixed when a bucket is created; create another one and copy the keys",
			   name);
		return;
	}
	const char *names[FLAG_COUNT] = {NULL};
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (flag_set_has(allowed, (enum flag)flag))
			names[flag] = flag_info((enum flag)flag)->name;
	}
	const char *nearest = text_nearest(name, names, FLAG_COUNT);
	buf_printf(why, "unknown flag --%s", name);
	if (nearest)
		buf_printf(why, "; did you mean --%s?", nearest);
}

/** getopt refused something: optopt is the letter, the code of a long option, or 0 for an unknown one. */
static void explain_mistake(char **argv, int code, flag_set allowed, struct buf *why)
{
	if (code == ':' && optopt >= LONG_BASE)
		buf_printf(why, "--%s needs a value (%s)", flag_info(flag_of(optopt, allowed))->name,
			   flag_info(flag_of(optopt, allowed))->help);
	else if (code == ':')
		buf_printf(why, "-%c needs a value (%s)", optopt, flag_info(flag_of(optopt, allowed))->help);
	else if (optopt >= LONG_BASE)
		buf_printf(why, "--%s takes no value", flag_info(flag_of(optopt, allowed))->name);
	else if (optopt != 0)
		buf_printf(why, "unknown flag -%c", optopt);
	else
		explain_unknown(argv[optind - 1], allowed, why);
}

/* getopt takes "-5" and "-inf" for flags. While it works the minus of such words is another byte. */
enum { MINUS = '\1' };

/** Lists the words that it changes in HIDDEN, which ends with NULL. */
static void hide_minus(int argc, char **argv, char **hidden)
{
	for (int i = 1; i < argc && strcmp(argv[i], "--") != 0; i++) {
		const char *digits = argv[i] + 1;
		if (argv[i][0] == '-' && *digits &&
		    (digits[strspn(digits, "0123456789.")] == '\0' || strcmp(digits, "inf") == 0)) {
			argv[i][0] = MINUS;
			*hidden++ = argv[i];
		}
	}
}

/** Restores WORD if it is among HIDDEN, or with NULL all of them. */
static void show_minus(char **hidden, const char *word)
{
	for (; *hidden; hidden++) {
		if (!word || *hidden == word)
			**hidden = '-';
	}
}

static int parse_words(struct args *args, int argc, char **argv, char **hidden, flag_set allowed, bool leading,
		       struct buf *why)
{
	struct tables t;
	build_tables(&t, allowed, leading);
	opterr = 0;
	optind = 0; /* makes glibc start over, also after a scan that stopped early */
	for (enum flag previous = FLAG_COUNT;;) {
		int code = getopt_long(argc, argv, t.shorts, t.longs, NULL);
		if (code == -1)
			return optind;
		if (code == '?' || code == ':') {
			explain_mistake(argv, code, allowed, why);
			return 0;
		}
		enum flag flag = flag_of(code, allowed);
		/* For a command that sets a password, only the file that directly follows --user is the login's. */
		if (flag == FLAG_PASSWORD_FILE && previous != FLAG_USER &&
		    flag_set_has(allowed, FLAG_NEW_PASSWORD_FILE))
			flag = FLAG_NEW_PASSWORD_FILE;
		previous = flag;
		if (optarg && *optarg == MINUS)
			show_minus(hidden, optarg);
		bool is_level = flag == FLAG_CONSISTENCY || flag == FLAG_POLICY_LEVEL;
		if (is_level && optarg && strcmp(optarg, "bounded") == 0 && optind < argc &&
		    isdigit((unsigned char)*argv[optind])) {
			snprintf(args->level_words, sizeof args->level_words, "bounded %s", argv[optind++]);
			optarg = args->level_words;
		}
		const char *mistake = set_flag(args, flag, optarg);
		if (mistake) {
			buf_printf(why, "--%s %s: %s", flag_info(flag)->name, optarg ? optarg : "", mistake);
			return 0;
		}
		args->texts[flag] = optarg;
		args->given |= FLAG_BIT(flag);
		args->repeated |= args->typed & FLAG_BIT(flag);
		args->typed |= FLAG_BIT(flag);
	}
}

int args_parse(struct args *args, int argc, char **argv, flag_set allowed, bool leading, struct buf *why)
{
	int dashes = 1;
	while (dashes < argc && strcmp(argv[dashes], "--") != 0)
		dashes++;
	args->after_dashes = MAX(argc - dashes - 1, 0);
	CLEANUP(free_ptr) char **hidden = xcalloc((size_t)argc + 1, sizeof *hidden);
	CLEANUP(free_ptr) char **typed = xcalloc((size_t)argc + 1, sizeof *typed);
	memcpy(typed, argv, (size_t)argc * sizeof *typed);
	hide_minus(argc, argv, hidden);
	int first = parse_words(args, argc, argv, hidden, allowed, leading, why);
	show_minus(hidden, /* word= */ NULL);
	args->before_last_flag = 0;
	for (int i = 1, next = first; first > 0 && i < dashes; i++) {
		if (next < argc && typed[i] == argv[next])
			next++;
		else
			args->before_last_flag = next - first;
	}
	return first;
}

const char *args_default(struct args *args, enum flag flag, const char *text)
{
	KV_ASSERT(!args_given(args, flag));
	const char *mistake = set_flag(args, flag, text);
	if (mistake)
		return mistake;
	args->texts[flag] = text;
	args->given |= FLAG_BIT(flag);
	return NULL;
}

bool args_environment(struct args *args, flag_set allowed, struct buf *why)
{
	for (int flag = 0; flag < FLAG_COUNT; flag++) {
		if (!flag_set_has(allowed, (enum flag)flag) || !flag_info((enum flag)flag)->environment ||
		    args_given(args, (enum flag)flag))
			continue;
		CLEANUP(buf_release) struct buf name = BUF_INIT;
		flag_variable((enum flag)flag, &name);
		const char *text = getenv(buf_cstr(&name));
		if (!text || !*text)
			continue;
		const char *mistake = args_default(args, (enum flag)flag, text);
		if (mistake) {
			buf_printf(why, "%s=%s: %s", buf_cstr(&name), text, mistake);
			return false;
		}
	}
	return true;
}
