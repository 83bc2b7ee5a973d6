/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Interprets a collector's reply by the rules of OTLP/HTTP: a 2xx status may still reject spans (`partialSuccess`), and only
 * 429, 502, 503 and 504 may be retried, no earlier than `Retry-After` says (RFC 9110, section 10.2.3).
 *
 * Pure. The input is borrowed and untrusted. There are no errors: a header or body that cannot be parsed counts as absent.
 */
#ifndef KV_SERVER_OTLP_REPLY_H
#define KV_SERVER_OTLP_REPLY_H

#include "base/slice.h"
#include "base/types.h"

enum otlp_verdict {
	OTLP_REFUSED,  /* sending the request again cannot help */
	OTLP_ACCEPTED, /* all of it but rejected_spans, which must not be sent again */
	OTLP_RETRY,
};

struct otlp_reply {
	int status; /* HTTP */
	enum otlp_verdict verdict;
	uint64_t rejected_spans;
	usec_t retry_after_us; /* from now; 0: not given, or in the past */
	char message[160];     /* the collector's explanation, cut to fit, or a general one */
};

/** RETRY_AFTER is the value of that header, or NULL. WALL_US is the present time, for a header that holds a date. */
void otlp_reply_read(int status, const char *retry_after, struct slice body, usec_t wall_us,
		     struct otlp_reply *ret);

#endif
