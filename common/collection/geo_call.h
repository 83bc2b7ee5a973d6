/* SPDX-License-Identifier: Apache-2.0 */
/** What the geospatial commands share: points, units and distances as arguments and in replies. Private to this folder. */
#ifndef KV_COLLECTION_GEO_CALL_H
#define KV_COLLECTION_GEO_CALL_H

#include "collection/call.h"
#include "collection/geo.h"

/** Reads the longitude in the argument AT, and the latitude after it. */
MUST_USE bool geo_parse_point(struct coll_call *call, uint32_t at, struct geo_point *ret);

/** Reads a unit of length, as its number of metres. */
MUST_USE bool geo_parse_unit(struct coll_call *call, uint32_t at, double *ret);

void geo_reply_point(struct coll_call *call, struct geo_point point);
void geo_reply_distance(struct coll_call *call, double distance);

#endif
