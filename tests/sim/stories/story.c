/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/stories/story.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/keyhash.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/workload/value.h"
#include "tests/support/host.h"
#include "tests/support/test.h"

#define SPARE 3u /* the node that is empty at first */

/* Far longer than anything a story waits for. */
#define WAIT_MAX_US (60 * USEC_PER_SEC)

/* "Violated" if the story gets nowhere. */
#define STORY_CHECK "story"

/* In events that were held back, in place of the rule's number: no other rule takes them. */
#define RELEASED UINT64_MAX

/* --- the end --- */

/* What the process of a story leaves behind. */
struct ending {
	bool clean;
	struct verdict verdict; /* check points into the program, which parent and child share */
};

static struct ending *ending;

static void end(struct story *s)
{
	ending->verdict = s->sim->verdict;
	ending->clean = !ending->verdict.violated;
	if (!ending->clean) {
		struct buf text = BUF_INIT;
		sim_explain(s->sim, &text);
		fputs(buf_cstr(&text), stderr);
		fflush(stderr);
	}
	_exit(0);
}

/* --- time --- */

void story_await(struct story *s, const char *text)
{
	s->awaited = text;
	s->until_us = s->sim->now_us + WAIT_MAX_US;
}

void story_step(struct story *s)
{
	if (!sim_step(s->sim, s->until_us))
		verdict_fail(&s->sim->verdict, STORY_CHECK, 0, "waited in vain for %s", s->awaited);
	if (s->sim->verdict.violated)
		end(s);
}

void story_pass(struct story *s, usec_t us)
{
	sim_until(s->sim, NULL, us);
	if (s->sim->verdict.violated)
		end(s);
}

/* --- what does not happen, or later --- */

static bool is_named(uint16_t name, uint16_t end) { return name == STORY_ANYONE || name == end; }

uint16_t story_partition(const struct story *s)
{
	char text[16];
	return hash_partition(key_hash(value_key(0, text)), s->sim->options.partitions);
}

/* Of what other partitions do meanwhile a story knows nothing. */
static bool is_about_key(const struct story *s, const struct msg *m)
{
	uint16_t partition = story_partition(s);
	if (opcode_is_replica(m->opcode))
		return (m->reply ? m->answer.partition : m->replica.partition) == partition;
	switch (m->opcode) {
	case OP_MOVE_OPEN:
	case OP_MOVE_PULL:
	case OP_MOVE_REPORT:
		return m->move.partition == partition;
	case OP_TREE_LEAVES:
		return m->tree.partition == partition;
	default:
		return true;
	}
}

static bool is_of_kind(const struct msg *m, uint32_t what)
{
	switch (what) {
	case STORY_WRITES:
		return !m->reply && (m->opcode == OP_ACCEPT || m->opcode == OP_COPY || m->opcode == OP_PUSH);
	case STORY_MAPS:
		return m->opcode == OP_MAP_PUSH || m->opcode == OP_MAP_PULL;
	default:
		return (m->reply ? STORY_ANSWER(m->opcode) : m->opcode) == what;
	}
}

static bool meets_frame(struct story *s, const struct story_rule *r, const struct sim_event *event)
{
	struct sim *sim = s->sim;
	bool there = is_named(r->from, event->from) && is_named(r->to, event->node);
	bool back = r->both && is_named(r->from, event->node) && is_named(r->to, event->from);
	if (r->scans || event->from >= sim->options.node_count || !(there || back))
		return false;
	if (r->what == STORY_ANYTHING)
		return true;
	const struct msg *m = sim_message(sim, event);
	return is_of_kind(m, r->what) && is_about_key(s, m);
}

static bool meets_scan(const struct story *s, const struct story_rule *r, const struct sim_event *event)
{
	struct buf first = BUF_INIT, end = BUF_INIT;
	const struct disk_work *work = event->work;
	if (!r->scans || r->to != event->node || work->kind != ACT_SCAN || work->table != DISK_DATA)
		return false;
	keyspace_data_range(story_partition(s), &first, &end);
	bool met = slice_compare(buf_slice(&first), buf_slice(&work->first)) <= 0 &&
		   slice_compare(buf_slice(&work->first), buf_slice(&end)) < 0;
	buf_release(&first);
	buf_release(&end);
	return met;
}

static void hold(struct story *s, struct sim_event *event, uint32_t rule)
{
	struct sim_event **last = &s->held;
	while (*last)
		last = &(*last)->next;
	event->next = NULL;
	event->a = rule;
	*last = event;
}

static bool is_met(struct story *s, const struct story_rule *r, const struct sim_event *event)
{
	return r->on && ((event->kind == SIM_FRAME && meets_frame(s, r, event)) ||
			 (event->kind == SIM_DISK && meets_scan(s, r, event)));
}

static bool take_event(struct sim *sim, struct sim_event *event)
{
	struct story *s = sim->on_event_arg;
	for (uint32_t i = 0; i < s->rule_count && event->a != RELEASED; i++) {
		struct story_rule *r = &s->rules[i];
		if (!is_met(s, r, event))
			continue;
		r->met++;
		if (r->holds)
			hold(s, event, i);
		else
			sim_event_free(event);
		return true;
	}
	return false;
}

static uint32_t add_rule(struct story *s, struct story_rule rule)
{
	KV_ASSERT(s->rule_count < STORY_RULES_MAX);
	rule.on = true;
	s->rules[s->rule_count] = rule;
	return 1u << s->rule_count++;
}

uint32_t story_lose(struct story *s, uint16_t from, uint16_t to, uint32_t what)
{
	return add_rule(s, (struct story_rule){.from = from, .to = to, .what = what});
}

uint32_t story_hold(struct story *s, uint16_t from, uint16_t to, uint32_t what)
{
	return add_rule(s, (struct story_rule){.holds = true, .from = from, .to = to, .what = what});
}

uint32_t story_cut(struct story *s, uint16_t a, uint16_t b)
{
	return add_rule(s, (struct story_rule){.both = true, .from = a, .to = b});
}

uint32_t story_hold_scans(struct story *s, uint16_t node)
{
	return add_rule(s, (struct story_rule){.scans = true, .holds = true, .to = node});
}

uint32_t story_met(const struct story *s, uint32_t rules)
{
	uint32_t met = 0;
	for (uint32_t i = 0; i < s->rule_count; i++)
		met += rules >> i & 1 ? s->rules[i].met : 0;
	return met;
}

void story_let(struct story *s, uint32_t rules)
{
	struct sim_event **at = &s->held;
	while (*at) {
		struct sim_event *event = *at;
		if (!(rules >> event->a & 1)) {
			at = &event->next;
			continue;
		}
		*at = event->next;
		event->next = NULL;
		event->a = RELEASED;
		sim_at(s->sim, event, s->sim->now_us);
	}
	for (uint32_t i = 0; i < s->rule_count; i++)
		s->rules[i].on &= !(rules >> i & 1);
}

/* --- clients --- */

uint32_t story_ask_at(struct story *s, uint16_t node, struct history_op wish, hlc_t t0)
{
	uint32_t client = 0;
	while (s->sim->work.clients[client].busy)
		client++;
	KV_ASSERT(client < s->sim->options.client_count);
	wish.node = node;

	/* A story that names the time plays a client whose clock is wrong. */
	if (t0 != 0)
		origins_allow_lead(&s->sim->origins, MAX_DRIFT_MS * USEC_PER_MSEC);
	return workload_ask(s->sim, client, &wish, t0, s->deadline_ms);
}

uint32_t story_ask(struct story *s, uint16_t node, struct history_op wish)
{
	return story_ask_at(s, node, wish, /* t0= */ 0);
}

bool story_is_over(const struct story *s, uint32_t op)
{
	const struct history_op *o = &s->sim->history.ops[op];
	const struct sim_client *c = &s->sim->work.clients[o->client];
	return !c->busy || c->op != op;
}

void story_call(struct story *s, uint16_t node, struct history_op wish)
{
	uint32_t op = story_ask(s, node, wish);
	story_until(s, story_is_over(s, op));
	story_until(s, history_is_answered(&s->sim->history.ops[op]));
}

/* --- nodes --- */

void story_crash(struct story *s, uint16_t node)
{
	struct sim_node *n = &s->sim->nodes[node];
	store_mem_crash(n->store, /* rng= */ NULL);
	sim_node_crash(n);
	sim_node_start(n);
}

void story_set_clock(struct story *s, uint16_t node, int64_t ahead_ms)
{
	s->sim->nodes[node].offset_us = ahead_ms * (int64_t)USEC_PER_MSEC;
}

struct replica_copy story_copy(const struct story *s, uint16_t node)
{
	return sim_copy(s->sim, &s->sim->nodes[node], /* key= */ 0);
}

struct node_core *story_core(const struct story *s, uint16_t node) { return s->sim->nodes[node].cores[0].core; }

/* --- the cluster --- */

void story_change(struct story *s, uint16_t node, struct msg_change change)
{
	admin_ask(s->sim, &s->sim->nodes[node], change);
	story_until(s, !s->sim->admin.busy);
	story_until(s, s->sim->admin.refusals == 0);
}

void story_replace(struct story *s, uint16_t node, uint16_t leaver)
{
	struct slice address = slice_str(s->sim->nodes[SPARE].address);
	story_change(s, node, (struct msg_change){.kind = NODE_ADD, .node = NODE_NONE, .address = address});
	story_change(s, node, (struct msg_change){.kind = NODE_LEAVE, .node = leaver});
	story_change(s, node, (struct msg_change){.kind = CHANGE_COMMIT, .node = NODE_NONE});
}

struct row story_row(const struct story *s) { return cluster_map_row(s->sim->maps.newest, story_partition(s)); }

bool story_has_moved(const struct story *s)
{
	struct row row = story_row(s);
	return !row.move && row_has(row.nodes, row.count, SPARE);
}

bool story_knows(const struct story *s, uint16_t node)
{
	return s->sim->nodes[node].epoch == s->sim->maps.newest->desc.epoch;
}

/* --- telling it --- */

/* SEED is for nothing but delays. */
static void choose_options(uint64_t seed, struct sim_options *o)
{
	sim_options_draw(/* seed= */ 1, SPARE + 1, o);
	for (int class = 0; class < SIM_CLASS_COUNT; class++)
		(void)sim_options_take_out(o, (enum sim_class)class);
	o->seed = seed;
	o->membership = true;
	o->spare_count = 1;
	o->zone_count = 0;
	o->replicas = 3;
	o->core_count = 1;
	o->partitions = PARTITIONS_MIN;
	o->key_count = 1;
	o->client_count = SIM_CLIENTS_MAX;
	o->retry_pct = o->mix.retry_pct = o->mix.ask_pct = 0;
	o->receipt_ppm = 0;                     /* reads that repair before they answer */
	o->disk_min_us = o->disk_max_us = 5000; /* longer than any message takes */
	o->reborn_max_us = USEC_PER_SEC;
	o->replica_timeout_us = 5 * USEC_PER_SEC; /* requests wait half of their time for a replica */
	o->gc_grace_ms = 4000;
	o->gc_interval_us = 50 * USEC_PER_MSEC;
	o->move_stuck_us = WAIT_MAX_US;
}

static void tell_story(story_fn tell, uint64_t seed, enum mutant mutant)
{
	struct sim_options options;
	struct story s = {.sim = xcalloc(1, sizeof *s.sim), .deadline_ms = 1000};
	bool switched = mutant_switch(mutant);
	KV_ASSERT(switched);
	choose_options(seed, &options);
	s.sim->trace.keeps_all = true;
	sim_init(s.sim, &options);
	s.sim->on_event = take_event;
	s.sim->on_event_arg = &s;
	bool up = sim_start(s.sim);
	KV_ASSERT(up);
	story_pass(&s, USEC_PER_SEC);
	tell(&s);
	story_let(&s, UINT32_MAX);
	sim_finish(s.sim);
	end(&s);
}

/* In a process of its own: a failed assertion ends it, and so does the first violation. */
static int tell_in_child(story_fn tell, uint64_t seed, enum mutant mutant)
{
	fflush(NULL);
	pid_t child = fork();
	assert_true(child >= 0);
	if (child == 0) {
		/* A violation is what a mutant is for: nothing to tell of. */
		if (mutant != MUTANT_NONE && !getenv("KV_STORY_VERBOSE") && !freopen("/dev/null", "w", stderr))
			_exit(2);
		setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
		signal(SIGABRT, SIG_DFL);
		tell_story(tell, seed, mutant);
	}
	int status;
	assert_true(waitpid(child, &status, 0) == child);
	return status;
}

const char *story_run(story_fn tell, uint64_t seed, enum mutant mutant)
{
	ending = mmap(NULL, sizeof *ending, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	assert_true(ending != MAP_FAILED);
	int status = tell_in_child(tell, seed, mutant);
	struct ending how = *ending;
	munmap(ending, sizeof *ending);
	if (WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT)
		return "assertion";
	if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
		fail_msg("the process of the story ended with %d", status);
	if (!how.clean && strcmp(how.verdict.check, STORY_CHECK) == 0)
		fail_msg("seed %u, %s: %s", (unsigned)seed, mutant_name(mutant), how.verdict.message);
	return how.clean ? NULL : how.verdict.check;
}

void story_needs(enum mutant mutant, story_fn tell)
{
	const char *check = NULL;
	for (uint64_t seed = 1; seed <= STORY_SEEDS; seed++) {
		check = story_run(tell, seed, MUTANT_NONE);
		if (check)
			fail_msg("seed %u violates %s", (unsigned)seed, check);
		if (mutant_is_built() && !(check = story_run(tell, seed, mutant)))
			fail_msg("seed %u: nothing notices %s", (unsigned)seed, mutant_name(mutant));
	}
	if (check)
		print_message("# %s: noticed by %s\n", mutant_name(mutant), check);
}
