/* SPDX-License-Identifier: Apache-2.0 */
/* How the library treats a node's refusal of a poll. tests/cluster/test_watch.c has the events of real nodes. */
#include "tests/support/test.h"

#include <kv/watch.h>

#include "tests/support/bed.h"

static void opening_a_watch_waits_for_room_only_until_its_timeout(void **state)
{
	struct bed b = bed_make(1, "20000");
	struct kv_watch_options options = KV_WATCH_OPTIONS_INIT;
	struct kv_watch *watch;
	const struct fake_step crowded = {
		.action = FAKE_STATUS, .count = 1, .status = KV_AGAIN, .retry_after_ms = 10000};
	const struct fake_step too_late = {.action = FAKE_STATUS, .count = 1, .status = KV_REFUSED};
	fake_script(b.f, 0, crowded);
	fake_script(b.f, 0, too_late);
	options.timeout_ms = 500;
	assert_int_equal(kv_watch_open(b.client, &options, &watch, &b.err), KV_DEADLINE);
	bed_free(&b);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(opening_a_watch_waits_for_room_only_until_its_timeout),
	};
	return test_run("client_watch", tests);
}
