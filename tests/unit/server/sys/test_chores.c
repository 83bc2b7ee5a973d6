/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <semaphore.h>

#include "base/clock.h"
#include "server/sys/chores.h"

enum { JOBS = 12 };

static struct loop loop;
static struct reader_job jobs[JOBS];
static unsigned order[JOBS], returned, awaited;
static sem_t began, may_end;

static void quick(struct reader_job *job) {}

static void slow_disk(struct reader_job *job)
{
	for (usec_t end_us = clock_mono_us() + USEC_PER_MSEC; clock_mono_us() < end_us;)
		continue;
}

static void held(struct reader_job *job)
{
	sem_post(&began);
	sem_wait(&may_end);
}

static void done(struct loop_item *item, bool live)
{
	order[returned++] = (unsigned)(container_of(item, struct reader_job, done) - jobs);
	if (live && returned == awaited)
		loop_stop(&loop);
}

static struct reader_job *job_at(unsigned i, void (*work)(struct reader_job *))
{
	jobs[i] = (struct reader_job){.done.run = done, .owner = &loop, .work = work, .brief = true};
	return &jobs[i];
}

static void await(unsigned count)
{
	awaited = count;
	loop_run(&loop);
}

static int set_up(void **state)
{
	returned = 0;
	sem_init(&began, 0, 0);
	sem_init(&may_end, 0, 0);
	return loop_init(&loop, NULL) == KV_OK ? 0 : -1;
}

static int tear_down(void **state)
{
	loop_release(&loop);
	return 0;
}

static void a_long_queue_does_not_hold_up_another_kind(void **state)
{
	struct reader *r = reader_new(1);
	struct chores *c = chores_new(1, r);
	chores_submit(c, 1, job_at(0, held));
	sem_wait(&began);
	for (unsigned i = 1; i < JOBS; i++)
		chores_submit(c, i < JOBS - 1 ? 1 : 2, job_at(i, quick));
	sem_post(&may_end);
	await(JOBS);
	assert_int_equal(order[1], JOBS - 1);
	for (unsigned i = 2; i < JOBS; i++)
		assert_int_equal(order[i], i - 1);
	assert_int_equal(chores_stats(c).waiting_us, 0);
	chores_free(c);
	reader_free(r);
}

static void background_work_goes_on_while_reads_queue_for_the_disk(void **state)
{
	enum { READS = 8 };
	struct reader *r = reader_new(1);
	struct chores *c = chores_new(2, r);
	assert_int_equal(reader_load(r), READER_EASY);
	for (unsigned i = 0; i < READS; i++)
		reader_queue(r, job_at(i, i == 0 || i == READS - 1 ? held : slow_disk));
	reader_wake(r);
	sem_wait(&began);
	sem_post(&may_end);
	sem_wait(&began);
	assert_int_equal(reader_load(r), READER_QUEUEING);
	for (unsigned i = READS; i < JOBS; i++)
		chores_submit(c, 1, job_at(i, slow_disk));
	await(JOBS - 1);
	assert_true(chores_stats(c).busy_us > 0);
	sem_post(&may_end);
	chores_free(c);
	reader_free(r);
	loop_drop_inbox(&loop);
}

static void the_pause_grows_with_the_load_and_is_bounded(void **state)
{
	assert_int_equal(chores_rest_us(READER_EASY, 1000), 0);
	assert_int_equal(chores_rest_us(READER_ON_DISK, 1000), 1000);
	assert_int_equal(chores_rest_us(READER_QUEUEING, 1000), 3000);
	assert_true(chores_rest_us(READER_QUEUEING, 60 * USEC_PER_SEC) < USEC_PER_SEC);
}

static void every_job_comes_back_at_the_end(void **state)
{
	struct reader *r = reader_new(1);
	struct chores *c = chores_new(1, r);
	for (unsigned i = 0; i < JOBS; i++)
		chores_submit(c, i % 3, job_at(i, slow_disk));
	chores_free(c);
	reader_free(r);
	loop_drop_inbox(&loop);
	assert_int_equal(returned, JOBS);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_long_queue_does_not_hold_up_another_kind, set_up, tear_down),
		cmocka_unit_test_setup_teardown(background_work_goes_on_while_reads_queue_for_the_disk, set_up,
						tear_down),
		cmocka_unit_test(the_pause_grows_with_the_load_and_is_bounded),
		cmocka_unit_test_setup_teardown(every_job_comes_back_at_the_end, set_up, tear_down),
	};
	return test_run("chores", tests);
}
