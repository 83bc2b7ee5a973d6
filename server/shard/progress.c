/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/progress.h"

#include "base/clock.h"
#include "replication/peers/revert_detector.h"
#include "schema/stored.h"
#include "server/shard/shard.h"

struct node_progress {
	pthread_mutex_t mutex;
	struct revert_detector witness; /* under the mutex */
	_Atomic bool reverted[NODES_MAX];

	/* Private to shard 0. */
	struct shard *shard; /* NULL before the start */
	struct loop_timer timer;
	uint64_t data_groups; /* of the commit thread, at the last tick */
	struct commit_write write;
	struct store_op op;
	struct buf row;
};

enum kv_status progress_new(struct store *store, uint64_t nonce, struct node_progress **ret, struct error *err)
{
	CLEANUP(buf_release) struct buf row = BUF_INIT;
	enum kv_status status =
		store_get(store, STORE_META, slice_str(META_PROGRESS), /* cache_only: */ false, &row);
	if (status != KV_OK && status != KV_NOT_FOUND)
		return error_set(err, status, "cannot read the stored progress marks: %s", status_text(status));
	CLEANUP(free_ptr) struct node_progress *p = xcalloc(1, sizeof *p);
	if (!revert_detector_init(&p->witness, buf_slice(&row), nonce))
		return error_set(err, KV_CORRUPT, "the stored progress marks are corrupt; replace this node");
	pthread_mutex_init(&p->mutex, NULL);
	*ret = TAKE_PTR(p);
	return KV_OK;
}

void progress_free(struct node_progress *p)
{
	if (!p)
		return;
	pthread_mutex_destroy(&p->mutex);
	buf_release(&p->row);
	free(p);
}

static void send_to_peer(void *arg, node_id to, const struct msg *m) { peer_send(arg, to, m); }

static void on_written(struct loop_item *item, bool live)
{
	struct node_progress *p = container_of(item, struct node_progress, write.done);
	if (!live)
		return;
	pthread_mutex_lock(&p->mutex);
	revert_detector_written(&p->witness, p->shard->node.core, send_to_peer, &p->shard->peers);
	pthread_mutex_unlock(&p->mutex);
	stats_add(&p->shard->server->stats.progress_marks, 1);
}

static void on_tick(void *data)
{
	struct node_progress *p = data;
	struct shard *s = p->shard;
	struct moment now = {.mono_us = clock_mono_us(), .wall_us = clock_wall_us()};
	loop_timer_set(&p->timer, now.mono_us + REVERT_DETECTOR_TICK_US);
	uint64_t before = p->data_groups;
	p->data_groups = atomic_load_explicit(&commit_stats(s->server->commit)->data_groups, memory_order_relaxed);
	struct buf row = BUF_INIT;
	pthread_mutex_lock(&p->mutex);
	bool due =
		revert_detector_tick(&p->witness, s->node.core, now, /* stored: */ p->data_groups != before, &row);
	pthread_mutex_unlock(&p->mutex);
	if (!due)
		return;
	buf_release(&p->row);
	p->row = row;
	p->op = (struct store_op){
		.table = STORE_META, .key = slice_str(META_PROGRESS), .value = buf_slice(&p->row)};
	p->write = (struct commit_write){
		.done.run = on_written, .owner = &s->loop, .ops = &p->op, .count = 1, .may_wait = true, .lane = 1};
	commit_submit(s->server->commit, &p->write);
}

void progress_start(struct shard *s)
{
	struct node_progress *p = s->server->progress;
	KV_ASSERT(s->index == 0 && !p->shard);
	p->shard = s;
	loop_timer_init(&p->timer, &s->loop, on_tick, p);
	on_tick(p);
}

void progress_stop(struct shard *s)
{
	struct node_progress *p = s->server->progress;
	if (p->shard == s)
		loop_timer_release(&p->timer);
}

struct progress_marks progress_greet(struct shard *s, node_id to, bool reply)
{
	static _Thread_local struct progress_mark room[HELLO_MARKS_MAX];
	struct node_progress *p = s->server->progress;
	pthread_mutex_lock(&p->mutex);
	struct progress_marks marks = revert_detector_greet(&p->witness, s->node.core, to, reply, room);
	pthread_mutex_unlock(&p->mutex);
	return marks;
}

bool progress_disputes(struct shard *s, const struct msg_hello *hello, struct error *err)
{
	struct node_progress *p = s->server->progress;
	pthread_mutex_lock(&p->mutex);
	bool disputes = revert_detector_disputes(&p->witness, s->node.core, hello, err);
	pthread_mutex_unlock(&p->mutex);
	return disputes;
}

enum kv_status progress_judge(struct shard *s, const struct msg_hello *hello, bool reply, struct error *err)
{
	struct node_progress *p = s->server->progress;
	pthread_mutex_lock(&p->mutex);
	enum revert_verdict verdict = revert_detector_judge(&p->witness, s->node.core, hello, reply, err);
	pthread_mutex_unlock(&p->mutex);
	if (hello->index < NODES_MAX && hello->status == KV_OK)
		atomic_store(&p->reverted[hello->index], verdict == REVERT_OF_SENDER);
	if (verdict == REVERT_DISPUTED)
		return KV_NOT_READY;
	if (verdict != REVERT_OF_SELF)
		return verdict == REVERT_NONE ? KV_OK : KV_IDENTITY;
	server_reject(s->server, hello->index, hello->name, slice_str(err->message));
	return error_set(err, KV_CLOSED, "this node is stopping, because its data directory was reverted");
}

void progress_hear(struct shard *s, node_id from, const struct msg_progress *m)
{
	struct node_progress *p = s->server->progress;
	struct error err;
	pthread_mutex_lock(&p->mutex);
	enum revert_verdict verdict = revert_detector_hear(&p->witness, s->node.core, from, m, &err);
	pthread_mutex_unlock(&p->mutex);
	if (verdict == REVERT_OF_SELF)
		server_reject(s->server, from, node_core_name_of(s->node.core, from), slice_str(err.message));
}

bool progress_refused(const struct node_progress *p, node_id node)
{
	return node < NODES_MAX && atomic_load(&p->reverted[node]);
}
