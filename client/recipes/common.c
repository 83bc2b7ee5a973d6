/* SPDX-License-Identifier: Apache-2.0 */
#include "client/recipes/common.h"

#include <stdarg.h>
#include <unistd.h>

#include "base/hlc.h"
#include "base/key_place.h"
#include "base/status.h"

enum { OPTIONS_SIZE_MAX = 4096 };

struct kv_options site_options(const struct site *site)
{
	struct kv_options options = KV_OPTIONS_INIT;
	options.level = KV_LEVEL_STRONG;
	options.bucket = site->bucket;
	options.timeout_ms = site->timeout_ms;
	return options;
}

enum kv_status site_get(const struct site *site, struct kv_slice key, struct kv_item *ret_item,
			struct kv_error *err)
{
	struct kv_options options = site_options(site);
	return kv_get(site->client, &options, key, ret_item, err);
}

enum kv_status site_now_ms(const struct site *site, uint64_t *ret_ms, struct kv_error *err)
{
	struct kv_write_id id;
	enum kv_status status = kv_write_id_new(site->client, site->timeout_ms, &id, err);
	if (status == KV_OK)
		*ret_ms = hlc_ms(id.t0);
	return status;
}

enum kv_status recipe_error(struct kv_error *err, enum kv_status status, const char *format, ...)
{
	if (!err)
		return status;
	*err = (struct kv_error){.status = status};
	va_list args;
	va_start(args, format);
	vsnprintf(err->message, sizeof err->message, format, args);
	va_end(args);
	return status;
}

enum kv_status recipe_return(enum kv_status status, const struct kv_error *why, struct kv_error *err)
{
	if (err)
		*err = status == KV_OK ? (struct kv_error){.status = KV_OK} : *why;
	return status;
}

enum kv_status recipe_options(const void *given, void *ret, size_t size, struct kv_error *err)
{
	uint32_t given_size;
	memset(ret, 0, size);
	if (!given)
		return KV_OK;
	memcpy(&given_size, given, sizeof given_size);
	if (given_size < sizeof given_size || given_size > OPTIONS_SIZE_MAX)
		return recipe_error(err, KV_INVALID,
				    "the options have size %u: initialize them with their INIT macro", given_size);
	for (size_t i = size; i < given_size; i++) {
		if (((const uint8_t *)given)[i] != 0)
			return recipe_error(err, KV_UNSUPPORTED,
					    "an option of a newer release is set; upgrade libkvclient");
	}
	memcpy(ret, given, MIN((size_t)given_size, size));
	return KV_OK;
}

enum kv_status recipe_ttl(uint64_t *ttl_ms, struct kv_error *err)
{
	if (*ttl_ms == 0)
		*ttl_ms = KV_LEASE_TTL_MS_DEFAULT;
	if (*ttl_ms < KV_LEASE_TTL_MS_MIN)
		return recipe_error(err, KV_INVALID,
				    "ttl_ms must be at least %d, to leave time for renewal and for clock skew",
				    KV_LEASE_TTL_MS_MIN);
	*ttl_ms = MIN(*ttl_ms, RECIPE_TTL_MS_MAX);
	return KV_OK;
}

enum kv_status recipe_keep(uint64_t *keep_ms, struct kv_error *err)
{
	if (*keep_ms > RECIPE_TTL_MS_MAX)
		return recipe_error(err, KV_INVALID, "keep_ms must be at most %llu (100 years)", RECIPE_TTL_MS_MAX);
	if (*keep_ms == 0)
		*keep_ms = KV_KEEP_MS_DEFAULT;
	return KV_OK;
}

bool recipe_may_pass(enum kv_status status)
{
	return status == KV_IN_DOUBT || status == KV_DEADLINE || status_class(status) == STATUS_RETRY;
}

bool recipe_may_lack_quorum(enum kv_status status)
{
	return status == KV_UNAVAILABLE || status == KV_DEADLINE || status == KV_IN_DOUBT;
}

void recipe_move_beside(struct buf *name, struct kv_slice owner)
{
	if (key_has_tag(buf_slice(name)))
		return;

	buf_printf(name, "{kv:%0*x}", KEY_PLACE_DIGITS_MIN, 0u);
	uint8_t *digits = name->data + name->size - 1 - KEY_PLACE_DIGITS_MIN;
	key_place_steer(buf_slice(name), digits, KEY_PLACE_DIGITS_MIN, key_hash(recipe_bytes(owner)),
			KEY_PLACE_BITS);
}

bool site_is_closed(const struct site *site) { return site_now_ms(site, &(uint64_t){0}, NULL) == KV_CLOSED; }

enum kv_status recipe_check_key(struct kv_slice key, struct kv_error *err)
{
	if (key.size > RECIPE_KEY_SIZE_MAX)
		return recipe_error(err, KV_TOO_LARGE, "the key has %zu bytes: at most %d are allowed", key.size,
				    RECIPE_KEY_SIZE_MAX);
	return KV_OK;
}

struct kv_slice recipe_holder(char text[RECIPE_HOLDER_SIZE])
{
	char host[128] = "";
	gethostname(host, sizeof host - 1);
	snprintf(text, RECIPE_HOLDER_SIZE, "%s:%ld", host, (long)getpid());
	return kv_slice_str(text);
}

void recipe_pause_ms(uint64_t ms)
{
	nanosleep(&(struct timespec){.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000 * 1000000)}, NULL);
}
