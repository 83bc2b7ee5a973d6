/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/flag_types.h"

#include <ctype.h>

#include "cli/text/text.h"

enum { NAME_SIZE_MAX = 64, SHARES_MAX = 64 };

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

static bool is_none(const struct flag_info *flag, const char *text)
{
	return flag->allows_none && strcmp(text, "none") == 0;
}

const char *flag_read_switch(const struct flag_info *flag, const char *text, bool *ret)
{
	static const struct word words[] = {{"1", 1}, {"true", 1}, {"yes", 1}, {"0", 0}, {"false", 0}, {"no", 0}};
	int value = 1;
	if (text && !choose(text, words, ARRAY_SIZE(words), &value))
		return "expected true or false";
	*ret = value;
	return NULL;
}

const char *flag_read_text(const struct flag_info *flag, const char *text, const char **ret)
{
	*ret = text;
	return NULL;
}

const char *flag_read_nonempty(const struct flag_info *flag, const char *text, const char **ret)
{
	KV_ASSERT(flag->expected);
	*ret = text;
	return *text ? NULL : flag->expected;
}

const char *flag_read_path(const struct flag_info *flag, const char *text, const char **ret)
{
	*ret = text;
	return *text ? NULL : "expected a path";
}

const char *flag_read_name(const struct flag_info *flag, const char *text, const char **ret)
{
	*ret = text;
	return strlen(text) <= NAME_SIZE_MAX ? NULL : "expected at most 64 bytes";
}

const char *flag_read_bucket_text(const struct flag_info *flag, const char *text, const char **ret)
{
	uint32_t number;
	const char *name;
	*ret = text;
	return flag_read_bucket(flag, text, &number, &name);
}

const char *flag_read_u32(const struct flag_info *flag, const char *text, uint32_t *ret)
{
	KV_ASSERT(flag->max <= UINT32_MAX);
	uint64_t value = 0;
	const char *mistake = flag_read_u64(flag, text, &value);
	*ret = (uint32_t)value;
	return mistake;
}

const char *flag_read_u64(const struct flag_info *flag, const char *text, uint64_t *ret)
{
	KV_ASSERT(flag->expected);
	if (is_none(flag, text)) {
		*ret = 0;
		return NULL;
	}

	return text_count(text, flag->min, flag->max, ret) ? NULL : flag->expected;
}

const char *flag_read_size(const struct flag_info *flag, const char *text, uint64_t *ret)
{
	KV_ASSERT(flag->expected);
	if (is_none(flag, text)) {
		*ret = 0;
		return NULL;
	}

	return text_size(text, flag->min, flag->max, ret) ? NULL : flag->expected;
}

const char *flag_read_count(const struct flag_info *flag, const char *text, uint64_t *ret)
{
	return text_count(text, 1, UINT64_C(1) << 48, ret) ? NULL : "expected a number above 0";
}

const char *flag_read_duration(const struct flag_info *flag, const char *text, uint64_t *ret)
{
	if (is_none(flag, text)) {
		*ret = 0;
		return NULL;
	}

	if (!text_duration_ms(text, ret) || *ret < 1)
		return "expected a duration with its unit, like 500ms, 30s, 5m, 12h or 7d";
	return NULL;
}

const char *flag_read_timeout(const struct flag_info *flag, const char *text, uint32_t *ret)
{
	uint64_t ms;
	if (!text_duration_ms(text, &ms) || ms < 1 || ms > 60000)
		return "expected a duration from 1ms to 60s, like 500ms or 5s";
	*ret = (uint32_t)ms;
	return NULL;
}

const char *flag_read_hash(const struct flag_info *flag, const char *text, uint64_t *ret)
{
	size_t digits = strspn(text, "0123456789abcdefABCDEF");
	if (digits == 0 || digits > 16 || text[digits])
		return "expected up to 16 hexadecimal digits";
	*ret = strtoull(text, NULL, 16);
	return NULL;
}

const char *flag_read_version(const struct flag_info *flag, const char *text, struct kv_version *ret)
{
	if (is_none(flag, text)) {
		*ret = (struct kv_version){0};
		return NULL;
	}

	if (kv_version_parse(text, ret))
		return NULL;
	return flag->allows_none ? "expected a version as shown by kvctl get -o json, or none"
				 : "expected a version as shown by kvctl get -o json";
}

const char *flag_read_distribution(const struct flag_info *flag, const char *text, double *ret)
{
	char *end = NULL;
	double exponent = 0.99;
	if (strcmp(text, "uniform") == 0) {
		*ret = 0;
		return NULL;
	}
	if (strncmp(text, "zipf", 4) != 0)
		return "expected uniform, zipf or zipf=EXPONENT";
	if (text[4]) {
		exponent = text[4] == '=' ? strtod(text + 5, &end) : 0;
		if (!(exponent >= 0.01 && exponent <= 10) || !end || *end)
			return "expected an exponent from 0.01 to 10, like zipf=0.99";
	}
	*ret = exponent;
	return NULL;
}

const char *flag_read_delimiter(const struct flag_info *flag, const char *text, char *ret)
{
	if (strcmp(text, "\\t") == 0)
		text = "\t";
	if (strlen(text) != 1 || (unsigned char)text[0] > '~' || strchr("\"\r\n", text[0]))
		return "expected one ASCII character other than a quote, like ';'";
	*ret = text[0];
	return NULL;
}

const char *flag_read_acks(const struct flag_info *flag, const char *text, enum kv_acks *ret)
{
	static const struct word words[] = {{"any", KV_ACKS_ANY},
					    {"1", KV_ACKS_ONE},
					    {"one", KV_ACKS_ONE},
					    {"local", KV_ACKS_LOCAL},
					    {"majority", KV_ACKS_MAJORITY},
					    {"each", KV_ACKS_EACH},
					    {"all", KV_ACKS_ALL}};
	if (is_none(flag, text)) {
		*ret = KV_ACKS_DEFAULT;
		return NULL;
	}

	int value;
	if (!choose(text, words, ARRAY_SIZE(words), &value))
		return "expected any, 1, local, majority, each or all";
	*ret = (enum kv_acks)value;
	return NULL;
}

const char *flag_read_replies(const struct flag_info *flag, const char *text, enum kv_replies *ret)
{
	static const struct word words[] = {{"1", KV_REPLIES_ONE},
					    {"one", KV_REPLIES_ONE},
					    {"local", KV_REPLIES_LOCAL},
					    {"majority", KV_REPLIES_MAJORITY},
					    {"all", KV_REPLIES_ALL}};
	if (is_none(flag, text)) {
		*ret = KV_REPLIES_DEFAULT;
		return NULL;
	}

	int value;
	if (!choose(text, words, ARRAY_SIZE(words), &value))
		return "expected 1, local, majority or all";
	*ret = (enum kv_replies)value;
	return NULL;
}

const char *flag_read_choice(const struct flag_info *flag, const char *text, enum rows_choice *ret)
{
	bool yes;
	if (flag_read_switch(flag, text, &yes))
		return "expected yes or no";
	*ret = yes ? ROWS_YES : ROWS_NO;
	return NULL;
}

const char *flag_read_format(const struct flag_info *flag, const char *text, enum rows_format *ret)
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

const char *flag_read_output(const struct flag_info *flag, const char *text, enum output_format *ret)
{
	static const struct word words[] = {
		{"table", OUTPUT_TABLE}, {"json", OUTPUT_JSON}, {"jsonl", OUTPUT_JSONL}, {"raw", OUTPUT_RAW}};
	int value;
	if (!choose(text, words, ARRAY_SIZE(words), &value))
		return "expected table, json, jsonl or raw";
	*ret = (enum output_format)value;
	return NULL;
}

const char *flag_read_write(const struct flag_info *flag, const char *text, enum write_kind *ret)
{
	static const struct word words[] = {
		{"put", WRITE_PUT}, {"cas", WRITE_CAS}, {"incr", WRITE_INCR}, {"append", WRITE_APPEND}};
	int value;
	if (!choose(text, words, ARRAY_SIZE(words), &value))
		return "expected put, cas, incr or append";
	*ret = (enum write_kind)value;
	return NULL;
}

const char *flag_read_level(const struct flag_info *flag, const char *text, enum kv_level *ret,
			    uint32_t *ret_staleness_ms)
{
	static const struct word words[] = {
		{"strong", KV_LEVEL_STRONG},     {"quorum", KV_LEVEL_STRONG},       {"session", KV_LEVEL_SESSION},
		{"eventual", KV_LEVEL_EVENTUAL}, {"available", KV_LEVEL_AVAILABLE},
	};
	if (is_none(flag, text)) {
		*ret = KV_LEVEL_DEFAULT;
		*ret_staleness_ms = 0;
		return NULL;
	}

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

const char *flag_read_bucket(const struct flag_info *flag, const char *text, uint32_t *ret_number,
			     const char **ret_name)
{
	if (isalpha((unsigned char)*text)) {
		*ret_number = 0;
		*ret_name = text;
		return strlen(text) <= NAME_SIZE_MAX ? NULL : "expected a name of at most 64 bytes";
	}

	uint64_t number;
	if (!text_count(text, 0, UINT32_MAX, &number))
		return "expected a name, or a number up to 4294967295";
	*ret_number = (uint32_t)number;
	*ret_name = NULL;
	return NULL;
}

const char *flag_read_hashed_text(const struct flag_info *flag, const char *text, const char **ret,
				  uint64_t *ret_hash)
{
	*ret = text;
	*ret_hash = kv_hash(kv_slice_str(text));
	return NULL;
}

const char *flag_read_ratio(const struct flag_info *flag, const char *text, uint32_t *ret_put, uint32_t *ret_get)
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

const char *flag_read_share(const struct flag_info *flag, const char *text, uint32_t *ret_share,
			    uint32_t *ret_shares)
{
	static const char expected[] = "expected K/N, like 2/4, with K from 1 to N and N up to 64";
	uint64_t share, shares;
	const char *slash = strchr(text, '/');
	if (!slash || !text_count(slash + 1, 1, SHARES_MAX, &shares))
		return expected;

	CLEANUP(buf_release) struct buf first = BUF_INIT;
	buf_append(&first, text, (size_t)(slash - text));
	if (!text_count(buf_cstr(&first), 1, shares, &share))
		return expected;

	*ret_share = (uint32_t)share;
	*ret_shares = (uint32_t)shares;
	return NULL;
}
