/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/timestamp.h"

#include <ctype.h>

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

static bool take_seconds(const char **at, int64_t *ret)
{
	struct tm given = {0};
	if (!take(at, 4, "-", &given.tm_year) || !take(at, 2, "-", &given.tm_mon) ||
	    !take(at, 2, "Tt ", &given.tm_mday) || !take(at, 2, ":", &given.tm_hour) ||
	    !take(at, 2, ":", &given.tm_min) || !take(at, 2, "", &given.tm_sec))
		return false;
	given.tm_year -= 1900;
	given.tm_mon -= 1;
	if (given.tm_sec == 60) /* a leap second */
		given.tm_sec = 59;
	struct tm normal = given;
	*ret = timegm(&normal);
	return normal.tm_mon == given.tm_mon && normal.tm_mday == given.tm_mday && normal.tm_min == given.tm_min &&
	       normal.tm_hour == given.tm_hour;
}

static bool read_offset(const char *at, int *ret_seconds)
{
	int hours, minutes;
	char sign = *at++;
	*ret_seconds = 0;
	if (sign == 'Z' || sign == 'z')
		return !*at;
	if ((sign != '+' && sign != '-') || !take(&at, 2, ":", &hours) || !take(&at, 2, "", &minutes))
		return false;
	*ret_seconds = (sign == '-' ? -60 : 60) * (hours * 60 + minutes);
	return !*at && hours < 24 && minutes < 60;
}

bool timestamp_parse(const char *text, uint64_t now_ms, uint64_t *ret_ms)
{
	uint64_t ago_ms;
	if (text[0] == '-') {
		if (!text_duration_ms(text + 1, &ago_ms) || ago_ms > now_ms)
			return false;
		*ret_ms = now_ms - ago_ms;
		return true;
	}
	int64_t seconds, fraction_ms = 0;
	int offset;
	if (!take_seconds(&text, &seconds))
		return false;
	if (text[0] == '.' && isdigit((unsigned char)text[1])) {
		for (int64_t weight = 100; isdigit((unsigned char)*++text); weight /= 10)
			fraction_ms += weight * (*text - '0');
	}
	if (!read_offset(text, &offset) || seconds < offset ||
	    seconds - offset > (int64_t)(TIMESTAMP_MS_MAX / 1000))
		return false;
	*ret_ms = (uint64_t)((seconds - offset) * 1000 + fraction_ms);
	return true;
}
