/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_view.h"

#include "storage/rocks_dir.h"

enum { OPEN_FILES_MAX = 256 }; /* with a limit, most table files are opened only when they are read */

/** Opens "default" and those of our tables that are among the COUNT names in PRESENT. */
static void open_present(struct rocks_view *view, const char *path, const rocksdb_options_t *options,
			 char *const *present, size_t count, char **message)
{
	enum { MAX = STORE_TABLE_COUNT + 1 };
	const char *names[MAX] = {"default"};
	const rocksdb_options_t *each[MAX] = {options};
	rocksdb_column_family_handle_t *handles[MAX] = {0}, **places[MAX] = {&view->probe};
	int used = 1;
	for (size_t table = 0; table < STORE_TABLE_COUNT; table++) {
		const char *name = rocks_table_name((enum store_table)table);
		size_t i = 0;
		while (i < count && strcmp(present[i], name) != 0)
			i++;
		if (i == count)
			continue;
		names[used] = name;
		each[used] = options;
		places[used++] = &view->tables[table];
	}
	view->db = rocksdb_open_for_read_only_column_families(options, path, used, names, each, handles,
							      /* error_if_wal_file_exists= */ 0, message);
	for (int i = 0; i < used && view->db; i++)
		*places[i] = handles[i];
}

enum kv_status rocks_view_open(struct rocks_view *view, const char *path, const char *no_logs, struct error *err)
{
	*view = (struct rocks_view){0};
	rocksdb_options_t *options = rocksdb_options_create();
	rocksdb_options_set_paranoid_checks(options, 1);
	rocksdb_options_set_max_open_files(options, OPEN_FILES_MAX);
	rocksdb_options_set_skip_stats_update_on_db_open(options, 1);
	rocksdb_options_set_wal_dir(options, no_logs);
	char *message = NULL;
	size_t count = 0;
	char **present = rocksdb_list_column_families(options, path, &count, &message);
	if (!message)
		open_present(view, path, options, present, count, &message);
	rocksdb_list_column_families_destroy(present, count);
	rocksdb_options_destroy(options);
	if (!message)
		return KV_OK;
	bool is_io = strncmp(message, "IO error", strlen("IO error")) == 0 && !strstr(message, "No such file");
	enum kv_status status = error_set(err, is_io ? KV_IO : KV_CORRUPT, "%s", rocks_dir_strip(path, message));
	rocksdb_free(message);
	return status;
}

void rocks_view_close(struct rocks_view *view)
{
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++)
		if (view->tables[i])
			rocksdb_column_family_handle_destroy(view->tables[i]);
	if (view->probe)
		rocksdb_column_family_handle_destroy(view->probe);
	if (view->db)
		rocksdb_close(view->db);
	*view = (struct rocks_view){0};
}
