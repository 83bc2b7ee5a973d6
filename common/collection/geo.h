/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Places on the earth as the scores of a sorted set, and the areas in which a search looks for them.
 *
 * The map is a grid of 2^26 by 2^26 cells, and a score interleaves the bits of a cell's column and row, as in Redis. So each square
 * of 2^n cells that is aligned to its size is one range of scores (a Z-order curve). A search covers its area with the smallest such
 * squares of which GEO_RANGES_MAX are enough, and tests only the members in their ranges.
 *
 * The earth is a sphere. Angles are in degrees, and lengths in metres. All functions are pure.
 */
#ifndef KV_COLLECTION_GEO_H
#define KV_COLLECTION_GEO_H

#include "base/types.h"

#define GEO_LONGITUDE_MAX 180.0
#define GEO_LATITUDE_MAX  85.05112878 /* where the Mercator projection becomes a square */

enum { GEO_RANGES_MAX = 32, GEO_TEXT_SIZE = sizeof "sqc8b49rny0" };

struct geo_point {
	double longitude, latitude;
};

bool geo_is_on_map(struct geo_point point);

/** POINT is on the map. The score is an integer that a double holds exactly. */
uint64_t geo_score_of(struct geo_point point);

/** The centre of the cell. Any score gives some point on the map. */
struct geo_point geo_point_of(double score);

/** Writes the standard geohash of POINT, with a NUL. */
void geo_format(struct geo_point point, char text[GEO_TEXT_SIZE]);

/** Along a great circle. */
double geo_distance(struct geo_point a, struct geo_point b);

enum geo_shape { GEO_NO_SHAPE, GEO_CIRCLE, GEO_BOX, GEO_POLYGON };

/** All its points are on the map. */
struct geo_area {
	enum geo_shape shape;
	struct geo_point centre;
	double radius;
	double width, height; /* of a box, whose width is measured at the latitude of each point */
	const struct geo_point
		*corners; /* of a polygon, borrowed. Its edges are straight in longitude and latitude */
	uint32_t corner_count;
};

/** The mean direction of the corners of a polygon. */
struct geo_point geo_centre_of(const struct geo_area *polygon);

bool geo_area_has(const struct geo_area *area, struct geo_point point);

/** The scores from `from` up to, but without, `to`. */
struct geo_range {
	uint64_t from, to;
};

/** Writes disjoint, ascending ranges with the scores of all points in AREA, and returns their number. */
uint32_t geo_cover(const struct geo_area *area, struct geo_range ret[GEO_RANGES_MAX]);

#endif
