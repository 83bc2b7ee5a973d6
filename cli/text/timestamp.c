/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/timestamp.h"

#include <ctype.h>
#include <strings.h>

#include "cli/text/text.h"

struct timestamp timestamp_of(uint64_t ms)
{
	KV_ASSERT(ms <= TIMESTAMP_MS_MAX);
	struct timestamp stamp;
	struct tm parts;
	time_t seconds = (time_t)(ms / 1000);
	size_t size = strftime(stamp.text, sizeof stamp.text, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &parts));
	snprintf(stamp.text + size, sizeof stamp.text - size, ".%03uZ", (unsigned)(ms % 1000));
	return stamp;
}

/** Takes COUNT digits, and one of the characters in AFTER unless that is empty. */
static bool take(const char **at, int count, const char *after, int *ret)
{
	for (*ret = 0; count > 0; count--, (*at)++) {
		if (!isdigit((unsigned char)**at))
			return false;
		*ret = *ret * 10 + (**at - '0');
	}
	return !*after || (**at && strchr(after, *(*at)++));
}

/** The date and the time, as if in UTC. The seconds and their fraction are optional. */
static bool take_time_ms(const char **at, int64_t *ret)
{
	struct tm given = {0};
	if (!take(at, 4, "-", &given.tm_year) || !take(at, 2, "-", &given.tm_mon) ||
	    !take(at, 2, "Tt ", &given.tm_mday) || !take(at, 2, ":", &given.tm_hour) ||
	    !take(at, 2, "", &given.tm_min))
		return false;
	bool has_seconds = **at == ':';
	int64_t fraction_ms = 0;
	*at += has_seconds;
	if (has_seconds && !take(at, 2, "", &given.tm_sec))
		return false;
	if (has_seconds && **at == '.' && isdigit((unsigned char)(*at)[1])) {
		for (int64_t weight = 100; isdigit((unsigned char)*++*at); weight /= 10)
			fraction_ms += weight * (**at - '0');
	}
	given.tm_year -= 1900;
	given.tm_mon -= 1;
	if (given.tm_sec == 60) /* a leap second */
		given.tm_sec = 59;
	struct tm normal = given;
	*ret = (int64_t)timegm(&normal) * 1000 + fraction_ms;
	return normal.tm_mon == given.tm_mon && normal.tm_mday == given.tm_mday && normal.tm_min == given.tm_min &&
	       normal.tm_hour == given.tm_hour;
}

static bool read_offset_ms(const char *at, int64_t *ret)
{
	int hours, minutes = 0;
	at += *at == ' ';
	*ret = 0;
	if (strcasecmp(at, "Z") == 0 || strcasecmp(at, "UTC") == 0 || strcasecmp(at, "GMT") == 0)
		return true;
	char sign = *at++;
	if ((sign != '+' && sign != '-') || !take(&at, 2, "", &hours))
		return false;
	bool has_minutes = *at != '\0';
	at += *at == ':';
	if (has_minutes && !take(&at, 2, "", &minutes))
		return false;
	*ret = (int64_t)(hours * 60 + minutes) * (sign == '-' ? -60000 : 60000);
	return !*at && hours < 24 && minutes < 60;
}

/** Subtracts one or more durations, like "1h30m". */
static bool read_ago(const char *text, uint64_t now_ms, uint64_t *ret_ms)
{
	do {
		CLEANUP(buf_release) struct buf part = BUF_INIT;
		size_t size = strspn(text, "0123456789");
		uint64_t ago_ms;
		size += strcspn(text + size, "0123456789");
		buf_append_slice(&part, slice_of(text, size));
		if (!text_duration_ms(buf_cstr(&part), &ago_ms) || ago_ms > now_ms)
			return false;
		now_ms -= ago_ms;
		text += size;
	} while (*text);
	*ret_ms = now_ms;
	return true;
}

bool timestamp_parse(const char *text, uint64_t now_ms, uint64_t *ret_ms)
{
	int64_t ms, offset_ms;
	if (text[0] == '-')
		return read_ago(text + 1, now_ms, ret_ms);
	if (!take_time_ms(&text, &ms) || !read_offset_ms(text, &offset_ms) || ms < offset_ms ||
	    ms - offset_ms > (int64_t)TIMESTAMP_MS_MAX)
		return false;
	*ret_ms = (uint64_t)(ms - offset_ms);
	return true;
}
