/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/otlp_reply.h"

#include <jansson.h>
#include <time.h>

#include "base/base.h"

/** Reads TEXT if it is all digits. A number beyond 32 bits becomes UINT32_MAX, which exceeds every count and pause here. */
static bool read_decimal(const char *text, uint64_t *ret)
{
	if (*text == '\0' || text[strspn(text, "0123456789")] != '\0')
		return false;
	unsigned long long value = strtoull(text, NULL, 10);
	*ret = MIN(value, (unsigned long long)UINT32_MAX);
	return true;
}

static usec_t read_retry_after_us(const char *text, usec_t wall_us)
{
	uint64_t seconds;
	if (read_decimal(text, &seconds))
		return seconds * USEC_PER_SEC;
	struct tm parts = {0};
	time_t at = strptime(text, "%a, %d %b %Y %H:%M:%S GMT", &parts) ? timegm(&parts) : 0;
	usec_t at_us = at > 0 ? (usec_t)at * USEC_PER_SEC : 0;
	return at_us - MIN(at_us, wall_us);
}

/** Protobuf's JSON mapping writes a 64-bit integer as a string, and readers accept a number too. */
static uint64_t read_count(const json_t *value)
{
	uint64_t count;
	if (json_is_string(value))
		return read_decimal(json_string_value(value), &count) ? count : 0;
	double number = json_number_value(value);
	return number > 0 ? (uint64_t)MIN(number, (double)UINT32_MAX) : 0;
}

static enum otlp_verdict verdict_of(int status)
{
	if (status >= 200 && status < 300)
		return OTLP_ACCEPTED;
	return status == 429 || status == 502 || status == 503 || status == 504 ? OTLP_RETRY : OTLP_REFUSED;
}

void otlp_reply_read(int status, const char *retry_after, struct slice body, usec_t wall_us, struct otlp_reply *ret)
{
	KV_ASSERT(status > 0);
	*ret = (struct otlp_reply){.status = status, .verdict = verdict_of(status)};
	if (retry_after)
		ret->retry_after_us = read_retry_after_us(retry_after, wall_us);
	json_t *root =
		body.size ? json_loadb((const char *)body.data, body.size, JSON_DECODE_INT_AS_REAL, NULL) : NULL;
	const char *message = json_string_value(json_object_get(root, "message"));
	if (ret->verdict == OTLP_ACCEPTED) {
		const json_t *partial = json_object_get(root, "partialSuccess");
		ret->rejected_spans = read_count(json_object_get(partial, "rejectedSpans"));
		message = json_string_value(json_object_get(partial, "errorMessage"));
	}
	snprintf(ret->message, sizeof ret->message, "%s",
		 message && *message ? message : "rejected by the collector");
	json_decref(root);
}
