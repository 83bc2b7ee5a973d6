/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A small YAML file as a tree with line numbers, for kvd's configuration and kvctl's contexts.
 *
 * The tree is built from libyaml's events, because its own loader has no limits and its time grows with the square of the
 * nesting depth. Size and depth are limited here, and aliases, which could multiply both, are refused.
 */
#ifndef KV_BASE_YAML_TREE_H
#define KV_BASE_YAML_TREE_H

#include "base/buf.h"
#include "base/status.h"

#define YAML_TREE_SIZE_MAX  (1u << 20)
#define YAML_TREE_DEPTH_MAX 16

enum yaml_tree_kind {
	YAML_TREE_EMPTY, /* nothing is written */
	YAML_TREE_NULL,  /* null or ~, without quotes */
	YAML_TREE_TEXT,
	YAML_TREE_LIST,
	YAML_TREE_MAP, /* its items are key, value, key, value */
};

/** Owns its text and items. */
struct yaml_tree {
	enum yaml_tree_kind kind;
	unsigned line; /* from 1 */
	char *text;    /* as written; NULL for lists and maps */
	struct yaml_tree *items;
	size_t count;
};

/**
 * Parses the one document of YAML; a text without one gives YAML_TREE_EMPTY. KV_INVALID: WHY gets a line `FILE:line: cause`.
 * RET is to be released in any case.
 */
enum kv_status yaml_tree_parse(struct slice yaml, const char *file, struct yaml_tree *ret, struct buf *why);

/** Accepts a zeroed struct. Fits CLEANUP. */
void yaml_tree_release(struct yaml_tree *tree);

static inline bool yaml_tree_is_unset(const struct yaml_tree *tree)
{
	return tree->kind == YAML_TREE_EMPTY || tree->kind == YAML_TREE_NULL;
}

/** Appends a text, or the texts of a list separated by commas. False for anything else. */
MUST_USE bool yaml_tree_join(const struct yaml_tree *tree, struct buf *out);

/** Reads true, false, yes, no, on or off, in any case. False for anything else. */
MUST_USE bool yaml_tree_bool(const char *text, bool *ret);

#endif
