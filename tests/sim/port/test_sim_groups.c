/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Consumer groups under faults. Clients on all nodes add jobs to a stream with tiny pages, and read, claim and acknowledge them in
 * two groups. No job is new to a group twice, none returns after its acknowledgement, none is lost, and no consumer sleeps beside one.
 * KV_SIM_FIRST and KV_SIM_GROUPS_SEEDS choose other seeds.
 */
#include "tests/support/test.h"

#include <inttypes.h>

#include "collection/operand.h"
#include "collection/stream.h"
#include "server/redis/engine/resp_view.h"
#include "server/redis/engine/resp_wait.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/port/clients.h"
#include "tests/sim/port/run.h"
#include "tests/sim/run/batch.h"
#include "tests/sim/txn/request.h"
#include "tests/sim/txn/run.h"

#define FAIL(r, ...) verdict_fail(&(r)->port.sim->verdict, "groups", UINT32_MAX, __VA_ARGS__)

#define WORK_MAX_US (30 * USEC_PER_SEC)
#define WAIT_MAX_US (200 * USEC_PER_MSEC)

enum { SEEDS_DEFAULT = 12, CLIENTS = 7, GROUPS = 2, COMMANDS = 300, JOBS_MAX = COMMANDS + CLIENTS, WORDS_MAX = 8 };

enum act { DO_ADD, DO_READ, DO_CLAIM, DO_ACK, DO_CREATE, DO_CLAIM_ALL };

struct job {
	char id[STREAM_ID_TEXT_SIZE]; /* empty until a consumer has seen it */
	bool was_added, was_refused;
	struct fate_in_group {
		bool was_new, was_seen, ack_was_sent, is_pending_at_last;
		uint32_t acked_after; /* so many commands had begun when its XACK returned 1 */
	} in[GROUPS];
};

struct consumer {
	struct run *run;
	struct sim_port_client *client;
	bool is_busy, waits;
	enum act act;
	uint32_t group, job, number;
	struct buf operand, reply;
	struct resp_op op;
	struct resp_waiter waiter;
	uint64_t question; /* 0 unless it waits as if for many streams */
};

struct run {
	struct sim_port port;
	struct consumer consumers[CLIENTS];
	struct job jobs[JOBS_MAX];
	uint32_t job_count, begun, group_count;
	bool works;
};

static uint64_t handed_out[DO_CLAIM_ALL + 1], woken, skipped;

/* --- replies --- */

static void note_job(struct consumer *c, uint32_t number, const char *id)
{
	KV_ASSERT(number < c->run->job_count);
	struct job *job = &c->run->jobs[number];
	struct fate_in_group *fate = &job->in[c->group];
	if (job->id[0] && strcmp(job->id, id) != 0)
		FAIL(c->run, "job %u was added twice", number);
	if (c->act == DO_READ && fate->was_new)
		FAIL(c->run, "job %u was new to group %u twice", number, c->group);
	if (fate->acked_after != 0 && fate->acked_after < c->number)
		FAIL(c->run, "job %u came back to group %u after its XACK", number, c->group);
	snprintf(job->id, sizeof job->id, "%s", id);
	fate->was_seen = true;
	fate->was_new |= c->act == DO_READ;
	fate->is_pending_at_last |= c->act == DO_CLAIM_ALL;
	handed_out[c->act]++;
}

/** Returns the number of jobs in the reply. Only an ID has a dash, and only a job begins with '#'. */
static uint32_t note_reply(struct consumer *c)
{
	struct job *job = &c->run->jobs[c->job];
	const char *reply = buf_cstr(&c->reply), *id = "";
	uint32_t count = 0;
	if (c->act == DO_CREATE) {
		c->run->group_count += reply[0] == '+' || strstr(reply, "BUSYGROUP");
		return 0;
	}
	if (reply[0] == '-' || (reply[0] == 0 && c->run->port.is_calm))
		FAIL(c->run, "command %u has the reply \"%s\"", c->number, reply);
	job->was_added |= c->act == DO_ADD && reply[0] == '$';
	if (c->act == DO_ACK && strcmp(reply, ":1\r\n") == 0) {
		if (job->in[c->group].acked_after != 0)
			FAIL(c->run, "job %u was acknowledged twice", c->job);
		job->in[c->group].acked_after = c->run->begun;
	}
	for (char *rest = (char *)c->reply.data, *line; (line = strsep(&rest, "\r\n"));) {
		id = strchr(line, '-') ? line : id;
		if (line[0] == '#')
			note_job(c, (uint32_t)strtoul(line + 1, NULL, 10), id);
		count += line[0] == '#';
	}
	return count;
}

/* --- commands --- */

static void end_command(struct sim_port_client *client)
{
	struct consumer *c = client->owner;
	if (c->waits)
		resp_wait_end(&c->waiter);
	c->is_busy = c->waits = false;
	sim_port_think(client);
}

static struct txn_step step(struct resp_op *op, uint32_t index)
{
	return (struct txn_step){STEP_UPDATE,
				 SIM_TXN_BUCKET,
				 slice_str("jobs"),
				 .value = buf_slice(&container_of(op, struct consumer, op)->operand),
				 .update = {.action = UPDATE_COLLECTION, .keep_ttl = true},
				 .optional = true};
}

static bool take(struct resp_op *op, uint32_t index, const struct msg_result *result)
{
	buf_append_slice(&container_of(op, struct consumer, op)->reply, result->value);
	return true;
}

static void rewind_command(struct resp_op *op) { buf_clear(&container_of(op, struct consumer, op)->reply); }

static void done(struct resp_op *op, const struct msg_result *failure)
{
	struct consumer *c = container_of(op, struct consumer, op);
	if (failure && c->run->port.is_calm)
		FAIL(c->run, "command %u failed with %s, without a fault", c->number, status_name(failure->status));
	c->run->jobs[c->job].was_refused |= c->act == DO_ADD && failure && !failure->in_doubt;
	if (!failure && note_reply(c) == 0 && c->waits) {
		resp_wait_again(&c->waiter);
		return;
	}
	woken += c->waits && c->waiter.has_tried;
	end_command(c->client);
}

static const struct resp_op_events op_events = {.step = step, .take = take, .rewind = rewind_command, .done = done};

static enum resp_progress read_if_changed(struct resp_op *op, struct resp_view *view)
{
	struct consumer *c = container_of(op, struct consumer, op);
	if (resp_view_want_op(view, op))
		return PROGRESS_WAITS;
	if (resp_wait_skips(&c->waiter, 0)) {
		skipped++;
		buf_append_str(&c->reply, "*-1\r\n");
		return PROGRESS_ENDED;
	}
	enum resp_progress progress = resp_view_run(view, op);
	if (progress == PROGRESS_ENDED && c->reply.data[0] != '-')
		resp_wait_note_quiet(&c->waiter, resp_view_read(view, SIM_TXN_BUCKET, step(op, 0).key),
				     c->question);
	return progress;
}

static const struct resp_op_events skipping_events = {
	.step = step, .take = take, .rewind = rewind_command, .done = done, .run = read_if_changed};

static void attempt(struct resp_waiter *waiter)
{
	struct consumer *c = container_of(waiter, struct consumer, waiter);
	struct resp_pipeline *p = &c->client->pipeline;
	buf_clear(&c->reply);
	c->op = (struct resp_op){.events = &op_events, .step_count = 1, .strong = true};
	if (c->question != 0) {
		c->op.events = &skipping_events;
		c->op.waiter = waiter;
	}
	c->op.is_crowded = c->waits && c->number % 3 == 0;
	resp_level_refresh(&c->op.policy, p->engine->core, SIM_TXN_BUCKET);
	resp_pipeline_submit(p, &c->op);
	resp_pipeline_wake(p);
}

static void expired(struct resp_waiter *waiter)
{
	end_command(container_of(waiter, struct consumer, waiter)->client);
}

static void encode(struct consumer *c)
{
	CLEANUP(buf_release) struct buf line = BUF_INIT;
	struct slice argv[WORDS_MAX] = {0};
	struct coll_call call = {.argv = argv, .seed = 1};
	if (c->act == DO_ADD)
		buf_printf(&line, "xadd jobs * job #%u", c->job);
	else if (c->act == DO_READ)
		buf_printf(&line, "xdeliverone 1 jobs > g%u c%u %d ack", c->group, c->client->connection,
			   c->run->works ? 2 : c->waits);
	else if (c->act == DO_ACK)
		buf_printf(&line, "xack jobs g%u %s", c->group, c->run->jobs[c->job].id);
	else if (c->act == DO_CREATE)
		buf_printf(&line, "xgroup create jobs g%u 0 mkstream", c->group);
	else
		buf_printf(&line, "xautoclaim jobs g%u c%u %d 0 count %d", c->group, c->client->connection,
			   c->act == DO_CLAIM ? 50 : 0, c->act == DO_CLAIM ? 2 : JOBS_MAX);
	buf_cstr(&line);
	for (char *rest = (char *)line.data; rest;)
		argv[call.argc++] = slice_str(strsep(&rest, " "));
	call.command = coll_command_find(argv[0]);
	buf_clear(&c->operand);
	coll_operand_encode(&call, &c->operand);
}

/** With a DEADLINE_US other than 0, it blocks. */
static void begin(struct consumer *c, enum act act, uint32_t group, usec_t deadline_us)
{
	static const struct resp_waiter_events events = {.attempt = attempt, .expired = expired};
	KV_ASSERT(!c->is_busy && c->run->job_count < JOBS_MAX);
	if (!c->client->host && !sim_port_connect(c->client)) {
		FAIL(c->run, "a node is not ready, without a fault");
		return;
	}
	c->is_busy = true;
	c->waits = deadline_us != 0;
	c->act = act;
	c->group = group;
	c->number = ++c->run->begun;
	c->job = act == DO_ADD ? c->run->job_count++ : c->job;
	c->run->jobs[c->job].in[group].ack_was_sent |= act == DO_ACK;
	encode(c);
	c->op = (struct resp_op){.events = &op_events, .step_count = 1};
	c->waiter = (struct resp_waiter){
		&events, &c->op, 1, VALUE_STREAM, .takes = true, .group = 1 + group, .deadline_us = deadline_us};
	c->question = c->waits && c->number % 2 == 0;
	c->waiter.questions = c->question != 0 ? &c->question : NULL;
	if (!c->waits || resp_wait_begin(c->client->pipeline.engine, &c->waiter))
		attempt(&c->waiter);
}

static void begin_any(struct consumer *c)
{
	struct sim_plan *plan = &c->run->port.plan;
	enum act act = (enum act)rng_below(plan->rng, DO_ACK + 1);
	uint32_t group = (uint32_t)rng_below(plan->rng, GROUPS);
	c->job = (uint32_t)rng_below(plan->rng, c->run->job_count + 1);
	act = act == DO_ACK && !c->run->jobs[c->job].in[group].was_seen ? DO_READ : act;
	usec_t deadline_us = resp_engine_now_us(c->client->pipeline.engine) + WAIT_MAX_US;
	begin(c, act, group, act == DO_READ && sim_plan_percent(plan, 50) ? deadline_us : 0);
}

static void on_turn(struct sim_timer *timer)
{
	struct sim_port_client *client = container_of(timer, struct sim_port_client, turn);
	struct consumer *c = client->owner;
	if (!c->run->works || c->run->begun >= COMMANDS)
		return;
	if (!client->host)
		sim_port_connect(client);
	else if (sim_plan_percent(&client->port->plan, client->port->plan.close_pct / 16))
		sim_port_disconnect(client);
	else if (!c->is_busy)
		begin_any(c);
	sim_port_think(client);
}

/* --- a run --- */

static bool has_begun_all(const struct sim *sim)
{
	return ((const struct run *)sim->on_answer_arg)->begun >= COMMANDS;
}

static bool is_idle(const struct sim *sim)
{
	const struct run *r = sim->on_answer_arg;
	for (uint32_t i = 0; i < CLIENTS; i++) {
		if (r->consumers[i].is_busy)
			return false;
	}
	return true;
}

static bool ends(struct run *r)
{
	if (!is_idle(r->port.sim) && !sim_until(r->port.sim, is_idle, SIM_PORT_CALM_MAX_US))
		FAIL(r, "a command never ends, or a consumer sleeps beside a job");
	return !r->port.sim->verdict.violated;
}

static bool in_each_group(struct run *r, enum act act)
{
	for (uint32_t group = 0; group < GROUPS && ends(r); group++)
		begin(r->consumers, act, group, 0);
	return ends(r);
}

static bool last_is_served(const struct sim *sim)
{
	const struct run *r = sim->on_answer_arg;
	return !r->consumers[0].is_busy && !r->consumers[CLIENTS - 1].is_busy;
}

/** Consumers of one group wait for ever, and behind them one of the other. The first job must reach it, and each of them gets one. */
static bool wakes_all(struct run *r)
{
	r->port.plan.crowd_pct = 90;
	for (uint32_t i = 1; i < CLIENTS; i++) {
		if (r->consumers[i].client->host)
			sim_port_disconnect(r->consumers[i].client);
		begin(&r->consumers[i], DO_READ, i == CLIENTS - 1, USEC_NEVER);
		sim_until(r->port.sim, NULL, WAIT_MAX_US);
	}
	for (uint32_t i = 1; i < CLIENTS - 1; i++) {
		begin(r->consumers, DO_ADD, 0, 0);
		if (!sim_until(r->port.sim, last_is_served, SIM_PORT_CALM_MAX_US))
			return FAIL(r, "a consumer sleeps behind those of another group");
	}
	return in_each_group(r, DO_READ);
}

static void check_jobs(struct run *r)
{
	for (uint32_t i = 0; i < r->job_count * GROUPS; i++) {
		const struct job *job = &r->jobs[i / GROUPS];
		const struct fate_in_group *fate = &job->in[i % GROUPS];
		if ((job->was_added || job->id[0]) && !fate->ack_was_sent && !fate->is_pending_at_last)
			FAIL(r, "group %u has lost job %u", i % GROUPS, i / GROUPS);
		if (job->was_refused && fate->was_seen)
			FAIL(r, "job %u was refused, and yet delivered", i / GROUPS);
	}
}

static void work(struct run *r)
{
	struct sim *sim = r->port.sim;
	const struct catalog_change bucket = {.kind = CATALOG_BUCKET_CREATE,
					      .name = slice_str("port"),
					      .number = SIM_TXN_BUCKET,
					      .policy.strong_writes = true};
	sim->options.mix.page_size = 512u << rng_below(&sim->rng, 3);
	sim->options.ops_max = 0; /* a flush locks dozens of keys */
	rng_init(&sim->catalog.rng, rng_next(&sim->rng));
	assert_true(sim_start(sim) && sim_catalog_commit(sim, &bucket));
	while (ends(r) && r->group_count < GROUPS) { /* the network loses frames from the start */
		sim_until(sim, NULL, WAIT_MAX_US);
		assert_true(sim->now_us < SIM_PORT_CALM_MAX_US);
		if (r->consumers->client->host || sim_port_connect(r->consumers->client))
			begin(r->consumers, DO_CREATE, r->group_count, 0);
	}
	faults_start(sim);
	r->works = true;
	for (uint32_t i = 0; i < CLIENTS; i++)
		sim_port_think(r->consumers[i].client);
	sim_until(sim, has_begun_all, WORK_MAX_US);
	r->works = false;
	faults_heal(sim);
	sim->options.disk_max_us = MIN(sim->options.disk_max_us, sim->options.disk_min_us + 5 * USEC_PER_MSEC);
	sim_txn_lift_limit(sim);
	r->port.is_calm = ends(r) && sim_finish(sim);
	if (r->port.is_calm && in_each_group(r, DO_READ) && wakes_all(r) && in_each_group(r, DO_CLAIM_ALL))
		check_jobs(r);
}

static void run_seed(uint64_t seed, struct cover *cover)
{
	CLEANUP(free_ptr) struct sim *sim = xcalloc(1, sizeof *sim);
	CLEANUP(free_ptr) struct run *r = xcalloc(1, sizeof *r);
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct sim_options options;
	batch_options(seed, /* membership= */ false, &options);
	sim_options_make_port(&options);
	if (seed % 3 != 0) /* with lost frames, one key gets through few commands */
		sim_options_take_out(&options, SIM_CLASS_drop);
	sim_init(sim, &options);
	sim_port_init(&r->port, sim);
	for (uint32_t i = 0; i < CLIENTS; i++) {
		struct sim_port_client *client = &r->port.clients[i];
		r->consumers[i] = (struct consumer){.run = r, .client = client};
		client->owner = &r->consumers[i];
		client->closed = end_command;
		client->turn.run = on_turn;
	}
	work(r);
	if (sim->verdict.violated) {
		sim_explain(sim, &text);
		fail_msg("seed %" PRIu64 ": %s", seed, buf_cstr(&text));
	}
	sim_port_release(&r->port);
	for (uint32_t i = 0; i < CLIENTS; i++) {
		buf_release(&r->consumers[i].operand);
		buf_release(&r->consumers[i].reply);
	}
	sim_release(sim);
	cover_add(cover, &sim->cover);
}

static void a_batch_of_seeds_gives_each_group_each_job_once(void **state)
{
	uint64_t first = batch_number("KV_SIM_FIRST", 1),
		 count = batch_length("KV_SIM_GROUPS_SEEDS", SEEDS_DEFAULT);
	struct cover cover = {0};
	for (uint64_t seed = first; seed < first + count; seed++)
		run_seed(seed, &cover);
	printf("# %" PRIu64 " jobs read, %" PRIu64 " claimed, %" PRIu64 " reads spared\n", handed_out[DO_READ],
	       handed_out[DO_CLAIM], skipped);
	if (count < SEEDS_DEFAULT)
		return;
	assert_true(handed_out[DO_READ] > 20 * count && handed_out[DO_CLAIM] > count && woken > count &&
		    skipped > 0);
	assert_true(cover.crashes > 0 && cover.cuts > 0 && cover.pauses > 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_of_seeds_gives_each_group_each_job_once),
	};
	return test_run("sim_groups", tests);
}
