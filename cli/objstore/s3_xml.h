/* SPDX-License-Identifier: Apache-2.0 */
/** The XML documents of S3 and STS that the archive reads, through Expat. TEXT may be any bytes. */
#ifndef KV_CLI_OBJSTORE_S3_XML_H
#define KV_CLI_OBJSTORE_S3_XML_H

#include "base/buf.h"

/** Zero-initialised is valid. */
struct s3_xml {
	/* Of a ListObjectsV2 result. on_object is set by the caller, and may be NULL. */
	void (*on_object)(void *arg, const char *key, uint64_t size);
	void *arg;
	bool is_listing, truncated;
	struct buf next_token;
	/* Of the credentials from STS. */
	struct buf access_key, secret_key, session_token, expiration;
	/* Of an error. */
	struct buf code, message;
};

/** Fills in DOCUMENT. False if TEXT is not well-formed, or has a document type declaration. */
MUST_USE bool s3_xml_parse(struct slice text, struct s3_xml *document);

/** " CODE: MESSAGE" in OUT, fit for a terminal, or "" if DOCUMENT is no error. */
const char *s3_xml_error(const struct s3_xml *document, struct buf *out);

/** Fits CLEANUP. */
void s3_xml_release(struct s3_xml *document);

#endif
