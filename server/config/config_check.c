/* SPDX-License-Identifier: Apache-2.0 */
#include "server/config/config_inside.h"

#include "base/region_list.h"
#include "proto/limits.h"
#include "server/sys/address.h"

#define MIB ((uint64_t)1 << 20)

static bool is_off(const char *address) { return address[0] == '\0' || strcmp(address, "off") == 0; }

bool config_http_is_off(const struct config *c) { return is_off(c->listen_http); }

bool config_redis_is_off(const struct config *c) { return is_off(c->listen_redis); }

bool config_has_certificate(const struct config *c) { return c->tls_cert_file[0] != '\0'; }

bool config_is_encrypted(const struct config *c)
{
	return config_has_certificate(c) && c->tls_mode == TLS_REQUIRED;
}

static bool is_loopback(const char *text)
{
	struct address address;
	bool numeric = address_resolve(slice_str(text), /* numeric_only: */ true, &address, NULL) == KV_OK;
	return numeric ? address_is_loopback(&address) : strncmp(text, "localhost:", 10) == 0;
}

/** Without encryption only loopback is safe; an address the others cannot dial helps nobody, unless they dial ADVERTISED. */
static bool check_address(bool safe, const char *path, const char *text, const char *advertised, unsigned line,
			  const char *file, struct buf *why)
{
	struct address address;
	bool numeric = address_resolve(slice_str(text), /* numeric_only: */ true, &address, NULL) == KV_OK;
	if (numeric && address_is_any(&address) && advertised[0] == '\0') {
		buf_printf(
			why,
			"%s:%u: %s: %s means every interface, so others cannot connect to it; set "
			"advertise.client and advertise.peer to this node's real addresses, or listen on those\n",
			file, line, path, text);
		return false;
	}
	if (!is_loopback(text) && !safe) {
		buf_printf(
			why,
			"%s:%u: %s: %s is not loopback and connections are not encrypted; use a 127.0.0.1 address%s, "
			"or set insecure: true if the network is trusted\n",
			file, line, path, text,
			strcmp(path, "listen.http") == 0 ? ", give the node a certificate and set tls.http"
							 : ", give the node a certificate (tls.cert_file)");
		return false;
	}
	return true;
}

/** What others are told to dial is an address of one machine, with its port. */
static bool check_advertised(const char *path, const char *text, unsigned line, const char *file, struct buf *why)
{
	char host[ADDRESS_SIZE_MAX];
	struct address address;
	uint16_t port = 0;
	if (text[0] == '\0')
		return true;
	bool split = address_split(slice_str(text), host, &port);
	KV_ASSERT(split);
	bool any = address_resolve(slice_str(text), /* numeric_only: */ true, &address, NULL) == KV_OK &&
		   address_is_any(&address);
	if (port != 0 && !any)
		return true;
	buf_printf(why,
		   "%s:%u: %s: others cannot connect to %s; use the host and port at which they reach this "
		   "node\n",
		   file, line, path, text);
	return false;
}

/** Of the storage engine's memory something must be left for writes. */
static bool check_storage(const struct config *c, const struct config_text *texts, const char *file,
			  struct buf *why)
{
	uint64_t caches = c->storage_cache_size + c->storage_record_cache_size;
	if (c->storage_memory == 0 || c->storage_memory >= caches + STORAGE_WRITES_MIN)
		return true;
	buf_printf(why,
		   "%s:%u: storage.memory: %llu MiB with %llu MiB of caches leaves less than %llu MiB for "
		   "writes; raise it, or lower storage.cache_size or storage.record_cache_size\n",
		   file, config_line_of(texts, offsetof(struct config, storage_memory)),
		   (unsigned long long)(c->storage_memory / MIB), (unsigned long long)(caches / MIB),
		   (unsigned long long)(STORAGE_WRITES_MIN / MIB));
	return false;
}

/** Half of it would be a node that is believed to be safe. */
static bool check_tls(const struct config *c, const struct config_text *texts, const char *file, struct buf *why)
{
	bool ca = c->tls_ca_file[0], cert = c->tls_cert_file[0], key = c->tls_key_file[0];
	unsigned mode_line = config_line_of(texts, offsetof(struct config, tls_mode));
	if (mode_line > 0 && !ca && !cert && !key) {
		buf_printf(why, "%s:%u: tls.mode: TLS needs ca_file, cert_file and key_file\n", file, mode_line);
		return false;
	}
	if (c->tls_http && !ca && !cert && !key) {
		buf_printf(why, "%s:%u: tls.http: TLS needs ca_file, cert_file and key_file\n", file,
			   config_line_of(texts, offsetof(struct config, tls_http)));
		return false;
	}
	if (ca == cert && cert == key)
		return true;
	unsigned line = config_line_of(texts, offsetof(struct config, tls_ca_file));
	line = MAX(line, config_line_of(texts, offsetof(struct config, tls_cert_file)));
	line = MAX(line, config_line_of(texts, offsetof(struct config, tls_key_file)));
	buf_printf(why, "%s:%u: tls: %s is missing; set ca_file, cert_file and key_file together\n", file, line,
		   !ca     ? "ca_file"
		   : !cert ? "cert_file"
			   : "key_file");
	return false;
}

/** Why the COUNT initial nodes cannot have join.initial_regions, or NULL. The text may be in ROOM. */
static const char *regions_fault(const struct config *c, uint64_t count, struct error *room)
{
	struct region_list regions;
	struct error why;
	if (region_list_parse(c->join_initial_regions, REPLICAS_MAX, "replicas", &regions, &why) != KV_OK) {
		(void)!error_set(room, KV_INVALID, "join.initial_regions: %.200s", why.message);
		return room->message;
	}

	if (c->join_initial_replicas != 0)
		return "join.initial_regions sets the replicas of each region; remove join.initial_replicas";
	if (c->node_region[0] == '\0')
		return "join.initial_regions needs a node.region";
	if (count > 0 && region_list_total(&regions) > count)
		return "join.initial_regions has more replicas than join.initial_nodes has nodes; list more nodes, or lower them";
	return NULL;
}

/** Why the initial nodes cannot form a cluster, or NULL. The text may be in ROOM. */
static const char *initial_fault(const struct config *c, struct error *room)
{
	uint64_t count = 0;
	struct slice one, other;
	for (const char *at = c->join_initial_nodes; config_address_next(&at, &one); count++) {
		for (const char *rest = at; config_address_next(&rest, &other);) {
			if (slice_equal(one, other))
				return "join.initial_nodes contains the same address twice";
		}
	}
	if (c->join_initial_partitions & (c->join_initial_partitions - 1))
		return "join.initial_partitions must be a power of two, like 1024";
	if (c->join_initial_replicas != 0 && c->join_initial_replicas % 2 == 0)
		return "join.initial_replicas must be 1, 3, 5 or 7";
	if (count > 0 && c->join_initial_replicas > count)
		return "join.initial_replicas is above the number of join.initial_nodes; list more nodes, or lower it";
	return c->join_initial_regions[0] ? regions_fault(c, count, room) : NULL;
}

/** These are no errors, because a member starts with any layout in its file. */
static void warn_of_regions(const struct config *c, const char *file, struct buf *why)
{
	struct region_list regions;
	struct error err;
	if (region_list_parse(c->join_initial_regions, REPLICAS_MAX, "replicas", &regions, &err) != KV_OK)
		return;

	if (region_list_check_names(&regions, &err) != KV_OK)
		buf_printf(why, "%s: warning: join.initial_regions: %s\n", file, err.message);

	if (region_list_number(&regions, c->node_region) == 0)
		buf_printf(
			why,
			"%s: warning: join.initial_regions does not list node.region %s, so no cluster can form with this node; check the spelling\n",
			file, c->node_region);
}

static bool check_join(const struct config *c, const char *file, struct buf *why)
{
	struct error room;
	const char *fault = initial_fault(c, &room);
	bool dials_tls = config_has_certificate(c) && c->tls_mode != TLS_OFFERED;
	bool proves = dials_tls || c->peer_secret_file[0] || is_loopback(c->listen_peer);
	if (!fault && c->join_automatic && !proves)
		fault = "join.automatic needs a proof that this is a node; set tls.cert_file or peer.secret_file";
	if (!fault && c->auth_initial_password_file[0] && !proves)
		fault = "auth.initial_password_file enables users, so nodes must prove that they are nodes; set "
			"tls.cert_file or peer.secret_file";
	if (fault)
		buf_printf(why, "%s: %s\n", file, fault);
	else
		warn_of_regions(c, file, why);
	return !fault;
}

bool config_check(const struct config *c, const struct config_text *texts, const char *file, struct buf *why)
{
	bool safe = c->insecure || config_is_encrypted(c);
	bool good = check_address(safe, "listen.client", c->listen_client, c->advertise_client,
				  config_line_of(texts, offsetof(struct config, listen_client)), file, why);
	good &= check_address(safe, "listen.peer", c->listen_peer, c->advertise_peer,
			      config_line_of(texts, offsetof(struct config, listen_peer)), file, why);
	/* Nobody is told to dial it: it may stand for every interface. */
	if (!config_http_is_off(c))
		good &= check_address(c->insecure || (safe && c->tls_http), "listen.http", c->listen_http,
				      c->listen_http, config_line_of(texts, offsetof(struct config, listen_http)),
				      file, why);
	if (!config_redis_is_off(c))
		good &= check_address(safe, "listen.redis", c->listen_redis, c->listen_redis,
				      config_line_of(texts, offsetof(struct config, listen_redis)), file, why);
	good &= check_advertised("advertise.client", c->advertise_client,
				 config_line_of(texts, offsetof(struct config, advertise_client)), file, why);
	good &= check_advertised("advertise.peer", c->advertise_peer,
				 config_line_of(texts, offsetof(struct config, advertise_peer)), file, why);
	good &= check_advertised("advertise.redis", c->advertise_redis,
				 config_line_of(texts, offsetof(struct config, advertise_redis)), file, why);
	if (c->join_token_file[0] && !c->join_seeds[0] && !c->join_initial_nodes[0]) {
		buf_printf(why, "%s:%u: join.token_file needs join.seeds, the nodes to send the token to\n", file,
			   config_line_of(texts, offsetof(struct config, join_token_file)));
		good = false;
	}
	char host[ADDRESS_SIZE_MAX];
	uint16_t port = 0;
	bool split = address_split(slice_str(c->listen_peer), host, &port);
	KV_ASSERT(split);
	if (port != 0 && strcmp(c->listen_client, c->listen_peer) == 0) {
		buf_printf(why, "%s:%u: listen.client and listen.peer are both %s; use different ports\n", file,
			   config_line_of(texts, offsetof(struct config, listen_peer)), c->listen_peer);
		good = false;
	}
	good &= check_join(c, file, why);
	good &= check_tls(c, texts, file, why);
	good &= check_storage(c, texts, file, why);
	return good;
}
