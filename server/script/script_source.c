/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/script_source.h"

#include <sha1.h>

constexpr size_t QUOTED_SIZE_MAX = 128;

void script_sha1(struct slice bytes, char ret[SCRIPT_SHA_SIZE + 1])
{
	SHA1_CTX context;
	SHA1Init(&context);
	if (bytes.size > 0)
		SHA1Update(&context, bytes.data, bytes.size);
	SHA1End(&context, ret);
}

/** Removes and returns what precedes the first of SEPARATORS, and removes that one too. */
static struct slice take_until(struct slice *rest, const char *separators)
{
	size_t size = 0;
	while (size < rest->size && (rest->data[size] == '\0' || !strchr(separators, rest->data[size])))
		size++;
	struct slice word = slice_of(rest->data, size);
	size_t taken = MIN(size + 1, rest->size);
	*rest = slice_of(rest->data + taken, rest->size - taken);
	return word;
}

static bool skip_prefix(struct slice *text, const char *prefix)
{
	size_t size = strlen(prefix);
	if (text->size < size || memcmp(text->data, prefix, size) != 0)
		return false;
	*text = slice_of(text->data + size, text->size - size);
	return true;
}

static bool refuse(struct buf *error, const char *what, struct slice word)
{
	buf_printf(error, "-ERR %s%.*s\r\n", what, (int)MIN(word.size, QUOTED_SIZE_MAX), (const char *)word.data);
	return false;
}

static bool parse_flags(struct slice flags, struct buf *error, struct script_source *parsed)
{
	static const char *const ignored[] = {"allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys"};
	while (flags.size > 0) {
		struct slice flag = take_until(&flags, ",");
		bool known = slice_equal(flag, slice_str("no-writes"));
		parsed->no_writes |= known;
		for (size_t i = 0; i < ARRAY_SIZE(ignored); i++)
			known |= slice_equal(flag, slice_str(ignored[i]));
		if (!known)
			return refuse(error, "Unexpected flag in script shebang: ", flag);
	}
	return true;
}

bool script_source_parse(struct slice source, struct buf *error, struct script_source *ret)
{
	static const char blanks[] = " \t\r";
	struct script_source parsed = {.body = source};
	struct slice rest = source;
	if (skip_prefix(&rest, "#!")) {
		const uint8_t *end = memchr(source.data, '\n', source.size);
		if (!end)
			return refuse(error, "Invalid script shebang", slice_str(""));
		struct slice line = slice_of(source.data, (size_t)(end - source.data));
		parsed.has_shebang = true;
		parsed.body = slice_of(end, source.size - line.size);
		struct slice engine = take_until(&line, blanks);
		if (!slice_equal(engine, slice_str("#!lua"))) {
			(void)skip_prefix(&engine, "#!");
			buf_printf(error, "-ERR Could not find scripting engine '%.*s'\r\n",
				   (int)MIN(engine.size, QUOTED_SIZE_MAX), (const char *)engine.data);
			return false;
		}
		while (line.size > 0) {
			struct slice option = take_until(&line, blanks);
			if (option.size > 0 && !skip_prefix(&option, "flags="))
				return refuse(error, "Unknown lua shebang option: ", option);
			if (!parse_flags(option, error, &parsed))
				return false;
		}
	}
	*ret = parsed;
	return true;
}
