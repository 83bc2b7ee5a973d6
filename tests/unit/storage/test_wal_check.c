/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <fcntl.h>

#include "base/buf.h"
#include "storage/wal_check.h"

enum { FULL = 1, FIRST, MIDDLE, LAST };

/* As RocksDB writes it: checksum, length, type, bytes. */
static const uint8_t hello[] = {0x0B, 0xB9, 0x57, 0x58, 0x05, 0x00, FULL, 'h', 'e', 'l', 'l', 'o'};

static void add_hello(struct buf *log) { buf_append(log, hello, sizeof hello); }

static void add_zeros(struct buf *log, size_t count) { memset(buf_extend(log, count), 0, count); }

/** Appends a fragment of SIZE letters. */
static void add(struct buf *log, uint8_t type, size_t size)
{
	uint32_t crc = UINT32_MAX;
	for (size_t i = 0; i <= size; i++) {
		crc ^= i == 0 ? type : (uint8_t)'x';
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (0x82F63B78u & -(crc & 1));
	}
	crc = ~crc;
	buf_append_le32(log, (crc >> 15 | crc << 17) + 0xA282EAD8u);
	buf_append_le16(log, (uint16_t)size);
	buf_append_u8(log, type);
	memset(buf_extend(log, size), 'x', size);
}

/** "hello", and a record that spans three blocks. */
static void add_hello_and_long(struct buf *log)
{
	add_hello(log);
	add(log, FIRST, WAL_BLOCK_SIZE - sizeof hello - WAL_HEADER_SIZE);
	add(log, MIDDLE, WAL_BLOCK_SIZE - WAL_HEADER_SIZE);
	add(log, LAST, 2000);
}

static void expect(const struct buf *log, enum wal_tail tail, size_t intact_size)
{
	struct wal_report report = wal_check(buf_slice(log), NULL, NULL);
	assert_int_equal(report.tail, tail);
	assert_int_equal(report.intact_size, intact_size);
	assert_int_equal(report.size, log->size);
}

static void whole_records_pass(void **state)
{
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	expect(&log, WAL_CLEAN, 0);
	add_hello_and_long(&log);
	expect(&log, WAL_CLEAN, log.size);
}

static void log_cut_at_any_byte_is_torn(void **state)
{
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	for (int i = 0; i < 3; i++)
		add_hello(&log);
	while (log.size-- > 0)
		expect(&log, log.size % sizeof hello ? WAL_TORN : WAL_CLEAN, log.size - log.size % sizeof hello);
	log.size = 0;
	add_hello_and_long(&log);
	log.size = WAL_BLOCK_SIZE; /* behind a fragment that is whole */
	expect(&log, WAL_TORN, sizeof hello);
}

static void any_unwritten_sector_of_the_last_record_is_torn(void **state)
{
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	for (size_t at = 0; at < 2 * WAL_BLOCK_SIZE + 2000; at += WAL_SECTOR_SIZE) {
		buf_clear(&log);
		add_hello_and_long(&log);
		size_t from = MAX(at, sizeof hello);
		memset(log.data + from, 0, MIN(at + WAL_SECTOR_SIZE, log.size) - from);
		expect(&log, WAL_TORN, sizeof hello);
	}
}

static void no_flipped_bit_passes_for_a_torn_write(void **state)
{
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	for (int i = 0; i < 3; i++)
		add_hello(&log);
	for (size_t bit = 0; bit < 8 * log.size; bit++) {
		size_t record = bit / 8 / sizeof hello;
		log.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
		expect(&log, record < 2 ? WAL_DAMAGED : WAL_GARBLED, record * sizeof hello);
		log.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
	}
}

static void break_in_one_block_and_record_in_the_next_is_damage(void **state)
{
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	add_hello(&log);
	add_zeros(&log, WAL_BLOCK_SIZE - sizeof hello);
	expect(&log, WAL_TORN, sizeof hello);
	add(&log, FIRST, 6);
	expect(&log, WAL_DAMAGED, sizeof hello);
}

static void padding_at_a_block_end_is_no_break(void **state)
{
	CLEANUP(buf_release) struct buf log = BUF_INIT;
	for (size_t padding = 1; padding < WAL_HEADER_SIZE; padding++) {
		buf_clear(&log);
		add(&log, FULL, WAL_BLOCK_SIZE - WAL_HEADER_SIZE - padding);
		add_zeros(&log, padding);
		add_hello(&log);
		expect(&log, WAL_CLEAN, log.size);
	}
}

static void note_size(void *arg, struct slice record) { buf_printf(arg, "%zu ", record.size); }

static void records_behind_damage_are_visited(void **state)
{
	CLEANUP(buf_release) struct buf log = BUF_INIT, sizes = BUF_INIT;
	add_hello_and_long(&log);
	add(&log, FULL, 9);
	(void)wal_check(buf_slice(&log), note_size, &sizes);
	log.data[WAL_BLOCK_SIZE + 100] ^= 1;
	(void)wal_check(buf_slice(&log), note_size, &sizes);
	assert_string_equal(buf_cstr(&sizes), "5 67510 9 5 9 ");
}

static void unreadable_file_is_an_io_error(void **state)
{
	struct wal_report report;
	assert_int_equal(wal_check_file(AT_FDCWD, "/", NULL, NULL, &report), KV_IO);
	assert_int_equal(wal_check_file(AT_FDCWD, "no such log", NULL, NULL, &report), KV_NOT_FOUND);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(whole_records_pass),
		cmocka_unit_test(log_cut_at_any_byte_is_torn),
		cmocka_unit_test(any_unwritten_sector_of_the_last_record_is_torn),
		cmocka_unit_test(no_flipped_bit_passes_for_a_torn_write),
		cmocka_unit_test(break_in_one_block_and_record_in_the_next_is_damage),
		cmocka_unit_test(padding_at_a_block_end_is_no_break),
		cmocka_unit_test(records_behind_damage_are_visited),
		cmocka_unit_test(unreadable_file_is_an_io_error),
	};
	return test_run("wal_check", tests);
}
