/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/region_list.h"

static void a_list_gives_its_regions_in_order(void **state)
{
	struct region_list list;
	struct error err;
	assert_int_equal(region_list_parse("eu-west.1=3,B_2=4", REGION_REPLICAS_MAX, "replicas", &list, &err),
			 KV_OK);
	assert_int_equal(list.count, 2);
	assert_string_equal(list.entries[0].name, "eu-west.1");
	assert_int_equal(region_list_number(&list, "B_2"), 4);
	assert_int_equal(region_list_number(&list, "B"), 0);
	assert_int_equal(region_list_total(&list), 7);
}

static void blanks_mean_nothing(void **state)
{
	static const char *const texts[] = {"east=3, west=2", " east = 3 ,\twest= 2\n", "east=3 west=2"};
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
		struct region_list list;
		struct error err;
		assert_int_equal(region_list_parse(texts[i], REGION_REPLICAS_MAX, "replicas", &list, &err), KV_OK);
		assert_int_equal(region_list_number(&list, "east"), 3);
		assert_int_equal(region_list_number(&list, "west"), 2);
	}
}

static void a_bad_list_is_refused_with_its_reason(void **state)
{
	static const char *const cases[][2] = {
		{"", "such as"},
		{"east", "such as"},
		{"east=", "such as"},
		{"=3", "such as"},
		{"east=3,", "such as"},
		{"east,west=3", "such as"},
		{"east=-1", "such as"},
		{"east=3x", "such as"},
		{"east=4294967297", "such as"},
		{"far east=3", "such as"},
		{"east=3,,west=3", "such as"},
		{"east/1=3", "letters"},
		{"a1234567890123456789012345678901234567890123456789012345678901234=1", "up to 64"},
		{"east=0", "region east has no nodes"},
		{"east=1,east=2", "region east is listed twice"},
		{"east=9,west=8", "17 nodes in all, but the limit is 16"},
		{"a=1,b=1,c=1,d=1,e=1,f=1,g=1,h=1", "at most 7 regions"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct region_list list;
		struct error err;
		assert_int_equal(region_list_parse(cases[i][0], 16, "nodes", &list, &err), KV_INVALID);
		if (!strstr(err.message, cases[i][1]))
			fail_msg("%s: %s", cases[i][0], err.message);
	}
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_list_gives_its_regions_in_order),
		cmocka_unit_test(blanks_mean_nothing),
		cmocka_unit_test(a_bad_list_is_refused_with_its_reason),
	};
	return test_run("region_list", tests);
}
