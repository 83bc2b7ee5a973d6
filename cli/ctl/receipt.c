/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ctl/receipt.h"

#include "cli/ctl/names.h"
#include "cli/text/json.h"
#include "cli/text/text.h"

const char *level_name(enum kv_level level)
{
	switch (level) {
	case KV_LEVEL_DEFAULT:
		return "default";
	case KV_LEVEL_EVENTUAL:
		return "eventual";
	case KV_LEVEL_SESSION:
		return "session";
	case KV_LEVEL_BOUNDED:
		return "bounded";
	case KV_LEVEL_STRONG:
		return "strong";
	case KV_LEVEL_AVAILABLE:
		return "available";
	}
	return "unknown"; /* of a newer node */
}

const char *replies_name(enum kv_replies replies)
{
	switch (replies) {
	case KV_REPLIES_DEFAULT:
		return "none";
	case KV_REPLIES_ONE:
		return "1";
	case KV_REPLIES_MAJORITY:
		return "majority";
	case KV_REPLIES_ALL:
		return "all";
	case KV_REPLIES_LOCAL:
		return "local";
	}
	return "unknown"; /* of a newer node */
}

const char *replies_in_words(enum kv_replies replies)
{
	if (replies == KV_REPLIES_MAJORITY)
		return " with replies=majority";
	if (replies == KV_REPLIES_LOCAL)
		return " with replies=local";
	return replies == KV_REPLIES_ALL ? " with replies=all" : "";
}

/** Not asked, or not heard of before the request was answered: that says nothing about the node. */
static bool is_silent(const struct kv_receipt_replica *replica) { return replica->status == KV_UNAVAILABLE; }

void receipt_set(struct ctl *ctl, json_t *row, const struct kv_receipt *receipt)
{
	if (!receipt || !ctl->args.receipt)
		return;
	CLEANUP(names_release) struct names names;
	names_load(ctl, &names);
	char text[KV_VERSION_TEXT_SIZE];
	json_t *object = json_object(), *replicas = json_array();
	json_set_text(object, "asked", level_name(receipt->asked));
	json_set_text(object, "achieved", level_name(receipt->achieved));
	if (kv_receipt_replies(receipt) != KV_REPLIES_DEFAULT)
		json_set_text(object, "replies", replies_name(kv_receipt_replies(receipt)));
	kv_version_format(receipt->version, text);
	json_set_text(object, "version", text);
	json_set_number(object, "epoch", receipt->epoch);
	json_set_number(object, "acks", receipt->acks);
	json_set_number(object, "hinted", receipt->hinted);
	json_set_number(object, "rounds", receipt->rounds);
	json_set_number(object, "attempts", receipt->attempts);
	json_set_number(object, "staleness_ms", receipt->staleness_ms);
	json_set_bool(object, "repaired", receipt->repaired);
	json_set_bool(object, "no_sync", receipt->no_sync);
	json_set_bool(object, "held", receipt->held);
	if (receipt->available)
		json_set_bool(object, "available", true);
	for (uint32_t i = 0; i < receipt->replica_count; i++) {
		const struct kv_receipt_replica *replica = &receipt->replicas[i];
		char name[NODE_NAME_ROOM];
		json_t *entry = json_object();
		names_node(&names, replica->node, name);
		kv_version_format(replica->version, text);
		json_set_text(entry, "node", name);
		json_set_text(entry, "status", is_silent(replica) ? "NO_ANSWER" : kv_status_name(replica->status));
		json_set(entry, "version", is_silent(replica) ? json_null() : json_string(text));
		json_array_append_new(replicas, entry);
	}
	json_set(object, "replicas", replicas);
	json_set(row, "receipt", object);
}

static void say_replica(struct ctl *ctl, const char *name, const struct kv_receipt_replica *replica)
{
	char version[KV_VERSION_TEXT_SIZE];
	if (is_silent(replica)) {
		ctl_say(ctl, "  %s: not needed for this response", name);
		return;
	}
	kv_version_format(replica->version, version);
	ctl_say(ctl, "  %s: %s, version %s", name, kv_status_name(replica->status), version);
}

static const char *level_in_words(const struct kv_receipt *receipt, enum kv_level level)
{
	return level_name(receipt->available && level == KV_LEVEL_EVENTUAL ? KV_LEVEL_AVAILABLE : level);
}

void receipt_say(struct ctl *ctl, const struct kv_receipt *receipt)
{
	if (!receipt || !ctl->args.receipt)
		return;
	CLEANUP(names_release) struct names names;
	names_load(ctl, &names);
	char text[KV_VERSION_TEXT_SIZE];
	kv_version_format(receipt->version, text);
	ctl_say(ctl, "requested %s%s, achieved %s, version %s, map epoch %llu",
		level_in_words(receipt, receipt->asked), replies_in_words(kv_receipt_replies(receipt)),
		level_in_words(receipt, receipt->achieved), text, (unsigned long long)receipt->epoch);
	if (receipt->held) {
		ctl_say(ctl, "held on one node's disk, until that node reaches a quorum of the key's replicas");
		return;
	}
	char age[40] = "";
	if (receipt->staleness_ms)
		snprintf(age, sizeof age, ", at most %u ms old", receipt->staleness_ms);
	ctl_say(ctl, "stored %son %u replica%s, hinted for %u, %u round%s, %u attempt%s%s%s",
		receipt->no_sync ? "in memory " : "", receipt->acks, text_plural(receipt->acks), receipt->hinted,
		receipt->rounds, text_plural(receipt->rounds), receipt->attempts, text_plural(receipt->attempts),
		age, receipt->repaired ? ", repaired" : "");
	for (uint32_t i = 0; i < receipt->replica_count; i++) {
		char name[NODE_NAME_ROOM];
		names_node(&names, receipt->replicas[i].node, name);
		say_replica(ctl, name, &receipt->replicas[i]);
	}
}
