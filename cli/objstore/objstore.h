/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Object storage with put, get, list and delete: a directory (file:///dir) or a prefix of an S3 bucket (s3://bucket/prefix).
 *
 * A name is "FILE" or "FOLDER/FILE", of letters, digits, '-' and '.'. A put is atomic and durable: a reader sees the whole
 * object or none. Any number of threads may share a store. Calls block, and retry what may pass.
 *
 * Every call can fail with KV_IO, KV_DENIED, KV_INVALID (no credentials), KV_UNAVAILABLE (the retries ran out) or KV_CLOSED (Ctrl-C).
 */
#ifndef KV_CLI_OBJSTORE_OBJSTORE_H
#define KV_CLI_OBJSTORE_OBJSTORE_H

#include "base/buf.h"
#include "base/status.h"

enum { OBJSTORE_NAME_ROOM = 96 };

struct objstore_entry {
	char name[OBJSTORE_NAME_ROOM];
	uint64_t size;
};

/** Zero-initialised is empty. */
struct objstore_listing {
	struct objstore_entry *entries;
	size_t count;
	size_t capacity; /* private */
};

/** The objects of one folder whose names lie between two bounds, both excluded. */
struct objstore_range {
	const char *folder;         /* with its slash */
	const char *after, *before; /* whole names; NULL: no bound */
};

/** A back end embeds this. */
struct objstore {
	enum kv_status (*put)(struct objstore *s, const char *name, struct slice bytes, bool if_absent,
			      struct error *err);
	enum kv_status (*get)(struct objstore *s, const char *name, size_t size_max, struct buf *out,
			      struct error *err);
	enum kv_status (*list)(struct objstore *s, const struct objstore_range *range, struct objstore_listing *out,
			       struct error *err);
	enum kv_status (*remove)(struct objstore *s, const char *name, struct error *err);
	void (*close)(struct objstore *s);
};

/** Makes no request. A request that moves no byte for STALL_MS is retried. KV_INVALID: bad URL or AWS_* variables. */
enum kv_status objstore_open(const char *url, unsigned stall_ms, struct objstore **ret, struct error *err);

/** NULL is allowed. */
void objstore_close(struct objstore *s);

/** KV_NO_SPACE: the storage is full. */
enum kv_status objstore_put(struct objstore *s, const char *name, struct slice bytes, struct error *err);

/**
 * A put that leaves an existing object as it is. That is no error, since it may be from an attempt whose response was lost: read the
 * object to learn who won. Storage without conditional writes replaces it.
 */
enum kv_status objstore_create(struct objstore *s, const char *name, struct slice bytes, struct error *err);

/** Replaces the content of OUT. KV_NOT_FOUND. KV_CORRUPT: the object is larger than SIZE_MAX. */
enum kv_status objstore_get(struct objstore *s, const char *name, size_t size_max, struct buf *out,
			    struct error *err);

/** Replaces the content of OUT, in the order of the names. Objects with other kinds of names are left out. */
enum kv_status objstore_list(struct objstore *s, const struct objstore_range *range, struct objstore_listing *out,
			     struct error *err);

/** An object that does not exist is no error. */
enum kv_status objstore_delete(struct objstore *s, const char *name, struct error *err);

/** Fits CLEANUP. */
void objstore_listing_release(struct objstore_listing *listing);

/* ---- For back ends ---- */

/** Adds NAME, which may be any text, if it is a valid name in RANGE. */
void objstore_listing_add(struct objstore_listing *listing, const struct objstore_range *range, const char *name,
			  uint64_t size);

enum kv_status objstore_file_open(const char *directory, struct objstore **ret, struct error *err);

/** LOCATION is "bucket" or "bucket/prefix". */
enum kv_status objstore_s3_open(const char *location, unsigned stall_ms, struct objstore **ret, struct error *err);

#endif
