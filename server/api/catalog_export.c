/* SPDX-License-Identifier: Apache-2.0 */
#include "server/api/catalog_export.h"

#include "base/hash.h"
#include "server/access/audit_event.h"
#include "server/backup/backup_catalog.h"

/** TEXT gets the whole, and the result borrows from it. */
static struct msg_catalog_export make_page(const struct node_core *core, const struct msg_catalog_export *asked,
					   struct buf *text)
{
	const struct catalog *catalog = node_core_catalog(core);
	const struct map_settings *settings = node_core_settings(core);
	if (!catalog || !settings || catalog->version < asked->version || node_core_epoch(core) < asked->map_epoch)
		return (struct msg_catalog_export){.status = KV_NOT_READY,
						   .message = slice_str(CATALOG_UNKNOWN_TEXT)};
	backup_catalog_write_settings(settings, text);
	/* Expiry times are ahead by this much. No setting has the name. */
	if (settings->clock_offset_ms != 0)
		buf_printf(text, "{\"type\":\"setting\",\"name\":\"clock.ahead\",\"value\":%llu}\n",
			   (unsigned long long)settings->clock_offset_ms);
	backup_catalog_write(catalog, text);
	for (uint32_t i = 0; i < catalog->dropped_count; i++)
		buf_printf(text, "{\"type\":\"dropped\",\"number\":%u}\n", catalog->dropped[i]);
	size_t size = MIN(text->size - MIN(text->size, (size_t)asked->offset), (size_t)CATALOG_EXPORT_PAGE_SIZE);
	return (struct msg_catalog_export){.size = (uint32_t)text->size,
					   .hash = hash64(buf_slice(text)),
					   .text = slice_of(size > 0 ? text->data + asked->offset : NULL, size)};
}

void catalog_export_serve(struct shard *shard, struct conn *c, const struct msg *request)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	struct msg reply = {.opcode = OP_CATALOG_EXPORT, .reply = true, .id = request->id};
	reply.catalog_export = make_page(shard->node.core, &request->catalog_export, &text);
	audit_act_answered(audit_act(c->caller, request), &reply);
	conn_send(c, &reply);
}
