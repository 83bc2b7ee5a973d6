/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <dirent.h>
#include <jansson.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/access/audit_event.h"
#include "server/access/audit_file.h"
#include "tests/support/msg_gen.h"

enum { FILE_SIZE = 64 << 10, KEEP = 2 };

static char directory[256];
static struct server_stats stats;
static struct access shared;
static struct caller ann = {.access = &shared, .name = "ann", .address = "192.0.2.1:4000", .port = "native"};
static pthread_mutex_t disk = PTHREAD_MUTEX_INITIALIZER; /* while it is held, the disk hangs */

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
enum kv_status __real_audit_file_append(const struct audit_file *file, struct slice *lines, struct error *err);
enum kv_status __wrap_audit_file_append(const struct audit_file *file, struct slice *lines, struct error *err);

enum kv_status __wrap_audit_file_append(const struct audit_file *file, struct slice *lines, struct error *err)
{
	pthread_mutex_lock(&disk);
	pthread_mutex_unlock(&disk);
	return __real_audit_file_append(file, lines, err);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static const char *path_of(const char *name)
{
	static char path[600];
	snprintf(path, sizeof path, "%s/%s", directory, name);
	return path;
}

static int make_directory(void **state)
{
	const char *base = getenv("TMPDIR");
	snprintf(directory, sizeof directory, "%s/kvd-audit-XXXXXX", base ? base : "/tmp");
	memset(&stats, 0, sizeof stats);
	return mkdtemp(directory) ? 0 : -1;
}

static int remove_directory(void **state)
{
	DIR *dir = opendir(directory);
	for (const struct dirent *entry; (entry = readdir(dir));)
		unlink(path_of(entry->d_name));
	closedir(dir);
	return rmdir(directory);
}

static void start(uint64_t file_size)
{
	shared.audit = audit_new(&(struct audit_config){
		.directory = directory, .node = "n1", .file_size = file_size, .keep = KEEP, .stats = &stats});
}

static void stop(void) { audit_free(TAKE_PTR(shared.audit)); }

/** The lines of a file, each of which must be JSON; null stands for one that is not. */
static json_t *read_lines(const char *name)
{
	json_t *lines = json_array();
	FILE *file = fopen(path_of(name), "re");
	char *text = NULL;
	assert_non_null(file);
	for (size_t room = 0; getline(&text, &room, file) > 0;) {
		json_t *line =
			json_loads(text, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL | JSON_REJECT_DUPLICATES, NULL);
		json_array_append_new(lines, line ? line : json_null());
	}
	free(text);
	fclose(file);
	return lines;
}

static const char *text_of(const json_t *lines, size_t index, const char *field)
{
	const char *text = json_string_value(json_object_get(json_array_get(lines, index), field));
	return text ? text : "";
}

static struct audit_line *add_user(const char *name)
{
	const struct msg m = {.opcode = OP_CATALOG_CHANGE,
			      .catalog_change = {.change = {.kind = CATALOG_USER_ADD,
							    .name = slice_str(name),
							    .hash = slice_str("secret hash")},
						 .password = slice_str("secret password")}};
	return audit_act(&ann, &m);
}

static void succeed(struct audit_line *line) { audit_end(line, KV_OK, slice_of(NULL, 0)); }

static void text_stays_text_and_secrets_stay_out(void **state)
{
	const char *name = "x\"}\n{\"user\":\"root\"\x1b[2J\\\xc2\x85\xe2\x80\xa8";
	start(FILE_SIZE);
	succeed(add_user(name));
	stop();
	json_t *lines = read_lines("admin.jsonl");
	assert_int_equal(json_array_size(lines), 1);
	assert_string_equal(text_of(lines, 0, "name"), name);
	assert_string_equal(text_of(lines, 0, "user"), "ann");
	json_decref(lines);
	char text[1024] = "";
	FILE *file = fopen(path_of("admin.jsonl"), "re");
	assert_non_null(fgets(text, sizeof text, file));
	fclose(file);
	assert_null(strstr(text, "secret"));
	assert_null(strpbrk(text, "\x1b\xc2\xe2"));
}

static void any_request_makes_one_valid_line(void **state)
{
	struct rng rng;
	size_t count = 0;
	rng_init(&rng, 1);
	start(UINT32_MAX);
	for (size_t i = 0; i < 20 * msg_kind_count; i++) {
		struct msg_kind kind = msg_kinds[i % msg_kind_count];
		if (kind.reply || !opcode_accepts(kind.opcode, SENDER_CLIENT))
			continue;
		CLEANUP(arena_release) struct arena arena = ARENA_INIT(SIZE_MAX / 2);
		struct msg m;
		msg_gen(&rng, kind, &arena, &m);
		audit_denial(&ann, catalog_empty(), &m, "", "no");
		count++;
	}
	stop();
	json_t *lines = read_lines("access.jsonl");
	assert_int_equal(json_array_size(lines), count);
	for (size_t i = 0; i < count; i++)
		assert_string_not_equal(text_of(lines, i, "action"), "");
	json_decref(lines);
}

static void a_flood_on_a_hanging_disk_is_counted_and_costs_no_other_event(void **state)
{
	const size_t flood = (size_t)3 * AUDIT_BURST;
	start(UINT32_MAX);
	pthread_mutex_lock(&disk);
	for (size_t i = 0; i < flood; i++)
		audit_denial(&ann, NULL, NULL, "get", "no");
	audit_login(&ann, "bob", CALLER_PASSWORD, KV_OK, "");
	assert_true(audit_has_room(shared.audit));
	size_t acts = 0;
	for (; audit_has_room(shared.audit); acts++)
		succeed(add_user("bob"));
	pthread_mutex_unlock(&disk);
	stop();
	json_t *lines = read_lines("access.jsonl");
	size_t denials = 0, logins = 0;
	for (size_t i = 0; i < json_array_size(lines); i++) {
		bool is_login = strcmp(text_of(lines, i, "user"), "bob") == 0;
		const json_t *count = json_object_get(json_array_get(lines, i), "count");
		*(is_login ? &logins : &denials) += count ? (size_t)json_number_value(count) : 1;
		if (count)
			assert_string_equal(text_of(lines, i, "host"), "192.0.2.1");
	}
	assert_int_equal(denials, flood);
	assert_int_equal(logins, 1);
	assert_in_range(json_array_size(lines), AUDIT_BURST, flood - 1);
	json_decref(lines);
	lines = read_lines("admin.jsonl");
	assert_int_equal(json_array_size(lines), acts);
	json_decref(lines);
}

static void rotation_keeps_whole_lines_in_order_and_denials_rotate_no_act_away(void **state)
{
	start(FILE_SIZE);
	succeed(add_user("bob"));
	unsigned next = 5000;
	for (unsigned i = 0; i < next; i++) {
		char what[16];
		snprintf(what, sizeof what, "%u", i);
		audit_denial(&ann, NULL, NULL, what, "no");
	}
	stop();
	static const char *const names[] = {"access.jsonl", "access.jsonl.1", "access.jsonl.2"};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		struct stat about;
		assert_int_equal(stat(path_of(names[i]), &about), 0);
		assert_in_range(about.st_size, 1, FILE_SIZE);
		assert_int_equal(about.st_mode & 0777, 0600);
		json_t *lines = read_lines(names[i]);
		for (size_t k = json_array_size(lines); k-- > 0;)
			assert_int_equal(strtoul(text_of(lines, k, "action"), NULL, 10), --next);
		json_decref(lines);
	}
	assert_int_not_equal(access(path_of("access.jsonl.3"), F_OK), 0);
	assert_int_equal(access(path_of("admin.jsonl"), F_OK), 0);
}

static void an_open_act_ends_in_doubt_on_a_line_of_its_own_after_a_torn_one(void **state)
{
	FILE *file = fopen(path_of("admin.jsonl"), "we");
	fputs("{\"ts\":", file);
	fclose(file);
	start(FILE_SIZE);
	assert_non_null(add_user("bob"));
	stop();
	json_t *lines = read_lines("admin.jsonl");
	assert_int_equal(json_array_size(lines), 2);
	assert_string_equal(text_of(lines, 1, "status"), "IN_DOUBT");
	json_decref(lines);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, make_directory, remove_directory)
	const struct CMUnitTest tests[] = {
		TEST(text_stays_text_and_secrets_stay_out),
		TEST(any_request_makes_one_valid_line),
		TEST(a_flood_on_a_hanging_disk_is_counted_and_costs_no_other_event),
		TEST(rotation_keeps_whole_lines_in_order_and_denials_rotate_no_act_away),
		TEST(an_open_act_ends_in_doubt_on_a_line_of_its_own_after_a_torn_one),
	};
	return test_run("audit", tests);
}
