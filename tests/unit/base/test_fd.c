/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include "base/fd.h"

enum { SIZE = 1 << 20 }; /* more than a pipe holds */

static void *read_all(void *arg)
{
	const int *fd = arg;
	uint8_t piece[1000];
	size_t sum = 0;
	for (ssize_t size; (size = read(*fd, piece, sizeof piece)) > 0;)
		sum += (size_t)size;
	return (void *)sum;
}

static void all_bytes_are_written_in_as_many_calls_as_it_takes(void **state)
{
	int ends[2];
	pthread_t reader;
	void *sum;
	uint8_t *bytes = xcalloc(1, SIZE);
	assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
	assert_int_equal(pthread_create(&reader, NULL, read_all, &ends[0]), 0);
	assert_true(fd_write_all(ends[1], slice_of(bytes, SIZE)));
	close(ends[1]);
	assert_int_equal(pthread_join(reader, &sum), 0);
	assert_int_equal((size_t)sum, SIZE);
	close(ends[0]);
	free(bytes);
}

static void a_descriptor_that_takes_nothing_is_told(void **state)
{
	int fd = open("/dev/full", O_WRONLY | O_CLOEXEC);
	assert_true(fd >= 0);
	assert_false(fd_write_all(fd, slice_str("x")));
	assert_int_equal(errno, ENOSPC);
	close(fd);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_bytes_are_written_in_as_many_calls_as_it_takes),
		cmocka_unit_test(a_descriptor_that_takes_nothing_is_told),
	};
	return test_run("fd", tests);
}
