/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A file for kvctl load; the first byte chooses the format and the options. Reading ends, every error has a message, and every
 * row survives being written as CSV and read again.
 */
#include <sys/mman.h>
#include <unistd.h>

#include "cli/text/rows_reader.h"
#include "tests/fuzz/fuzz.h"

/** Appends the rows of BYTES to CSV. False if the file is refused. */
static bool convert(struct slice bytes, struct rows_file file, struct buf *csv)
{
	CLEANUP(rows_reader_release) struct rows_reader reader;
	CLEANUP(row_release) struct row row = {0};
	struct error err = {0};
	file.fd = memfd_create("rows", MFD_CLOEXEC);
	ssize_t written = pwrite(file.fd, bytes.data, bytes.size, 0);
	KV_ASSERT(written == (ssize_t)bytes.size);
	rows_format_header(ROWS_CSV, csv);
	enum kv_status status = rows_reader_open(&reader, &file, &err);
	bool opened = status == KV_OK;
	while (opened && (status == KV_OK || status == KV_INVALID)) {
		err.message[0] = '\0';
		status = rows_read(&reader, &row, &err);
		KV_ASSERT(status == KV_OK || status == KV_NOT_FOUND || err.message[0] != '\0');
		if (status == KV_OK && !row.tombstone)
			rows_format_row(ROWS_CSV, &row, csv);
	}
	KV_ASSERT(opened || err.message[0] != '\0');
	close(file.fd);
	return opened;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	CLEANUP(buf_release) struct buf csv = BUF_INIT, again = BUF_INIT;
	if (size == 0)
		return 0;
	struct rows_file file = {.format = (enum rows_format)((data[0] & 7) % (ROWS_MAP + 1)),
				 .options = {.header = data[0] & 8 ? ROWS_YES : ROWS_AUTO,
					     .quotes = data[0] & 16 ? ROWS_YES : ROWS_AUTO,
					     .ttl_column = data[0] & 32 ? ROWS_YES : ROWS_AUTO,
					     .escapes = data[0] & 32 ? ROWS_YES : ROWS_AUTO,
					     .encoding = data[0] & 64 ? "windows-1252" : NULL,
					     .key_column = data[0] & 128 ? "id" : NULL,
					     .row_as_json = data[0] & 128}};
	if (!convert(slice_of(data + 1, size - 1), file, &csv))
		return 0;
	bool read_again = convert(buf_slice(&csv), (struct rows_file){0}, &again);
	KV_ASSERT(read_again);
	KV_ASSERT(slice_equal(buf_slice(&csv), buf_slice(&again)));
	return 0;
}

bool fuzz_seed(uint32_t index, struct buf *out)
{
#define SEED(text) {(const uint8_t *)(text), sizeof(text) - 1}
	static const struct slice seeds[] = {
		SEED("\140a\tb\\n\t5\nc\t\xFF\n"),
		SEED("\20\xEF\xBB\xBFtitle\r\nkey\tvalue\r\na\t\"b \"\"c\"\"\"\r\n"),
		SEED("\0" ROWS_CSV_HEADER "\n'=a,\"b\nc\",1,2,3,\nAP8=,,,,,key\n"),
		SEED("\0{\"key\":\"z\",\"type\":\"zset\",\"value\":[[\"a\",0.1],[{\"b64\":\"/w==\"},\"inf\"]]}\n"),
		SEED("\0h\t{\"a\":1,\"b\":\"\"}\t\thash\nl\t[\"a\",true]\t5\tlist\n"),
		SEED("\0" ROWS_CSV_HEADER "\na,b,1,x\1y,,\nc,d,1,\"x,y\",,\n"),
		SEED("\200[{\"id\":1,\"a\":[2]},{\"ID\":\"b\",\"value\":null}]"),
		SEED("\200Title\n\n# n,id\n1,a\n2,\"b\"\n"),
		SEED("\3sep=;\na;1,5\n"),
		SEED("\0{\"key\":\"a\",\"value\":[1,{}],\"ttl_ms\":null}\n{\"key_b64\":\"AA==\",\"tombstone\":true}\n"),
		SEED("\0[{\"key\":\"a\",\"flags\":1,\"value\":\"YQ==\"},\n{\"key\":7,\"value\":true}]"),
		SEED("\0{\"a\":\"1\",\n\"b\":{\"c\":2}}"),
		SEED("\0{\"header\":{\"revision\":2},\"kvs\":[{\"key\":\"YQ==\",\"mod_revision\":2}],\"more\":true}"),
		SEED("\0\xFF\xFEk\0\t\0v\0\r\0\n\0"),
		SEED("\0\x1F\x8B\x08\0\0\0\0\0\0\x03\x4B\xE4\x4C\xE2\x02\x00\xCE\x94\x11\x1A\x04\0\0\0"),
	};
	if (index >= ARRAY_SIZE(seeds))
		return false;
	buf_append_slice(out, seeds[index]);
	return true;
}
