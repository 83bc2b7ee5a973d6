/* SPDX-License-Identifier: Apache-2.0 */
/* The life of a link, and the end of its connection. link_inside.h lists the other parts. */
#include "client/link/link_inside.h"

#include <fcntl.h>
#include <stdarg.h>
#include <unistd.h>

#include "client/link/credentials.h"

void link_set_forget(struct link_set *set)
{
	iheap_release(&set->timers);
	set->survey = (struct snitch_survey){0};
	set->survey_timer = set->vote_timer = set->renewal_timer = (struct timer){0};
	set->renewing = NULL;
	set->vote_end_us = 0;
}

enum kv_status link_set_init(struct link_set *set, struct kv_error *err)
{
	const struct kv_config *c = set->config;
	const struct tls_files files = {.ca = c->ca_file, .cert = c->cert_file, .key = c->key_file};
	struct error why;
	enum kv_status status = credentials_load(set->config, err);
	if (status != KV_OK)
		return status;
	bool encrypted = c->tls || c->ca_file[0] || c->cert_file[0] || c->key_file[0];
	if (encrypted && (status = tls_new(&files, &set->tls, &why)) != KV_OK)
		return client_error(err, status, "%s", why.message);
	for (uint32_t i = 0; i < c->endpoint_count; i++)
		link_to_address(set, c->endpoints[i])->aside = false;
	set->endpoint_count = set->count;
	return KV_OK;
}

struct link *link_to_address(struct link_set *set, const char *address)
{
	for (uint32_t i = 0; i < set->count; i++) {
		if (strcmp(set->all[i]->address, address) == 0)
			return set->all[i];
	}
	return link_add(set, address);
}

struct link *link_add(struct link_set *set, const char *address)
{
	if (set->count == LINKS_MAX)
		return NULL;
	struct link *link = xmalloc(sizeof *link);
	*link = (struct link){.set = set, .number = set->count, .aside = true, .expected = NODE_NONE};
	snprintf(link->address, sizeof link->address, "%s", address);
	link->source = (struct loop_source){link_on_readable, link_on_writable, .arg = link};
	send_queue_init(&link->queue);
	ilist_init(&link->in_flight);
	return set->all[set->count++] = link;
}

void link_close(struct link *link)
{
	timer_clear(link->set, &link->timer);
	timer_clear(link->set, &link->lag_timer);
	timer_clear(link->set, &link->backlog_timer);
	link->queue.takes_turns = link->queue.pays_back = false;
	report_count(&link->set->counters.connections, link->state == LINK_OPEN ? -1 : 0);
	client_loop_remove(&link->set->loop, &link->source);
	transport_close(&link->transport);
	buf_release(&link->output);
	link->output_done = 0;
	link->written_total = 0;
	free(link->input);
	link->input = NULL;
	link->input_size = 0;
	reply_unref(link->incoming);
	link->incoming = NULL;
	reply_unref(TAKE_PTR(link->hello));
	link->abandoned = link->polls = 0;
	link->congestion = (struct congestion){0};
	link->pinged_us = link->owed_since_us = link->compared_us = 0;
	link->draining = link->overdue = link->verifying = false;
	link->state = LINK_IDLE;
}

void link_free(struct link *link)
{
	KV_ASSERT(link->queue.count == 0);
	KV_ASSERT(link->sent.count == 0);
	link_close(link);
	endpoint_lookup_free(link->lookup);
	if (ilink_is_linked(&link->dirty))
		ilist_remove(&link->dirty);
	hmap_release(&link->sent);
	free(link);
}

void link_disown(struct link *link, int stand_in)
{
	link->lookup = NULL; /* its thread is gone, perhaps with the lock held */
	if (!link->transport.class || (stand_in >= 0 && dup3(stand_in, link->transport.fd, O_CLOEXEC) >= 0))
		return;
	close(link->transport.fd);
	link->transport.fd = -1;
}

void link_forget(struct link *link)
{
	send_queue_init(&link->queue);
	ilist_init(&link->in_flight);
	hmap_release(&link->sent);
	link->dirty = (struct ilink){0};
	link->timer.item = link->lag_timer.item = link->backlog_timer.item = (struct iheap_item){0};
	link->dial_next = link->probe_wanted = link->summoned = link->witness = false;
	link_close(link);
}

void link_lose_sent(struct link *link, enum kv_status status)
{
	/* The oldest first, so that they keep their order. */
	while (link->sent.count > 0) {
		struct link_try *t = try_in_flight(ilist_first(&link->in_flight));
		if (!t)
			t = container_of(hmap_first(&link->sent), struct link_try, by_id);
		link_forget_sent(link, t);
		link->set->events->lost(t, /* sent= */ t->frame_start < link->written_total, status, link->why);
	}
}

void link_break(struct link *link, enum kv_status status, const char *format, ...)
{
	/* What a node said is worth more than "Connection refused" at an address where nobody listens. */
	if (link->state < LINK_GREETING && link->refusal != KV_OK) {
		status = link->refusal;
	} else {
		va_list args;
		va_start(args, format);
		vsnprintf(link->why, sizeof link->why, format, args);
		va_end(args);
	}
	if (link->state != LINK_OPEN && link->address_index + 1 < link->addresses.count) {
		if (link->state == LINK_GREETING)
			link->refusal = status;
		link_close(link);
		link->address_index++;
		link->dial_next = true;
		link_mark_dirty(link);
		return;
	}
	if (link->state == LINK_OPEN) {
		report_event(link->set->config, KV_LOG_WARNING, "connection.closed", "%s", link->why);
	} else {
		report_count(&link->set->counters.connections_failed, 1);
		report_event(link->set->config, link->failures == 0 ? KV_LOG_WARNING : KV_LOG_DEBUG,
			     "connection.failed", "%s", link->why);
		if (status != KV_WRONG_CLUSTER)
			link->cluster = (struct uuid){0};
		link->witness = false;
		link_vote_changed(link);
		link->suspect = true;
		link->probe_at_us = link_backoff_until_us(link, link->failures);
		link_note_failure(link);
	}
	link_lose_sent(link, status);
	for (struct link_try *t; (t = try_of(send_queue_pop(&link->queue)));)
		link->set->events->lost(t, /* sent= */ false, status, link->why);
	link_close(link);
}

void link_requeue(struct link *link)
{
	for (struct link_try *t; (t = try_of(send_queue_pop(&link->queue)));)
		link->set->events->returned(t);
}

void link_lose(struct link *link)
{
	link_break(link, KV_UNAVAILABLE, "the connection to %s was lost: %s", link->address,
		   transport_why(&link->transport));
}
