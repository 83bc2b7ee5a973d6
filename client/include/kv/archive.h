/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a continuous backup and a standby cluster are built from; `kvctl archive` is their user. The conventions of
 * <kv/client.h> apply. All calls block. The role
 * backup allows all of them but kv_archive_end and those of a standby, which need admin.
 *
 * An archiver takes the lock, follows the changes of all buckets, and reads a base after each KV_CHANGE_RESYNC. It may
 * read a newer base at any time. To restore a mark that was requested after a base had been read to its end, apply the
 * base, and then all changes from the last mark or resync before the base was opened, up to that mark. The last row of a
 * key wins.
 *
 * The result holds every strong write that was acknowledged before the mark began, none that began after it ended, and
 * never a part of a transaction.
 */
#ifndef KV_ARCHIVE_H
#define KV_ARCHIVE_H

#include <kv/client.h>
#include <kv/types.h>

#ifdef __cplusplus
extern "C" {
#endif

#pragma GCC visibility push(default)

/** Bytes in the name of an archiver, or of a standby's source. */
#define KV_ARCHIVE_NAME_MAX 200

/** The lock of an archiver that has not reported for this long can be taken by another. */
#define KV_ARCHIVE_LEASE_MS 10000

/* ---- The archiver's lock ------------------------------------------------------------------------------------- */

struct kv_archive_options {
	uint32_t size;        /* sizeof(struct kv_archive_options) */
	uint32_t interval_ms; /* between marks, by which their age is judged; 0: 10 seconds */
	const char *name;     /* shown to operators, such as the host and the URL; may be NULL */
	/* How long, and how much on each node, changes are kept for an archiver that is away. 0: 24 hours, and 1 GiB. */
	uint64_t retention_ms, retention_bytes;
};

#define KV_ARCHIVE_OPTIONS_INIT {sizeof(struct kv_archive_options), 0, NULL, 0, 0}

/**
 * Makes the caller the cluster's archiver. From then until kv_archive_end, the nodes keep the changes of all buckets and
 * report the age of the newest mark. RET_TOKEN is a fencing token: it is higher than that of every earlier archiver of
 * this cluster. KV_CONDITION_FAILED: another archiver holds the lock; the message names it.
 */
enum kv_status kv_archive_lock(struct kv_client *client, const struct kv_archive_options *options,
			       uint64_t *ret_token, struct kv_error *err);

/**
 * Renews the lock; call it every few seconds. MARK_MS is the ended_ms of the newest mark that is stored and can be
 * restored, or 0. KV_CONDITION_FAILED: the lock was taken over, or archiving has ended.
 */
enum kv_status kv_archive_report(struct kv_client *client, uint64_t token, uint64_t mark_ms, struct kv_error *err);

/** Lets another archiver take the lock at once. The cluster still counts as archived. */
enum kv_status kv_archive_unlock(struct kv_client *client, uint64_t token, struct kv_error *err);

/**
 * Declares that the cluster is not archived any more: nodes stop keeping its changes, and stop reporting the age of the
 * newest mark. KV_CONDITION_FAILED: an archiver holds the lock.
 */
enum kv_status kv_archive_end(struct kv_client *client, struct kv_error *err);

/* ---- Changes, marks and bases -------------------------------------------------------------------------------- */

/** Later releases may add kinds. Ignore those that you do not know. */
enum kv_change_kind {
	KV_CHANGE_PUT = 1,
	KV_CHANGE_DELETE = 2, /* also an expiry. The key keeps its fencing token */
	KV_CHANGE_RESYNC =
		3,         /* earlier changes are unknown: open a new base. It comes first if there is no cursor */
	KV_CHANGE_MARK = 4 /* the changes up to here are a consistent state */
};

/** The library owns it, and later releases may add fields at its end. */
struct kv_change {
	enum kv_change_kind kind;
	uint32_t bucket;
	struct kv_slice key;
	struct kv_slice value; /* of a put, as it is stored */
	enum kv_type type;     /* of the value */
	uint64_t expires_ms;   /* of a put, since 1970; 0: never */
	uint64_t fence;        /* the highest fencing token that the key has seen; 0: none */
	struct kv_version version;

	uint64_t mark;               /* of a mark: what kv_changes_mark returned */
	uint64_t began_ms, ended_ms; /* of a mark, on the cluster's clock */
	/* Changes that are opened with it miss nothing after this one, but may repeat earlier ones. Opaque, at most
	 * 8192 bytes; absent in a base. */
	struct kv_slice cursor;
	/* Of a mark: the nodes whose eventual writes it may lack, like "n1, n4". "": none. */
	const char *lacks;
};

struct kv_changes;

/**
 * Follows the changes of all buckets, from CURSOR or, if that is absent, from now. The changes of a key come in order, and
 * a value that is overwritten quickly may be skipped. A cursor that is too old, or from another cluster, leads to
 * KV_CHANGE_RESYNC. KV_REFUSED: the cluster is not archived; call kv_archive_lock first.
 */
enum kv_status kv_changes_open(struct kv_client *client, struct kv_slice cursor, struct kv_changes **ret_changes,
			       struct kv_error *err);

/**
 * Requests a mark, which begins after this call and arrives among the changes. Returns its number; these count from 1. The
 * cluster tries until it succeeds, and a request replaces one that has not been answered. Keep calling kv_changes_next
 * meanwhile: transactions wait while the mark's last changes are fetched, though never for long. Thread-safe.
 */
uint64_t kv_changes_mark(struct kv_changes *changes);

/**
 * Returns the next change, which is valid until the next call. It fails like kv_watch_next: after KV_DEADLINE and
 * KV_UNAVAILABLE call it again; any other error is final.
 */
enum kv_status kv_changes_next(struct kv_changes *changes, uint32_t wait_ms, const struct kv_change **ret_change,
			       struct kv_error *err);

/** Accepts NULL. */
void kv_changes_close(struct kv_changes *changes);

struct kv_base;

/**
 * Reads all keys of all buckets strongly, in no order: a KV_CHANGE_PUT for each value, and a KV_CHANGE_DELETE for each
 * deleted key that has a fencing token. It is no snapshot. Another thread may follow the changes meanwhile.
 * After a KV_CHANGE_RESYNC, use the client that has received it: marks may lack a write otherwise.
 */
enum kv_status kv_base_open(struct kv_client *client, struct kv_base **ret_base, struct kv_error *err);

/** KV_NOT_FOUND: the base is complete. After another error, a further call tries again from the same place. */
enum kv_status kv_base_next(struct kv_base *base, const struct kv_change **ret_change, struct kv_error *err);

/** The position after the last key, valid until the next call. Opaque, at most 8192 bytes; absent if no key follows. */
struct kv_slice kv_base_tell(struct kv_base *base);

/**
 * Makes a base that was just opened continue at POSITION, which any client of this cluster may have got from kv_base_tell. Together
 * the two are one base only if no change is lost between them: see kv_change.cursor. KV_INVALID: it is no such position.
 */
enum kv_status kv_base_seek(struct kv_base *base, struct kv_slice position, struct kv_error *err);

/** Accepts NULL. */
void kv_base_close(struct kv_base *base);

/* ---- Large collections --------------------------------------------------------------------------------------- */

#define KV_ARCHIVE_PAGES_MAX 128

struct kv_page_ref {
	uint64_t tree, number, stamp;
};

/**
 * Changes and bases hold whole collections, and fail with KV_TOO_LARGE at one above limits.value_size. With "omit_large" in the
 * configuration they hold a large one as it is stored: a root under its key, and pages under reserved keys
 * (docs/internals/storage-format.md). Read a new base when you turn that on.
 *
 * This reads the root or pages of one KEY like kv_get, and needs only the grant to read that key.
 *
 * If COUNT is 0, the item has the stored value. Otherwise its value is a list with an element for each of the first PAGES, at
 * least one. An element is empty if the collection no longer has that page.
 */
enum kv_status kv_archive_pages(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				const struct kv_page_ref *pages, size_t count, struct kv_item *ret_item,
				struct kv_error *err);

/* ---- The catalog --------------------------------------------------------------------------------------------- */

/**
 * The settings, buckets, roles and users with their password hashes, with every change that was acknowledged before this
 * call. RET_TEXT is lines of JSON as `kvd --read-backup --catalog` prints them, and one {"type":"dropped","number":N} for
 * each dropped bucket. Equal catalogs give equal text. Free it with free().
 */
enum kv_status kv_archive_catalog(struct kv_client *client, char **ret_text, struct kv_error *err);

/** Replaces the password of a user by a HASH from such a catalog; NULL or "" removes it. Needs admin. */
enum kv_status kv_user_import_password(struct kv_client *client, const char *name, const char *hash,
				       unsigned timeout_ms, struct kv_error *err);

/** The same, but the present password stays valid for KEEP_OLD_MS, or for 30 days if that is less. */
enum kv_status kv_user_import_rotation(struct kv_client *client, const char *name, const char *hash,
				       uint64_t keep_old_ms, unsigned timeout_ms, struct kv_error *err);

/* ---- A restore ----------------------------------------------------------------------------------------------- */

/**
 * Records that the cluster is being filled from SOURCE, a name of the backup or mark, which kv_archive_info then returns.
 * KV_CONDITION_FAILED: the cluster is a standby, or its record is no longer PREVIOUS ("": none). Needs admin.
 */
enum kv_status kv_restore_begin(struct kv_client *client, const char *previous, const char *source,
				struct kv_error *err);

/* ---- A standby ----------------------------------------------------------------------------------------------- */

/**
 * Makes the cluster a standby of SOURCE, a name for operators. Until kv_standby_end, it refuses writes of keys with
 * KV_REFUSED, except those of CLIENT. If it is a standby already, CLIENT takes over from the earlier writer.
 * The same holds for changes of buckets, users and roles.
 */
enum kv_status kv_standby_begin(struct kv_client *client, const char *source, struct kv_error *err);

/**
 * Reports that the mark that ended at MARK_MS is applied completely. KV_CONDITION_FAILED: another client has taken over, or
 * the standby was promoted; all writes of CLIENT are then refused.
 */
enum kv_status kv_standby_report(struct kv_client *client, uint64_t mark_ms, struct kv_error *err);

/**
 * Promotes the standby: all clients may write, except earlier writers of the standby other than CLIENT. It is no error if the
 * cluster is no standby. KV_CONDITION_FAILED: CLIENT has called kv_standby_begin, and another has taken over since.
 */
enum kv_status kv_standby_end(struct kv_client *client, struct kv_error *err);

/* ---- State --------------------------------------------------------------------------------------------------- */

struct kv_archive_info {
	uint32_t size; /* set it to sizeof(struct kv_archive_info) */
	bool archived; /* between kv_archive_lock and kv_archive_end */
	bool locked;   /* an archiver has reported within KV_ARCHIVE_LEASE_MS */
	bool standby;
	uint32_t interval_ms;
	uint64_t token;    /* of the last archiver */
	uint64_t now_ms;   /* the cluster's clock */
	uint64_t since_ms; /* when archiving began */
	uint64_t mark_ms;  /* the newest that was reported; 0: none */
	uint64_t
		standby_mark_ms; /* the same for a standby. After a failure of nodes it may be that of an earlier report */
	char archiver[KV_ARCHIVE_NAME_MAX + 1];
	char source[KV_ARCHIVE_NAME_MAX + 1]; /* of the standby, or else of kv_restore_begin */
};

/** What one node knows. It needs no quorum, and the role backup or monitor. */
enum kv_status kv_archive_info(struct kv_client *client, struct kv_archive_info *info, struct kv_error *err);

#pragma GCC visibility pop

#ifdef __cplusplus
}
#endif

#endif
