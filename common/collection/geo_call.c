/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/geo_call.h"

#include "base/decimal.h"

bool geo_parse_point(struct coll_call *call, uint32_t at, struct geo_point *ret)
{
	KV_ASSERT(at + 1 < call->argc);
	if (!decimal_parse_double(call->argv[at], &ret->longitude) ||
	    !decimal_parse_double(call->argv[at + 1], &ret->latitude))
		return coll_fail(call, COLL_FLOAT_ERROR);
	return geo_is_on_map(*ret) ||
	       coll_fail(call, "invalid longitude,latitude pair %f,%f", ret->longitude, ret->latitude);
}

bool geo_parse_unit(struct coll_call *call, uint32_t at, double *ret)
{
	static const struct {
		const char *name;
		double metres;
	} units[] = {{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};
	for (size_t i = 0; i < ARRAY_SIZE(units); i++) {
		if (coll_arg_is(call, at, units[i].name)) {
			*ret = units[i].metres;
			return true;
		}
	}
	return coll_fail(call, "unsupported unit provided. please use M, KM, FT, MI");
}

static void reply_angle(struct coll_call *call, double angle)
{
	char text[DECIMAL_FLOAT_SIZE];
	const struct slice digits = decimal_format_float(angle, text);
	if (call->resp3)
		buf_printf(call->out, ",%.*s\r\n", (int)digits.size, (const char *)digits.data);
	else
		resp_reply_bulk(call->out, digits);
}

void geo_reply_point(struct coll_call *call, struct geo_point point)
{
	resp_reply_array(call->out, 2);
	reply_angle(call, point.longitude);
	reply_angle(call, point.latitude);
}

void geo_reply_distance(struct coll_call *call, double distance)
{
	char text[DECIMAL_DOUBLE_SIZE];
	snprintf(text, sizeof text, "%.4f", distance);
	resp_reply_text(call->out, text);
}
