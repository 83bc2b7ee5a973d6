/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/geo.h"

#include <math.h>
#include <stdlib.h>

#include "base/panic.h"

constexpr double EARTH_RADIUS = 6372797.560856; /* that of Redis */
constexpr double RADIANS_PER_DEGREE = M_PI / 180;
constexpr double POLE = 90;
constexpr double MARGIN = 1e-5; /* degrees around an area: more than a cell, and than any rounding error */

enum { GRID_BITS = 26, GRID_CELLS = 1 << GRID_BITS };

static double radians(double angle) { return angle * RADIANS_PER_DEGREE; }

static double degrees(double angle) { return angle / RADIANS_PER_DEGREE; }

/* ---- Scores ---- */

/** Moves bit n to bit 2n. */
static uint64_t spread(uint32_t number)
{
	uint64_t bits = 0;
	for (; number != 0; number &= number - 1)
		bits |= UINT64_C(1) << 2 * __builtin_ctz(number);
	return bits;
}

/** The reverse, which ignores the odd bits. */
static uint32_t gather(uint64_t bits)
{
	static const uint64_t masks[] = {0x5555555555555555, 0x3333333333333333, 0x0f0f0f0f0f0f0f0f,
					 0x00ff00ff00ff00ff, 0x0000ffff0000ffff};
	for (uint32_t i = 0; i < ARRAY_SIZE(masks); i++) {
		bits &= masks[i];
		bits |= bits >> (1u << i);
	}
	return (uint32_t)bits;
}

static uint64_t interleave(uint32_t column, uint32_t row) { return spread(column) << 1 | spread(row); }

/** Of ANGLE on an axis from -LIMIT to LIMIT. The upper limit itself has a cell beyond the grid. */
static uint32_t cell_of(double angle, double limit)
{
	KV_ASSERT(fabs(angle) <= limit);
	return (uint32_t)((angle + limit) / (2 * limit) * GRID_CELLS);
}

static double middle_of(uint32_t cell, double limit)
{
	double low = (double)cell / GRID_CELLS * (2 * limit) - limit;
	double high = ((double)cell + 1) / GRID_CELLS * (2 * limit) - limit;
	return MIN((low + high) / 2, limit);
}

bool geo_is_on_map(struct geo_point point)
{
	return fabs(point.longitude) <= GEO_LONGITUDE_MAX && fabs(point.latitude) <= GEO_LATITUDE_MAX;
}

uint64_t geo_score_of(struct geo_point point)
{
	return interleave(cell_of(point.longitude, GEO_LONGITUDE_MAX), cell_of(point.latitude, GEO_LATITUDE_MAX));
}

struct geo_point geo_point_of(double score)
{
	uint64_t bits = fabs(score) < 0x1p63 ? (uint64_t)(int64_t)score : 0;
	return (struct geo_point){middle_of(gather(bits >> 1), GEO_LONGITUDE_MAX),
				  middle_of(gather(bits), GEO_LATITUDE_MAX)};
}

/* The standard's grid reaches the poles. The 52 bits fill ten digits, and Redis adds a zero. */
void geo_format(struct geo_point point, char text[GEO_TEXT_SIZE])
{
	enum { DIGIT_BITS = 5, DIGITS = 2 * GRID_BITS / DIGIT_BITS };
	static const char digits[] = "0123456789bcdefghjkmnpqrstuvwxyz";
	static_assert(DIGITS + sizeof "0" == GEO_TEXT_SIZE);

	uint64_t bits = interleave(cell_of(point.longitude, GEO_LONGITUDE_MAX), cell_of(point.latitude, POLE));
	for (int i = 0; i < DIGITS; i++)
		text[i] = digits[(bits >> (2 * GRID_BITS - (i + 1) * DIGIT_BITS)) % (1u << DIGIT_BITS)];
	memcpy(text + DIGITS, "0", sizeof "0");
}

/* ---- Areas ---- */

static double distance_on_meridian(struct geo_point a, struct geo_point b)
{
	return EARTH_RADIUS * fabs(radians(b.latitude) - radians(a.latitude));
}

/* The haversine formula. */
double geo_distance(struct geo_point a, struct geo_point b)
{
	if (!islessgreater(a.longitude, b.longitude))
		return distance_on_meridian(a, b);

	double north = sin((radians(b.latitude) - radians(a.latitude)) / 2);
	double east = sin((radians(b.longitude) - radians(a.longitude)) / 2);
	double haversine = north * north + cos(radians(a.latitude)) * cos(radians(b.latitude)) * east * east;
	return 2 * EARTH_RADIUS * asin(sqrt(MIN(haversine, 1.0)));
}

struct geo_point geo_centre_of(const struct geo_area *polygon)
{
	double x = 0, y = 0, z = 0;
	for (uint32_t i = 0; i < polygon->corner_count; i++) {
		double longitude = radians(polygon->corners[i].longitude);
		double latitude = radians(polygon->corners[i].latitude);
		x += cos(latitude) * cos(longitude);
		y += cos(latitude) * sin(longitude);
		z += sin(latitude);
	}
	return (struct geo_point){degrees(atan2(y, x)), degrees(atan2(z, sqrt(x * x + y * y)))};
}

/** Whether the edge from A to B crosses the parallel of POINT to the east of it. */
static bool passes_east(struct geo_point a, struct geo_point b, struct geo_point point)
{
	if ((a.latitude > point.latitude) == (b.latitude > point.latitude))
		return false;
	double share = (point.latitude - a.latitude) / (b.latitude - a.latitude);
	return point.longitude < a.longitude + share * (b.longitude - a.longitude);
}

bool geo_area_has(const struct geo_area *area, struct geo_point point)
{
	if (area->shape == GEO_CIRCLE)
		return geo_distance(area->centre, point) <= area->radius;

	if (area->shape == GEO_BOX) {
		const struct geo_point abreast = {area->centre.longitude, point.latitude};
		return distance_on_meridian(area->centre, point) <= area->height / 2 &&
		       geo_distance(point, abreast) <= area->width / 2;
	}

	KV_ASSERT(area->shape == GEO_POLYGON);
	uint32_t crossings = 0;
	for (uint32_t i = 0; i < area->corner_count; i++)
		crossings += passes_east(area->corners[i], area->corners[(i + 1) % area->corner_count], point);
	return crossings % 2 == 1;
}

/* ---- Covering an area ---- */

/** Its edges may lie beyond those of the map. */
struct bounds {
	double west, east, south, north;
};

/** The longitudes, to either side, that a small circle with the angular RADIUS around a point at LATITUDE spans. */
static double reach_of(double radius, double latitude)
{
	if (radius + radians(fabs(latitude) + MARGIN) >= M_PI_2)
		return GEO_LONGITUDE_MAX;
	return degrees(asin(sin(radius) / cos(radians(latitude))));
}

static struct bounds bounds_around(struct geo_point centre, double east, double north)
{
	return (struct bounds){centre.longitude - east, centre.longitude + east, centre.latitude - north,
			       centre.latitude + north};
}

static struct bounds bounds_of(const struct geo_area *area)
{
	if (area->shape == GEO_CIRCLE) {
		double radius = area->radius / EARTH_RADIUS;
		return bounds_around(area->centre, reach_of(radius, area->centre.latitude), degrees(radius));
	}

	/* A box spans the most longitudes where it is nearest to a pole. On one parallel, the haversine formula relates half angles. */
	if (area->shape == GEO_BOX) {
		double north = degrees(area->height / 2 / EARTH_RADIUS);
		double latitude = MIN(fabs(area->centre.latitude) + north, GEO_LATITUDE_MAX);
		return bounds_around(area->centre, 2 * reach_of(area->width / 4 / EARTH_RADIUS, latitude), north);
	}

	KV_ASSERT(area->shape == GEO_POLYGON && area->corner_count > 0);
	struct bounds b = bounds_around(area->corners[0], 0, 0);
	for (const struct geo_point *p = area->corners; p < area->corners + area->corner_count; p++)
		b = (struct bounds){MIN(b.west, p->longitude), MAX(b.east, p->longitude), MIN(b.south, p->latitude),
				    MAX(b.north, p->latitude)};
	return b;
}

/** Columns or rows, of cells or of squares, from `first` up to, but without, `end`. */
struct band {
	uint32_t first, end;
};

/** The cells of the map between two angles. */
static struct band band_of(double from, double to, double limit)
{
	from = MAX(from - MARGIN, -limit);
	to = MIN(to + MARGIN, limit);
	return from <= to ? (struct band){cell_of(from, limit), cell_of(to, limit) + 1} : (struct band){0};
}

/** The squares of 2^SHIFT cells that hold the band CELLS. */
static struct band squares_of(struct band cells, uint32_t shift)
{
	return cells.end == 0 ? cells : (struct band){cells.first >> shift, ((cells.end - 1) >> shift) + 1};
}

/** The cells of an area. Of its columns, the first and the last band lie across the 180th meridian, and are mostly empty. */
struct footprint {
	struct band columns[3], rows;
};

static uint64_t count_squares(const struct footprint *f, uint32_t shift)
{
	const struct band rows = squares_of(f->rows, shift);
	uint64_t count = 0;
	for (size_t i = 0; i < ARRAY_SIZE(f->columns); i++) {
		const struct band columns = squares_of(f->columns[i], shift);
		count += (uint64_t)(columns.end - columns.first) * (rows.end - rows.first);
	}
	return count;
}

static uint32_t list_squares(const struct footprint *f, uint32_t shift, struct geo_range *ret)
{
	const struct band rows = squares_of(f->rows, shift);
	uint32_t count = 0;
	for (size_t i = 0; i < ARRAY_SIZE(f->columns); i++) {
		const struct band columns = squares_of(f->columns[i], shift);
		for (uint32_t column = columns.first; column < columns.end; column++) {
			for (uint32_t row = rows.first; row < rows.end; row++) {
				uint64_t square = interleave(column, row);
				ret[count++] = (struct geo_range){square << 2 * shift, (square + 1) << 2 * shift};
			}
		}
	}
	return count;
}

static int by_start(const void *left, const void *right)
{
	const struct geo_range *a = left, *b = right;
	return (a->from > b->from) - (a->from < b->from);
}

uint32_t geo_cover(const struct geo_area *area, struct geo_range ret[GEO_RANGES_MAX])
{
	const struct bounds b = bounds_of(area);
	struct footprint f = {.rows = band_of(b.south, b.north, GEO_LATITUDE_MAX)};
	for (int turns = -1; turns <= 1; turns++) {
		double offset = turns * 2 * GEO_LONGITUDE_MAX;
		f.columns[turns + 1] = band_of(b.west + offset, b.east + offset, GEO_LONGITUDE_MAX);
	}

	uint32_t shift = 0;
	while (count_squares(&f, shift) > GEO_RANGES_MAX)
		shift++;
	KV_ASSERT(shift <= GRID_BITS);
	uint32_t count = list_squares(&f, shift, ret);

	qsort(ret, count, sizeof *ret, by_start);
	uint32_t joined = 0;
	for (uint32_t i = 0; i < count; i++) {
		if (joined > 0 && ret[i].from <= ret[joined - 1].to)
			ret[joined - 1].to = ret[i].to;
		else
			ret[joined++] = ret[i];
	}
	return joined;
}
