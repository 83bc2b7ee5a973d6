/* SPDX-License-Identifier: Apache-2.0 */
#include "server/config/config_yaml.h"

#include <ctype.h>

#include "base/yaml_tree.h"

enum { MISTAKES_MAX = 20 };

/** A key that was uncommented without the line of its section. YAML gives it to the section before. */
struct orphan {
	const struct config_key *key;
	size_t line, section_line;
};

struct walk {
	const char *file;
	const struct config_key *keys;
	size_t count;
	struct config_text *texts;
	struct buf *why;
	struct orphan orphans[MISTAKES_MAX];
	size_t orphan_count;
	unsigned mistakes; /* told so far; the reading goes on to find the others */
	size_t section_lines
		[CONFIG_KEYS_MAX]; /* where the section of each key began, at the place of its first key; 0: not yet */
};

/** Begins the message of a mistake; the caller goes on behind it. */
static void note(struct walk *w, size_t line)
{
	buf_printf(w->why, "%s:%zu: ", w->file, line);
	w->mistakes++;
}

unsigned config_distance(const char *a, const char *b)
{
	enum { LONGEST = 64 };
	size_t a_size = strlen(a), b_size = strlen(b);
	if (a_size >= LONGEST || b_size >= LONGEST)
		return LONGEST;
	unsigned row[LONGEST];
	for (unsigned j = 0; j <= b_size; j++)
		row[j] = j;
	for (unsigned i = 1; i <= a_size; i++) {
		unsigned diagonal = row[0];
		row[0] = i;
		for (unsigned j = 1; j <= b_size; j++) {
			unsigned replaced = diagonal + (a[i - 1] != b[j - 1]);
			diagonal = row[j];
			row[j] = MIN(replaced, MIN(row[j], row[j - 1]) + 1);
		}
	}
	return row[b_size];
}

/** The words that may stand where NAME stands: sections and bare keys at the top, keys inside a section. */
static const char *word_at(const struct walk *w, const char *section, size_t i)
{
	const struct config_key *key = &w->keys[i];
	if (section)
		return strcmp(key->section, section) == 0 ? key->name : NULL;
	if (key->section[0] == '\0')
		return key->name;
	return i > 0 && strcmp(w->keys[i - 1].section, key->section) == 0 ? NULL : key->section;
}

/** The key whose word begins LINE, after any spaces and before a colon. NULL if there is none in SECTION. */
static const struct config_key *key_in_line(const struct walk *w, const char *section, struct slice line)
{
	while (line.size > 0 && line.data[0] == ' ')
		line = slice_of(line.data + 1, line.size - 1);
	const uint8_t *colon = line.size > 0 ? memchr(line.data, ':', line.size) : NULL;
	if (!colon)
		return NULL;

	const struct slice word = slice_of(line.data, (size_t)(colon - line.data));
	for (size_t i = 0; i < w->count; i++) {
		const char *allowed = word_at(w, section, i);
		if (allowed && slice_equal(word, slice_str(allowed)))
			return &w->keys[i];
	}
	return NULL;
}

/** The section that LINE, like "#limits:", would begin without its #. NULL for any other comment. */
static const char *commented_section(const struct walk *w, struct slice line)
{
	KV_ASSERT(line.size > 0 && line.data[0] == '#');
	while (isspace(line.data[line.size - 1]))
		line.size--;
	if (line.data[line.size - 1] != ':')
		return NULL;

	const struct config_key *first = key_in_line(w, NULL, slice_of(line.data + 1, line.size - 1));
	return first && *first->section ? first->section : NULL;
}

/** Reads the text itself, since the parser drops comments and may fail on the very line. */
static void find_orphans(struct walk *w, struct slice yaml)
{
	const char *section = NULL; /* the latest, if it is commented out */
	size_t section_line = 0;
	for (size_t at = 0, number = 1; at < yaml.size && w->orphan_count < MISTAKES_MAX; number++) {
		const uint8_t *start = yaml.data + at, *end = memchr(start, '\n', yaml.size - at);
		const struct slice line = slice_of(start, end ? (size_t)(end - start) : yaml.size - at);
		at += line.size + 1;

		if (*start == '#' && commented_section(w, line)) {
			section = commented_section(w, line);
			section_line = number;
		} else if (*start != ' ' && key_in_line(w, NULL, line)) {
			section = NULL;
		} else if (section && key_in_line(w, section, line)) {
			w->orphans[w->orphan_count++] =
				(struct orphan){key_in_line(w, section, line), number, section_line};
		}
	}
}

static bool is_orphan(const struct walk *w, size_t line)
{
	for (size_t i = 0; i < w->orphan_count; i++) {
		if (w->orphans[i].line == line)
			return true;
	}
	return false;
}

/** A file is valid in spite of them if the section before has keys of the same names. */
static void report_orphans(const struct walk *w, bool is_valid)
{
	for (size_t i = 0; i < w->orphan_count; i++) {
		const struct orphan *o = &w->orphans[i];
		buf_printf(w->why, "%s:%zu: ", w->file, o->line);
		if (is_valid)
			buf_printf(w->why, "warning: this does not set %s.%s, because that section is",
				   o->key->section, o->key->name);
		else
			buf_printf(w->why, "%s is in section %s, which is", o->key->name, o->key->section);
		buf_printf(w->why, " still commented out; remove the # in line %zu, and keep the key indented\n",
			   o->section_line);
	}
}

static void note_word(struct walk *w, const char *section, const char *word, size_t line)
{
	if (is_orphan(w, line)) {
		w->mistakes++; /* report_orphans explains it */
		return;
	}

	note(w, line);
	buf_printf(w->why, "unknown key \"%.40s\"%s%s; ", word, section ? " in section " : "",
		   section ? section : "");
	const char *nearest = NULL;
	for (size_t i = 0; i < w->count; i++) {
		const char *allowed = word_at(w, section, i);
		if (allowed && config_distance(word, allowed) <= 2 &&
		    (!nearest || config_distance(word, allowed) < config_distance(word, nearest)))
			nearest = allowed;
	}
	if (nearest)
		buf_printf(w->why, "did you mean \"%s\"? ", nearest);
	buf_append_str(w->why, "valid keys:");
	for (size_t i = 0; i < w->count; i++) {
		if (word_at(w, section, i))
			buf_printf(w->why, " %s", word_at(w, section, i));
	}
	buf_append_str(w->why, "\n");
}

/** Appends a text or a map of numbers as entries of a region list. False for anything else. */
static bool append_regions(const struct yaml_tree *value, struct buf *out)
{
	if (value->kind == YAML_TREE_TEXT)
		buf_printf(out, "%s%s", out->size ? "," : "", value->text);
	if (value->kind != YAML_TREE_MAP)
		return value->kind == YAML_TREE_TEXT;

	for (const struct yaml_tree *pair = value->items; pair < value->items + value->count; pair += 2) {
		if (pair[0].kind != YAML_TREE_TEXT || pair[1].kind != YAML_TREE_TEXT)
			return false;
		buf_printf(out, "%s%s=%s", out->size ? "," : "", pair[0].text, pair[1].text);
	}
	return true;
}

static bool join_regions(const struct yaml_tree *value, struct buf *out)
{
	if (value->kind != YAML_TREE_LIST)
		return append_regions(value, out);

	for (size_t i = 0; i < value->count; i++) {
		if (!append_regions(&value->items[i], out))
			return false;
	}
	return true;
}

/** Appends VALUE as one text. Returns NULL, or what a key of that KIND needs instead. */
static const char *join_value(enum config_kind kind, const struct yaml_tree *value, struct buf *out)
{
	if (kind == CONFIG_ADDRESSES)
		return yaml_tree_join(value, out) ? NULL : "a list of host:port";
	if (kind == CONFIG_REGIONS)
		return join_regions(value, out) ? NULL : "regions with their replicas, such as {east: 3, west: 3}";
	return value->kind != YAML_TREE_LIST && yaml_tree_join(value, out) ? NULL : "one value";
}

/** Takes the value of a key. Null leaves it unset. */
static void walk_value(struct walk *w, size_t index, unsigned line, const struct yaml_tree *value)
{
	CLEANUP(buf_release) struct buf joined = BUF_INIT;
	const struct config_key *key = &w->keys[index];
	struct config_text *text = &w->texts[index];
	bool takes_list = key->kind == CONFIG_ADDRESSES || key->kind == CONFIG_REGIONS;
	bool unset = value->kind == YAML_TREE_NULL || (takes_list && value->kind == YAML_TREE_EMPTY);
	const char *needed = unset ? NULL : join_value(key->kind, value, &joined);
	if (needed) {
		note(w, line);
		buf_printf(w->why, "%s needs %s\n", key->name, needed);
	} else if (text->line) {
		note(w, line);
		buf_printf(w->why, "%s is set twice, first on line %u\n", key->name, text->line);
	} else if (!unset) {
		text->value = xstrdup(buf_cstr(&joined));
	}
	text->line = line;
}

/** The place of the key or of the first key of the section that WORD names; if there is none, the count, after a message. */
static size_t find_word(struct walk *w, const char *section, const struct yaml_tree *word)
{
	const char *text = word->text ? word->text : "";
	for (size_t i = 0; i < w->count; i++) {
		if (word_at(w, section, i) && strcmp(word_at(w, section, i), text) == 0)
			return i;
	}
	note_word(w, section, text, word->line);
	return w->count;
}

/** False, with a last message, once there are too many mistakes. */
static bool may_go_on(struct walk *w, unsigned line)
{
	if (w->mistakes == MISTAKES_MAX) {
		note(w, line);
		buf_append_str(w->why, "too many errors, stopping; is this a kvd configuration file?\n");
	}
	return w->mistakes < MISTAKES_MAX;
}

/** FIRST: the place of the section's first key. An empty section leaves its keys at their defaults. */
static void walk_section(struct walk *w, size_t first, unsigned line, const struct yaml_tree *keys)
{
	const char *section = w->keys[first].section;
	if (w->section_lines[first] != 0) {
		note(w, line);
		buf_printf(w->why, "section %s appears twice, first on line %zu; merge the two\n", section,
			   w->section_lines[first]);
		return;
	}
	w->section_lines[first] = line;
	if (keys->kind != YAML_TREE_MAP && !yaml_tree_is_unset(keys)) {
		note(w, line);
		buf_printf(w->why, "%s is a section; indent its keys below it, or use {key: value}\n", section);
		return;
	}
	for (size_t i = 0; i < keys->count && may_go_on(w, keys->items[i].line); i += 2) {
		size_t index = find_word(w, section, &keys->items[i]);
		if (index < w->count)
			walk_value(w, index, keys->items[i].line, &keys->items[i + 1]);
	}
}

enum kv_status config_yaml_parse(struct slice yaml, const char *file, const struct config_key *keys, size_t count,
				 struct config_text *ret, struct buf *why)
{
	KV_ASSERT(count <= CONFIG_KEYS_MAX);
	CLEANUP(yaml_tree_release) struct yaml_tree top = {0};
	struct walk w = {.file = file, .keys = keys, .count = count, .texts = ret, .why = why};
	find_orphans(&w, yaml);
	if (yaml_tree_parse(yaml, file, &top, why) != KV_OK) {
		report_orphans(&w, /* is_valid= */ false);
		return KV_INVALID;
	}
	if (top.kind != YAML_TREE_MAP && !yaml_tree_is_unset(&top)) {
		note(&w, top.line);
		buf_append_str(why,
			       "the file must be a mapping of sections, like node: {data_dir: /var/lib/kvd}\n");
		return KV_INVALID;
	}
	for (size_t i = 0; i < top.count && may_go_on(&w, top.items[i].line); i += 2) {
		size_t index = find_word(&w, NULL, &top.items[i]);
		if (index < count && keys[index].section[0] != '\0')
			walk_section(&w, index, top.items[i].line, &top.items[i + 1]);
		else if (index < count)
			walk_value(&w, index, top.items[i].line, &top.items[i + 1]);
	}
	report_orphans(&w, w.mistakes == 0);
	return w.mistakes > 0 ? KV_INVALID : KV_OK;
}

void config_yaml_release(struct config_text *texts, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		free(texts[i].value);
		texts[i] = (struct config_text){0};
	}
}
