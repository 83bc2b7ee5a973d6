/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/setting.h"

#include <kv/admin.h>

#include "cli/text/text.h"

enum kv_status setting_read(struct ctl *ctl, const char *name, struct buf *out, struct kv_error *err)
{
	struct kv_settings *all = NULL;
	enum kv_status status = kv_settings_get(ctl->client, NULL, ctl_timeout_ms(ctl), &all, err);
	if (status != KV_OK)
		return status;
	size_t i = 0;
	while (i < all->count && strcmp(all->settings[i].name, name) != 0)
		i++;
	if (i < all->count)
		buf_append_str(out, all->settings[i].value);
	else
		*err = (struct kv_error){.status = KV_NOT_FOUND, .message = "the node has no such setting"};
	kv_settings_free(all);
	return err->status;
}

enum kv_status setting_value_size(struct ctl *ctl, uint64_t *ret, struct kv_error *err)
{
	CLEANUP(buf_release) struct buf text = BUF_INIT;
	if (setting_read(ctl, "limits.value_size", &text, err) == KV_OK &&
	    !text_size(buf_cstr(&text), 1, UINT32_MAX, ret))
		*err = (struct kv_error){.status = KV_INVALID,
					 .message = "the node reports a value that is no size"};
	return err->status;
}
