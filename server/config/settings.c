/* SPDX-License-Identifier: Apache-2.0 */
#include "server/config/settings.h"

#include "base/klog.h"
#include "base/region_list.h"

void settings_init(struct settings *s, const struct config *started,
		   void (*apply)(void *owner, const struct config *now), void *owner)
{
	*s = (struct settings){.apply = apply, .owner = owner};
	int error = pthread_mutex_init(&s->mutex, NULL);
	KV_ASSERT(error == 0);
	config_copy(started, &s->now);
	config_copy(started, &s->file_says);
}

void settings_release(struct settings *s)
{
	if (!s->apply)
		return;
	config_release(&s->now);
	config_release(&s->file_says);
	for (size_t i = 0; i < ARRAY_SIZE(s->in_map); i++)
		buf_release(&s->in_map[i]);
	pthread_mutex_destroy(&s->mutex);
	*s = (struct settings){0};
}

void settings_set_file(struct settings *s, const char *file, const char *const *environment)
{
	s->file = file;
	s->environment = environment;
}

static enum kv_status refuse_unknown(struct slice name, struct error *err)
{
	const char *nearest = config_nearest(name);
	return error_set(err, KV_INVALID, "unknown key \"%.*s\"%s%s%s", (int)MIN(name.size, (size_t)60),
			 (const char *)name.data, nearest ? "; did you mean " : "", nearest ? nearest : "",
			 nearest ? "?" : "");
}

static enum kv_status set_live(struct settings *s, const struct config_key *key, const char *value, struct buf *why)
{
	pthread_mutex_lock(&s->mutex);
	bool good = config_change(&s->now, key, value, CONFIG_SET, why);
	if (good)
		s->apply(s->owner, &s->now);
	pthread_mutex_unlock(&s->mutex);
	return good ? KV_OK : KV_INVALID;
}

/** What the cluster is asked for if KEY is to have VALUE. */
static enum kv_status for_cluster(const struct config_key *key, const char *value, struct map_settings *ret,
				  struct buf *why)
{
	CLEANUP(config_release) struct config only = {0};
	if (!config_change(&only, key, value, CONFIG_SET, why))
		return KV_INVALID;
	*ret = (struct map_settings){.deletes_keep_ms = (uint32_t)(only.deletes_keep_us / USEC_PER_MSEC),
				     .value_size_max = (uint32_t)only.limits_value_size,
				     .has_clock_offset = key->offset == offsetof(struct config, clock_offset_us),
				     .clock_offset_ms = only.clock_offset_us / USEC_PER_MSEC};
	ret->keep_pages =
		map_switch_of(key->offset == offsetof(struct config, deletes_keep_pages), only.deletes_keep_pages);
	return KV_OK;
}

enum kv_status settings_set(struct settings *s, struct slice name, struct slice text,
			    struct map_settings *ret_cluster, struct error *err)
{
	*ret_cluster = (struct map_settings){0};
	const struct config_key *key = config_find(name);
	CLEANUP(buf_release) struct buf value = BUF_INIT, why = BUF_INIT;
	if (!key)
		return refuse_unknown(name, err);
	if (slice_equal(name, slice_str("node.weight")))
		return error_set(err, KV_REFUSED,
				 "changing node.weight moves data; stage it with 'kvctl node weight'");
	if (slice_equal(name, slice_str("node.zone")))
		return error_set(err, KV_REFUSED, "changing node.zone moves data; stage it with 'kvctl node zone'");
	if (slice_equal(name, slice_str("node.region")))
		return error_set(err, KV_REFUSED,
				 "a node cannot change its region; 'kvctl region name' gives a cluster its first");
	if (key->scope != CONFIG_LIVE && key->scope != CONFIG_CLUSTER)
		return error_set(
			err, KV_REFUSED,
			"%.*s cannot change while the node runs; change it in the node's file and restart the node",
			(int)name.size, (const char *)name.data);
	if (memchr(text.data ? (const char *)text.data : "", 0, text.size))
		return error_set(err, KV_INVALID, "a value must not contain NUL bytes");
	buf_append_slice(&value, text);
	bool live = key->scope == CONFIG_LIVE;
	enum kv_status status = live ? set_live(s, key, buf_cstr(&value), &why)
				     : for_cluster(key, buf_cstr(&value), ret_cluster, &why);
	if (status != KV_OK)
		return error_set(err, status, "%s", buf_cstr(&why));
	if (!live)
		return KV_OK; /* the map tells, once it is decided */
	log_info("config.set", L_BYTES("key", name), L_BYTES("value", text));
	return KV_OK;
}

enum kv_status settings_check_cluster(const struct map_settings *asked, struct error *err)
{
	const struct {
		const char *name, *unit;
		uint32_t value;
	} all[] = {{"deletes.keep", "ms", asked->deletes_keep_ms},
		   {"limits.value_size", "B", asked->value_size_max}};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		CLEANUP(buf_release) struct buf value = BUF_INIT, why = BUF_INIT;
		struct map_settings same;
		buf_printf(&value, "%u%s", all[i].value, all[i].unit);
		if (all[i].value != 0 &&
		    for_cluster(config_find(slice_str(all[i].name)), buf_cstr(&value), &same, &why) != KV_OK)
			return error_set(err, KV_INVALID, "%s", buf_cstr(&why));
	}
	return KV_OK;
}

/** The region, zone or weight by which the cluster places this node's partitions. NULL for any other KEY, and before the node has joined. */
static const struct buf *placement_value(const struct settings *s, const struct config_key *key)
{
	if (!s->is_member)
		return NULL;
	if (key->offset == offsetof(struct config, node_region))
		return &s->in_map[FIRST_START_REGION];
	if (key->offset == offsetof(struct config, node_zone))
		return &s->in_map[FIRST_START_ZONE];
	if (key->offset == offsetof(struct config, node_weight))
		return &s->in_map[FIRST_START_WEIGHT];
	return NULL;
}

/** The keys whose values differ in AFTER, of that SCOPE: told to the log as EVENT. */
static size_t log_changes(const struct settings *s, const struct config *after, enum config_scope scope,
			  const char *event, const char *action)
{
	size_t count, changed = 0;
	const struct config_key *keys = config_keys(&count);
	CLEANUP(buf_release) struct buf path = BUF_INIT, old = BUF_INIT, new = BUF_INIT;
	for (size_t i = 0; i < count; i++) {
		buf_clear(&path);
		buf_clear(&old);
		buf_clear(&new);
		config_key_path(&keys[i], &path);
		config_value(&s->now, &keys[i], &old);
		config_value(after, &keys[i], &new);
		if (keys[i].scope != scope || placement_value(s, &keys[i]) ||
		    slice_equal(buf_slice(&old), buf_slice(&new)))
			continue;
		changed++;
		log_info(event, L_BYTES("key", buf_slice(&path)), L_BYTES("from", buf_slice(&old)),
			 L_BYTES("to", buf_slice(&new)), L_STR("action", action));
	}
	return changed;
}

/** The cluster decides on some keys: whoever wrote something else into the file hears that it does not count. */
static void log_overruled(const struct settings *s)
{
	size_t count;
	const struct config_key *keys = config_keys(&count);
	for (size_t i = 0; i < count; i++) {
		CLEANUP(buf_release) struct buf path = BUF_INIT, file = BUF_INIT, now = BUF_INIT;
		config_value(&s->file_says, &keys[i], &file);
		config_value(&s->now, &keys[i], &now);
		if (s->now.sources[i] != CONFIG_MAP || s->file_says.sources[i] == CONFIG_DEFAULT ||
		    slice_equal(buf_slice(&file), buf_slice(&now)))
			continue;
		config_key_path(&keys[i], &path);
		log_warn(
			"config.overruled", L_BYTES("key", buf_slice(&path)),
			L_BYTES("configured", buf_slice(&file)), L_BYTES("cluster", buf_slice(&now)),
			L_STR("action",
			      "the cluster-wide value applies; change it with kvctl config set, and remove the key "
			      "from this node's configuration"));
	}
}

/** Gives KEY the map's VALUE, and tells if it had another one. True if the value is news or had not come from there. */
static bool take_one(struct config *c, const char *name, uint64_t value)
{
	size_t count;
	const struct config_key *keys = config_keys(&count), *key = config_find(slice_str(name));
	const bool on = value != 0;
	const struct slice given =
		key->kind == CONFIG_BOOL ? slice_of(&on, sizeof on) : slice_of(&value, sizeof value);
	char *field = (char *)c + key->offset;
	uint8_t *source = &c->sources[key - keys];
	if (memcmp(field, given.data, given.size) == 0 && *source == CONFIG_MAP)
		return false;
	CLEANUP(buf_release) struct buf from = BUF_INIT, to = BUF_INIT;
	config_value(c, key, &from);
	memcpy(field, given.data, given.size);
	*source = CONFIG_MAP;
	config_value(c, key, &to);
	if (!slice_equal(buf_slice(&from), buf_slice(&to)))
		log_info("config.changed", L_STR("key", name), L_BYTES("from", buf_slice(&from)),
			 L_BYTES("to", buf_slice(&to)), L_STR("action", "applied to the whole cluster"));
	return true;
}

uint32_t settings_unmapped_value_size(const struct config *config)
{
	size_t count;
	const struct config_key *keys = config_keys(&count), *key = config_find(slice_str("limits.value_size"));
	return config->sources[key - keys] == CONFIG_DEFAULT ? VALUE_SIZE_DEFAULT_MAX
							     : (uint32_t)config->limits_value_size;
}

void settings_take_map(struct settings *s, const struct map_settings *map)
{
	pthread_mutex_lock(&s->mutex);
	bool keep = map->deletes_keep_ms != 0 &&
		    take_one(&s->now, "deletes.keep", map->deletes_keep_ms * USEC_PER_MSEC);
	bool size = map->value_size_max != 0 && take_one(&s->now, "limits.value_size", map->value_size_max);
	if (map->value_size_max == 0)
		s->now.limits_value_size = settings_unmapped_value_size(&s->now);
	bool offset =
		map->has_clock_offset && take_one(&s->now, "clock.offset", map->clock_offset_ms * USEC_PER_MSEC);
	if (map->keep_pages != SWITCH_UNSET)
		take_one(&s->now, "deletes.keep_pages", map->keep_pages == SWITCH_ON);
	if (keep || size || offset)
		log_overruled(s);
	pthread_mutex_unlock(&s->mutex);
}

/** True if the list WISHED gives some region more replicas than the list PRESENT, which may be empty. */
static bool asks_for_more(const char *wished, const char *present)
{
	struct region_list wish = {0}, has = {0};
	struct error err;
	(void)!region_list_parse(wished, REPLICAS_MAX, "replicas", &wish, &err);
	(void)!region_list_parse(present, REPLICAS_MAX, "replicas", &has, &err);

	for (uint32_t i = 0; i < wish.count; i++) {
		if (region_list_number(&has, wish.entries[i].name) < wish.entries[i].number)
			return true;
	}
	return false;
}

/** Appends what the file says of WHICH to CONFIGURED. */
static bool is_ignored(struct settings *s, enum first_start_key which, struct buf *configured)
{
	size_t count;
	const struct config_key *keys = config_keys(&count),
				*key = config_find(slice_str(first_start_about(which)->name));
	config_value(&s->file_says, key, configured);
	if (s->file_says.sources[key - keys] == CONFIG_DEFAULT || configured->size == 0)
		return false;

	/* The map does not say whether users are enabled. */
	if (which == FIRST_START_PASSWORD)
		return false;

	/* A cluster that has outgrown its first replication factor has what the file asks for. */
	if (which == FIRST_START_REPLICAS)
		return s->file_says.join_initial_replicas > strtoull(buf_cstr(&s->in_map[which]), NULL, 10);
	if (which == FIRST_START_REGIONS)
		return asks_for_more(buf_cstr(configured), buf_cstr(&s->in_map[which]));

	return !slice_equal(buf_slice(configured), buf_slice(&s->in_map[which]));
}

static void find_ignored(struct settings *s)
{
	uint64_t ignored = 0, logged = atomic_load(&s->ignored);
	for (enum first_start_key which = 0; s->is_member && which < ARRAY_SIZE(s->in_map); which++) {
		CLEANUP(buf_release) struct buf configured = BUF_INIT;
		if (!is_ignored(s, which, &configured))
			continue;

		ignored |= UINT64_C(1) << which;
		if ((logged >> which & 1) == 0)
			log_warn("config.overruled", L_STR("key", first_start_about(which)->name),
				 L_BYTES("configured", buf_slice(&configured)),
				 L_STR("cluster", buf_cstr(&s->in_map[which])),
				 L_STR("action", first_start_about(which)->action));
	}
	atomic_store(&s->ignored, ignored);
}

/** In the syntax of join.initial_regions. */
static void append_regions(const struct map_desc *map, struct buf *out)
{
	for (const struct map_region *region = map->regions; region < map->regions + map->region_count; region++) {
		if (region->replicas > 0)
			buf_printf(out, "%s%.*s=%u", out->size ? "," : "", (int)region->name.size,
				   (const char *)region->name.data, region->replicas);
	}
}

void settings_take_member(struct settings *s, const struct map_desc *map, const struct uuid *self)
{
	const struct map_node *node = map->nodes;
	while (node < map->nodes + map->node_count && !uuid_equal(&node->uuid, self))
		node++;
	if (node == map->nodes + map->node_count || node->state == NODE_REMOVED)
		return;

	pthread_mutex_lock(&s->mutex);
	s->is_member = true;
	for (size_t i = 0; i < ARRAY_SIZE(s->in_map); i++)
		buf_clear(&s->in_map[i]);
	buf_append_slice(&s->in_map[FIRST_START_ZONE], node->zone);
	buf_printf(&s->in_map[FIRST_START_WEIGHT], "%u", node->weight);
	buf_append_slice(&s->in_map[FIRST_START_NAME], node->name);
	buf_append_slice(&s->in_map[FIRST_START_CLUSTER_NAME], map->name);
	buf_printf(&s->in_map[FIRST_START_PARTITIONS], "%u", map->partitions);
	buf_printf(&s->in_map[FIRST_START_REPLICAS], "%u", map->replicas);
	buf_append_slice(&s->in_map[FIRST_START_REGION], node->region);
	append_regions(map, &s->in_map[FIRST_START_REGIONS]);
	find_ignored(s);
	pthread_mutex_unlock(&s->mutex);
}

/** What is live takes the value of READ; the rest stays. */
static void take_live(struct settings *s, const struct config *read)
{
	size_t count;
	const struct config_key *keys = config_keys(&count);
	CLEANUP(buf_release) struct buf value = BUF_INIT, why = BUF_INIT;
	for (size_t i = 0; i < count; i++) {
		if (keys[i].scope != CONFIG_LIVE)
			continue;
		buf_clear(&value);
		config_value(read, &keys[i], &value);
		bool good = config_change(&s->now, &keys[i], buf_cstr(&value), (enum config_source)read->sources[i],
					  &why);
		KV_ASSERT(good); /* it was read from there */
	}
}

const char *settings_file(const struct settings *s) { return s->file; }

const char *const *settings_environment(const struct settings *s) { return s->environment; }

void settings_reload(struct settings *s)
{
	struct config read = {0};
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	bool refused = config_load(s->file, s->environment, &read, &why) != KV_OK;
	atomic_store(&s->refused, refused);
	if (refused) {
		log_error("config.refused", L_BYTES("reason", buf_slice(&why)),
			  L_STR("action", "no setting was changed; fix the file and send SIGHUP again"));
		return;
	}
	pthread_mutex_lock(&s->mutex);
	size_t changed = log_changes(s, &read, CONFIG_LIVE, "config.changed", "applied");
	size_t waiting = log_changes(s, &read, CONFIG_STATIC, "config.waits", "restart the node");
	take_live(s, &read);
	config_release(&s->file_says);
	s->file_says = read;
	find_ignored(s);
	log_overruled(s);
	s->apply(s->owner, &s->now);
	pthread_mutex_unlock(&s->mutex);
	log_info("config.read", L_STR("file", s->file ? s->file : ""), L_U64("changed", changed),
		 L_U64("waiting", waiting));
}

static struct slice keep(struct arena *arena, struct buf *text, bool *ok)
{
	if (text->size == 0)
		return slice_of(NULL, 0);
	struct slice copy = arena_copy(arena, buf_slice(text));
	*ok &= copy.data != NULL;
	buf_clear(text);
	return copy;
}

/** The default as a file would have it, so that it compares with values. */
static void append_fallback(const struct config_key *key, struct buf *out)
{
	CLEANUP(config_release) struct config only = {0};
	CLEANUP(buf_release) struct buf why = BUF_INIT;
	if (!key->fallback)
		return;
	bool good = config_change(&only, key, key->fallback, CONFIG_DEFAULT, &why);
	KV_ASSERT(good);
	config_value(&only, key, out);
}

bool settings_list(struct settings *s, struct arena *arena, size_t more, struct msg_config *ret)
{
	size_t count;
	const struct config_key *keys = config_keys(&count);
	struct config_entry *entries = arena_alloc(arena, (count + more) * sizeof *entries);
	CLEANUP(buf_release) struct buf text = BUF_INIT, waits = BUF_INIT;
	bool ok = entries != NULL;
	pthread_mutex_lock(&s->mutex);
	for (size_t i = 0; ok && i < count; i++) {
		struct config_entry *e = &entries[i];
		*e = (struct config_entry){.scope = keys[i].scope, .source = (enum config_source)s->now.sources[i]};
		config_key_path(&keys[i], &text);
		e->name = keep(arena, &text, &ok);
		append_fallback(&keys[i], &text);
		e->fallback = keep(arena, &text, &ok);
		config_value(&s->file_says, &keys[i], &waits);
		config_value(&s->now, &keys[i], &text);
		const struct buf *placed = placement_value(s, &keys[i]);
		if (placed && !slice_equal(buf_slice(placed), buf_slice(&text))) {
			buf_clear(&text);
			buf_append_slice(&text, buf_slice(placed));
			e->source = CONFIG_MAP;
		}
		e->needs_restart = !placed && keys[i].scope == CONFIG_STATIC &&
				   !slice_equal(buf_slice(&text), buf_slice(&waits));
		e->value = keep(arena, &text, &ok);
		if (e->needs_restart)
			e->waits = keep(arena, &waits, &ok);
		buf_clear(&waits);
	}
	pthread_mutex_unlock(&s->mutex);
	ret->count = (uint32_t)count;
	ret->entries = entries;
	ret->file = s->file ? slice_str(s->file) : slice_of(NULL, 0);
	return ok;
}

usec_t settings_drain_us(struct settings *s)
{
	pthread_mutex_lock(&s->mutex);
	usec_t drain_us = s->now.limits_drain_us;
	pthread_mutex_unlock(&s->mutex);
	return drain_us;
}
