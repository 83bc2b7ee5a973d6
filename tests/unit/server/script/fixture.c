/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "tests/unit/server/script/fixture.h"

void fixture_init(struct fixture *f, struct script_pool_options options)
{
	memset(f, 0, sizeof *f);
	assert_int_equal(loop_init(&f->loop, NULL), KV_OK);
	options.quick_us = MAX(options.quick_us, (usec_t)1); /* bundles only where a test asks for them */
	budget_init(&f->budget, UINT32_MAX);
	f->pool = script_pool_new(&f->loop, &f->stats, &f->budget, &options);
}

void fixture_release(struct fixture *f)
{
	script_pool_free(f->pool);
	loop_release(&f->loop);
	assert_int_equal(stats_get(&f->stats.script_processes), 0);
}

static void on_command(void *data, struct script_run *run, const struct script_command *command)
{
	struct trial *t = data;
	assert_ptr_equal(run, t->run);
	t->command = command;
	t->commands++;
	if (t->answer)
		t->answer(t);
}

static void on_done(void *data, enum script_outcome outcome, struct slice reply)
{
	struct trial *t = data;
	assert_false(t->done);
	t->done = true;
	t->outcome = outcome;
	buf_append_slice(&t->reply, reply);
}

void trial_start(struct trial *t, struct fixture *f, const char *source)
{
	static const struct script_events events = {.command = on_command, .done = on_done};
	char sha[SCRIPT_SHA_SIZE + 1];
	struct script_request request = t->request;
	request.source = slice_str(source);
	script_sha1(request.source, sha);
	request.sha = sha;
	t->done = false;
	t->commands = 0;
	t->run = script_start(f->pool, &request, &events, t);
	assert_false(t->done);
}

void trial_release(struct trial *t) { buf_release(&t->reply); }

void trial_expect(struct trial *t, struct fixture *f, enum script_outcome outcome, const char *prefix)
{
	fixture_until(f, t->done);
	if (strncmp(buf_cstr(&t->reply), prefix, strlen(prefix)) != 0)
		assert_string_equal(buf_cstr(&t->reply), prefix);
	assert_int_equal(t->outcome, outcome);
	trial_release(t);
}
