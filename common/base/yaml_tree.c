/* SPDX-License-Identifier: Apache-2.0 */
#include "base/yaml_tree.h"

#include <strings.h>
#include <yaml.h>

struct yaml_tree_parse {
	yaml_parser_t parser;
	yaml_event_t event; /* the current one */
	struct slice yaml;
	const char *file;
	struct buf *why;
};

static bool refuse(struct yaml_tree_parse *p, const char *cause)
{
	buf_printf(p->why, "%s:%zu: %s\n", p->file, p->event.start_mark.line + 1, cause);
	return false;
}

static bool advance(struct yaml_tree_parse *p)
{
	yaml_event_delete(&p->event);
	if (yaml_parser_parse(&p->parser, &p->event))
		return true;
	const char *problem = p->parser.problem ? p->parser.problem : "unreadable";
	const char *advice = "";
	size_t line = p->parser.problem_mark.line + 1;
	if (p->parser.error == YAML_READER_ERROR) { /* which has an offset in place of a line */
		advice = "; save the file as UTF-8";
		for (size_t i = 0; i < MIN(p->parser.problem_offset, p->yaml.size); i++)
			line += p->yaml.data[i] == '\n';
	} else if (strstr(problem, "cannot start any token")) { /* also others, but rarely */
		advice = "; YAML is indented with blanks, not tabs";
	}
	buf_printf(p->why, "%s:%zu: not YAML: %s%s\n", p->file, line, problem, advice);
	return false;
}

static bool read_scalar(struct yaml_tree_parse *p, struct yaml_tree *tree)
{
	const char *text = (const char *)p->event.data.scalar.value;
	if (strlen(text) != p->event.data.scalar.length)
		return refuse(p, "a value contains a NUL character; remove it");
	bool plain = p->event.data.scalar.plain_implicit;
	tree->text = xstrdup(text);
	if (plain && text[0] == '\0')
		tree->kind = YAML_TREE_EMPTY;
	else if (plain && (strcmp(text, "~") == 0 || strcasecmp(text, "null") == 0))
		tree->kind = YAML_TREE_NULL;
	else
		tree->kind = YAML_TREE_TEXT;
	return true;
}

/** Reads the node that begins with the current event, and stops at its last event. */
/* NOLINTNEXTLINE(misc-no-recursion): bounded by YAML_TREE_DEPTH_MAX */
static bool read_node(struct yaml_tree_parse *p, unsigned depth, struct yaml_tree *tree)
{
	*tree = (struct yaml_tree){.line = (unsigned)p->event.start_mark.line + 1};
	if (p->event.type == YAML_SCALAR_EVENT)
		return read_scalar(p, tree);
	if (p->event.type == YAML_ALIAS_EVENT)
		return refuse(p, "aliases are not allowed; write the value out");
	if (depth == YAML_TREE_DEPTH_MAX) {
		buf_printf(p->why, "%s:%u: nested deeper than %u levels; check the brackets and the indentation\n",
			   p->file, tree->line, YAML_TREE_DEPTH_MAX);
		return false;
	}
	tree->kind = p->event.type == YAML_MAPPING_START_EVENT ? YAML_TREE_MAP : YAML_TREE_LIST;
	for (size_t capacity = 0; advance(p);) {
		if (p->event.type == YAML_MAPPING_END_EVENT || p->event.type == YAML_SEQUENCE_END_EVENT) {
			KV_ASSERT(tree->kind == YAML_TREE_LIST || tree->count % 2 == 0);
			return true;
		}
		if (tree->count == capacity) {
			capacity = 2 * capacity + 2;
			tree->items = xrealloc(tree->items, capacity * sizeof *tree->items);
		}
		if (!read_node(p, depth + 1, &tree->items[tree->count++]))
			break;
	}
	return false;
}

/** Empty documents, as a stray `---` makes them, do not count. */
static bool read_stream(struct yaml_tree_parse *p, struct yaml_tree *tree)
{
	while (advance(p)) {
		if (p->event.type == YAML_STREAM_END_EVENT)
			return true;
		if (p->event.type != YAML_DOCUMENT_START_EVENT)
			continue;
		if (!advance(p))
			break;
		if (p->event.type == YAML_SCALAR_EVENT && p->event.data.scalar.length == 0)
			continue;
		if (tree->line != 0)
			return refuse(
				p, "a second document begins here and would be ignored; remove the --- above it");
		if (!read_node(p, 0, tree))
			break;
	}
	return false;
}

enum kv_status yaml_tree_parse(struct slice yaml, const char *file, struct yaml_tree *ret, struct buf *why)
{
	*ret = (struct yaml_tree){0};
	if (yaml.size == 0)
		return KV_OK; /* libyaml takes no absent text */
	if (yaml.size > YAML_TREE_SIZE_MAX) {
		buf_printf(why, "%s: larger than %u MiB; this is no configuration\n", file,
			   YAML_TREE_SIZE_MAX >> 20);
		return KV_INVALID;
	}
	struct yaml_tree_parse p = {.yaml = yaml, .file = file, .why = why};
	int initialized = yaml_parser_initialize(&p.parser);
	KV_ASSERT(initialized);
	yaml_parser_set_input_string(&p.parser, yaml.data, yaml.size);
	bool good = read_stream(&p, ret);
	yaml_event_delete(&p.event);
	yaml_parser_delete(&p.parser);
	return good ? KV_OK : KV_INVALID;
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by YAML_TREE_DEPTH_MAX */
void yaml_tree_release(struct yaml_tree *tree)
{
	for (size_t i = 0; i < tree->count; i++)
		yaml_tree_release(&tree->items[i]);
	free(tree->items);
	free(tree->text);
	*tree = (struct yaml_tree){0};
}

bool yaml_tree_join(const struct yaml_tree *tree, struct buf *out)
{
	if (tree->kind == YAML_TREE_TEXT)
		buf_append_str(out, tree->text);
	if (tree->kind != YAML_TREE_LIST)
		return tree->kind == YAML_TREE_TEXT;
	for (size_t i = 0; i < tree->count; i++) {
		if (tree->items[i].kind != YAML_TREE_TEXT)
			return false;
		buf_printf(out, "%s%s", i > 0 ? "," : "", tree->items[i].text);
	}
	return true;
}

bool yaml_tree_bool(const char *text, bool *ret)
{
	static const char *const words[] = {"false", "true", "no", "yes", "off", "on"};
	for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
		if (strcasecmp(text, words[i]) == 0) {
			*ret = i % 2 == 1;
			return true;
		}
	}
	return false;
}
