/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The JSON document of `kvctl txn`, as docs/reference/transactions.md describes it:
 *
 *   {"bucket": "bank", "if": [{"key": "a", "value": "100"}], "then": [{"op": "incr", "key": "a", "by": -10}]}
 *
 * Nothing in it is ignored, because a condition that is dropped would let a write through. Pure.
 */
#ifndef KV_CLI_DATA_TXN_DOCUMENT_H
#define KV_CLI_DATA_TXN_DOCUMENT_H

#include <kv/txn.h>

#include "base/buf.h"
#include "base/status.h"

/** Of a document's text: the largest transaction fits with every byte escaped. */
#define TXN_DOCUMENT_SIZE_MAX (8 * KV_TXN_LARGE_SIZE_MAX)

enum txn_verb {
	TXN_GET,
	TXN_PUT,
	TXN_DEL,
	TXN_INCR,
	TXN_APPEND,
	TXN_IF_VERSION, /* the first condition */
	TXN_IF_VALUE,
	TXN_IF_PRESENT,
	TXN_IF_ABSENT,
};

/** One entry of "if" or "then". */
struct txn_entry {
	enum txn_verb verb;
	char place[24];    /* like "then[2]" */
	struct buf bucket; /* a name or a number; empty: that of the command line */
	struct buf key, value;
	struct kv_version version;
	int64_t by;
	uint64_t ttl_ms;
};

/** The conditions come first. Zero-initialised is empty. */
struct txn_document {
	struct txn_entry *entries;
	size_t count;
};

/** Reads TEXT into an empty DOCUMENT, which is to be released after an error too. KV_INVALID, KV_TOO_LARGE. */
enum kv_status txn_document_parse(struct slice text, struct txn_document *document, struct error *err);

/** Fits CLEANUP. */
void txn_document_release(struct txn_document *document);

/** The "op" of an entry of "then". Static storage. */
const char *txn_verb_name(enum txn_verb verb);

#endif
