/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/clients.h"

#include "base/clock.h"
#include "server/access/caller.h"
#include "server/shard/shard.h"

/* NOLINTNEXTLINE(misc-redundant-expression): the limits happen to be equal */
_Static_assert(ADDRESS_TEXT_SIZE <= CLIENT_TEXT_SIZE_MAX && NAME_SIZE_MAX <= CLIENT_TEXT_SIZE_MAX,
	       "a row can be sent");

void clients_init(struct clients *all)
{
	*all = (struct clients){.window_us = clock_mono_us()};
	ilist_init(&all->open);
	ilist_init(&all->busy);
	ilist_init(&all->departed);
}

static void forget_oldest(struct clients *all)
{
	struct client *c = container_of(ilist_pop_front(&all->departed), struct client, link);
	KV_ASSERT(!c->conn);
	all->departed_count--;
	if (ilink_is_linked(&c->busy_link))
		ilist_remove(&c->busy_link);
	hmap_remove(&all->by_id, &c->node);
	buf_release(&c->name);
	free(c);
}

void clients_trim(struct clients *all)
{
	while (all->departed_count > CLIENTS_DEPARTED_MAX)
		forget_oldest(all);
}

void clients_release(struct clients *all)
{
	KV_ASSERT(ilist_is_empty(&all->open));
	while (all->departed_count > 0)
		forget_oldest(all);
	hmap_release(&all->by_id);
}

/** One to one, so equal hashes mean equal IDs. The IDs of a shard may all have the same low bits. */
static uint64_t hash_of(uint64_t id) { return __builtin_bswap64(id * UINT64_C(0x9E3779B97F4A7C15)); }

/** Each member has its own range of IDs, so an ID from the list of one node names the same client on every other. */
static uint64_t next_id(struct shard *s)
{
	const uint64_t range = UINT64_C(1000000000000);
	node_id node = node_core_index(s->node.core);
	if (node != NODE_NONE)
		s->clients.first_id = MAX(s->clients.first_id, node * range);
	uint64_t number = atomic_fetch_add(&s->server->clients_entered, 1) + 1;
	return (s->clients.first_id / s->server->shard_count + number) * s->server->shard_count + s->index;
}

void clients_enter(struct shard *s, struct conn *c, const struct caller *caller)
{
	KV_ASSERT(!c->client && c->kind == HELLO_CLIENT);
	usec_t now_us = clock_mono_us();
	struct client *client = c->client = xmalloc(sizeof *client);
	*client = (struct client){.id = next_id(s),
				  .conn = c,
				  .caller = caller,
				  .redis = c->stream != NULL,
				  .command = "",
				  .opened_us = now_us,
				  .active_us = now_us};
	conn_format_remote(c, client->address);
	ilist_push_back(&s->clients.open, &client->link);
	s->clients.ends_outdated = true;
	hmap_add(&s->clients.by_id, &client->node, hash_of(client->id));
}

/** The name in a certificate may be any text, so it is shown only if it is that of a user. */
static const char *user_of(const struct shard *s, const struct caller *caller)
{
	const struct catalog *catalog = node_core_catalog(s->node.core);
	bool shown = caller->proof != CALLER_CERTIFICATE ||
		     (catalog && catalog_user_named(catalog, slice_str(caller->name)));
	return shown ? caller->name : "";
}

void clients_leave(struct shard *s, struct conn *c)
{
	struct client *client = c->client;
	if (!client)
		return;
	KV_ASSERT(client->conn == c);
	snprintf(client->user, sizeof client->user, "%s", user_of(s, client->caller));
	client->conn = NULL;
	client->caller = NULL;
	ilist_remove(&client->link);
	ilist_push_back(&s->clients.departed, &client->link);
	s->clients.departed_count++;
	s->clients.ends_outdated = true;
}

void client_end_keep_first(struct client_end *first, struct client_end other)
{
	if (other.at_s != 0 && (first->at_s == 0 || other.at_s < first->at_s))
		*first = other;
}

void clients_find_ends(struct shard *s)
{
	struct clients *all = &s->clients;
	const struct catalog *catalog = node_core_catalog(s->node.core);
	if (!catalog || (!all->ends_outdated && all->ends_version == catalog->version))
		return;

	all->ends = (struct client_ends){0};
	all->ends_outdated = false;
	all->ends_version = catalog->version;
	if (!s->server->tls && !catalog->auth_enabled)
		return;

	for (struct ilink *link = ilist_first(&all->open); link; link = ilist_next(&all->open, link)) {
		const struct client *c = container_of(link, struct client, link);
		client_end_keep_first(&all->ends.certificate,
				      (struct client_end){.at_s = c->caller->certificate_ends_s, .client = c->id});
		client_end_keep_first(&all->ends.renewal, (struct client_end){c->caller->certificate_due_s, c->id,
									      c->caller->due_ends_s});
		client_end_keep_first(
			&all->ends.password,
			(struct client_end){.at_s = caller_password_ends_s(c->caller, catalog), .client = c->id});
	}
}

/** Rounded up, so that only an idle client has the rate 0. */
static uint64_t per_second(uint64_t count, usec_t span_us)
{
	return (count * USEC_PER_SEC + span_us - 1) / span_us;
}

void clients_turn(struct clients *all, usec_t now_us)
{
	usec_t span_us = now_us - all->window_us;
	if (span_us < CLIENT_WINDOW_US)
		return;
	struct ilink *following;
	for (struct ilink *link = ilist_first(&all->busy); link; link = following) {
		following = ilist_next(&all->busy, link);
		struct client *c = container_of(link, struct client, busy_link);
		c->rate = per_second(c->requests - c->counted, span_us);
		c->counted = c->requests;
		if (c->rate > 0)
			c->active_us = now_us;
		else
			ilist_remove(link);
	}
	all->rate = per_second(all->requests, span_us);
	all->ends_outdated |= all->requests > 0; /* one may have been a login */
	all->requests = 0;
	all->window_us = now_us;
}

void client_set_name(struct client *c, struct slice name)
{
	KV_ASSERT(name.size <= CLIENT_NAME_SIZE_MAX);
	buf_clear(&c->name);
	for (size_t i = 0; i < name.size; i++)
		buf_append_u8(&c->name, name.data[i] < '!' || name.data[i] > '~' ? '_' : name.data[i]);
}

struct client_row client_describe(const struct shard *s, const struct client *c, usec_t now_us)
{
	return (struct client_row){
		.id = c->id,
		.redis = c->redis,
		.address = slice_str(c->address),
		.name = c->name.size > 0 ? buf_slice(&c->name) : slice_str(""),
		.user = slice_str(c->caller ? user_of(s, c->caller) : c->user),
		.command = slice_str(c->command),
		.age_ms = (now_us - c->opened_us) / USEC_PER_MSEC,
		.idle_ms = c->requests > c->counted ? 0 : (now_us - c->active_us) / USEC_PER_MSEC,
		.requests = c->requests,
		.rate = c->rate,
	};
}

const struct client *clients_find(const struct shard *s, uint64_t id)
{
	struct hmap_node *node = hmap_first_same(&s->clients.by_id, hash_of(id));
	return node ? container_of(node, struct client, node) : NULL;
}

void clients_label(const struct shard *s, uint64_t id, char ret[CLIENT_LABEL_SIZE])
{
	const struct client *c = clients_find(s, id);
	ret[0] = '\0';
	if (!c)
		return;
	const char *user = c->caller ? user_of(s, c->caller) : c->user;
	int size = snprintf(ret, CLIENT_LABEL_SIZE, "%s%s%s", user, user[0] ? "@" : "", c->address);
	size_t room = CLIENT_LABEL_SIZE - (size_t)size;
	if (c->name.size > 0)
		snprintf(ret + size, room, " (%.*s)", (int)MIN(c->name.size, room - sizeof " ()"),
			 (const char *)c->name.data);
}

struct client_row client_row_copy(const struct client_row *row, struct arena *arena)
{
	struct client_row copy = *row;
	copy.address = arena_copy(arena, row->address);
	copy.name = arena_copy(arena, row->name);
	copy.user = arena_copy(arena, row->user);
	copy.command = arena_copy(arena, row->command);
	KV_ASSERT(copy.address.data && copy.name.data && copy.user.data && copy.command.data);
	return copy;
}
