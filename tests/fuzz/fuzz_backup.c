/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The list of a backup's files. Bit 0 of byte 0 says whether a right sum is put behind the rest, so that mutations get past it. What is read
 * is written to a text that reads the same.
 */
#include "backup/backup_list.h"
#include "base/hash.h"
#include "tests/fuzz/fuzz.h"

static void check_round_trip(const struct backup_info *info, const struct backup_file *files)
{
	struct buf text = BUF_INIT;
	struct backup_info again;
	struct backup_file *files_again;
	backup_list_write(info, files, &text);
	KV_ASSERT(backup_list_read(&text, &again, &files_again) == KV_OK);
	KV_ASSERT(memcmp(&again.cluster, &info->cluster, sizeof again.cluster) == 0);
	KV_ASSERT(again.size == info->size && again.files == info->files && again.began_ms == info->began_ms);
	KV_ASSERT(strcmp(again.name, info->name) == 0);
	for (uint32_t i = 0; i < info->files; i++) {
		KV_ASSERT(strcmp(files[i].name, files_again[i].name) == 0);
		KV_ASSERT(files[i].hash == files_again[i].hash);
	}
	free(files_again);
	buf_release(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < 1)
		return 0;
	struct buf text = BUF_INIT;
	struct backup_info info;
	struct backup_file *files;
	buf_append(&text, data + 1, size - 1);
	if (data[0] & 1)
		buf_printf(&text, "sum %016llx\n", (unsigned long long)hash64(buf_slice(&text)));
	enum kv_status status = backup_list_read(&text, &info, &files);
	KV_ASSERT(status == KV_OK || status == KV_CORRUPT || status == KV_VERSION);
	if (status == KV_OK) {
		check_round_trip(&info, files);
		free(files);
	}
	buf_release(&text);
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
	static const struct backup_file files[] = {{"000012.sst", 4096, 0x8f3a0c55d2e1b794}, {"CURRENT", 16, 1}};
	const struct backup_info info = {
		.name = "nightly", .began_ms = 1, .node_name = "n1", .version = "0.1.0", .files = index};
	enum { SUM_SIZE = sizeof "sum 0123456789abcdef\n" - 1 };
	if (index > ARRAY_SIZE(files))
		return false;
	buf_append_u8(out, 1);
	backup_list_write(&info, files, out);
	out->size -= SUM_SIZE;
	return true;
}
