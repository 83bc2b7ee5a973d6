/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Measures watches.
 *
 *     events kvd|etcd ADDRESS MILLISECONDS SIZE   one put at a time; prints a line for each, with the microseconds from
 *                                                 its start to its acknowledgement and to its event
 *     events hold ADDRESS BUCKET COUNT            prints "ready" when COUNT watches are parked, and keeps them until
 *                                                 standard input ends
 */
#include "bench/compare/events.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/sample_value.h"

enum { PAUSE_US = 1000 }; /* lets the slowest replica finish, so that a put does not queue behind the one before */

void events_die(const char *why)
{
	fprintf(stderr, "events: %s\n", why);
	exit(1);
}

static void measure(struct arrival (*put)(const char *key, struct slice value), unsigned long ms, size_t size)
{
	CLEANUP(free_ptr) uint8_t *value = xcalloc(1, size + 1);
	struct rng rng;
	rng_init(&rng, rng_entropy());
	for (usec_t end_us = clock_mono_us() + ms * USEC_PER_MSEC; clock_mono_us() < end_us; usleep(PAUSE_US)) {
		char key[64];
		snprintf(key, sizeof key, EVENTS_PREFIX "%" PRIu64, clock_mono_us());
		sample_value(&rng, size, value);
		usec_t began_us = clock_mono_us();
		struct arrival at = put(key, slice_of(value, size));
		printf("%" PRIu64 " %" PRIu64 "\n", at.ack_us - began_us, at.event_us - began_us);
	}
}

int main(int argc, char **argv)
{
	if (argc != 5)
		events_die("usage: events kvd|etcd ADDRESS MILLISECONDS SIZE, or events hold ADDRESS BUCKET COUNT");
	unsigned long first = strtoul(argv[3], NULL, 10), second = strtoul(argv[4], NULL, 10);
	if (strcmp(argv[1], "hold") == 0) {
		events_kvd_hold(argv[2], (uint32_t)first, (unsigned)second);
		puts("ready");
		fflush(stdout);
		while (getchar() != EOF)
			continue;
	} else if (strcmp(argv[1], "etcd") == 0) {
		events_etcd_open(argv[2]);
		measure(events_etcd_put, first, second);
	} else {
		events_kvd_open(argv[2]);
		measure(events_kvd_put, first, second);
	}
	return 0;
}
