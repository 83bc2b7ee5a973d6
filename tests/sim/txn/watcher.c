/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/txn/watcher.h"

#include "tests/sim/txn/request.h"
#include "tests/sim/workload/value.h"

struct msg sim_txn_watcher_poll(const struct sim_txn_watcher *w)
{
	return (struct msg){.opcode = OP_WATCH,
			    .request = {.bucket = SIM_TXN_BUCKET,
					.cursor = buf_slice(&w->cursor),
					.deadline_ms = SIM_TXN_POLL_MS,
					.watch = {.id = 1, .initial = true}}};
}

uint32_t sim_txn_key_number(struct slice name)
{
	char text[16];
	uint32_t key = 0;
	while (key < SIM_TXN_WATCHED_MAX && !slice_equal(name, value_key(key, text)))
		key++;
	return key;
}

void sim_txn_watcher_take(struct sim_txn_watcher *w, struct serial_history *h, uint32_t client,
			  const struct msg_result *page, struct verdict *v)
{
	buf_clear(&w->cursor);
	buf_append_slice(&w->cursor, page->cursor);
	for (const struct scan_item *item = page->items; item < page->items + page->item_count; item++) {
		if (item->event == WATCH_RESYNC)
			memset(w->known, 0, sizeof w->known);
		uint32_t key = sim_txn_key_number(item->key);
		if (!watch_event_has_key(item->event) || key == SIM_TXN_WATCHED_MAX)
			continue;
		uint32_t txn = serial_invoke(h, client);
		struct serial_step *read = serial_add(h, SERIAL_READ, key);
		h->txns[txn].single = h->txns[txn].weak = true;
		serial_saw(h, read, item->value, (struct stamp){.hi = item->org.hlc, .lo = item->org.id});
		serial_complete(h, txn, HISTORY_DONE);
		if (stamp_less(read->version, w->versions[key]))
			verdict_fail(v, "watch", UINT32_MAX, "the event T%u goes back to an older state", txn);
		w->versions[key] = read->version;
		w->known[key] = true;
	}
}

bool sim_txn_watcher_is_current(const struct sim_txn_watcher *w, const struct serial_history *h)
{
	for (const struct serial_step *s = h->steps; s < h->steps + h->step_count; s++)
		if (s->seen && !h->txns[s->txn].weak && s->key < SIM_TXN_WATCHED_MAX &&
		    !stamp_is_none(s->version) &&
		    (!w->known[s->key] || stamp_less(w->versions[s->key], s->version)))
			return false;
	return true;
}
