/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The objects that say what an archive holds, their names, and their content in JSON (docs/reference/archive.md).
 *
 * An archive mark names everything that restoring it needs, by name and SHA-256, and never another mark. So marks can be removed in any order,
 * and the one authenticated object vouches for all others. A long run of segments is a linked list of list objects, newest first,
 * which later marks share.
 *
 * Every name begins with the fencing token of the archiver that wrote it. Names therefore sort in the order of writing, and two
 * archivers never write the same one. The decoders accept any bytes.
 */
#ifndef KV_CLI_ARCHIVE_MANIFEST_H
#define KV_CLI_ARCHIVE_MANIFEST_H

#include <jansson.h>

#include "base/types.h"
#include "cli/archive/limits.h"
#include "cli/objstore/digest.h"
#include "cli/objstore/objstore.h"

#define MANIFEST_IDENTITY "kvd-archive"
#define MANIFEST_DRAFT    "draft"
#define MANIFEST_MARKS    "marks/"
#define MANIFEST_DATA     "data/"

enum { MANIFEST_CURSOR_SIZE_MAX = 8192, MANIFEST_LACKS_ROOM = 1024 };

struct object_name {
	char text[OBJSTORE_NAME_ROOM];
};

/** Identifies a segment, a list or a catalog. With token 0: none. */
struct object_id {
	uint64_t token, number;
};

int object_id_compare(struct object_id a, struct object_id b);
struct object_name object_id_name(struct object_id id);
MUST_USE bool object_id_parse(const char *name, struct object_id *ret);

struct object_ref {
	struct object_id id;
	uint64_t size; /* as stored */
	uint64_t rows; /* of a segment */
	struct digest digest;
};

/** Segments, oldest first: those of the list `earlier`, then these. It is the content of a list, too. */
struct chain {
	struct object_ref earlier;
	size_t count;
	struct object_ref segments[ARCHIVE_MARK_SEGMENTS_MAX];
};

/** What lies between a mark and the one before it. */
enum mark_gap {
	MARK_GAP_NONE,
	MARK_GAP_PAUSED, /* several intervals without a mark */
	MARK_GAP_RESYNC, /* changes were lost, so this mark has a new base */
};

/** What the name of a mark says. */
struct mark_id {
	uint64_t token;
	uint64_t number;  /* 1, 2, ... through the life of the archive */
	uint64_t time_ms; /* when it ended; it grows with the number */
	enum mark_gap gap;
};

struct object_name mark_id_name(struct mark_id id);
MUST_USE bool mark_id_parse(const char *name, struct mark_id *ret);

/** A base and the changes since it began. */
struct generation {
	struct object_id since; /* all its objects are later ones */
	struct object_ref base; /* a list */
	struct chain changes;
	uint64_t began_ms; /* unless it follows a gap: the time of the mark whose `last` is `since` */
	uint64_t base_bytes, changes_bytes; /* before compression */
	uint64_t key_id;                    /* that sealed the base */
};

/** The nodes whose eventual writes a mark may lack. */
struct mark_lacks {
	bool known;                      /* release 0.3.0 does not say */
	char names[MANIFEST_LACKS_ROOM]; /* like "n1, n4"; a longer list ends with "..." */
};

/** NAMES is NULL if they are not known. */
struct mark_lacks mark_lacks_of(const char *names);

/** Gives OBJECT the field "lacks", if that is known. */
void mark_lacks_describe(const struct mark_lacks *lacks, json_t *object);

struct archive_mark {
	struct mark_id id;
	char cluster[UUID_TEXT_SIZE];
	uint64_t first;        /* the number of the oldest mark that retention keeps */
	struct object_id last; /* it needs no later object, and later changes are in later ones */
	struct generation generation;
	struct object_ref catalog;
	struct mark_lacks lacks;
	size_t cursor_size;
	uint8_t cursor[MANIFEST_CURSOR_SIZE_MAX];
};

/** A base that is not finished, for the next archiver to continue. No restore needs it. */
struct archive_draft {
	/*
 * Its `generation` has the base so far, and all changes from `since` up to `cursor`. Its `id` is that of the
 * newest mark, or zeros; after a later mark the draft is void. It also has `cluster` and `last`, and nothing else.
 */
	struct archive_mark state;
	bool follows_mark; /* `cursor` is that mark's, so its generation goes on too */
	uint64_t rows;
	size_t position_size;
	uint8_t position[MANIFEST_CURSOR_SIZE_MAX]; /* from kv_base_tell */
};

/** Whose archive it is, and what it was told to keep. */
struct archive_identity {
	char cluster[UUID_TEXT_SIZE];
	uint64_t keep_ms;                   /* 0: unknown, since release 0.3.0 does not record it */
	uint64_t backlog_ms, backlog_bytes; /* 0: the default */
};

/* The encoders append to OUT. After a decoder has returned false, *RET is undefined. */

void manifest_encode_identity(const struct archive_identity *identity, struct buf *out);
MUST_USE bool manifest_decode_identity(struct slice text, struct archive_identity *ret);

void manifest_encode_list(const struct chain *chain, struct buf *out);

/** ID is the list's own. It may name only earlier objects, so following lists always ends. */
MUST_USE bool manifest_decode_list(struct slice text, struct object_id id, struct chain *ret);

void manifest_encode_draft(const struct archive_draft *draft, struct buf *out);
MUST_USE bool manifest_decode_draft(struct slice text, struct archive_draft *ret);

void manifest_encode_mark(const struct archive_mark *mark, struct buf *out);
MUST_USE bool manifest_decode_mark(struct slice text, struct archive_mark *ret);

#endif
