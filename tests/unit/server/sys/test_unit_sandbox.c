/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <ftw.h>
#include <unistd.h>

#include "server/sys/files.h"
#include "server/sys/unit_sandbox.h"

static char root[] = "/tmp/kvd-unit-XXXXXX";

static void write_file(const char *folder, const char *name, const char *text)
{
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	buf_printf(&path, "%s/%s", root, folder);
	assert_int_equal(files_make_directory(buf_cstr(&path), NULL), KV_OK);
	assert_int_equal(files_replace(buf_cstr(&path), name, slice_str(text), NULL), KV_OK);
}

static enum sandbox_access with_override(const char *text, const char *path)
{
	write_file("etc/systemd/system/kvd.service.d", "override.conf", text);
	return unit_sandbox_access(root, path);
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	return remove(path);
}

static void the_unit_and_its_overrides_decide(void **state)
{
	write_file("lib/systemd/system", "kvd.service", "[Service]\nStateDirectory=kvd\nProtectSystem=strict\n");
	write_file("proc/self", "cgroup", "0::/user.slice/session-1.scope\n");
	assert_int_equal(unit_sandbox_access(root, "/usr/audit"), SANDBOX_UNKNOWN);

	write_file("proc/self", "cgroup", "0::/system.slice/kvd.service\n");
	assert_int_equal(unit_sandbox_access(root, "/usr/audit"), SANDBOX_READ_ONLY);
	assert_int_equal(unit_sandbox_access(root, "/var/lib/kvd/audit"), SANDBOX_CREATED);
	assert_int_equal(unit_sandbox_access(root, "/var/lib/kvd-audit"), SANDBOX_READ_ONLY);

	assert_int_equal(with_override("ReadWritePaths = /etc -/usr/\n", "/usr/audit"), SANDBOX_OPENED);
	assert_int_equal(with_override("ReadWritePaths=/usr/missing\n", "/usr/missing"), SANDBOX_READ_ONLY);
	assert_int_equal(with_override("#ReadWritePaths=/usr\n", "/usr"), SANDBOX_READ_ONLY);
	assert_int_equal(with_override("ReadWritePaths=/usr\nReadWritePaths=\n", "/usr"), SANDBOX_READ_ONLY);
	assert_int_equal(with_override("ReadWritePaths=/srv/%N\n", "/srv/kvd"), SANDBOX_UNKNOWN);
	assert_int_equal(with_override("LogsDirectory=kvd\n", "/var/log/kvd"), SANDBOX_CREATED);
}

/** OPENED and PATH are below the root. */
static enum sandbox_access with_opened(const char *opened, const char *path)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT, full = BUF_INIT;
	buf_printf(&text, "ProtectSystem=strict\nReadWritePaths=%s/%s\n", root, opened);
	buf_printf(&full, "%s/%s", root, path);
	return with_override(buf_cstr(&text), buf_cstr(&full));
}

static void a_directory_counts_where_its_links_lead(void **state)
{
	CLEANUP(buf_release) struct buf link = BUF_INIT;
	write_file("proc/self", "cgroup", "0::/system.slice/kvd.service\n");
	write_file("data", "file", "");
	write_file("disk", "file", "");
	buf_printf(&link, "%s/data/audit", root);
	assert_int_equal(symlink("../disk", buf_cstr(&link)), 0);

	assert_int_equal(with_opened("data", "data/audit"), SANDBOX_READ_ONLY);
	assert_int_equal(with_opened("data", "data/audit/new/deeper"), SANDBOX_READ_ONLY);
	assert_int_equal(with_opened("data", "data/../disk"), SANDBOX_READ_ONLY);
	assert_int_equal(with_opened("disk", "data/audit/new"), SANDBOX_OPENED);
	assert_int_equal(with_opened("data/audit", "disk"), SANDBOX_OPENED);
	assert_int_equal(with_opened("disk", "/disk//new/"), SANDBOX_OPENED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(the_unit_and_its_overrides_decide),
					   cmocka_unit_test(a_directory_counts_where_its_links_lead)};
	if (!mkdtemp(root))
		return 1;
	int code = test_run("unit_sandbox", tests);
	return nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0 ? code : 1;
}
