/* SPDX-License-Identifier: Apache-2.0 */
#include "client/recipes/saga_record.h"

#include "base/bytes.h"
#include "base/hlc.h"

#define MAGIC "kv-saga\1"

/** One allocation: a saga and all that it points to. */
struct decoded {
	struct kv_saga saga;
	const char *step_names[KV_SAGA_STEPS_MAX];
	struct kv_slice outputs[KV_SAGA_STEPS_MAX];
	char worker[RECIPE_HOLDER_SIZE];
	bool is_barred;
	bool has_own_ttl; /* SAGA_TTL_MS */
	char bytes[];     /* the key, a NUL and the value */
};

const char *kv_saga_state_name(enum kv_saga_state state)
{
	static const char *const names[] = {"unknown", "running", "compensating", "completed", "compensated"};
	return names[(size_t)state < ARRAY_SIZE(names) ? state : 0];
}

enum kv_status saga_check_name(const char *name, const char *what, struct kv_error *err)
{
	if (name && name[0] && strlen(name) <= KV_SAGA_NAME_SIZE_MAX)
		return KV_OK;
	return recipe_error(err, KV_INVALID, "a saga's %s must have 1 to %d bytes", what, KV_SAGA_NAME_SIZE_MAX);
}

enum kv_status saga_key(struct buf *out, const char *type, const char *kind, const char *id, struct kv_error *err)
{
	if (saga_check_name(type, "type", err) != KV_OK || saga_check_name(id, "ID", err) != KV_OK)
		return KV_INVALID;
	if (strchr(type, '/'))
		return recipe_error(err, KV_INVALID, "a saga's type must not contain \"/\", as \"%.80s\" does",
				    type);
	buf_printf(out, SAGA_PREFIX "%s%s%s", type, kind, id);
	return KV_OK;
}

static void put_bytes(struct buf *out, struct kv_slice bytes)
{
	KV_ASSERT(bytes.size <= UINT32_MAX);
	buf_append_le32(out, (uint32_t)bytes.size);
	buf_append(out, bytes.data, bytes.size);
}

static void put_text(struct buf *out, const char *text) { put_bytes(out, kv_slice_of(text, strlen(text) + 1)); }

static void put_step_name(struct buf *out, const char *name, bool is_barred)
{
	char text[KV_SAGA_NAME_SIZE_MAX + sizeof SAGA_BAR];
	snprintf(text, sizeof text, "%s%s", name, is_barred ? SAGA_BAR : "");
	put_text(out, text);
}

void saga_encode(struct buf *out, const struct kv_saga *saga, bool is_barred)
{
	KV_ASSERT(saga->step_count <= KV_SAGA_STEPS_MAX);
	KV_ASSERT(saga_is_finished(saga) ? saga->step == saga->step_count : saga->step < saga->step_count);
	buf_append_str(out, MAGIC);
	buf_append_u8(out, (uint8_t)saga->state);
	buf_append_u8(out, (uint8_t)saga->step);
	buf_append_u8(out, (uint8_t)saga->step_count);
	buf_append_u8(out, (uint8_t)saga->failed_step);
	buf_append_le32(out, saga->attempts);
	buf_append_le64(out, saga->started_ms);
	buf_append_le64(out, saga->step_ms);
	put_bytes(out, saga->input);
	put_text(out, saga->failure);
	put_text(out, saga->error);
	for (uint32_t i = 0; i < saga->step_count; i++) {
		put_step_name(out, saga->step_names[i], is_barred && i == 0);
		put_bytes(out, saga->outputs[i]);
	}
}

static struct kv_slice take_bytes(struct reader *r)
{
	uint32_t size = reader_le32(r);
	const uint8_t *data = reader_take(r, size);
	return kv_slice_of(data, r->failed ? 0 : size);
}

static const char *take_text(struct reader *r)
{
	struct kv_slice text = take_bytes(r);
	r->failed |= text.size == 0 || strnlen(text.data, text.size) != text.size - 1;
	return r->failed ? "" : text.data;
}

static bool decode_value(struct decoded *d, struct slice value)
{
	struct kv_saga *saga = &d->saga;
	struct reader r = reader_of(value);
	const uint8_t *magic = reader_take(&r, strlen(MAGIC));
	uint8_t state = reader_u8(&r);
	saga->step = reader_u8(&r);
	saga->step_count = reader_u8(&r);
	saga->failed_step = reader_u8(&r);
	if (!magic || memcmp(magic, MAGIC, strlen(MAGIC)) != 0 || state < KV_SAGA_RUNNING ||
	    state > KV_SAGA_COMPENSATED || saga->step_count > KV_SAGA_STEPS_MAX)
		return false;
	saga->state = (enum kv_saga_state)state;
	saga->attempts = reader_le32(&r);
	saga->started_ms = reader_le64(&r);
	saga->step_ms = reader_le64(&r);
	saga->input = take_bytes(&r);
	saga->failure = take_text(&r);
	saga->error = take_text(&r);
	for (uint32_t i = 0; i < saga->step_count; i++) {
		d->step_names[i] = take_text(&r);
		d->outputs[i] = take_bytes(&r);
	}
	return !r.failed && r.rest.size == 0 && saga->failed_step <= saga->step_count &&
	       (saga_is_finished(saga) ? saga->step == saga->step_count : saga->step < saga->step_count);
}

/** Takes the bar off the name of the first step, in place. */
static void decode_bar(struct decoded *d)
{
	const char *name = d->saga.step_count > 0 ? d->step_names[0] : "";
	size_t size = strlen(name);
	d->is_barred = size > strlen(SAGA_BAR) && strcmp(name + size - strlen(SAGA_BAR), SAGA_BAR) == 0;
	if (d->is_barred)
		d->bytes[(size_t)(name - d->bytes) + size - strlen(SAGA_BAR)] = '\0';
}

/** Splits the key in place. */
static bool decode_key(struct decoded *d, size_t size)
{
	if (strlen(d->bytes) != size || strncmp(d->bytes, SAGA_PREFIX, strlen(SAGA_PREFIX)) != 0)
		return false;
	char *type = d->bytes + strlen(SAGA_PREFIX), *kind = strchr(type, '/');
	if (!kind || strncmp(kind, SAGA_STATE, strlen(SAGA_STATE)) != 0)
		return false;
	*kind = '\0';
	d->saga.type = type;
	d->saga.id = kind + strlen(SAGA_STATE);
	return saga_check_name(type, "type", NULL) == KV_OK && saga_check_name(d->saga.id, "ID", NULL) == KV_OK;
}

enum kv_status saga_decode(struct kv_slice key, struct kv_slice value, struct kv_saga **ret_saga,
			   struct kv_error *err)
{
	KV_ASSERT(key.size > 0);
	struct decoded *d = calloc(1, sizeof *d + key.size + 1 + value.size);
	if (!d)
		return recipe_no_memory(err);
	char *copy = d->bytes + key.size + 1;
	memcpy(d->bytes, key.data, key.size);
	if (value.size > 0)
		memcpy(copy, value.data, value.size);
	d->saga = (struct kv_saga){.step_names = d->step_names, .outputs = d->outputs, .worker = d->worker};
	if (decode_key(d, key.size) && decode_value(d, slice_of(copy, value.size))) {
		decode_bar(d);
		*ret_saga = &d->saga;
		return KV_OK;
	}
	free(d);
	(void)recipe_error(err, KV_CORRUPT,
			   "\"%.*s\" is not a saga of this release; delete the key if it is other data",
			   RECIPE_SHOW(key));
	return KV_CORRUPT;
}

void saga_set_expiry(struct kv_saga *saga, struct kv_version version, uint64_t expires_ms)
{
	/* A restore keeps the expiry and gives a new version, so the difference is not exact. */
	uint64_t limit_ms = hlc_ms(version.hlc) + (SAGA_TTL_MS + RECIPE_TTL_MS_MAX) / 2;
	container_of(saga, struct decoded, saga)->has_own_ttl = expires_ms != 0 && expires_ms < limit_ms;
}

bool saga_may_have_old_worker(const struct kv_saga *saga)
{
	KV_ASSERT(!saga_is_finished(saga));
	return saga->attempts > 0 && !container_of(saga, const struct decoded, saga)->has_own_ttl;
}

bool saga_is_barred(const struct kv_saga *saga)
{
	return container_of(saga, const struct decoded, saga)->is_barred;
}

void saga_set_worker(struct kv_saga *saga, struct kv_slice worker)
{
	struct decoded *d = container_of(saga, struct decoded, saga);
	snprintf(d->worker, sizeof d->worker, "%.*s", (int)MIN(worker.size, sizeof d->worker),
		 worker.size ? (const char *)worker.data : "");
}

void kv_saga_free(struct kv_saga *saga)
{
	_Static_assert(offsetof(struct decoded, saga) == 0, "a saga begins its allocation");
	free(saga);
}

enum kv_status saga_read(const struct site *site, struct kv_slice key, struct kv_saga **ret_saga,
			 struct kv_version *ret_version, struct kv_error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	enum kv_status status = site_get(site, key, &item, err);
	if (status == KV_NOT_FOUND)
		(void)recipe_error(err, status,
				   "there is no such saga: it was not started, or has finished and expired");
	if (status != KV_OK)
		return status;
	if (ret_version)
		*ret_version = item.version;
	status = saga_decode(key, item.value, ret_saga, err);
	if (status == KV_OK)
		saga_set_expiry(*ret_saga, item.version, item.expires_ms);
	return status;
}
