/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/opcode.h"
#include "tests/support/msg_diff_parts.h"
#include "tests/support/msg_gen.h"

static const char *differ_marks(const struct progress_marks *a, const struct progress_marks *b)
{
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++) {
		SAME(items[i].node);
		SAME(items[i].forked);
		SAME(items[i].run);
		SAME(items[i].first);
		SAME(items[i].count);
	}
	return NULL;
}

static const char *differ_hello(const struct msg_hello *a, const struct msg_hello *b)
{
	SAME(kind);
	SAME(proto_min);
	SAME(proto_max);
	SAME(features);
	SAME_UUID(cluster);
	SAME_UUID(node);
	SAME(index);
	SAME(incarnation);
	SAME(boot_nonce);
	SAME_BYTES(name);
	SAME_BYTES(peer_address);
	SAME_BYTES(http_address);
	SAME_BYTES(redis_address);
	SAME(map_epoch);
	SAME(frame_size_max);
	SAME(window);
	SAME(span_us);
	SAME(region);
	SAME(shards);
	SAME_BYTES(auth_mechanisms);
	SAME_BYTES(user);
	SAME(status);
	SAME_BYTES(message);
	return differ_marks(&a->marks, &b->marks);
}

static const char *differ_trace(const struct trace_context *a, const struct trace_context *b)
{
	SAME(trace_hi);
	SAME(trace_lo);
	SAME(span);
	SAME(sampled);
	return NULL;
}

static const char *differ_step(const struct txn_step *a, const struct txn_step *b)
{
	SAME_BYTES(key);
	SAME_BYTES(value);
	SAME_VERSION(expected);
	SAME(kind);
	SAME(bucket);
	SAME(delta);
	SAME(ttl_ms);
	SAME(fence);
	SAME(update.manner);
	SAME(has_expected);
	SAME(if_present);
	SAME(still_absent);
	SAME(optional);
	SAME(chained);
	SAME(copies);
	SAME(type);
	SAME(update.action);
	SAME(update.expires_ms);
	SAME(update.offset);
	SAME(update.match_size);
	SAME(update.if_ttl);
	SAME(update.if_match);
	SAME(update.keep_ttl);
	SAME(update.want_old);
	return NULL;
}

static const char *differ_step_result(const struct step_result *a, const struct step_result *b)
{
	SAME_BYTES(value);
	SAME_VERSION(version);
	SAME(status);
	SAME(refusal);
	SAME(existed);
	SAME(skipped);
	SAME(type);
	SAME(expires_ms);
	return NULL;
}

static const char *differ_request(const struct msg_request *a, const struct msg_request *b)
{
	SAME(bucket);
	SAME_BYTES(key);
	SAME_BYTES(value);
	SAME(value_hash);
	SAME(level);
	SAME(acks);
	SAME(deadline_ms);
	SAME(staleness_ms);
	SAME(rid.client);
	SAME(rid.seq);
	SAME(t0);
	SAME(attempt);
	SAME(ttl_ms);
	SAME(fence);
	SAME(has_expected);
	SAME_VERSION(expected);
	SAME(has_expected_hash);
	SAME(expected_hash);
	SAME(if_present);
	SAME(delta);
	SAME_BYTES(session);
	SAME_PART(differ_trace(&a->trace, &b->trace));
	SAME(timeline_wanted);
	SAME(receipt_wanted);
	SAME(forwarded);
	SAME(after);
	SAME(no_sync);
	SAME(partition);
	SAME_BYTES(cursor);
	SAME_BYTES(prefix);
	SAME(limit);
	SAME(raw);
	SAME(txn.count);
	for (uint32_t i = 0; i < a->txn.count; i++)
		SAME_PART(differ_step(&a->txn.steps[i], &b->txn.steps[i]));
	SAME(type);
	SAME(typed);
	SAME(large);
	SAME(available);
	SAME(may_hold);
	SAME(searching);
	SAME(apart);
	SAME(minds_locks);
	SAME(chain.id);
	SAME(chain.index);
	SAME(window_ms);
	SAME(replies);
	SAME(replies_open);
	SAME(region);
	SAME(hold);
	SAME(update.manner);
	SAME_BYTES(head);
	SAME(recallable);
	SAME(update.action);
	SAME(update.expires_ms);
	SAME(update.offset);
	SAME(update.match_size);
	SAME(update.if_ttl);
	SAME(update.if_match);
	SAME(update.keep_ttl);
	SAME(update.want_old);
	SAME(defaults);
	SAME(all_buckets);
	SAME_BYTES(range.from);
	SAME_BYTES(range.to);
	SAME(range.reverse);
	SAME(range.keys_only);
	SAME_BYTES(range.partitions);
	SAME(watch.id);
	SAME(watch.mark);
	SAME(fences);
	SAME(standby_token);
	SAME(watch.initial);
	SAME(watch.one_key);
	return NULL;
}

static const char *differ_receipt(const struct msg_receipt *a, const struct msg_receipt *b)
{
	SAME(asked);
	SAME(achieved);
	SAME_VERSION(version);
	SAME(epoch);
	SAME(acks);
	SAME(no_sync);
	SAME(hinted);
	SAME(rounds);
	SAME(replies);
	SAME(staleness_ms);
	SAME(repaired);
	SAME(available);
	SAME(no_sync);
	SAME(replica_count);
	for (uint32_t i = 0; i < a->replica_count; i++) {
		SAME(replicas[i].node);
		SAME_VERSION(replicas[i].ver);
		SAME(replicas[i].status);
	}
	return NULL;
}

static const char *differ_timeline(const struct msg_timeline *a, const struct msg_timeline *b)
{
	SAME_PART(differ_trace(&a->context, &b->context));
	SAME(span);
	SAME(node);
	SAME(opcode);
	SAME(level);
	SAME(partition);
	SAME(epoch);
	SAME_VERSION(ballot);
	SAME(rounds);
	SAME(replies);
	SAME(status);
	SAME(in_doubt);
	SAME(took_us);
	SAME(left_out);
	SAME(span_count);
	for (uint32_t i = 0; i < a->span_count; i++) {
		SAME(spans[i].kind);
		SAME(spans[i].parent);
		SAME(spans[i].node);
		SAME(spans[i].peer);
		SAME(spans[i].start_us);
		SAME(spans[i].took_us);
		SAME(spans[i].open);
		SAME(spans[i].result);
	}
	return NULL;
}

static const char *differ_usage(const struct msg_usage *a, const struct msg_usage *b)
{
	SAME(total);
	SAME(quotas_only);
	SAME(core);
	SAME(status);
	SAME_BYTES(message);
	SAME(partitions);
	SAME(estimated);
	SAME_BYTES(rows);
	SAME_BYTES(unlanded);
	return NULL;
}

static const char *differ_feed(const struct msg_feed *a, const struct msg_feed *b)
{
	SAME(bucket);
	SAME(core);
	SAME(after);
	SAME(from_now);
	SAME(waits);
	SAME_BYTES(prefix);
	SAME(cores);
	SAME(floor);
	SAME(upto);
	SAME(drained);
	SAME_BYTES(notes);
	return NULL;
}

static const char *differ_channel(const struct msg_channel *a, const struct msg_channel *b)
{
	SAME(kind);
	SAME_BYTES(name);
	SAME_BYTES(value);
	SAME(run);
	SAME(sequence);
	SAME(count);
	SAME(truncated);
	return NULL;
}

static const char *differ_archive(const struct msg_archive *a, const struct msg_archive *b)
{
	SAME(work);
	SAME(token);
	SAME(standby_token);
	SAME(progress.mark_ms);
	SAME(progress.reported_ms);
	SAME(progress.unlocked);
	SAME(progress.standby_first);
	SAME(progress.standby_mark_ms);
	SAME(status);
	SAME_BYTES(message);
	SAME(archived);
	SAME(locked);
	SAME(standby);
	SAME(interval_ms);
	SAME(since_ms);
	SAME(now_ms);
	SAME_BYTES(archiver);
	SAME_BYTES(source);
	return NULL;
}

static const char *differ_catalog_export(const struct msg_catalog_export *a, const struct msg_catalog_export *b)
{
	SAME(version);
	SAME(map_epoch);
	SAME(offset);
	SAME(status);
	SAME_BYTES(message);
	SAME(size);
	SAME(hash);
	SAME_BYTES(text);
	return NULL;
}

static const char *differ_mark(const struct msg_mark *a, const struct msg_mark *b)
{
	SAME(core);
	SAME(pause_ms);
	SAME(committing);
	SAME(releasing);
	SAME(held);
	SAME(locked);
	SAME(locks);
	SAME(noted);
	return NULL;
}

static const char *differ_auth(const struct msg_auth *a, const struct msg_auth *b)
{
	SAME_BYTES(user);
	SAME_BYTES(password);
	SAME(status);
	SAME_BYTES(message);
	SAME(retry_after_ms);
	SAME(enabled);
	SAME(by_certificate);
	SAME_BYTES(roles);
	return NULL;
}

static const char *differ_client_rows(const struct client_rows *a, const struct client_rows *b)
{
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++) {
		SAME(items[i].id);
		SAME(items[i].redis);
		SAME_BYTES(items[i].address);
		SAME_BYTES(items[i].name);
		SAME_BYTES(items[i].user);
		SAME_BYTES(items[i].command);
		SAME(items[i].age_ms);
		SAME(items[i].idle_ms);
		SAME(items[i].requests);
		SAME(items[i].rate);
	}
	return NULL;
}

static const char *differ_client_query(const struct msg_client_query *a, const struct msg_client_query *b)
{
	SAME(id);
	SAME_BYTES(address);
	SAME_BYTES(name);
	SAME_BYTES(user);
	SAME(cursor);
	return NULL;
}

static const char *differ_clients(const struct msg_clients *a, const struct msg_clients *b)
{
	SAME(status);
	SAME_BYTES(message);
	SAME_PART(differ_client_rows(&a->rows, &b->rows));
	SAME(cursor);
	SAME(killed);
	return NULL;
}

static const char *differ_node_report(const struct msg_node_report *a, const struct msg_node_report *b)
{
	SAME_BYTES(version);
	SAME(cpu_milli);
	SAME(memory_bytes);
	SAME(connections);
	SAME(connections_max);
	SAME(rate);
	SAME(counted);
	SAME(keys);
	SAME(data_bytes);
	SAME_PART(differ_client_rows(&a->busiest, &b->busiest));
	return NULL;
}

static const char *differ_trace_query(const struct msg_trace_query *a, const struct msg_trace_query *b)
{
	SAME(trace_hi);
	SAME(trace_lo);
	return NULL;
}

static const char *differ_traces(const struct msg_traces *a, const struct msg_traces *b)
{
	SAME(status);
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++) {
		SAME(traces[i].wall_us);
		SAME(traces[i].slow);
		SAME_BYTES(traces[i].client);
		SAME_PART(differ_timeline(a->traces[i].timeline, b->traces[i].timeline));
	}
	return NULL;
}

static const char *differ_result(const struct msg_result *a, const struct msg_result *b)
{
	SAME(status);
	SAME(in_doubt);
	SAME(retry_after_ms);
	SAME_BYTES(message);
	SAME_VERSION(version);
	SAME_BYTES(value);
	SAME(value_hash);
	SAME(expires_ms);
	SAME(try_other);
	SAME(held);
	SAME(type);
	SAME(defaults);
	SAME(outcome);
	SAME(staleness_ms);
	SAME(row_count);
	for (uint16_t i = 0; i < a->row_count; i++)
		SAME(row[i]);
	SAME_BYTES(session);
	SAME(update.refusal);
	SAME(update.existed);
	SAME(update.lost);
	SAME(fence);
	SAME(can_hold);
	SAME(busy);
	SAME(value_size);
	SAME(txn.failed);
	SAME(txn.count);
	for (uint32_t i = 0; i < a->txn.count; i++)
		SAME_PART(differ_step_result(&a->txn.results[i], &b->txn.results[i]));
	DIFFER_UNLESS(!a->receipt == !b->receipt, "receipt");
	if (a->receipt)
		SAME_PART(differ_receipt(a->receipt, b->receipt));
	DIFFER_UNLESS(!a->timeline == !b->timeline, "timeline");
	if (a->timeline)
		SAME_PART(differ_timeline(a->timeline, b->timeline));
	SAME(item_count);
	for (uint32_t i = 0; i < a->item_count; i++) {
		SAME_BYTES(items[i].key);
		SAME_BYTES(items[i].value);
		SAME_VERSION(items[i].ver);
		SAME_VERSION(items[i].org);
		SAME(items[i].expires_ms);
		SAME(items[i].type);
		SAME(items[i].value_hash);
		SAME(items[i].tombstone);
		SAME(items[i].weak);
		SAME(items[i].strong);
		SAME(items[i].cause);
		SAME(items[i].kept);
		SAME(items[i].read.hlc);
		SAME(items[i].read.id);
		SAME(items[i].bucket);
		SAME(items[i].fence);
		SAME(items[i].full_size);
		SAME(items[i].event);
	}
	SAME(all_buckets);
	SAME_BYTES(cursor);
	return NULL;
}

static const char *differ_record(const struct record *a, const struct record *b)
{
	SAME_VERSION(ver);
	SAME_VERSION(org);
	SAME(weak);
	SAME(tombstone);
	SAME(strong);
	SAME(has_value);
	SAME(lacks_lineage);
	SAME(rid.client);
	SAME(rid.seq);
	SAME(result);
	SAME(expires_ms);
	SAME(type);
	SAME(fence);
	SAME(life.born);
	SAME(life.set);
	SAME(life.begun);
	SAME(life.deleted);
	SAME_BYTES(life.marks);
	SAME(value_hash);
	SAME(value_size);
	SAME_VERSION(lin_floor);
	SAME(lin_count);
	for (uint32_t i = 0; i < a->lin_count; i++) {
		SAME_VERSION(lin[i].ver);
		SAME(lin[i].rid.client);
		SAME(lin[i].rid.seq);
		SAME(lin[i].result);
	}
	SAME_BYTES(value);
	return NULL;
}

static const char *differ_replica(const struct msg_replica *a, const struct msg_replica *b)
{
	SAME(partition);
	SAME(bucket);
	SAME_BYTES(key);
	SAME(deadline_ms);
	SAME(want_value);
	SAME(keep);
	SAME(search);
	SAME(hinted);
	SAME_VERSION(ballot);
	SAME(rid.client);
	SAME(rid.seq);
	SAME(attempt_count);
	for (uint32_t i = 0; i < a->attempt_count; i++)
		SAME_VERSION(attempts[i]);
	SAME(read_epoch);
	SAME(direct);
	SAME(value_max);
	SAME(lineage_max);
	SAME(minds_locks);
	SAME(holder.hlc);
	SAME(holder.id);
	SAME(offer.digest);
	SAME_BYTES(offer.head);
	SAME(offer.value_size);
	SAME(splice.kept);
	SAME(splice.kept_end);
	SAME(splice.base.hlc);
	SAME(splice.base.id);
	SAME_VERSION(next);
	SAME_PART(differ_trace(&a->trace, &b->trace));
	return differ_record(&a->record, &b->record);
}

static const char *differ_answer(const struct msg_replica_reply *a, const struct msg_replica_reply *b)
{
	SAME(partition);
	SAME(answer);
	SAME_VERSION(drop_floor);
	SAME_VERSION(promise);
	SAME_VERSION(stored);
	SAME(above);
	SAME(no_promise);
	SAME(no_room);
	SAME(no_base);
	SAME(offer_missed);
	SAME(is_stuck);
	SAME(out);
	SAME_VERSION(memory_floor);
	SAME_VERSION(searched);
	SAME(carrier_count);
	for (uint32_t i = 0; i < a->carrier_count; i++) {
		SAME_VERSION(carriers[i].copy);
		SAME_VERSION(carriers[i].attempt);
		SAME(carriers[i].result);
	}
	SAME(config_epoch);
	SAME(served.queue_us);
	SAME(served.disk_us);
	SAME(served.commit_us);
	SAME(served.sync_us);
	return differ_record(&a->record, &b->record);
}

static const char *differ_heartbeat(const struct msg_heartbeat *a, const struct msg_heartbeat *b)
{
	SAME(seq);
	SAME(sent_us);
	SAME(incarnation);
	SAME(map_epoch);
	SAME(health);
	SAME(queue_us);
	SAME(disk_p99_us);
	SAME(disk_free_pct);
	SAME(quorum_us);
	SAME(secret.key.low);
	SAME(secret.key.high);
	SAME(secret.drawn_us);
	SAME(disk_read_us);
	SAME(offer_was_wrong);
	SAME(has_bad_link);
	SAME(stopping);
	SAME(disk_stalled);
	SAME(watermark.on_quorum);
	SAME(watermark.on_all);
	SAME(watermark.left_epoch);
	SAME(holds_nothing);
	SAME(lock_age_ms);
	SAME(starting);
	SAME(building);
	SAME(disk_low);
	SAME(stored_hlc);
	SAME(shards);
	SAME(drained);
	SAME(core);
	SAME(backlog.count);
	for (uint32_t i = 0; i < a->backlog.count; i++) {
		SAME(backlog.items[i].target);
		SAME(backlog.items[i].pending);
	}
	return NULL;
}

static const char *differ_hint(const struct msg_hint *a, const struct msg_hint *b)
{
	SAME(pending);
	SAME(granted);
	SAME(pace_ms);
	return NULL;
}

static const char *differ_map(const struct msg_map *a, const struct msg_map *b)
{
	SAME(status);
	SAME(have_epoch);
	DIFFER_UNLESS(!a->map == !b->map, "map");
	return a->map ? msg_map_difference(a->map, b->map) : NULL;
}

static const char *differ_init(const struct msg_init *a, const struct msg_init *b)
{
	SAME_UUID(cluster);
	SAME(from);
	SAME(index);
	SAME_BYTES(from_address);
	SAME(open);
	SAME(status);
	SAME_BYTES(message);
	return msg_node_difference(&a->self, &b->self);
}

static const char *differ_cluster_init(const struct msg_cluster_init *a, const struct msg_cluster_init *b)
{
	SAME_BYTES(name);
	SAME(partitions);
	SAME(replicas);
	SAME(deadline_ms);
	SAME(address_count);
	for (uint32_t i = 0; i < a->address_count; i++)
		SAME_BYTES(addresses[i]);
	SAME(region_count);
	for (uint32_t i = 0; i < a->region_count; i++) {
		SAME_BYTES(regions[i].name);
		SAME(regions[i].replicas);
	}
	return NULL;
}

static const char *differ_status(const struct msg_status *a, const struct msg_status *b)
{
	SAME(status);
	SAME_BYTES(message);
	SAME_UUID(cluster);
	SAME_UUID(node);
	SAME(index);
	SAME(incarnation);
	SAME(map_epoch);
	SAME(uptime_ms);
	SAME(shards);
	SAME(ready);
	SAME_BYTES(version);
	SAME_BYTES(name);
	SAME(peer_count);
	for (uint32_t i = 0; i < a->peer_count; i++) {
		SAME(peers[i].index);
		SAME(peers[i].state);
		SAME(peers[i].round_trip_us);
		SAME(peers[i].hints_pending);
		SAME(peers[i].partitions_dirty);
		SAME(peers[i].link_bad);
		SAME(peers[i].degraded);
		SAME(peers[i].health);
		SAME(peers[i].disk_p99_us);
		SAME(peers[i].disk_free_pct);
		SAME(peers[i].disk_low);
	}
	SAME(counter_count);
	for (uint32_t i = 0; i < a->counter_count; i++) {
		SAME_BYTES(counters[i].name);
		SAME(counters[i].value);
	}
	return NULL;
}

static const char *differ_rate_report(const struct msg_rate_report *a, const struct msg_rate_report *b)
{
	SAME(count);
	for (uint32_t i = 0; i < a->count; i++) {
		SAME(uses[i].id);
		SAME(uses[i].rate);
		SAME(uses[i].used);
		SAME(uses[i].balance);
	}
	return NULL;
}

const char *msg_difference(const struct msg *a, const struct msg *b)
{
	SAME(opcode);
	SAME(reply);
	SAME(id);
	SAME(hlc);
	SAME(epoch);
	SAME(shard);
	switch (opcode_body(a->opcode, a->reply)) {
	case BODY_NONE:
		return NULL;
	case BODY_HELLO:
		return differ_hello(&a->hello, &b->hello);
	case BODY_REQUEST:
		return differ_request(&a->request, &b->request);
	case BODY_AUTH:
		return differ_auth(&a->auth, &b->auth);
	case BODY_CHANNEL:
		return differ_channel(&a->channel, &b->channel);
	case BODY_FEED:
		return differ_feed(&a->feed, &b->feed);
	case BODY_ARCHIVE:
		return differ_archive(&a->archive, &b->archive);
	case BODY_CATALOG_EXPORT:
		return differ_catalog_export(&a->catalog_export, &b->catalog_export);
	case BODY_MARK:
		return differ_mark(&a->mark, &b->mark);
	case BODY_USAGE:
		return differ_usage(&a->usage, &b->usage);
	case BODY_CLIENT_QUERY:
		return differ_client_query(&a->client_query, &b->client_query);
	case BODY_CLIENTS:
		return differ_clients(&a->clients, &b->clients);
	case BODY_NODE_REPORT:
		return differ_node_report(&a->node_report, &b->node_report);
	case BODY_TRACE_QUERY:
		return differ_trace_query(&a->trace_query, &b->trace_query);
	case BODY_TRACES:
		return differ_traces(&a->traces, &b->traces);
	case BODY_RESULT:
		return differ_result(&a->result, &b->result);
	case BODY_REPLICA:
		return differ_replica(&a->replica, &b->replica);
	case BODY_ANSWER:
		return differ_answer(&a->answer, &b->answer);
	case BODY_HEARTBEAT:
		return differ_heartbeat(&a->heartbeat, &b->heartbeat);
	case BODY_HINT:
		return differ_hint(&a->hint, &b->hint);
	case BODY_MAP:
		return differ_map(&a->map, &b->map);
	case BODY_INIT:
		return differ_init(&a->init, &b->init);
	case BODY_CLUSTER_INIT:
		return differ_cluster_init(&a->cluster_init, &b->cluster_init);
	case BODY_PROGRESS:
		SAME(progress.stored);
		return differ_marks(&a->progress.marks, &b->progress.marks);
	case BODY_RATE_REPORT:
		return differ_rate_report(&a->rate_report, &b->rate_report);
	case BODY_STATUS:
		return differ_status(&a->status, &b->status);
	default:
		return msg_change_difference(a, b);
	}
}
